"""Lets the caller of a blocking client send a request itself, which saves two thread switches.

    begins in the caller's thread ──a prompt, final response──> returns there
        └── anything else ──to_loop()──> the same coroutine goes on in the event loop

The event loop takes over the connection of a request that was sent. So timeouts, retries and lost
responses are handled only in local_node.py. Any thread may use this module.
"""

from __future__ import annotations

import asyncio
import http.client
import select
import socket
import threading
import time
import types
from collections.abc import Generator
from contextlib import suppress
from typing import Any

from ..errors import Error
from . import forks
from .wire import (
    READ_BYTES,
    Connection,
    Reply,
    document_in,
    parsed_head,
    request_bytes,
    unreachable,
)

SOCKETS_MAX = 8  # further threads use the connections of the event loop
REQUEST_MAX = 8 * 1024  # bytes; they fit into the buffer of an idle socket
PATIENCE = 0.1  # seconds until the event loop takes over
BLOCKING_PAUSE = 0.05


class Sent:
    """A request that the node may have read, with the beginning of its response."""

    def __init__(self, connection: socket.socket, received: bytes) -> None:
        self._socket: socket.socket | None = connection
        self._received = received

    async def pass_to(self, connection: Connection) -> Connection:
        """Gives the socket to a new connection of the running event loop."""
        own, self._socket = self._socket, None
        connection.data_received(self._received)
        await asyncio.get_running_loop().create_unix_connection(lambda: connection, sock=own)
        return connection

    def drop(self) -> None:
        """Closes the socket, unless it was passed on."""
        if self._socket is not None:
            self._socket.close()


class _Caller(threading.local):
    is_direct = False  # this thread runs a call of the node outside the event loop


@types.coroutine
def to_loop(if_closed: Error | None) -> Generator[Error | None, None, None]:
    """Makes LoopThread.run_here() pass the rest of the call to the event loop."""
    yield if_closed


class Direct:
    """The connections of the callers' threads to a local node."""

    def __init__(self, path: str) -> None:
        self.caller = _Caller()
        self._path = path
        self._is_closed = False
        # A thread takes an item and puts one back, each atomically. The last used one comes last.
        self._free: list[socket.socket | None] = [None] * SOCKETS_MAX

    def ask(self, request: bytes) -> Reply | Sent | None:
        """Returns a response that needs no retry, or None if the node has not read the request."""
        if len(request) > REQUEST_MAX:
            return None
        try:
            connection = self._free.pop()
        except IndexError:
            return None
        outcome = None
        try:
            if connection is None or _has_ended(connection):
                connection = self._connect()
            if connection is not None:
                connection.sendall(request)
                outcome = _response_at(connection)
        except ConnectionError:
            pass  # as in Connection.connection_lost(), the request had no effect
        finally:
            if outcome is None and connection is not None:
                connection.close()
            if outcome is None or isinstance(outcome, Sent):
                self._free.insert(0, None)
            else:
                self._free.append(connection)
        if self._is_closed:
            self.close()
        return outcome

    def _connect(self) -> socket.socket | None:
        try:
            connection = forks.connect(self._path)
        except OSError:
            return None  # the event loop waits for the node, or reports the error
        connection.settimeout(PATIENCE)
        return connection

    def close(self) -> None:
        """A connection that is in use is closed when its call ends."""
        self._is_closed = True
        with suppress(IndexError):
            while True:
                if connection := self._free.pop():
                    connection.close()


def _has_ended(idle: socket.socket) -> bool:
    """Closes a connection that the other end has closed since its last response."""
    poll = select.poll()
    poll.register(idle, select.POLLIN)
    if has_ended := bool(poll.poll(0)):
        idle.close()
    return has_ended


def _response_at(connection: socket.socket) -> Reply | Sent:
    """Raises ConnectionError if the node has closed the connection without reading the request."""
    parts: list[bytes] = []
    try:
        parts.append(connection.recv(READ_BYTES))
        head, found, body = parts[0].partition(b"\r\n\r\n")
        status, length, closes = parsed_head(head) if found else (0, 0, True)
        if status < 500 and not closes:  # each error that a call retries has a status from 500
            missing, until = length - len(body), time.monotonic() + PATIENCE
            while missing > 0 and parts[-1] and time.monotonic() < until:
                parts.append(connection.recv(READ_BYTES))
                missing -= len(parts[-1])
            if missing == 0:
                return status, b"".join((body, *parts[1:]))
    except TimeoutError as error:
        if error.args != ("timed out",):  # a signal handler has raised it
            raise
    return Sent(connection, b"".join(parts))


def get_once(node: str, path: str, timeout: float) -> Any:
    """A GET over a connection of its own, for callers that have no event loop to go on in."""
    end = time.monotonic() + timeout
    while True:
        try:
            with socket.socket(socket.AF_UNIX) as connection:
                connection.settimeout(timeout)
                connection.connect(node)
                connection.sendall(request_bytes("GET", path))
                answer = http.client.HTTPResponse(connection)
                answer.begin()
                return document_in((answer.status, answer.read()))
        except (OSError, http.client.HTTPException) as cause:
            if time.monotonic() + BLOCKING_PAUSE > end:
                why = cause if isinstance(cause, OSError) else OSError(str(cause))
                raise unreachable(node, why) from None
        time.sleep(BLOCKING_PAUSE)
