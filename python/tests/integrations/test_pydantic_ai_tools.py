"""Each tool call of a durable Pydantic AI agent has its own effects, questions and usage."""

from __future__ import annotations

import asyncio
from collections.abc import Iterator
from typing import Any

import pytest
from pydantic_ai import (
    Agent,
    ModelMessage,
    ModelResponse,
    ModelRetry,
    RunContext,
    TextPart,
    ToolCallPart,
)
from pydantic_ai.models.function import FunctionModel
from pydantic_ai.usage import RequestUsage

import starling
from starling.pydantic_ai import Durability, toolset
from starling.testing import FakeTask, PrivateMesh, call


@pytest.fixture(scope="module")
def node() -> Iterator[PrivateMesh]:
    with PrivateMesh(nodes=1) as node:
        yield node


def clerk(*turns: list[tuple[str, Any]], name: str = "clerk", **options: Any) -> Agent[Any, str]:
    """Each turn is a list of tool calls, which get new ids in each response."""

    async def respond(messages: list[ModelMessage], _: Any) -> ModelResponse:
        turn = [*turns, []][len(messages) // 2]
        parts = [ToolCallPart(*each) for each in turn] or [TextPart("done")]
        return ModelResponse(parts, usage=RequestUsage(input_tokens=10, details={"own": 1}))

    return Agent(FunctionModel(respond), name=name, capabilities=[Durability()], **options)


def handler_of(agent: Agent[Any, str]) -> Any:
    async def handler(_: None) -> str:
        return (await agent.run("go")).output

    return handler


@pytest.mark.parametrize("how", ["first", "last", "skill"])
async def test_response_is_kept_if_one_of_its_tools_has_run(node: PrivateMesh, how: str) -> None:
    paid, has_paid = [], asyncio.Event()

    async def pay() -> None:
        paid.append(1)
        has_paid.set()
        await asyncio.sleep(0.1 if how == "last" else 0)

    async def notify() -> None:
        await has_paid.wait()
        await asyncio.sleep(0.1 if how == "first" else 0)
        raise ModelRetry("busy")

    async with node.connect() as mesh:

        @mesh.skill("paying")
        async def paying(_: Any) -> None:
            await pay()

        await mesh.ready()
        turn = [("notify", {}), ("paying", {"data": 1}) if how == "skill" else ("pay", {})]
        skills = toolset(mesh, skills=["paying"])
        agent = clerk(turn, tools=[pay, notify], toolsets=[skills], retries=0)
        mesh.skill(how)(handler_of(agent))
        with pytest.raises(starling.DeadLettered, match="ToolRetriesExceeded"):
            await mesh.offer(how, attempts=2, backoff_min=0.001)
    assert paid == [1]


async def test_tool_that_raises_does_not_cancel_a_parallel_one() -> None:
    paid, errors, has_paid = [], [OSError("busy")], asyncio.Event()

    async def pay() -> None:
        paid.append(1)
        has_paid.set()
        await asyncio.sleep(0.1)

    async def notify() -> None:
        await has_paid.wait()
        if errors:
            raise errors.pop()

    handler = handler_of(clerk([("pay", {}), ("notify", {})], tools=[pay, notify]))
    task = FakeTask(None)
    with pytest.raises(OSError, match="busy"):
        await call(handler, task)
    assert (await call(handler, task), paid) == ("done", [1])


SMALL, LARGE = ("pay", {"euros": 5}), ("pay", {"euros": 5000})


@pytest.mark.parametrize("turns", [[[SMALL], [LARGE]], [[SMALL, LARGE]]])
async def test_each_call_of_a_tool_asks_its_own_question(turns: Any) -> None:
    asked = {}

    async def pay(euros: int) -> None:
        asked[euros] = await starling.current_task().ask_human("allow", f"Pay {euros}?")

    await call(handler_of(clerk(*turns, tools=[pay])), FakeTask(None, answers={"allow": "yes"}))
    assert [asked[x].question for x in (5, 5000)] == ["Pay 5?", "Pay 5000?"]
    assert asked[5].id != asked[5000].id


async def test_question_under_the_name_of_an_earlier_release_is_not_asked_again(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    asked = []

    async def pay(euros: int) -> None:
        asked.append((await starling.current_task().ask_human("allow", f"Pay {euros}?")).id)
        if len(asked) == 1:
            raise OSError("busy")

    handler = handler_of(clerk([SMALL], [LARGE], tools=[pay]))
    task = FakeTask(None, answers={"allow": "yes"})
    with monkeypatch.context() as release, pytest.raises(OSError, match="busy"):
        release.setattr("starling.task.name_of_wait", lambda _, name: name)
        await call(handler, task)
    await call(handler, task)
    assert asked[0] == asked[1] != asked[2]


@pytest.mark.parametrize("where", ["tools", "parallel", "steps", "handler"])
async def test_retry_does_not_get_past_a_repeated_name(node: PrivateMesh, where: str) -> None:
    charged = []

    async def pay(euros: int) -> None:
        await starling.current_task().step("charge", lambda: charged.append(euros))

    async def steps(_: None, task: starling.Task) -> None:
        await task.step("small", lambda: pay(5))
        await (pay(5000) if where == "handler" else task.step("large", lambda: pay(5000)))

    turns = {"tools": [[SMALL], [LARGE]], "parallel": [[SMALL, LARGE]]}.get(where)
    async with node.connect() as mesh:
        mesh.skill(where)(handler_of(clerk(*turns, tools=[pay])) if turns else steps)
        with pytest.raises(starling.DeadLettered, match=r"StepRepeated.*'charge'"):
            await mesh.offer(where, attempts=3, backoff_min=0.001)
    assert len(charged) == 1


async def test_replay_counts_the_usage_of_parallel_delegates_once() -> None:
    inner, usages = clerk(name="inner"), []

    async def pay(ctx: RunContext[Any], euros: int) -> str:
        return (await inner.run(str(euros), usage=ctx.usage)).output

    async def handler(_: None) -> None:
        usages.append((await outer.run("go")).usage)

    outer, task = clerk([SMALL, LARGE], tools=[pay]), FakeTask(None)
    for _ in range(2):
        await call(handler, task)
    counts = [(x.requests, x.tool_calls, x.input_tokens, x.details) for x in usages]
    assert counts == [(4, 2, 40, {"own": 4})] * 2
