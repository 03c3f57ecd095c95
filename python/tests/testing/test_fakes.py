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


async def ship(order: Order, task: starling.Task) -> list[object]:
    quote = await task.step("quote", lambda: (order.quantity, len(task.feedback)))
    paid = await task.wait_event("payment", "paid", subject=order.sku, timeout=60, returns=Order)
    answer = await task.ask_human("approval", "ship?", ["yes", "no"], default="no")
    await task.sleep("grace", 600)
    await task.save((task.saved or 0) + 1)
    try:
        packed = await task.offer("pack", order, name="pack")
    except starling.DeadLettered as error:
        packed = error.why
    return [quote, paid and paid.data, answer.answer, answer.by, packed, task.saved]


async def test_waits_of_a_fake_task_end_at_once_and_a_second_call_replays_them() -> None:
    packed: list[Order] = []

    def pack(order: Order) -> str:
        packed.append(order)
        return "box"

    order = Order("tea", 2)
    events = [FakeEvent("paid", Order(sku, 1), subject=sku) for sku in ("rum", "tea")]
    task = FakeTask(order, events=events, answers={"approval": "yes"}, skills={"pack": pack})
    expected = [[2, 0], Order("tea", 1), "yes", "human:test", "box"]
    assert await call(ship, task) == [*expected, 1]
    assert await call(ship, task) == [*expected, 2]
    assert (packed, task.sleeps, task.steps["quote"]) == ([order], {"grace": 600}, [2, 0])


def test_a_fake_task_has_earlier_steps_timeouts_and_failed_subtasks() -> None:
    def pack(order: Order) -> None:
        raise starling.Reject("no box")

    task = FakeTask(Order("tea", 2), steps={"quote": 7}, saved=4, skills={"pack": pack})
    assert call_sync(ship, task) == [7, None, "no", "expired", "no box", 5]
    with pytest.raises(starling.Invalid, match="skills="):
        call_sync(ship, FakeTask(Order("tea", 2)))
    with pytest.raises(starling.Invalid, match="would never end"):
        call_sync(lambda task: task.wait_event("payment", "paid"), FakeTask(None))
    with pytest.raises(starling.NoSuchOption):
        call_sync(ship, FakeTask(Order("tea", 2), answers={"approval": "maybe"}))
    task = FakeTask(None, inputs={"a": (1,)}, feedback=["short"])
    assert call_sync(lambda task: task.step("s", lambda: (task.inputs, task.feedback)), task) == [
        {"a": [1]},
        ["short"],
    ]


@pytest.mark.parametrize("is_async", [True, False])
async def test_an_offer_in_a_step_is_not_confused_with_an_equal_one_outside(is_async: bool) -> None:
    async def coroutine(task: starling.Task) -> object:
        return [await task.step("first", lambda: task.offer("ticket")), await task.offer("ticket")]

    def function(task: starling.BlockingTask) -> object:
        return [task.step("first", lambda: task.offer("ticket")), task.offer("ticket")]

    tickets = iter(range(1, 9))
    task = FakeTask(None, skills={"ticket": lambda data: next(tickets)})
    for _ in range(2):
        assert await call(coroutine if is_async else function, task) == [1, 2]


async def test_a_wait_for_an_event_refuses_an_empty_subject() -> None:
    task = FakeTask(None, events=[FakeEvent("order.paid", 90, subject="o-17")])
    with pytest.raises(starling.Invalid, match="empty subject"):
        await task.wait_event("payment", "order.paid", subject="")
    event = await task.wait_event("payment", "order.paid", subject=None)
    assert event is not None
    assert event.subject == "o-17"
