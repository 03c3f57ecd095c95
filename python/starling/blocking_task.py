"""The task that a handler receives if it is not a coroutine, and therefore runs in a thread."""

from __future__ import annotations

import asyncio
import concurrent.futures
import threading
from collections.abc import Callable, Coroutine, Iterable
from datetime import datetime
from typing import TYPE_CHECKING, Any, ClassVar, Generic, Unpack

from .bids import Bid
from .events import Event
from .failures import raise_unchanged
from .generics import UNTYPED, R, T, TypeOf
from .limits import Amount
from .offers import SubtaskOptions
from .records import Decision, Document
from .runs import Run
from .step_retries import check_function, run_step
from .step_threads import StepThread
from .task import HumanAnswer, QuestionOptions, Task
from .task_blocks import LockBlock, SyncBlock, TaskHold
from .votes import VoteOptions


class BlockingTask(Generic[T]):
    """The equivalent of Task for handlers that are not coroutines.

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

    def progress(self, note: str) -> bool:
        """Reports progress.

        Args:
            note: A text for people, which TaskInfo shows.

        Returns:
            False if this attempt's result is no longer needed.
        """
        counts: bool = self._call(self._task.progress(note))
        return counts

    def step(
        self,
        name: str,
        function: Callable[[], Any],
        *,
        returns: TypeOf[R] | None = UNTYPED,
        attempts: int | None = None,
        backoff: float | None = None,
        run_limit: float | None = None,
    ) -> R:
        """Runs a function in the calling thread and records its result. See Task.step.

        With `run_limit`, each try has a thread of its own. A thread cannot be cancelled, so a try
        that exceeds the limit goes on in the background, and its result is ignored. Under
        `task.lock`, such a try fails only when its thread has ended.
        """
        check_function(name, function)
        thread = None
        if threading.current_thread() is not self._loop_thread:
            function = thread = StepThread(
                function, self._loop, run_limit is not None, bool(self._task._locks)
            )
        options = returns, attempts, backoff, run_limit, thread is not None
        result: R = self._call(run_step(self._task._log, name, function, *options), thread)
        return result

    def step_key(self, name: str) -> str:
        """Returns the idempotency key of a step. See Task.step_key."""
        return self._task.step_key(name)

    def emit(self, data: Any) -> None:
        """Adds a chunk to the task's output. See Task.emit."""
        self._call(self._task.emit(data))

    def save(self, state: Any) -> None:
        """Replaces `saved`. See Task.save."""
        return self._call(self._task.save(state))  # type: ignore[no-any-return]

    def sleep(self, name: str, seconds: float) -> None:
        """Waits for some time. See Task.sleep."""
        return self._call(self._task.sleep(name, seconds))  # type: ignore[no-any-return]

    def wait_event(
        self,
        name: str,
        type: str | Iterable[str],
        *,
        subject: str | None = None,
        within: float | None = None,
        since: datetime | float | None = None,
        returns: TypeOf[R] | None = UNTYPED,
    ) -> Event[R] | None:
        """Returns an event that this task has not taken yet. See Task.wait_event."""
        options: dict[str, Any] = {"subject": subject, "within": within, "since": since}
        event: Event[R] | None
        event = self._call(self._task.wait_event(name, type, returns=returns, **options))
        return event

    def ask_human(
        self,
        name: str,
        question: str,
        options: Iterable[str] = (),
        *,
        returns: TypeOf[R] | None = UNTYPED,
        **more: Unpack[QuestionOptions],
    ) -> HumanAnswer[R]:
        """Asks a person, and waits for the answer. See Task.ask_human."""
        asking = self._task.ask_human(name, question, options, returns=returns, **more)
        answer: HumanAnswer[R] = self._call(asking)
        return answer

    def lock(self, name: str, key: str, *, within: float | None = None) -> SyncBlock[None]:
        """Holds a lock for a `with` block. See Task.lock."""
        thread = threading.current_thread()
        branch = None if thread is self._loop_thread else thread
        return SyncBlock(LockBlock(self._task, name, key, within, branch), self._call)

    def reserve(
        self, name: str, limit: str, amount: Amount, *, unit: str | None = None
    ) -> SyncBlock[TaskHold]:
        """Reserves for a `with` block, once for all runs. See Task.reserve."""
        return SyncBlock(self._task.reserve(name, limit, amount, unit=unit), self._call)

    def decide(
        self,
        name: str,
        question: str,
        options: Iterable[str],
        *,
        electors: Iterable[str],
        **more: Unpack[VoteOptions],
    ) -> Decision:
        """Holds a vote, and waits until it has closed. See Task.decide."""
        voting = self._task.decide(name, question, options, electors=electors, **more)
        decision: Decision = self._call(voting)
        return decision

    def offer(
        self,
        skill: str,
        data: Any = None,
        *,
        name: str | None = None,
        returns: TypeOf[R] | None = UNTYPED,
        **options: Unpack[SubtaskOptions],
    ) -> R:
        """Offers a subtask and returns its result. See Task.offer."""
        result: R = self._call(self._task.offer(skill, data, name=name, returns=returns, **options))
        return result

    def _call(self, call: Coroutine[Any, Any, Any], step: StepThread | None = None) -> Any:
        thread = threading.current_thread()
        if thread is self._loop_thread:  # a coroutine under a plain decorator awaits the result
            return call
        if self._loop.is_closed():
            call.close()
            raise asyncio.CancelledError
        if thread is not self._run.thread:  # nothing tells whether the handler's own thread waits
            self._run.pins.add(call)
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


async def _outcome_of(call: Coroutine[Any, Any, Any]) -> tuple[Any, Exception | None]:
    """A future would replace a TimeoutError with a copy, which is no longer the step's failure."""
    try:
        return await call, None
    except Exception as error:
        return None, error
