"""Consumer groups: each event of a type is handled by one consumer.

    delivery ──handler──> done | retry | reject | failed ──report──> the node decides what follows
        └── stop ──> the handler is stopped; the report, once it has ended, frees the slot

The node counts attempts, backs off, times handlers out and splits failing batches. This module only
reports what happened.
"""

from __future__ import annotations

import asyncio
import math
from collections.abc import Callable
from contextlib import aclosing
from dataclasses import dataclass, field
from typing import Any, Unpack, overload

from .client.signatures import BatchHandler, EventHandler, EventOptions
from .durations import Duration, in_seconds
from .errors import Error, Invalid, error_of
from .events import Event, Since, Subscriber, moment
from .named_errors import ScopeMissing
from .records import Document, seconds
from .tracing import follow
from .transport.local_node import log
from .transport.session import Session
from .transport.wire import path_of, query_of
from .workers.handlers import SLOTS_MAX, Handler, check_handler
from .workers.inputs import check_batch, decoding
from .workers.prefetch import JointAcks, Prefetched
from .workers.runs import CLOSED, Outcome, Run, reason_of
from .workers.serving import PASSING, Serving
from .workers.supervisor import Registration, Supervisor

BATCH_MAX = 256
SLOTS = 4  # by default, as in the node
BUSY_MS = 250  # delay of a delivery that cannot start, because an earlier run still goes on


@dataclass(slots=True)
class GroupInfo:
    """A consumer group and its progress, as this node sees it."""

    group: str
    type: str
    lag: int  # events that are not acknowledged yet
    oldest: float | None  # the age of the oldest of them
    members: int  # consumers
    dead: int  # dead letters
    ordered: bool
    document: Document = field(repr=False, compare=False)

    @property
    def lost(self) -> int:
        """The number of events that were deleted before the group handled them."""
        return int(self.document.get("lost", 0))

    @classmethod
    def of(cls, document: Document) -> GroupInfo:
        return cls(
            document["group"],
            document["type"],
            document["lag"],
            seconds(document.get("oldest_ms")),
            document["members"],
            document["dead"],
            document.get("ordered") is not False,
            document,
        )


@dataclass(slots=True)
class DeadEvent:
    """An event that a consumer group has dead-lettered."""

    group: str
    reason: str
    event: Event


class Consumer(Serving):
    """A handler that shares the events of a type with the other consumers of its group."""

    def __init__(
        self, session: Session, group: str, handler: Callable[..., Any], options: Document
    ) -> None:
        """`options` are fields of the request; None leaves one to the node."""
        super().__init__(session, f"group {group}", handler, options["slots"] or SLOTS)
        self._group = group
        self._options = options
        fields = {**options, "agent": session.agent, "grace_ms": max(1, round(self._grace * 1000))}
        given = {name: str(value) for name, value in fields.items() if value is not None}
        self._path = path_of("groups", group, "serve") + query_of(given)
        self._terms = self._path
        self._report_path = path_of("groups", group, "report")
        self._consumer = ""  # the node's id of this stream
        self._deliveries: dict[str, Run] = {}
        self._prefetches = not options["limit_ms"]  # a timeout would run while a delivery waits
        self._prefetched: Prefetched | None = None  # of the open stream
        self._acks = JointAcks(self._slots, lambda ids: self._report_all(ids, end="done"))
        self._returns: set[asyncio.Task[None]] = set()

    async def _read(self) -> None:
        try:
            await self._read_events(self._path + ("&prefetch=true" if self._prefetches else ""))
        finally:
            self._forget_prefetched()

    async def _read_events(self, path: str) -> None:
        async with aclosing(self._node.events(path, self._forget_prefetched)) as stream:
            async for name, document in stream:
                if name == "work" and self._prefetched and not self._is_draining:
                    self._prefetched.take(document)
                elif name == "work" and self._prefetched:
                    self._give_back([document["id"]])
                elif name == "work":
                    self._take(document)
                elif name == "stop" and document["id"] in self._deliveries:
                    why = "timeout" if document.get("timed_out") else "lost"
                    self._stop(self._deliveries[document["id"]], why)
                elif name == "stop" and self._prefetched:
                    self._prefetched.stop(document["id"])
                elif name == "member":
                    if self._prefetches:
                        self._prefetched = Prefetched(self._slots, self._take, self._give_back)
                    self._consumer = document.get("consumer") or ""
                    self._on_opened()
                elif name == "error":
                    raise error_of(400, document)

    def _on_opened(self) -> None:
        """The node delivers the events of earlier runs again, and does not time those runs."""
        super()._on_opened()
        for run in self._unknown:
            if run.is_cancellable and not run.has_slot:
                self._stop(run, "lost")
            elif run.has_slot and run.timer is None and self._options["limit_ms"]:
                limit = self._options["limit_ms"] / 1000
                run.timer = self._loop.call_later(limit, self._stop, run, "timeout")

    async def _announce_stop(self) -> None:
        path = path_of("groups", self._group, "drain")
        await self._node.call("POST", path, {"consumer": self._consumer}, safe=True)
        if self._prefetched and (ids := self._prefetched.clear()):
            self._give_back(ids)
        if self._returns:
            await asyncio.wait(self._returns)

    def _forget_prefetched(self) -> None:
        """The node takes back the deliveries of a stream that has ended."""
        if self._prefetched:
            self._prefetched.clear()
        self._prefetched = None

    def _give_back(self, ids: list[str]) -> None:
        async def release() -> None:
            try:
                await self._report_all(ids, end="released", started=False)
            except Error as error:
                if not self._is_closing:
                    log.error("%s: cannot return prefetched events: %s", self.name, error)

        task = self._loop.create_task(release())
        self._returns.add(task)
        task.add_done_callback(self._returns.discard)

    async def _report_all(self, ids: list[str], **fields: object) -> None:
        also = {"also": ids[1:]} if len(ids) > 1 else {}
        await self._post(self._report_path, {"id": ids[0], **fields, **also})

    def _take(self, work: Document) -> None:
        if self._is_closing:
            return
        attempt = work.get("attempt") or 1
        events = [Event.of({"attempt": attempt, **each}, attempt) for each in work["events"]]
        is_ordered = self._options["ordered"] is None
        subjects = {each.subject or is_ordered or (each.source, each.id) for each in events}
        run = Run(f"event {events[0].id}", events, tuple((self._group, each) for each in subjects))
        self._deliveries[work["id"]] = run
        self._begin(run, self._do(run, work, self._prefetched))

    async def _do(self, run: Run, work: Document, prefetched: Prefetched | None) -> None:
        id, first = work["id"], run.item[0].document
        follow({**first, "traceparent": work.get("traceparent") or first.get("traceparent")})
        try:
            fields = await self._handle(run, run.item)
            if prefetched and not self._is_draining:
                prefetched.on_handler_ended()
            if run.stopped == CLOSED:  # the node releases the events when the stream ends
                return
            is_plain = prefetched is not None and fields == {"end": "done"}
            if not (is_plain and await self._acks.send(id)):
                await self._report({"id": id, **fields})
        except Error as error:
            log.error("%s: the outcome of %s: %s", self.name, run.id, error)
        finally:
            self._runs.discard(run)
            self._deliveries.pop(id, None)

    async def _handle(self, run: Run, events: list[Event]) -> Document:
        if self._is_draining:  # it was delivered before the node knew
            return {"end": "released"} | ({"started": False} if self._prefetches else {})
        if self._options["limit_ms"] and self._take_slot(run) is not None:
            return {"end": "retry", "after_ms": BUSY_MS}  # waiting here would use up its timeout
        sets: dict[str, Any] = {}
        for event in events:
            event._sets = sets
        outcome = await self._execute(run, (events if self._options["batch"] else events[0],))
        for event in events:
            event._sets, event._is_handled = None, True
        return self._report_of(outcome, sets)

    def _report_of(self, outcome: Outcome, sets: Document) -> Document:
        if outcome.end == "done":
            done: Document = {"end": "done", "set": sets} if sets else {"end": "done"}
            if outcome.value is not None and self._options["out"]:
                done["output"] = outcome.value
            return done
        if outcome.end == "retry":
            return {"end": "retry", "after_ms": outcome.after_ms}
        if outcome.end == "stopped":
            return {"end": "released"}
        return {"end": outcome.end, "reason": outcome.reason}

    async def _report(self, fields: Document) -> None:
        """An output that cannot be sent rejects the events, unless the token is at fault."""
        try:
            await self._post(self._report_path, fields)
        except PASSING:
            raise
        except ScopeMissing as error:  # another consumer may have the scope
            if self.failure is None:
                self._fail(error)
            await self.drain()
            await self._post(self._report_path, {"id": fields["id"], "end": "released"})
        except Exception as error:
            if fields["end"] != "done" or getattr(error, "changed", "no") == "yes":
                raise  # with "yes", the node has dead-lettered the events itself
            why = reason_of(error)
            # A very large report first meets the general limits of a request, which are higher.
            if getattr(error, "name", "") in ("value_too_long", "body_too_large"):
                why = "with the handler's keys, at most 32 KiB fit; emit a reference instead"
            why += f" ({error.name})" if isinstance(error, Error) else ""
            log.error("%s: the handler's output cannot be stored: %s", self.name, why)
            reason = reason_of(f"the output cannot be stored: {why}")
            await self._report({"id": fields["id"], "end": "reject", "reason": reason})


def _check_options(type: str, group: str, options: Document) -> None:
    if not isinstance(type, str) or not type:
        given = "a function" if callable(type) else repr(type)
        raise Invalid(
            f"mesh.on() needs an event type, got {given}",
            'write @mesh.on("order.paid"), once for each type or pattern',
        )
    ranges = {
        "batch": (int, 1, BATCH_MAX, f"use 1 to {BATCH_MAX}"),
        "slots": (int, 1, SLOTS_MAX, f"use 1 to {SLOTS_MAX}"),
        "attempts": (int, 0, math.inf, "use a whole number; 0 never dead-letters"),
        "run_limit": (int | float, 0.001, 1e9, "use at least 0.001 seconds, or None"),
        "backoff": (int | float, 0, 1e9, "use a number of seconds, 0 or more"),
        "ordered": (bool, False, True, "use True or False"),
    }
    for name, value in options.items():
        if value is not None and not group:
            raise Invalid(
                f"mesh.on({type!r}): {name}= has no effect without group=",
                f'add group="NAME", or remove {name}=',
            )
        if value is not None and name in ranges:
            kind, least, most, hint = ranges[name]
            if not isinstance(value, kind) or not least <= value <= most:  # type: ignore[arg-type]
                raise Invalid(f"mesh.on({type!r}): invalid {name}={value!r}", hint)


def _place_of(letter: DeadEvent, method: str) -> Document:
    if not isinstance(letter, DeadEvent):
        raise Invalid(
            f"mesh.{method}() needs a DeadEvent, got {type(letter).__name__}",
            "pass an item of await mesh.dead_events(), not its event or id",
        )
    return {"place": letter.event.document["place"]}


def _milliseconds(duration: float | None) -> int | None:
    return None if duration is None else round(duration * 1000)


class Groups(Supervisor):
    """Handlers of events, and the administration of consumer groups."""

    @overload
    def on(
        self, type: str, *, batch: None = None, **options: Unpack[EventOptions]
    ) -> Callable[[EventHandler], EventHandler]: ...

    @overload
    def on(
        self, type: str, *, batch: int, **options: Unpack[EventOptions]
    ) -> Callable[[BatchHandler], BatchHandler]: ...

    def on(
        self,
        type: str,
        *,
        group: str = "",
        out: str = "",
        batch: int | None = None,
        since: Since = None,
        run_limit: Duration | None = None,
        attempts: int | None = None,
        backoff: Duration | None = None,
        slots: int | None = None,
        ordered: bool = True,
        validate: bool = False,
        replace: bool = False,
    ) -> Callable[[Any], Any]:
        """Registers a function as the handler of an event type: `@mesh.on("order.paid")`.

        The function receives an Event. With the annotation `Event[Order]`, its data is decoded. A
        function that is not a coroutine runs in a thread.

        Without a group, the handler receives every event in order, and an event on which it fails
        is not redelivered. The consumers of a group divide the events: each event goes to one
        consumer, and events with the same subject are handled in order. Their handler may raise
        Retry(after=20), which uses up no attempt, or Reject("why"), which dead-letters the event,
        as does data that does not fit the annotation. Any other exception is a failed attempt.

        Args:
            type: An event type, or a prefix followed by `*`.
            group: The consumer group. The options `out`, `batch`, `run_limit`, `attempts`,
                `backoff`, `slots` and `ordered` need one.
            out: The type under which the return value is published, exactly once.
            batch: The handler receives a list of up to this many events.
            since: Where to start: "start", a time such as "10:00", a datetime or a Unix time. The
                default is now.
            run_limit: The handler's timeout in seconds. The default is none.
            attempts: Dead-letter an event after this many failures. The default is 8; 0 is never.
            backoff: The seconds before the first redelivery, which then double. The default is 0.2.
            slots: How many handlers this consumer runs at a time. The default is 4.
            ordered: If False, events without a subject are handled in no order.
            validate: Also check annotations such as `int`, `dict` and TypedDicts. Dataclasses,
                pydantic models, enums, times, UUID and Decimal are always decoded and checked.
            replace: Replace this connection's handlers of the same group, or without a group those
                of the same type. By default, handlers add up.

        Returns:
            A decorator, which returns the function unchanged.

        Raises:
            Invalid: An option or an annotation cannot be used.
        """
        run_limit, backoff = in_seconds(run_limit), in_seconds(backoff)
        given = {"out": out or None, "batch": batch, "run_limit": run_limit, "attempts": attempts}
        given |= {
            "backoff": backoff,
            "slots": slots,
            "ordered": None if ordered is True else ordered,
        }
        _check_options(type, group, given)
        options = {
            "type": type,
            "out": out,
            "batch": batch,
            "slots": slots,
            "from": moment(since),
            "limit_ms": _milliseconds(run_limit),
            "max_attempts": attempts,
            "backoff_ms": _milliseconds(backoff),
            "ordered": None if ordered else "false",
        }

        def listen(handler: Handler) -> Handler:
            check_handler(handler)
            check_batch(handler, batch is not None)
            function = decoding(handler, "event", validate)

            def make() -> Serving:
                if group:
                    return Consumer(self, group, function, options)
                return Subscriber(self, type, since, function)

            role = ("group", group) if group else ("events", type)
            self._begin(Registration(role, handler, make), replace)
            return handler

        return listen

    async def groups(self) -> list[GroupInfo]:
        """Returns the consumer groups and their progress."""
        return list(map(GroupInfo.of, (await self._node.call("GET", "/v1/groups"))["items"]))

    async def reset_group(self, group: str, since: Since = "start") -> None:
        """Replays events to a group, from the start or a time. Its outputs are new events.

        Dead letters published from `since` on are replayed too, and older ones remain.

        Args:
            group: The consumer group.
            since: "start", a time such as "10:00", a datetime or a Unix time.

        Raises:
            GroupMissing: This node does not know the group.
        """
        await self._node.call("POST", path_of("groups", group, "reset"), {"from": moment(since)})

    async def remove_group(self, group: str) -> None:
        """Removes a group with its checkpoint and dead letters. It must have no consumers.

        Args:
            group: The consumer group.

        Raises:
            GroupMissing: This node does not know the group.
        """
        await self._node.call("DELETE", path_of("groups", group))

    async def dead_events(self, group: str | None = None) -> list[DeadEvent]:
        """Lists dead-lettered events.

        Args:
            group: Only those of this group.

        Returns:
            The dead letters, each with its group, reason and event.

        Raises:
            GroupMissing: This node does not know the group.
        """
        letters = [
            DeadEvent(each["group"], each["reason"] or "", Event.of(each["event"]))
            async for page in self._pages("/v1/dead-events")
            for each in page["items"]
            if group in (None, each["group"])
        ]
        if letters or group is None or any(each.group == group for each in await self.groups()):
            return letters
        missing = {"name": "group_missing", "message": f"there is no group {group}"}
        raise error_of(404, {**missing, "code": "E343", "hint": "mesh.groups() lists the groups"})

    async def requeue_events(self, group: str, event: DeadEvent | None = None) -> int:
        """Redelivers dead-lettered events.

        Args:
            group: The consumer group.
            event: An item of dead_events(). The default is all of the group's.

        Returns:
            The number of requeued events.

        Raises:
            GroupMissing: This node does not know the group.
        """
        if not isinstance(group, str):
            raise Invalid(
                f"mesh.requeue_events() needs a group name first, got {type(group).__name__}",
                "write mesh.requeue_events(letter.group, letter)",
            )
        fields = None if event is None else _place_of(event, "requeue_events")
        if event is not None and event.group != group:
            raise Invalid(
                f"the dead letter belongs to the group {event.group}, not to {group}",
                "write mesh.requeue_events(letter.group, letter)",
            )
        answer = await self._node.call("POST", path_of("groups", group, "requeue"), fields)
        return int(answer["events"])

    async def drop_dead_event(self, event: DeadEvent) -> None:
        """Discards a dead letter.

        Args:
            event: An item of dead_events().
        """
        fields = _place_of(event, "drop_dead_event")
        await self._node.call("POST", path_of("groups", event.group, "drop"), fields)
