"""A Link (delivery.py) that stores nothing, and begins no call.

A call without a recorded outcome stays pending. When the handler has settled, the replay ends if
it has made all recorded calls with their recorded work. Otherwise one pending call gets an invented
result.
"""

from __future__ import annotations

import asyncio
import contextvars
import functools
import heapq
import math
from collections.abc import Callable
from contextlib import suppress
from typing import Any, NoReturn

from ..codec.stable_values import Stable
from ..deploys.builds import Build
from ..deploys.holding import QUIET, Holding
from ..deploys.stops import Stop
from ..deploys.work_digests import differ
from ..errors import Error
from ..records import Document
from ..steps.choices import Choices
from ..steps.delivery import Call, Delivery
from ..steps.recorded_calls import Recorded, is_internal, is_open, label_of
from ..steps.step_log import StepLog
from ..transport.local_node import LocalNode
from ..transport.wire import path_of
from ..workers.runs import Run, current_run
from .placeholder import Guess, Placeholder

INVENTED_MAX = 1000  # results in one pass
LOOK_AHEAD = 20  # of those, after the newest recorded call
REPLAYED = "replayed"  # why a run is stopped

_WITHOUT_RESULT = ("sleep", "lock", "reservation")


class DryLink:
    """It serves one pass over a handler. Without a `node`, it reads no question."""

    def __init__(
        self,
        assignment: Document,
        run: Run,
        agent: str,
        build: Build,
        guess: Guess,
        node: LocalNode | None,
    ) -> None:
        self.epoch: str = assignment.get("epoch") or "0"
        self.guess = guess
        self.invented: set[Call] = set()
        self.first_invented = ""  # the first call whose invented result the handler could use
        self.failure = ""  # with which a worker would end the run
        self.doubt = ""  # about code that a replay does not run
        self.remark = ""  # on a verdict that covers only a part of the code
        self.ended = asyncio.Event()
        self.delivery = Delivery(self, Choices(assignment), run)
        self.log = _DryLog(assignment, self, agent, build)
        self._run, self._node = run, node
        self._ahead = 0
        self._claimed = -1, 0.0  # the count of claims, and when it was first seen
        self._timer: asyncio.TimerHandle | None = None

    @property
    def has_calls_left(self) -> bool:
        return self.log.path.is_inside or bool(self.log.path.missing())

    @property
    def has_passed_newest(self) -> bool:
        """Whether it has looked beyond the newest recorded call, for one that has moved there."""
        return self._ahead > 0

    def end(self) -> None:
        self.ended.set()
        self._run.stop(REPLAYED)
        self.delivery.end()
        if self._timer is not None:
            self._timer.cancel()

    # ---- for the step log and the delivery

    async def check(self) -> None:
        if self._run.stopped:
            await asyncio.sleep(0)
            raise asyncio.CancelledError

    def has_slot(self) -> bool:
        return True

    async def resume(self) -> None:
        pass

    def is_current(self) -> bool:
        return False  # so every step comes to begin()

    def hands_over(self) -> bool:
        return False

    async def begin(self, calls: list[Call]) -> None:
        path = self.log.path
        for call in (each for each in calls if each.kind == "step"):
            step = call.name
            if step in path._calls and (key := path.build.key_for(step, label_of(step))):
                path.applied.add(key)
            elif step in path._calls and _may_repeat_calls(call, path._calls[step]):
                self.doubt = (
                    f"the half-done step {label_of(step) or step!r} has other code, so a changed "
                    "call in it stops the task unless changed= names the step"
                )
            nested = self._nested_in(step)
            for gone in (each for each in nested if each.has_effect and path.is_gone(each)):
                self.doubt = (
                    f"the unfinished step {label_of(step) or step!r} has recorded "
                    f"{gone.label or gone.name!r}, which is no longer in the source"
                )
            path.pass_over(each.name for each in nested)

    def forget(self, call: Call) -> None:
        pass

    def diverge(self, stop: Stop) -> None:
        self.end()

    async def store(self, action: str, fields: Document) -> Document:
        if action == "save" and not self.has_calls_left:
            self.end()
        await self.check()
        choices, has_more = self.delivery.choices, True
        while has_more:
            _, mark, has_more = choices.batch()
            choices.acknowledge(mark)
        return {"counts": True}

    async def question(self, id: str) -> Document:
        found: Document = {}
        if self._node is not None and isinstance(id, str):
            with suppress(Error):
                found = await self._node.call("GET", path_of("questions", id))
        return found

    async def progress(self, note: str) -> bool:
        return True

    async def emit(self, fields: Document, step: Call | None, size: int) -> None:
        pass

    def replayed(self, step: Call) -> None:
        pass

    def rest(self) -> None:
        delivery = self.delivery
        pending = [x for x in delivery.open.values() if x.outcome is None and x.choice is None]
        if not (pending or delivery.dormant) or self.log.holding.is_holding:
            return
        if not (self.has_calls_left or self.log.path.altered()):  # its old work may come later
            self.end()
        elif delivery.dormant:
            _skip_time(self._run)
            self._look_again()
        elif not self._have_branches_settled():
            self._look_again()
        elif len(self.invented) == INVENTED_MAX or self._ahead == LOOK_AHEAD:
            self.end()
        else:
            self._note_if_added(call := min(pending, key=self._rank), pending)
            self._invent(call)

    # ---- as the Locks of the run

    @property
    def locks(self) -> DryLink:
        return self

    def enter(self, key: str, block: object, agent: str) -> None:
        pass

    def leave(self, key: str, block: object) -> None:
        pass

    def fence(self, key: str) -> int:
        return 0

    def end_run(self, action: str, fields: Document) -> None:
        if not self.ended.is_set():
            self.failure = fields["reason"]
        self.end()

    # ---- pending calls

    def _nested_in(self, step: str) -> list[Recorded]:
        """The calls of an unfinished step's function, and the reservations of a tool."""
        path, names = self.log.path, {step}
        for each in path._calls.values():
            is_of_tool = each.kind == "reservation" and each.name.startswith(f"{step}/")
            if each.inside in names or is_of_tool:
                names.add(each.name)
        return [path._calls[name] for name in path.left if name in names and name != step]

    def _note_if_added(self, call: Call, pending: list[Call]) -> None:
        """The path counts only the calls before its newest one, but others may replace one too."""
        path, label = self.log.path, label_of(call.name)
        if call.name in path._calls or is_internal(call.name, call.kind):
            return
        if call.kind == "event":
            self._note_renamed_waits(call)
        is_beside_wait = any(x.kind != "step" and x.name in path._calls for x in pending)
        if is_beside_wait or (label and label in map(label_of, path.missing())):
            path.added += [call.name] * (call.name not in path.added)

    def _note_renamed_waits(self, new: Call) -> None:
        """A suspended task runs again when its old wait has taken the event that this one needs."""
        path, work = self.log.path, (new.mark or {}).get("work")
        for old in (x for x in path._calls.values() if x.kind == "event" and x.work == work):
            if key := path.build.key_for(old.name, new.name):
                path.applied.add(key)
            elif is_open(old.name, self.delivery.choices):
                old.has_effect = True

    def _have_branches_settled(self) -> bool:
        """Sleeps and reads outside steps are invisible, so other branches get some time."""
        run, claims = self._run, self.log.path.claims
        if not (run.pins if run.is_in_thread else run.has_tasks):
            return True
        now = asyncio.get_running_loop().time()
        if self._claimed[0] != claims:
            self._claimed = claims, now
        return now >= self._claimed[1] + QUIET

    def _look_again(self) -> None:
        if self._timer is not None:
            self._timer.cancel()
        loop, outside = asyncio.get_running_loop(), contextvars.Context()
        self._timer = loop.call_later(QUIET, self.delivery.poke, context=outside)

    def _rank(self, call: Call) -> tuple[bool, bool]:
        """An open call has held its branch up in earlier runs too. A sleep may be a timeout."""
        return call.name in self.delivery.choices.earlier, call.kind == "sleep"

    def _invent(self, call: Call) -> None:
        self.invented.add(call)
        self._ahead += not self.log.path.is_inside
        if not (call.kind in _WITHOUT_RESULT or is_internal(call.name, call.kind)):
            self.first_invented = self.first_invented or call.name
        details = {"id": "", **(call.fields or {}).get("reservation", {})}
        if call.kind == "lock":  # as if no other task had held it since the block's first opening
            first = self.log.recorded.get(call.name.rpartition("/again-")[0], {})
            details["tenure"] = first.get("details", {}).get("tenure")
        call.fits = None
        self.delivery.ended(call, {"name": call.name, "kind": call.kind, "details": details})


class _DryHolding(Holding):
    @property
    def is_holding(self) -> bool:
        return bool(self._held)

    def _has_working_steps(self) -> bool:
        return False


class _DryLog(StepLog):
    link: DryLink

    @functools.cached_property
    def holding(self) -> _DryHolding:
        return _DryHolding(self.path, self.link, str(self._task))

    async def step(
        self, name: str, function: Callable[[], Any], shape: Stable | None, **options: Any
    ) -> Any:
        return await super().step(name, _never, shape, **options)

    async def end_if_dry(self) -> None:
        self.link.remark = "up to its checkpoint; the code of its nodes is not checked"
        self.path.pass_over(self.path.left)
        self.link.end()
        await self.link.check()

    def _take(self, call: Call, read: Callable[[Document], Any]) -> Any:
        if call in self.link.invented:
            return super()._take(call, lambda _: Placeholder(call.name, self.link.guess))
        return super()._take(call, read)


def _may_repeat_calls(step: Call, record: Recorded) -> bool:
    """Only the step's function, which a replay never runs, could show that its calls are equal."""
    mark = step.mark or {}
    is_edited = any(differ(record.mark.get(x, ""), mark.get(x, "")) for x in ("work", "uses"))
    return record.is_half_done and is_edited and record.build != mark.get("build")


def _never() -> NoReturn:
    raise AssertionError("a replay has begun a step")


def _skip_time(run: Run) -> None:
    """Advances the run's timers, because the handler would wait for a recorded timeout again."""
    loop: Any = asyncio.get_running_loop()
    timers = [x for x in loop._scheduled if x._context.get(current_run) is run]
    delays = (x.when() - loop.time() for x in timers if not x.cancelled())
    if (skipped := min((x for x in delays if x > QUIET), default=math.inf)) < math.inf:
        for timer in timers:
            timer._when -= skipped
        heapq.heapify(loop._scheduled)
