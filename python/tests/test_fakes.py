"""Handlers are called with fake tasks, events and messages, without a node."""

from __future__ import annotations

from dataclasses import dataclass

import pytest

import starling
from starling.testing import FakeBidRequest, FakeEvent, FakeMessage, FakeTask, call, call_sync


@dataclass
class Order:
    sku: str
    quantity: int


async def test_a_task_is_decoded_and_records_its_progress() -> None:
    async def pack(order: Order, task: starling.Task) -> tuple[object, ...]:
        return order, task.attempt, task.bid, await task.progress("packing")

    task = FakeTask({"sku": "tea", "quantity": 2}, attempt=3, bid=starling.Bid(cost=1))
    assert await call(pack, task) == (Order("tea", 2), 3, starling.Bid(cost=1), True)
    assert task.notes == ["packing"]
    with pytest.raises(starling.Reject, match="quantity"):
        await call(pack, FakeTask({"sku": "tea", "quantity": "many"}))
    assert (await pack(Order("tea", 1), FakeTask(None, stopped="cancelled")))[3] is False


def test_a_plain_function_gets_a_blocking_task_and_data_as_it_would_arrive() -> None:
    task = FakeTask((1, Order("tea", 2)))
    result = call_sync(lambda data, task: (data, task.progress("half")), task)
    assert (result, task.notes) == (([1, {"sku": "tea", "quantity": 2}], True), ["half"])


def test_what_a_worker_would_refuse_is_an_error() -> None:
    def count(number: int) -> int:
        return number

    with pytest.raises(starling.Reject):
        call_sync(count, FakeTask("one"), validate=True)
    with pytest.raises(TypeError):
        call_sync(lambda: object(), FakeTask(None))
    with pytest.raises(TypeError, match="Bid"):
        call_sync(count, FakeBidRequest(1))
    for item in ({"sku": "tea"}, []):
        with pytest.raises(starling.Invalid, match="FakeTask"):
            call_sync(count, item)


def test_a_bid_function_gets_the_request() -> None:
    def bid(order: Order, task: starling.BidRequest) -> starling.Bid:
        return starling.Bid(cost=order.quantity, seconds=task.within)

    request = FakeBidRequest(Order("tea", 2), within=3)
    assert call_sync(bid, request) == starling.Bid(cost=2, seconds=3)


def test_a_batch_of_events_records_its_writes() -> None:
    def reserve(events: list[starling.Event[Order]]) -> int:
        for event in events:
            event.set(event.subject, event.data)
        return sum(event.data.quantity for event in events)

    events = [FakeEvent("paid", Order("tea", n), subject=f"o-{n}") for n in (1, 2)]
    assert call_sync(reserve, events) == 3
    assert events[1].writes == {"o-2": {"sku": "tea", "quantity": 2}}


def test_a_message_is_answered_once_by_reply_or_by_the_result() -> None:
    async def replies(message: starling.Message[str]) -> str:
        await message.reply(f"{message.text}, {message.sender}")
        return "ignored"

    for handler, expected in (
        (replies, ["hello, ann"]),
        (lambda message: message.data.upper(), ["HELLO"]),
        (lambda message: None, []),
    ):
        message = FakeMessage("hello", sender="ann")
        call_sync(handler, message)
        assert (message.replies, message.is_confirmed) == (expected, True)
