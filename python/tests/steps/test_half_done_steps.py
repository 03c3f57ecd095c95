"""A step with receipts and no result belongs to the recorded path, even without its choices."""

from __future__ import annotations

import asyncio
from pathlib import Path
from typing import Any

import pytest
from test_stops import Shop, opened, scripted

from starling.testing import Simulation

BOOK = """
await task.step("hold", lambda: effect("hold"))
async def pay():
    await shop.mesh.add("charged", 10)
    effect("booked")
    while shop.rate:
        await asyncio.sleep(1 / (shop.rate - 1))
await task.step("pay", pay)"""
RENAMED = BOOK.replace('"pay"', '"charge"')
EDITED = RENAMED.replace('"booked"', '"charged"')
ADDED = BOOK.replace("async def", 'await task.step("fraud", lambda: effect("fraud"))\nasync def')


async def leave_half_done(shop: Shop, end: str) -> None:
    shop.rate = 1 if end == "fails" else 2
    async with shop.deployed(BOOK):
        await shop.mesh.offer("order", id="o", wait=False, attempts=1 if end == "fails" else 5)
        while "booked" not in shop.effects:
            await asyncio.sleep(0.01)
        while end == "fails" and (await shop.mesh.task("o")).state != "dead":
            await asyncio.sleep(0.1)
    shop.rate = 0
    if end == "fails":
        await shop.mesh.requeue_dead_letter("o")


@pytest.mark.parametrize(
    ("end", "stopped", "body", "changed", "charged"),
    [
        ("fails", RENAMED, BOOK, None, 10),
        ("is cut off", RENAMED, RENAMED, {"pay": "reuse", "charge": "reuse"}, 10),
        ("is cut off", EDITED, EDITED, {"pay": "reuse", "charge": "reuse"}, 10),
        ("fails", EDITED, EDITED, {"pay": "repeat"}, 20),
        ("is cut off", ADDED, ADDED, {"fraud": "add"}, 10),
    ],
    ids=["rollback", "reuse", "edited", "repeat", "added"],
)
@scripted
async def test_a_renamed_step_that_is_half_done_stops_the_task(
    sim: Simulation, tmp_path: Path, end: str, stopped: str, body: str, changed: Any, charged: int
) -> None:
    async with opened(tmp_path) as shop:
        await leave_half_done(shop, end)
        if stopped:
            assert "'pay'" in await shop.stop(stopped)
        await shop.finish(body, changed=changed)
        assert (await shop.mesh.get("charged")).value == charged
