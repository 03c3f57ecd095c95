"""The leases under which one run of a handler uses its task's locks.

A task keeps a lock when it moves, but its old run may not know that it has been replaced. The lease
makes that run stop before another one starts (docs/internals/design/locks.md).

Invariants:
  I1  While the run is in the block of a lock, a step begins only with the lock's lease, and after
      the node has confirmed the run.
  I2  A run that loses a lease is stopped and handed over, which costs no attempt.
  I3  A lease prevents no suspension, and belongs to no step.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable
from types import SimpleNamespace
from typing import Protocol, cast

from ..errors import Conflict, Error, NoQuorum, Unknown
from ..leases import Lease
from ..records import Document
from ..transport.local_node import LAST_PAUSE, LocalNode
from ..transport.session import Session
from ..workers.runs import Run, current_run
from ..workers.serving import PASSING
from . import step_ids

LEASE_PREFIX = "starling/task-lock/"
TERM = 5.0  # seconds
WAIT = 3600.0  # seconds of one request for the lease


class Locks(Protocol):
    """What the block of a lock needs of its run."""

    def enter(self, key: str, block: object, agent: str) -> None:
        """The task holds the lock, so the next step has to take its lease."""

    def leave(self, key: str, block: object) -> None: ...

    def fence(self, key: str) -> int:
        """Returns 0 if the run does not have the lease."""

    def end_run(self, action: str, fields: Document) -> None:
        """Stops the run, which then makes this report whatever its handler does."""


class _LockLease(Lease):
    def __init__(self, node: LocalNode, agent: str, key: str, on_lost: Callable[[], None]) -> None:
        session = cast(Session, SimpleNamespace(agent=agent, _node=node))
        super().__init__(session, LEASE_PREFIX + key, TERM, WAIT, {})
        self._on_lost = on_lost

    def _over(self, cause: Error) -> None:
        super()._over(cause)
        if self.why is not None:
            self._on_lost()


class RunLocks:
    """`stop` stops the run for a reason."""

    def __init__(self, node: LocalNode, run: Run, stop: Callable[[Run, str], None]) -> None:
        self.report: tuple[str, Document] | None = None  # of end_run()
        self._node = node
        self._run = run
        self._stop = stop
        self._agent = ""
        self._blocks: dict[str, set[object]] = {}  # by key
        self._leases: dict[str, Lease] = {}
        self._requests: dict[str, asyncio.Task[None]] = {}

    @property
    def lack_lease(self) -> bool:
        return len(self._leases) < len(self._blocks)

    def enter(self, key: str, block: object, agent: str) -> None:
        self._agent = agent
        self._blocks.setdefault(key, set()).add(block)

    def leave(self, key: str, block: object) -> None:
        if block in (blocks := self._blocks.get(key, set())):
            blocks.remove(block)
            if not blocks:
                self._release(key)

    def close(self) -> None:
        """The handler has ended, or has ignored a stop for the whole grace period."""
        while self._blocks:
            self._release(next(iter(self._blocks)))

    def fence(self, key: str) -> int:
        return self._leases[key].fence if key in self._leases else 0

    def end_run(self, action: str, fields: Document) -> None:
        if not self._run.stopped:
            self.report = action, fields
            self._stop(self._run, "lost")

    async def take_leases(self) -> None:
        """I1. It waits for an earlier run to release the lease, or for its expiry."""
        while self.lack_lease:
            key = next(each for each in self._blocks if each not in self._leases)
            request = self._requests[key] = asyncio.create_task(self._take(key))
            try:
                await asyncio.wait([request])
            finally:
                del self._requests[key]
                request.cancel()
            if not request.cancelled():  # by the end of its block
                request.result()

    async def _take(self, key: str) -> None:
        current_run.set(None)  # I3
        with step_ids.inside(""):
            while key not in self._leases:
                lease = _LockLease(self._node, self._agent, key, self._hand_over)
                try:
                    await lease.begin(None)
                    self._leases[key] = lease
                except (*PASSING, Conflict, NoQuorum, Unknown):
                    await asyncio.sleep(LAST_PAUSE)

    def _hand_over(self) -> None:
        self.end_run("suspend", {})  # I2

    def _release(self, key: str) -> None:
        del self._blocks[key]
        if request := self._requests.get(key):
            request.cancel()
        if lease := self._leases.pop(key, None):
            lease._leave()  # the end of its stream releases it
