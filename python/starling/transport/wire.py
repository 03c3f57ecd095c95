"""HTTP/1.1 over a Unix socket or TLS: one connection that is kept, and one stream of events.

    Connection   idle ──ask──> waiting ──answer──> idle | lost
    EventStream  opening ──200──> streaming ──> ended | idle, if it came in chunks

Nothing here knows what a request means. Both belong to one event loop.
"""

from __future__ import annotations

import asyncio
import functools
import math
import re
import sys
from collections import deque
from collections.abc import Callable
from contextlib import suppress
from typing import Any, Protocol, TypeAlias, cast
from urllib.parse import quote

from ..codec.values import from_json, to_json, without_halves
from ..durations import Duration, in_seconds
from ..errors import Error, Invalid, error_of
from ..named_errors import NodeUnreachable, TimedOut
from .proxies import Chunks, is_proxy_failure

Reply: TypeAlias = tuple[int, bytes]  # HTTP status and body
Event: TypeAlias = tuple[str, Any]  # its name and its document

READ_BYTES = 64 * 1024
EVENTS_MAX = 256  # that wait for whoever takes them; then the node waits
REQUEST_EVENT = "starling.request"  # for audit hooks, such as that of replay/guard.py
HOST_HEADER = b"Host: localhost\r\n"  # a remote session puts its own headers in its place

_NOUNS = {
    **dict.fromkeys(("state", "history", "acts"), "key"),
    **dict.fromkeys(("tasks", "dead-letters", "mail"), "id"),
    "why": "key or id",
}
_COUNTS = 200, b'{"counts":true}'  # the usual response to a step and to a result
_LENGTH = re.compile(rb"\r\ncontent-length: *(\d+)\r\n", re.IGNORECASE)
_CLOSES = re.compile(rb"\r\nconnection: *close", re.IGNORECASE).search
_CHUNKED = re.compile(rb"\r\ntransfer-encoding: *chunked", re.IGNORECASE).search
_EVENT = re.compile(rb"event: (\w+)\ndata: ").match
_PLAIN = re.compile(r"[\w.~/-]*", re.ASCII).fullmatch  # quote() would change only slashes


class Remote(Protocol):
    """The session of a connection to another machine."""

    def token(self) -> str: ...

    def authorized(self, request: bytes, token: str) -> bytes: ...

    def local_time(self, node_seconds: float) -> float: ...


class Broken(Exception):
    """The connection ended before the answer; the request may have been carried out."""

    remote: Remote | None = None  # the session that the request was sent in


class Unsent(Broken):
    """The connection ended before the node had read the request."""


def path_of(*parts: str) -> str:
    """A path with its parts percent-encoded: a slash inside a name is none of the path."""
    try:
        if _PLAIN("".join(parts)):  # so no part has a space
            return "/v1/" + " ".join(parts).replace("/", "%2F").replace(" ", "/")
        return "/v1/" + "/".join(quote(without_halves(part), safe="") for part in parts)
    except TypeError:
        wrong = next(part for part in parts if not isinstance(part, str))
        raise not_a_string(_NOUNS.get(parts[0], "name"), wrong) from None


def not_a_string(noun: str, value: object) -> TypeError:
    return TypeError(
        f"the {noun} must be a string, but {value!r:.60} has the type {type(value).__name__}"
    )


def milliseconds(keyword: str, seconds: Duration) -> int:
    """Converts a duration that the caller passed as `keyword`."""
    try:
        return round(in_seconds(seconds) * 1000)
    except TypeError:
        raise TypeError(
            f"{keyword} must be a number of seconds or a timedelta, but it is {seconds!r:.60}"
        ) from None
    except (OverflowError, ValueError):
        raise Invalid(f"invalid {keyword}={seconds!r}", "use a finite number of seconds") from None


def duration_field(keyword: str, seconds: Duration | None) -> int | None:
    """The node reads 0 as its default or as no limit, so a short duration becomes 1 ms."""
    if seconds is None:
        return None
    return milliseconds(keyword, seconds) or (1 if seconds else 0)


def timeout_field(timeout: Duration | None, keyword: str = "timeout") -> int | None:
    """Like duration_field(), but a timeout of 0 is the shortest one too."""
    return None if timeout is None else milliseconds(keyword, timeout) or 1


def given(**fields: Any) -> dict[str, Any]:
    """The fields that are not None. The node has defaults for the others."""
    return {name: value for name, value in fields.items() if value is not None}


def query_of(fields: dict[str, Any]) -> str:
    """A query with the fields that say something."""
    for name, value in fields.items():
        if isinstance(value, dict):
            raise not_a_string(name, value)
    said = [
        f"{name}={'true' if value is True else quote(str(value), safe='')}"
        for name, value in fields.items()
        if value
    ]
    return "?" + "&".join(said) if said else ""


def request_bytes(
    method: str, path: str, fields: dict[str, Any] | None = None, headers: str = ""
) -> bytes:
    """A request; without fields it has no body. Each line of `headers` ends with CRLF."""
    sys.audit(REQUEST_EVENT, method, path)
    if fields is None:
        return f"{method} {path} HTTP/1.1\r\nHost: localhost\r\n{headers}\r\n".encode()
    body = to_json(fields)
    head = (
        f"{method} {path} HTTP/1.1\r\nHost: localhost\r\n{headers}"
        f"Content-Type: application/json\r\nContent-Length: {len(body)}\r\n\r\n"
    )
    return head.encode() + body


def document_in(reply: Reply) -> Any:
    """The document of an answer. An answer that is an error is raised."""
    status, body = reply
    if reply == _COUNTS:
        return {"counts": True}
    try:
        document = from_json(body)
    except ValueError:
        document = None if status >= 300 else body.decode(errors="replace")
    if status < 300:
        return document
    raise error_of(status, document)


@functools.lru_cache(maxsize=256)  # most responses of a node have one of a few heads
def parsed_head(head: bytes) -> tuple[int, int, bool]:
    """The status, the length of the body, and whether the connection closes after it."""
    length = _LENGTH.search(head + b"\r\n")
    return int(head[9:12]), int(length[1]) if length else 0, bool(_CLOSES(head))


def _needs_reconnection(remote: Remote | None, token: str, reply: Reply) -> bool:
    """Whether the token has been renewed, or a proxy has lost the node."""
    if remote is None:
        return False
    return is_proxy_failure(*reply) or (reply[0] == 401 and token != remote.token())


def _with_small_reads(transport: Any) -> asyncio.Transport:
    """asyncio allocates 256 KiB for each read, for which malloc may map and unmap memory."""
    with suppress(AttributeError):  # another event loop has buffers of its own
        transport.max_size = READ_BYTES
    return cast(asyncio.Transport, transport)


class Connection(asyncio.Protocol):
    """Asks one thing after another."""

    __slots__ = (
        "_answer",
        "_body",
        "_early",
        "_head",
        "_loop",
        "_lost",
        "_missing",
        "_token",
        "_transport",
        "deadline",
        "is_open",
        "may_wait_longer",
        "remote",
    )

    def __init__(self, loop: asyncio.AbstractEventLoop, lost: Callable[[Connection], None]) -> None:
        self._loop = loop
        self._lost = lost
        self._transport: asyncio.Transport | None = None
        self._answer: asyncio.Future[Reply] | None = None
        self._head = b""  # of a response that arrives in several parts
        self._body: list[bytes] = []
        self._missing = 0  # bytes of the body
        self._early: Reply | None = None  # a node with too many connections does not wait
        self.is_open = False
        self.remote: Remote | None = None
        self._token = ""  # of the latest request
        self.deadline = math.inf  # of the answer; whoever owns the connection looks at it
        self.may_wait_longer = False  # see long_paths.py

    def ask(self, request: bytes) -> asyncio.Future[Reply]:
        """Sends a request with one write. The answer fails with Broken when the connection ends.

        An empty request stands for one that direct.py has sent over this socket.
        """
        answer: asyncio.Future[Reply] = self._loop.create_future()
        if self._early is not None:
            answer.set_result(self._early)
        elif self._transport is None or not self.is_open:
            answer.set_exception(Unsent() if request else Broken())
        else:
            self._answer = answer
            if self.remote is not None:
                self._token = self.remote.token()
                request = self.remote.authorized(request, self._token)
            self._transport.write(memoryview(request))  # asyncio slices off what it has sent
        return answer

    def close(self) -> None:
        if self._transport is not None:
            self._transport.abort()

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        self._transport = _with_small_reads(transport)
        self.is_open = True

    def data_received(self, data: bytes) -> None:
        if self._body:
            self._body.append(data)
            self._missing -= len(data)
            if self._missing > 0:
                return
            head, body = self._head, b"".join(self._body)
            self._body.clear()
        else:
            head, found, body = (self._head + data).partition(b"\r\n\r\n")
            if not found:
                self._head = head
                return
        status, length, closes = parsed_head(head)
        if len(body) < length:
            self._head, self._body, self._missing = head, [body], length - len(body)
            return
        self._head = b""
        reply = status, body[:length]
        is_lost = _needs_reconnection(self.remote, self._token, reply)
        if closes or is_lost:
            self.is_open = False
            self.close()
        if is_lost:
            return
        answer, self._answer = self._answer, None
        if answer is None:
            self._early = reply
        elif not answer.done():
            answer.set_result(reply)

    def connection_lost(self, cause: Exception | None) -> None:
        self.is_open = False
        answer, self._answer = self._answer, None
        if answer is not None and not answer.done():
            # A full node closes idle connections. A Unix socket reports an error only if the other
            # end has closed without reading everything, so the request had no effect.
            is_unread = self.remote is None and isinstance(cause, ConnectionError)
            answer.set_exception(Unsent() if is_unread else Broken())
        self._lost(self)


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
        self._transport = _with_small_reads(transport)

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
            if _CHUNKED(head):
                self._chunks = Chunks()
                rest = self._chunks.decode(rest)
            self._status, self._length, _ = parsed_head(head)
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
        is_lost = _needs_reconnection(self.remote, self._token, (self._status, self._input))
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


def unreachable(path: str, cause: OSError) -> NodeUnreachable:
    return NodeUnreachable(
        f"no node is listening on {path}: {cause.strerror or cause}",
        "start the node, or select another with node=",
        code="E202",
    )


def timed_out(path: str, seconds: float) -> TimedOut:
    return TimedOut(
        f"the node at {path} did not answer within {seconds:g} s",
        "raise connect(timeout=), and check that its process is not paused",
        code="E203",
        changed="unknown",
    )
