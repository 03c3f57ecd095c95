"""The task that a handler receives if it is not a coroutine, and therefore runs in a thread."""

from __future__ import annotations

import asyncio
import concurrent.futures
import functools
import threading
from collections.abc import Callable, Coroutine
from datetime import datetime
from typing import (
    TYPE_CHECKING,
    Any,
    ClassVar,
    Concatenate,
    Generic,
    ParamSpec,
    TypeAlias,
    Unpack,
    overload,
)

from .bids import Bid
from .client.generics import UNTYPED, R, T, TypeOf
from .client.handler_types import D, DataFirst, NoData, Payload, Returned, Unsolved, V
from .client.offers import SubtaskOptions
from .durations import Duration
from .failures import raise_unchanged
from .limits import Amount
from .records import Document
from .steps.sections import in_section
from .steps.step_retries import check_function, run_step
from .steps.step_threads import StepThread
from .task import AsyncTaskFirst, Task
from .task_blocks import HeldLock, LockBlock, SyncBlock, TaskHold
from .transport import forks
from .workers.runs import Run

P = ParamSpec("P")


def _blocking(
    method: Callable[Concatenate[Task[Any], P], Coroutine[Any, Any, V]],
) -> Callable[Concatenate[BlockingTask[Any], P], V]:
    """The method of Task, for a thread. It is looked up by name, because a fake may override it."""

    @functools.wraps(method)
    def call(self: BlockingTask[Any], /, *args: P.args, **kwargs: P.kwargs) -> Any:
        return self._call(getattr(self._task, method.__name__)(*args, **kwargs))

    return call


class BlockingTask(Generic[T]):
    """The equivalent of Task for handlers that are not coroutines, with the same methods.

    A thread cannot be cancelled, so a wait raises asyncio.CancelledError in it when the run is
    stopped or suspended. That is not an Exception, and it unwinds the handler through its `finally`
    blocks. The run is not suspended while a thread that the handler has started is in a wait.
    """

    _carries: ClassVar[str] = "task"

    id: str
    skill: str
    data: T
    key: str
    agent: str
    attempt: int
    run_limit: float | None
    behind: bool
    document: Document
    stopped: str
    bid: Bid | None
    scheduled_at: datetime | None
    saved: Any
    inputs: dict[str, Any]
    feedback: list[str]

    def __init__(self, task: Task[T], loop: asyncio.AbstractEventLoop, run: Run) -> None:
        self._task = task
        self._loop = loop
        self._loop_thread = threading.current_thread()
        self._run = run
        self._generation = forks.generation()

    progress = _blocking(Task.progress)
    emit = _blocking(Task.emit)
    save = _blocking(Task.save)
    sleep = _blocking(Task.sleep)
    wait_event = _blocking(Task.wait_event)
    ask_human = _blocking(Task.ask_human)
    decide = _blocking(Task.decide)
    check_limit = _blocking(Task.check_limit)
    charge = _blocking(Task.charge)
    report_usage = _blocking(Task.report_usage)

    def step(
        self,
        name: str,
        function: Callable[[], Any],
        *,
        returns: TypeOf[R] | None = UNTYPED,
        attempts: int | None = None,
        backoff: Duration | None = None,
        run_limit: Duration | None = None,
        repeatable: bool | None = None,
    ) -> R:
        """Runs a function in the calling thread and records its result. See Task.step.

        With `run_limit`, each try has a thread of its own. A thread cannot be cancelled, so a try
        that exceeds the limit goes on in the background, and its result is ignored. Under
        `task.lock`, such a try fails only when its thread has ended.
        """
        check_function(name, function)
        name = in_section(self._task._log, name)
        thread = None
        if threading.current_thread() is not self._loop_thread:
            function = thread = StepThread(
                function, self._loop, self._run, run_limit is not None, bool(self._task._locks)
            )
        options = returns, attempts, backoff, run_limit, thread is not None
        step = run_step(self._task._log, name, function, *options, repeatable=repeatable)
        result: R = self._call(step, thread)
        return result

    def step_key(self, name: str, *, with_mesh: bool = False) -> str:
        """Returns the idempotency key of a step. See Task.step_key."""
        return self._task.step_key(name, with_mesh=with_mesh)

    def lock(self, name: str, key: str, *, timeout: Duration | None = None) -> SyncBlock[HeldLock]:
        """Holds a lock for a `with` block. See Task.lock."""
        thread = threading.current_thread()
        branch = None if thread is self._loop_thread else thread
        return SyncBlock(LockBlock(self._task, name, key, timeout, branch), self._call)

    def reserve(
        self,
        name: str,
        limit: str,
        amount: Amount,
        *,
        unit: str | None = None,
        timeout: Duration | None = None,
    ) -> SyncBlock[TaskHold]:
        """Reserves for a `with` block, once for all runs. See Task.reserve."""
        hold = TaskHold(self._task, name, limit, amount, unit=unit, timeout=timeout)
        return SyncBlock(hold, self._call)

    @overload
    def offer(
        self,
        skill: str,
        data: Any = None,
        *,
        name: str | None = None,
        returns: TypeOf[R] | None = UNTYPED,
        **options: Unpack[SubtaskOptions],
    ) -> R: ...

    @overload
    def offer(
        self,
        skill: AnyTaskFirst[D, R],
        data: Payload[D, Unsolved],
        *,
        name: str | None = None,
        returns: TypeOf[R] | None = UNTYPED,
        **options: Unpack[SubtaskOptions],
    ) -> R: ...

    @overload
    def offer(
        self,
        skill: DataFirst[D, R],
        data: Payload[D, Unsolved],
        *,
        name: str | None = None,
        returns: TypeOf[R] | None = UNTYPED,
        **options: Unpack[SubtaskOptions],
    ) -> R: ...

    @overload
    def offer(
        self,
        skill: NoData[R] | AnyTaskFirst[None, R],
        data: None = None,
        *,
        name: str | None = None,
        returns: TypeOf[R] | None = UNTYPED,
        **options: Unpack[SubtaskOptions],
    ) -> R: ...

    def offer(
        self,
        skill: str | Callable[..., Any],
        data: Any = None,
        *,
        name: str | None = None,
        returns: TypeOf[R] | None = UNTYPED,
        **options: Unpack[SubtaskOptions],
    ) -> R:
        """Offers a subtask and returns its result. See Task.offer."""
        offer: Callable[..., Any] = self._task.offer
        result: R = self._call(offer(skill, data, name=name, returns=returns, **options))
        return result

    def _call(self, call: Coroutine[Any, Any, Any], step: StepThread | None = None) -> Any:
        if self._generation != forks.generation():  # no thread runs the loop here
            call.close()
            raise forks.inherited()
        thread = threading.current_thread()
        if thread is self._loop_thread:  # a coroutine under a plain decorator awaits the result
            return call
        if self._loop.is_closed():
            call.close()
            raise asyncio.CancelledError
        if thread is not self._run.thread:  # nothing tells whether the handler's own thread waits
            self._run.pins.add(call)
            self._run.has_threads = True
        try:
            future = asyncio.run_coroutine_threadsafe(_outcome_of(call), self._loop)
            if step is not None:
                step.serve(future)
            value, error = future.result()
        except concurrent.futures.CancelledError:
            raise asyncio.CancelledError from None
        finally:
            self._run.pins.discard(call)
        return value if error is None else raise_unchanged(error)

    if not TYPE_CHECKING:  # so that type checkers report a misspelt attribute

        def __getattr__(self, name: str) -> Any:
            return getattr(self._task, name)

    def __repr__(self) -> str:
        return repr(self._task)


_BlockingTaskFirst: TypeAlias = (
    "Callable[[BlockingTask[D]], Returned[V]] | Callable[[BlockingTask[Any], D], Returned[V]]"
)
AnyTaskFirst: TypeAlias = "AsyncTaskFirst[D, V] | _BlockingTaskFirst[D, V]"


async def _outcome_of(call: Coroutine[Any, Any, Any]) -> tuple[Any, Exception | None]:
    """A future would replace a TimeoutError with a copy, which is no longer the step's failure."""
    try:
        return await call, None
    except Exception as error:
        return None, error
