"""A task without effects starts afresh at another agent, and any other stays with its build."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from typing import Any

import pytest
from test_stops import scripted

import starling
from starling import Bid, Mesh, Task
from starling.testing import FakeTask, Simulation


@asynccontextmanager
async def rivals(version: str | None = None) -> AsyncIterator[tuple[Mesh, Mesh]]:
    async with (
        starling.connect("cheap") as cheap,
        starling.connect("dear", version=version) as dear,
    ):
        yield cheap, dear


def serve(mesh: Mesh, cost: int, error: Exception | None, **options: Any) -> list[str]:
    """Every agent has this one build, unless it has a version. Returns its requests."""
    requests: list[str] = []
    marked = options.pop("marked", True)

    def ask() -> str:
        requests.append(mesh.agent)
        return mesh.agent

    @mesh.skill("answer", bid=Bid(cost=cost), **options)
    async def answer(_: None, task: Task[None]) -> str:
        await task.emit(mesh.agent)
        text: str = await task.step("model", ask, repeatable=marked)
        if error is not None:
            raise error
        return text

    return requests


@pytest.mark.parametrize("version", [None, "another build"])
@pytest.mark.parametrize("end", [starling.Decline, starling.Retry, RuntimeError])
@scripted
async def test_the_next_bidder_asks_its_own_model(
    sim: Simulation, version: str | None, end: type[Exception]
) -> None:
    async with rivals(version) as (cheap, dear):
        serve(cheap, 1, end())
        serve(dear, 10, None)
        await asyncio.gather(cheap.ready(), dear.ready())
        assert await cheap.offer("answer", id="q", within=30) == "dear"
        assert (await cheap.task("q")).fresh_starts == 1
        assert [chunk.data async for chunk in cheap.output("q")] == ["dear"]


@pytest.mark.parametrize(("marked", "is_afresh"), [(None, True), (False, False)])
@scripted
async def test_a_skill_gives_its_steps_the_default(
    sim: Simulation, marked: bool | None, is_afresh: bool
) -> None:
    async with rivals("another build") as (cheap, dear):
        serve(cheap, 1, starling.Decline(), repeatable=True, marked=marked)
        requests = serve(dear, 10, None)
        await asyncio.gather(cheap.ready(), dear.ready())
        await cheap.offer("answer", id="q", wait=False)
        await asyncio.sleep(10)
        assert bool(requests) == is_afresh
        if not is_afresh:
            await cheap.accept_tasks("q", afresh=True)
        assert await cheap.result("q", timeout=30) == "dear"


@pytest.mark.parametrize("repeatable", [True, False])
@scripted
async def test_the_writes_of_an_unfinished_step_count_as_the_step_does(
    sim: Simulation, repeatable: bool
) -> None:
    async with rivals() as (cheap, dear):

        @cheap.skill("answer", bid=Bid(cost=1))
        async def answer(_: None, task: Task[None]) -> None:
            async def write() -> None:
                await cheap.add("count", 1)
                raise starling.Decline

            await task.step("model", write, repeatable=repeatable)

        requests = serve(dear, 10, None)
        await asyncio.gather(cheap.ready(), dear.ready())
        await cheap.offer("answer", id="q", wait=False)
        await asyncio.sleep(10)
        assert bool(requests) == repeatable


@scripted
async def test_each_agent_declines_for_good_once(sim: Simulation) -> None:
    async with rivals() as (cheap, dear):
        refusal = starling.Decline("too long", final=True)
        requests = serve(cheap, 1, refusal), serve(dear, 10, refusal)
        await asyncio.gather(cheap.ready(), dear.ready())
        with pytest.raises(starling.DeadLettered, match="too long"):
            await cheap.offer("answer")
        assert requests == (["cheap"], ["dear"])


def serve_with_tool(mesh: Mesh, cost: int, errors: list[Exception], step: str = "model") -> None:
    """Each run asks the model, calls a tool, and raises the next of the errors."""

    @mesh.skill("answer", bid=Bid(cost=cost))
    async def answer(_: None, task: Task[None]) -> list[str]:
        text: str = await task.step(step, lambda: mesh.agent, repeatable=True)
        await task.step("tool", lambda: None)
        if errors:
            raise errors.pop()
        return [text, mesh.agent]


@pytest.mark.parametrize("error", [starling.Retry(after=5, retry_for=3600), RuntimeError()])
@scripted
async def test_answers_and_effects_stay_with_their_agent(sim: Simulation, error: Exception) -> None:
    async with rivals() as (cheap, dear):
        serve_with_tool(cheap, 1, [error])
        serve_with_tool(dear, 10, [])
        await asyncio.gather(cheap.ready(), dear.ready())
        assert await cheap.offer("answer", within=30) == ["cheap", "cheap"]


@scripted
async def test_no_agent_hands_in_the_answer_that_another_has_declined(sim: Simulation) -> None:
    async with starling.connect("dear") as dear:
        serve_with_tool(dear, 10, [])
        async with starling.connect("cheap") as cheap:
            serve_with_tool(cheap, 1, [starling.Decline("not certain")] * 100)
            await asyncio.gather(cheap.ready(), dear.ready())
            await dear.offer("answer", id="q", wait=False)
            await asyncio.sleep(130)
        await asyncio.sleep(130)
        shown = await dear.task("q")
        assert shown.why == "diverged"
        assert "cheap has declined" in shown.diverged
        await dear.accept_tasks("q", afresh=True)
        assert await dear.result("q", timeout=30) == ["dear", "dear"]


@scripted
async def test_a_final_decline_after_an_effect_is_a_dead_letter(sim: Simulation) -> None:
    async with rivals() as (cheap, dear):
        serve_with_tool(cheap, 1, [starling.Decline("too long", final=True)])
        serve_with_tool(dear, 10, [])
        await asyncio.gather(cheap.ready(), dear.ready())
        with pytest.raises(starling.DeadLettered, match="too long"):
            await cheap.offer("answer", within=30)


@scripted
async def test_an_agent_continues_its_task_after_another_has_stopped_it(sim: Simulation) -> None:
    async with starling.connect("dear") as dear:
        serve_with_tool(dear, 10, [], "large model")
        async with starling.connect("cheap") as cheap:
            serve_with_tool(cheap, 1, [starling.Retry(after=20)])
            await asyncio.gather(cheap.ready(), dear.ready())
            await dear.offer("answer", id="q", wait=False)
            await asyncio.sleep(5)
        await asyncio.sleep(60)
        assert (await dear.task("q")).why == "diverged"
        async with starling.connect("cheap") as cheap:
            serve_with_tool(cheap, 1, [])
            assert await dear.result("q", timeout=30) == ["cheap", "cheap"]


@scripted
async def test_a_declined_task_waits_out_the_outage_of_the_other_agent(sim: Simulation) -> None:
    async with rivals() as (cheap, dear):
        requests = serve(cheap, 1, starling.Decline())
        outages = [starling.Retry(after=70, retry_for=3600)] * 8

        @dear.skill("answer", bid=Bid(cost=10))
        async def answer(_: None, task: Task[None]) -> str:
            await task.step("recall", lambda: None, repeatable=True)
            if outages:
                raise outages.pop()
            return "dear"

        await asyncio.gather(cheap.ready(), dear.ready())
        assert await cheap.offer("answer", within=900) == "dear"
        assert requests == ["cheap"]


@scripted
async def test_the_delay_of_an_outage_does_not_hold_back_another_agent(sim: Simulation) -> None:
    async with rivals() as (cheap, dear):
        serve(cheap, 1, starling.Retry(after=600, retry_for=3600))
        serve(dear, 10, None)
        await asyncio.gather(cheap.ready(), dear.ready())
        assert await cheap.offer("answer", within=30) == "dear"


@scripted
async def test_a_rejected_answer_goes_to_the_next_bidder(sim: Simulation) -> None:
    async with rivals() as (cheap, dear), starling.connect("editor") as editor:
        requests = serve(cheap, 1, None), serve(dear, 10, None)

        @editor.skill("review")
        async def review(work: dict[str, Any]) -> dict[str, bool]:
            return {"accept": work["result"] == "dear"}

        await asyncio.gather(cheap.ready(), dear.ready(), editor.ready())
        assert await cheap.offer("answer", check="review", within=30) == "dear"
        assert requests == (["cheap"], ["dear"])


def test_a_fake_task_takes_the_option_and_refuses_another_type() -> None:
    async def steps(task: Any) -> None:
        assert await task.step("model", lambda: 1, repeatable=True) == 1
        with pytest.raises(starling.Invalid, match="repeatable"):
            await task.step("other", lambda: 1, repeatable="yes")

    asyncio.run(steps(FakeTask(None)))
