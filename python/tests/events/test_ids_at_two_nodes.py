"""An event or a message that both sides of a partition accept under one id is handled once."""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable
from contextlib import suppress
from typing import Any

import pytest

import starling
from starling.testing import Simulation, simulate

HOUR = 3600


async def on_both_sides(sim: Simulation, call: Callable[[starling.Mesh], Awaitable[Any]]) -> None:
    """Partitions node 3, and makes the call there and at node 1."""
    sim.cut(3)
    for node in 3, 1:
        async with starling.connect("shop", node=sim.address(node)) as shop:
            with suppress(starling.CopiesMissing):
                await call(shop)


async def heal(sim: Simulation) -> None:
    sim.heal()
    await asyncio.sleep(15)


async def read_mail(sim: Simulation, node: int) -> list[Any]:
    received: list[Any] = []
    async with starling.connect("bank", node=sim.address(node)) as bank:
        bank.on_mail(lambda message: received.append(message.data))
        await asyncio.sleep(10)
    return received


def send_payment(shop: starling.Mesh) -> Awaitable[Any]:
    return shop.send("bank", "pay", id="pay-17", timeout=1)


@pytest.mark.parametrize(
    ("type", "ordered"), [("job", False), ("j" * 256, True)], ids=["unordered", "long type"]
)
@simulate(seeds=0)
async def test_a_group_handles_each_id_once(sim: Simulation, type: str, ordered: bool) -> None:
    def publish(shop: starling.Mesh) -> Awaitable[Any]:
        events = (shop.publish(type, n, id=f"job-{n}") for n in range(40))
        return asyncio.gather(*events, return_exceptions=True)

    await on_both_sides(sim, publish)
    await heal(sim)
    handled: list[int] = []
    async with (
        starling.connect("a", node=sim.address(1)) as one,
        starling.connect("b", node=sim.address(3)) as three,
    ):
        for mesh in one, three:

            @mesh.on(type, group="jobs", ordered=ordered, since="start")
            async def handle(event: starling.Event) -> None:
                await asyncio.sleep(0.5)
                handled.append(event.data)

        await asyncio.sleep(40)
        assert sorted(handled) == list(range(40))
        await one.publish(type, 40, id="job-40", seen_by=["jobs"])
        assert 40 in handled


@pytest.mark.parametrize(("partitioned", "unread"), [(0, 0), (2 * HOUR, 0), (0, 72 * HOUR)])
@simulate(seeds=0)
async def test_an_acknowledged_message_does_not_return_at_another_node(
    sim: Simulation, partitioned: int, unread: int
) -> None:
    await on_both_sides(sim, send_payment)
    assert await read_mail(sim, 1) == ["pay"]
    for seconds in filter(None, [partitioned]):
        await sim.skip(seconds)
        await on_both_sides(sim, lambda shop: shop.set("other", 1, id="ends the hour"))
    await heal(sim)
    for seconds in filter(None, [unread / 3] * 3):
        await sim.skip(seconds)
        await asyncio.sleep(15)
    assert await read_mail(sim, 3) == []


@simulate(seeds=0)
async def test_an_id_names_a_new_message_after_its_hour(sim: Simulation) -> None:
    await on_both_sides(sim, send_payment)
    await heal(sim)
    assert await read_mail(sim, 3) == ["pay"]
    await sim.skip(2 * HOUR)
    await asyncio.sleep(15)
    async with starling.connect("shop") as shop:
        await shop.set("other", 1, id="ends the hour")
        await send_payment(shop)
        await send_payment(shop)
    assert await read_mail(sim, 3) == ["pay"]


@simulate(seeds=0)
async def test_readers_on_both_sides_send_one_reply(sim: Simulation) -> None:
    async with starling.connect("bank", node=sim.address(3)) as bank:
        bank.on_mail(lambda _: "paid at node 3")
        async with starling.connect("shop") as shop:
            await shop.send("bank", "takes the partition")
            await asyncio.sleep(2)
        await on_both_sides(sim, send_payment)
        async with starling.connect("bank") as other:
            other.on_mail(lambda _: "paid at node 1")
            await asyncio.sleep(15)
            await heal(sim)
    async with starling.connect("shop") as shop:
        assert [each["reply_to"] for each in await shop.messages()].count("pay-17") == 1
