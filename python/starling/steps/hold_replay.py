"""A `mesh.reserve` block outside the steps of a task, which every run of the handler enters.

The block has no name, so it is recorded under its first step or wait:

    begin ──first call──> adopts the reservation that is recorded there, or records its own

Invariants:
  I1  No call of the block begins without a recorded reservation.
  I2  A block that probably has a record reserves nothing until that turns out to be wrong, so the
      task's own hold does not refuse its replay.
  I3  A block that raised is forgotten, unless the handler went on after it.
  I4  A new call in a block that an earlier run has settled gets a new reservation.
"""

from __future__ import annotations

import asyncio
import functools
import hashlib
from collections import Counter
from contextlib import AbstractContextManager, suppress
from decimal import Decimal
from typing import Any, Protocol
from weakref import WeakKeyDictionary

from ..codec.values import to_json
from ..limit_records import LimitReached, Reservation, ReservationUnreachable, ShareUsed
from ..records import Document
from ..workers.runs import Run, current_run, in_loop
from .call_hooks import watching
from .step_log import StepLog, current_step


class _Hold(Protocol):
    """What the replay needs of limits.Hold."""

    id: str
    limit: str
    amount: Decimal
    repeated: bool
    reservation: Reservation
    _mesh: Any
    _given_id: str | None
    _spent: Decimal | None
    _is_open: bool

    def _renew_id(self) -> None: ...

    async def _reserve(self) -> None: ...

    async def _settle(self, error: BaseException | None) -> None: ...


class _Records:
    """The recorded blocks that a run has not reached yet."""

    def __init__(self, log: StepLog) -> None:
        self.counts: Counter[object] = Counter()
        self.by_name: dict[str, Document] = {}
        self.by_guess: dict[str, str] = {}
        for name, choice in {each["name"]: each for each in log.notes("reserved")}.items():
            settled, released = (_since(log, how, choice) for how in ("settled", "released"))
            if settled is not None and "step" in settled:  # the block has not ended
                settled = None
            if settled is None or not settled["raised"] or released is not None:  # I3
                self.by_name[name] = {**choice["value"], "settled": settled}
                self.by_guess[choice["value"]["guess"]] = name

    def numbered(self, *parts: object) -> str:
        """Equal blocks of a run are numbered in their order."""
        self.counts[parts] += 1
        return f"hold-{hashlib.sha256(to_json(parts)).hexdigest()[:16]}-{self.counts[parts]}"


_records: WeakKeyDictionary[StepLog, _Records] = WeakKeyDictionary()


def _since(log: StepLog, how: str, reserved: Document) -> Any:
    choice = log.noted(how, reserved["name"])
    return choice["value"] if choice and choice["number"] > reserved["number"] else None


def note_spent_in_step(
    log: StepLog, worker: asyncio.AbstractEventLoop, block: str, spent: Decimal
) -> None:
    """A replay skips a step's call of settle(), so its amount is stored with the step's result."""
    if (step := current_step()) is None:
        return
    value = {"spent": str(spent), "step": step.name}
    note = functools.partial(log.note, "settled", block, value=value, keep=True)
    if asyncio._get_running_loop() is worker:
        note()
    else:
        worker.call_soon_threadsafe(note)


def spent_in_step(log: StepLog, block: str) -> Decimal | None:
    said = (log.noted("settled", block) or {}).get("value", {})
    return Decimal(said["spent"]) if said.get("step") in log.recorded else None


class HoldReplay:
    """The hold's client may have its own event loop, and the log belongs to that of the worker."""

    def __init__(self, hold: _Hold, run: Run, worker: asyncio.AbstractEventLoop) -> None:
        self._hold = hold
        self._run = run
        self._log: StepLog = run.item._log
        self._worker = worker
        self._client = asyncio.get_running_loop()
        self._guess = self._place = ""  # these identify the block until its first call
        self._name = ""  # of its record
        self._has_own = False  # this run has reserved for it
        self._is_settled = False  # by an earlier run
        self._first_call = asyncio.Lock()

    @classmethod
    def of(cls, hold: _Hold) -> HoldReplay | None:
        """None outside a task that stores choices, and inside a step."""
        run = current_run.get()
        log = getattr(run and run.item, "_log", None)
        if run is None or run.job is None or not isinstance(log, StepLog) or current_step():
            return None
        is_running = log.has_choices and log.link.epoch and not log.link.delivery.is_over
        return cls(hold, run, run.job.get_loop()) if is_running else None

    def watching(self) -> AbstractContextManager[None]:
        return watching(self._on_call)

    def on_settled(self, spent: Decimal) -> None:
        if self._name:
            note_spent_in_step(self._log, self._worker, self._name, spent)

    async def begin(self) -> None:
        await in_loop(self._worker, self._begin())

    async def conclude(self, error: BaseException | None) -> None:
        await in_loop(self._worker, self._conclude(error))

    async def _begin(self) -> None:
        hold, log = self._hold, self._log
        records = _records.get(log) or _records.setdefault(log, _Records(log))
        self._guess = records.numbered("guess", hold.limit, hold._given_id, str(hold.amount))
        self._place = records.numbered("place", hold.limit)
        record = records.by_name.get(records.by_guess.get(self._guess, ""))
        if record is None:
            try:
                await self._reserve()
            except (LimitReached, ShareUsed):  # I2, if the amount differs between runs
                # A block that an earlier run was refused must not take its fallback's record.
                held = records.by_name.values()
                record = next((each for each in held if each["place"] == self._place), None)
                if record is None:
                    raise
        if record is not None:
            self._show(record)

    async def _reserve(self) -> None:
        if not self._has_own:
            with self._log.link.delivery.blocked():
                await in_loop(self._client, self._hold._reserve())
            self._has_own = True

    def _show(self, record: Document) -> None:
        hold = self._hold
        hold.reservation = Reservation.of(record)
        hold.id, hold.repeated = record["id"], record["repeated"]

    async def _on_call(self, call: str, is_replay: bool) -> None:
        hold, records = self._hold, _records[self._log]
        async with self._first_call:
            is_again = self._is_settled and not hold._given_id  # an id names one reservation
            if (self._name and not is_again) or not hold._is_open:
                return
            name = records.numbered(hold.limit, self._name if is_again else hold._given_id, call)
            record = records.by_name.pop(name, None)
            if is_again:  # I4
                if record is None and is_replay:
                    return
                self._has_own, self._guess, self._place = False, "", ""
                hold._renew_id()
            if record is None:
                await self._reserve()  # I1
                value = hold.reservation.document | {"repeated": hold.repeated}
                value |= {"guess": self._guess, "place": self._place}
                self._log.note("reserved", name, value=value, keep=True)
                self._name, self._is_settled = name, False
                return
            fresh, self._name, self._is_settled = hold.id, name, record["settled"] is not None
            self._show(record)
            if self._has_own and fresh != hold.id:
                await in_loop(self._client, hold._mesh.settle(fresh, 0, limit=hold.limit))

    async def _conclude(self, error: BaseException | None) -> None:
        hold, log, stopped = self._hold, self._log, self._run.stopped
        if self._is_settled or (self._name and stopped and stopped != "cancelled"):
            return
        if not (self._name or self._has_own):
            if error is not None:
                return
            await self._reserve()
        if hold._spent is None:
            hold._spent = spent_in_step(log, self._name)
        with log.link.delivery.blocked():
            if not self._name or stopped or log.link.delivery.is_over:
                await in_loop(self._client, hold._settle(error))
                return
            spent = None if hold._spent is None else str(hold._spent)
            value = {"limit": hold.limit, "id": hold.id, "spent": spent, "raised": bool(error)}
            log.note("settled", self._name, value=value, keep=True)
            if error is None:
                await log.flush()
            else:
                log.note("released", self._name, value={"raised": isinstance(error, Exception)})
            with suppress(ReservationUnreachable):  # the mesh repeats a recorded settlement
                await in_loop(self._client, hold._settle(error))
