"""A Link (delivery.py) that stores nothing, and begins no call.

A call without a recorded outcome stays pending. When the handler has settled, the replay ends if
it has made all recorded calls. Otherwise one pending call gets an invented result.
"""

from __future__ import annotations

import asyncio
import contextvars
import heapq
import math
from collections.abc import Callable
from contextlib import suppress
from typing import Any, NoReturn

from ..codec.stable_values import Stable
from ..codec.stored import as_stored
from ..codec.values import from_json
from ..deploys.holding import QUIET
from ..errors import Error
from ..records import Document
from ..steps.call_names import is_internal
from ..steps.choices import Choices
from ..steps.delivery import Call, Delivery
from ..steps.step_log import StepLog
from ..transport.local_node import LocalNode
from ..transport.wire import path_of
from ..workers.runs import Run, current_run
from ..workers.skills import Skill
from .changes import Changes, lost_fields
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
        skill: Skill,
        guess: Guess,
        node: LocalNode | None,
    ) -> None:
        self.epoch: str = assignment.get("epoch") or "0"
        self.guess = guess
        self.invented: set[Call] = set()
        self.first_invented = ""  # the first call whose invented result the handler could use
        self.failure = ""  # with which a worker would end the run
        self.remark = ""  # on a verdict that covers only a part of the code
        self.ended = asyncio.Event()
        self.delivery = Delivery(self, Choices(assignment), run)
        self.log = _DryLog(assignment, self, skill._agent)
        owner, path = (assignment.get("replay") or {}).get("owner") or {}, self.log.path
        build = skill.build
        is_deploy = owner.get("build") != build.digest
        self.changes = Changes(path, self, build, is_deploy=is_deploy, may_guess=guess.pairs)
        self.log.holding = self.changes
        if build.revision and owner.get("revision") and owner["revision"] != build.revision:
            self.changes.edited.append(f"the records of revision {owner['revision']!r}")
        owed = (x for x in reversed(path.left) if x not in self.changes.inherited)
        self.newest = next((x for x in owed if not path.records[x].get("inside")), "")
        self._run, self._node = run, node
        self._ahead = 0
        self._claimed = -1, 0.0  # the count of reached calls, and when it was first seen
        self._timer: asyncio.TimerHandle | None = None

    @property
    def has_calls_left(self) -> bool:
        """Those since the last save count, even if a run may skip them."""
        path = self.log.path
        skipped = (x for x in path.records.values() if x.get("unless_saved") and x.get("owed"))
        since_save = (each["name"] for each in skipped if not each.get("before_save"))
        return bool(path.left) or not self.changes.made.issuperset(since_save)

    @property
    def has_passed_newest(self) -> bool:
        """Whether it has looked beyond the newest recorded call, for one that has moved there."""
        left = self.log.path.left
        return self._ahead > 0 or (bool(left) and self.newest not in left)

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
        for call in (each for each in calls if each.kind == "step"):
            self.log.path.pass_over(self._nested_in(call.name))

    async def admit(self, fields: Document) -> Document:
        return self.changes.admit(fields)

    def forget(self, call: Call) -> None:
        pass

    def diverge(self, stop: Document) -> None:
        self.end()

    async def store(self, action: str, fields: Document) -> Document:
        if action == "save" and not self.log.path.left:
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

    async def spend(self, action: str, fields: Document) -> None:
        pass

    async def emit(self, fields: Document, step: Call | None, size: int) -> None:
        pass

    def replayed(self, step: str) -> None:
        pass

    def rest(self) -> None:
        delivery = self.delivery
        pending = [x for x in delivery.open.values() if x.outcome is None and x.choice is None]
        if not (pending or delivery.dormant) or self.changes.is_holding:
            return
        if not self.log.path.left:
            self.end()
        elif delivery.dormant:
            _skip_time(self._run)
            self._look_again()
        elif not self._have_branches_settled():
            self._look_again()
        elif len(self.invented) == INVENTED_MAX or self._ahead == LOOK_AHEAD:
            self.end()
        else:
            self._invent(min(pending, key=self._rank))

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

    def _nested_in(self, step: str) -> set[str]:
        """The calls of an unfinished step's function, and the reservations of a tool."""
        names = {step}
        for name, each in self.log.path.records.items():
            is_of_tool = each["kind"] == "reservation" and name.startswith(f"{step}/")
            if each.get("inside") in names or is_of_tool:
                names.add(name)
        return names

    def _have_branches_settled(self) -> bool:
        """Sleeps and reads outside steps are invisible, so other branches get some time."""
        run, claims = self._run, self.log.path.reached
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
        self.changes.note_invented(call.name)
        self._ahead += self.newest not in self.log.path.left
        if not (call.kind in _WITHOUT_RESULT or is_internal(call.name, call.kind)):
            self.first_invented = self.first_invented or call.name
        details = {"id": "", **(call.fields or {}).get("reservation", {})}
        if call.kind == "lock":  # as if no other task had held it since the block's first opening
            first = self.log.recorded.get(call.name.rpartition("/again-")[0], {})
            details["tenure"] = first.get("details", {}).get("tenure")
        call.fits = None
        self.delivery.ended(call, {"name": call.name, "kind": call.kind, "details": details})


class _DryLog(StepLog):
    link: DryLink
    is_dry = True
    _has_saved = False

    async def save(self, state: Any) -> None:
        """A worker could not see that the handler no longer reads a field of the saved value."""
        if self.link.changes.is_deploy and self.choices.has_read_saved and not self._has_saved:
            old, new = self._saves[0], as_stored(state)
            for field in lost_fields(from_json(old), new, depth=1):
                self.link.changes.edited.append(f"the field {field!r} of its saved value")
        self._has_saved = True
        await super().save(state)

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
