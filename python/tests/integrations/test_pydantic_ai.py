"""Pydantic AI with a scripted model: skills as tools, and durable agents."""

from __future__ import annotations

import asyncio
import json
import subprocess
import sys
from collections.abc import Iterator
from contextlib import ExitStack
from pathlib import Path
from typing import Any

import pytest
from pydantic_ai import Agent, ModelMessage, ModelResponse, TextPart, ToolCallPart, ToolReturnPart
from pydantic_ai.models.function import AgentInfo, FunctionModel

import starling
from starling.pydantic_ai import Durability, toolset
from starling.testing import FakeTask, PrivateMesh, call

ORDER = {"type": "object", "required": ["sku"], "properties": {"sku": {"type": "string"}}}

WORKER = """
import asyncio, sys
import starling
from starling.pydantic_ai import Durability
from pydantic_ai import Agent, ModelResponse, TextPart, ToolCallPart
from pydantic_ai.models.function import FunctionModel

def model(messages, info):
    turn = len(messages) // 2 + 1
    print("model " + str(turn), flush=True)
    if turn <= 4:
        return ModelResponse([ToolCallPart("pack", {"box": turn})])
    return ModelResponse([TextPart(" ".join(each.parts[0].content for each in messages[2::2]))])

shop = Agent(FunctionModel(model), name="shop", capabilities=[Durability()])
worker = starling.Agent(sys.argv[1])

@shop.tool_plain
async def pack(box: int) -> str:
    print("tool " + str(box), flush=True)
    if (worker.name, box) == ("first", 3):
        await asyncio.Event().wait()
    return worker.name

@worker.skill("killed")
async def killed(prompt):
    return (await shop.run(prompt)).output

worker.run(node=sys.argv[2])
"""


class Script:
    """A model that makes one list of calls per turn, and then returns all results as JSON."""

    def __init__(self, *turns: list[tuple[str, Any]]) -> None:
        self.requests: list[AgentInfo] = []

        async def respond(messages: list[ModelMessage], info: AgentInfo) -> ModelResponse:
            self.requests.append(info)
            if (turn := len(messages) // 2) < len(turns):
                return ModelResponse([ToolCallPart(*each) for each in turns[turn]])
            parts = [part for each in messages for part in each.parts]
            results = [each.content for each in parts if isinstance(each, ToolReturnPart)]
            return ModelResponse([TextPart(json.dumps(results))])

        self.model = FunctionModel(respond)


@pytest.fixture(scope="module")
def nodes() -> Iterator[PrivateMesh]:
    with PrivateMesh() as nodes:
        with nodes.connect_sync() as admin:
            admin.push_contract("order", ORDER)
            admin.apply_policy({"skills": {"price": {"contract": "order/1"}}})
        yield nodes


def test_kill_in_the_third_tool_call_repeats_only_that_call_on_another_node(
    nodes: PrivateMesh, tmp_path: Path
) -> None:
    (tmp_path / "worker.py").write_text(WORKER)
    with nodes.connect_sync(node=3) as client, ExitStack() as stack:

        def start(name: str, node: int) -> subprocess.Popen[str]:
            command = [sys.executable, str(tmp_path / "worker.py"), name, nodes.address(node)]
            process = subprocess.Popen(command, stdout=subprocess.PIPE, text=True)
            stack.enter_context(process)
            stack.callback(process.kill)
            return process

        first, task = start("first", 1), client.offer("killed", "pack 4 boxes", wait=False)
        before = [first.stdout.readline().strip() for _ in range(6)]
        assert before == ["model 1", "tool 1", "model 2", "tool 2", "model 3", "tool 3"]
        first.kill()
        second = start("second", 2)
        assert client.result(task.id, timeout=60) == "first first second second"
        second.kill()
        assert second.stdout.read().splitlines() == ["tool 3", "model 4", "tool 4", "model 5"]
        assert client.task(task.id).winner == nodes.nodes()[1]["id"]


async def test_durability_has_no_effect_outside_a_handler() -> None:
    script = Script([("greet", {})])
    agent = Agent(script.model, name="plain", capabilities=[Durability()])
    agent.tool_plain(lambda: "hello", name="greet")
    assert [(await agent.run("hi")).output for _ in range(2)] == ['["hello"]'] * 2
    assert len(script.requests) == 4


async def test_fake_task_replays_the_steps_of_an_agent() -> None:
    script, task = Script(), FakeTask("hi")
    agent = Agent(script.model, name="faked", capabilities=[Durability()])

    async def handler(prompt: str) -> str:
        assert starling.current_task() is task
        return (await agent.run(prompt)).output

    assert [await call(handler, task), await call(handler, task)] == ["[]", "[]"]
    assert (len(script.requests), starling.current_task()) == (1, None)


async def test_concurrent_runs_that_start_in_another_order_get_their_own_steps(
    nodes: PrivateMesh,
) -> None:
    prompts = []

    async def repeat(messages: list[ModelMessage], _: AgentInfo) -> ModelResponse:
        prompts.append(messages[0].parts[0].content)
        return ModelResponse([TextPart(prompts[-1])])

    agent = Agent(FunctionModel(repeat), name="é" * 200, capabilities=[Durability()])
    async with nodes.connect() as mesh:

        @mesh.skill("reordered")
        async def reordered(_: None, task: starling.Task) -> list[str]:
            results = await asyncio.gather(*map(agent.run, "ab" if task.attempt == 1 else "ba"))
            if task.attempt == 1:
                raise starling.Retry(after=0.01)
            return [each.output for each in results]

        assert await mesh.offer("reordered") == ["b", "a"]
    assert sorted(prompts) == ["a", "b"]


@pytest.mark.parametrize("is_blocking", [False, True])
def test_replay_keeps_the_order_depth_and_size_of_values(
    nodes: PrivateMesh, is_blocking: bool
) -> None:
    value = {"z": 2**70, "a": json.loads("[" * 20 + "]" * 20)}
    script = Script([("read", {}), ("read", {})])
    agent = Agent(script.model, name="reader", capabilities=[Durability()])
    agent.tool_plain(lambda: value, name="read")

    def checked(output: str, task: Any) -> str:
        if task.attempt == 1:
            raise starling.Retry(after=0.01)
        return output

    def blocking(_: None, task: starling.BlockingTask) -> str:
        try:
            return checked(agent.run_sync("read").output, task)
        finally:
            asyncio.get_event_loop().close()

    async def awaiting(_: None, task: starling.Task) -> str:
        return checked((await agent.run("read")).output, task)

    with nodes.connect_sync() as mesh:
        mesh.skill(f"values-{is_blocking}")(blocking if is_blocking else awaiting)
        assert mesh.offer(f"values-{is_blocking}", within=60) == json.dumps([value] * 2)
    assert len(script.requests) == 2


async def test_skills_become_tools_and_failures_become_results(nodes: PrivateMesh) -> None:
    script = Script(
        [("price", {"sku": "tea"}), ("price", {"sku": "gold"}), ("price", {"sku": 7})],
        [("shout", {"data": "hi"}), ("shout", {"data": "hi", "loud": True})],
    )
    async with nodes.connect() as mesh:

        @mesh.skill("price", description="Returns the price of an article.")
        async def price(order: dict[str, str]) -> dict[str, int]:
            if order["sku"] == "gold":
                raise starling.Reject("not for sale")
            return {"cents": 250}

        mesh.skill("shout")(lambda text: text.upper() * 60_000)
        await mesh.ready()
        agent = Agent(script.model, toolsets=[toolset(mesh, skills=["price", "shout"])])
        tea, gold, number, long, extra = json.loads((await agent.run("go")).output)
    tools = {each.name: each for each in script.requests[0].function_tools}
    assert sorted(tools) == ["price", "shout"]
    assert "Returns the price of an article." in tools["price"].description
    assert tools["price"].parameters_json_schema["properties"] == ORDER["properties"]
    assert json.loads(tea) == {"cents": 250}
    assert "not for sale" in gold
    assert json.loads(number)["error"] == "broken_contract"
    assert long.endswith("HI\n[cut: the result has 120000 characters]")
    assert "only argument" in json.loads(extra)["message"]


async def test_durable_agent_is_suspended_during_a_skill_and_repeats_no_tool(
    nodes: PrivateMesh,
) -> None:
    script = Script([("state_get", {"key": "stock"})], [("count", {"data": 1})])
    lead = starling.Agent("lead", node=nodes.address(1))
    tools = toolset(lead, skills=["count"], tools=["state_get"])
    agent = Agent(script.model, name="lead", toolsets=[tools], capabilities=[Durability()])
    suspended, parents = asyncio.Event(), []

    @lead.skill("plan", suspend_after=0)
    async def plan(prompt: str) -> str:
        try:
            return (await agent.run(prompt)).output
        finally:
            suspended.set()

    @lead.skill("count")
    async def count(number: int, task: starling.Task) -> int:
        await suspended.wait()
        await lead.mesh.set("stock", "after")
        parents.append((await lead.mesh.task(task.id)).parent)
        return number + 1

    async with lead.running():
        await lead.mesh.set("stock", "before")
        stock, counted = json.loads(await lead.mesh.offer("plan", "go", id="plan-1"))
        task = await lead.mesh.task("plan-1")
    assert ("before" in stock, counted, parents) == (True, "2", [task.id])
    assert task.document["executions"] == 2
    assert len(script.requests) == 3


@pytest.mark.parametrize("setup", ["durable", "toolset", "plain"])
@pytest.mark.parametrize("is_async", [False, True])
@pytest.mark.parametrize("error", [SystemExit, KeyboardInterrupt, BaseException])
async def test_exit_from_a_tool_fails_only_the_attempt(
    nodes: PrivateMesh, setup: str, is_async: bool, error: type[BaseException]
) -> None:
    def leave() -> str:
        raise error(3)

    async def leave_later() -> str:
        return leave()

    skill, script = f"exit-{setup}-{is_async}-{error.__name__}", Script([("leave", {})] * 2)
    async with nodes.connect() as mesh:
        if setup == "durable":
            agent = Agent(script.model, name="leaver", capabilities=[Durability()])
        elif setup == "toolset":
            agent = Agent(script.model, toolsets=[toolset(mesh, tools=["state_get"])])
        else:
            agent = Agent(script.model)
        agent.tool_plain(leave_later if is_async else leave, name="leave")

        @mesh.skill(skill)
        async def run(prompt: str) -> str:
            return (await agent.run(prompt)).output

        with pytest.raises(starling.DeadLettered, match=f"dead-lettered: .*{error.__name__}"):
            await mesh.offer(skill, "go", attempts=1)


async def test_cancelled_run_cancels_the_task_of_its_skill(nodes: PrivateMesh) -> None:
    started: asyncio.Future[str] = asyncio.Future()
    async with nodes.connect() as mesh:

        @mesh.skill("endless")
        async def endless(_: int, task: starling.Task) -> None:
            started.set_result(task.id)
            await asyncio.Event().wait()

        await mesh.ready()
        script = Script([("endless", {"data": 1})])
        agent = Agent(script.model, toolsets=[toolset(mesh, skills=["endless"])])
        run = asyncio.create_task(agent.run("go"))
        id = await started
        run.cancel()
        await asyncio.wait([run])
        assert run.cancelled()
        assert (await mesh.task(id)).state == "cancelled"


async def test_offer_that_arrives_after_its_run_was_cancelled_is_cancelled(
    nodes: PrivateMesh, monkeypatch: pytest.MonkeyPatch
) -> None:
    sent: asyncio.Future[str] = asyncio.Future()
    missed = asyncio.Event()

    async def offer_late(*arguments: Any, id: str, **options: Any) -> Any:
        sent.set_result(id)
        await missed.wait()
        return await starling.Mesh.offer(mesh, *arguments, id=id, **options)

    async def cancel(*arguments: Any) -> Any:
        try:
            return await starling.Mesh.cancel(mesh, *arguments)
        finally:
            missed.set()

    async with nodes.connect() as mesh:
        monkeypatch.setattr(mesh, "offer", offer_late)
        monkeypatch.setattr(mesh, "cancel", cancel)
        script = Script([("late", {"data": 1})])
        agent = Agent(script.model, toolsets=[toolset(mesh, skills=["late"])])
        run = asyncio.create_task(agent.run("go"))
        key = await sent
        run.cancel()
        await asyncio.wait([run])
        assert (await mesh.task(key)).state == "cancelled"


@pytest.mark.parametrize("within", [0, -1, float("nan"), "60", True])
def test_invalid_within_is_refused(within: Any) -> None:
    with pytest.raises(starling.Invalid, match="invalid within="):
        toolset(starling.Agent("lead"), skills=["price"], within=within)


async def test_a_response_that_breaks_off_is_not_in_the_output(dev: PrivateMesh) -> None:
    async def tokens(*_: Any) -> Any:
        attempt = starling.current_task().attempt
        yield f"try {attempt}, "
        assert attempt > 1
        yield "done"

    model = FunctionModel(stream_function=tokens)
    agent = Agent(model, name="speaker", capabilities=[Durability(stream=True)])
    async with dev.connect() as mesh:

        @mesh.skill("ai-stream")
        async def speak(prompt: str) -> str:
            return (await agent.run(prompt)).output

        assert await mesh.offer("ai-stream", "go", id="ai-stream") == "try 2, done"
        assert [each.data async for each in mesh.output("ai-stream")] == ["try 2, ", "done"]
