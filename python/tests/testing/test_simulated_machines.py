"""What a simulated test can do to its nodes: kill, partition, retire and restore them."""

from __future__ import annotations

import asyncio

import pytest

import starling
from starling.testing import Simulation, simulate


@simulate(seeds=0, faults=())
async def test_a_node_stays_cut_off_or_down_until_it_is_healed(sim: Simulation) -> None:
    async with starling.connect() as one, starling.connect(node=sim.address(2)) as two:
        async with two.lease("held-at-node-2"):
            await asyncio.sleep(15)
        sim.cut(2)
        sim.kill(3)
        await two.set("offline", 1)
        await asyncio.sleep(30)
        assert not await one.get("offline")
        sim.heal()
        await asyncio.sleep(30)
        assert await one.get("offline")
        assert [member.state for member in await one.members()] == ["alive"] * 3


@simulate(seeds=0, faults=(), nodes=4, ephemeral=5)
async def test_a_vanished_ephemeral_node_and_one_that_leaves_are_removed(sim: Simulation) -> None:
    async with starling.connect() as mesh:
        sim.kill(4)
        await asyncio.sleep(20)
        await sim.leave(3)
        sim.heal()
        await asyncio.sleep(20)
        assert sorted(member.name for member in await mesh.members()) == ["node-1", "node-2"]


@simulate(seeds=0, faults=(), within=60)
async def test_skipped_time_expires_keys_and_does_not_count_as_running(sim: Simulation) -> None:
    async with starling.connect() as mesh:
        await mesh.set("week", 1, ttl=7 * 86400)
        await mesh.set("day", 1, ttl=86400)
        await sim.skip(2 * 86400)
        assert [record.key for record in await mesh.ls()] == ["week"]
        await asyncio.sleep(10)
        assert await mesh.register_cas("agreed", 1, if_version=0)


@simulate(seeds=0, faults=())
async def test_a_restore_returns_to_the_backup(sim: Simulation) -> None:
    async with starling.connect() as mesh:
        with pytest.raises(starling.Invalid, match="node 1 has no backup"):
            await sim.restore()
        await mesh.register_cas("agreed", "early", if_version=0)
        assert await sim.backup()
        await mesh.set("late", 1)
        await sim.restore()
        assert (await mesh.register_get("agreed")).value == "early"
        assert not await mesh.get("late")


@simulate(seeds=2, faults=("crash", "pause"))
async def test_concurrent_sql_queries_take_turns(sim: Simulation) -> None:
    async with starling.connect() as mesh:
        await mesh.set("counted", 1)
        queries = [mesh.sql("select count(*) from state") for _ in range(9)]
        assert await asyncio.gather(*queries) == [[(1,)]] * 9


def test_an_ephemeral_voter_is_refused() -> None:
    with pytest.raises(starling.Invalid, match="all of 3 nodes vote"):
        simulate(ephemeral=5)


@simulate(seeds=0, faults=(), nodes=5, graph="line")
async def test_a_key_crosses_a_line_until_a_node_in_between_is_killed(sim: Simulation) -> None:
    async with starling.connect() as first, starling.connect(node=sim.address(5)) as last:
        await first.set("before", 1)
        await asyncio.sleep(15)
        sim.kill(3)
        await first.set("after", 1)
        await asyncio.sleep(15)
        assert await last.get("before")
        assert not await last.get("after")


@simulate(seeds=0, faults=())
async def test_a_value_takes_its_time_over_a_narrow_link(sim: Simulation) -> None:
    async with starling.connect() as one, starling.connect(node=sim.address(3)) as three:
        sim.narrow(3, bytes_per_second=8000)
        await one.set("map", "x" * 60_000)
        await asyncio.sleep(7)
        assert not await three.get("map")
        await asyncio.sleep(5)
        assert await three.get("map")
        with pytest.raises(starling.Invalid, match="bytes_per_second"):
            sim.narrow(3, bytes_per_second=0)


@pytest.mark.parametrize("graph", ["", "blob", "line [at 1s]", "grid columns"])
def test_an_invalid_graph_is_refused(graph: str) -> None:
    with pytest.raises(starling.Invalid, match="graph"):
        simulate(graph=graph)
