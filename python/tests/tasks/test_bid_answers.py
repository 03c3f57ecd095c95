"""Answers of bid functions that share a request."""

from __future__ import annotations

import asyncio
import math
from typing import Any

import pytest

import starling
from starling import Bid
from starling.testing import PrivateMesh
from starling.transport.local_node import LocalNode
from starling.workers.bid_answers import BATCH_MAX, send_answer


async def serve(mesh: starling.Mesh, skill: str, price: Any) -> None:
    mesh.skill(skill, bid=price)(str)
    await mesh.ready()


class RecordingNode(LocalNode):
    def __init__(self, path: str, sizes: asyncio.Queue[tuple[str, int]]) -> None:
        super().__init__(path, 1.0)
        self.sizes = sizes

    async def call(self, method: str, path: str, fields: Any = None, **options: Any) -> Any:
        if self.is_closed:
            raise self.closed()
        self.sizes.put_nowait((self.path, len(fields["items"])))
        return {"items": [{"counts": True, "error": ""} for _ in fields["items"]]}


async def test_answers_for_one_node_share_requests_even_if_an_agent_closes() -> None:
    sizes: asyncio.Queue[tuple[str, int]] = asyncio.Queue()
    closing, staying, other = (RecordingNode(path, sizes) for path in ("a", "a", "b"))
    for node in [closing, other] + [staying] * BATCH_MAX:
        send_answer(node, "skill", {})
    await closing.close()
    assert sorted([await sizes.get() for _ in range(3)]) == [("a", 1), ("a", BATCH_MAX), ("b", 1)]


async def test_an_invalid_bid_does_not_affect_another_agent(
    dev: PrivateMesh, caplog: pytest.LogCaptureFixture
) -> None:
    both = asyncio.Barrier(2)

    def pricing(cost: float) -> Any:
        async def price(data: object) -> Bid:
            await both.wait()
            return Bid(cost=cost)

        return price

    async with starling.connect("ann") as ann, starling.connect("bob") as bob:
        await serve(ann, "shared-request", pricing(math.nan))
        await serve(bob, "shared-request", pricing(2))
        bids = await ann.bids("shared-request", bid_within=30)
        assert [(bid.agent, bid.outcome) for bid in bids] == [("bob", "won"), ("ann", "failed")]
        while "skill shared-request: the bid's cost is NaN" not in caplog.text:
            await asyncio.sleep(0.01)


async def test_a_short_deadline_cancels_only_its_own_bid(dev: PrivateMesh) -> None:
    started, cancelled = asyncio.Event(), asyncio.Event()

    async def price(data: str) -> Bid:
        if data == "patient":
            started.set()
            await cancelled.wait()
            return Bid(cost=1)
        try:
            return await asyncio.Future[Bid]()
        finally:
            cancelled.set()

    async with starling.connect("ann") as mesh:
        await serve(mesh, "two-deadlines", price)
        patient = asyncio.create_task(mesh.bids("two-deadlines", "patient", bid_within=30))
        await started.wait()
        [hasty] = await mesh.bids("two-deadlines", "hasty", bid_within=0.2)
        assert (hasty.outcome, (await patient)[0].outcome) == ("late", "won")


@pytest.mark.parametrize(
    ("items", "message"),
    [
        (None, "items must be a list"),
        ([7], r"items\[0\]: .*request"),
        ([{"request": "1.1", "bid": {}}, {"request": "1.2", "bid": {"cots": 1}}], r"\[1\].*cots"),
    ],
)
async def test_a_malformed_batch_is_refused_with_the_position(
    dev: PrivateMesh, items: Any, message: str
) -> None:
    async with starling.connect("ann") as mesh:
        with pytest.raises(starling.Invalid, match=message):
            await mesh._node.call("POST", "/v1/bid-answers", {"items": items})
