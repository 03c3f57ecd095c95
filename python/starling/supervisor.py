"""The life cycle of a client's handlers: registration, run(), signals and failure.

    SIGTERM ──> drain: no new work ──all done, grace period over, or a second signal──> stop
    Ctrl-C ──> run() returns; close() stops the handlers
    a handler cannot serve any more ──> drain ──> run() raises

A process whose handler has no slot left always exits, because only that ends the stuck code.
"""

from __future__ import annotations

import asyncio
import os
import signal
import sys
import threading
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from typing import Any

from .local_node import log
from .runs import exit_now
from .serving import Serving
from .session import Session

LOOK = 0.02  # seconds between two checks whether a drain is complete
CLEANUP = 2.0  # seconds that a cancelled coroutine gets after a drain
EXIT_WITHIN = 5.0  # seconds that a program with stuck code gets to exit by itself

_replaced: dict[int, Any] = {}  # the signal handlers from before run()


def _restore_signals() -> None:
    while _replaced:
        number, handler = _replaced.popitem()
        signal.signal(number, signal.SIG_DFL if handler is None else handler)


os.register_at_fork(after_in_child=_restore_signals)  # SIGTERM must end a pool's child as usual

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

    def on_signal(number: int, _: object) -> None:
        nonlocal seen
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


class Supervisor(Session):
    """Starts, drains and stops the handlers of a client."""

    def __init__(self, agent: str) -> None:
        super().__init__(agent)
        self._handlers: dict[Serving, Callable[[], Serving]] = {}  # with what made each
        self._inherited: list[Callable[[], Serving]] = []  # registered before a fork
        self._signals: list[int] = []
        self._failure: Exception | None = None
        self._wakers: set[asyncio.Event] = set()  # one for each run() that waits
        self._ending: asyncio.Task[None] | None = None

    def _after_fork(self) -> None:
        super()._after_fork()
        self._inherited += self._handlers.values()
        self._handlers, self._signals, self._wakers = {}, [], set()

    def _begin(self, make: Callable[[], Serving]) -> None:
        self._node.check_caller()
        handler = make()
        self._handlers[handler] = make
        handler.start(self._on_failure)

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

    async def _run(self) -> None:
        self._start_inherited()
        woken = asyncio.Event()
        self._wakers.add(woken)
        try:
            if not self._signals and self._failure is None and not self._node.is_closed:
                await woken.wait()
            if self._ending is not None:
                await asyncio.shield(self._ending)
            elif self._failure is not None or self._signals[:1] == [signal.SIGTERM]:
                await self._drain()
        finally:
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
        if getattr(error, "stuck", False) and self._ending is None:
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
        handlers = list(self._handlers)
        await asyncio.gather(*(each.drain() for each in handlers))
        while not all(each.is_idle for each in handlers) and loop.time() < end:
            if len(self._signals) > 1 or signal.SIGINT in self._signals:
                break
            await asyncio.sleep(LOOK)
        if not await self._close_handlers(CLEANUP):
            _exit_after(EXIT_WITHIN)

    async def _close_handlers(self, patience: float) -> bool:
        """Returns False if a coroutine is still running."""
        handlers, self._handlers, self._inherited = self._handlers, {}, []
        have_ended = await asyncio.gather(*(each.close(patience) for each in handlers))
        self._wake()
        return all(have_ended)
