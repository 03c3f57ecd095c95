"""The id of a handler's write is idempotent until the group has committed the event."""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable
from typing import Any

import pytest

import starling
from starling.testing import Simulation, simulate

HOUR = 3600
POLICY = {"records": {"strict/": {"strict": True}}}
Write = Callable[[starling.Mesh, str], Awaitable[Any]]


async def add(mesh: starling.Mesh, id: str) -> None:
    await mesh.add("count", 1, id=id)


async def update(mesh: starling.Mesh, id: str) -> None:
    await mesh.update("count", lambda count: (count or 0) + 1, id=id)


async def update_strict(mesh: starling.Mesh, id: str) -> None:
    await mesh.update("strict/count", lambda count: (count or 0) + 1, id=id)


async def transact(mesh: starling.Mesh, id: str) -> None:
    await mesh.transact(["strict/count"], lambda count: [(count or 0) + 1], id=id)


async def add_in_span(mesh: starling.Mesh, id: str) -> None:
    async with mesh.trace("counting"):
        await add(mesh, id)


async def publish(mesh: starling.Mesh, id: str) -> None:
    await mesh.publish("counted", 1, id=id)


async def send(mesh: starling.Mesh, id: str) -> None:
    await mesh.send("ledger", "counted", id=id)


async def effects(mesh: starling.Mesh) -> int:
    await asyncio.sleep(2)
    counts = [(await mesh.get(key)).value or 0 for key in ("count", "strict/count")]
    events: list[starling.Event] = []
    mesh.on("counted", since="start")(events.append)
    async with starling.connect("ledger") as ledger:
        await asyncio.sleep(1)
        return int(sum(counts)) + len(events) + len(await ledger.messages())


async def pass_hours(sim: Simulation, shop: starling.Mesh) -> None:
    """Skips three hours. The write makes every node forget the ids that nothing holds."""
    await asyncio.sleep(3)
    await sim.skip(3 * HOUR)
    await asyncio.sleep(20)
    await shop.add("other", 1, id=str((await shop.get("other")).value))
    await asyncio.sleep(3)


async def consume(
    sim: Simulation, node: int, write: Write, *, mail: bool = False, fault: Exception | None = None
) -> None:
    """Runs a consumer until its handler has written once, and then failed or returned."""
    written = asyncio.Event()
    async with starling.connect("clerk", node=sim.address(node)) as clerk:

        async def handle(item: Any) -> None:
            await write(clerk, item.id)
            written.set()
            if fault:
                raise fault

        if mail:
            clerk.on_mail(handle)
        else:
            clerk.on("sale", group="books", since="start")(handle)
        await written.wait()
        await asyncio.sleep(1)


@pytest.mark.parametrize(
    "write", [add, update, update_strict, transact, add_in_span, publish, send]
)
@simulate(seeds=0, policy=POLICY, within=12 * HOUR)
async def test_a_redelivery_after_hours_writes_once(sim: Simulation, write: Write) -> None:
    async with starling.connect("shop") as shop:
        await shop.publish("sale", 1)
        await consume(sim, 2, write, fault=starling.Retry(after=60))
        sim.kill(2)
        await pass_hours(sim, shop)
        await consume(sim, 3, write)
        assert await effects(shop) == 1


@simulate(seeds=0, policy=POLICY, within=12 * HOUR)
async def test_a_message_that_is_redelivered_after_hours_adds_once(sim: Simulation) -> None:
    async with starling.connect("shop") as shop:
        await shop.send("clerk", "sale")
        await consume(sim, 2, add, mail=True, fault=RuntimeError("the printer is out of paper"))
        await pass_hours(sim, shop)
        await consume(sim, 3, add, mail=True)
        assert await effects(shop) == 1


@simulate(seeds=0, policy=POLICY, within=12 * HOUR)
async def test_a_dead_letter_keeps_the_id_and_the_commit_frees_it(sim: Simulation) -> None:
    async def add_once(mesh: starling.Mesh, _: str) -> None:
        await add(mesh, "sale-1")

    async with starling.connect("shop") as shop:
        await shop.publish("sale", 1)
        await consume(sim, 2, add_once, fault=starling.Reject("no such customer"))
        await pass_hours(sim, shop)
        await shop.requeue_events("books")
        await consume(sim, 3, add_once)
        assert await effects(shop) == 1
        await add(shop, "sale-1")
        assert await effects(shop) == 2
