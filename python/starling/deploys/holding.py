"""Holds a call that would leave the recorded path (path.py), and then stops the run.

    held ──the other branches have settled──> stopping ──running steps have ended──> stopped
      └── a branch makes the twin, or `changed=` applies ──┴──> the call goes ahead

Invariants:
  I1  Held calls are decided in their order, so that "reuse" pairs them with their records.
  I2  A run with a held call is not suspended, because no wait may ever resume it.
  I3  A stopping run begins no new call outside its running steps, and no timeout ends its hold.
  I4  Other branches get only the outcomes that were recorded before that of a held call's twin.
"""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator, Callable, Iterable
from contextlib import asynccontextmanager, suppress

from ..errors import Error, ValueMismatch
from ..records import Document
from ..steps.delivery import STEPS_LOOK, Call, Link
from ..steps.recorded_calls import Recorded, is_open
from ..transport.local_node import log
from ..workers.runs import reason_of
from .path import Path
from .stops import Stop, Wanted

DIVERGED = "diverged"  # why a run is stopped
QUIET = 0.25  # seconds without a replayed call, after which other branches count as settled
STEPS_WITHIN = 300.0  # seconds for running steps to end; one of them may wait for the held call


class Holding:
    """It serves one run."""

    def __init__(self, path: Path, link: Link, task: str) -> None:
        self.quiet = QUIET
        self._path, self._link, self._task = path, link, task
        self._delivery = link.delivery
        self._turn = asyncio.Lock()  # I1
        self._held: list[Call | None] = []  # for each held call, the step that it is in
        self._is_stopping = False
        self._claimed = 0, 0.0  # the count of claims, and when it was first seen

    async def follow(self, call: Wanted, step: Call | None) -> None:
        """Returns if the call may be made. It may then have the name of its record."""
        path = self._path
        if not path.is_new(call):
            name, stop = call.name, path.claim(call)
            self.log_warnings()
            if stop is not None:
                await self.stop(stop, step)
            if call.name != name:
                self._withdraw(name, call.kind)
            return
        if self._twin_of(call) is not None or (self._is_stopping and step is None):
            name, since = call.name, asyncio.get_running_loop().time()
            try:
                async with self._holding(step):
                    await self._decide(call, since)
            finally:
                self._delivery.held.pop(call, None)
                self._delivery.poke()
            if call.name != name:
                return
        path.admit(call)

    async def stop(self, stop: Stop, step: Call | None) -> None:
        """Raises CancelledError when the run has stopped."""
        async with self._holding(step):
            await self._stop_if(lambda: True, stop)

    async def stop_if_deploy(self, name: str, reason: str, advice: str, step: Call | None) -> None:
        """Returns if this build has made the record that it cannot use."""
        if stop := self._path.stop_at(name, reason, advice):
            await self.stop(stop, step)

    def stop_for_unfit(self, call: Call, error: Exception) -> Stop | None:
        """The stop if the code cannot decode an outcome that the code of another build could."""
        was_taken = call.kind == "step" or (call.choice or {}).get("how") == "got"
        is_result = isinstance(call.outcome, dict) and not call.is_unfit
        if not (isinstance(error, ValueMismatch) and was_taken and is_result):
            return None
        reason = f"the recorded {call.name!r:.60} does not fit its new type: {error.message:.120}"
        return self._path.stop_at(call.name, reason, "a type that accepts it, as with a default")

    def report(self, *, has_ended: bool) -> Document:
        """Logs what the run has not used. Returns the fields for its finish or suspension."""
        diverged = self._path.report(has_ended=has_ended)
        self.log_warnings()
        return {"diverged": diverged} if diverged else {}

    def decline(self, stop: Stop) -> Document:
        """Logs a stop, and returns the fields for /decline. They must go without choices."""
        log.warning(
            "task %s is stopped: %s; roll the deploy back, or deploy %s",
            *(self._task, stop.reason, stop.hint),
        )
        diverged = {"build": self._path.build.digest, "call": stop.call, "recorded": [stop.key]}
        if not stop.may_reuse:  # the node's own advice begins with "reuse"
            diverged["next"] = reason_of(f"roll back, or deploy {stop.hint}")
        return {"reason": reason_of(stop.reason), "diverged": diverged}

    def log_warnings(self) -> None:
        for text in self._path.warnings:
            log.warning("task %s: %s", self._task, text)
        self._path.warnings.clear()

    def _withdraw(self, name: str, kind: str) -> None:
        """No code would read the answer to a question that has been replaced."""
        choices = self._delivery.choices
        if kind == "reservation":  # the new block settles what the old one has spent
            if self._path.has_result(name) and choices.latest("released", name) is None:
                choices.note("released", name, value={"spent": "0"}, keep=True)
        elif is_open(name, choices) and not self._path.has_result(name):
            choices.note("gave_up", name, open_ms=0, kind=kind, keep=True)

    @asynccontextmanager
    async def _holding(self, step: Call | None) -> AsyncIterator[None]:
        pins, pin = self._delivery.run.pins if self._delivery.run else set(), object()
        pins.add(pin)  # I2
        self._held.append(step)
        try:
            async with self._turn:
                await self._check()
                yield
        finally:
            self._held.remove(step)
            pins.discard(pin)

    def _twin_of(self, call: Wanted) -> Recorded | None:
        if (twin := self._path.twin_of(call)) is not None:
            self._delivery.held[call] = self._delivery.choices.index_of_outcome(twin.name)  # I4
        return twin

    async def _decide(self, call: Wanted, since: float) -> None:
        path, looks = self._path, 0
        while (twin := self._twin_of(call)) is not None:
            if not (path.is_gone(twin) or self._has_settled(since, looks)):
                self._delivery.poke()
                await asyncio.sleep(STEPS_LOOK)
                await self._check()
                looks += 1
            elif (stop := path.resolve(call, twin)) is None:
                return
            else:
                await self._stop_if(lambda: path.twin_of(call) is twin, stop)

    def _has_settled(self, since: float, looks: int) -> bool:
        """Threads and sleeps outside steps are invisible, so other branches get some time."""
        run, now = self._delivery.run, asyncio.get_running_loop().time()
        if run is not None and asyncio.current_task() is run.job and not run.has_tasks:
            return True
        if self._claimed[0] != self._path.claims:
            self._claimed = self._path.claims, now
        is_due = now >= max(since, self._claimed[1]) + self.quiet
        return is_due and self._delivery.is_quiet(looks)

    async def _stop_if(self, still_holds: Callable[[], bool], stop: Stop) -> None:
        loop, cancellation = asyncio.get_running_loop(), None
        until = loop.time() + STEPS_WITHIN
        self._is_stopping = True
        try:
            while still_holds() and self._has_working_steps() and loop.time() < until:
                if any(call.is_nested for call in self._delivery.open.values()):
                    self._delivery.held.clear()  # a running step needs an outcome
                    self._delivery.poke()
                try:
                    await asyncio.sleep(STEPS_LOOK)
                except asyncio.CancelledError as error:  # I3
                    cancellation = error
                await self._check()
            if still_holds():
                await self._end(stop)
        finally:
            self._is_stopping = False
        if cancellation is not None:
            raise cancellation

    async def _end(self, stop: Stop) -> None:
        if self._delivery.choices.unsent():
            with suppress(Error):  # a later run makes these choices again
                await self._delivery.uninterrupted(self._flush())
        await self._check()
        self._path.stop = stop
        self._link.diverge(stop)
        await self._link.check()
        raise asyncio.CancelledError

    async def _flush(self) -> None:
        await self._link.store("begin", {})

    def _has_working_steps(self) -> bool:
        """A step around a held call or an open wait cannot end by itself."""
        delivery = self._delivery
        waiting = [*self._held, *(call.inside for call in delivery.listening.values())]
        beginning = (x for x in delivery.open.values() if x.kind == "step" and x.outcome is None)
        working = {*delivery.running, *(x for x in beginning if x not in delivery.dormant)}
        return bool(working.difference(_with_outer(waiting)))

    async def _check(self) -> None:
        await self._link.check()
        if self._delivery.is_over:
            raise asyncio.CancelledError


def _with_outer(steps: Iterable[Call | None]) -> Iterable[Call]:
    for step in steps:
        while step is not None:
            yield step
            step = step.inside
