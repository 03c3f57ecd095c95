"""A durable Pydantic AI agent gives the result of a plain one, in its first run and in a replay."""

from __future__ import annotations

import asyncio
from collections.abc import Callable
from dataclasses import dataclass, field
from typing import Any

import pytest
from pydantic import BaseModel
from pydantic_ai import Agent, ModelRetry, RunContext, ToolDefinition, ToolReturn
from pydantic_ai.models.test import TestModel
from pydantic_ai.toolsets import AbstractToolset, ToolsetTool
from pydantic_core import SchemaValidator, core_schema

from starling.pydantic_ai import Durability
from starling.testing import FakeTask, call


class Item(BaseModel):
    count: int


@dataclass
class Deps:
    items: list[Item] = field(default_factory=list)
    seat: str | None = None
    api_key: str = ""


class Bank(AbstractToolset[Any]):
    def __init__(self, made: list[str]) -> None:
        self._made = made

    @property
    def id(self) -> None:
        return None

    async def get_tools(self, ctx: RunContext[Any]) -> dict[str, ToolsetTool[Any]]:
        valid = SchemaValidator(core_schema.any_schema())
        shown = ToolDefinition(name="pay")
        return {
            "pay": ToolsetTool(toolset=self, tool_def=shown, max_retries=1, args_validator=valid)
        }

    async def call_tool(self, name: str, tool_args: Any, ctx: RunContext[Any], tool: Any) -> Any:
        self._made.append(name)
        if not ctx.retry:
            raise ModelRetry("once more")
        return ToolReturn({"paid": 1}, content="a receipt", metadata={"bank": "b"})


def custom_toolset(made: list[str]) -> Any:
    return {"toolsets": [Bank(made).prefixed("bank")]}, {}


def custom_toolset_of_the_run(made: list[str]) -> Any:
    return {}, {"toolsets": [Bank(made)]}


def typed_output(_: list[str]) -> Any:
    return {"output_type": list[Item]}, {}


def changed_deps(made: list[str]) -> Any:
    async def slow(ctx: RunContext[Deps]) -> None:
        await asyncio.sleep(0.05)
        ctx.deps.items.append(Item(count=1))

    def fast(ctx: RunContext[Deps]) -> None:
        made.append("fast")
        ctx.deps.items.append(Item(count=2))
        ctx.deps.seat = "12A"

    return {"tools": [slow, fast], "deps_type": Deps}, {"deps": Deps()}


async def outcome_of(scenario: Any, capabilities: list[Any], is_streamed: bool) -> Any:
    agent = Agent(TestModel(), name="a", capabilities=capabilities, **scenario[0])
    result: Any
    if is_streamed:
        async with agent.run_stream("go", **scenario[1]) as result:
            output = await result.get_output()
    else:
        result = await agent.run("go", **scenario[1])
        output = result.output
    parts = [
        [getattr(part, name, None) for name in ("part_kind", "content", "args", "metadata")]
        for message in result.all_messages()
        for part in message.parts
    ]
    return output, parts, result.usage.requests, result.usage.tool_calls, scenario[1].get("deps")


@pytest.mark.parametrize(("is_streamed", "emits"), [(False, False), (False, True), (True, False)])
@pytest.mark.parametrize(
    "scenario", [custom_toolset, custom_toolset_of_the_run, typed_output, changed_deps]
)
async def test_durable_run_and_its_replay_equal_the_plain_run(
    scenario: Callable[[list[str]], Any], is_streamed: bool, emits: bool
) -> None:
    plain: list[str] = []
    made: list[str] = []
    outcomes, task = [await outcome_of(scenario(plain), [], is_streamed)], FakeTask("go")

    async def handler(_: str) -> None:
        outcomes.append(await outcome_of(scenario(made), [Durability(stream=emits)], is_streamed))

    await call(handler, task)
    await call(handler, task)
    assert (outcomes[1:], made) == (outcomes[:1] * 2, plain)


async def test_replay_stores_no_credential_and_rolls_no_shared_value_back(
    caplog: pytest.LogCaptureFixture,
) -> None:
    def log_in(ctx: RunContext[Deps]) -> None:
        ctx.deps.api_key, ctx.deps.seat = "hunter2", "12A"

    async def handler(_: str) -> None:
        await outcome_of(({"tools": [log_in]}, {"deps": deps}), [Durability()], False)

    deps, task = Deps(), FakeTask("go")
    await call(handler, task)
    deps = Deps(seat="30C")
    await call(handler, task)
    assert deps == Deps(seat="30C")
    assert "hunter2" not in str(task.steps)
    assert "change of 'api_key'" in caplog.text
    assert "change of 'seat'" in caplog.text


async def test_deps_that_parallel_tasks_change_are_not_recorded() -> None:
    shared, both = Deps(), asyncio.Barrier(2)

    async def add(ctx: RunContext[Deps]) -> None:
        ctx.deps.items.append(Item(count=1))
        await both.wait()

    async def handler(_: str) -> None:
        await outcome_of(({"tools": [add]}, {"deps": shared}), [Durability()], False)

    tasks = FakeTask("go"), FakeTask("go")
    await asyncio.gather(*(call(handler, each) for each in tasks))
    shared.items.clear()
    await call(handler, tasks[0])
    assert shared == Deps()
