"""What a later run of a durable OpenAI agent replays, and which errors its model never sees."""

from __future__ import annotations

import asyncio
import uuid
from collections.abc import Callable, Iterator
from datetime import date
from typing import Any

import pytest
from agents import (
    Agent,
    GuardrailFunctionOutput,
    LocalShellTool,
    ModelRetrySettings,
    ModelSettings,
    RunConfig,
    Runner,
    SQLiteSession,
    ToolOutputImage,
    function_tool,
    input_guardrail,
)
from agents.testing import ModelStep, ScriptedModel, assistant_message, function_call
from pydantic import BaseModel

import starling
from starling.openai_agents import durable, tools
from starling.testing import FakeTask, PrivateMesh, call


@pytest.fixture(scope="module")
def node() -> Iterator[PrivateMesh]:
    with PrivateMesh(nodes=1) as node:
        yield node


def script(*turns: Any) -> ScriptedModel:
    """A turn is a text, an exception, or a list of tool calls: a name, or it with arguments."""

    def step(turn: Any) -> Any:
        if not isinstance(turn, list):
            return [assistant_message(turn)] if isinstance(turn, str) else turn
        calls = [(each, {}) if isinstance(each, str) else each for each in turn]
        return [function_call(*each, call_id=uuid.uuid4().hex) for each in calls]

    return ScriptedModel([step(each) for each in turns])


def tool(function: Callable[[], Any], name: str = "pay", **options: Any) -> Any:
    return function_tool(function, name_override=name, **options)


def results_in(model: ScriptedModel) -> list[Any]:
    return [each["output"] for each in model.calls[-1].input if "output" in each]


def handler_of(agent: Agent[Any], how: str = "run", **options: Any) -> Callable[..., Any]:
    async def run(text: str) -> Any:
        return (await Runner.run(agent, text, **options)).final_output

    async def run_streamed(text: str) -> Any:
        result = Runner.run_streamed(agent, text, **options)
        events = [x.data async for x in result.stream_events() if x.type == "raw_response_event"]
        deltas = [each.delta for each in events if each.type == "response.output_text.delta"]
        assert deltas[-1] == result.final_output
        return result.final_output

    def run_sync(text: str) -> Any:
        try:
            return Runner.run_sync(agent, text, **options).final_output
        finally:
            asyncio.get_event_loop().close()

    return {"run": run, "run_streamed": run_streamed, "run_sync": run_sync}[how]


async def answer_next(mesh: starling.Mesh, task: str, answer: str) -> None:
    while not ((await mesh.task(task)).why == "human" and (questions := await mesh.questions())):
        await asyncio.sleep(0.01)
    await mesh.answer_question(questions[0].id, answer)
    while any(each.id == questions[0].id for each in await mesh.questions()):
        await asyncio.sleep(0.01)


EVERY_WAY = pytest.mark.parametrize("how", ["run", "run_streamed", "run_sync"])


@EVERY_WAY
@pytest.mark.parametrize("stream", [False, True])
async def test_replay_repeats_no_request_and_no_tool(how: str, stream: bool) -> None:
    paid: list[int] = []
    pay = tool(lambda: paid.append(1))
    clerk = Agent("clerk", model=script(["pay"], "booked"), tools=[pay])
    model = script(["pay", "pay", ("clerk", {"input": "book"})], "done")
    billing = Agent("billing", model=model, tools=[pay, clerk.as_tool("clerk", "")])
    triage = Agent("triage", model=script(["transfer_to_billing"]), handoffs=[billing])
    handler, task = handler_of(durable(triage, stream=stream).clone(), how), FakeTask("help")
    assert [await call(handler, task), await call(handler, task)] == ["done", "done"]
    assert (len(paid), len(task.steps), task.output) == (3, 5 + 3, ["done"] * stream)
    assert results_in(model)[1:] == ["None", "None", "booked"]


class Day(BaseModel):
    day: date


@pytest.mark.parametrize(
    "value",
    [{"b": 1, "a": [None]}, (1, b"\xff"), Day(day=date.min), ToolOutputImage(file_id="f"), Day],
)
async def test_model_gets_the_same_result_as_without_steps(value: Any) -> None:
    plain, recorded = script(["pay"], "ok"), script(["pay"], "ok")
    await Runner.run(Agent("a", model=plain, tools=[tool(lambda: value)]), "go")
    agent = durable(Agent("a", model=recorded, tools=[tool(lambda: value)]))
    await call(handler_of(agent), FakeTask("go"))
    assert results_in(recorded) == results_in(plain)


@EVERY_WAY
@pytest.mark.parametrize(
    "error", [starling.LimitReached("no"), starling.Reject("no"), starling.Retry(after=1)]
)
async def test_own_error_of_a_tool_reaches_the_handler(how: str, error: Exception) -> None:
    def pay() -> None:
        raise error

    inner = Agent("inner", model=script(["pay"]), tools=[tool(pay)])
    model = script([("inner", {"input": "go"})])
    agent = durable(Agent("a", model=model, tools=[inner.as_tool("inner", "")]))
    with pytest.raises(type(error)):
        await call(handler_of(agent, how), FakeTask("go"))


async def test_other_error_of_a_tool_is_its_recorded_result() -> None:
    model = script(["pay"], "sorry")
    agent, task = durable(Agent("a", model=model, tools=[tool(lambda: 1 / 0)])), FakeTask("go")
    assert [await call(handler_of(agent), task) for _ in "12"] == ["sorry", "sorry"]
    assert "error" in results_in(model)[0]


async def test_failing_tool_lets_a_parallel_tool_record_its_result() -> None:
    paid, failures, has_failed = [], [starling.Retry()], asyncio.Event()

    async def pay() -> None:
        paid.append(1)
        await has_failed.wait()
        await asyncio.sleep(0.05)

    async def check() -> None:
        has_failed.set()
        if failures:
            raise failures.pop()

    model, task = script(["pay", "check"], "ok"), FakeTask("go")
    handler = handler_of(durable(Agent("a", model=model, tools=[tool(pay), tool(check, "check")])))
    with pytest.raises(starling.Retry):
        await call(handler, task)
    assert (await call(handler, task), paid) == ("ok", [1])


@EVERY_WAY
async def test_each_call_of_a_tool_reserves_and_asks_while_the_task_is_suspended(
    node: PrivateMesh, how: str
) -> None:
    keys = []

    async def pay() -> str:
        task = starling.current_task()
        async with task.reserve("budget", how, 50) as held:
            asked = await task.ask_human("allow", "Pay?", ["yes", "no"])
            held.settle(30 if asked.answer == "yes" else 0)
            keys.append(task.step_key("pay"))
        return asked.answer

    model = script(["pay"], ["pay"], "ok")
    async with node.connect() as mesh:
        await mesh.set_limit(how, 100)
        agent = durable(Agent("a", model=model, tools=[tool(pay)]))
        mesh.skill(how, suspend_after=0)(handler_of(agent, how))
        task = await mesh.offer(how, "go", attempts=1, wait=False)
        for answer in "yes", "no":
            await answer_next(mesh, task.id, answer)
        assert await mesh.result(task.id) == "ok"
        while (limit := await mesh.limit(how)).free != 70:
            await asyncio.sleep(0.01)
    assert (results_in(model), limit.spent, len(keys), len(set(keys))) == (["yes", "no"], 30, 2, 2)


async def test_fake_task_answers_the_question_of_a_tool_by_its_given_name() -> None:
    async def pay() -> Any:
        return (await starling.current_task().ask_human("allow", "Pay?")).answer

    model = script(["pay"], "ok")
    agent = durable(Agent("a", model=model, tools=[tool(pay)]))
    await call(handler_of(agent), FakeTask("go", answers={"allow": "yes"}))
    assert results_in(model) == ["yes"]


@pytest.mark.parametrize("is_nested", [False, True])
async def test_approved_tool_runs_once_although_the_next_request_fails(
    node: PrivateMesh, is_nested: bool
) -> None:
    paid: list[int] = []
    pay = tool(lambda: paid.append(1), needs_approval=True)
    if is_nested:
        pay = Agent("inner", model=script(["pay"], "paid"), tools=[pay]).as_tool("pay", "")
    model = script([("pay", {"input": "go"} if is_nested else {})], ValueError("broken"), "ok")
    agent = durable(Agent("a", model=model, tools=[pay]))

    async def handler(text: str, task: starling.Task[str]) -> Any:
        result = await Runner.run(agent, text)
        state = result.to_state()
        await task.ask_human("allow", "Pay?")
        state.approve(result.interruptions[0])
        return (await Runner.run(agent, state)).final_output

    async with node.connect() as mesh:
        mesh.skill(f"approve-{is_nested}", suspend_after=0)(handler)
        task = await mesh.offer(f"approve-{is_nested}", "go", backoff_min=0.001, wait=False)
        await answer_next(mesh, task.id, "yes")
        assert (await mesh.result(task.id), paid) == ("ok", [1])


async def test_task_is_suspended_while_a_skill_works_for_the_agent(node: PrivateMesh) -> None:
    async with node.connect() as mesh:

        @mesh.skill("price")
        async def price(_: Any) -> int:
            while (await mesh.task("buyer")).why != "subtask":
                await asyncio.sleep(0.01)
            return 250

        await mesh.ready()
        model = script([("price", {"data": "tea"})], "ok")
        agent = durable(Agent("a", model=model, tools=tools(mesh, skills=["price"])))
        mesh.skill("buy", suspend_after=0)(handler_of(agent))
        assert await mesh.offer("buy", "go", id="buyer", attempts=1) == "ok"
    assert results_in(model) == ["250"]


async def test_next_attempt_asks_again_for_invalid_output(node: PrivateMesh) -> None:
    paid: list[int] = []
    model = script(["pay"], "no JSON", '{"response": 5}')
    agent = Agent("a", model=model, tools=[tool(lambda: paid.append(1))], output_type=int)
    async with node.connect() as mesh:
        mesh.skill("invalid")(handler_of(durable(agent)))
        assert (await mesh.offer("invalid", "go", backoff_min=0.001), paid) == (5, [1])


async def test_retries_of_the_sdk_are_tries_of_one_step() -> None:
    retry = ModelRetrySettings(max_retries=1, backoff={"initial_delay": 0}, policy=lambda _: True)
    config = RunConfig(model=script(ValueError(), "ok"), model_settings=ModelSettings(retry=retry))
    handler, task = handler_of(durable(Agent("a")), run_config=config), FakeTask("go")
    assert [await call(handler, task), await call(handler, task)] == ["ok", "ok"]
    assert [name[-2:] for name in task.steps] == ["-1"]


@pytest.mark.parametrize("how", ["run", "run_streamed"])
async def test_replay_adds_nothing_to_a_session_and_asks_no_guardrail_model(how: str) -> None:
    @input_guardrail
    async def polite(_context: Any, _agent: Any, text: Any) -> GuardrailFunctionOutput:
        return GuardrailFunctionOutput(None, (await Runner.run(judge, text)).final_output != "fine")

    judge, session, task = Agent("judge", model=script("fine")), SQLiteSession("s"), FakeTask("go")
    model = script(["pay"], "ok")
    agent = Agent("a", model=model, tools=[tool(lambda: 1)], input_guardrails=[polite])
    handler = handler_of(durable(agent), how, session=session)
    assert [await call(handler, task), await call(handler, task)] == ["ok", "ok"]
    assert len(await session.get_items()) == 4
    session.close()


async def test_runs_that_cannot_be_replayed_are_refused() -> None:
    shell = durable(Agent("a", model=script(), tools=[LocalShellTool(lambda _: "")]))
    with pytest.raises(starling.Invalid, match="LocalShellTool"):
        await call(handler_of(shell), FakeTask("go"))
    triage = Agent("triage", model=script(["transfer_to_a"]), handoffs=[shell])
    with pytest.raises(starling.Invalid, match="first agent"):
        await call(handler_of(triage), FakeTask("go"))


async def test_durable_agent_is_an_ordinary_one_outside_a_handler() -> None:
    model = ScriptedModel([ModelStep([assistant_message("ok")])])
    assert await handler_of(durable(Agent("a", model=model), stream=True))("go") == "ok"


async def test_deploy_that_renames_a_tool_stops_the_task_before_it_pays_again(
    node: PrivateMesh,
) -> None:
    paid = []

    async def deploy(lookup: str, why: str, **options: Any) -> starling.TaskInfo:
        both = [tool(lambda: "o-17", lookup), tool(lambda: paid.append(lookup))]
        agent = durable(Agent("a", model=script([lookup], ["pay"], "done"), tools=both))
        version = f"{lookup} {options}"
        async with starling.connect("desk", node=node.address(1), version=version) as worker:

            @worker.skill("renamed", suspend_after=0, revision="1", **options)
            async def renamed(text: str, task: starling.Task) -> None:
                await Runner.run(agent, text)
                await task.wait_event("shipped", "renamed.shipped")

            while (task := await mesh.task("renamed")).why != why and task.state != "done":
                assert task.state != "dead", task
                await asyncio.sleep(0.05)
        return task

    async with node.connect() as mesh:
        await mesh.offer("renamed", "go", id="renamed", wait=False)
        await deploy("lookup", "event")
        await mesh.publish("renamed.shipped")
        stopped = await deploy("find", "diverged")
        assert paid == ["lookup"]
        assert "/discarded" in stopped.diverged
        assert (await deploy("find", "never", changed={"*": "repeat"})).state == "done"
    assert paid == ["lookup", "find"]


async def test_timeout_of_a_tool_also_ends_its_wait(node: PrivateMesh) -> None:
    async def nap() -> str:
        await starling.current_task().sleep("nap", 5)
        return "slept"

    model = script(["nap"], "done")
    agent = durable(Agent("a", model=model, tools=[tool(nap, "nap", timeout=0.5)]))
    async with node.connect() as mesh:
        mesh.skill("napping", suspend_after=0)(handler_of(agent))
        await mesh.offer("napping", "go")
    assert "timed out" in results_in(model)[0]
