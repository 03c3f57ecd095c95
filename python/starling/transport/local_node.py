"""The local node as this package sees it: requests over connections that are kept, and streams.

    call ──free or new connection──> answer
      ^──── the node is gone: wait for it, then ask again if that is safe

A request is repeated when its answer got lost only if that cannot do a thing twice. Otherwise the
error says that it may have happened. Not thread safe: a call from another event loop, or from a
forked child, is refused before anything is sent. Only direct.py begins calls in other threads.
"""

from __future__ import annotations

import asyncio
import logging
import math
from collections import deque
from collections.abc import AsyncGenerator, Callable
from contextlib import suppress
from typing import Any, TypeVar

from ..client import act_scopes
from ..errors import Error, Invalid, Overloaded, error_of
from ..named_errors import (
    CommitStalled,
    ConnectionLost,
    DiskStalled,
    NodeUnreachable,
    NotReady,
    TooManyConnections,
)
from ..steps import step_ids
from ..tracing import Trace, current_trace
from . import forks, long_paths
from .backoff import Backoff
from .direct import Direct, Sent, get_once, to_loop
from .event_stream import Event, EventStream, unless_refused
from .spare_streams import SpareStreams
from .wire import (
    Broken,
    Connection,
    Reply,
    Unsent,
    document_in,
    request_bytes,
    timed_out,
    unreachable,
)

log = logging.getLogger("starling")

Dialled = TypeVar("Dialled", bound=Connection | EventStream)

CONNECTIONS_MAX = 64  # for short requests; the node has 256 for all programs
IDLE_SECONDS = 20.0  # the node closes a connection that is idle for 60 s
FIRST_PAUSE = 0.01  # between two looks for a node that is gone; it doubles up to LAST_PAUSE
LAST_PAUSE = 0.25
LOOK = 0.1  # between two looks at deadlines
GRACE = 0.5  # more than the node takes for a call that has this timeout


class LocalNode:
    is_remote = False
    model_scope = ""  # the scope of the acts that a model has begun with tools
    moves = 0  # from one node to another, which only a remote client makes

    def __init__(self, path: str, timeout: float, parent: LocalNode | None = None) -> None:
        """`parent` is the object that a forked child inherited. The child needs no loop yet."""
        self.path = path
        self.timeout = timeout
        self.number = act_scopes.next_number()
        self.is_down = False  # the last attempt to connect failed
        self.direct = Direct(path)
        self._generation = forks.generation()
        self._parent = parent  # kept, so that the child never finalizes the parent's transports
        self._bind(parent._loop if parent else asyncio.get_running_loop())
        self._is_bound = parent is None
        self.is_closed: bool = parent is not None and parent.is_closed

    def _bind(self, loop: asyncio.AbstractEventLoop) -> None:
        self._loop: asyncio.AbstractEventLoop = loop
        self._is_bound = True
        self._idle: list[tuple[Connection, float]] = []  # each with the time of its last use
        self._line: deque[asyncio.Future[None]] = deque()  # for one of CONNECTIONS_MAX
        self._busy = 0
        self._connections: set[Connection] = set()
        self._streams: set[EventStream] = set()
        self.spare_streams = SpareStreams(loop, IDLE_SECONDS)
        self._looks: asyncio.TimerHandle | None = None  # the next look at deadlines
        self._unrecorded: deque[Trace] = deque()  # any thread may append
        self._recorder: asyncio.Task[None] | None = None

    @property
    def address(self) -> str:
        """The node that is in use, for messages."""
        return self.path

    def for_child(self) -> LocalNode:
        """Returns the object that a forked child uses instead of this one."""
        return LocalNode(self.path, self.timeout, self)

    @property
    def is_inherited(self) -> bool:
        """Whether this process is a forked child of the one that made this object."""
        return self._generation != forks.generation()

    def check_caller(self) -> None:
        """Raises Invalid unless the caller runs in the process and loop of these connections."""
        if self._generation != forks.generation():
            raise forks.inherited()
        loop = asyncio.get_running_loop()
        if loop is self._loop:
            return
        if self._parent is None or (self._is_bound and not self._loop.is_closed()):
            raise Invalid(
                "this mesh was connected in another event loop; nothing was sent",
                "in a thread, use starling.connect_sync(), or pass the call to the mesh's loop "
                "with asyncio.run_coroutine_threadsafe()",
            )
        self._bind(loop)  # a pool's child calls asyncio.run() once for each job

    async def meet(self, patience: float) -> None:
        """Sees that a node is there, or comes within its `patience`."""
        timeout, self.timeout = self.timeout, patience
        try:
            await self.call("GET", "/v1/status", waits=timeout)
        finally:
            self.timeout = timeout

    async def call(
        self,
        method: str,
        path: str,
        fields: dict[str, Any] | None = None,
        *,
        safe: bool = False,
        waits: float = 0.0,
    ) -> Any:
        """The document that the node answers with, or its error.

        `safe`: repeating the request does nothing twice. `waits`: for so many seconds the node may
        have no answer yet; such a request has a connection besides CONNECTIONS_MAX.
        Once a response was lost, no error of the call says that nothing changed.
        """
        if not (is_direct := self.direct.caller.is_direct):
            self.check_caller()
        trace, begun = current_trace(), None
        request = request_bytes(method, path, fields, _headers_of(trace, self))
        is_recorded = trace is None or trace._is_recorded
        if is_direct and is_recorded and not (self.is_down or step_ids.execution().before_request):
            if not isinstance(outcome := self.direct.ask(request), Sent | None):
                return document_in(outcome)
            begun = outcome
        if isinstance(fields, dict) and "timeout_ms" in fields:
            waits = max(waits, self.longer_wait(fields["timeout_ms"]))
        losses: list[ConnectionLost] = []
        try:
            if is_direct:
                await to_loop(self._lost(request) if begun else None)
                self.check_caller()
            if not is_recorded:
                await self._record(trace)
            return await self._repeat(request, safe or method == "GET", waits, losses, begun)
        except Error as error:
            if not losses or method == "GET" or error.changed != "no":
                raise
            if isinstance(error, NodeUnreachable | Overloaded):
                raise losses[-1] from error  # these classes mean that nothing happened
            error.may_have_changed()
            raise
        finally:
            if begun is not None:
                begun.drop()

    def longer_wait(self, timeout_ms: object) -> float:
        """The `waits` of a request whose own timeout exceeds the client's, and 0 for others."""
        if isinstance(timeout_ms, int) and timeout_ms > 1000 * self.timeout + 1:
            return timeout_ms / 1000
        return 0.0

    def record_soon(self, step: Trace) -> None:
        """Records the step in the background. Any thread may call this."""
        if self.is_closed or self.is_inherited or not self._is_bound:
            return
        self._unrecorded.append(step)
        with suppress(RuntimeError):  # the loop was closed
            self._loop.call_soon_threadsafe(self._start_recorder)

    def _start_recorder(self) -> None:
        if self._unrecorded and (self._recorder is None or self._recorder.done()):
            self._recorder = self._loop.create_task(self._record_all())

    async def _record_all(self) -> None:
        while self._unrecorded:
            step = self._unrecorded.popleft()
            try:
                await self._record(step)
            except Error as error:
                log.warning("the step %r is not recorded: %s", step.reason, error.message)

    async def finish_recording(self) -> None:
        """Waits for the steps of record_soon(), for at most the timeout of one call."""
        self._start_recorder()
        if self._recorder is not None and not self._recorder.done():
            with suppress(TimeoutError):
                await asyncio.wait_for(self._recorder, self.timeout)

    async def _record(self, step: Trace | None) -> None:
        """Records the steps of the enclosing `trace` blocks. A repetition is harmless."""
        if step is None or step._is_recorded:
            return
        step._is_recorded = True
        try:
            await self._record(step._cause)
            request = request_bytes("POST", "/v1/traces", step._step_fields())
            await self._repeat(request, True, 0.0, [])
        except Invalid as refusal:  # by a token's rights
            log.debug("the step %r is not recorded: %s", step.reason, refusal)
        except BaseException:
            step._is_recorded = False
            raise

    async def _repeat(
        self,
        request: bytes,
        safe: bool,
        waits: float,
        losses: list[ConnectionLost],
        begun: Sent | None = None,
    ) -> Any:
        """Sends the request until it gets a response. Each lost response is added to `losses`."""
        began = sent = self._loop.time()
        backoff: Backoff | None = None
        while True:
            try:
                return document_in(await self._exchange(request, waits, sent, begun))
            except Broken as broken:
                lost = self._lost(request)
                error: Error = lost
                if not isinstance(broken, Unsent):
                    losses.append(lost)
                    if not safe:
                        raise lost from None
                    if reply := await self._ask_first_node(request, broken, lost, waits):
                        return document_in(reply)
                has_waited = waits and self._loop.time() - sent > GRACE
                if has_waited or self._loop.time() - began > self.timeout:
                    began = self._loop.time()  # it had been there for long
                    backoff = None
            except (NodeUnreachable, NotReady, TooManyConnections) as nothing_happened:
                error = nothing_happened
            except (DiskStalled, CommitStalled) as stalled:
                error, was_seen = stalled, isinstance(stalled, CommitStalled)
                if (was_seen and not safe) or not self._may_move(request, was_seen):
                    raise
                if was_seen:
                    losses.append(self._lost(request))
            backoff = backoff or Backoff(FIRST_PAUSE, LAST_PAUSE)
            if self.is_closed or self._loop.time() - began + backoff.pause > self.timeout:
                raise error
            await asyncio.sleep(backoff.take())
            sent, begun = self._loop.time(), None

    async def _ask_first_node(
        self, request: bytes, broken: Broken, lost: ConnectionLost, waits: float
    ) -> Reply | None:
        """Returns None if the node in use may get the request again, as a local one always may."""
        return None

    def _may_move(self, request: bytes, was_seen: bool) -> bool:
        """Whether another node can take a request that a stalled node may have seen."""
        return False

    def _lost(self, request: bytes) -> ConnectionLost:
        method, path = (word.decode() for word in request.split(b" ", 2)[:2])
        return ConnectionLost(
            f"the node at {self.address} closed the connection before it answered {method} {path}",
            "it may have happened; check before you repeat it",
            code="E215",
            changed="unknown",
        )

    async def _await_turn(self) -> None:
        while self._busy >= CONNECTIONS_MAX:
            turn = self._loop.create_future()
            self._line.append(turn)
            try:
                await turn
            except asyncio.CancelledError:
                if turn.done() and not turn.cancelled():
                    self._next_in_line()
                raise

    def _next_in_line(self) -> None:
        while self._line:
            turn = self._line.popleft()
            if not turn.done():
                turn.set_result(None)
                return

    async def _exchange(
        self, request: bytes, waits: float, now: float, begun: Sent | None
    ) -> Reply:
        """Unless the request `waits`, one of CONNECTIONS_MAX connections carries it."""
        is_pooled, seconds, connection = not waits, waits or self.timeout, None
        if before_request := step_ids.execution().before_request:
            await before_request()
            now, seconds = self._loop.time(), seconds + step_ids.HELD_SECONDS
        if is_pooled and self._busy >= CONNECTIONS_MAX:
            await self._await_turn()
            now = self._loop.time()
        self._busy += is_pooled
        try:
            if begun is not None:
                connection, request = await self._adopt(begun), b""
            elif (connection := self._free_connection(now)) is None:
                connection, now = await self._connect(), self._loop.time()
            connection.deadline = now + seconds + GRACE
            connection.may_wait_longer = is_pooled and self.timeout == long_paths.DEFAULT_TIMEOUT
            if self._looks is None and seconds < math.inf:
                self._look_at_deadlines()
            reply = await connection.ask(request)
        except Broken as broken:
            if connection is not None and self._loop.time() >= connection.deadline:
                raise timed_out(self.address, seconds) from None
            broken.remote = connection.remote if connection else None
            raise
        except BaseException:
            if connection is not None:
                connection.close()  # its answer is still to come
            raise
        finally:
            self._busy -= is_pooled
            if is_pooled and self._line:
                self._next_in_line()
        connection.deadline = math.inf
        if connection.is_open and begun is None:
            self._idle.append((connection, now if is_pooled else self._loop.time()))
        else:
            connection.close()  # adopted ones would pile up, as their threads make new ones
        return reply

    def _look_at_deadlines(self) -> None:
        """Ends connections that are late. One timer for all: most requests never need theirs."""
        now, first = self._loop.time(), math.inf
        for connection in list(self._connections):
            if connection.deadline <= now:
                connection.close()
            elif connection.may_wait_longer and connection.deadline - now < long_paths.ASKED_AHEAD:
                long_paths.extend_soon(connection, self._connect)
            first = min(first, connection.deadline)
        self._looks = (
            self._loop.call_later(LOOK, self._look_at_deadlines) if first < math.inf else None
        )

    def _free_connection(self, now: float) -> Connection | None:
        """The one that was used last; the others fall idle and are closed in time."""
        while self._idle and now - self._idle[0][1] > IDLE_SECONDS:
            self._idle.pop(0)[0].close()
        while self._idle:
            connection, _ = self._idle.pop()
            if connection.is_open:
                return connection
        return None

    async def _connect(self) -> Connection:
        if self.is_closed:
            raise self.closed()
        try:
            connection = await self._dial(lambda: Connection(self._loop, self._connections.discard))
        except NodeUnreachable:
            self.is_down = True
            raise
        self.is_down = False
        if connection.is_open:
            self._connections.add(connection)
        if self.is_closed:  # close() has missed it, and would wait for it without end
            connection.close()
            raise self.closed()
        return connection

    async def _adopt(self, begun: Sent) -> Connection:
        connection = await begun.pass_to(Connection(self._loop, self._connections.discard))
        if connection.is_open:
            self._connections.add(connection)
        if self.is_closed:
            connection.close()
        return connection

    async def _dial(self, protocol: Callable[[], Dialled]) -> Dialled:
        try:
            _, made = await self._loop.create_unix_connection(
                protocol, sock=forks.connect(self.path)
            )
        except OSError as cause:
            raise unreachable(self.path, cause) from None
        return made

    def get_blocking(self, path: str) -> Any:
        """A GET without an event loop. Waits for a node that restarts."""
        return get_once(self.path, path, self.timeout)

    async def events(
        self,
        path: str | Callable[[], str],
        on_lost: Callable[[], None] = lambda: None,
        fields: dict[str, Any] | None = None,
    ) -> AsyncGenerator[Event, None]:
        """Every event of a stream, for ever: when the node restarts it is opened again.

        Each time it begins with the event "opened". Ends with the node's refusal. A function is
        asked for the path each time.
        """
        backoff, was_told = Backoff(FIRST_PAUSE, LAST_PAUSE), False
        is_stalled = False  # such a node opens the stream before it refuses it
        while True:
            try:
                stream = await self.open_stream(path if isinstance(path, str) else path(), fields)
                try:
                    while True:
                        name, document = event = unless_refused(await stream.next())
                        yield event
                        if name == "error" and document["name"] == "disk_stalled":
                            raise error_of(503, document)
                        if name != "opened" or not is_stalled:
                            backoff.reset()
                            was_told = is_stalled = False
                finally:
                    stream.close()
            except (Broken, DiskStalled, NodeUnreachable, NotReady, TooManyConnections) as gone:
                is_stalled = isinstance(gone, DiskStalled)
                on_lost()
                if self.is_closed:
                    raise self.closed() from None
                if backoff.pause == LAST_PAUSE and not was_told:
                    why = gone.message if isinstance(gone, Error) else "it closed the stream"
                    log.warning("waiting for the node: %s", why)
                    was_told = True
            await asyncio.sleep(backoff.take())

    async def open_stream(
        self,
        path: str,
        fields: dict[str, Any] | None = None,
        trace: Trace | None = None,
        is_of_lock: bool = False,
    ) -> EventStream:
        """Opens a stream, with a POST if there are `fields`.

        The caller closes it, or ends that of a lock through `spare_streams`.
        """
        self.check_caller()
        method = "GET" if fields is None else "POST"
        request = request_bytes(method, path, fields, _headers_of(trace, self))
        if self.is_closed:
            raise self.closed()
        await self._record(trace)
        stream = self.spare_streams.take() if is_of_lock else None
        stream = stream or await self._dial(lambda: EventStream(self._loop, self._streams.discard))
        self._streams.add(stream)
        if self.is_closed:
            stream.close()
            raise self.closed()
        stream.open(request, is_of_lock and self.is_remote)
        return stream

    def closed(self) -> NodeUnreachable:
        return NodeUnreachable("this connection to the mesh was closed", "connect again")

    async def close(self) -> None:
        """Ends every connection; calls that wait end with an error."""
        self.is_closed = True
        self.direct.close()
        if self._looks is not None:
            self._looks.cancel()
        for connection in list(self._connections):
            connection.close()
        for stream in list(self._streams):
            stream.close()
        self._idle.clear()
        while self._connections or self._streams:
            await asyncio.sleep(0)  # until the loop has closed their sockets


def _headers_of(trace: Trace | None, node: LocalNode) -> str:
    cause = f"traceparent: {trace._traceparent}\r\n" if trace and trace._traceparent else ""
    return cause + step_ids.header() + act_scopes.header(node.number, node.model_scope)
