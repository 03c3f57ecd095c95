"""A spare replaces a voter of a mesh of real nodes."""

from __future__ import annotations

import asyncio
import json
from collections.abc import Iterator

import pytest

import starling
from starling.testing import PrivateMesh

POLICY = {"records": {"plan/": {"strict": True}}, "voters": {"replace_after": "1s"}}


@pytest.fixture
def four() -> Iterator[PrivateMesh]:
    """Nodes 1 to 3 vote, and node 4 is a spare."""
    with PrivateMesh(4) as mesh:
        policy = mesh.directory / "policy.json"
        policy.write_text(json.dumps(POLICY))
        assert mesh.run("apply", "-f", str(policy)).returncode == 0
        yield mesh


async def until_it_is_a_full_voter(client: starling.Mesh) -> None:
    while True:
        status = (await client.status()).document
        if status["voter"] and status["failures_tolerated"] == 1:
            return
        await asyncio.sleep(0.05)


async def test_keys_and_tasks_outlive_two_of_three_voters(four: PrivateMesh) -> None:
    runs: list[int] = []
    async with four.connect("worker", node=4) as spare:

        @spare.skill("pay")
        async def pay(amount: int) -> int:
            runs.append(amount)
            return amount

        assert not (await spare.status()).document["voter"]
        async with four.connect("boss", node=1) as boss:
            await boss.set("plan/route", "north")
            assert await boss.offer("pay", 7, id="invoice-1") == 7
        four.kill(1)
        await until_it_is_a_full_voter(spare)
        four.kill(2)
        updated = await spare.update("plan/route", lambda route: f"{route}-east")
        assert updated.value == "north-east"
        assert await spare.offer("pay", 7, id="invoice-1") == 7
        assert await spare.offer("pay", 8, id="invoice-2") == 8
    assert runs == [7, 8]
