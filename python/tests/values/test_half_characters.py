"""Half of a surrogate pair, as JSON from a model can have it, ends no task and repeats no call."""

from __future__ import annotations

from typing import Any

import pytest
from conftest import PATIENCE

import starling
from starling.testing import PrivateMesh

# Python also uses the second half of this emoji for an undecodable byte.
FIRST, SECOND = "\ud83d", "\udca1"


async def test_a_task_stores_half_a_character_as_a_replacement(dev: PrivateMesh) -> None:
    cut, calls = f"tea{FIRST}", []

    async def handler(_: Any, task: starling.Task[Any]) -> Any:
        async def read() -> Any:
            calls.append("read")
            await mesh.set(f"half/{cut}", cut)
            return {cut: [cut, FIRST + SECOND]}

        await task.progress(cut)
        await task.progress(SECOND)
        page = await task.step(cut, read, attempts=1)
        async with task.lock(f"lock {cut}", cut):
            await task.sleep(f"nap {cut}", 0.001)
        await task.save(cut)
        return [page, await task.offer("half-echo", cut), cut]

    async with dev.connect(timeout=PATIENCE) as mesh:
        mesh.skill("half-echo")(lambda data: data)
        mesh.skill("half", suspend_after=0)(handler)
        result = await mesh.offer("half", attempts=1)
        assert (await mesh.get(f"half/{cut}")).value == "tea\ufffd"
    assert result == [{"tea\ufffd": ["tea\ufffd", "💡"]}, "tea\ufffd", "tea\ufffd"]
    assert calls == ["read"]


async def test_a_character_that_is_emitted_in_halves_arrives_whole(dev: PrivateMesh) -> None:
    async def handler(_: Any, task: starling.Task[Any]) -> None:
        async def stream() -> None:
            for piece in f"a{FIRST}", f"{SECOND}b{FIRST}", "c":
                await task.emit(piece)

        await task.step("model", stream)

    async with dev.connect(timeout=PATIENCE) as mesh:
        mesh.skill("halves")(handler)
        await mesh.offer("halves", id="halves", attempts=1)
        assert [chunk.data async for chunk in mesh.output("halves")] == ["a", "💡b", "\ufffdc"]


async def test_a_durable_agent_repeats_no_request_for_half_a_character(dev: PrivateMesh) -> None:
    pytest.importorskip("pydantic_ai")
    from pydantic_ai import Agent
    from pydantic_ai.messages import ModelResponse, TextPart, ToolCallPart
    from pydantic_ai.models.function import FunctionModel
    from pydantic_ai.usage import RequestUsage

    from starling.pydantic_ai import Durability

    requests = []

    async def model(messages: list[Any], _info: Any) -> ModelResponse:
        requests.append(len(messages))
        call = ToolCallPart("read", {"page": f"tea{FIRST}"})
        part = call if len(messages) == 1 else TextPart(f"tea{FIRST}")
        return ModelResponse(parts=[part], usage=RequestUsage(input_tokens=1))

    async def read(page: Any) -> Any:
        return page

    agent = Agent(FunctionModel(model), name="reader", tools=[read], capabilities=[Durability()])

    async def handler(_: Any) -> str:
        first = await agent.run("Read it.")
        return (await agent.run(f"Again{FIRST}", message_history=first.all_messages())).output

    async with dev.connect(timeout=PATIENCE) as mesh:
        mesh.skill("half-agent")(handler)
        assert await mesh.offer("half-agent", attempts=1) == "tea\ufffd"
    assert requests == [1, 3, 5]
