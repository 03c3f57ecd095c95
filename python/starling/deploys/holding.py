"""Holds a call that does not follow the record (path.py), until the node has decided on it.

    held ──the run has reached its records, or the node admits it──> the call goes ahead
      └──the run has only held calls──> stopping ──running steps have ended──> stopped

Invariants:
  I1  A run with a held call is not suspended, because no wait may ever resume it.
  I2  A stopping run begins no new call outside its running steps, whatever the handler catches.
  I3  No outcome overtakes that of an unreached record while a held call may still be given it.
"""

from __future__ import annotations

import asyncio
import itertools
from collections import deque
from collections.abc import Iterable
from contextlib import suppress
from dataclasses import dataclass

from ..errors import Error
from ..records import Document
from ..steps.delivery import STEPS_LOOK, Call, Link
from ..steps.time_limits import with_awaiting
from ..steps.wait_requests import NAMES_MAX
from .path import Path, Wanted

DIVERGED = "diverged"  # why a run is stopped
QUIET = 0.25  # seconds without a replayed call, after which other branches count as settled
UNSEEN = 30.0  # the same, while a branch awaits something else than a step, a wait or a branch
STEPS_WITHIN = 300.0  # seconds for running steps to end; one of them may wait for the held call


@dataclass(slots=True, eq=False)
class _Held:
    call: Wanted | None  # None stands for the end of the handler
    step: Call | None  # whose function makes it
    task: object
    admitted: asyncio.Future[str]  # with the name under which it goes on
    was_sent: bool = False

    @property
    def differs(self) -> bool:
        return bool(self.call and self.call.differs)


class Holding:
    """It serves one run."""

    unseen = UNSEEN

    def __init__(self, path: Path, link: Link) -> None:
        self._path, self._link, self._delivery = path, link, link.delivery
        self._held: dict[_Held, None] = {}
        self._added: set[str] = set()  # the calls inside these steps are added too
        self._takers: dict[str, str] = {}  # the handler's name for the first call of each record
        self._decider: asyncio.Task[None] | None = None
        self._keeps_order = True  # I3
        self._outcomes: deque[tuple[int, str]] | None = None  # of `left`, in their order

    async def follow(self, call: Wanted, step: Call | None) -> None:
        """Returns if the call may be made. It may then have the name of a record."""
        path = self._path
        if path.is_new(call.name, call.kind):
            is_free = not path.left and (path.stop is None or step is not None)  # I2
            if not (is_free or any(each.name in self._added for each in _with_outer([step]))):
                await self._hold(call, step)
            if path.is_new(call.name, call.kind):
                return
        self.note_taken(call.name, call.given)
        if differs := path.reach(call):
            await self.resolve(call, differs, step)

    def note_taken(self, record: str, given: str) -> None:
        self._takers.setdefault(record, given)

    def note_reopening(self, lock: str, call: str) -> None:
        """The block `lock` has ended, and is opened again for this call."""

    async def stop_if_shared(self, call: Wanted, step: Call | None) -> None:
        """The call's record is taken. If another name has it, a declaration is wrong."""
        if (first := self._takers.get(call.name, call.given)) != call.given:
            call.differs = (
                f"shared: both {first!r:.60} and {call.given!r:.60} would get the record of "
                f"{call.name!r:.60}"
            )
            await self._hold(call, step)

    async def resolve(self, call: Wanted, differs: str, step: Call | None) -> bool:
        """Returns whether a call that does not fit its record begins again under a new name."""
        name, path, choices = call.name, self._path, self._delivery.choices
        call.differs, path.left[name] = differs, None  # no fallback may begin meanwhile
        await self._hold(call, step)
        path.pass_over([name])
        if call.name == name:
            return False
        kind, has_result = (path.records.get(name, {}).get(x) for x in ("kind", "has_result"))
        if kind in ("reservation", "lock") and has_result:  # the new block takes its place
            if choices.latest("released", name) is None:
                spent = {"spent": "0"} if kind == "reservation" else {}
                choices.note("released", name, value=spent, keep=True)
        elif path.is_open_wait(name) and not has_result:  # no code would read its outcome
            choices.note("gave_up", name, open_ms=0, kind=kind, keep=True)
        return True

    async def follow_end(self) -> None:
        """The handler has returned. Raises CancelledError if it has left a record out."""
        await self._hold(None, None)

    async def stop(self, stop: Document, step: Call | None) -> None:
        """Raises CancelledError when the run has stopped."""
        self._path.stop = self._path.stop or stop
        await self._hold(None, step)

    async def _hold(self, call: Wanted | None, step: Call | None) -> None:
        delivery = self._delivery
        if delivery.is_over:
            raise asyncio.CancelledError
        held = _Held(call, step, asyncio.current_task(), asyncio.Future())
        pins = delivery.run.pins if delivery.run else set()
        pins.add(held)  # I1
        self._held[held] = None
        if self._decider is None:
            delivery.horizon = self._first_unreached if self._keeps_order else None
            self._decider = delivery.spawn(self._decide())
            self._decider.add_done_callback(self._on_decided)
        try:
            name = await held.admitted
        finally:
            self._held.pop(held, None)
            pins.discard(held)
            delivery.poke()
        if call is not None and name != call.name:
            call.name = self._path.aliases[call.given] = name

    def _on_decided(self, decider: asyncio.Task[None]) -> None:
        if decider is self._decider:  # it was cancelled, or the node has refused its request
            self._decider = self._delivery.horizon = None
            error = None if decider.cancelled() else decider.exception()
            for each in (x.admitted for x in self._held if not x.admitted.done()):
                if error is None:
                    each.cancel()
                else:
                    each.set_exception(error)

    async def _decide(self) -> None:
        path, loop = self._path, asyncio.get_running_loop()
        state, since, looks = (-1, 0), 0.0, 0
        while self._held or path.stop is not None:
            await self._link.check()
            if state != (path.reached, len(self._held)):
                state, since, looks = (path.reached, len(self._held)), loop.time(), 0
            waited = loop.time() - since
            is_working = waited < STEPS_WITHIN and self._has_working_steps()
            if is_working or path.stop is not None:
                self._give_up_order()  # a running step may need an outcome
            if path.stop is not None:
                if not is_working:
                    await self._end(path.stop)
            elif not path.left and (free := [x for x in self._held if not x.differs]):
                self._admit(dict.fromkeys(free, ""))
                continue
            elif (is_settled := not is_working and self._has_settled(waited, looks)) or any(
                each.call and not each.was_sent for each in self._first_held()
            ):
                await self._ask(is_settled)
                continue
            self._delivery.poke()
            await asyncio.sleep(STEPS_LOOK)
            looks += 1
        self._decider = self._delivery.horizon = None

    def _first_held(self) -> list[_Held]:
        return list(itertools.islice(self._held, NAMES_MAX))

    async def _ask(self, is_settled: bool) -> None:
        path, sent, calls = self._path, dict[str, _Held](), list[Document]()
        for held in self._first_held():
            held.was_sent = True
            if (call := held.call) is not None and sent.setdefault(call.name, held) is held:
                calls.append({"name": call.name, "kind": call.kind})
                calls[-1] |= {"differs": call.differs} if call.differs else {}
                calls[-1] |= {"key_read": True} if call.given in path.keys_read else {}
        unreached = list(itertools.islice((x for x in path.left if x not in sent), NAMES_MAX))
        reached, differs = path.reached, any("differs" in each for each in calls)
        fields = {"unreached": unreached, "settled": is_settled, "calls": calls}
        answer = await self._link.admit(fields)
        if is_settled and not differs and reached != path.reached:
            return  # another branch has gone on after all
        self._admit({sent[x["name"]]: x["recorded"] for x in answer.get("admitted") or ()})
        if answer.get("stop") and (differs or not self._give_up_order()):
            path.stop = answer["stop"]
        await asyncio.sleep(0)  # the admitted calls reach their records first

    def _admit(self, names: dict[_Held, str]) -> None:
        for held, name in names.items():
            self._held.pop(held, None)
            if name and held.call and self._path.is_new(name, held.call.kind):
                self._added.add(name)
            if not held.admitted.done():
                held.admitted.set_result(name or (held.call.name if held.call else ""))

    def _first_unreached(self) -> int:
        """I3. The place of its outcome among the choices."""
        left, choices = self._path.left, self._delivery.choices
        if self._outcomes is None:
            self._outcomes = deque(sorted((choices.index_of_outcome(x), x) for x in left))
        while self._outcomes and self._outcomes[0][1] not in left:
            self._outcomes.popleft()
        return self._outcomes[0][0] if self._outcomes else len(choices.all)

    def _give_up_order(self) -> bool:
        """Returns whether that lets an outcome pass, after which other records may be reached."""
        was_blocked = self._delivery.is_blocked_by_horizon()
        self._keeps_order, self._delivery.horizon = False, None
        self._delivery.poke()
        return was_blocked

    def _has_settled(self, waited: float, looks: int) -> bool:
        delivery, run = self._delivery, self._delivery.run
        if run is None:  # the methods of a fake task are called directly
            return waited >= QUIET
        if self._awaits_timeout() or not delivery.is_quiet(looks):
            return False
        callers = [x.task for x in self._held] + [x.task for x in delivery.open.values()]
        callers += [run.job] if run.is_in_thread else []
        branches = {run.job, *run.tasks} - delivery.jobs
        if run.has_threads or not branches <= with_awaiting(callers, run.job):
            return waited >= self.unseen
        return len(branches) == 1 or waited >= QUIET

    def _awaits_timeout(self) -> bool:
        """The handler may cancel a given-up call again, but the run must stop before it begins."""
        soon = asyncio.get_running_loop().time() + 4 * QUIET
        return any(each.timer and each.timer.when() > soon for each in self._delivery.dormant)

    def _has_working_steps(self) -> bool:
        """A step around a held call or an open wait cannot end by itself."""
        delivery = self._delivery
        waiting = [x.step for x in self._held] + [x.inside for x in delivery.listening.values()]
        beginning = (x for x in delivery.open.values() if x.kind == "step" and x.outcome is None)
        working = {*delivery.running, *(x for x in beginning if x not in delivery.dormant)}
        return bool(working.difference(_with_outer(waiting)))

    async def _end(self, stop: Document) -> None:
        if self._delivery.choices.unsent():
            with suppress(Error), self._delivery.blocked():  # or a later run makes them again
                await self._link.store("begin", {})
        self._link.diverge(stop)
        raise asyncio.CancelledError


def _with_outer(steps: Iterable[Call | None]) -> Iterable[Call]:
    for step in steps:
        while step is not None:
            yield step
            step = step.inside
