"""Tasks, events and messages that need no node, and a call of a handler as a worker makes it."""

from __future__ import annotations

import asyncio
import secrets
from collections.abc import Awaitable, Callable, Sequence
from dataclasses import asdict
from datetime import UTC, datetime
from typing import Any, TypeAlias, TypeVar, cast, overload

from ..bids import Bid, BidRequest
from ..errors import Invalid
from ..events import Event
from ..generics import T
from ..handlers import arguments_of, check_handler, is_async
from ..inputs import Kind, decoding
from ..mail import Message
from ..mail_handler import _HandledMessage, _Noted
from ..records import Document
from ..runs import Run
from ..skills import BlockingTask, Task
from ..stored import as_stored
from ..values import to_json

R = TypeVar("R")

Item: TypeAlias = Task[Any] | BidRequest[Any] | Event[Any] | Sequence[Event[Any]] | Message[Any]


class FakeTask(Task[T]):
    """A task for calling the handler of a skill: `FakeTask({"sku": "tea"}, attempt=2)`.

    Args:
        data: The payload. The other arguments set the attributes of Task with the same names.
    """

    def __init__(
        self,
        data: T,
        *,
        skill: str = "test",
        id: str = "",
        key: str = "",
        agent: str = "test",
        attempt: int = 1,
        run_limit: float | None = None,
        behind: bool = False,
        bid: Bid | None = None,
        scheduled_at: datetime | None = None,
        stopped: str = "",
    ) -> None:
        id = id or secrets.token_hex(16)
        document: Document = {"id": id, "skill": skill, "bid": bid and asdict(bid)}
        document["scheduled_at"] = scheduled_at and scheduled_at.isoformat()
        given = (id, skill, data, key or id, agent, attempt, run_limit, behind, document)
        super().__init__(*given, _epoch="", _node=cast(Any, None), stopped=stopped)
        self.notes: list[str] = []  # what the handler has passed to progress()

    async def progress(self, note: str) -> bool:
        """Adds the note to `notes`. Returns False if `stopped` is set."""
        self.notes.append(note)
        return not self.stopped


class FakeBidRequest(BidRequest[T]):
    """A request for calling a bid function.

    Args:
        data: The payload. The other arguments set the attributes of BidRequest with the same names.
    """

    def __init__(
        self,
        data: T,
        *,
        skill: str = "test",
        id: str = "",
        key: str = "",
        agent: str = "test",
        within: float = 1.0,
    ) -> None:
        super().__init__(skill, data, id, key, agent, within)


class FakeEvent(Event[T]):
    """An event for calling a handler: `FakeEvent("order.paid", order, subject="o-17")`.

    Args:
        type: The event type.
        data: The data. The other arguments set the attributes of Event with the same names; `time`
            defaults to now.
    """

    def __init__(
        self,
        type: str,
        data: T,
        *,
        subject: str = "",
        id: str = "",
        source: str = "test",
        time: datetime | None = None,
        agent: str = "test",
        reason: str = "",
        attempt: int = 1,
        late: bool = False,
        behind: bool = False,
        stopped: str = "",
    ) -> None:
        id = id or secrets.token_hex(16)
        document = {"id": id, "type": type, "subject": subject, "source": source}
        self.writes: dict[str, Any] = {}  # what the handler has passed to set(), by key
        given = (id, type, subject, data, time or datetime.now(UTC), agent, reason, attempt, late)
        super().__init__(*given, behind, document, _sets=self.writes, stopped=stopped)


class FakeMessage(_HandledMessage, Message[T]):
    """A message for calling a mail handler: `FakeMessage("hello", sender="ann")`.

    Args:
        data: The data. The other arguments set the attributes of Message with the same names.
    """

    data: T

    def __init__(
        self, data: T, *, sender: str = "test", id: str = "", reply_to: str = "", attempt: int = 1
    ) -> None:
        text = data if isinstance(data, str) else to_json(data).decode()
        document = {"id": id or secrets.token_hex(5), "sender": sender, "reply_to": reply_to}
        super().__init__({**document, "data": data, "text": text, "attempt": attempt, "work": ""})
        self.replies: list[Any] = []  # from reply(), or the result of the handler in call()

    def _note(self, said: Document) -> _Noted:
        noted = super()._note(said)
        self.is_confirmed = True
        self.replies += said.values()
        return noted


@overload
async def call(
    handler: Callable[..., Awaitable[R]], item: Item, *, validate: bool = False
) -> R: ...


@overload
async def call(handler: Callable[..., R], item: Item, *, validate: bool = False) -> R: ...


async def call(handler: Callable[..., Any], item: Item, *, validate: bool = False) -> Any:
    """Calls a handler or a bid function once, as a worker would, but without a node.

    The item's data is encoded, and then decoded by the handler's annotations. A function that is
    not a coroutine runs in a thread. Sizes, names and contracts are checked only by a node.

    Args:
        handler: The function.
        item: A fake task, bid request, event or message, or a list of events for a batch.
        validate: The `validate` option with which the handler is registered.

    Returns:
        What the handler returned.

    Raises:
        Reject: The data does not fit the handler's annotation. An exception from the handler, such
            as Retry or Decline, is raised as it is.
        TypeError: The data or the result has a type that cannot be encoded.
        Invalid: `item` is not one of the above, or a value cannot be encoded, such as 2**70.
    """
    check_handler(handler)
    items: list[Any] = list(item) if isinstance(item, list | tuple) else [item]
    kind = _kind_of(item, items)
    for each in items:
        each.data = as_stored(each.data)
    function = decoding(handler, kind, validate)
    given: Any = items if isinstance(item, list | tuple) else item
    if isinstance(item, Task) and not is_async(function):
        given = BlockingTask(item, asyncio.get_running_loop())
    arguments = arguments_of(function)(items[0].data, given) if kind == "task" else (given,)
    result = await Run("a test", item).call(function, is_async(function), arguments)
    if isinstance(item, BidRequest) and not isinstance(result, Bid):
        raise TypeError(f"the bid function returned {result!r:.60}; return starling.Bid")
    if isinstance(item, FakeMessage):
        if result is not None and not item.is_confirmed:
            item.reply(result)
        item.done()
    elif kind == "task":
        as_stored(result)
    return result


@overload
def call_sync(handler: Callable[..., Awaitable[R]], item: Item, *, validate: bool = False) -> R: ...


@overload
def call_sync(handler: Callable[..., R], item: Item, *, validate: bool = False) -> R: ...


def call_sync(handler: Callable[..., Any], item: Item, *, validate: bool = False) -> Any:
    """The same as call(), for a test that has no running event loop."""
    return asyncio.run(call(handler, item, validate=validate))


def _kind_of(item: object, items: list[Any]) -> Kind:
    if isinstance(item, Task | BidRequest):
        return "task"
    if isinstance(item, Message):
        return "message"
    if items and all(isinstance(each, Event) for each in items):
        return "event"
    raise Invalid(
        f"cannot call a handler with {item!r:.60}",
        "wrap the data in FakeTask, FakeBidRequest, FakeEvent or FakeMessage",
    )
