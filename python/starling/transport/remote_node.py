"""A node on another machine, which is replaced by the next one when it is gone.

All connections belong to one session (remote_session.py). When it ends they are closed, so the
rest of the package sees what it sees when a local node restarts.
"""

from __future__ import annotations

import asyncio
import http.client
import re
import threading
import weakref
from collections.abc import Callable
from concurrent.futures import Future
from contextlib import closing, suppress
from dataclasses import replace
from typing import Any

from ..errors import Error
from ..named_errors import ConnectionLost, NodeUnreachable, ServerUntrusted
from . import forks
from .backoff import Backoff
from .connection_string import ConnectionString
from .event_stream import EventStream
from .local_node import FIRST_PAUSE, LAST_PAUSE, Dialled, LocalNode, log
from .remote_session import RemoteSession, begin_session
from .timeouts import time_limit
from .wire import Broken, Connection, Reply, unreachable

_KEY_WRITE = re.compile(rb"(?!GET )\w+ /v1/state").match


class RemoteNode(LocalNode):
    is_remote = True

    def __init__(
        self, url: ConnectionString, timeout: float, parent: RemoteNode | None = None
    ) -> None:
        super().__init__(parent.path if parent else ",".join(url.addresses), timeout, parent)
        self._url = url
        self._last: RemoteSession | None = None
        self._chosen: Future[RemoteSession | Exception] | None = None
        self._closed: Future[None] = Future()  # the socket of the latest session
        self._dials: dict[asyncio.Timeout, RemoteSession] = {}

    @property
    def address(self) -> str:
        return self._last.address if self._last else self.path

    def for_child(self) -> RemoteNode:
        """The child tries its parent's node first, which has the parent's writes."""
        url = self._known()
        addresses = sorted(url.addresses, key=lambda each: each != self.address)
        return RemoteNode(replace(url, addresses=tuple(addresses)), self.timeout, self)

    async def _ask_first_node(
        self, request: bytes, broken: Broken, lost: ConnectionLost, waits: float
    ) -> Reply | None:
        """Only a node that has received a write recognizes its id, so two could both apply it.

        A node that leaves sends its writes before it announces that. One that crashed may have
        kept them to itself, so it gets the request when it is back.
        """
        first = broken.remote
        if not _KEY_WRITE(request) or not isinstance(first, RemoteSession):
            return None
        until = self._loop.time() + self.timeout
        backoff = Backoff(FIRST_PAUSE, LAST_PAUSE)
        while not self.is_closed and self._loop.time() < until:
            if await self._has_left(first.node):
                return None
            if reply := await asyncio.to_thread(first.ask_again, request, waits or self.timeout):
                return reply
            await asyncio.sleep(backoff.take())
        raise lost from None

    def _may_move(self, request: bytes, was_seen: bool) -> bool:
        """The next heartbeat ends the session with the stalled node."""
        return len(self._known().addresses) > 1 and not (was_seen and _KEY_WRITE(request))

    async def _has_left(self, node: str) -> bool:
        try:
            listed = await self.call("GET", "/v1/endpoints?max=1000")
        except Error:
            return False
        return any(each["node"] == node and each["state"] == "left" for each in listed["items"])

    def get_blocking(self, path: str) -> Any:
        with closing(begin_session(self._known())) as session:
            try:
                return session.get(path)
            except (OSError, http.client.HTTPException) as cause:
                raise unreachable(session.address, OSError(str(cause))) from None

    async def close(self) -> None:
        self.is_closed = True
        session = self._chosen.result() if self._chosen and self._chosen.done() else None
        if isinstance(session, RemoteSession):
            session.end()
            self._drop(session)
            await asyncio.wrap_future(self._closed)
        await super().close()

    def _known(self) -> ConnectionString:
        endpoints = self._last.endpoints if self._last else []
        self._url = self._url.renewed(endpoints)
        return self._url.with_endpoints(endpoints)

    async def _dial(self, protocol: Callable[[], Dialled]) -> Dialled:
        session = await self._session()
        try:
            async with time_limit(self._url.term) as limit:
                self._dials[limit] = session
                try:
                    return await self._dial_to(session, protocol)
                except ServerUntrusted:  # the node may have renewed its key
                    await asyncio.wrap_future(session.fetch_pin())
                    return await self._dial_to(session, protocol)
                finally:
                    del self._dials[limit]
        except (OSError, ServerUntrusted) as cause:
            if not isinstance(cause, TimeoutError | ConnectionResetError):
                session.end()  # otherwise the heartbeats decide
            why = str(getattr(cause, "message", cause)) or "no response in time"
            raise NodeUnreachable(
                f"the node at {session.address} is not reachable: {why}", "retry later", code="E202"
            ) from None

    async def _dial_to(self, session: RemoteSession, protocol: Callable[[], Dialled]) -> Dialled:
        plain = forks.new_socket(session.family)
        try:
            plain.setblocking(False)
            await self._loop.sock_connect(plain, session.peer)
        except BaseException:
            plain.close()
            raise
        transport, made = await self._loop.create_connection(
            protocol, sock=plain, ssl=session.context, server_hostname=session.host
        )
        try:
            secured = transport.get_extra_info("ssl_object")
            if secured is None or session.has_ended or self.is_closed:
                raise ConnectionResetError("the session has ended")
            session.check_certificate(secured.getpeercert(binary_form=True))
        except BaseException:
            transport.abort()
            raise
        made.remote = session
        return made

    async def _session(self) -> RemoteSession:
        if self._chosen is None or (self._chosen.done() and not _is_open(self._chosen.result())):
            self._chosen, self._closed = Future(), Future()
            self._chosen.set_running_or_notify_cancel()  # a waiting call cannot cancel it
            self._closed.set_running_or_notify_cancel()
            threading.Thread(
                target=_run_session,
                args=(weakref.ref(self), self._known(), self._chosen, self._closed),
                name="starling heartbeat",
                daemon=True,
            ).start()
        chosen = self._chosen
        outcome = chosen.result() if chosen.done() else await asyncio.wrap_future(chosen)
        if isinstance(outcome, Exception):
            raise outcome.with_traceback(None)
        return outcome

    def _on_chosen(self, session: RemoteSession) -> None:
        """Runs in the session's thread, before any call can use the session."""
        before, self._last = self._last, session
        session.slowness = before.next_slowness if before else 1
        if before is not None and before.node != session.node:
            self.moves += 1
            log.warning("moved from the node at %s to %s", before.address, session.address)

    def _drop(self, session: RemoteSession) -> None:
        self._idle = [each for each in self._idle if each[0].remote is not session]
        opened: list[Connection | EventStream] = [*self._connections, *self._streams]
        for each in opened:
            if each.remote is session:
                each.close()
        for limit, dialled in self._dials.items():
            if dialled is session and not limit.expired():
                limit.reschedule(self._loop.time())


def _is_open(outcome: RemoteSession | Exception) -> bool:
    return isinstance(outcome, RemoteSession) and not outcome.has_ended


def _run_session(
    owner: weakref.ref[RemoteNode],
    url: ConnectionString,
    chosen: Future[RemoteSession | Exception],
    closed: Future[None],
) -> None:
    """The thread holds its node weakly, so a client that is dropped ends its session."""

    def with_node(action: Callable[[RemoteNode], Any]) -> Any:
        node = owner()
        return None if node is None or node.is_closed else action(node)

    try:
        session = begin_session(url, with_node(lambda node: node._last and node.address) or "")
    except Exception as error:
        closed.set_result(None)
        chosen.set_result(error)
        return
    try:
        with_node(lambda node: node._on_chosen(session))
        chosen.set_result(session)
        if with_node(bool):
            session.keep_alive(lambda: bool(with_node(bool)))
    finally:
        session.close()
        closed.set_result(None)
        with suppress(RuntimeError):  # the event loop is closed
            with_node(lambda node: node._loop.call_soon_threadsafe(node._drop, session))
