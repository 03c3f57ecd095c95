"""Consumer groups: each event of a type is handled by one member.

    work ──handler──> output ──report──> counts, together with how far the group is
      │
      member killed, or too slow: others handle its events again

What a handler returns is given out as an event, once, however often the handler ran.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable
from typing import Any

from .errors import Error, Reject, Retry, error_of
from .events import Event, Since, moment
from .handlers import in_thread, is_async
from .local_node import LAST_PAUSE, log
from .named_errors import ConnectionLost, NodeUnreachable, NotReady
from .records import Document
from .session import Session
from .tracing import follow
from .values import UNFIT
from .wire import path_of, query_of

FAILURES_MAX = 8  # then an event is a dead letter
FAILED_PAUSE = 0.1  # seconds before the second attempt; it doubles
REASON_BYTES = 256


class Member:
    """A handler that shares the events of a type with others of its group."""

    def __init__(
        self,
        session: Session,
        type: str,
        handler: Callable[..., Any],
        group: str,
        out: str,
        batch: int | None,
        since: Since,
        limit: float,
    ) -> None:
        self.name = f"group {group}"
        self.ready: asyncio.Future[None] = asyncio.get_running_loop().create_future()
        self._node = session._node
        self._handler = handler
        self._is_async = is_async(handler)
        self._takes_many = batch is not None
        self._limit = limit
        self._group = group
        self._path = path_of("groups", group, "serve") + query_of(
            {
                "type": type,
                "agent": session.agent,
                "out": out,
                "batch": batch or 1,
                "from": moment(since),
                "limit_ms": round(limit * 1000),
            }
        )
        self._running: set[asyncio.Task[None]] = set()
        self._is_closing = False

    async def serve(self) -> None:
        """Takes events until it is cancelled, over restarts of the node."""
        stream = self._node.events(self._path)
        try:
            async for name, document in stream:
                if name == "work" and not self._is_closing:
                    job = asyncio.get_running_loop().create_task(self._do(document))
                    self._running.add(job)
                    job.add_done_callback(self._running.discard)
                elif name == "member" and not self.ready.done():
                    self.ready.set_result(None)
                elif name == "error":
                    raise error_of(400, document)
        except Error as refusal:
            if self._is_closing:
                return
            log.error("%s: %s", self.name, refusal)
            if not self.ready.done():
                self.ready.set_exception(refusal)
                self.ready.exception()  # told in the log: nobody has to wait for it
        finally:
            await stream.aclose()

    async def close(self) -> None:
        """Cancels what runs: others handle its events."""
        self._is_closing = True
        running = list(self._running)
        for job in running:
            job.cancel()
        await asyncio.gather(*running, return_exceptions=True)

    async def _do(self, work: Document) -> None:
        attempt = work.get("attempt") or 1
        events = [Event.of({"attempt": attempt, **each}, attempt) for each in work["events"]]
        try:
            await self._report({"id": work["id"], **await self._outcome(events, attempt)})
        except Error as error:
            log.error("%s: event %s was not reported: %s", self.name, events[0].id, error)

    async def _outcome(self, events: list[Event], attempt: int) -> Document:
        """Runs the handler. Its return value or its error makes the report."""
        follow(events[0]._trace)
        given = events if self._takes_many else events[0]
        sets: dict[str, Any] = {}
        for event in events:
            event._sets = sets
        try:
            async with asyncio.timeout(self._limit):
                if self._is_async:
                    output = await self._handler(given)
                else:
                    output = await in_thread(self._handler, given)
            done: Document = {"end": "done", "set": sets} if sets else {"end": "done"}
            return done if output is None else {**done, "output": output}
        except Retry as later:
            return {"end": "retry", "after_ms": round(later.after * 1000)}
        except Reject as never:
            return _rejected(never.why or "rejected")
        except Exception as error:
            log.exception("%s: the handler failed on event %s", self.name, events[0].id)
            if attempt >= FAILURES_MAX:
                return _rejected(f"{type(error).__name__}: {error}")
            return {"end": "retry", "after_ms": round(FAILED_PAUSE * 2**attempt * 1000)}
        finally:
            for event in events:
                event._sets = None

    async def _report(self, fields: Document) -> None:
        """Until the node has it. A node that restarted meanwhile gives the events to others."""
        path = path_of("groups", self._group, "report")
        while True:
            try:
                await self._node.call("POST", path, fields, safe=True)
                return
            except (NodeUnreachable, ConnectionLost, NotReady):
                if self._is_closing:
                    raise
                await asyncio.sleep(LAST_PAUSE)
            except UNFIT as unfit:
                log.error("%s: what the handler returned: %s", self.name, unfit)
                fields = {"id": fields["id"], **_rejected(f"the output is unfit: {unfit}")}


def _rejected(why: str) -> Document:
    reason = why.encode(errors="backslashreplace")[:REASON_BYTES].decode(errors="ignore")
    return {"end": "reject", "reason": reason}
