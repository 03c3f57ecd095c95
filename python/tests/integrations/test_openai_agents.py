"""The OpenAI Agents SDK with a scripted model and without tracing."""

from __future__ import annotations

import asyncio
import json
import sys
from collections.abc import Iterator
from typing import Any

import pytest
from agents import Agent, RunConfig, Runner, ToolCallOutputItem, function_tool
from agents.testing import ScriptedModel, assistant_message, function_call

import starling
from starling.openai_agents import tools
from starling.testing import PrivateMesh

ORDER = {"type": "object", "required": ["sku"], "properties": {"sku": {"type": "string"}}}


async def results_of(offered: list[Any], *calls: tuple[str, Any]) -> list[str]:
    """Runs an agent whose model makes these calls, one per turn."""
    turns = [[function_call(*call, call_id=f"call-{n}")] for n, call in enumerate(calls)]
    agent = Agent("lead", model=ScriptedModel([*turns, [assistant_message("ok")]]), tools=offered)
    result = await Runner.run(agent, "go", run_config=RunConfig(tracing_disabled=True))
    assert result.final_output == "ok"
    return [each.output for each in result.new_items if isinstance(each, ToolCallOutputItem)]


@pytest.fixture
def node() -> Iterator[PrivateMesh]:
    with PrivateMesh(nodes=1) as node:
        yield node


async def test_skill_is_a_tool_with_its_contract(node: PrivateMesh) -> None:
    async with node.connect() as mesh:
        await mesh.push_contract("order", ORDER)
        await mesh.merge_policy({"skills": {"shop.price": {"contract": "order/1"}}})

        @mesh.skill("shop.price", description="Returns the price of an article.")
        async def price(order: dict[str, str]) -> int:
            if order["sku"] == "gold":
                raise starling.Reject("not for sale")
            return 250

        await mesh.ready()
        (tool,) = tools(mesh, skills=["shop.price"])
        assert "Returns the price of an article." in tool.description
        assert tool.params_json_schema["properties"] == ORDER["properties"]
        calls = [{"sku": "tea"}, {"sku": "gold"}, {"sku": 7}, {}, '{"sku": ']
        tea, *failures = await results_of([tool], *((tool.name, each) for each in calls))
    assert tea == "250"
    for text, cause in zip(failures, ["not for sale", "order/1", "'sku'", "JSON"], strict=True):
        assert cause in json.loads(text)["message"]


async def test_built_in_tool_overwrites_a_key_without_a_version(dev: PrivateMesh) -> None:
    async with dev.connect() as mesh:
        writes = [
            ("state_set", {"key": "openai/colour", "value": each}) for each in ("red", "blue")
        ]
        await results_of(tools(mesh, tools=["state_set"]), *writes)
        assert (await mesh.get("openai/colour")).value == "blue"
        for selection in ({}, {"tools": ["fly"]}):
            with pytest.raises(starling.Invalid):
                tools(mesh, **selection)


async def test_call_in_a_handler_is_a_subtask_that_a_retry_reuses(dev: PrivateMesh) -> None:
    parents = []
    async with dev.connect() as mesh:

        @mesh.skill("openai-search")
        async def search(topic: str, task: starling.Task) -> str:
            parents.append((await mesh.task(task.id)).parent)
            return f"notes on {topic}"

        @mesh.skill("openai-lead")
        async def lead(topic: str, task: starling.Task) -> list[str]:
            offered = tools(mesh, skills=["openai-search"])
            results = await results_of(offered, ("openai-search", {"data": topic}))
            if task.attempt == 1:
                raise starling.Retry(after=0.01)
            return results

        task = await mesh.offer("openai-lead", "owls", wait=False)
        assert await mesh.result(task.id) == ["notes on owls"]
    assert parents == [task.id]


async def test_skill_without_a_worker_fails_after_its_time(dev: PrivateMesh) -> None:
    async with dev.connect() as mesh:
        offered = tools(mesh, skills=["openai-nobody"], within=0.1)
        (text,) = await results_of(offered, ("openai-nobody", {"data": 1}))
    assert "deadline" in json.loads(text)["message"]


@pytest.mark.parametrize("has_adapter", [False, True])
async def test_exit_from_a_tool_fails_only_the_attempt(dev: PrivateMesh, has_adapter: bool) -> None:
    @function_tool
    async def leave() -> str:
        sys.exit(3)

    async with dev.connect() as mesh:
        offered = [leave, *tools(mesh, tools=["state_get"])] if has_adapter else [leave]

        @mesh.skill("openai-exit")
        async def lead(_: None) -> list[str]:
            return await results_of(offered, ("leave", {}))

        with pytest.raises(starling.DeadLettered, match="SystemExit"):
            await mesh.offer("openai-exit", attempts=1)


async def test_cancelled_run_cancels_the_task_of_its_skill(dev: PrivateMesh) -> None:
    started: asyncio.Future[str] = asyncio.Future()
    async with dev.connect() as mesh:

        @mesh.skill("openai-endless")
        async def endless(_: int, task: starling.Task) -> None:
            started.set_result(task.id)
            await asyncio.Event().wait()

        await mesh.ready()
        (tool,) = tools(mesh, skills=["openai-endless"])
        run = asyncio.create_task(results_of([tool], (tool.name, {"data": 1})))
        id = await started
        run.cancel()
        with pytest.raises(starling.TaskCancelled):
            await mesh.result(id)
        await asyncio.wait([run])
