"""The threads that run a worker's blocking code.

A thread waits for its slot's next run, because libraries keep connections and event loops for each
thread. No pool here has a size, so a thread that hangs delays no other work. All are daemons, so
that it does not keep the process alive either.
"""

from __future__ import annotations

import asyncio
import atexit
import functools
import os
import queue
import sys
import threading
import traceback
from collections import deque
from collections.abc import Callable
from concurrent.futures import Future, wait
from typing import Any, TypeAlias

from ..layout import FOLDER
from ..steps import step_pools
from ..transport import forks
from ..transport.local_node import log

JOBS_MAX = min(32, (os.cpu_count() or 1) + 4)  # of one run at a time, as in asyncio's own pool
FRAMES_MAX = 12  # of a stack in the log

# It must not raise. It returns a function that announces its end, once its thread is free again.
Work: TypeAlias = Callable[[], Callable[[], object]]


class Pool:
    """Threads for any amount of work, of which up to `kept` wait for more. Thread safe."""

    def __init__(self, name: str, kept: int) -> None:
        self._name, self._kept = name, kept
        self._idle: list[tuple[threading.Thread, queue.SimpleQueue[Work | None]]] = []

    def start(self, work: Work) -> threading.Thread:
        """Returns the thread that runs the work. It is the one that became free last."""
        inbox: queue.SimpleQueue[Work | None]
        try:
            thread, inbox = self._idle.pop()
        except IndexError:
            inbox = queue.SimpleQueue()
            thread = threading.Thread(target=self._live, args=[inbox], name=self._name, daemon=True)
            step_pools.outside(thread.start)
        inbox.put(work)
        return thread

    def close(self) -> None:
        """Threads end from now on as soon as they are free."""
        self._kept = 0
        while True:
            try:
                self._idle.pop()[1].put(None)
            except IndexError:
                return

    def _live(self, inbox: queue.SimpleQueue[Work | None]) -> None:
        while (work := inbox.get()) is not None:
            announce = work()
            if len(self._idle) < self._kept:
                self._idle.append((threading.current_thread(), inbox))
            else:
                inbox.put(None)
            if not self._kept:  # close() may have missed this thread
                self.close()
            announce()
            del work, announce  # a waiting thread must not keep a payload in memory


class SlotThreads:
    """The threads of one handler: its own, and helpers for the blocking calls of its runs."""

    def __init__(self, name: str, slots: int, grace: float) -> None:
        self.own = Pool("starling-handler", slots)
        self.helpers = Pool("starling-step", slots and max(slots, JOBS_MAX))
        self._name, self._grace = name, grace

    def close(self) -> None:
        self.own.close()
        self.helpers.close()

    def watch(self, item: str, thread: threading.Thread, has_ended: Callable[[], bool]) -> None:
        """Logs where a helper hangs, if a call that is no longer awaited outlasts the grace."""

        def look() -> None:
            if not has_ended():
                log.error(
                    "%s: a blocking call of %s has not returned %g s after it was cancelled; give "
                    "it a timeout. Its thread is at:\n%s",
                    *(self._name, item, self._grace, stack_of(thread)),
                )

        asyncio.get_running_loop().call_later(self._grace, look)


UNPOOLED = SlotThreads("a handler", 0, 30.0)  # for code that has no slot, such as a hook

_awaited: set[Future[Any]] = set()  # the process finishes these before it exits
forks.on_new_process(_awaited.clear)


@atexit.register
def _finish_jobs() -> None:
    forks.generation()  # a child forgets its parent's jobs
    wait(_awaited.copy())


class Jobs:
    """The calls of asyncio.to_thread() of one run. A cancelled one makes room at once."""

    def __init__(self, threads: SlotThreads, item: str) -> None:
        self._threads, self._item = threads, item
        self._line: deque[tuple[Callable[[], Any], Future[Any], asyncio.Future[Any]]] = deque()
        self._running: dict[asyncio.Future[Any], threading.Thread] = {}

    def submit(self, loop: asyncio.AbstractEventLoop, function: Callable[[], Any]) -> Any:
        job: Future[Any] = Future()
        awaited = asyncio.wrap_future(job, loop=loop)
        step_pools.note_job(job)
        awaited.add_done_callback(functools.partial(self._on_done, job))
        self._line.append((step_pools.bound(function), job, awaited))
        self._advance()
        return awaited

    def _advance(self) -> None:
        while self._line and len(self._running) < JOBS_MAX:
            function, job, awaited = self._line.popleft()
            if awaited.done() or not job.set_running_or_notify_cancel():
                continue
            try:
                work = functools.partial(_run_job, function, job)
                self._running[awaited] = self._threads.helpers.start(work)
                _awaited.add(job)
            except RuntimeError as error:  # the system has no thread left
                job.set_exception(error)

    def _on_done(self, job: Future[Any], awaited: asyncio.Future[Any]) -> None:
        _awaited.discard(job)
        thread = self._running.pop(awaited, None)
        if thread is not None and not job.done():
            self._threads.watch(self._item, thread, job.done)
        self._advance()


def _run_job(function: Callable[[], Any], job: Future[Any]) -> Callable[[], object]:
    try:
        return functools.partial(job.set_result, function())
    except BaseException as error:
        return functools.partial(job.set_exception, error)


def stack_of(code: threading.Thread | asyncio.Task[Any] | None) -> str:
    """The innermost frames of a thread or a task, without those of this package."""
    frames: list[Any] = []
    if isinstance(code, asyncio.Task):
        call: Any = code.get_coro()
        while (frame := getattr(call, "cr_frame", None)) is not None:
            frames.append((frame, frame.f_lineno))
            call = call.cr_await
    elif code is not None and (frame := sys._current_frames().get(code.ident or 0)) is not None:
        frames = list(traceback.walk_stack(frame))[::-1]
    own = [each for each in frames if not each[0].f_code.co_filename.startswith(FOLDER)]
    lines = traceback.StackSummary.extract(iter(own[-FRAMES_MAX:])).format()
    return "".join(lines).rstrip() or "  (unknown)"
