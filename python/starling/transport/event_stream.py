"""A stream of server-sent events, which belongs to one event loop.

EventStream  opening ──200──> streaming ──> ended | idle, if it came in chunks
"""

from __future__ import annotations

import asyncio
import re
from collections import deque
from collections.abc import Callable
from typing import Any, TypeAlias, cast

from ..codec.values import from_json
from ..errors import Error, error_of
from .proxies import Chunks
from .wire import (
    IN_CHUNKS,
    Broken,
    Remote,
    document_in,
    needs_reconnection,
    parsed_head,
    with_small_reads,
)

Event: TypeAlias = tuple[str, Any]  # its name and its document

EVENTS_MAX = 256  # that wait for whoever takes them; then the node waits
_EVENT = re.compile(rb"event: (\w+)\ndata: ").match


class EventStream(asyncio.Protocol):
    """The events of a stream, no faster than they are taken."""

    __slots__ = (
        "_chunks",
        "_events",
        "_holds_lock",
        "_input",
        "_length",
        "_loop",
        "_lost",
        "_over",
        "_parts",
        "_status",
        "_token",
        "_transport",
        "_wake",
        "remote",
    )

    def __init__(
        self, loop: asyncio.AbstractEventLoop, lost: Callable[[EventStream], None]
    ) -> None:
        self._loop = loop
        self._lost = lost
        self._transport: asyncio.Transport | None = None
        self._wake: asyncio.Future[None] | None = None
        self.remote: Remote | None = None
        self._token = ""  # of the latest request
        self.reset()

    def reset(self) -> None:
        """Forgets the previous stream of this connection."""
        self._input = b""
        self._parts: list[bytes] = []  # of a long line, which are joined once
        self._status = 0
        self._length = 0  # of the body of an error, if the head has it
        self._chunks: Chunks | None = None
        self._holds_lock = False
        self._events: deque[Event] = deque()
        self._over: Exception | None = None

    @property
    def is_chunked(self) -> bool:
        return self._status == 200 and self._chunks is not None

    @property
    def is_idle(self) -> bool:
        """Whether the stream has ended, and its connection can take another request."""
        is_open = self._transport is not None and not self._transport.is_closing()
        return is_open and self._status == 200 and bool(self._chunks and self._chunks.has_ended)

    def open(self, request: bytes, keeps_connection: bool = False) -> None:
        """Requests the stream. Its first event, "opened", comes from this package."""
        assert self._transport is not None
        if self.remote is not None:
            self._token = self.remote.token()
            request = self.remote.authorized(request, self._token)
        header = b"Starling-Stream: chunked" if keeps_connection else b"Connection: close"
        self._transport.resume_reading()  # the previous stream may have paused it
        self._transport.write(request.replace(b"\r\n", b"\r\n" + header + b"\r\n", 1))

    def say_goodbye(self) -> None:
        """Lets a remote node release the stream's lock at once, instead of at its expiry."""
        if self.remote is not None and self._transport and not self._transport.is_closing():
            self._transport.write(b"\n")

    async def next(self) -> Event:
        """The next event; Broken or the node's error when the stream is over."""
        while not self._events:
            if self._over is not None:
                raise self._over
            self._wake = self._loop.create_future()
            await self._wake
        event = self._events.popleft()
        if len(self._events) in (0, EVENTS_MAX // 2) and self._over is None:
            cast(asyncio.Transport, self._transport).resume_reading()
        if self.remote is not None:
            # A lock outlives a lost connection, but not its token, so its holder needs the error.
            self._holds_lock = self._holds_lock or event[0] == "held"
            is_refusal = event[0] == "error" and event[1].get("name", "").startswith("token_")
            if is_refusal and not self._holds_lock and self._token != self.remote.token():
                raise Broken
        return event

    def close(self) -> None:
        if self._transport is not None:
            self._transport.abort()

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        self._transport = with_small_reads(transport)

    def data_received(self, data: bytes) -> None:
        self._read(data if self._chunks is None else self._chunks.decode(data))
        has_ended = self._chunks is not None and self._chunks.has_ended
        if self._status == 200 and has_ended:
            self._over = Broken()
            self._wake_up()
        elif self._status != 200 and (has_ended or 0 < self._length <= len(self._input)):
            self.close()  # connection_lost() makes the error

    def _read(self, data: bytes) -> None:
        if self._status == 200 and b"\n" not in data:
            self._parts.append(data)
            return
        is_large = len(self._parts) > 1
        if any(self._parts):  # they have no line break, so they are not searched again
            events = data.split(b"\n\n")
            events[0] = b"".join((self._input, *self._parts, events[0]))
        else:
            self._input += data
            if not self._status and not self._read_head():
                return
            if self._status != 200:
                return
            events = self._input.split(b"\n\n")
        self._parts.clear()
        self._input = events.pop()
        self._events.extend(map(_event_in, events))
        if len(self._events) >= EVENTS_MAX or (is_large and self._events):
            cast(asyncio.Transport, self._transport).pause_reading()
        self._wake_up()

    def _read_head(self) -> bool:
        head, found, rest = self._input.partition(b"\r\n\r\n")
        if found:
            self._status, self._length, _ = parsed_head(head)
            if self._length == IN_CHUNKS:
                self._chunks = Chunks()
                rest = self._chunks.decode(rest)
            self._input = rest
            if self._status == 200:
                self._events.append(("opened", None))
        return bool(found)

    def _wake_up(self) -> None:
        wake, self._wake = self._wake, None
        if wake is not None and not wake.done():
            wake.set_result(None)

    def connection_lost(self, cause: Exception | None) -> None:
        self._over = Broken()
        is_lost = needs_reconnection(self.remote, self._token, (self._status, self._input))
        if self._status not in (0, 200) and not is_lost:
            try:
                document_in((self._status, self._input))
            except Error as refusal:
                self._over = refusal
        self._wake_up()
        self._lost(self)


def _event_in(text: bytes) -> Event:
    if (usual := _EVENT(text)) and text.find(b"\n", usual.end()) < 0:
        return usual[1].decode(), from_json(text[usual.end() :])
    name, data = "", []
    for line in text.split(b"\n"):
        field, _, value = line.partition(b": ")
        if field == b"event":
            name = value.decode()
        elif field == b"data":
            data.append(value)
    return name, from_json(b"\n".join(data)) if data else None


# A stream that ended with one of these errors may succeed when it is opened again.
_PASSING_ERRORS = (
    "calls_waiting",
    "commit_stalled",
    "connection_lost",
    "disk_low",
    "disk_stalled",
    "memory_low",
    "node_closed",
    "node_unreachable",
    "not_ready",
    "overloaded",
    "timed_out",
    "too_many_connections",
)


def unless_refused(event: Event) -> Event:
    """The node may refuse a stream after it has sent the status 200."""
    name, document = event
    if name == "error" and document.get("name") not in _PASSING_ERRORS:
        raise error_of(400, document)
    return event
