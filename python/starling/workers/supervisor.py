"""The life cycle of a client's handlers: registration, removal, run(), signals and failure.

    SIGTERM ──> drain: no new work ──all done, grace period over, or a second signal──> stop
    Ctrl-C ──> run() returns; close() stops the handlers
    a handler cannot serve any more ──> drain ──> run() raises

A process that waits in run() exits if a handler has no slot left, because only that ends the stuck
code. Any other process belongs to an application, and is never ended.
"""

from __future__ import annotations

import asyncio
import functools
import signal
import sys
import threading
from collections.abc import Callable, Hashable, Iterator
from contextlib import contextmanager
from typing import Any, NamedTuple

from ..errors import NotFound
from ..transport import forks
from ..transport.local_node import log
from ..transport.session import Session
from .handlers import name_of
from .runs import current_run, exit_now
from .serving import Serving
from .sigterm import SigtermCopies

LOOK = 0.02  # seconds between two checks whether a drain is complete
CLEANUP = 2.0  # seconds that a cancelled coroutine gets after a drain
EXIT_WITHIN = 5.0  # seconds that a program with stuck code gets to exit by itself

_replaced: dict[int, Any] = {}  # the signal handlers from before run()


def _restore_signals() -> None:
    while _replaced:
        number, handler = _replaced.popitem()
        signal.signal(number, signal.SIG_DFL if handler is None else handler)


forks.on_fork(after_in_child=_restore_signals)  # SIGTERM must end a pool's child as usual

_listeners: list[Callable[[int], None]] = []  # one for each mesh whose run() waits


@contextmanager
def stop_signals(listener: Callable[[int], None]) -> Iterator[None]:
    """Passes SIGINT and SIGTERM to `listener`. Python allows this only in the main thread.

    loop.add_signal_handler() is not used: a forked child would share its wakeup descriptor, and
    the child's signals would stop the parent.
    """
    if threading.current_thread() is not threading.main_thread():
        yield
        return
    seen = 0
    copies = SigtermCopies()

    def on_signal(number: int, _: object) -> None:
        nonlocal seen
        if copies.is_copy(number):
            return
        seen += 1
        if seen > 2:  # a handler blocks the event loop, which has not heard the others
            exit_now(128 + number)
        for each in _listeners:
            each(number)

    if not _replaced:
        _listeners.clear()
        for number in (signal.SIGINT, signal.SIGTERM):
            _replaced[number] = signal.signal(number, on_signal)
    _listeners.append(listener)
    try:
        yield
    finally:
        _listeners.remove(listener)
        if not _listeners:
            _restore_signals()


def _exit_after(seconds: float) -> None:
    """asyncio.run() would wait for ever for a coroutine that ignores its cancellation."""
    if hasattr(sys, "ps1") or "ipykernel" in sys.modules:
        return  # an interactive session is not a worker, and nothing would restart it

    def end() -> None:
        log.critical("exiting, because a handler does not stop")
        exit_now(1)

    timer = threading.Timer(seconds, end)
    timer.daemon = True
    timer.start()


class Registration(NamedTuple):
    """A handler as the program defined it."""

    role: tuple[Hashable, ...]  # such as ("skill", "price"); a replacement has the same role
    function: Callable[..., Any]
    make: Callable[[], Serving]
    accepts: object = None  # the shape of a message handler's data, if it is typed
    replaced: tuple[Registration, ...] = ()  # they serve again if the node refuses this one


class Supervisor(Session):
    """Starts, drains and stops the handlers of a client."""

    def __init__(self, agent: str) -> None:
        super().__init__(agent)
        self._handlers: dict[Serving, Registration] = {}
        self._inherited: list[Registration] = []  # registered before a fork
        self._retired: dict[Serving, asyncio.Task[None]] = {}  # with the task that closes each
        self._farewells: set[asyncio.Task[None]] = set()  # drain requests of retired handlers
        self._signals: list[int] = []
        self._failure: Exception | None = None
        self._wakers: set[asyncio.Event] = set()  # one for each run() that waits
        self._ending: asyncio.Task[None] | None = None
        self._owners = 0  # calls of run() that may end the process

    def _after_fork(self) -> None:
        super()._after_fork()
        self._inherited += self._handlers.values()
        self._handlers, self._signals, self._wakers = {}, [], set()
        self._retired, self._farewells = {}, set()
        self._owners = self._watchers = 0

    def _begin(self, new: Registration, replace: bool = False) -> None:
        self._node.check_caller()
        handler = new.make()
        if replace:
            self._inherited = [each for each in self._inherited if each.role != new.role]
            earlier = [each for each, known in self._handlers.items() if known.role == new.role]
            working = (known for each in earlier for known in self._fallbacks_of(each))
            new = new._replace(replaced=tuple(working))
            kept = next((each for each in earlier if each.adopt(handler)), None)
            for each in earlier:
                if each is not kept:
                    self._retire(each)
            if kept is not None:
                self._handlers[kept] = new
                return
        self._handlers[handler] = new
        handler.start(functools.partial(self._on_failure_of, handler), after=list(self._farewells))

    def _fallbacks_of(self, handler: Serving) -> tuple[Registration, ...]:
        """What to restore if the replacement of this handler is refused."""
        known = self._handlers[handler]
        if handler.failure:
            return ()
        if known.replaced and not handler.was_accepted:
            return known.replaced
        return (known._replace(replaced=()),)

    def _on_failure_of(self, handler: Serving, error: Exception) -> None:
        known = self._handlers.get(handler)
        if known is not None and not handler.was_accepted:
            for each in known.replaced:
                self._begin(each)
        self._on_failure(error)

    def _retire(self, handler: Serving) -> asyncio.Task[None]:
        """Returns a task that ends once the node sends the handler no more work."""
        del self._handlers[handler]
        if handler.failure is self._failure and self._ending is None:
            failures = (each.failure for each in self._handlers)
            self._failure = next((each for each in failures if isinstance(each, Exception)), None)
        farewell = handler.retire()
        self._farewells.add(farewell)
        farewell.add_done_callback(self._farewells.discard)
        self._retired[handler] = asyncio.create_task(self._close_when_idle(handler, farewell))
        return farewell

    async def _close_when_idle(self, handler: Serving, farewell: asyncio.Task[None]) -> None:
        current_run.set(None)  # a handler may have removed itself
        await asyncio.wait([farewell])
        while not handler.is_idle:
            await asyncio.sleep(LOOK)
        await handler.close(CLEANUP)
        self._retired.pop(handler, None)

    async def remove_handler(self, handler: Callable[..., Any] | str) -> None:
        """Removes a handler of tasks, events or messages from this connection.

        The handler gets no new work after this returns. Work that is running continues to its end,
        and its result is accepted. A handler may remove itself.

        Args:
            handler: The name of a skill, or a function, which is removed wherever it is registered.

        Raises:
            NotFound: This connection has no such handler.
        """
        self._node.check_caller()

        def is_meant(known: Registration) -> bool:
            return known.function == handler or known.role == ("skill", handler)

        meant = [each for each, known in self._handlers.items() if is_meant(known)]
        if not meant and not any(map(is_meant, self._inherited)):
            what = f"skill {handler!r}" if isinstance(handler, str) else name_of(handler)
            raise NotFound(
                f"cannot remove {what}: it is not registered on this connection",
                "pass the name of a skill, or the function that the decorator returned",
            )
        self._inherited = [each for each in self._inherited if not is_meant(each)]
        if meant:
            await asyncio.wait([self._retire(each) for each in meant])
        if idle := [job for each, job in self._retired.items() if each in meant and each.is_idle]:
            await asyncio.wait(idle)

    def _start_inherited(self) -> None:
        self._node.check_caller()
        while self._inherited:
            self._begin(self._inherited.pop(0))

    async def ready(self) -> None:
        """Waits until the node has registered all handlers. Raises if one of them is not served.

        In a forked child, it first starts the handlers that were registered before the fork.
        """
        self._start_inherited()
        for handler in list(self._handlers):
            await asyncio.shield(handler.ready)

    async def run(self) -> None:
        """Runs the handlers until Ctrl-C, SIGTERM or close(), or until this call is cancelled.

        After SIGTERM the handlers take no new work, and running work gets the `grace` period of
        connect() to finish. A second signal stops it at once. The call raises if a handler cannot
        be served any more.
        """
        loop = asyncio.get_running_loop()

        def listener(number: int) -> None:
            loop.call_soon_threadsafe(self._on_signal, number)

        with stop_signals(listener):
            await self._run()

    async def _run(self, *, may_exit: bool = True, watches: bool = True) -> None:
        """Unless it `watches`, a handler whose slots are all stuck is not a failure."""
        self._start_inherited()
        woken = asyncio.Event()
        self._wakers.add(woken)
        self._owners += may_exit
        self._watchers += watches
        try:
            for handler in self._handlers:
                handler.check_slots()
            if not self._signals and self._failure is None and not self._node.is_closed:
                await woken.wait()
            if self._ending is not None:
                await asyncio.shield(self._ending)
            elif self._failure is not None or self._signals[:1] == [signal.SIGTERM]:
                await self._drain()
        finally:
            self._owners -= may_exit
            self._watchers -= watches
            self._wakers.discard(woken)
            self._signals.clear()
        failure, self._failure = self._failure, None
        if failure is not None:
            raise failure

    def _wake(self) -> None:
        for waker in self._wakers:
            waker.set()

    def _on_signal(self, number: int) -> None:
        self._signals.append(number)
        self._wake()

    def _on_failure(self, error: Exception) -> None:
        self._failure = self._failure or error
        self._wake()
        if getattr(error, "stuck", False) and self._owners and self._ending is None:
            self._ending = asyncio.get_running_loop().create_task(self._end_process())

    async def _end_process(self) -> None:
        """Gives the program time to exit by itself, which it does if it waits in run()."""
        try:
            await self._drain()
        finally:
            self._ending = None
            _exit_after(EXIT_WITHIN)

    async def _drain(self) -> None:
        loop = asyncio.get_running_loop()
        end = loop.time() + self._grace
        handlers = [*self._handlers, *self._retired]
        await asyncio.gather(*(each.drain() for each in handlers))
        while not all(each.is_idle for each in handlers) and loop.time() < end:
            if len(self._signals) > 1 or signal.SIGINT in self._signals:
                break
            await asyncio.sleep(LOOK)
        if not await self._close_handlers(CLEANUP) and self._owners:
            _exit_after(EXIT_WITHIN)

    async def _close_handlers(self, patience: float) -> bool:
        """Returns False if a coroutine is still running."""
        handlers = [*self._handlers, *self._retired]
        for job in self._retired.values():
            job.cancel()
        self._handlers, self._retired, self._inherited = {}, {}, []
        have_ended = await asyncio.gather(*(each.close(patience) for each in handlers))
        self._wake()
        return all(have_ended)
