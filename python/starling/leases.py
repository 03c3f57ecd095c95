"""Leases: a name that one agent of the mesh holds at a time.

    async with ──request──> held ──renewed..──> released
                              └── lost: the block is cancelled and ends with LeaseLost

The node renews the lease while this client keeps a stream open, so a client that dies releases it
at once. Acts and claims are held in the same way, on streams of their own routes.

A remote client resumes the stream at its next node, which takes the lease over. Until one does, the
block runs to the expiry that the previous node sent last.
"""

from __future__ import annotations

import asyncio
import os
from contextlib import suppress
from types import TracebackType
from typing import Any

from .client.clock import since_boot as _now
from .errors import Error, Invalid, NoQuorum, Overloaded, Unknown, error_of, timeout_of
from .named_errors import (
    LeaseLost,
    NodeUnreachable,
    NotApplied,
    NotReady,
    TimedOut,
    TooManyConnections,
)
from .records import Document
from .tracing import current_trace, fresh_id
from .transport import long_paths
from .transport.backoff import Backoff
from .transport.event_stream import EventStream
from .transport.local_node import FIRST_PAUSE
from .transport.session import Session
from .transport.wire import Broken, duration_field, milliseconds, path_of, query_of
from .workers.runs import current_run
from .workers.slots import yield_until

LOOK = 0.25  # the most seconds between two attempts to reach the node
PASSES = 4  # event loop iterations that take an event from the socket to its reader


class Lease:
    """A named lock that expires unless renewed: `async with mesh.lease("nightly") as lease:`.

    `fence` is a fencing token that increases with each holder; pass it to systems that can check
    it. If the lease is lost, the block is cancelled and raises LeaseLost before another client can
    acquire the lease. The node renews the lease, so code that blocks the event loop keeps it.
    """

    _TIMEOUTS = 1  # how many of the node's requests a grant takes

    def __init__(self, session: Session, name: str, term: float, within: float, more: Document):
        self.name = name
        self.fence = 0
        self.why: LeaseLost | None = None  # once it is lost
        self._guards_only = True  # otherwise `changed` is about a write at the end of the block
        self._session = session
        self._within = within
        self._does_wait = milliseconds("timeout", within) > 0
        self._fields = {"holder": session.agent, "term_ms": duration_field("term", term), **more}
        self._until = 0.0  # when the lease, or the wait for it, expires; 0 once it has ended
        self._granted: asyncio.Future[Document] | None = None
        self._tasks: list[asyncio.Task[None]] = []
        self._block: asyncio.Task[Any] | None = None
        self._cancelled_before = 0
        self._reports_loss = True
        self._is_cut_off = False  # from the remote node that renewed it
        self._was_released = False  # by a request, which also ends its stream
        self._is_entered = False  # from begin() until end() returns
        self._process = os.getpid()
        self._pins: set[object] = set()  # of the handler's run, which must not be suspended

    @property
    def is_held(self) -> bool:
        """Whether the renewals that the event loop has read so far are still valid.

        It is False in a forked child, which reads none.
        """
        return bool(self.fence) and _now() < self._until and not self._is_inherited

    def __repr__(self) -> str:
        state = f"held, fence {self.fence}" if self.is_held else "not held"
        return f"<lease {self.name}: {state}>"

    async def __aenter__(self) -> Lease:
        await self.begin(asyncio.current_task())
        return self

    async def __aexit__(
        self,
        kind: type[BaseException] | None,
        error: BaseException | None,
        at: TracebackType | None,
    ) -> None:
        if self._is_inherited:
            return
        cancelled_by_others = self._leave_block()
        await self.end()
        if self.why is None or (cancelled_by_others and isinstance(error, asyncio.CancelledError)):
            return
        raise self.why from error

    async def begin(self, block: asyncio.Task[Any] | None) -> Document:
        """Acquires the lease and returns the node's grant. `block` is cancelled if it is lost."""
        self.check_unused()
        timeout = self._session._node.timeout
        self.fence, self.why, self._block, self._is_entered = 0, None, None, True
        self._reports_loss, self._is_cut_off, self._process = True, False, os.getpid()
        self._until, self._was_released = _now() + self._within + timeout + LOOK, False
        self._cancelled_before = block.cancelling() if block else 0
        self._granted = asyncio.get_running_loop().create_future()
        self._tasks = [asyncio.create_task(self._keep(), name=f"lease {self.name}")]
        self._watch_expiry()
        if run := current_run.get():
            self._pins = run.pins
            self._pins.add(self)
        try:
            await yield_until(self._granted)
            grant = await self._granted
            if self.why is not None:
                raise self.why
        except BaseException:
            self._leave()
            raise
        self._block = block
        return grant

    def check_unused(self) -> None:
        """The object has the state of one holder, so only one block may use it at a time."""
        if self._is_entered and not self._is_inherited:
            raise Invalid(
                f"the lock object of {self.name!r} is already in use by another with block",
                "call mesh.lease(), mesh.act() or mesh.claim() once for each block",
            )

    def ignore_loss(self) -> None:
        """From now on, losing the lease neither cancels the block nor raises LeaseLost."""
        self._reports_loss = False

    async def end(self) -> LeaseLost | None:
        """Releases the lease. Sets and returns `why` if it was lost before."""
        try:
            if self._reports_loss:
                await self._check_expiry()
            was_held, self._until = self._until != 0.0, 0.0
            if was_held:
                with suppress(Error):  # the end of the stream releases it too
                    await self._release()
                    self._was_released = True
        finally:
            self._leave()
        return self.why

    def _leave(self) -> None:
        self._stop()
        self._is_entered = False
        self._pins.discard(self)

    @property
    def _is_inherited(self) -> bool:
        """A forked child must not end the lock of its parent."""
        return self._process != os.getpid()

    def _leave_block(self) -> bool:
        """Takes back the cancellation of the block, and returns whether another one remains."""
        block, self._block = self._block, None
        if block is None or self.why is None:
            return False
        return block.uncancel() > self._cancelled_before

    def _stop(self) -> None:
        self._until = 0.0
        for task in self._tasks:
            task.cancel()

    def _watch_expiry(self) -> None:
        async def watch() -> None:
            if not self.fence and self._session._node.timeout == long_paths.DEFAULT_TIMEOUT:
                await self._extend_wait()
            while self._until:
                await asyncio.sleep(self._until - _now())
                await self._check_expiry()

        for earlier in self._tasks[1:]:
            earlier.cancel()
        self._tasks[1:] = [asyncio.create_task(watch(), name=f"expiry of {self.name}")]

    async def _extend_wait(self) -> None:
        """Waits for the grant as long as the node's default timeout lasts on long paths."""
        await asyncio.sleep(self._until - _now() - long_paths.ASKED_AHEAD)
        with suppress(Error, TimeoutError):
            async with asyncio.timeout(long_paths.ASKED_AHEAD):
                members = await self._session._node.call("GET", "/v1/members")
            if self._until and not self.fence:
                self._until += self._TIMEOUTS * long_paths.growth(members["items"])

    async def _check_expiry(self) -> None:
        """Reads the renewals that arrived while the event loop was blocked, then decides."""
        while 0.0 < (until := self._until) <= _now():
            for _ in range(PASSES):
                await asyncio.sleep(0)
            if self._until == until:
                lost = "the connection to its node was lost" if self._is_cut_off else ""
                late = "its node is down or paused, or no quorum responded in time"
                self._over(TimedOut(lost or late))

    def _over(self, cause: Error) -> None:
        """The lease was refused, or it is lost."""
        if self._granted is not None and not self._granted.done():
            self._granted.set_exception(cause)
            self._until = 0.0
        if self._until == 0.0:
            return
        self._stop()
        if not self._reports_loss:
            return
        if not isinstance(cause, LeaseLost):
            text = f"lease {self.name} was lost: {cause.message}"
            cause = LeaseLost(text, f"starling lease show {self.name}", code="E413")
        if self._guards_only:
            cause.changed = cause.document["changed"] = "unknown"  # the block has run
        self.why = cause
        if self._block is not None:
            self._block.cancel()

    async def _keep(self) -> None:
        """Reads the stream, and resumes it with the fencing token when the node is gone."""
        session, began, pauses = fresh_id(), _now(), Backoff(FIRST_PAUSE, LOOK)
        try:
            while True:
                wait_ms = round(max(0.0, self._within - (_now() - began)) * 1000)
                try:
                    stream = await self._open(session, wait_ms)
                    try:
                        while True:
                            self._take(stream, *await stream.next())
                    finally:
                        self._session._node.spare_streams.end(stream, self._was_released)
                except (Broken, NodeUnreachable, NotReady, TooManyConnections):
                    pass
                except Error as error:
                    if not self._may_resume_after(error):
                        raise
                if self.fence and not self._is_cut_off and self._session._node.is_remote:
                    self._is_cut_off = True  # the next node is tried at once
                    pauses.reset()
                else:
                    await asyncio.sleep(pauses.take())
        except Error as error:
            self._over(error)
        except Exception as error:
            if self._granted is None or self._granted.done():
                raise
            self._granted.set_exception(error)  # such as an argument that cannot be encoded

    def _may_resume_after(self, error: Error) -> bool:
        if not self.fence or not self._session._node.is_remote:
            return False
        if isinstance(error, LeaseLost):
            return self._is_cut_off
        return isinstance(error, NoQuorum | Overloaded | Unknown) or error.name == "node_closed"

    def _take(self, stream: EventStream, name: str, document: Document) -> None:
        if name == "over":
            raise self._error_of_over(document)
        if name == "error":
            raise error_of(400, document)
        if name != "held" or self._granted is None or self._until == 0.0:
            return
        until = document["until_boot_ms"] / 1000
        self.fence, self._is_cut_off = document["fence"], False
        self._until = until if stream.remote is None else stream.remote.local_time(until)
        if not self._granted.done():
            self._granted.set_result(document)
            self._watch_expiry()

    def _error_of_over(self, lease: Document) -> NotApplied:
        """`_over` turns it into LeaseLost if the lease was granted before."""
        text = f"{lease.get('holder') or 'another agent'} holds it"
        if lease.get("fence"):
            text += f", fence {lease['fence']}"
        if not self.fence:
            text = f"lease {self.name}: {text}"
        elif not lease.get("held", lease.get("holder")) or lease.get("fence") in (0, self.fence):
            text = "it was released, or it expired before a quorum renewed it"
        if self._does_wait and not self.fence:
            return timeout_of(NotApplied, text, "raise timeout=", code="E403", current=lease)
        return NotApplied(text, "wait for it with timeout=", code="E403", current=lease)

    async def _open(self, session: str, wait_ms: int) -> EventStream:
        query = {**self._fields, "session": session, "wait_ms": wait_ms, "fence": self.fence}
        path = path_of("holds", self.name) + query_of(query)
        return await self._session._node.open_stream(path, is_of_lock=True)

    async def _release(self) -> None:
        path = path_of("leases", self.name, "release")
        await self._session._node.call("POST", path, {"fence": self.fence}, safe=True)


class NodeLock(Lease):
    """The stream of an act or a claim, which a POST of `fields` to `path` opens."""

    _TIMEOUTS = 2

    def __init__(self, session: Session, name: str, within: float | None) -> None:
        # Its grant takes a write as well as a lease, so it gets a second timeout.
        super().__init__(session, name, 0.0, (within or 0.0) + session._node.timeout, {})
        self.path = ""
        self.fields: Document = {}
        self.release_path = ""  # for a DELETE, if the lock ends with one
        self._wait = within
        self._does_wait = bool(within)

    async def _open(self, session: str, wait_ms: int) -> EventStream:
        node = self._session._node
        fields = {**self.fields, "fence": self.fence}
        if self._wait is not None:
            fields["wait_ms"] = max(0, wait_ms - round((self._within - self._wait) * 1000))
        return await node.open_stream(self.path, fields, current_trace(), is_of_lock=True)

    async def abandon(self) -> None:
        """Releases the lease of an act that has not ended, so that the next act finds it free."""
        with suppress(Error):  # the end of the stream releases it too
            await super()._release()

    async def _release(self) -> None:
        if self.release_path:
            await self._session._node.call("DELETE", self.release_path, safe=True)
