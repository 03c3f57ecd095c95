"""Bids, labels and following a task, through the Python client."""

from __future__ import annotations

import asyncio
import math
import sys
from contextlib import closing
from decimal import Decimal
from typing import Any

import pytest

import starling
from starling import Bid
from starling.testing import PrivateMesh


async def serve(mesh: starling.Mesh, skill: str, **terms: Any) -> None:
    """A worker that returns its name."""

    @mesh.skill(skill, **terms)
    async def work(data: object) -> str:
        return mesh.agent

    await mesh.ready()


async def test_require_and_prefer_choose_the_worker(dev: PrivateMesh) -> None:
    async with starling.connect("ann") as ann, starling.connect("bob", node=2) as bob:
        await serve(ann, "bid-rules", labels={"gpu": 8}, bid=Bid(cost=1, seconds=9), slots=2)
        await serve(bob, "bid-rules", labels={"gpu": 80}, bid=Bid(cost=5, seconds=1), slots=2)
        assert await ann.offer("bid-rules", require=".gpu >= 40") == "bob"
        assert await ann.offer("bid-rules", prefer="fastest") == "bob"
        assert await ann.offer("bid-rules", prefer={"cost": 1, "seconds": 0.1}) == "ann"
        assert await ann.offer("bid-rules", id="bid/rules 1") == "ann"
        task = await bob.task("bid/rules 1")
        quoted = await ann.bids("bid-rules", require=".gpu >= 40")
    assert (task.agent, task.worker) == ("ann", "ann")
    assert [(bid.agent, bid.cost, bid.seconds, bid.outcome) for bid in task.bids] == [
        ("ann", 1, 9, "won"),
        ("bob", 5, 1, "lost"),
    ]
    assert [(bid.agent, bid.outcome) for bid in quoted] == [("bob", "won"), ("ann", "unmatched")]


async def test_a_bid_function_sees_the_task_and_the_handler_sees_the_bid(dev: PrivateMesh) -> None:
    def price(text: str, task: starling.BidRequest) -> Bid:
        return Bid(cost=Decimal(len(text)) / 2, reason=f"{task.agent} {task.key} {task.skill}")

    async with starling.connect("ann") as mesh:

        @mesh.skill("bid-own", bid=price)
        async def work(task: starling.Task) -> object:
            return [task.bid.cost, task.bid.reason, task.bid.seconds]

        await mesh.ready()
        result = await mesh.offer("bid-own", "abc", id="bid-own-1", bid_within=30)
    assert result == [1.5, "ann bid-own-1 bid-own", None]


@pytest.mark.parametrize("is_async", [False, True])
async def test_every_end_of_a_bid_function_shows_in_the_table(
    dev: PrivateMesh, is_async: bool
) -> None:
    def raising(error: BaseException) -> None:
        raise error

    ends = {
        "declines": (lambda: raising(starling.Decline("not mine")), "declined", "not mine"),
        "raises": (lambda: raising(KeyError("tariff")), "failed", "KeyError: 'tariff'"),
        "exits": (lambda: sys.exit(3), "failed", "SystemExit"),
        "cancels": (lambda: raising(asyncio.CancelledError()), "failed", "CancelledError"),
        "times out": (lambda: raising(TimeoutError("the API")), "failed", "the API"),
        "returns a number": (lambda: 2, "failed", "returned 2"),
        "bids a string": (lambda: Bid(cost="2"), "failed", "use a number"),
        "bids NaN": (lambda: Bid(cost=math.nan), "failed", "cost"),
        "is too sure": (lambda: Bid(confidence=1.5), "failed", "confidence"),
        "bids": (lambda: Bid(cost=2, reason="fine"), "won", "fine"),
    }

    def price(end: str) -> Any:
        return ends[end][0]()

    async def async_price(end: str) -> Any:
        return price(end)

    async with starling.connect("ann") as mesh:
        await serve(mesh, f"bid-ends-{is_async}", bid=async_price if is_async else price)
        for end, (_, outcome, reason) in ends.items():
            [bid] = await mesh.bids(f"bid-ends-{is_async}", end, bid_within=30)
            assert bid.outcome == outcome, end
            assert reason in bid.reason, end


async def test_a_late_bid_function_is_cancelled(dev: PrivateMesh) -> None:
    cancelled = asyncio.Event()

    async def price(data: object) -> Bid:
        try:
            await asyncio.Event().wait()
        finally:
            cancelled.set()
        return Bid()

    async with starling.connect("ann") as mesh:
        await serve(mesh, "bid-late", bid=price)
        [bid] = await mesh.bids("bid-late", bid_within=0.5)
        await cancelled.wait()
    assert bid.outcome == "late"


async def test_a_burst_of_large_bid_requests_reaches_the_worker(dev: PrivateMesh) -> None:
    async def price(text: str) -> Bid:
        return Bid(cost=len(text))

    async with starling.connect("ann") as mesh:
        await serve(mesh, "bid-burst", bid=price)
        quotes = (mesh.bids("bid-burst", "x" * 60_000, bid_within=30) for _ in range(40))
        assert [table[0].cost for table in await asyncio.gather(*quotes)] == [60_000] * 40


async def test_a_handler_that_declines_uses_no_attempt(dev: PrivateMesh) -> None:
    async with starling.connect("ann") as ann, starling.connect("bob") as bob:

        @ann.skill("bid-declined", bid=Bid(cost=1))
        async def unwilling(data: object) -> None:
            raise starling.Decline("too hard")

        await ann.ready()
        await serve(bob, "bid-declined", bid=Bid(cost=2))
        assert await bob.offer("bid-declined", id="bid-declined-1", attempts=1) == "bob"
        first = (await bob.task("bid-declined-1")).document["attempts"][0]
    assert (first["worker"], first["outcome"], first["reason"]) == ("ann", "declined", "too hard")


async def test_invalid_terms_are_refused_with_their_cause(dev: PrivateMesh) -> None:
    async with starling.connect() as mesh:
        with pytest.raises(starling.ConditionMalformed):
            await mesh.offer("bid-bad", require=".gpu >=")
        with pytest.raises(starling.PreferMalformed, match="prettiest"):
            await mesh.bids("bid-bad", prefer="prettiest")
        for seconds in (0, 31, math.nan):
            with pytest.raises(starling.Invalid, match="bid_within"):
                await mesh.offer("bid-bad", bid_within=seconds)
        with pytest.raises(starling.Invalid, match=r"starling\.Bid"):
            mesh.skill("bid-bad", bid=2)(str)
        with pytest.raises(starling.Invalid, match="labels"):
            mesh.skill("bid-bad", labels=["gpu"])(str)
        with pytest.raises(starling.WorkerRefused, match="agent"):
            await serve(mesh, "bid-bad", labels={"agent": "somebody else"})


async def test_an_id_that_is_offered_again_says_why_its_task_waits(dev: PrivateMesh) -> None:
    async with starling.connect("ann") as ann:
        await serve(ann, "bid-again", labels={"gpu": 0})
        await ann.offer("bid-again", id="bid-again", require=".gpu > 1", wait=False)
        async with starling.connect("bob", timeout=1) as bob:
            with pytest.raises(starling.TimedOut, match=r"(?s)its requirement.*first require="):
                await bob.offer("bid-again", id="bid-again", within=0.1)
        await ann.cancel("bid-again")


async def test_agents_show_the_terms_of_their_workers(dev: PrivateMesh) -> None:
    async with starling.connect("bid-shown") as mesh:
        terms = {"description": "Adds 1+1 & more.", "labels": {"zone": "é 1"}, "bid": Bid(cost=2)}
        await serve(mesh, "bid-shown", slots=3, **terms)
        [[worker]] = [each.workers for each in await mesh.agents() if each.agent == "bid-shown"]
    assert {name: getattr(worker, name) for name in terms} == terms
    assert (worker.slots, worker.reliability, worker.breaker) == (3, 1, "closed")


async def test_a_task_is_watched_and_awaited_by_its_offered_id(dev: PrivateMesh) -> None:
    seen = asyncio.Event()
    async with starling.connect("ann") as ann, starling.connect("bob", node=2) as bob:

        @bob.skill("watched")
        async def work(task: starling.Task) -> int:
            await task.progress("half way")
            await seen.wait()
            return 7

        await ann.offer("watched", id="watched/1", wait=False)
        with pytest.raises(starling.TimedOut):
            await ann.result("watched/1", timeout=0.05)
        async for task in ann.watch_task("watched/1"):
            if task.note == "half way":
                seen.set()
        assert (task.state, task.worker, task.result) == ("done", "bob", 7)
        assert await ann.result("watched/1") == 7

        await ann.offer("nobody-watched", id="watched/2", wait=False)
        await ann.cancel("watched/2")
        with pytest.raises(starling.TaskCancelled):
            await ann.result("watched/2")
        with pytest.raises(starling.TaskNotFound):
            await anext(ann.watch_task("watched/3"))


def test_the_blocking_client_bids_and_follows_tasks(dev: PrivateMesh) -> None:
    with starling.connect_sync("ann") as mesh:
        mesh.skill("bid-sync", labels={"a": 1}, bid=lambda text: Bid(cost=len(text)))(str.upper)
        mesh.ready()
        assert [bid.cost for bid in mesh.bids("bid-sync", "ab", bid_within=30)] == [2]
        mesh.offer("bid-sync", "ab", id="bid-sync-1", require=".a == 1", wait=False)
        assert list(mesh.watch_task("bid-sync-1"))[-1].state == "done"
        assert mesh.result("bid-sync-1") == "AB"


def test_an_offer_on_an_isolated_node_names_the_missing_quorum() -> None:
    with closing(PrivateMesh()) as own:
        node = "unix:" + own.nodes()[0]["socket"]
        with starling.connect_sync(node=node) as mesh:
            own.run("dev", "cut", "1").check_returncode()
            with pytest.raises(starling.OfferUnknown, match="quorum"):
                mesh.offer("isolated", wait=False)
