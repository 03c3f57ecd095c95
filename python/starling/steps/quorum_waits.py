"""Lends the slot of a run that only awaits the voters, so that tasks without a quorum still run.

    working ──a second without a response, and no function runs──> lent ──a response──> working

The run takes a slot again as it does after a wait (attempts.py).
"""

from __future__ import annotations

import asyncio
import weakref
from contextlib import suppress
from contextvars import Context
from typing import Protocol

from ..errors import Error
from ..transport.local_node import LocalNode
from .delivery import Delivery

LEND_AFTER = 1.0  # seconds


class _Attempt(Protocol):
    path: str
    epoch: str
    delivery: Delivery

    def lend_slot(self) -> bool: ...


class QuorumWatch:
    """The runs of a skill that await the voters. They share a timer, as few of them need it."""

    def __init__(self) -> None:
        self.waiting: dict[QuorumWaits, float] = {}  # each with the time of its next look
        self.is_armed = False

    def arm(self, loop: asyncio.AbstractEventLoop, due: float) -> None:
        self.is_armed = True
        loop.call_at(due, self._look, loop, context=Context())

    def _look(self, loop: asyncio.AbstractEventLoop) -> None:
        self.is_armed, now = False, loop.time()
        for waits in [each for each, due in self.waiting.items() if due - now < 0.001]:
            self.waiting[waits] = now + LEND_AFTER
            waits.lend()
        if self.waiting:
            self.arm(loop, min(self.waiting.values()))


class QuorumWaits:
    """Each request that needs a quorum runs in a `with` block of this object."""

    def __init__(self, attempt: _Attempt, node: LocalNode, watch: QuorumWatch) -> None:
        self._attempt: _Attempt = weakref.proxy(attempt)
        self._node = node
        self._watch = watch
        self._loop = asyncio.get_running_loop()
        self._open = 0
        self._has_ended = False
        self._is_lent = False
        self._telling: asyncio.Task[None] | None = None

    def __enter__(self) -> None:
        self._open += 1
        if self._open == 1:
            self._count_from_now()

    def __exit__(self, *_: object) -> None:
        self._open -= 1
        if self._open:
            self._count_from_now()
            return
        self._watch.waiting.pop(self, None)
        if self._is_lent:
            self._set_lent(False)

    def end(self) -> None:
        self._has_ended = True
        self._watch.waiting.pop(self, None)

    def lend(self) -> None:
        if self._attempt.delivery.only_waits and self._attempt.lend_slot():
            self._set_lent(True)

    def _count_from_now(self) -> None:
        if not self._has_ended:
            due = self._watch.waiting[self] = self._loop.time() + LEND_AFTER
            if not self._watch.is_armed:
                self._watch.arm(self._loop, due)

    def _set_lent(self, is_lent: bool) -> None:
        self._is_lent, delivery = is_lent, self._attempt.delivery
        if self._telling is None and not delivery.is_over:
            self._telling = delivery.spawn(self._tell_node())

    async def _tell_node(self) -> None:
        told = None
        while told != self._is_lent:
            told, attempt = self._is_lent, self._attempt
            fields = {"epoch": attempt.epoch, "yields": told, "slot": True}
            with suppress(Error):  # the node then counts the slot as before
                await self._node.call("POST", f"{attempt.path}/yield", fields, safe=True)
        self._telling = None
