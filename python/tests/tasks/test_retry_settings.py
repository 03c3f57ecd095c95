"""The retries that offers, the policy and skills set, and the payloads that done tasks keep."""

import asyncio
from typing import Any

import pytest

import starling
from starling.testing import Simulation, simulate


async def until_dead(mesh: starling.Mesh, skill: str, **options: Any) -> tuple[int, float]:
    """Returns the number of runs, and the seconds that they took."""
    began = asyncio.get_running_loop().time()
    task = await mesh.offer(skill, wait=False, **options)
    with pytest.raises(starling.DeadLettered):
        await mesh.result(task.id)
    runs = (await mesh.task(task.id)).document["executions"]
    return runs, asyncio.get_running_loop().time() - began


async def broken() -> None:
    raise RuntimeError("down")


@simulate(seeds=0, faults=(), policy={"skills": {"governed": {"attempts": 3}}})
async def test_an_offer_overrides_the_policy_which_overrides_the_skill(sim: Simulation) -> None:
    async with starling.connect("desk") as mesh:
        mesh.skill("plain")(broken)
        mesh.skill("governed", attempts=2)(broken)
        mesh.skill("patient", retry_for=50, backoff_min=1, backoff_max=1)(broken)
        assert (await until_dead(mesh, "plain"))[0] == 5
        assert (await until_dead(mesh, "governed"))[0] == 3
        assert (await until_dead(mesh, "governed", attempts=5))[0] == 5
        assert (await until_dead(mesh, "patient", attempts=2))[0] == 2
        runs, seconds = await until_dead(mesh, "patient")
        assert runs > 40
        assert 50 <= seconds < 55
        assert 20 <= (await until_dead(mesh, "plain", retry_for=20))[1] < 55


@simulate(seeds=0, faults=())
async def test_an_outage_costs_no_attempt_and_ends_at_its_limit(sim: Simulation) -> None:
    async def limited() -> None:
        raise starling.Retry("429", after=4, retry_for=30)

    async with starling.connect("desk") as mesh:
        mesh.skill("limited")(limited)
        assert (await until_dead(mesh, "limited", attempts=1))[0] == 9
        assert (await until_dead(mesh, "limited", retry_for=10))[0] == 4


async def echo(data: str) -> int:
    return len(data)


@simulate(seeds=0, faults=())
async def test_a_done_task_keeps_a_payload_of_16_kib(sim: Simulation) -> None:
    async with starling.connect("desk") as mesh:
        mesh.skill(echo)
        for size in 16384, 16385:
            await mesh.offer("echo", "x" * size, id=f"t{size}")
        await asyncio.sleep(1)
        assert (await mesh.task("t16384")).document["offer"]["payload"] == "x" * 16384
        assert (await mesh.task("t16385")).document["payload_gone"]


async def expand(_: str) -> str:
    return "r" * 2000


@simulate(seeds=0, faults=(), policy={"storage": {"results": "64K"}})
async def test_a_full_pool_drops_payloads_before_results(sim: Simulation) -> None:
    async with starling.connect("desk") as mesh:
        mesh.skill(expand)
        for number in range(10):
            await mesh.offer("expand", "x" * 16000, id=f"t{number}")
            await asyncio.sleep(1)  # replicas learn of ends in batches
        for key, is_gone in ("t0", True), ("t9", False):
            task = await mesh.task(key)
            assert (task.document["payload_gone"], task.result) == (is_gone, "r" * 2000)
