"""The node's part of a fake task's runs: it stores steps and choices, and orders outcomes."""

from __future__ import annotations

import asyncio
import copy
import itertools
import math
import time
from collections.abc import Collection
from typing import Any, NamedTuple

from ..errors import Reject
from ..records import Document
from ..steps.choices import Choices
from ..steps.delivery import SETTLE_MAX, Call, Delivery
from ..steps.step_log import StepLog
from ..steps.step_values import as_replayed
from ..workers.runs import Run
from .fake_history import FakeHistory


class FakeChunk(NamedTuple):
    scope: Call | str  # a try of a step, a part, or "" for the handler
    data: Any
    is_saved: bool = False

    def is_inside(self, name: str) -> bool:
        step = self.scope if isinstance(self.scope, Call) else None
        while step is not None and step.name != name:
            step = step.inside
        return step is not None


class FakeLocks:
    """No other run competes for the lease of a lock. Each block has a higher fencing token."""

    _tokens = itertools.count(1)

    def __init__(self) -> None:
        self._fences: dict[str, int] = {}
        self.report: Document | None = None  # with which the run was ended

    def enter(self, key: str, block: object, agent: str) -> None:
        self._fences[key] = next(self._tokens)

    def leave(self, key: str, block: object) -> None:
        self._fences.pop(key, None)

    def fence(self, key: str) -> int:
        return self._fences.get(key, 0)

    def end_run(self, action: str, fields: Document) -> None:
        self.report = self.report or fields

    def raise_if_ended(self) -> None:
        """A node would dead-letter the task."""
        if self.report is not None:
            raise Reject(self.report["reason"])


class FakeLink:
    """A Link (delivery.py) without a node. A subclass says how waits end."""

    delivery: Delivery
    epoch = ""

    def __init__(self) -> None:
        self.steps: dict[str, Document] = {}
        self.saved: Any = None
        self.locks = FakeLocks()
        self.chunks: list[FakeChunk] = []
        self._header: list[Any] = []  # the saved chunks that this run may still repeat
        self._history = FakeHistory()
        self._subtasks: dict[Call, asyncio.Task[None]] = {}

    async def check(self) -> None:
        raise NotImplementedError

    async def progress(self, note: str) -> bool:
        raise NotImplementedError

    async def spend(self, action: str, fields: Document) -> None:
        pass

    async def emit(self, fields: Document, step: Call | None, size: int) -> None:
        part = fields.get("part", "")
        may_repeat = self._header and not (step or part or self.delivery.choices.has_read_saved)
        if may_repeat and self._header.pop(0) == fields["data"]:
            return
        if fields.get("restarts"):
            self.chunks = [each for each in self.chunks if each.scope != part]
        else:
            self.chunks.append(FakeChunk(step or part, fields["data"]))

    def replayed(self, step: str) -> None:
        self.chunks.sort(key=lambda each: each.is_inside(step))

    async def wait(self, fields: Document) -> Document:
        """Records the step of a wait, and returns it."""
        raise NotImplementedError

    def new_log(self, id: str, run: Run | None = None) -> StepLog:
        steps, replay = list(self.steps.values()), self._history.replay()
        assignment = copy.deepcopy(
            {"id": id, "steps": steps, "saved": self.saved, "replay": replay}
        )
        self.chunks = [each for each in self.chunks if each.scope or each.is_saved]
        self._header = [each.data for each in self.chunks if not each.scope]
        self.locks.report = None
        self.delivery = Delivery(self, Choices(assignment), run)
        return StepLog(assignment, self, "test")

    def end_run(self, escaped: Collection[str] | None) -> None:
        """Stores the last choices. After a failed run, it strikes failures as a node does."""
        self._take_choices()
        if escaped is not None:
            self._history.fail_attempt(escaped)

    def record(self, name: str, kind: str, value: Any, details: Any = None) -> Document:
        value = as_replayed(name, value)
        self.steps[name] = {"name": name, "kind": kind, "value": value, "details": details}
        return copy.deepcopy(self.steps[name])

    def has_slot(self) -> bool:
        return True

    async def resume(self) -> None:
        pass

    def is_current(self) -> bool:
        return True

    def hands_over(self) -> bool:
        return False

    async def admit(self, fields: Document) -> Document:
        """A fake task has no acceptances. The handler gets the error of an unfit type."""
        for call in (each for each in fields["calls"] if "differs" in each):
            if call["differs"].startswith("type: "):
                return {"admitted": [{"name": call["name"], "recorded": call["name"]}]}
            return {"stop": {"reason": call["differs"]}}
        if not fields["settled"]:
            return {}
        what = next((repr(each["name"]) for each in fields["calls"]), "the handler's end")
        return {"stop": {"reason": f"{what} comes before the recorded {fields['unreached'][0]!r}"}}

    def diverge(self, stop: Document) -> None:
        self.locks.end_run("fail", {"reason": f"a worker would stop the task: {stop['reason']}"})

    async def question(self, id: str) -> Document:
        return {}

    def rest(self) -> None:
        pass

    async def store(self, action: str, fields: Document) -> Document:
        await self.check()
        self._take_choices()
        if action == "step":
            self.record(fields["name"], "step", fields["value"])
        elif action == "save":
            self.saved = as_replayed("state", fields["value"])
            self.chunks = [each._replace(is_saved=True) for each in self.chunks]
            self._history.note_save()
        return {"counts": True}

    async def begin(self, calls: list[Call]) -> None:
        self._take_choices()
        now_ms = 1000 * time.time()
        for call in calls:
            self.delivery.begun(call)
            if call.kind == "subtask":
                self._subtasks[call] = self.delivery.spawn(self._end(call, now_ms))
            elif call.kind != "step":
                await self._end(call, now_ms)
        for _ in range(SETTLE_MAX):  # a subtask that awaits nothing wins against a sleep
            if self._subtasks:
                await asyncio.sleep(0)

    def forget(self, call: Call) -> None:
        if call.kind != "step" and call.choice is None and not call.outlives:
            self.steps.pop(call.name, None)
            if job := self._subtasks.pop(call, None):
                job.cancel()

    def time_of(self, wait: Document, step: Document, now_ms: float) -> float:
        """When the wait would have ended in a mesh, which decides a race."""
        details = step["details"]
        if not details:
            return now_ms + float(wait.get("duration_ms", 0))
        if wait["kind"] == "human" and details["state"] == "expired":
            return now_ms + float(wait["question"]["within_ms"])
        return now_ms

    async def _end(self, call: Call, now_ms: float) -> None:
        wait, delivery = call.fields or {}, self.delivery
        try:
            step = await self.wait(wait)
        except Exception as error:  # an event that never comes loses every race
            delivery.ended(call, error, math.inf if call.kind == "event" else now_ms)
        else:
            delivery.ended(call, step, self.time_of(wait, step, now_ms))
        finally:
            self._subtasks.pop(call, None)

    def _take_choices(self) -> None:
        choices, has_more = self.delivery.choices, self.locks.report is None
        while has_more:
            fields, mark, has_more = choices.batch()
            choices.acknowledge(mark)
            struck = [each for choice in fields["choices"] for each in self._history.add(choice)]
            choices.take_strikes(fields, {"struck": struck})
