"""Typed values travel through a mesh, and a handler's annotation decodes its input."""

from __future__ import annotations

import asyncio
import functools
import pickle
from collections.abc import Iterator
from dataclasses import dataclass
from datetime import UTC, datetime
from decimal import Decimal
from typing import TYPE_CHECKING, Any, TypedDict

import pydantic
import pytest

import starling
from starling import Event, Message, Task
from starling.testing import PrivateMesh

if TYPE_CHECKING:
    from fractions import Fraction

pytestmark = pytest.mark.usefixtures("dev")

NOON = datetime(2025, 1, 15, 12, tzinfo=UTC)


@dataclass
class Order:
    sku: str
    count: int = 1


class Quote(pydantic.BaseModel):
    total: Decimal
    until: datetime


class Row(TypedDict):
    count: int


class Invoice(TypedDict):
    total: Decimal
    parts: list[Invoice]


async def test_the_fields_of_a_typed_dict_are_decoded() -> None:
    async with starling.connect("ann") as mesh:

        @mesh.skill("typed-invoice")
        async def double(invoice: Invoice) -> str:
            return str(2 * invoice["parts"][0]["total"])

        part = Invoice(total=Decimal("12.50"), parts=[])
        assert await mesh.offer("typed-invoice", Invoice(total=Decimal(), parts=[part])) == "25.00"


async def test_payload_and_result_are_decoded() -> None:
    async with starling.connect("ann") as mesh:

        @mesh.skill("typed-quote")
        async def quote(order: Order) -> Quote:
            return Quote(total=Decimal("1.10") * order.count, until=NOON)

        wanted = Quote(total=Decimal("2.20"), until=NOON)
        assert await mesh.offer("typed-quote", Order("a", 2), returns=Quote, id="typed-1") == wanted
        assert await mesh.result("typed-1", returns=Quote) == wanted
        assert (await mesh.offer("typed-quote", {"sku": "a"}))["total"] == "1.10"
        with pytest.raises(starling.ValueMismatch, match=r"result\.sku of task") as caught:
            await mesh.result("typed-1", returns=Order)
        assert caught.value.changed == "yes"
        with pytest.raises(starling.Invalid, match="returns= has no effect"):
            await mesh.offer("typed-quote", returns=Quote, wait=False)


def test_every_kind_of_handler_gets_decoded_input() -> None:
    @dataclass
    class Local:  # string annotations cannot see it without the function's frame
        order: Order

    def in_task(job: starling.BlockingTask[Local]) -> str:
        return job.data.order.sku

    async def task_first(task: Task, data: Local) -> str:
        return data.order.sku + task.data["order"]["sku"][:0]

    class Callable:
        def __call__(self, data: Local) -> str:
            return data.order.sku

    def with_prefix(prefix: str, data: Local) -> str:
        return prefix + data.order.sku

    @functools.wraps(task_first)
    def wrapped(*arguments: Any) -> Any:
        return task_first(*arguments)

    handlers = [in_task, task_first, Callable(), Callable().__call__, wrapped]
    with starling.connect_sync("ann") as mesh:
        for handler in [*handlers, functools.partial(with_prefix, "")]:
            assert mesh.skill("typed-kinds")(handler) is handler
            assert mesh.offer("typed-kinds", Local(Order("a"))) == "a"

        @mesh.skill("typed-kinds")
        def defaulted(order: Order = Order("none")) -> str:  # noqa: B008
            return order.sku

        assert mesh.offer("typed-kinds") == "none"


@pytest.mark.parametrize("has_bidder", [False, True])
async def test_mismatch_is_dead_lettered_at_once_with_its_field(has_bidder: bool) -> None:
    def bid(orders: list[Order]) -> starling.Bid:
        return starling.Bid(cost=orders[0].count)

    async with starling.connect("ann") as mesh:
        skill = f"typed-dead-{has_bidder}"

        @mesh.skill(skill, bid=bid if has_bidder else None)
        async def count(orders: list[Order], task: Task) -> Any:
            return task.bid and task.bid.cost

        assert await mesh.offer(skill, [Order("a", 3)]) == (3 if has_bidder else None)
        words = r"payload\[0\]\.count: expected an integer, got 'two'"
        with pytest.raises(starling.DeadLettered, match=words) as caught:
            await mesh.offer(skill, [{"sku": "a", "count": "two"}], attempts=5)
        assert not isinstance(caught.value, TimeoutError)
        assert len((await mesh.dead_letter(caught.value.id)).document["attempts"]) == 1


async def test_plain_annotations_are_checked_only_with_validate(caplog: Any) -> None:
    async def echo(row: Row) -> Any:
        return row

    async def unknown(share: Fraction) -> Any:
        return share

    async with starling.connect("ann") as mesh:
        for handler in (echo, unknown):
            mesh.skill("typed-plain")(handler)
            assert await mesh.offer("typed-plain", {"count": "x"}) == {"count": "x"}
        assert "cannot evaluate the annotation of share" in caplog.text
        mesh.skill("typed-plain", validate=True)(echo)
        assert await mesh.offer("typed-plain", Row(count=1)) == {"count": 1}
        with pytest.raises(starling.DeadLettered, match=r"payload\.count"):
            await mesh.offer("typed-plain", {"count": "x"})


async def test_annotation_that_cannot_take_effect_is_refused() -> None:
    def unknown(share: Fraction) -> None: ...
    def unsupported(data: Order | complex) -> None: ...
    def bare(order: Order) -> None: ...

    async with starling.connect("ann") as mesh:
        for words, register, handler in [
            ("Fraction", mesh.skill("typed-no", validate=True), unknown),
            ("validate=True has no effect", mesh.skill("typed-no", validate=True), lambda x: x),
            ("complex", mesh.skill("typed-no"), unsupported),
            (r"starling\.Event\[Order\]", mesh.on("typed.no"), bare),
            (r"starling\.Message\[Order\]", mesh.on_mail, bare),
        ]:
            with pytest.raises(starling.Invalid, match=words):
                register(handler)


async def test_only_the_wrong_event_of_a_batch_is_dead_lettered() -> None:
    seen: asyncio.Queue[Order] = asyncio.Queue()
    async with starling.connect("ann") as mesh:
        for data in (Order("a"), {"sku": 5}, Order("b")):
            await mesh.publish("typed.batch", data)

        @mesh.on("typed.batch", group="typed-batch", batch=10, since="start", backoff=3600)
        async def take(events: list[Event[Order]]) -> None:
            for event in events:
                event.set("typed/last", event.data)
                seen.put_nowait(event.data)

        assert [await seen.get(), await seen.get()] == [Order("a"), Order("b")]
        while (await mesh.get("typed/last", type=Order)).value != Order("b"):
            await asyncio.sleep(0.01)
        (dead,) = await mesh.dead_events("typed-batch")
        assert (dead.event.data, dead.reason) == ({"sku": 5}, "data.sku: expected a string, got 5")


async def test_subscriber_logs_and_skips_a_wrong_event(caplog: Any) -> None:
    seen: asyncio.Queue[Order] = asyncio.Queue()
    async with starling.connect("ann") as mesh:

        @mesh.on("typed.plain", since="start")
        async def take(event: Event[Order]) -> None:
            seen.put_nowait(event.data)

        for data in ({}, Order("a")):
            await mesh.publish("typed.plain", data)
        assert await seen.get() == Order("a")
        assert "is skipped: data.sku: missing" in caplog.text


async def test_message_is_decoded_and_a_wrong_one_is_undeliverable() -> None:
    async with starling.connect("typed-ann") as ann, starling.connect("typed-bob") as bob:

        @bob.on_mail
        async def double(message: Message[Order]) -> Order:
            return Order(message.data.sku, 2 * message.data.count)

        wrong = await ann.send("typed-bob", {"sku": None})
        await ann.send("typed-bob", Order("a", 2))
        (reply,) = await ann.messages(wait=30)
        assert starling.decode(reply["data"], Order) == Order("a", 4)
        while wrong.state != "undeliverable":
            await asyncio.sleep(0.01)
        assert "data.sku" in wrong.failure


def test_records_and_registers_are_read_with_a_type() -> None:
    with starling.connect_sync("ann") as mesh:
        mesh.set("typed-rows/a", Order("a"))
        mesh.register_cas("typed", Order("r"), if_version=None)
        assert mesh.get("typed-rows/a", type=Order).value == Order("a")
        assert mesh.get("typed-rows/a", type="lww").value == {"sku": "a", "count": 1}
        assert mesh.get("typed-rows/none", type=Order).value is None
        assert [each.value for each in mesh.ls("typed-rows/", type=Order)] == [Order("a")]
        assert next(mesh.watch("typed-rows/", type=Order)).value == Order("a")
        assert mesh.register_get("typed", type=Order).value == Order("r")
        assert mesh.update("typed-rows/a", lambda _: Order("b")).value["sku"] == "b"
        with pytest.raises(starling.ValueMismatch, match="of key typed-rows/a"):
            mesh.get("typed-rows/a", type=Quote)


async def test_dataclass_and_model_are_pushed_as_contracts() -> None:
    @dataclass
    class Deal:
        orders: list[Order]
        quote: Quote | None
        place: tuple[float, float]
        follows: Deal | None = None

    quote = Quote(total=Decimal(1), until=NOON)
    deal = Deal([Order("a")], quote, (1, 2), Deal([], None, (0, 0)))
    async with starling.connect("ann") as mesh:
        for value in (Order("a"), quote, deal):
            name = f"typed-{type(value).__name__.lower()}"
            with mesh.trace():
                assert await mesh.push_contract(name, type(value)) == f"{name}/1"
            await mesh.check_contract(name, value)
        deal.orders[0].count = "two"
        with pytest.raises(starling.BrokenContract, match="count"):
            await mesh.check_contract("typed-deal", deal)


@pytest.fixture
def alone() -> Iterator[PrivateMesh]:
    """With a second node, the timeout of publish() could already pass during the replication."""
    with PrivateMesh(1) as mesh:
        yield mesh


async def test_timeouts_are_timeout_errors_and_keep_their_class(alone: PrivateMesh) -> None:
    async with alone.connect("ann") as mesh, mesh.lease("typed-lease"):
        waiting = await mesh.offer("typed-nobody", wait=False)
        for kind, call in [
            (starling.DeadLettered, lambda: mesh.offer("typed-nobody", within=0.01)),
            (starling.TimedOut, lambda: mesh.result(waiting.id, timeout=0.01)),
            (starling.NotSeen, lambda: mesh.publish("typed.t", seen_by="none", timeout=0.01)),
            (starling.NotApplied, mesh.lease("typed-lease", timeout=0.05).__aenter__),
        ]:
            with pytest.raises(TimeoutError) as caught:
                await call()
            copy = pickle.loads(pickle.dumps(caught.value))
            assert isinstance(copy, kind)
            assert isinstance(copy, TimeoutError)
            assert (copy.name, str(copy)) == (kind.name, str(caught.value))
        await mesh.cancel(waiting.id)
        with pytest.raises(starling.NotApplied) as refused:
            await mesh.lease("typed-lease").__aenter__()
        assert not isinstance(refused.value, TimeoutError)


def test_wrong_argument_is_named_as_the_caller_wrote_it() -> None:
    with starling.connect_sync("ann") as mesh:
        for words, call in [
            ("the key must be a string, but 5 has the type int", lambda: mesh.set(5, 1)),
            ("the key must be a string, but b'k'", lambda: mesh.get(b"k")),
            ("the id must be a string", lambda: mesh.task(None)),
            ("the id must be a string", lambda: mesh.offer("a", id=5)),
            ("the name must be a string", lambda: mesh.register_get(5)),
            ("the name must be a string", mesh.lease(5).__enter__),
            ("agent's name must be a string", lambda: starling.connect(5)),
            ("within must be .* or a timedelta", lambda: mesh.offer("a", within="1s")),
            ("update.. needs a function", lambda: mesh.update("k", 5)),
            ("not a valid step", lambda: mesh.write([("set",)])),
            ("'wehn'", lambda: mesh.patch("k", {}, wehn=".a")),
            ("needs the policy as a dict, but got 'file'", lambda: mesh.check_policy("file")),
            ("needs the policy as a dict", lambda: mesh.apply_policy("file")),
            ("^invalid argument since: ", lambda: next(mesh.events(since="soon"))),
            ("^invalid argument since: ", lambda: mesh.reset_group("g", "soon")),
            ("^invalid argument when: ", lambda: mesh.patch("k", {}, when=5)),
            ("^invalid argument if_version: ", lambda: mesh.register_cas("r", 1, if_version="x")),
        ]:
            with pytest.raises((TypeError, starling.Invalid), match=words):
                call()
