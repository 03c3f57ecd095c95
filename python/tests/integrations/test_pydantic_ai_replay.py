"""What a later attempt of a durable Pydantic AI agent replays, and what it asks again."""

from __future__ import annotations

import asyncio
import math
from collections.abc import AsyncIterator, Iterator
from datetime import UTC, date, datetime
from typing import Any

import pytest
from pydantic import BaseModel
from pydantic_ai import (
    Agent,
    BinaryContent,
    ModelMessage,
    ModelRequest,
    ModelResponse,
    ModelRetry,
    TextPart,
    ToolCallPart,
    ToolReturn,
    UnexpectedModelBehavior,
    UserPromptPart,
)
from pydantic_ai.models.function import AgentInfo, DeltaToolCall, FunctionModel

import starling
from starling.pydantic_ai import DISCARDS_MAX, Durability
from starling.testing import FakeTask, PrivateMesh, call


@pytest.fixture(scope="module")
def node() -> Iterator[PrivateMesh]:
    with PrivateMesh(nodes=1) as node:
        yield node


def durable(respond: Any, name: str = "a", **options: Any) -> Agent[None, Any]:
    return Agent(FunctionModel(respond), name=name, capabilities=[Durability()], **options)


def number(value: Any) -> ModelResponse:
    return ModelResponse([ToolCallPart("final_result", {"response": value})])


@pytest.mark.parametrize("prompt", [None, "continue"])
async def test_runs_that_differ_only_in_their_history_get_their_own_steps(prompt: Any) -> None:
    asked, orders = [], ["ab", "ba"]

    async def repeat(messages: list[ModelMessage], _: AgentInfo) -> ModelResponse:
        asked.append(messages[0].parts[0].content)
        return ModelResponse([TextPart(asked[-1])])

    async def answer(who: str) -> str:
        history = [ModelRequest([UserPromptPart(who)])]  # it has a new timestamp in each attempt
        return (await agent.run(prompt, message_history=history)).output

    async def handler(_: None) -> list[str]:
        return await asyncio.gather(*map(answer, orders.pop(0)))

    agent, task = durable(repeat), FakeTask(None)
    assert [await call(handler, task), await call(handler, task)] == [["a", "b"], ["b", "a"]]
    assert sorted(asked) == ["a", "b"]


async def test_run_that_continues_an_earlier_run_is_replayed() -> None:
    asked = []

    async def respond(messages: list[ModelMessage], _: AgentInfo) -> ModelResponse:
        asked.append(len(messages))
        return ModelResponse([ToolCallPart("read", {}) if len(asked) == 1 else TextPart("ok")])

    async def handler(_: None) -> str:
        first = await agent.run("one")
        return (await agent.run("two", message_history=first.all_messages())).output

    agent, task = durable(respond), FakeTask(None)
    agent.system_prompt(lambda: f"It is {datetime.now(UTC)}.")
    agent.tool_plain(lambda: [b"\xff", BinaryContent(b"\xff", media_type="image/png")], name="read")
    assert [await call(handler, task), await call(handler, task)] == ["ok", "ok"]
    assert asked == [1, 3, 5]


async def test_next_attempt_asks_again_for_invalid_output_and_repeats_no_tool(
    node: PrivateMesh,
) -> None:
    charges, answers = [], ["bad", "worse", "worst", 5]

    async def respond(messages: list[ModelMessage], _: AgentInfo) -> ModelResponse:
        if len(messages) == 1:
            return ModelResponse([ToolCallPart("charge", {})])
        return number(answers.pop(0))

    agent = durable(respond, output_type=int)
    agent.tool_plain(lambda: charges.append(1), name="charge")
    async with node.connect() as mesh:

        @mesh.skill("invalid")
        async def invalid(_: None, task: starling.Task) -> int:
            output = (await agent.run("go")).output
            if task.attempt == 3:
                raise starling.Retry(after=0.01)
            return output

        assert await mesh.offer("invalid", attempts=3, backoff_min=0.001) == 5
    assert charges == [1]


async def test_model_that_never_gives_valid_output_is_not_asked_without_end(
    node: PrivateMesh,
) -> None:
    asked = []
    agent = durable(lambda *_: asked.append(1) or number("bad"), output_type=int, retries=0)
    async with node.connect() as mesh:

        @mesh.skill("hopeless")
        async def hopeless(_: None) -> int:
            return (await agent.run("go")).output

        with pytest.raises(starling.DeadLettered, match="OutputRetriesExceeded"):
            await mesh.offer("hopeless", attempts=2, backoff_min=0.001)
    assert len(asked) == 1 + DISCARDS_MAX


async def test_new_response_with_a_reused_call_id_runs_its_tool(node: PrivateMesh) -> None:
    cities = ["Atlantis", "Oslo"]

    async def respond(messages: list[ModelMessage], _: AgentInfo) -> ModelResponse:
        if len(messages) == 1:
            return ModelResponse([ToolCallPart("find", {"city": cities.pop(0)}, "call_0")])
        return ModelResponse([TextPart(messages[-1].parts[0].content)])

    def find(city: str) -> str:
        if city == "Atlantis":
            raise ModelRetry("no such city")
        return city

    agent = durable(respond, tools=[find], retries=0)
    async with node.connect() as mesh:

        @mesh.skill("reused")
        async def reused(_: None) -> str:
            return (await agent.run("go")).output

        assert await mesh.offer("reused", attempts=2, backoff_min=0.001) == "Oslo"


async def test_requeued_task_asks_again_for_invalid_streamed_output(node: PrivateMesh) -> None:
    answers = ['"bad"', "5"]

    async def stream(*_: Any) -> AsyncIterator[dict[int, DeltaToolCall]]:
        yield {0: DeltaToolCall("final_result", f'{{"response": {answers.pop(0)}}}')}

    model = FunctionModel(stream_function=stream)
    agent = Agent(model, name="a", capabilities=[Durability()], output_type=int, retries=0)
    async with node.connect() as mesh:

        @mesh.skill("streamed")
        async def streamed(_: None) -> int:
            async with agent.run_stream("go") as result:
                return await result.get_output()

        task = await mesh.offer("streamed", attempts=1, wait=False)
        with pytest.raises(starling.DeadLettered):
            await mesh.result(task.id)
        assert await mesh.result((await mesh.requeue_dead_letter(task.id)).id) == 5


async def test_invalid_output_of_an_inner_agent_keeps_the_outer_response(node: PrivateMesh) -> None:
    answers, asked = ["bad", 5], []

    async def delegate(messages: list[ModelMessage], _: AgentInfo) -> ModelResponse:
        asked.append(len(messages))
        return ModelResponse([ToolCallPart("count", {}) if len(messages) == 1 else TextPart("ok")])

    async def count() -> int:
        return (await inner.run("count")).output

    inner = durable(lambda *_: number(answers.pop(0)), "inner", output_type=int, retries=0)
    outer = durable(delegate, tools=[count])
    async with node.connect() as mesh:

        @mesh.skill("nested")
        async def nested(_: None) -> str:
            return (await outer.run("go")).output

        assert await mesh.offer("nested", attempts=2, backoff_min=0.001) == "ok"
    assert (asked, answers) == ([1, 3], [])


async def test_invalid_output_that_the_handler_caught_is_replayed_after_a_suspension(
    node: PrivateMesh,
) -> None:
    answers, caught = ["bad", 5], []
    agent = durable(lambda *_: number(answers.pop(0)), output_type=int, retries=0)
    async with node.connect() as mesh:

        @mesh.skill("caught", suspend_after=0)
        async def fallback(_: None, task: starling.Task) -> int:
            try:
                return (await agent.run("go")).output
            except UnexpectedModelBehavior:
                caught.append(task.attempt)
            await task.sleep("pause", 0.05)
            return 0

        assert await mesh.offer("caught") == 0
    assert (len(caught), answers) == (2, [5])


class Day(BaseModel):
    day: date


@pytest.mark.filterwarnings("error")
@pytest.mark.parametrize("is_wrapped", [False, True])
@pytest.mark.parametrize(
    ("value", "expected"),
    [
        (b"\xff\0", None),
        (math.nan, None),
        ({"a": [b"", math.inf, -math.inf, 1.5, "\0starling bytes AA=="]}, None),
        ((Day(day=date(2026, 1, 2)), {1: b"x"}), [{"day": "2026-01-02"}, {"1": b"x"}]),
    ],
)
async def test_bytes_and_floats_from_a_tool_are_unchanged(
    value: Any, expected: Any, is_wrapped: bool
) -> None:
    async def respond(messages: list[ModelMessage], _: AgentInfo) -> ModelResponse:
        return ModelResponse([ToolCallPart("read", {}) if len(messages) == 1 else TextPart("ok")])

    async def handler(_: None) -> str:
        part = (await agent.run("go")).all_messages()[2].parts[0]
        assert repr(part.metadata) == repr([b"\xff"] if is_wrapped else None)
        return repr(part.content)

    agent, task = durable(respond), FakeTask(None)
    result = ToolReturn(value, metadata=[b"\xff"]) if is_wrapped else value
    agent.tool_plain(lambda: result, name="read")
    assert [await call(handler, task), await call(handler, task)] == [repr(expected or value)] * 2


async def test_requeue_asks_the_model_again_after_the_last_discard(node: PrivateMesh) -> None:
    answers = ["bad"] * (1 + DISCARDS_MAX) + [5]
    agent = durable(lambda *_: number(answers.pop(0)), output_type=int, retries=0)
    async with node.connect() as mesh:

        @mesh.skill("requeued")
        async def requeued(_: None) -> int:
            return (await agent.run("go")).output

        task = await mesh.offer("requeued", attempts=2, backoff_min=0.001, wait=False)
        with pytest.raises(starling.DeadLettered):
            await mesh.result(task.id)
        assert await mesh.result((await mesh.requeue_dead_letter(task.id)).id) == 5
