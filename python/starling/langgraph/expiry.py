"""Expires idle threads. Registers have no time to live, so the Savers delete them.

    register {.., expiry: {at, size, reminder}}     when the thread expires
    PREFIX/expiry/SECOND/THREAD                     a reminder to look at the thread at that time

Invariants:
  I1  Only the register says whether a thread has expired. A reminder that is stale costs one read.
  I2  A thread that expires has a reminder at or before that time. A write that only postpones the
      expiry leaves the reminder, and a sweep moves it.
  I3  An expiry holds only for the size of the log that it names. A Saver without a ttl copies
      fields that it does not know, so its write cancels the expiry by growing the log.
"""

from __future__ import annotations

import asyncio
import contextvars
import math
import time
import weakref
from collections.abc import Awaitable, Callable
from typing import Any

from langgraph.store.base import TTLConfig

from ..errors import Error, Invalid
from ..mesh import Mesh
from ..transport.local_node import log
from .link import discard
from .options import RENEW_AFTER, TTL_OPTIONS, check_minutes, check_options

SWEEP_PERIOD_MIN, SWEEP_PERIOD_MAX = 1.0, 300.0  # seconds; the bounds of the default
REMINDERS_PER_PAGE = 100

# Deletes the named thread if it has expired. Otherwise, it returns when the thread will expire.
Expire = Callable[[str], Awaitable[float | None]]


def now() -> float:
    return time.time()


def expires_at(head: Any) -> float | None:
    """When the thread with this register value expires (I3)."""
    expiry = head.get("expiry") if isinstance(head, dict) else None
    return float(expiry["at"]) if expiry and expiry["size"] == head["size"] else None


def has_expired(head: Any) -> bool:
    at = expires_at(head)
    return at is not None and at <= now()


def checked_ttl(ttl: TTLConfig) -> float | None:
    """Returns the time to live in seconds."""
    check_options("ttl", ttl, TTL_OPTIONS)
    check_minutes("sweep_interval_minutes", ttl.get("sweep_interval_minutes"), "the default")
    if not isinstance(refreshes := ttl.get("refresh_on_read", True), bool):
        raise Invalid(f"invalid refresh_on_read={refreshes!r:.60}", "pass True or False")
    check_minutes("default_ttl", minutes := ttl.get("default_ttl"))
    return None if minutes is None else float(minutes) * 60


class Expiry:
    """The time to live of one Saver, and its sweeps. It is used in the event loop of the mesh."""

    def __init__(self, mesh: Mesh, prefix: str, seconds: float, ttl: TTLConfig) -> None:
        self._mesh = mesh
        self._threads, self._reminders = prefix + "threads/", prefix + "expiry/"
        self._seconds = seconds
        self._renews = ttl.get("refresh_on_read", True)
        usual = min(max(seconds * RENEW_AFTER, SWEEP_PERIOD_MIN), SWEEP_PERIOD_MAX)
        self._period = float(ttl.get("sweep_interval_minutes") or 0) * 60 or usual
        self._sweeping: asyncio.Task[None] | None = None
        self._reported: set[tuple[str, str]] = set()

    def is_renewal_due(self, head: Any) -> bool:
        at = expires_at(head)
        left = self._seconds * (1 - RENEW_AFTER)
        return self._renews and at is not None and at - now() < left

    async def extended(self, name: str, old: Any, size: int) -> dict[str, Any]:
        """The expiry of a commit that follows the register value `old`."""
        at, before = now() + self._seconds, expires_at(old)
        if before is None or at < before:  # I2
            return {"at": at, "size": size, "reminder": await self._remind(name, at)}
        return {"at": at, "size": size, "reminder": old["expiry"]["reminder"]}

    def report(self, problem: str, error: Error) -> None:
        if (problem, error.name) not in self._reported:
            self._reported.add((problem, error.name))
            log.warning("%s: %s", problem, error.message)

    def start(self, expire: Expire) -> None:
        """Sweeps now and then, until the mesh is closed or this object is dropped."""
        if self._sweeping is None:
            self._begin_sweep(expire)

    def _begin_sweep(self, expire: Expire) -> None:
        # A sweep is not part of the task or step that happened to use the Saver first.
        self._sweeping = asyncio.create_task(self._sweep(expire), context=contextvars.Context())

    async def _sweep(self, expire: Expire) -> None:
        try:
            while await self._sweep_page(expire):
                pass
        except Error as error:
            if not self._mesh._node.is_closed:
                self.report("expired threads are not deleted", error)
        begin = weakref.WeakMethod(self._begin_sweep)

        def again() -> None:
            if method := begin():
                method(expire)

        if not self._mesh._node.is_closed:
            asyncio.get_running_loop().call_later(self._period, again)

    async def _sweep_page(self, expire: Expire) -> bool:
        """Returns whether more reminders may be due."""
        page = await self._mesh.ls(self._reminders, limit=REMINDERS_PER_PAGE, values=False)
        for reminder in page:
            second, _, thread = reminder.key.removeprefix(self._reminders).partition("/")
            if not second.isdecimal() or int(second) > now():
                return False
            at = await expire(self._threads + thread)
            if at is None or await self._remind(self._threads + thread, at) != reminder.key:
                await discard(self._mesh, [reminder.key])
        return len(page) == REMINDERS_PER_PAGE

    async def _remind(self, name: str, at: float) -> str:
        key = f"{self._reminders}{math.ceil(at):012}/{name.removeprefix(self._threads)}"
        await self._mesh.set(key, True)
        return key
