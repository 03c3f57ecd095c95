"""A node whose disk has stalled pauses itself, gives up its duties, and rejoins."""

from __future__ import annotations

import asyncio
from typing import Any

import pytest

import starling
from starling.testing import Simulation, simulate


async def stall(sim: Simulation, mesh: starling.Mesh, node: int) -> None:
    """Returns when the node has paused itself."""
    sim.stall(node)
    with pytest.raises(starling.CommitStalled, match="disk") as pending:
        await mesh.set(f"pending/{node}", 1)
    assert pending.value.changed == "unknown"


@simulate(seeds=0, faults=())
async def test_requests_fail_with_the_cause_and_a_true_outcome(sim: Simulation) -> None:
    async with starling.connect() as one, starling.connect("two", node=sim.address(2)) as two:
        task = await two.offer("unserved", wait=False)
        waiting = asyncio.create_task(two.result(task.id))
        await stall(sim, two, 2)
        for request in waiting, two.set("refused", 1), two.get("refused"), two.send("one", 1):
            with pytest.raises(starling.DiskStalled, match="disk") as refused:
                await request
            assert refused.value.changed == "no"
        sim.heal()
        await asyncio.sleep(10)
        await two.set("afterwards", 1, copies=3)
        await two.send("one", 2)
        assert [record.key for record in await one.ls()] == ["afterwards", "pending/2"]


@simulate(seeds=0, faults=(), nodes=4)
async def test_other_nodes_name_the_disk_only_while_it_is_the_cause(sim: Simulation) -> None:
    async def reports(mesh: starling.Mesh) -> tuple[list[str], set[str], set[str]]:
        status = await mesh.request("GET", "/v1/status")
        findings = (await mesh.request("GET", "/v1/doctor"))["items"]
        attention = (await mesh.request("GET", "/v1/overview"))["attention"]
        names = {each["name"] for each in findings if each["check"] in ("disk", "reachability")}
        titles = {each["title"] for each in attention if each["name"].startswith("node_")}
        return status["stalled_members"], names - {"ok"}, titles

    async with starling.connect() as one:
        async with starling.connect(node=sim.address(4)) as four:
            await stall(sim, four, 4)
        await asyncio.sleep(60)
        title = "The disk of node node-4 has stalled"
        assert await reports(one) == (["node-4"], {"disk_stalled"}, {title})
        sim.heal()
        await asyncio.sleep(15)
        assert await reports(one) == ([], set(), set())
        sim.kill(4)
        await asyncio.sleep(15)
        assert await reports(one) == ([], {"member_offline"}, {"Node node-4 is dead"})


@simulate(seeds=0, faults=())
async def test_work_moves_away_and_the_handlers_go_on_afterwards(sim: Simulation) -> None:
    handled: set[tuple[int, Any]] = set()

    def serve(mesh: starling.Mesh, node: int) -> None:
        @mesh.on("paid", group="billing", since="start")
        async def bill(event: starling.Event) -> None:
            handled.add((node, event.data))

        @mesh.skill(f"at-{node}")
        async def work(data: int) -> int:
            return data

    async with starling.connect() as one, starling.connect(node=sim.address(2)) as two:
        for node, mesh in enumerate((one, two), 1):
            serve(mesh, node)
            await mesh.ready()
        await asyncio.sleep(10)
        sim.stall(2)
        for number in range(32):
            await one.publish("paid", number, subject=str(number))
        await asyncio.sleep(15)
        assert handled >= {(1, number) for number in range(32)}
        sim.heal()
        await asyncio.sleep(30)
        for number in range(32, 64):
            await one.publish("paid", number, subject=str(number))
        assert await one.offer("at-2", 7) == 7
        await asyncio.sleep(2)
        assert {node for node, number in handled if number >= 32} == {1, 2}


@simulate(seeds=0, faults=(), nodes=4, ephemeral=3)
async def test_a_stall_of_all_disks_removes_no_ephemeral_node(sim: Simulation) -> None:
    async with starling.connect() as one, starling.connect(node=sim.address(4)) as four:
        await asyncio.sleep(10)
        for node in 1, 2, 3:
            sim.stall(node)
        sim.stall(4)
        with pytest.raises(starling.CommitStalled):
            await four.set("pending", 1)
        await asyncio.sleep(60)
        sim.heal()
        await asyncio.sleep(30)
        assert [member.state for member in await one.members()] == ["alive"] * 4
        await four.set("afterwards", 1, copies=4)
