"""Leases: a name that one agent of the mesh holds at a time.

    async with ──asked──> held ──renewed..──> released
                            └── lost: the block is cancelled and ends with LeaseLost

A newer node holds the lease as long as this program listens to it, so a program that dies lets go
at once. An older node is asked to renew it. Others may hold the name as soon as the term has passed
without a renewal, so the block ends first.
"""

from __future__ import annotations

import asyncio
import time
from contextlib import suppress
from types import TracebackType
from typing import TYPE_CHECKING, Any

from .errors import Error, NoQuorum, Overloaded, Unknown, error_of
from .named_errors import (
    LeaseLost,
    NodeUnreachable,
    NotApplied,
    NotReady,
    RouteUnknown,
    TimedOut,
    TooManyConnections,
)
from .records import Document
from .tracing import fresh_id
from .wire import Broken, path_of, query_of

if TYPE_CHECKING:
    from .session import Session

LOOK = 0.25  # seconds between two tries


def _now() -> float:
    """Time that goes on while the machine sleeps, as it does for the node."""
    return time.clock_gettime(time.CLOCK_BOOTTIME)


class Lease:
    """A named lock that expires unless renewed: `async with mesh.lease("nightly") as lease:`.

    `fence` is a fencing token that increases with each holder; pass it to systems that can check
    it. If the lease is lost, the block is cancelled and raises LeaseLost before another client can
    acquire the lease.
    """

    def __init__(self, session: Session, name: str, term: float, within: float, more: Document):
        self.name = name
        self.fence = 0
        self.why: LeaseLost | None = None  # once it is lost
        self._node = session._node
        self._within = within
        self._fields = {"holder": session.agent, "term_ms": round(term * 1000), **more}
        self._until = 0.0  # the node counts on it so long; before that: this program waits for it
        self._granted: asyncio.Future[None] | None = None
        self._keeping: asyncio.Task[None] | None = None
        self._block: asyncio.Task[Any] | None = None
        self._cancelled_before = 0
        self._reports_loss = True

    @property
    def is_held(self) -> bool:
        return bool(self.fence) and _now() < self._until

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
        await self.end()
        if self.why is not None and self._block is not None:
            if self._block.uncancel() > self._cancelled_before:
                return  # somebody else cancelled the block, too
            raise self.why from error

    async def begin(self, block: asyncio.Task[Any] | None) -> None:
        """Takes the lease and keeps it; `block` is cancelled when it is lost."""
        self.fence, self.why, self._block = 0, None, None
        self._reports_loss = True
        self._until = _now() + self._within + self._node.timeout
        self._cancelled_before = block.cancelling() if block else 0
        self._granted = asyncio.get_running_loop().create_future()
        self._keeping = asyncio.create_task(self._keep(), name=f"lease {self.name}")
        try:
            await self._granted
        except BaseException:
            self._keeping.cancel()
            raise
        if self.why is not None:  # it was lost as soon as it was granted
            raise self.why
        self._block = block

    def ignore_loss(self) -> None:
        """From now on, losing the lease neither cancels the block nor raises LeaseLost."""
        self._reports_loss = False

    async def end(self) -> None:
        """Lets others hold it."""
        was_held, self._until = self.is_held, 0.0
        if was_held:
            with suppress(Error):  # then its term ends it
                await self._ask("release", {"fence": self.fence})
        if self._keeping is not None:
            self._keeping.cancel()

    async def _keep(self) -> None:
        """Takes and keeps the lease until it is lost."""
        try:
            async with asyncio.timeout(self._until - _now() + LOOK) as limit:
                try:
                    await self._listen(limit)
                except RouteUnknown:
                    await self._renew(limit)
        except TimeoutError:
            self._over(TimedOut("no majority answered in time"))
        except Error as error:
            self._over(error)

    def _held(self, lease: Document, until: float, limit: asyncio.Timeout) -> None:
        """The lease was granted or renewed."""
        if self._granted is None or self._until == 0.0:
            return  # the block has ended
        self.fence, self._until = lease["fence"], until
        limit.reschedule(asyncio.get_running_loop().time() + until - _now())
        if not self._granted.done():
            self._granted.set_result(None)

    def _over(self, cause: Error) -> None:
        """The lease was refused, or it is lost."""
        if self._granted is not None and not self._granted.done():
            self._granted.set_exception(cause)
            return
        if self._until == 0.0:
            return
        self._until = 0.0
        if not self._reports_loss:
            return
        text = f"lease {self.name} is lost: {cause.message}"
        self.why = LeaseLost(text, f"starling lease show {self.name}", code="E413")
        if self._block is not None:
            self._block.cancel()

    async def _listen(self, limit: asyncio.Timeout) -> None:
        """A stream keeps the lease. After a restart of the node it goes on under its fence."""
        session, began = fresh_id(), _now()
        while True:
            waits = max(0.0, self._within - (_now() - began))
            query = {"session": session, "wait_ms": round(waits * 1000), "fence": self.fence}
            path = path_of("holds", self.name) + query_of({**self._fields, **query})
            with suppress(Broken, NodeUnreachable, NotReady, TooManyConnections):
                stream = await self._node.open_stream(path)
                try:
                    while True:
                        self._take(*await stream.next(), limit)
                finally:
                    stream.close()
            await asyncio.sleep(LOOK)

    def _take(self, name: str, document: Document, limit: asyncio.Timeout) -> None:
        if name == "held":
            self._held(document, document["until_boot_ms"] / 1000, limit)
        elif name == "over":
            raise self._refusal(document)
        elif name == "error":
            raise error_of(400, document)

    def _refusal(self, lease: Document) -> NotApplied:
        holder = lease.get("holder") or "another agent"
        text = f"lease {self.name}: {holder} holds it, fence {lease.get('fence')}"
        return NotApplied(text, "wait for it with within=", code="E403", current=lease)

    async def _renew(self, limit: asyncio.Timeout) -> None:
        """Asks for the lease, then renews it each third of its term."""
        while True:
            action = "renew" if self.fence else "acquire"
            fields = {"fence": self.fence} if self.fence else self._fields
            asked, pause = _now(), LOOK
            try:
                lease = await self._ask(action, fields)
                self._held(lease, asked + lease["remaining_ms"] / 1000, limit)
                pause = lease["remaining_ms"] / 3000
            except NotApplied:
                if self.fence or _now() + LOOK > self._until - self._node.timeout:
                    raise
            except (NoQuorum, Overloaded, Unknown, NodeUnreachable):
                if not self.fence:
                    raise
            await asyncio.sleep(pause)

    async def _ask(self, action: str, fields: Document) -> Document:
        path = path_of("leases", self.name, action)
        answer: Document = await self._node.call("POST", path, fields, safe=True)
        return answer
