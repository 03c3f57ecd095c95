"""The blocks of `task.lock` and `task.reserve`. Each begins with a wait, and ends with a choice.

Invariants:
  I1  A run that is suspended or stopped ends no block. It only reports what it has settled.
  I2  A block that raised ends only if the handler goes on, so the next attempt resumes it.
  I3  No new call begins in a block that an earlier run has ended. It first waits again, as
      NAME/again-N.
  I4  No new call builds on a call of its block that ran before another task held the lock, nor
      begins under another key than the one that the task has locked.
"""

from __future__ import annotations

import asyncio
import math
import shlex
import threading
from collections.abc import Callable, Coroutine
from contextlib import AbstractAsyncContextManager, ExitStack
from decimal import Decimal
from itertools import dropwhile
from typing import Any, Generic, NoReturn, Protocol, TypeAlias, TypeVar

from .codec.values import well_formed
from .deploys.asked import warn_if_unmarked
from .durations import Duration, in_seconds
from .errors import Invalid
from .failures import Failure
from .fences import new_fence
from .limits import Amount, _cost, _settled_once
from .records import Document
from .steps.call_hooks import guarding, watching
from .steps.enclosing import apart_from_step, is_thread_of_step
from .steps.hold_replay import note_spent_in_step, spent_in_step
from .steps.sections import name_of_reservation
from .steps.spending import settle_stopped
from .steps.step_log import StepLog, current_step
from .transport.wire import duration_field, given, milliseconds, not_a_string
from .workers.runs import current_run

V = TypeVar("V")
V_co = TypeVar("V_co", covariant=True)
Block: TypeAlias = AbstractAsyncContextManager[V]

CALLS_LISTED = 48  # so many names fit into a choice
STEPS_NAMED = 5  # in the reason of a dead letter
LINGER_LOOK = 0.05  # seconds between two checks whether the steps of a block have ended


class _Task(Protocol):
    stopped: str
    _log: StepLog
    _locks: dict[str, object]


class _Block:
    def __init__(self, task: _Task, name: str) -> None:
        self._task = task
        self._given_name = well_formed(name)
        self._number = 0  # of the opening that it has reached
        self._request: tuple[str, Document] = "", {}
        self._oldest = math.inf  # the choice with which its first replayed call began
        self._is_inside = False
        self._reopening = asyncio.Lock()
        self._calls: set[str] = set()
        self._watching = ExitStack()

    @property
    def _name(self) -> str:
        return self._name_of(self._number)

    def _name_of(self, number: int) -> str:
        return f"{self._given_name}/again-{number}" if number else self._given_name

    @property
    def _has_ended(self) -> bool:
        return self._task._log.noted("released", self._name) is not None

    def _began(self, name: str) -> int:
        began = self._task._log.noted("began", name)
        return int(began.get("number", 0)) if began else -1

    async def _on_call(self, name: str, _is_replay: bool) -> None:
        self._calls.add(name)

    async def _begin(self, method: str, kind: str, fields: Document) -> None:
        self._task._log.require_key(method)
        if (step := current_step()) is not None and not (step.is_tool and kind == "reservation"):
            raise Invalid(
                f"{method}({self._name!r}) is inside the step {step.name!r}, which may run again "
                "after the block has ended",
                "put the block around the step",
            )
        self._number, self._request = 0, (kind, fields)
        await self._wait(self._name, kind, fields)
        self._given_name = self._task._log.path.name_of(self._given_name)
        self._is_inside = True
        self._on_acquired()
        self._pass_openings()
        self._watching.enter_context(watching(self._on_call))
        self._watching.enter_context(guarding(self._guard))

    async def _wait(self, name: str, kind: str, fields: Document) -> Any:
        return await self._task._log.wait(name, kind, fields)

    def _on_acquired(self) -> None:
        """The block has reached an opening, which an earlier run may have ended."""

    def _pass_openings(self, *, passes_failures: bool = False) -> None:
        """Goes to the last recorded opening. A try of one that failed is replayed by a guard."""
        log = self._task._log
        while self._has_ended and (name := self._name_of(self._number + 1)) in log.recorded:
            if log.choices.will_fail(name) and not passes_failures:
                return
            self._number += 1
            self._on_acquired()

    async def _guard(self, name: str, kind: str) -> None:
        """I3"""
        log = self._task._log
        if name in log.recorded or log.choices.will_fail(name):
            if kind not in ("lock", "reservation"):
                self._oldest = min(self._oldest, self._began(name))
            return
        async with self._reopening:
            self._pass_openings()
            while self._is_inside and self._has_ended and not self._has_outlived_block(name):
                if self._request[0] == "lock":
                    log.holding.note_reopening(self._name, name)
                await self._wait(self._name_of(self._number + 1), *self._request)
                self._number += 1
                if self._is_inside:
                    self._on_acquired()
                    self._pass_openings()
                else:  # the call belongs to a branch that the handler has left behind
                    await self._end(None)
            if self._is_inside and not self._has_ended:
                await self._check_continuity()

    def _has_outlived_block(self, name: str) -> bool:
        """Whether the handler ended the block while this call was open."""
        was_open = self._began(name) >= 0 and not self._task._log.choices.failures_of(name)
        return was_open and self._began(self._name_of(self._number + 1)) < 0

    async def _check_continuity(self) -> None:
        """I4"""

    def _leave(self) -> None:
        self._pass_openings(passes_failures=True)
        self._is_inside = False
        self._watching.close()

    async def _end(self, error: object, spent: Decimal | None = None) -> None:
        log = self._task._log
        if self._task.stopped or log.link.delivery.is_over or self._has_ended:
            return  # I1
        value: Document = {} if spent is None else {"spent": str(spent)}
        if error is not None and value:
            earlier = log.noted("settled", self._name) or {"value": {}}
            log.note("settled", self._name, value=earlier["value"] | value, keep=True)
        if isinstance(error, Exception):
            value["raised"] = True
        # With these, the retry of a step in another branch does not reopen this block.
        if 0 < len(self._calls) <= CALLS_LISTED:
            value["calls"] = sorted(self._calls)
        log.note("released", self._name, value=value)
        if error is None:  # I2
            await log.flush()


class HeldLock:
    """A lock that a task holds: `async with task.lock("customer", key) as lock:`."""

    key: str

    def __init__(self, task: _Task, key: str) -> None:
        self.key = key
        self._task = task

    def __repr__(self) -> str:
        return f"<lock {self.key}>"

    @property
    def fence(self) -> int:
        """The fencing token, which rises with each run that works under the lock.

        Read it in the function of a step, and pass it to systems that can check it. A call
        that takes effect once, such as send(), refuses it as data, but accepts `int(lock.fence)`.

        Raises:
            Invalid: No step of the block is running this code.
        """
        fence = self._task._log.link.locks.fence(self.key) if current_step() else 0
        if not fence:
            raise Invalid(
                f"the lock {self.key!r} has a fencing token only inside a step of its block",
                'read it in the function: task.step("write", lambda: write(lock.fence))',
            )
        return new_fence(fence)


class LockBlock(_Block):
    """`branch` identifies the thread of a blocking handler."""

    def __init__(
        self, task: _Task, name: str, key: str, timeout: Duration | None, branch: object = None
    ) -> None:
        if not isinstance(key, str):
            raise not_a_string("key of a lock", key)
        super().__init__(task, name)
        self._key = well_formed(key)
        self._branch = branch
        self._within_ms = None if timeout is None else milliseconds("timeout", timeout)
        if timeout is not None and in_seconds(timeout) < 1:  # even a free lock takes a round trip
            raise Invalid(f"invalid timeout={timeout!r}", "wait for a lock for at least 1 second")

    async def _wait(self, name: str, kind: str, fields: Document) -> Any:
        if self._within_ms is None:
            return await super()._wait(name, kind, fields)
        log, sleep = self._task._log, {"duration_ms": self._within_ms}
        within = self._timer_name(log.path.name_of(name))
        lock = asyncio.create_task(super()._wait(name, kind, fields))
        timer = asyncio.create_task(log.wait(within, "sleep", sleep, self._time_out))
        try:
            ended, _ = await asyncio.wait([lock, timer], return_when=asyncio.FIRST_COMPLETED)
        finally:
            lock.cancel()
            timer.cancel()
        if lock in ended:
            return lock.result()
        try:
            return timer.result()
        except TimeoutError as error:
            # Each new sleep would reset the count of attempts, so the task must not be retried.
            log.failures.add(Failure(error, [within], is_final=True))
            raise

    def _timer_name(self, lock: str) -> str:
        """A timeout that is not replayed, as after a requeue, makes way for a new wait."""
        choices, name, number = self._task._log.choices, f"{lock}/within", 1
        while choices.failures_of(name) and choices.next_try(name) is None:
            number += 1
            name = f"{lock}/within-{number}"
        if number > 1 and choices.next_try(name) is None and choices.will_fail(lock):
            choices.strike_try(lock)
        return name

    def _time_out(self, _step: Document) -> NoReturn:
        raise TimeoutError(f"the lock {self._key!r} was not free within {self._within_ms} ms")

    def _on_acquired(self) -> None:
        log = self._task._log
        if not self._has_ended:
            log.link.locks.enter(self._key, self, log.agent)

    async def _check_continuity(self) -> None:
        log, first = self._task._log, self._number

        def tenure(number: int) -> object:
            return log.recorded[self._name_of(number)]["details"].get("tenure")

        while first and tenure(first - 1) == tenure(first):
            first -= 1
        if (held := log.recorded[self._name]["details"].get("key", self._key)) != self._key:
            await self._interrupt(f"the block now locks {self._key!r}, but the task holds {held!r}")
        elif first and self._oldest < self._began(self._name_of(first)):
            await self._interrupt(
                f"another task has held the lock {self._key!r} since the earlier steps of its block"
            )

    async def _interrupt(self, cause: str) -> None:
        link, name = self._task._log.link, self._given_name
        reason = (
            f"lock_interrupted: {cause}; to repeat the block and all later steps, requeue it with "
            f"--from-step {shlex.quote(name)}"
        )
        since = dropwhile(lambda each: each["name"] != name, self._task._log.path.records.values())
        later = (x for x in since if x["kind"] == "step" and x["name"] not in self._calls)
        if done := [repr(each["name"]) for each in later if each.get("has_result")]:
            shown = done[:STEPS_NAMED] + ["..."] * (len(done) > STEPS_NAMED)
            reason += f" (also repeats {', '.join(shown)})"
        fields = {"reason": reason, "retry": False, "step": name, "escaped": [name]}
        link.locks.end_run("fail", fields)
        await link.check()

    def _has_steps(self) -> bool:
        delivery = self._task._log.link.delivery
        calls = (*delivery.open.values(), *delivery.running)
        return any(call.kind == "step" and call.name in self._calls for call in calls)

    async def _keep_lease_for_steps(self) -> None:
        """No other run may begin a step under the lock while steps of this block go on."""
        while self._has_steps():
            await asyncio.sleep(LINGER_LOOK)
        self._task._log.link.locks.leave(self._key, self)

    async def __aenter__(self) -> HeldLock:
        branch = self._branch or asyncio.current_task()
        if self._task._locks.get(self._key) is branch:
            raise Invalid(
                f"the lock {self._name!r} would wait for ever: an enclosing block holds "
                f"{self._key!r}",
                "lock each key once; locks are not reentrant",
            )
        await self._begin("task.lock", "lock", {"key": self._key})
        self._task._locks[self._key] = branch
        return HeldLock(self._task, self._key)

    async def __aexit__(self, kind: object, error: object, at: object) -> None:
        link = self._task._log.link
        self._task._locks.pop(self._key, None)
        self._leave()
        if link.delivery.is_over:
            return  # the lease ends with the handler and its steps
        if self._has_steps():
            link.delivery.spawn(self._keep_lease_for_steps())
        else:
            link.locks.leave(self._key, self)
        await self._end(error)


class TaskHold(_Block):
    """A reservation that all runs of a task share: `async with task.reserve(...) as held:`.

    Its `id`, `limit` and `amount` are those of the run that made the reservation.
    """

    def __init__(self, task: _Task, name: str, limit: str, amount: Amount, **options: Any) -> None:
        super().__init__(task, name_of_reservation(name))
        self.id = ""
        self.limit = limit
        self.amount = _cost(amount)
        self._unit, timeout = options["unit"], options["timeout"]
        self._within = given(duration_ms=duration_field("timeout", timeout))
        self._is_after_stop = False  # the call of settle()
        self._spent: Decimal | None = None
        self._is_open = False

    def __repr__(self) -> str:
        return f"<hold {self._name} on {self.amount} of {self.limit}>"

    def settle(self, spent: Amount) -> None:
        """Sets what was really spent. The rest is free again when the block ends.

        It also counts in a run that is being stopped, as in a `finally` clause.

        Args:
            spent: As for Hold.settle.

        Raises:
            IdDiffers: An earlier call in this block has settled another amount above 0.
            Invalid: The block has ended.
        """
        if not self._is_open:
            raise Invalid(f"{self!r} is not open", "call settle() inside its block")
        before, self._spent = self._spent, _settled_once(self, self._spent, spent)
        if before != self._spent:
            self._is_after_stop = bool(self._task.stopped)
        if current_step() is not None:
            note_spent_in_step(self._task._log, self._worker, self._name, self._spent)
        elif before != self._spent:
            self._worker.call_soon_threadsafe(self._note_spent)

    def _note_spent(self) -> None:
        """The block goes on, so the amount is stored in case the worker dies."""
        if self._is_open and not self._has_ended:
            value = {"spent": str(self._spent)}
            self._task._log.note("settled", self._name, value=value, keep=True)

    def _on_acquired(self) -> None:
        held = self._task._log.recorded[self._name]["details"]
        self.id, self.limit, self.amount = held["id"], held["limit"], Decimal(held["amount"])

    async def __aenter__(self) -> TaskHold:
        wanted = given(limit=self.limit, amount=str(self.amount), unit=self._unit)
        wanted["agent"] = self._task._log.agent
        await self._begin("task.reserve", "reservation", {"reservation": wanted, **self._within})
        log, name = self._task._log, self._name
        warn_if_unmarked(log, name, *self._request, log.recorded[name]["details"])
        self._is_open = True
        self._worker = asyncio.get_running_loop()
        return self

    async def __aexit__(self, kind: object, error: object, at: object) -> None:
        self._is_open = False
        self._leave()
        if self._spent is None:
            self._spent = spent_in_step(self._task._log, self._name)
        if self._task.stopped and self._spent is not None and not self._has_ended:
            fields = {"limit": self.limit, "id": self.id, "spent": str(self._spent)}
            await settle_stopped(self._task._log, fields | {"after_stop": self._is_after_stop})
        await self._end(error, self._spent)


class _GuardedBlock(Protocol[V_co]):
    _task: _Task

    async def _guard(self, name: str, kind: str) -> None: ...

    async def __aenter__(self) -> V_co: ...

    async def __aexit__(self, kind: object, error: object, at: object) -> None: ...


class SyncBlock(Generic[V]):
    """A block for a handler that runs in a thread. `call` runs a coroutine in the worker's loop."""

    def __init__(
        self,
        block: _GuardedBlock[V],
        call: Callable[[Coroutine[Any, Any, Any]], Any],
    ) -> None:
        self._block = block
        self._call = call
        self._guarding = ExitStack()
        self._apart = ExitStack()

    def __enter__(self) -> V:
        with ExitStack() as apart:
            if is_thread_of_step():  # release 0.2 allowed a block there
                apart.enter_context(apart_from_step())
            entered: V = self._call(self._block.__aenter__())
            self._apart = apart.pop_all()
        run, guard = current_run.get(), self._block._guard
        if run is not None and run.thread is threading.current_thread():
            guards = self._block._task._log.guards  # the threads that it starts lack its context
            guards.append(guard)
            self._guarding.callback(guards.remove, guard)
        else:
            self._guarding.enter_context(guarding(guard))
        return entered

    def __exit__(self, *raised: Any) -> None:
        self._guarding.close()
        try:
            self._call(self._block.__aexit__(*raised))
        finally:
            self._apart.__exit__(*raised)

    # A coroutine under a plain decorator also gets a BlockingTask.
    async def __aenter__(self) -> V:
        return await self._block.__aenter__()

    async def __aexit__(self, *raised: Any) -> None:
        await self._block.__aexit__(*raised)
