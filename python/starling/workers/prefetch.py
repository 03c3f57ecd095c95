"""Deliveries that a consumer of a group receives beyond its slots, and their acknowledgements.

    delivery ──no free slot──> waits ──a handler ends──> starts
                                 └──it waited too long, or is stopped──> goes back to the node

The node sends them only while handlers are quick, and at most one for each subject.
"""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable
from contextlib import suppress
from dataclasses import dataclass, field

from ..errors import Error
from ..records import Document

WAIT_MAX = 0.1  # seconds; a delivery that waits longer would keep its partition from moving


class Prefetched:
    """Starts the deliveries of one stream in the order of their arrival, `slots` at a time."""

    def __init__(
        self,
        slots: int,
        start: Callable[[Document], None],
        give_back: Callable[[list[str]], None],
    ) -> None:
        self._loop = asyncio.get_running_loop()
        self._free = slots
        self._start = start
        self._give_back = give_back
        self._waiting: dict[str, tuple[float, Document]] = {}  # by id, with the time of arrival
        self._timer: asyncio.TimerHandle | None = None

    def take(self, work: Document) -> None:
        if self._free > 0:
            self._free -= 1
            self._start(work)
            return
        self._waiting[work["id"]] = (self._loop.time(), work)
        if self._timer is None:
            self._timer = self._loop.call_later(WAIT_MAX, self._check_oldest)

    def on_handler_ended(self) -> None:
        # The timer is late if the handler has blocked the event loop.
        if self._waiting and self._loop.time() >= self._expiry():
            self._give_back(self.clear())
        if not self._waiting:
            self._free += 1
            return
        _, work = self._waiting.pop(next(iter(self._waiting)))
        self._start(work)

    def stop(self, id: str) -> None:
        if self._waiting.pop(id, None):
            self._give_back([id])

    def clear(self) -> list[str]:
        """Forgets the waiting deliveries, and returns their ids."""
        ids = list(self._waiting)
        self._waiting.clear()
        if self._timer is not None:
            self._timer.cancel()
            self._timer = None
        return ids

    def _expiry(self) -> float:
        arrived, _ = next(iter(self._waiting.values()))
        return arrived + WAIT_MAX

    def _check_oldest(self) -> None:
        self._timer = None
        if not self._waiting:
            return
        if self._loop.time() < self._expiry():
            self._timer = self._loop.call_at(self._expiry(), self._check_oldest)
        else:
            self._give_back(self.clear())


@dataclass(slots=True)
class _Request:
    ids: list[str]
    has_ended: asyncio.Event = field(default_factory=asyncio.Event)
    was_sent: bool = False


class JointAcks:
    """Sends an acknowledgement at once, or with the others that wait for one of `most` requests."""

    def __init__(self, most: int, post: Callable[[list[str]], Awaitable[object]]) -> None:
        self._requests = asyncio.Semaphore(most)
        self._post = post
        self._next: _Request | None = None

    async def send(self, id: str) -> bool:
        """Returns False if the request failed. A report of its own then meets the same error."""
        if (request := self._next) is not None:
            request.ids.append(id)
            await request.has_ended.wait()
            return request.was_sent
        request = self._next = _Request([id])
        try:
            async with self._requests:
                self._next = None
                with suppress(Error):
                    await self._post(request.ids)
                    request.was_sent = True
        finally:
            if self._next is request:  # it was cancelled while it waited
                self._next = None
            request.has_ended.set()
        return request.was_sent
