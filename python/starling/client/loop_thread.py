"""The event loop that serves a blocking client, in a thread of its own."""

from __future__ import annotations

import asyncio
import threading
import types
from collections.abc import Awaitable, Callable, Coroutine, Generator
from concurrent.futures import CancelledError
from contextlib import nullcontext, suppress
from contextvars import copy_context
from typing import Any, Generic, TypeVar, cast

from ..errors import Error, Failed, Invalid
from ..transport import forks
from ..transport.local_node import LocalNode
from . import gevent_loops

T = TypeVar("T")

CLOSE_WITHIN = 5.0  # seconds; a coroutine that ignores its cancellation keeps the thread alive
SIGNAL_WITHIN = 0.5  # seconds until the main thread handles a signal that did not wake it


class _Job(Generic[T]):
    """A call that another thread waits for. Only wait() runs in that thread.

    Ctrl-C can interrupt the Python code of a Future or a Condition while that holds a lock, so
    the waiting thread uses only a plain lock.
    """

    def __init__(self, loop: asyncio.AbstractEventLoop, call: Coroutine[Any, Any, T]) -> None:
        self._loop = loop
        self._call = call
        self.task: asyncio.Task[T] | None = None
        self._has_ended = False
        self._end_lock = threading.Lock()
        self._end_lock.acquire()

    def wait(self) -> None:
        # Python misses a signal that arrives just before a wait, or at another thread.
        while not (self._has_ended or self._loop.is_closed()):
            self._end_lock.acquire(timeout=SIGNAL_WITHIN)

    def start(self) -> None:
        self.task = self._loop.create_task(self._call)
        self.task.add_done_callback(self._finish)

    def cancel(self) -> None:
        if self.task is not None:
            self.task.cancel()
        else:
            self._call.close()
            self._finish(None)

    def _finish(self, task: asyncio.Task[T] | None) -> None:
        if task is not None and not task.cancelled():
            task.exception()  # an interrupted caller never reads it, which asyncio would log
        self._has_ended = True
        self._end_lock.release()


class LoopThread:
    """An event loop in a thread of its own."""

    def __init__(self) -> None:
        self._generation = forks.generation()
        self._is_ending = False
        self._is_greenlet = gevent_loops.is_patched()
        self._loop = gevent_loops.new_loop() if self._is_greenlet else asyncio.new_event_loop()
        self._thread = threading.Thread(target=self._live, daemon=True, name="starling")
        self._thread.start()

    def _live(self) -> None:
        with (
            gevent_loops.hidden_loop() if self._is_greenlet else nullcontext(),
            asyncio.Runner(loop_factory=lambda: self._loop) as runner,
        ):
            while not self._is_ending:
                # asyncio lets these escape from any task, such as one that a handler started.
                with suppress(SystemExit, KeyboardInterrupt):
                    runner.get_loop().run_forever()

    def _end(self) -> None:
        self._is_ending = True
        self._loop.stop()

    @property
    def is_inherited(self) -> bool:
        """Whether this process is a forked child, in which the thread does not exist."""
        return self._generation != forks.generation()

    @property
    def is_open(self) -> bool:
        # An interrupted Thread.is_alive() can mark a live thread as ended, so this asks the loop.
        return not self.is_inherited and not self._is_ending and not self._loop.is_closed()

    def post(self, call: Callable[..., None], *arguments: Any) -> None:
        with suppress(RuntimeError):  # the loop was closed
            self._loop.call_soon_threadsafe(call, *arguments)

    def run_here(self, call: Coroutine[Any, Any, T], node: LocalNode | None) -> T:
        """Like run(), but the call stays in this thread for as long as the node responds promptly.

        The call may await only requests of this node, and must use no other state of its mesh.
        """
        is_usable = node and not (node.is_remote or node.is_closed or node.is_inherited)
        is_foreign = threading.current_thread() is not self._thread and not self._is_ending
        if not (node and is_usable and is_foreign) or gevent_loops.is_patched():
            return self.run(call)
        caller = node.direct.caller
        was_direct = caller.is_direct  # a signal handler may call the mesh too
        try:
            caller.is_direct = True
            if_closed = call.send(None)
        except StopIteration as end:
            return cast(T, end.value)
        finally:
            caller.is_direct = was_direct
        if if_closed and node.is_closed:  # the loop is about to end
            call.close()
            raise if_closed
        return self.run(_rest_of(call), if_closed)

    def run(self, call: Coroutine[Any, Any, T], if_closed: Error | None = None) -> T:
        """The result of the call, which sees the caller's context; Ctrl-C cancels it."""
        if threading.current_thread() is self._thread:
            call.close()
            raise RuntimeError(
                "a coroutine runs here: use the mesh of `async with starling.connect()`. "
                "The function of update() or transact() cannot call the mesh"
            )
        if not self.is_open:
            call.close()
            if self.is_inherited:
                raise Invalid(
                    "this lock, message or stream belongs to the process before the fork",
                    "use the mesh in the child to get one of its own",
                )
            raise if_closed or Failed("this mesh was closed", "connect again")
        job = _Job(self._loop, call)
        try:
            self._loop.call_soon_threadsafe(job.start, context=copy_context())
            job.wait()
        except BaseException:
            self.post(job.cancel)
            job.wait()
            raise
        if job.task is None:
            call.close()
            raise if_closed or Failed("this mesh was closed", "connect again")
        if job.task.cancelled():
            raise CancelledError
        return job.task.result()

    def close(self) -> None:
        if self.is_open:
            self.post(self._end)
            self._thread.join(CLOSE_WITHIN)


async def _rest_of(call: Coroutine[Any, Any, T]) -> T:
    """A task factory may await its coroutine, which Python refuses for one that has begun."""
    return await cast("Awaitable[T]", _continued(call))


@types.coroutine
def _continued(call: Any) -> Generator[Any, None, Any]:
    return (yield from call)


def is_loop_running() -> bool:
    try:
        asyncio.get_running_loop()
    except RuntimeError:
        return False
    return True
