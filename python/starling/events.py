"""Events: something that happened, told to everybody who listens, and kept for a day."""

from __future__ import annotations

import asyncio
from base64 import b64decode
from collections import OrderedDict
from collections.abc import AsyncGenerator, Callable, Iterable
from contextlib import suppress
from dataclasses import dataclass, field
from datetime import UTC, datetime, timedelta
from typing import Any, ClassVar, Generic, TypeAlias

from .client.generics import T
from .codec.scalars import datetime_of
from .codec.values import snapshot
from .durations import Duration
from .errors import Invalid, error_of
from .fences import refuse_fence
from .records import Document, shown
from .tracing import follow
from .transport.local_node import log
from .transport.session import Session
from .transport.wire import given, query_of, timeout_field
from .workers.inputs import Undecodable
from .workers.runs import Run
from .workers.serving import Serving

Since: TypeAlias = str | float | datetime | timedelta | None  # a timedelta means that long ago

_SEEN_MAX = 100_000  # events that a remote subscriber recognizes when another node replays them


@dataclass(slots=True, repr=False)
class Event(Generic[T]):
    """An event, with its CloudEvents attributes. With `Event[Order]`, its `data` is an Order."""

    _carries: ClassVar[str] = "event"

    id: str
    type: str
    subject: str
    data: T
    time: datetime | None  # by its writer's clock; None if it is not a time that Python can hold
    agent: str = ""  # who published it
    reason: str = ""
    attempt: int = 1  # above 1: it was delivered before, and may have had an effect
    late: bool = False  # one with a later time was handled before it
    behind: bool = False  # it rests on state that this node does not have yet
    document: Document = field(default_factory=dict, compare=False)
    _sets: dict[str, Any] | None = field(default=None, compare=False)  # while its handler runs
    stopped: str = field(default="", compare=False)  # why the handler must stop, such as timeout
    _is_handled: bool = field(default=False, compare=False)  # its group's handler has ended

    @classmethod
    def of(cls, document: Document, attempt: int = 1) -> Event:
        """Any producer may have set the attributes, so none of them makes this fail."""
        return cls(
            document["id"],
            document["type"],
            _text_in(document, "subject"),
            _data_in(document),
            _time_of(_text_in(document, "time")),
            _text_in(document, "agent"),
            _text_in(document, "reason"),
            attempt,
            document.get("late") is True,
            document.get("behind") is True,
            document,
        )

    @property
    def source(self) -> str:
        """The origin of the event. Events from different sources may have the same `id`."""
        return _text_in(self.document, "source")

    def set(self, key: str, value: Any) -> None:
        """Sets a shared key atomically with the group's checkpoint and output.

        The value is visible to the handler of the subject's next event, but not to this handler.

        Args:
            key: A shared key.
            value: Any value. It is copied.

        Raises:
            Invalid: The handler has no group, or has ended.
        """
        if self._is_handled:
            raise Invalid(
                f"event.set({key!r:.60}, ...) would write nothing: the event's handler has ended",
                "call it before the handler returns, or use mesh.set()",
            )
        if self._sets is None:
            raise Invalid("event.set() needs a handler with group=", "use mesh.set() instead")
        if not isinstance(key, str):
            raise TypeError(f"event.set({key!r:.60}, ...): the key must be a string")
        self._sets[key] = snapshot(key, value)

    def __repr__(self) -> str:
        about = f" {self.subject}" if self.subject else ""
        return f"<{self.type}{about}: {shown(self.data)}>"


def _text_in(document: Document, name: str) -> str:
    text = document.get(name)
    return text if isinstance(text, str) else ""


def _data_in(document: Document) -> Any:
    if "data_base64" in document:
        with suppress(TypeError, ValueError):  # stored events can have any such attribute
            return b64decode(document["data_base64"], validate=True)
    return document.get("data")


def _time_of(text: str) -> datetime | None:
    """Reads RFC 3339. None for what a datetime cannot hold, such as the year 0000."""
    try:
        return datetime_of(text)
    except ValueError:
        return None


def moment(since: Since) -> str:
    """The field `from` of a request."""
    match since:
        case None:
            return "now"
        case datetime():
            return since.astimezone(UTC).isoformat()
        case timedelta():
            return (datetime.now(UTC) - since).isoformat()
        case int() | float():
            return datetime.fromtimestamp(since, UTC).isoformat()
    return since


class Events(Session):
    """Publishing and reading of events."""

    async def publish(
        self,
        /,
        type: str,
        data: Any = None,
        *,
        subject: str = "",
        id: str = "",
        reason: str | None = None,
        seen_by: str | Iterable[str] = (),
        timeout: Duration | None = None,
        attributes: dict[str, Any] | None = None,
        copies: int | None = None,
        agent: str | None = None,
        trace: str | None = None,
    ) -> str:
        """Publishes an event, and returns once two nodes have it.

        Args:
            type: The event type, such as "order.paid".
            data: A JSON value, bytes, or a typed value such as a dataclass.
            subject: What the event is about. A group handles the events of a subject in order.
            id: An idempotency key, which is remembered for an hour together with the type.
            reason: Why the event is published.
            seen_by: Return once each of these consumer groups has handled the event.
            timeout: How long to wait for the replicas, and then for `seen_by`. The default for
                `seen_by` is 1 second.
            attributes: Further CloudEvents attributes.
            copies: Wait until this many nodes have the event on disk. The default is two.
            agent, trace: The agent and trace id to record, instead of those of the caller.

        Returns:
            The event's id.

        Raises:
            CopiesMissing: No other node is reachable. The event is stored, and replicates later.
            EventRejected: A group of `seen_by` has dead-lettered the event.
            EventsFull: The log is full of events that a group of this type has not handled.
            IdDiffers: The id was used with other data.
            NotSeen: `timeout` has passed. The error names the groups that lack the event.
        """
        refuse_fence("publish()", data)
        fields = {"type": type, "data": data, "subject": subject, "id": id}
        timeout_ms = timeout_field(timeout)
        if copies is not None:
            fields["copies"] = copies
        if (attributes, agent, trace, timeout_ms) != (None,) * 4:
            fields |= given(attributes=attributes, agent=agent, trace=trace, timeout_ms=timeout_ms)
        fields = self._signed(reason, fields)
        groups = [seen_by] if isinstance(seen_by, str) and seen_by else list(seen_by)
        waits = 0.0
        if groups:
            fields["seen_by"] = groups
            fields["within_ms"] = timeout_ms or 1000
            waits = (fields["within_ms"] + (timeout_ms or 0)) / 1000
        answer = await self._node.call("POST", "/v1/events", fields, safe=bool(id), waits=waits)
        return str(answer["id"])

    async def events(self, type: str = "*", *, since: Since = None) -> AsyncGenerator[Event, None]:
        """Yields every event of a type. It resumes without a gap after the node restarts.

        Args:
            type: An event type, or a prefix followed by `*`.
            since: Where to start: "start", a time such as "10:00", a datetime or a Unix time. The
                default is now.
        """
        stream = _Stream(self, type, since)
        try:
            while True:
                event = await stream.next()
                if event is not None:
                    yield event
        finally:
            await stream.close()


class _Stream:
    """The events of a node from a place on, which is known again when the node is back."""

    def __init__(self, session: Session, type: str, since: Since) -> None:
        self._fields = {"type": type, "from": moment(since), "after": ""}
        self._node = session._node
        self._seen: OrderedDict[int, None] = OrderedDict()
        self._opened = 0
        self._events = self._node.events(lambda: "/v1/events/stream" + query_of(self._fields))

    async def next(self) -> Event | None:
        """None: all that was there has come."""
        async for name, document in self._events:
            if name == "error":
                raise error_of(400, document)
            self._opened += name == "opened"
            if name == "cursor":  # unlike an offset, it is valid at every node
                self._fields["after"] = document["cursor"]
            elif name == "gap":
                log.warning(
                    "the node has deleted events of the type %s before this subscriber got them",
                    self._fields["type"],
                )
            elif name in ("event", "caught_up"):
                if not self._node.is_remote:
                    self._fields["after"] = document["place"]
                elif name == "event" and self._was_seen(document):
                    continue
                return Event.of(document) if name == "event" else None
        raise AssertionError("the node closed the event stream")

    def _was_seen(self, document: Document) -> bool:
        key = hash(tuple(_text_in(document, each) for each in ("source", "type", "id", "time")))
        if key in self._seen:
            return self._opened > 1
        self._seen[key] = None
        if len(self._seen) > _SEEN_MAX:
            self._seen.popitem(last=False)
        return False

    async def close(self) -> None:
        await self._events.aclose()


class Subscriber(Serving):
    """A handler that gets every event of a type, one after the other."""

    def __init__(
        self, session: Session, type: str, since: Since, handler: Callable[..., Any]
    ) -> None:
        super().__init__(session, f"on {type}", handler, slots=1)
        self._stream = _Stream(session, type, since)
        self._terms = type if since is None else None  # with `since`, it starts in the past again

    async def _read(self) -> None:
        # Cancelling the reader does not reach a handler that still runs.
        job = self._loop.create_task(self._handle_all())
        try:
            await asyncio.shield(job)
        finally:
            if not self._runs:
                job.cancel()
                await asyncio.wait([job])

    async def _handle_all(self) -> None:
        try:
            while not self._is_draining and not self._is_closing:
                event = await self._stream.next()
                if event is None:
                    self._on_opened()
                elif why := event.document.get("brokencontract"):
                    log.warning("%s: event %s is skipped: %s", self.name, event.id, why)
                elif not self._is_draining:
                    run = Run(f"event {event.id}", event)
                    self._begin(run, self._handle(run, event))
                    assert run.job is not None
                    await run.job
        finally:
            await self._stream.close()

    async def _handle(self, run: Run, event: Event) -> None:
        follow(event.document)
        try:
            outcome = await self._execute(run, (event,))
        finally:
            self._runs.discard(run)
        if isinstance(outcome.error, Undecodable):
            log.error("%s: %s is skipped: %s", self.name, run.id, outcome.reason)
        elif outcome.end in ("retry", "reject"):
            log.error(
                "%s: the handler raised %s for %s, which has no effect without group=",
                *(self.name, type(outcome.raised).__name__, run.id),
            )
