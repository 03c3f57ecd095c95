"""The durations and failures of each skill in the overview."""

import asyncio
from contextlib import suppress

import pytest

import starling
from starling.testing import Simulation, simulate


async def nap(seconds: float) -> None:
    await asyncio.sleep(seconds)


@simulate(seeds=0, faults=())
async def test_the_overview_adds_up_the_durations_at_all_nodes(sim: Simulation) -> None:
    async with starling.connect("viewer") as mesh:
        for node, durations in (2, [2] * 18), (3, [40, 300]):
            async with starling.connect("worker", node=sim.address(node)) as worker:
                worker.skill(nap, slots=20)
                await asyncio.gather(*(mesh.offer("nap", each) for each in durations))
        (figures,) = (await mesh.overview()).skills
        assert (figures.skill, figures.done, figures.failed) == ("nap", 20, 0)
        assert figures.duration_p50_ms == pytest.approx(2000, rel=0.13)
        assert figures.duration_p95_ms == pytest.approx(40_000, rel=0.13)
        assert figures.duration_max_ms == pytest.approx(300_000, rel=0.01)
        await asyncio.sleep(90)
        assert not (await mesh.overview(60)).skills


@simulate(seeds=0, faults=())
async def test_each_failure_counts_once_and_a_wait_or_cancellation_never(sim: Simulation) -> None:
    async with starling.connect("desk") as mesh:
        mesh.skill("slow")(nap)
        mesh.skill("cancelled")(nap)

        @mesh.skill(suspend_after=0)
        async def flaky(task: starling.Task) -> None:
            await task.sleep("wait", 100)
            if task.attempt < 3:
                raise RuntimeError("down")

        await mesh.offer("flaky")
        with suppress(starling.DeadLettered):
            await mesh.offer("slow", 100, run_limit=1, attempts=2)
        task = await mesh.offer("cancelled", 100, wait=False)
        await asyncio.sleep(2)
        await mesh.cancel(task.id)
        await asyncio.sleep(2)
        skills = (await mesh.overview()).skills
        assert [(x.skill, x.done, x.failed) for x in skills] == [("flaky", 1, 2), ("slow", 0, 2)]
        assert skills[0].duration_max_ms < 1000
