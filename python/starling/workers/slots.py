"""The slots of a skill whose handlers wait.

A node lends the slot of a waiting handler to another task, and that task may still run when the
wait ends. So the client counts too, from the first loan on.

A run that waits for an act, a lease or a claim yields its slot to runs that return from a wait,
because one of them may hold that lock. It does not yield to new tasks, which would only queue up.
"""

from __future__ import annotations

import asyncio
from contextlib import suppress
from typing import Any

from ..transport.timeouts import time_limit
from .runs import Run, current_run, in_loop

SLOT_LOOK = 0.02  # seconds between two checks of a run that waits for a slot
YIELD_AFTER = 0.05  # seconds of waiting for a lock; also the time between two checks


class Slots:
    """Returning runs go first. Otherwise runs get their slots in the order in which they ask."""

    def __init__(self, size: int) -> None:
        self._size = size
        self._working: set[Run] = set()
        self.lent = 0  # runs that have given up their slot
        self.has_lent = False
        self._line = asyncio.Lock()
        self._returning: list[Run] = []
        self._freed = asyncio.Event()

    async def take(self, run: Run) -> None:
        if self.has_lent:
            async with self._line:
                while self._returning or sum(not x.waits for x in self._working) >= self._size:
                    await self._await_change()
        self._working.add(run)

    def works(self, run: Run) -> bool:
        return run.is_lent or run in self._working

    def try_return(self, run: Run) -> bool:
        if self._returning or not self._has_room(run):
            return False
        self._occupy(run)
        return True

    async def take_back(self, run: Run) -> None:
        await self.await_room(run)
        self._occupy(run)

    async def await_room(self, run: Run) -> None:
        """For a run that has lent or yielded its slot."""
        self._returning.append(run)
        try:
            while self.has_lent and not (self._returning[0] is run and self._has_room(run)):
                await self._await_change()
        finally:
            self._returning.remove(run)
            self._freed.set()

    def _has_room(self, run: Run) -> bool:
        others = (each for each in self._working if each is not run)
        return sum(not (each.waits or each.is_yielding) for each in others) < self._size

    def _occupy(self, run: Run) -> None:
        self._end_loan(run)
        self._working.add(run)

    async def _await_change(self) -> None:
        """A run that enters mesh.offer(), or yields, frees its slot without notice."""
        self._freed.clear()
        with suppress(TimeoutError):
            async with time_limit(SLOT_LOOK):
                await self._freed.wait()

    def lend(self, run: Run) -> None:
        self.release(run)
        self.lent += 1
        run.is_lent = self.has_lent = True

    def release(self, run: Run) -> None:
        self._end_loan(run)
        self._working.discard(run)
        self._freed.set()

    def _end_loan(self, run: Run) -> None:
        self.lent -= run.is_lent
        run.is_lent = False


async def yield_until(granted: asyncio.Future[Any]) -> None:
    """In the handler of a skill, this waits for a lock. The lock may belong to another loop."""
    run, here = current_run.get(), asyncio.get_running_loop()
    if run is None or run.job is None or (await_lock := run.await_lock) is None:
        return

    async def is_decided() -> bool:
        await in_loop(here, asyncio.wait([granted], timeout=YIELD_AFTER))
        return granted.done()

    try:
        if not await is_decided():
            await in_loop(run.job.get_loop(), await_lock(is_decided))
    finally:
        granted.cancel()
