"""Pydantic AI's own suite for durable engines, with real tasks on a node."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import suppress
from functools import partial
from typing import Any

import pytest
from pydantic_ai import Agent
from pydantic_ai.durable_exec.conformance import DurableEngineSuite, EngineRun

import starling
from starling.adapters.agent_steps import TOOLS
from starling.pydantic_ai import Durability
from starling.steps.stored_errors import replayed_error
from starling.testing import PrivateMesh

Steps = list[tuple[str, Any]]  # each with its result or its exception


def outcomes_of(task: starling.Task) -> Steps:
    steps: Steps = []
    for choice in task._log.choices.all:
        if choice["how"] == "failed":
            steps.append((choice["name"], replayed_error(choice["value"])))
        elif choice["how"] == "got":
            steps.append((choice["name"], task._log.recorded[choice["name"]]["value"]))
    return steps


def repeat(outcome: Any) -> Any:
    if isinstance(outcome, Exception):
        raise outcome
    return outcome


class Engine:
    """A recovery is a new task, whose first run stores the steps that survived the crash."""

    name = "Starling"

    def __init__(self, node: PrivateMesh) -> None:
        self._node = node
        self._runs: dict[str, tuple[Agent[None, str], str, Steps]] = {}

    def durability(self) -> Durability:
        return Durability()

    async def run(self, agent: Agent[None, str], prompt: str) -> EngineRun:
        return await self._run(agent, prompt, [])

    async def recover(self, run: EngineRun, *, after: int | None = None) -> EngineRun:
        agent, prompt, steps = self._runs[run.id]
        results = [n for n, (_, x) in enumerate(steps) if not isinstance(x, Exception)][:after]
        return await self._run(agent, prompt, steps[: results[-1] + 1] if results else [])

    async def _run(self, agent: Agent[None, str], prompt: str, kept: Steps) -> EngineRun:
        run = EngineRun("", "")

        async def handler(_: None, task: starling.Task) -> None:
            if kept and task.attempt == 1:
                for name, outcome in kept:
                    with suppress(Exception):
                        await task.step(name, partial(repeat, outcome))
                raise starling.Retry(after=0.001)
            try:
                run.output = (await agent.run(prompt)).output
            except Exception as error:
                run.output = error
            run.id, self._runs[task.id] = task.id, (agent, prompt, outcomes_of(task))

        async with self._node.connect() as mesh:
            mesh.skill("conformance")(handler)
            await mesh.offer("conformance", within=60)
            # The listing also has the steps that only failed, and one that is not the agent's.
            listed = (await mesh.task(run.id)).steps
            run.units = [each.name for each in listed if each.bytes and each.name != TOOLS]
        return run


@pytest.fixture(scope="module")
def node() -> Iterator[PrivateMesh]:
    with PrivateMesh(nodes=1) as node:
        yield node


class TestStarling(DurableEngineSuite):
    @pytest.fixture
    def anyio_backend(self) -> str:
        return "asyncio"

    @pytest.fixture
    def engine(self, node: PrivateMesh) -> Engine:
        return Engine(node)
