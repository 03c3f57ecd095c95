"""Limits on three real nodes."""

from __future__ import annotations

import asyncio
import json
import subprocess
import sys
from collections.abc import Iterator
from decimal import Decimal
from pathlib import Path
from typing import Any

import pytest
from conftest import PATIENCE

import starling
from starling.testing import PrivateMesh


async def spend(mesh: starling.Mesh, limit: str, amount: Any, id: str | None = None) -> bool:
    try:
        async with mesh.reserve(limit, amount, id=id) as held:
            held.settle(amount)
    except starling.LimitReached:
        return False
    return True


async def test_three_nodes_spend_a_limit_to_the_last_cent(dev: PrivateMesh) -> None:
    async with dev.connect() as one, dev.connect(node=2) as two, dev.connect(node=3) as three:
        await one.set_limit("cents", "4.5", unit="EUR")
        amounts = [0.1, "0.10", Decimal("1e-1")] * 7
        meshes = (one, two, three)
        done = await asyncio.gather(*(spend(m, "cents", a) for m in meshes for a in amounts))
        limit = await two.limit("cents")
    assert (sum(done), limit.spent, limit.free, limit.unit) == (45, Decimal("4.5"), 0, "EUR")


async def test_holds_count_until_they_are_settled_or_returned(dev: PrivateMesh) -> None:
    async with dev.connect("orders") as orders, dev.connect("returns", node=2) as returns:
        await orders.set_limit("credit/a", 1000)
        with pytest.raises(KeyError):
            async with orders.reserve("credit/a", 600, id="o/1"):
                with pytest.raises(starling.LimitReached, match="orders holds 600") as full:
                    await returns.reserve("credit/a", 401).begin()
                raise KeyError("the work failed, perhaps after its effect")
        assert (full.value.free, full.value.holders[0].id, full.value.resets) == (400, "o/1", None)
        limit = await returns.limit("credit/a")
        assert (limit.spent, [each.state for each in limit.holders]) == (600, ["unsettled"])
        for _ in range(2):
            assert (await returns.settle("o/1", "380.25")).state == "settled"
        for _ in range(2):
            assert (await returns.return_amount("o/1", 0.25, id="refund")).counted == 380
        with pytest.raises(starling.IdDiffers):
            await returns.settle("o/1", 1)
        with pytest.raises(starling.AmountInvalid, match="counts only 380"):
            await orders.return_amount("o/1", 381)
        with pytest.raises(starling.ReservationSettled, match="already settled with 380") as again:
            async with returns.reserve("credit/a", 600, id="o/1"):
                pytest.fail("the block has run")
        assert again.value.name == "reservation_settled"
        async with returns.reserve("credit/a", 20) as held:
            held.settle(700)
        limit = await orders.limit("credit/a")
        assert (limit.spent, limit.free, limit.over) == (1080, 0, 80)
        assert not await spend(orders, "credit/a", 1)


async def test_a_limit_is_raised_lowered_and_removed(dev: PrivateMesh) -> None:
    async with dev.connect() as admin, dev.connect(node=2) as buyer:
        await admin.set_limit("resized", 1000, unit="EUR")
        assert await spend(buyer, "resized", 10, id="first")
        assert (await admin.set_limit("resized", 12)).free == 2
        assert not await spend(buyer, "resized", 3)
        assert (await admin.set_limit("resized", 13)).unit == "EUR"
        assert await spend(buyer, "resized", 3)
        with pytest.raises(starling.LimitDiffers):
            await admin.set_limit("resized", 13, per=60)
        with pytest.raises(starling.LimitDiffers):
            await buyer.reserve("resized", 1, unit="USD").begin()
        assert [each.spent for each in await admin.limits("resi")] == [13]
        await admin.remove_limit("resized")
        with pytest.raises(starling.LimitMissing):
            await spend(buyer, "resized", 1)
        daily = await admin.set_limit("resized", 5, per=86400)
        assert daily.resets is not None
        assert (daily.free, daily.resets.hour, daily.resets.minute) == (5, 0, 0)
        assert not await spend(buyer, "resized", 10, id="first")


async def test_an_id_that_two_nodes_grant_counts_once(dev: PrivateMesh) -> None:
    async with dev.connect() as one, dev.connect(node=2) as two:
        for name in ("twice", "twice-too"):
            await one.set_limit(name, 1000)
            for mesh in (one, two):
                assert await spend(mesh, name, 5)  # now both have a share
        await asyncio.gather(spend(one, "twice", 7, "same"), spend(two, "twice", 7, "same"))
        while (await one.limit("twice")).spent != 17:
            await asyncio.sleep(0.02)
        for name in ("twice", "twice-too"):
            await one.reserve(name, 1, id="both").begin()
        with pytest.raises(starling.ReservationAmbiguous):
            await two.settle("both", 1)
        assert (await two.settle("both", 0, limit="twice")).counted == 0
        with pytest.raises(starling.ReservationMissing):
            await two.settle("nobody's", 1)


async def test_a_cancelled_id_reserves_nothing_but_records_a_cost(dev: PrivateMesh) -> None:
    async with dev.connect() as mesh:
        await mesh.set_limit("cancelled", 10)
        async with mesh.reserve("cancelled", 10, id="shared") as held:
            await mesh.settle("shared", 0)
            with pytest.raises(starling.IdDiffers, match="cancelled"):
                await mesh.reserve("cancelled", 10, id="shared").begin()
            held.settle(9)
        assert (await mesh.limit("cancelled")).spent == 9


async def test_a_cost_is_rounded_up_and_settled_once(dev: PrivateMesh) -> None:
    async with dev.connect() as mesh:
        await mesh.set_limit("priced", 1, per=86400)
        async with mesh.reserve("priced", 0.1 + 0.2) as held:
            held.settle(1234 * Decimal("0.00000015"))
            with pytest.raises(starling.IdDiffers, match="already settled"):
                held.settle(0.1)
        assert (held.amount, held.reservation.counted) == (Decimal("0.3"), Decimal("0.000186"))
        for bad in (-1e-9, float("nan"), "ten", "1e30"):
            with pytest.raises(starling.AmountInvalid):
                mesh.reserve("priced", bad)
        with pytest.raises(starling.Invalid, match="id is empty"):
            mesh.reserve("priced", 1, id="")
        for amount, counted in (0.1 + 0.2, 0.3), ("0.0001851", 0.000186):
            granted = await mesh.request("POST", "/v1/limits/priced/reserve", {"amount": amount})
            assert granted["counted"] == counted
        with pytest.raises(starling.LimitReached) as full:
            await mesh.reserve("priced", 2).begin()
        assert "more than the whole limit" in full.value.hint


@pytest.fixture(scope="module")
def own() -> Iterator[PrivateMesh]:
    """A mesh whose links the tests may disturb."""
    with PrivateMesh() as mesh:
        yield mesh


async def test_ids_that_both_sides_of_a_partition_grant(own: PrivateMesh) -> None:
    async with own.connect() as one, own.connect(node=2) as two, own.connect(node=3) as three:
        await one.set_limit("split", 1000)
        for mesh in (one, three):
            assert await spend(mesh, "split", 10)
        own.cut(3)
        try:
            for id, here, there in ("job", 10, 10), ("sizes", 10, 12):
                await one.reserve("split", here, id=id).begin()
                await three.reserve("split", there, id=id).begin()
            await three.settle("job", 0)
        finally:
            own.heal()
        while sum(each.conflicted for each in (await two.limit("split")).holders) < 2:
            await asyncio.sleep(0.02)
        assert (await two.limit("split")).held == 32
        assert (await two.settle("job", 9)).counted == 9
        with pytest.raises(starling.ReservationAmbiguous, match="both granted"):
            await two.settle("sizes", 5)
        for mesh, cost in (one, 5), (three, 6):
            await mesh.settle("sizes", cost)
        for mesh in (one, three):
            assert (await mesh.return_amount("sizes", 2, id="refund")).counted == 4
        assert (await two.limit("split")).spent == 38


async def test_a_cancelled_wait_reserves_nothing(own: PrivateMesh) -> None:
    async with own.connect() as one, own.connect(node=2) as two:
        await one.set_limit("abandoned", 100)
        own.slow(1, 2, 0.3)
        own.slow(2, 3, 0.3)
        try:
            with pytest.raises(asyncio.TimeoutError):
                await asyncio.wait_for(two.reserve("abandoned", 60, id="gone").begin(), 0.1)
        finally:
            own.heal()
        assert await spend(two, "abandoned", 100)


@pytest.mark.parametrize(
    ("amount", "why"),
    [
        (-1, "negative"),
        (float("nan"), "not a number"),
        ("ten", "not a number"),
        (0.1 + 0.2, "decimal places"),
        ("0.0000001", "decimal places"),
        (10**12 + 1, "larger"),
        ("1e30", "larger"),
    ],
)
def test_a_bad_amount_is_refused_by_name(dev: PrivateMesh, amount: Any, why: str) -> None:
    with dev.connect_sync() as mesh:
        with pytest.raises(starling.AmountInvalid, match=why):
            mesh.set_limit("never", amount)
        with pytest.raises(starling.AmountInvalid, match=why):
            mesh.request("POST", "/v1/limits/never", {"amount": amount})
        assert mesh.limits("never") == []


def test_commands_and_the_blocking_client_share_a_limit(dev: PrivateMesh) -> None:
    assert dev.run("limit", "set", "shell", "1", "--unit", "EUR").returncode == 0
    with dev.connect_sync("ann", node=2) as mesh:
        with mesh.reserve("shell", 0.5, id="s-1") as held:
            assert "ann" in dev.run("limit", "show", "shell").stdout
            held.settle(0.25)
        with pytest.raises(starling.Invalid, match="not open"):
            held.settle(0)
        assert not [each for each in mesh.ls() if "limit" in each.key]
        with pytest.raises(starling.ShareInUse):
            mesh.reconcile_limit("shell", "dev-2", 0, stopped=True)
    assert dev.run("limit", "reserve", "shell", "0.76").returncode == 5
    assert dev.run("limit", "reserve", "shell", "0").returncode == 2
    assert dev.run("limit", "reserve", "shell", "0.1", "--id", "").returncode == 2
    assert dev.run("limit", "return", "s-1", "0.05").stdout == "s-1  settled 0.2 of shell\n"
    assert json.loads(dev.run("limit", "ls", "shell", "--json").stdout)["items"][0]["free"] == 0.8
    assert dev.run("limit", "rm", "shell").returncode == 0


def test_the_example_ships_ten_orders(dev: PrivateMesh) -> None:
    command = [sys.executable, str(Path(__file__).parents[3] / "examples/python/credit_limit.py")]
    done = subprocess.run(command, capture_output=True, text=True, timeout=PATIENCE, check=False)
    assert done.stdout.endswith("shipped for 991.50 EUR; 8.5 of 1000 is free\n"), done.stderr
