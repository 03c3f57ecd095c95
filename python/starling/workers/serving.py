"""The common part of skills, subscribers and consumers of a group: it runs the user's handler.

    serving ──drain()──> draining: no new runs ──close()──> closed: runs are stopped
       ├── retire() ──> draining, while the client's other handlers go on ──idle──> closed
       └── the node refuses it, or every slot is stuck while run() waits ──> failed

Invariants:
  I1  Every way out of the handler becomes an Outcome, and serving continues.
  I2  A run keeps its slot and its keys until its code has ended, even after it was stopped.
  I3  A handler that cannot serve any more calls `on_failure`.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Coroutine, Hashable
from contextlib import suppress
from contextvars import Context, copy_context
from typing import Any

from ..errors import Error, Failed, Overloaded, is_retry_later
from ..named_errors import (
    CommitStalled,
    ConnectionLost,
    NodeClosed,
    NodeUnreachable,
    NotReady,
    TimedOut,
    TokenExpired,
    TokenRefused,
    TokenRevoked,
)
from ..records import Document
from ..transport.local_node import LAST_PAUSE, log
from ..transport.session import Session
from ..transport.timeouts import time_limit
from .handlers import is_async
from .runs import CLOSED, Outcome, Run, current_run, is_ctrl_c, keys, outcome_of
from .slots import SLOT_LOOK, Slots
from .worker_threads import SlotThreads, stack_of

FAREWELL = 1.0  # seconds that a stopping client waits for a node that does not respond

PASSING = (
    NodeUnreachable,
    ConnectionLost,
    NotReady,
    NodeClosed,
    TimedOut,
    Overloaded,
    CommitStalled,
)


class Serving:
    """A registered handler and its runs. Subclasses read the node's stream and report outcomes."""

    _expected: tuple[type[Exception], ...] = ()  # a subclass reports these itself
    _can_pause = False  # whether its handler may raise Retry(pause=True)
    _lending: Slots | None = None  # if its runs give up their slots while they wait

    def __init__(
        self, session: Session, name: str, handler: Callable[..., Any], slots: int
    ) -> None:
        self.name = name
        self._loop = asyncio.get_running_loop()
        self.ready: asyncio.Future[None] = self._loop.create_future()  # or why it does not serve
        self._node = session._node
        self._grace = session._grace
        self._handler = handler
        self._is_async = is_async(handler)
        self._slots = slots
        self._threads = SlotThreads(name, slots, self._grace)
        self._is_watched: Callable[[], bool] = lambda: session._watchers > 0
        self._runs: set[Run] = set()
        self._unknown: set[Run] = set()  # runs that the node does not count
        self._is_draining = False
        self.was_accepted = False  # by the node, at any time
        self._is_retired = False
        self._is_closed = False
        self._context = Context()  # of the reader, with which each run begins
        self._terms: Hashable = None  # what it asks of the node; None is equal to no other terms

    # ---- for subclasses to define

    async def _read(self) -> None:
        """Takes work from the node until it is cancelled, also across restarts of the node."""
        raise NotImplementedError

    async def _announce_stop(self) -> None:
        """Tells the node that this handler stops cleanly and wants no new work."""

    def _call(
        self, run: Run, handler: Callable[..., Any], is_coroutine: bool, arguments: Any
    ) -> Coroutine[Any, Any, Any]:
        """Runs the user's code. The run keeps its slot until this has ended."""
        return run.call(handler, is_coroutine, arguments)

    # ---- life cycle

    def start(
        self, on_failure: Callable[[Exception], None], after: list[asyncio.Task[None]]
    ) -> None:
        """It registers with the node once the tasks `after` have ended."""
        self._on_failure = on_failure
        self._reader = self._loop.create_task(self._serve(after))
        self._reader.add_done_callback(lambda _: self._threads.close())

    def adopt(self, other: Serving) -> bool:
        """Takes over the function of a handler with equal terms, which then need not start.

        The stream stays open, so no work is missed and the slots remain a limit for both functions.
        """
        is_serving = not (self._is_draining or self._reader.done() or self.failure)
        if not is_serving or other._terms is None or other._terms != self._terms:
            return False
        self._handler, self._is_async = other._handler, other._is_async
        return True

    @property
    def failure(self) -> BaseException | None:
        """Why it is not served, if it has failed."""
        return self.ready.exception() if self.ready.done() else None

    def retire(self) -> asyncio.Task[None]:
        """Takes no new work from now on. The returned task ends once the node knows that."""
        self._is_retired = self._is_draining = True
        if not self.ready.done():
            self.ready.set_result(None)
            self._reader.cancel()
        is_open = not self._reader.done() and not self._is_closing
        return self._loop.create_task(self._say_farewell() if is_open else asyncio.sleep(0))

    async def _serve(self, after: list[asyncio.Task[None]]) -> None:
        self._context = copy_context()
        try:
            if after:
                await asyncio.wait(after)
            await self._read()
        except Exception as error:
            if isinstance(error, TokenExpired | TokenRefused | TokenRevoked):
                for run in self._runs:  # their work goes to other workers
                    self._stop(run, "lost")
            if not (self._is_closing or self._is_retired or self._node.is_closed):
                self._fail(error)

    def _fail(self, error: Exception) -> None:
        unexpected = None if isinstance(error, Error) else error
        log.error("%s is not served: %s", self.name, error, exc_info=unexpected)
        if self.ready.done():
            self.ready = self._loop.create_future()
        self.ready.set_exception(error)
        self.ready.exception()  # it was logged, so nobody has to await it
        self._on_failure(error)

    def _on_opened(self) -> None:
        """The node has accepted the stream. It knows nothing of earlier runs, or of a drain."""
        self.was_accepted = True
        self._unknown = set(self._runs)
        if self._is_retired:  # another drain request would also reach its successor
            self._reader.cancel()
        elif self._is_draining:
            self._farewell = self._loop.create_task(self._say_farewell())
        if not self.ready.done():
            self.ready.set_result(None)

    @property
    def _is_closing(self) -> bool:
        """asyncio.run() cancels all tasks at its end, which is a close() too."""
        return self._is_closed or self._reader.cancelling() > 0

    @property
    def is_idle(self) -> bool:
        """Whether nothing is left that a drain should wait for."""
        return all(run.is_stuck for run in self._runs)

    async def drain(self) -> None:
        """Takes no new work from now on. Running work continues."""
        if self._is_draining:
            return
        self._is_draining = True
        if self.ready.done() and not self._reader.done():
            await self._say_farewell()

    async def _say_farewell(self) -> None:
        with suppress(Error, TimeoutError):  # the node then takes the stop for a crash
            async with time_limit(FAREWELL):
                await self._announce_stop()

    async def close(self, patience: float) -> bool:
        """Stops all runs, and gives coroutines `patience` seconds to clean up.

        The node gives their work to other workers. Results that are ready are still reported.
        Returns False if a coroutine is still running.
        """
        self._is_closed = True
        own = current_run.get()  # a handler may close its own mesh
        for run in self._runs - {own}:
            run.stop(CLOSED)
        try:
            await self.drain()
            if jobs := {run.job for run in self._runs - {own} if run.job and not run.is_stuck}:
                await asyncio.wait(jobs, timeout=patience)
        finally:
            self._reader.cancel()
        await asyncio.wait([self._reader])
        return not any(run.has_slot and not run.is_in_thread for run in self._runs - {own})

    # ---- runs

    def _begin(self, run: Run, work: Coroutine[Any, Any, None]) -> None:
        """`work` must remove the run from `_runs` when it ends."""
        self._runs.add(run)
        # The end of one run may begin the next, which must not inherit its context variables.
        run.job = self._loop.create_task(work, context=self._context.copy())

    async def _execute(self, run: Run, arguments: tuple[Any, ...]) -> Outcome:
        """Calls the handler as soon as the run has a slot (I1, I2)."""
        token = current_run.set(run)
        handler, is_coroutine = self._handler, self._is_async  # adopt() may change them meanwhile
        run.is_cancellable, run.handler, run.threads = True, handler, self._threads
        try:
            while not run.stopped and not run.has_slot and self._take_slot(run) is not None:
                await asyncio.sleep(SLOT_LOOK)
            if self._lending is not None and not run.stopped:
                await self._lending.take(run)
            value = None if run.stopped else await self._call(run, handler, is_coroutine, arguments)
            outcome = Outcome("done", value)
        except BaseException as error:
            is_collected = self._node.is_inherited or not self._loop.is_running()
            if is_collected or is_ctrl_c(error):
                raise
            is_cancelled = isinstance(error, asyncio.CancelledError)
            if is_cancelled and self._is_closing:
                run.stopped = CLOSED
            outcome = outcome_of(error)
            outcome.raised = error
            is_expected = isinstance(outcome.error, self._expected) or (
                is_cancelled and run.stopped
            )
            if outcome.end == "failed" and not is_expected:
                log.error("%s: the handler failed on %s", self.name, run.id, exc_info=error)
            elif is_retry_later(error):
                log.warning("%s: %s has to wait: %s", self.name, run.id, outcome.reason)
            if outcome.pauses and not self._can_pause:
                log.error("%s: Retry(pause=True) pauses only a skill; call mesh.pause()", self.name)
        finally:
            self._release(run)
        current_run.reset(token)  # the job's context would keep the run in a cycle
        if run.job is not None and run.job.cancelling():
            with suppress(asyncio.CancelledError):  # one may be pending; it must not hit the report
                await asyncio.sleep(0)
            while run.job.uncancel():
                pass
        # A stopped handler may have returned early, so its value is not a result.
        return Outcome("stopped", reason=run.stopped) if run.stopped else outcome

    def _release(self, run: Run) -> None:
        run.is_cancellable = False
        keys.release(run)
        if self._lending is not None:
            self._lending.release(run)
        if run.timer is not None:
            run.timer.cancel()
        if run.is_stuck and not self._is_closing:
            log.warning("%s: the handler of %s has stopped after all", self.name, run.id)

    def _take_slot(self, run: Run) -> Run | None:
        """Gives the run a slot, or returns a run that is in its way.

        The node limits the runs that it knows of, and lends the slots of waiting ones. The client
        counts only while it has runs that the node has forgotten.
        """
        if self._unknown:
            self._unknown &= self._runs
        if self._unknown:
            busy = [
                each for each in self._runs if each.has_slot and not (each.waits or each.is_lent)
            ]
            if len(busy) >= self._slots:
                return busy[0]
        return keys.take(run)

    def _stop(self, run: Run, why: str) -> None:
        if run.stopped:
            return
        run.stop(why)
        if run.has_slot:
            run.timer = self._loop.call_later(self._grace, self._give_up, run)

    def _give_up(self, run: Run) -> None:
        if self._is_closing:
            return
        run.is_stuck = True
        log.error(
            "%s: the handler of %s has not stopped %g s after it was asked to (%s). It is at:\n%s",
            *(self.name, run.id, self._grace, run.stopped),
            stack_of(run.thread if run.is_in_thread else run.job),
        )
        self.check_slots()

    def check_slots(self) -> None:
        """Fails if all slots are stuck. Inside an application, it waits for one to come back."""
        if self.failure or sum(x.is_stuck and x.has_slot for x in self._runs) < self._slots:
            return
        error = Failed(
            f"{self.name} has no slot left: {self._slots} of {self._slots} handlers have "
            f"not stopped within {self._grace:g} s",
            "give blocking calls a timeout, check `stopped` of the task or event, or raise "
            "connect(grace=)",
            stuck=True,
        )
        if self._is_watched():
            self._fail(error)
        else:
            log.error("%s; it takes work again when one of them returns", error.message)

    async def _post(self, path: str, fields: Document) -> bool:
        """Sends a report until the node responds. Returns whether the report was accepted."""
        while True:
            try:
                return bool((await self._node.call("POST", path, fields, safe=True)).get("counts"))
            except PASSING:
                if self._is_closing:
                    raise
                await asyncio.sleep(LAST_PAUSE)
