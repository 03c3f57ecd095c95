"""Two nodes cannot reach each other, and all other links work."""

from __future__ import annotations

import asyncio
import contextlib
import time

import starling
from starling.testing import Simulation, simulate


@simulate(seeds=0, faults=(), nodes=5)
async def test_the_best_bid_wins_from_behind_a_broken_link(sim: Simulation) -> None:
    async with contextlib.AsyncExitStack() as stack:
        for node, cost in (2, 5), (3, 6), (5, 1):
            robot = starling.connect(f"robot-{node}", node=sim.address(node))
            mesh = await stack.enter_async_context(robot)
            mesh.skill("carry", bid=starling.Bid(cost=cost))(lambda _, node=node: node)
            await mesh.ready()
        desk = await stack.enter_async_context(starling.connect("desk"))
        await asyncio.sleep(2)
        sim.cut(1, 5)
        await asyncio.sleep(12)
        for _ in range(10):
            began = time.monotonic()
            assert await desk.offer("carry", "box") == 5
            assert time.monotonic() - began < 0.5
            await asyncio.sleep(3)
        sim.heal()
        await asyncio.sleep(15)
        assert await desk.offer("carry", "box") == 5


@simulate(seeds=0, faults=(), nodes=5)
async def test_idle_workers_behind_a_broken_link_do_not_slow_a_queue(sim: Simulation) -> None:
    async def work(_: object) -> None:
        await asyncio.sleep(0.05)

    async with (
        starling.connect("desk") as desk,
        starling.connect("near", node=sim.address(2)) as near,
        starling.connect("far", node=sim.address(5)) as far,
    ):
        near.skill("carry", slots=1)(work)
        far.skill("carry", slots=8)(work)
        await near.ready()
        await far.ready()
        await asyncio.sleep(2)
        sim.cut(1, 5)
        await asyncio.sleep(12)
        began = time.monotonic()
        await asyncio.gather(*(desk.offer("carry", box) for box in range(20)))
        assert time.monotonic() - began < 1.5


@simulate(seeds=0, faults=(), nodes=5, graph="line")
async def test_members_have_their_paths_in_a_line(sim: Simulation) -> None:
    ids = []
    for node in range(1, 6):
        async with starling.connect(node=sim.address(node)) as mesh:
            ids.append((await mesh.status()).id)
    async with starling.connect("desk") as desk:
        await asyncio.sleep(20)
        line = sorted(await desk.members(), key=lambda member: ids.index(member.id))
        assert [member.via for member in line] == [[], [], ids[1:2], ids[1:3], ids[1:4]]
        assert line[2].hops.keys() == {ids[1], ids[3]}


@simulate(seeds=0, faults=(), nodes=3, policy={"skills": {"carry": {"max_running": 2}}})
async def test_a_limited_skill_goes_on_whichever_link_is_broken(sim: Simulation) -> None:
    async with contextlib.AsyncExitStack() as stack:
        meshes = []
        for node in 1, 2, 3:
            robot = starling.connect(f"robot-{node}", node=sim.address(node))
            meshes.append(await stack.enter_async_context(robot))
            meshes[-1].skill("carry")(str.upper)
            await meshes[-1].ready()
        await meshes[0].offer("carry", "box")
        for link in (1, 2), (2, 3), (1, 3):
            sim.cut(*link)
            await asyncio.sleep(2)
            offers = asyncio.gather(*(mesh.offer("carry", "box") for mesh in meshes))
            assert await asyncio.wait_for(offers, 28) == ["BOX"] * 3
            sim.heal()
            await asyncio.sleep(10)
