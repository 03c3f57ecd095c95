"""The order in which the calls of one run begin, and in which the handler gets their outcomes.

    fresh ──> running (a step) | listening (a wait) ──> ended ──> delivered
      ^── dormant: an earlier run gave the call up, and this one has not cancelled it yet

A handler has *settled* when none of its code is ready to run. Each time, the delivery does the
first of these that applies: it begins the fresh calls, delivers the call with the earliest recorded
choice, delivers the outcome that happened first, or lets the link rest.

Invariants:
  I1  The handler settles between any two deliveries, and before a call begins.
  I2  Nothing is delivered while calls begin, because one of them may have ended earlier.
  I3  A step's function starts only with a slot, and after all urgent choices are stored.
  I4  The delivery never waits for a call that the handler has not made.
"""

from __future__ import annotations

import asyncio
import heapq
import time
import weakref
from collections.abc import Callable, Coroutine, Iterator
from contextlib import contextmanager, suppress
from typing import Any, Protocol, TypeAlias, cast

from ..errors import Error
from ..records import Document
from ..workers.runs import CLOSED, Run, current_run
from .calls import Call as Call
from .choices import Choices
from .run_locks import Locks

SETTLE_MAX = 100  # iterations of the event loop; a handler that polls never settles
SETTLE_BLIND = 32  # the same, for an event loop that does not show what is ready
PATIENCE = 10.0  # seconds by which a given-up call may outlast the run that gave it up
STEPS_LOOK = 0.01  # seconds between two checks whether running steps have ended
UNWINDING = 1.0  # seconds for a handler to fail, before its cancellations are sent


class Link(Protocol):
    """The way from a run to the mesh. Its coroutines raise CancelledError if the run must stop."""

    delivery: Delivery
    epoch: str

    @property
    def locks(self) -> Locks: ...

    async def check(self) -> None:
        """Raises if the run was stopped."""

    def has_slot(self) -> bool:
        """If the run has lent its slot, this asks for one, and pokes the delivery when it comes."""

    async def resume(self) -> None:
        """Returns when the run has a slot."""

    def is_current(self) -> bool:
        """Whether the mesh has confirmed the run so recently that a step needs no begin()."""

    def hands_over(self) -> bool:
        """Whether further steps are left to another worker."""

    async def begin(self, calls: list[Call]) -> None:
        """Passes each call to Delivery.begun() or Delivery.ended()."""

    def forget(self, call: Call) -> None:
        """The handler has cancelled the call."""

    async def admit(self, fields: Document) -> Document:
        """Asks which held calls may begin, or why the run must stop (holding.py)."""

    def diverge(self, stop: Document) -> None:
        """Stops the run, because its code has left the recorded path."""

    def rest(self) -> None:
        """The handler has settled, and nothing can be delivered."""

    async def store(self, action: str, fields: Document) -> Document:
        """Sends the run's choices with a "step", a "save" or an empty "begin"."""

    async def question(self, id: str) -> Document:
        """The question in the human inbox, or nothing if it cannot be read."""

    async def progress(self, note: str) -> bool: ...

    async def spend(self, action: str, fields: Document) -> None:
        """Sends a "charge" or a "settle", also for a stopped run. Any event loop may call this."""

    async def emit(self, fields: Document, step: Call | None, size: int) -> None: ...

    def replayed(self, step: str) -> None:
        """The chunks of this recorded step follow those that the run has emitted."""


_Queue: TypeAlias = list[tuple[float, int, Call]]


class Delivery:
    def __init__(self, link: Link, choices: Choices, run: Run | None) -> None:
        self.choices = choices
        self.run = run
        self.open: dict[str, Call] = {}  # until the handler has the outcome, or has cancelled
        self.fresh: dict[str, Call] = {}
        self.listening: dict[str, Call] = {}
        self.dormant: set[Call] = set()
        # The steps and saves that need the slot, each with the task to cancel.
        self.running: dict[Call, asyncio.Task[Any] | None] = {}
        self.left: list[Call] = []  # they were open when the handler ended
        self.handovers = 0  # branches that wait to be handed over (handover.py)
        # While calls are held (holding.py), it returns the last choice that may be replayed.
        self.horizon: Callable[[], int] | None = None
        self.jobs: set[asyncio.Task[None]] = set()
        self.is_over = False
        self.may_be_failing = False  # the last outcome was a failure
        self._link: Link = weakref.proxy(link)  # a cycle would leave each run to the collector
        self._replays: _Queue = []
        self._steps: _Queue = []
        self._waits: _Queue = []
        self._count = 0
        self._is_after_wait = False
        self._holding: set[Call] = set()  # steps that may record the winner of a race
        self._blocks = 0
        self._is_settling = False
        self._flusher: asyncio.Task[None] | None = None

    # ---- for the step log

    def add(self, call: Call) -> None:
        self.open[call.name] = call
        if self._is_after_wait and call.kind == "step":
            call.follows_wait = True
            self._holding.add(call)

    def replay(self, call: Call, index: int) -> None:
        self._push(self._replays, index, call)

    def keep_pending(self, call: Call, seconds: float) -> None:
        """Begins a given-up call after all, if changed code does not cancel it again."""

        def revive() -> None:
            self.dormant.discard(call)
            self.choices.strike_try(call.name)
            call.choice = None
            if call.outcome is None:
                self.reopen(call)
            else:
                self.ended(call, call.outcome)

        self._holding.discard(call)
        self.dormant.add(call)
        call.timer = asyncio.get_running_loop().call_later(seconds + PATIENCE, revive)

    def begin(self, call: Call) -> bool:
        """Returns whether the function of a step may start at once. Otherwise, park() the call."""
        if call.kind == "step" and self._needs_no_request() and self._is_alone(call):
            self._note_began(call)
            return True
        self.fresh[call.name] = call
        return False

    def returned(self, call: Call) -> None:
        """The function has ended. Later outcomes wait until its result is stored."""
        self._push(self._steps, 1000 * time.time(), call)

    async def let_waits_pass(self, call: Call) -> None:
        """Returns when the waits that are due before a step's result have been delivered.

        Their choices must be stored with that result. A later run cannot tell that the function
        has awaited something, and would hold them back.
        """
        while len(self.open) > 1 and self.is_open(call) and call not in self._holding:
            queue = self._next_queue()
            is_due = queue and queue is not self._steps
            if self.is_over or not (is_due or self._blocks or self._is_settling):
                return
            await asyncio.sleep(STEPS_LOOK)

    def take_turn(self, call: Call) -> bool:
        """Returns whether the handler may get the outcome at once. Otherwise, park() the call."""
        if is_alone := self._is_alone(call):
            self.note_delivered(call.kind)
        return is_alone

    def note_delivered(self, kind: str) -> None:
        self._is_after_wait = kind != "step"

    def is_idle_in_handler(self) -> bool:
        """Whether a call of the running code would be alone, and could be delivered at once."""
        return not self.open and self._is_only_code(asyncio.current_task())

    async def park(self, call: Call) -> None:
        """Returns when the call is delivered, or when the function of a step may start."""
        if self.is_over:
            raise asyncio.CancelledError
        call.future = asyncio.get_running_loop().create_future()
        self.poke()
        await call.future

    def remove(self, call: Call) -> bool:
        """Returns whether the call was open."""
        if self.open.get(call.name) is not call:
            return False
        del self.open[call.name]
        self.fresh.pop(call.name, None)
        self.listening.pop(call.name, None)
        self._holding.discard(call)
        if call.timer is not None:
            call.timer.cancel()
            self.dormant.discard(call)
        if self.open:
            self.poke()
        else:
            self._replays.clear()
            self._steps.clear()
            self._waits.clear()
        return True

    @contextmanager
    def blocked(self) -> Iterator[None]:
        """In the block, no call begins and no outcome is delivered."""
        self._blocks += 1
        try:
            yield
        finally:
            self._blocks -= 1
            if self.open:
                self.poke()

    async def let_cancellations_act(self) -> None:
        """cancel() acts in a later iteration, so a request could otherwise overtake its gave_up."""
        turns = 0
        while self.open and not self._has_settled(turns):
            await asyncio.sleep(0)
            turns += 1

    def spawn(self, work: Coroutine[Any, Any, None]) -> asyncio.Task[None]:
        """Runs the work until the run ends."""
        job = asyncio.create_task(work)
        self.jobs.add(job)
        job.add_done_callback(self.jobs.discard)
        return job

    async def uninterrupted(self, work: Coroutine[Any, Any, None]) -> None:
        """Only the end of the run interrupts the work. A cancellation acts at the next await."""
        job, caller = self.spawn(work), cast("asyncio.Task[Any]", asyncio.current_task())
        earlier = caller.cancelling()

        def cancel_again() -> None:
            if caller.cancelling() > earlier:  # a timeout whose block has ended takes it back
                caller.uncancel()
                caller.cancel()

        with self.blocked():
            while not job.done():
                try:
                    await asyncio.wait([job])
                except asyncio.CancelledError:
                    if self.is_over or (self.run and self.run.stopped):
                        job.cancel()
                        raise
            if caller.cancelling() > earlier:
                asyncio.get_running_loop().call_soon(cancel_again)
        job.result()

    async def leave(self, grace: float) -> None:
        """The handler has ended. Its running steps and their calls go on for `grace` seconds."""
        for call in [each for each in self.open.values() if not each.is_nested]:
            self.left.append(call)
            self.remove(call)
            self._link.forget(call)
        run, until = self.run, time.monotonic() + grace
        cancelled: set[asyncio.Task[Any]] = set()
        while tasks := set(self.running.values()):
            if run and run.stopped == CLOSED and tasks == {None}:
                return  # a closing client waits for no thread
            if (run and run.stopped) or time.monotonic() >= until:
                for task in tasks - cancelled:
                    if task and not task.cancelling():  # that would interrupt its cleanup
                        task.cancel()
                        cancelled.add(task)
                self.end()
            try:
                await asyncio.sleep(STEPS_LOOK)
            except asyncio.CancelledError:
                if not (run and run.stopped):
                    raise

    def end(self) -> None:
        """Cancels every call that waits for its turn."""
        self.is_over = True
        if not (self.open or self.left or self.jobs):
            return
        for call in (*self.open.values(), *self.left):
            if call.future is not None:
                call.future.cancel()
        for job in self.jobs:
            job.cancel()

    # ---- for the link

    @property
    def only_waits(self) -> bool:
        """Whether the handler awaits the mesh, and the function of no step runs."""
        is_waiting = self.open or self.running or self._blocks
        return bool(is_waiting) and not any(call.is_in_function for call in self.running)

    def may_be_recorded(self, step: Call) -> bool:
        """A step can outlast its call: after the handler has raised, or while it is stored."""
        working = (each.inside if each.kind == "save" else each for each in self.running)
        return self.is_open(step) or (not self.is_over and step in working)

    def is_open(self, call: Call) -> bool:
        return self.open.get(call.name) is call

    def begun(self, call: Call) -> None:
        if not self.is_open(call):
            return
        if call.kind != "step":
            self.listening[call.name] = call
        elif (self._link.hands_over() and not call.is_nested) or not self._link.has_slot():  # I3
            self.fresh[call.name] = call
        else:
            _wake(call)

    def ended(self, call: Call, outcome: Document | Exception, at_ms: float | None = None) -> None:
        if not self.is_open(call):
            return
        self.listening.pop(call.name, None)
        if not isinstance(outcome, Exception):
            if call.fits is not None and not call.fits(outcome):
                self.choices.note("rejected", call.name)
                self.reopen(call)
                return
            at_ms = at_ms or outcome.get("at_ms")
        call.outcome = outcome
        queue = self._steps if call.kind == "step" else self._waits
        self._push(queue, at_ms or 1000 * time.time(), call)
        self.poke()

    def reopen(self, call: Call) -> None:
        if self.is_open(call):
            self.listening.pop(call.name, None)
            self.fresh[call.name] = call
            self.poke()

    def poke(self) -> None:
        """Something has changed, so the delivery looks again when the handler has settled."""
        if not (self._is_settling or self.is_over):
            self._is_settling = True
            asyncio.get_running_loop().call_soon(self._settle, 1)

    # ---- settling

    def _has_settled(self, turns: int) -> bool:
        """asyncio has no public way to tell, but each ready callback has its owner's context."""
        ready = getattr(asyncio.get_running_loop(), "_ready", None)
        if ready is None:
            return turns >= SETTLE_BLIND
        for handle in ready.copy():  # other threads may append
            if handle._context.get(current_run) is self.run:
                return turns >= SETTLE_MAX
        return True

    def is_quiet(self, looks: int) -> bool:
        """Whether the handler has settled and nothing is delivered, as seen `looks` times."""
        is_busy = self._blocks or self._deliverable()
        return not is_busy and (self._has_settled(0) or looks >= SETTLE_MAX)

    def _is_alone(self, call: Call) -> bool:
        """Whether the handler itself awaits its only call, so that it has settled already."""
        return len(self.open) == 1 and self._is_only_code(call.task)

    def _is_only_code(self, task: asyncio.Task[Any] | None) -> bool:
        run = self.run
        return (
            run is not None
            and not (self._blocks or self.horizon or run.is_lent or run.stopped)
            and task is run.job
            and (not run.has_tasks or self._has_settled(0))
        )

    def _settle(self, turns: int) -> None:
        # A function may end before the handler has settled, if what it awaits is ready soon.
        self._holding = {call for call in self._holding if not call.is_in_function}
        if not self._has_settled(turns):
            asyncio.get_running_loop().call_soon(self._settle, turns + 1)
            return
        self._is_settling = False
        if self.is_over or (self.run and self.run.stopped):
            return
        if self._blocks or (self.fresh and self._begin_fresh()):
            return
        if (queue := self._deliverable()) and self._link.has_slot():
            call = heapq.heappop(queue)[2]
            self.note_delivered(call.kind)
            _wake(call)
            self.poke()
            return
        if self._flusher is None and self.choices.unsent() - {"began", "got"}:
            self._flusher = self.spawn(self._flush())
        self._link.rest()

    # ---- beginning

    def _needs_no_request(self) -> bool:
        return not self.choices.are_urgent and self._link.is_current()

    def _begin_fresh(self) -> bool:
        calls = list(self.fresh.values())
        if self._link.hands_over():
            calls = [call for call in calls if call.kind != "step" or call.is_nested]
        if any(call.kind == "step" for call in calls) and not self._link.has_slot():
            calls = [call for call in calls if call.kind != "step"]
        if not calls:
            return False
        for call in calls:
            del self.fresh[call.name]
            self._note_began(call)
        # The node must know whether a step is repeatable before it stores a receipt for it.
        are_plain = all(x.kind == "step" and "repeatable" not in (x.mark or ()) for x in calls)
        if are_plain and self._needs_no_request():
            for call in calls:
                _wake(call)
            self.poke()
        else:
            self._blocks += 1
            self.spawn(self._begin(calls))
        return True

    async def _begin(self, calls: list[Call]) -> None:
        try:
            await self._link.begin(calls)
        finally:
            self._blocks -= 1
        self.poke()

    def _note_began(self, call: Call) -> None:
        fields: Document = {} if call.kind == "step" else {"kind": call.kind}
        if call.inside is not None and call.kind != "reservation":  # see name_of_reservation
            fields["inside"] = call.inside.name
        if call.mark is not None:
            fields["value"] = call.mark
        self.choices.note("began", call.name, **fields)
        self.may_be_failing = False

    async def _flush(self) -> None:
        """Sends failures and cancellations although the handler makes no further call."""
        unsent = self.choices.unsent()
        if "released" in unsent or ("gave_up" in unsent and (self.may_be_failing or not self.open)):
            await asyncio.sleep(UNWINDING)
        while self.may_be_failing and any(x and x.cancelling() for x in self.running.values()):
            await asyncio.sleep(UNWINDING)
        with suppress(Error):  # the next call gets the same refusal, and raises it
            if self.choices.unsent():
                await self._link.store("begin", {})
            self.poke()
        self._flusher = None

    # ---- delivering

    def _push(self, queue: _Queue, order: float, call: Call) -> None:
        self._count += 1
        heapq.heappush(queue, (order, self._count, call))

    def is_blocked_by_horizon(self) -> bool:
        return self._deliverable() is not self._next_queue()

    def _deliverable(self) -> _Queue | None:
        """No outcome overtakes that of a held call, which would change the winner of a race."""
        queue = self._next_queue()
        if queue and self.horizon:
            return queue if queue is self._replays and queue[0][0] <= self.horizon() else None
        return queue

    def _next_queue(self) -> _Queue | None:
        """The queue whose first call is due."""
        for queue in (self._replays, self._steps, self._waits):
            while queue and not self.is_open(queue[0][2]):
                heapq.heappop(queue)
        if self._replays:
            return self._replays
        steps, waits = self._steps, self._waits
        if waits and not self._holding and not (steps and steps[0] < waits[0]):
            return waits
        return steps if steps and steps[0][2].outcome is not None else None


def _wake(call: Call) -> None:
    if call.future is not None and not call.future.done():
        call.future.set_result(None)
