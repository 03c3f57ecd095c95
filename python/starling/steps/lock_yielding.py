"""A run that waits for an act, a lease or a claim yields its slot and its permit meanwhile."""

from __future__ import annotations

import asyncio
import math
from collections.abc import Awaitable, Callable
from contextlib import suppress
from typing import Protocol

from ..errors import Error
from ..transport.local_node import LocalNode
from ..workers.runs import Run
from ..workers.slots import Slots
from .delivery import Call, Delivery
from .step_log import current_step


class _Attempt(Protocol):
    delivery: Delivery
    epoch: str
    path: str

    @property
    def has_ended(self) -> bool: ...


class LockYielding:
    """A run yields only while all its running steps wait for locks."""

    def __init__(self, attempt: _Attempt, node: LocalNode, run: Run, slots: Slots) -> None:
        self._attempt, self._node, self._run, self._slots = attempt, node, run, slots
        self._blocked: list[Call | None] = []  # for each wait for a lock, the step that it is in
        self._yielded = ""  # the epoch under which the permit is yielded
        self._updating = asyncio.Lock()

    async def until(self, is_decided: Callable[[], Awaitable[bool]]) -> None:
        """Yields the slot and the permit until `is_decided`, and then takes them back."""
        step = current_step()
        self._blocked.append(step)
        try:
            await self._update()
            while not await is_decided():
                await self._update()
        finally:
            self._blocked.remove(step)
            await self._update()

    async def _update(self) -> None:
        async with self._updating:
            if self._attempt.has_ended:
                return
            working = set(self._attempt.delivery.running)
            for step in self._blocked:
                while step is not None:
                    working.discard(step)
                    step = step.inside
            epoch = self._attempt.epoch if self._blocked and not working else ""
            if epoch == self._yielded:
                return
            self._yielded, self._run.is_yielding = epoch, True
            try:
                path = f"{self._attempt.path}/yield"
                fields = {"epoch": self._attempt.epoch, "yields": bool(epoch)}
                with suppress(Error):  # the permit then stays as it is
                    await self._node.call("POST", path, fields, safe=True, waits=math.inf)
                if not epoch:
                    await self._slots.await_room(self._run)
            finally:
                self._run.is_yielding = bool(epoch)
