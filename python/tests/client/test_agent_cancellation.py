"""A tool that is a plain function cannot be stopped, so a cancelled task lists its result."""

from __future__ import annotations

import asyncio
import threading
from collections.abc import Iterator
from typing import Any

import agents
import pydantic_ai
import pytest
from agents.testing import ScriptedModel, function_call
from conftest import PATIENCE
from pydantic_ai.models.test import TestModel

import starling
from starling.openai_agents import durable
from starling.pydantic_ai import Durability
from starling.testing import PrivateMesh


@pytest.fixture(scope="module")
def node() -> Iterator[PrivateMesh]:
    with PrivateMesh(nodes=1) as node:
        yield node


def handler_of(how: str, pay: Any) -> Any:
    model = ScriptedModel([[function_call("pay", {}, call_id="1")]])
    first = durable(agents.Agent("a", model=model, tools=[agents.function_tool(pay)]))
    second = pydantic_ai.Agent(TestModel(), name="a", tools=[pay], capabilities=[Durability()])

    async def run(text: str) -> None:
        await (agents.Runner.run(first, text) if how == "openai" else second.run(text))

    def run_sync(text: str) -> None:
        try:
            agents.Runner.run_sync(first, text) if how == "openai-sync" else second.run_sync(text)
        finally:
            asyncio.get_event_loop().close()

    return run_sync if how.endswith("sync") else run


@pytest.mark.parametrize("how", ["openai", "openai-sync", "pydantic", "pydantic-sync"])
async def test_cancelled_task_lists_the_result_of_a_plain_tool(node: PrivateMesh, how: str) -> None:
    running: list[starling.Task] = []
    may_end = threading.Event()

    def pay() -> str:
        running.append(starling.current_task())
        may_end.wait(PATIENCE)
        return "paid"

    async with node.connect() as mesh, asyncio.timeout(PATIENCE):
        mesh.skill(how)(handler_of(how, pay))
        await mesh.offer(how, "go", id=how, wait=False)
        while not running:
            await asyncio.sleep(0.02)
        await mesh.cancel(how)
        while not running[0].stopped:
            await asyncio.sleep(0.02)
        await asyncio.sleep(0.1)
        may_end.set()
        while not any("pay" in x.name and x.bytes for x in (await mesh.task(how)).steps):
            await asyncio.sleep(0.02)
