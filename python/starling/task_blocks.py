"""The blocks of `task.lock` and `task.reserve`. Each begins with a wait, and ends with a choice.

Invariants:
  I1  A run that is suspended or stopped ends no block.
  I2  A block that raised ends only if the handler goes on, so the next attempt resumes it.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Coroutine
from contextlib import AbstractAsyncContextManager, ExitStack
from decimal import Decimal
from typing import Any, Generic, NoReturn, Protocol, TypeAlias, TypeVar

from .durations import Duration, in_seconds
from .errors import Invalid
from .failures import Failure
from .hold_replay import note_spent_in_step, spent_in_step
from .limits import Amount, _cost, _settled_once
from .records import Document
from .step_log import StepLog, current_step
from .wire import given, milliseconds, not_a_string

V = TypeVar("V")
Block: TypeAlias = AbstractAsyncContextManager[V]

CALLS_LISTED = 48  # so many names fit into a choice


class _Task(Protocol):
    stopped: str
    _log: StepLog
    _locks: dict[str, object]


class _Block:
    def __init__(self, task: _Task, name: str) -> None:
        self._task = task
        self._name = name
        self._calls: set[str] = set()
        self._watching = ExitStack()

    async def _on_call(self, name: str, _is_replay: bool) -> None:
        self._calls.add(name)

    async def _begin(self, method: str, kind: str, fields: Document) -> Document:
        self._task._log.require_choices(method)
        if (step := current_step()) is not None:
            raise Invalid(
                f"{method}({self._name!r}) is inside the step {step.name!r}, which may run again "
                "after the block has ended",
                "put the block around the step",
            )
        details: Document = (await self._wait(kind, fields))["details"]
        self._watching.enter_context(self._task._log.watching(self._on_call))
        return details

    async def _wait(self, kind: str, fields: Document) -> Any:
        return await self._task._log.wait(self._name, kind, fields)

    async def _end(self, error: object, spent: Decimal | None = None) -> None:
        log = self._task._log
        self._watching.close()
        if self._task.stopped or log.link.delivery.is_over or log.noted("released", self._name):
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


class LockBlock(_Block):
    """`branch` identifies the thread of a blocking handler."""

    def __init__(
        self, task: _Task, name: str, key: str, timeout: Duration | None, branch: object = None
    ) -> None:
        if not isinstance(key, str):
            raise not_a_string("key of a lock", key)
        super().__init__(task, name)
        self._key = key
        self._branch = branch
        self._within_ms = None if timeout is None else milliseconds("timeout", timeout)
        if timeout is not None and in_seconds(timeout) < 1:  # even a free lock takes a round trip
            raise Invalid(f"invalid timeout={timeout!r}", "wait for a lock for at least 1 second")

    async def _wait(self, kind: str, fields: Document) -> Any:
        if self._within_ms is None:
            return await super()._wait(kind, fields)
        log, sleep = self._task._log, {"duration_ms": self._within_ms}
        name = self._timer_name()
        lock = asyncio.create_task(super()._wait(kind, fields))
        timer = asyncio.create_task(log.wait(name, "sleep", sleep, self._time_out))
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
            log.failures.add(Failure(error, [name], is_final=True))
            raise

    def _timer_name(self) -> str:
        """A timeout that is not replayed, as after a requeue, makes way for a new wait."""
        choices, name, number = self._task._log.choices, f"{self._name}/within", 1
        while choices.failures_of(name) and choices.next_try(name) is None:
            number += 1
            name = f"{self._name}/within-{number}"
        if number > 1 and choices.next_try(name) is None and choices.will_fail(self._name):
            choices.strike_try(self._name)
        return name

    def _time_out(self, _step: Document) -> NoReturn:
        raise TimeoutError(f"the lock {self._key!r} was not free within {self._within_ms} ms")

    async def __aenter__(self) -> None:
        branch = self._branch or asyncio.current_task()
        if self._task._locks.get(self._key) is branch:
            raise Invalid(
                f"the lock {self._name!r} would wait for ever: an enclosing block holds "
                f"{self._key!r}",
                "lock each key once; locks are not reentrant",
            )
        await self._begin("task.lock", "lock", {"key": self._key})
        self._task._locks[self._key] = branch

    async def __aexit__(self, kind: object, error: object, at: object) -> None:
        self._task._locks.pop(self._key, None)
        await self._end(error)


class TaskHold(_Block):
    """A reservation that all runs of a task share: `async with task.reserve(...) as held:`.

    Its `id`, `limit` and `amount` are those of the run that made the reservation.
    """

    def __init__(
        self, task: _Task, name: str, limit: str, amount: Amount, unit: str | None
    ) -> None:
        super().__init__(task, name)
        self.id = ""
        self.limit = limit
        self.amount = _cost(amount)
        self._unit = unit
        self._spent: Decimal | None = None
        self._is_open = False

    def __repr__(self) -> str:
        return f"<hold {self._name} on {self.amount} of {self.limit}>"

    def settle(self, spent: Amount) -> None:
        """Sets what was really spent. The rest is free again when the block ends.

        Args:
            spent: As for Hold.settle.

        Raises:
            IdDiffers: An earlier call in this block has settled another amount above 0.
            Invalid: The block has ended.
        """
        if not self._is_open:
            raise Invalid(f"{self!r} is not open", "call settle() inside its block")
        self._spent = _settled_once(self, self._spent, spent)
        note_spent_in_step(self._task._log, self._worker, self._name, self._spent)

    async def __aenter__(self) -> TaskHold:
        wanted = given(limit=self.limit, amount=str(self.amount), unit=self._unit)
        wanted["agent"] = self._task._log.agent
        held = await self._begin("task.reserve", "reservation", {"reservation": wanted})
        self.id, self.limit, self.amount = held["id"], held["limit"], Decimal(held["amount"])
        self._is_open = True
        self._worker = asyncio.get_running_loop()
        return self

    async def __aexit__(self, kind: object, error: object, at: object) -> None:
        self._is_open = False
        if self._spent is None:
            self._spent = spent_in_step(self._task._log, self._name)
        await self._end(error, self._spent)


class SyncBlock(Generic[V]):
    """A block for a handler that runs in a thread. `call` runs a coroutine in the worker's loop."""

    def __init__(
        self,
        block: Block[V],
        call: Callable[[Coroutine[Any, Any, Any]], Any],
    ) -> None:
        self._block = block
        self._call = call

    def __enter__(self) -> V:
        entered: V = self._call(self._block.__aenter__())
        return entered

    def __exit__(self, *raised: Any) -> None:
        self._call(self._block.__aexit__(*raised))

    # A coroutine under a plain decorator also gets a BlockingTask.
    async def __aenter__(self) -> V:
        return await self._block.__aenter__()

    async def __aexit__(self, *raised: Any) -> None:
        await self._block.__aexit__(*raised)
