"""One call of a user's handler, and the ways in which it can end.

    waiting for a slot ──> running ──> done | retry | reject | failed
            └────────stop()───┴──> stopped, once the code has really ended

A coroutine is cancelled when its run is stopped. A thread cannot be interrupted: it sees the flag
`stopped` of its task or event, and its run lasts until it returns.
"""

from __future__ import annotations

import asyncio
import functools
import os
import re
import signal
import sys
import threading
import traceback
from collections.abc import Awaitable, Callable, Coroutine, Hashable
from contextlib import suppress
from contextvars import Context, ContextVar, copy_context
from dataclasses import dataclass, field
from types import AsyncGeneratorType, GeneratorType
from typing import Any, Literal, TypeVar

from ..adapters.outages import as_signal
from ..errors import Reject, Retry, is_retry_later
from ..transport import forks
from .worker_threads import UNPOOLED, Jobs, SlotThreads

REASON_BYTES = 256
AFTER_MAX = 30 * 86400.0  # seconds; the longest delay of Retry
RETRY_LATER_MS = 1000  # the delay after the node has refused a call of a handler for now
CLOSED = "closed"  # why a run is stopped when its own client stops

DATA_TYPES = {dict, list, str, int, float, bool, type(None)}  # quicker to test than Awaitable
_GENERATORS = (GeneratorType, AsyncGeneratorType)
_T = TypeVar("_T")
_URL_SECRET = re.compile(r"""(://[^/\s:]*:)[^/\s]*(?=@)|([?&][\w.-]+=)[^&\s'"]+""")

current_run: ContextVar[Run | None] = ContextVar("starling_run", default=None)


@dataclass(slots=True)
class Outcome:
    end: Literal["done", "retry", "reject", "failed", "stopped"]
    value: Any = None  # of done
    reason: str = ""
    after_ms: int = 0  # of retry
    error: BaseException | None = None  # of failed and reject
    pauses: bool = False  # of retry
    raised: BaseException | None = None  # by the handler, with its groups
    retry_for_ms: int = 0  # of retry; 0: no limit


@dataclass(slots=True, eq=False)
class Run:
    """A task, event or batch that a handler processes, from its arrival until it is reported."""

    id: str
    item: Any  # the task, or the list of events
    keys: tuple[Hashable, ...] = ()  # runs that share a key never overlap
    job: asyncio.Task[Any] | None = None
    handler: object = None  # once it has been called
    stopped: str = ""  # why it must stop
    has_slot: bool = False  # its code has begun and has not ended
    is_cancellable: bool = False
    is_in_thread: bool = False
    has_tasks: bool = False  # its code has started asyncio tasks
    has_threads: bool = False  # threads that its code has started have called its task
    tasks: set[object] = field(default_factory=set)  # the unfinished ones
    is_stuck: bool = False  # it did not stop within the grace period
    is_lent: bool = False  # it only waits, and another run may use its slot
    is_yielding: bool = False  # it waits for a lock, and a returning run may use its slot
    await_lock: Callable[[Any], Coroutine[Any, Any, None]] | None = None  # of a task's Attempt
    waits: int = 0  # calls of mesh.offer() and mesh.ask() that it is in
    pins: set[object] = field(default_factory=set)  # what forbids a suspension, such as a lease
    thread: threading.Thread | None = None  # of a handler that is not a coroutine
    threads: SlotThreads = UNPOOLED
    jobs: Jobs | None = None  # once it has called asyncio.to_thread()
    timer: asyncio.TimerHandle | None = None
    offers: dict[str, int] = field(default_factory=dict)  # counts outside steps, by id

    def stop(self, why: str) -> None:
        """Tells the code to stop. Only CLOSED also ends the wait for a thread."""
        is_first = not self.stopped
        if is_first or why == CLOSED:
            self.stopped = why
        for each in self.item if isinstance(self.item, list) else [self.item]:
            each.stopped = each.stopped or why
        if self.job and self.is_cancellable and (why == CLOSED if self.is_in_thread else is_first):
            self.job.cancel()

    async def call(self, handler: Callable[..., Any], is_async: bool, arguments: Any) -> Any:
        """Returns the handler's result. A decorator may hide a coroutine, so that is awaited."""
        generation = forks.generation()
        _contain_exits()
        try:
            if is_async:
                value = await handler(*arguments)
            else:
                value = await self._in_thread(handler, arguments)
            while type(value) not in DATA_TYPES and isinstance(value, Awaitable):
                value = await value
        except BaseException as error:
            _end_forked_child(generation, error)
            raise
        _end_forked_child(generation, None)
        if isinstance(value, _GENERATORS):
            raise TypeError("the handler returned a generator, which never ran; use return")
        return value

    async def _in_thread(self, handler: Callable[..., Any], arguments: Any) -> Any:
        loop = asyncio.get_running_loop()
        ended: asyncio.Future[tuple[Any, BaseException | None]] = loop.create_future()
        generation = forks.generation()

        def settle(result: Any, error: BaseException | None) -> None:
            if not ended.done():
                ended.set_result((result, error))

        def announce(result: Any, error: BaseException | None) -> None:
            self.is_in_thread = False
            with suppress(RuntimeError):  # the loop was closed meanwhile
                loop.call_soon_threadsafe(settle, result, error)

        def run() -> Callable[[], None]:
            self.thread = threading.current_thread()
            result, error = None, None
            try:
                result = handler(*arguments)
            except BaseException as raised:
                error = raised
            _end_forked_child(generation, error)
            return functools.partial(announce, result, error)

        self.is_in_thread = True
        try:
            self.threads.own.start(functools.partial(copy_context().run, run))
        except RuntimeError:
            self.is_in_thread = False
            raise
        result, error = await ended
        if isinstance(error, KeyboardInterrupt):  # Ctrl-C reaches only the main thread
            raise RuntimeError("the handler raised KeyboardInterrupt") from error
        if error is not None:
            raise error
        return result


class Keys:
    """The keys of the runs whose code runs. Thread safe."""

    def __init__(self) -> None:
        self.clear()

    def clear(self) -> None:
        self._lock = threading.Lock()
        self._holders: dict[Hashable, Run] = {}

    def take(self, run: Run) -> Run | None:
        """Gives the run its slot and all of its keys, or returns a run that holds one of them."""
        with self._lock:
            for key in run.keys:
                holder = self._holders.get(key)
                if holder is not None and (holder.has_slot or holder.is_in_thread):
                    return holder
            for key in run.keys:
                self._holders[key] = run
            run.has_slot = True
        return None

    def release(self, run: Run) -> None:
        """A thread that outlives its client keeps its keys until it returns."""
        with self._lock:
            if run.has_slot and not run.is_in_thread:
                for key in run.keys:
                    self._holders.pop(key, None)
            run.has_slot = False


keys = Keys()  # of the whole process, which may have several clients
forks.on_new_process(keys.clear)


def _contain_exits() -> None:
    """Makes sys.exit() in an asyncio task of a handler an ordinary failure, in the running loop.

    Frameworks run nodes and tools in tasks of their own, and asyncio ends the whole loop when a
    task raises SystemExit or KeyboardInterrupt. Tasks outside handlers are not affected.
    """
    loop = asyncio.get_running_loop()
    factory = loop.get_task_factory()
    if not isinstance(factory, _ContainingFactory):
        loop.set_task_factory(_ContainingFactory(factory))
        _divert_jobs(loop)


def _divert_jobs(loop: Any) -> None:
    """Gives the calls of asyncio.to_thread() in handlers their own threads, in this loop.

    The loop's default pool is small, so calls that hang would stop all others, the application's
    too. A default pool that the application has set remains in use.
    """
    original = loop.run_in_executor

    def run_in_executor(executor: Any, func: Callable[..., Any], *arguments: Any) -> Any:
        run, default = current_run.get(), getattr(loop, "_default_executor", None)
        is_chosen = default is not None and getattr(default, "_thread_name_prefix", "") != "asyncio"
        if run is None or executor is not None or is_chosen:
            return original(executor, func, *arguments)
        run.jobs = run.jobs or Jobs(run.threads, run.id)
        return run.jobs.submit(loop, functools.partial(func, *arguments))

    with suppress(AttributeError):  # the loop's class is written in C
        loop.run_in_executor = run_in_executor


class _ContainingFactory:
    """A task factory that delegates to the application's own, if there is one."""

    def __init__(self, inner: Any) -> None:
        self._inner = inner

    def __call__(self, loop: asyncio.AbstractEventLoop, call: Any, **options: Any) -> Any:
        if (run := current_run.get()) is not None:
            run.has_tasks = True
        is_contained = run is not None and asyncio.iscoroutine(call)
        outer = _contained(call) if is_contained else call
        if self._inner is None:
            task = asyncio.Task(outer, loop=loop, **options)
        else:
            task = self._inner(loop, outer, **options)
        if run is not None:
            run.tasks.add(task)
            task.add_done_callback(run.tasks.discard, context=Context())
        if is_contained:  # a task that is cancelled before it starts never awaits the call
            task.add_done_callback(lambda _: call.close())
        return task


async def _contained(call: Coroutine[Any, Any, _T]) -> _T:
    generation = forks.generation()
    try:
        return await call
    except (SystemExit, KeyboardInterrupt) as error:
        if is_ctrl_c(error) or generation != forks.generation():
            raise
        raise RuntimeError(f"the handler raised {error!r}") from error


async def in_loop(loop: asyncio.AbstractEventLoop, call: Coroutine[Any, Any, _T]) -> _T:
    """Runs a coroutine in its own loop. The blocking methods of a framework start another one."""
    if loop is asyncio.get_running_loop():
        return await call
    return await asyncio.wrap_future(asyncio.run_coroutine_threadsafe(call, loop))


def outcome_of(error: BaseException) -> Outcome:
    """The outcome of a handler that raised."""
    cause = as_signal(error) or error
    while isinstance(cause, BaseExceptionGroup) and len(cause.exceptions) == 1:
        cause = cause.exceptions[0]  # from a TaskGroup
    if isinstance(cause, Reject):
        reason = reason_of(getattr(cause, "why", "") or "rejected")
        return Outcome("reject", reason=reason, error=cause)
    if isinstance(cause, Retry):
        after = getattr(cause, "after", 0.0)
        if isinstance(after, int | float) and after == after:
            after_ms = round(1000 * min(max(after, 0.0), AFTER_MAX))
            reason = reason_of(getattr(cause, "why", "") or "not now")
            pauses = bool(getattr(cause, "pause", False))
            outcome = Outcome("retry", reason=reason, after_ms=after_ms, pauses=pauses)
            if retry_for := getattr(cause, "retry_for", None):
                outcome.retry_for_ms = max(1, round(1000 * min(retry_for, AFTER_MAX)))
            return outcome
        reason = f"invalid Retry(after={after!r}): expected a number of seconds"
        return Outcome("failed", reason=reason_of(reason), error=error)
    reason = f"{type(cause).__name__}: {reason_of(cause)}".removesuffix(": ")
    if is_retry_later(cause):
        return Outcome("retry", reason=reason_of(reason), after_ms=RETRY_LATER_MS, error=cause)
    return Outcome("failed", reason=reason_of(reason), error=cause)


def reason_of(cause: object, most: int = REASON_BYTES) -> str:
    """A text that the node accepts as a reason, whatever the object is."""
    try:
        text = str(cause)
    except Exception:
        text = "(its __str__ raised)"
    return without_secrets(text).encode(errors="backslashreplace")[:most].decode(errors="ignore")


def without_secrets(text: str) -> str:
    """The errors of HTTP clients quote their URL, where any field of the query may be a key."""
    return _URL_SECRET.sub(r"\1\2***", text)


def is_ctrl_c(error: BaseException) -> bool:
    """Whether Python's own SIGINT handler may have raised this. It must end the program then."""
    return (
        isinstance(error, KeyboardInterrupt)
        and threading.current_thread() is threading.main_thread()
        and signal.getsignal(signal.SIGINT) is signal.default_int_handler
    )


def _end_forked_child(generation: int, error: BaseException | None) -> None:
    """A child that a handler forked exits when it leaves the handler: it is not the worker."""
    if generation == forks.generation() or isinstance(error, GeneratorExit):
        return
    if isinstance(error, SystemExit):
        exit_now(error.code if isinstance(error.code, int) else int(error.code is not None))
    if error is not None:
        traceback.print_exception(error)
    exit_now(int(error is not None))


def exit_now(code: int) -> None:
    """Ends the process without waiting for its threads and coroutines."""
    for stream in (sys.stdout, sys.stderr):
        with suppress(Exception):
            stream.flush()
    os._exit(code)
