"""Lends the slot of a run that only awaits the voters, so that tasks without a quorum still run.

    working ──a second without a response, and no function runs──> lent ──a response──> working

The run takes a slot again as it does after a wait (attempts.py).
"""

from __future__ import annotations

import asyncio
import weakref
from contextlib import suppress
from typing import Protocol

from .delivery import Delivery
from .errors import Error
from .local_node import LocalNode

LEND_AFTER = 1.0  # seconds


class _Attempt(Protocol):
    path: str
    epoch: str
    delivery: Delivery

    def lend_slot(self) -> bool: ...


class QuorumWaits:
    """Each request that needs a quorum runs in a `with` block of this object."""

    def __init__(self, attempt: _Attempt, node: LocalNode) -> None:
        self._attempt: _Attempt = weakref.proxy(attempt)
        self._node = node
        self._loop = asyncio.get_running_loop()
        self._open = 0
        self._since = 0.0  # the last response, or the start of the only request
        self._timer: asyncio.TimerHandle | None = None
        self._is_lent = False
        self._telling: asyncio.Task[None] | None = None

    def __enter__(self) -> None:
        if not self._open:
            self._since = self._loop.time()
        self._open += 1
        if self._timer is None:
            self._timer = self._loop.call_later(LEND_AFTER, self._look)

    def __exit__(self, *_: object) -> None:
        self._open -= 1
        self._since = self._loop.time()
        if self._is_lent and not self._open:
            self._set_lent(False)

    def end(self) -> None:
        if self._timer is not None:
            self._timer.cancel()

    def _look(self) -> None:
        self._timer = None
        if not self._open:
            return
        left = self._since + LEND_AFTER - self._loop.time()
        if left < 0.001:
            left = LEND_AFTER
            if self._attempt.delivery.only_waits and self._attempt.lend_slot():
                self._set_lent(True)
        self._timer = self._loop.call_later(left, self._look)

    def _set_lent(self, is_lent: bool) -> None:
        self._is_lent, delivery = is_lent, self._attempt.delivery
        if self._telling is None and not delivery.is_over:
            self._telling = delivery.spawn(self._tell_node())

    async def _tell_node(self) -> None:
        told = None
        while told != self._is_lent:
            told, attempt = self._is_lent, self._attempt
            fields = {"epoch": attempt.epoch, "yields": told, "slot": True}
            with suppress(Error):  # an older node does not know that field
                await self._node.call("POST", f"{attempt.path}/yield", fields, safe=True)
        self._telling = None
