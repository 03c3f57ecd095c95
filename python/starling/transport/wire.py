"""HTTP/1.1 over a Unix socket or TLS: one connection that is kept.

    Connection   idle ──ask──> waiting ──answer──> idle | lost

Nothing here knows what a request means. A connection belongs to one event loop.
"""

from __future__ import annotations

import asyncio
import functools
import math
import re
import sys
from collections.abc import Callable
from contextlib import suppress
from typing import Any, Protocol, TypeAlias, cast
from urllib.parse import quote

from ..codec.values import from_json, to_json, without_halves
from ..durations import Duration, in_seconds
from ..errors import Invalid, error_of
from ..named_errors import NodeUnreachable, TimedOut
from .proxies import Chunks, is_proxy_failure

Reply: TypeAlias = tuple[int, bytes]  # HTTP status and body

IN_CHUNKS, UNTIL_CLOSED = -1, -2  # in place of the length of a body
READ_BYTES = 64 * 1024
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
    """The status, the length of the body, and whether the connection closes after it.

    A proxy may send no length, and then this returns IN_CHUNKS or UNTIL_CLOSED for it.
    """
    status, closes = int(head[9:12]), bool(_CLOSES(head))
    if status in (204, 304):
        return status, 0, closes
    if _CHUNKED(head):
        return status, IN_CHUNKS, closes
    length = _LENGTH.search(head + b"\r\n")
    return (status, int(length[1]), closes) if length else (status, UNTIL_CLOSED, True)


def needs_reconnection(remote: Remote | None, token: str, reply: Reply) -> bool:
    """Whether the token has been renewed, or a proxy has lost the node."""
    if remote is None:
        return False
    return is_proxy_failure(*reply) or (reply[0] == 401 and token != remote.token())


def with_small_reads(transport: Any) -> asyncio.Transport:
    """asyncio allocates 256 KiB for each read, for which malloc may map and unmap memory."""
    with suppress(AttributeError):  # another event loop has buffers of its own
        transport.max_size = READ_BYTES
    return cast(asyncio.Transport, transport)


class Connection(asyncio.Protocol):
    """Asks one thing after another."""

    __slots__ = (
        "_answer",
        "_body",
        "_chunks",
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
        self._missing: float = 0  # bytes of the body
        self._chunks: Chunks | None = None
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
        self._transport = with_small_reads(transport)
        self.is_open = True

    def data_received(self, data: bytes) -> None:
        if not self._body:
            head, found, data = (self._head + data).partition(b"\r\n\r\n")
            if not found:
                self._head = head
                return
            status, length, closes = parsed_head(head)
            if 0 <= length <= len(data):
                self._head = b""
                self._deliver((status, data[:length]), closes)
                return
            self._head, self._missing = head, length if length >= 0 else math.inf
            self._chunks = Chunks() if length == IN_CHUNKS else None
        self._body.append(data if self._chunks is None else self._chunks.decode(data))
        self._missing -= len(data)
        if self._missing <= 0 or (self._chunks is not None and self._chunks.has_ended):
            self._deliver_parts()

    def eof_received(self) -> None:
        if self._body and parsed_head(self._head)[1] == UNTIL_CLOSED:
            self._deliver_parts()

    def _deliver_parts(self) -> None:
        (status, _, closes), body = parsed_head(self._head), b"".join(self._body)
        self._head = b""
        self._body.clear()
        self._deliver((status, body), closes)

    def _deliver(self, reply: Reply, closes: bool) -> None:
        is_lost = needs_reconnection(self.remote, self._token, reply)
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
