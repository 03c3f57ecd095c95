"""The requests that one run of a task sends to its node for steps and waits.

    working ──only waits──> slot is lent ──suspend_after──> cancelled ──> reported as suspended
       ^──── takes a slot ─────┴── a wait ends, is abandoned, or a step begins

A run only waits while it has an open wait, runs no step, and has settled (delivery.py). The time
until its suspension keeps running while it waits to get a slot back.

Invariants:
  I1  The await calls name only waits that the handler still awaits.
  I2  After `counts: false` no call returns, unless the task is awarded to this run again.
  I3  A run is suspended only on waits that it has opened under its present epoch, or on one sleep
      that the suspension opens. A suspension without waits hands the task over.
"""

from __future__ import annotations

import asyncio
import math
import time
from collections.abc import Awaitable, Callable, Iterable
from contextlib import suppress
from functools import cached_property
from typing import NoReturn, cast

from ..client.clock import since_boot
from ..deploys.holding import DIVERGED
from ..errors import Error, NoQuorum, Unknown, error_of
from ..leases import Lease
from ..named_errors import TimedOut
from ..records import Document
from ..transport.local_node import LAST_PAUSE, LocalNode, log
from ..transport.timeouts import time_limit
from ..transport.wire import path_of
from ..workers.emitting import RunOutput, follows_rejection
from ..workers.runs import Run, in_loop
from ..workers.serving import PASSING
from ..workers.slots import Slots
from . import step_ids
from .choices import Choices
from .delivery import Call, Delivery
from .lock_yielding import LockYielding
from .misled import refusal
from .quorum_waits import QuorumWaits, QuorumWatch
from .run_locks import RunLocks
from .sections import working_steps
from .time_limits import limited_wait
from .wait_requests import AwaitCalls, context_of, groups_of

SUSPENDED = "suspended"  # why a run is stopped
SUSPEND_AFTER = 10.0  # seconds, by default
LIMIT_MARGIN = 5.0  # seconds that a suspension gets before the run limit, or half of a short limit
SUSPENDED_WAITS_MAX = 256  # more may not fit the task's record
SLEEP_MAX_MS = 366 * 86_400_000
# Further waiting runs of a skill are suspended early. Each has a connection, and a node runs at
# most 256 tasks at a time, including those that wait.
LENT_MAX = 64
CALLS_MAX = 32  # concurrent steps and openings of a run
# Seconds for which the mesh's confirmation of a run replaces /begin. A lease lasts much longer.
CURRENT_FOR = 0.25
PINNED_LOOK = 0.1  # seconds between two checks of a run that cannot be suspended yet
AWARD_WITHIN = 5.0  # seconds for a node that has restarted to award the task again

_REPEATED = (*PASSING, NoQuorum, Unknown)


class Attempt:
    """A Link (delivery.py) to a real node. `stop` stops the run for a reason."""

    def __init__(
        self,
        node: LocalNode,
        assignment: Document,
        run: Run,
        slots: Slots,
        watch: QuorumWatch,
        stop: Callable[[Run, str], None],
    ) -> None:
        self.task: str = assignment["id"]
        self.path = path_of("tasks", self.task)
        self.epoch: str = assignment["epoch"]  # names the attempt to the node
        self.suspend_after = SUSPEND_AFTER
        self.suspension: Document = {}  # the fields of the report, once the run is suspended
        self.is_draining = False
        self.may_be_forgotten = False  # by a node that has restarted
        self.suspend_by = self.ends_at = math.inf  # in the time of the event loop
        self.choices = Choices(assignment)
        self.delivery = Delivery(self, self.choices, run)
        self.output: RunOutput | None = None  # once the handler has emitted, or after a rejection
        self.is_saving = False  # then it is not known which chunks a new award would need
        self.locks = RunLocks(node, run, stop)
        self._quorum = QuorumWaits(self, node, watch)
        self._awaits = AwaitCalls(self.delivery)
        self._node = node
        self._loop = asyncio.get_running_loop()
        self._assignment = assignment
        self._run = run
        self._slots = slots
        self._stop = stop
        self._is_over = False
        self._idle_since = 0.0
        self._timer: asyncio.TimerHandle | None = None
        self._resumer: asyncio.Task[None] | None = None  # it waits for a slot
        self._renewed: asyncio.Event | None = None  # once the run has waited for an award
        self._warnings: set[str] = set()
        age = time.time() - assignment.get("replay", {}).get("sent_ms", 0) / 1000
        self._confirmed = since_boot() - age if age >= 0 else -math.inf
        if follows_rejection(assignment):
            self._open_output()

    # ---- for the skill

    def limit(self, seconds: float) -> None:
        """The run limit starts now. A run that only waits is suspended before it ends."""
        self.ends_at = asyncio.get_running_loop().time() + seconds
        self.suspend_by = self.ends_at - min(LIMIT_MARGIN, seconds / 2)

    def renew(self, epoch: str) -> None:
        """The task was awarded again, and the run goes on."""
        self.epoch, self._confirmed = epoch, -math.inf
        if self.output is not None:
            self.output.renew(epoch)
        if self._renewed is not None:
            self._renewed.set()
        for call in list(self.delivery.listening.values()):
            self.forget(call)
            self.delivery.reopen(call)

    def hurry(self) -> None:
        """From now on, the run is suspended as soon as it only waits, or calls another step."""
        self.suspend_after, self.is_draining = 0.0, True
        self.delivery.poke()

    def end(self) -> None:
        """The handler has ended or must stop. This cancels its waits."""
        self._is_over = True
        if self._renewed is not None:
            self._renewed.set()
        self.delivery.end()
        self._quorum.end()
        if self._timer is not None:
            self._timer.cancel()

    @property
    def has_ended(self) -> bool:
        return self._is_over or bool(self._run.stopped)

    # ---- for the delivery

    async def check(self) -> None:
        self._node.check_caller()
        if self._run.stopped:
            await self._abort()

    def has_slot(self) -> bool:
        if not self._run.is_lent:
            return True
        if self._resumer is None and not self._slots.try_return(self._run):
            self._resumer = self.delivery.spawn(self._return())
        return self._resumer is None

    async def resume(self) -> None:
        while not (self.delivery.is_over or self.has_slot()):
            self.delivery.poke()
            await asyncio.wait([cast(asyncio.Task[None], self._resumer)])

    async def _return(self) -> None:
        await self._slots.take_back(self._run)
        self._resumer = None
        self.delivery.poke()

    def is_current(self) -> bool:
        is_recent = since_boot() - self._confirmed < CURRENT_FOR and not self.is_draining
        return is_recent and not self.locks.lack_lease

    def hands_over(self) -> bool:
        return self.is_draining and self.choices.are_stored and self._may_suspend()

    async def begin(self, calls: list[Call]) -> None:
        if any(call.fields for call in calls) and self._refuses_limit(calls, self.suspend_after):
            return
        wait = calls[0].fields or {}
        is_nap = wait.get("kind") == "sleep" and 0 < wait["duration_ms"] <= SLEEP_MAX_MS
        is_alone = is_nap and len(self.delivery.open) == 1 and self.delivery.is_open(calls[0])
        if is_alone and not (self.suspend_after or self.delivery.running) and self._may_suspend():
            self._suspend({"wait": wait})  # one request opens the sleep and suspends the run
            return
        if any(call.fields for call in calls) and self._holds_lease():
            self._warn(
                "waits while it holds a lease, an act or a claim, which belongs to this process "
                "and prevents a suspension; use task.lock()"
            )
        if self.locks.lack_lease and not all(call.fields for call in calls):
            calls = await self._take_leases(calls)
        await self._begin_groups(groups_of(calls))
        for call in calls:  # the functions start in the order of their calls
            if call.kind == "step" and call.outcome is None:
                self.delivery.begun(call)

    def forget(self, call: Call) -> None:
        self._awaits.forget(call)  # I1

    async def store(self, action: str, fields: Document) -> Document:
        with self._quorum:
            if len(self.delivery.open) <= 1 and len(self.delivery.running) <= 1:
                return await self._call(action, fields, has_choices=True)
            async with self._calls:
                return await self._call(action, fields, has_choices=True)

    async def await_receipts(self) -> None:
        """A node that has restarted knows a step's receipts only when it has the run again.

        Any event loop may call this.
        """

        async def confirm() -> None:
            with step_ids.inside(""):
                await self._call("begin", {"choices": []})
            self.may_be_forgotten = False

        if self.may_be_forgotten:
            await in_loop(self._loop, confirm())

    async def admit(self, fields: Document) -> Document:
        return await self._call("admit", fields)

    def diverge(self, stop: Document) -> None:
        self._stop(self._run, DIVERGED)

    async def question(self, id: str) -> Document:
        with suppress(Error):
            return cast(Document, await self._node.call("GET", path_of("questions", id)))
        return {}

    async def progress(self, note: str) -> bool:
        path = f"{self.path}/progress"
        fields = {"note": note, "epoch": self.epoch}
        return bool((await self._node.call("POST", path, fields, safe=True)).get("counts"))

    async def spend(self, action: str, fields: Document) -> None:
        await in_loop(self._loop, self._spend(action, fields))

    async def _spend(self, action: str, fields: Document) -> None:
        """A restarted node adds to the task's cost only when it has the run again."""
        epoch = self.epoch
        await self._send_spent(action, fields)
        adds = action == "usage" or "amount" in fields
        if adds and (self.may_be_forgotten or epoch != self.epoch) and not self.has_ended:
            await self.await_receipts()
            await self._send_spent(action, fields)

    async def _send_spent(self, action: str, fields: Document) -> None:
        path, until = f"{self.path}/{action}", math.inf
        while True:
            try:
                with step_ids.inside(""):
                    await self._node.call("POST", path, fields | {"epoch": self.epoch}, safe=True)
                return
            except _REPEATED:
                if self.has_ended:
                    until = min(until, self._loop.time() + AWARD_WITHIN)
                if self._node.is_closed or self._loop.time() >= until:
                    raise
            except Error as error:
                await self._describe_limit(error, fields.get("limit", ""))
                raise
            await asyncio.sleep(LAST_PAUSE)

    async def _describe_limit(self, error: Error, limit: str) -> None:
        """Gives LimitReached its `.free`, as after mesh.reserve."""
        if error.name == "limit_reached":
            with suppress(Error):
                error.current = await self._node.call("GET", path_of("limits", limit))
                del error.current["holders"][3:]  # the stored error has little room

    async def emit(self, fields: Document, step: Call | None, size: int) -> None:
        await (self.output or self._open_output()).add(fields, step, size)

    def _open_output(self) -> RunOutput:
        is_open = self.delivery.may_be_recorded
        self.output = RunOutput(self._node, self._assignment, self.epoch, self.choices, is_open)
        return self.output

    def replayed(self, step: str) -> None:
        if self.output is not None:
            self.output.append({"data": None, "step": step, "restarts": True}, None, 256)

    # ---- requests

    @cached_property
    def _calls(self) -> asyncio.Semaphore:
        return asyncio.Semaphore(CALLS_MAX)

    async def _take_leases(self, calls: list[Call]) -> list[Call]:
        """Returns the calls that may still begin."""
        try:
            with self._quorum:
                await self.locks.take_leases()
        except Error as error:
            for step in (call for call in calls if not call.fields):
                self.delivery.ended(step, error)
        return [call for call in calls if call.outcome is None and self.delivery.is_open(call)]

    async def _begin_groups(self, groups: list[list[Call]]) -> None:
        start = asyncio.create_task
        await asyncio.gather(*(start(self._begin(x), context=context_of(x)) for x in groups))

    async def _begin(self, calls: list[Call]) -> None:
        waits = [call.fields for call in calls if call.fields]
        steps = [call.name for call in calls if not call.fields]
        try:
            report = await self.store("begin", {"steps": steps, "waits": waits})
        except Exception as error:
            if len(calls) > 1:  # only the call that has caused the error gets it
                await self._begin_groups([[call] for call in calls])
            else:
                self.delivery.ended(calls[0], error)
            return
        named = {call.name: call for call in calls}
        for each in report.get("refused", ()):
            call, refused = named.pop(each["name"]), error_of(400, each["error"])
            if call.fields and "reservation" in call.fields:
                await self._describe_limit(refused, call.fields["reservation"]["limit"])
            self.delivery.ended(call, refused)
        for step in report.get("steps", ()):
            self.delivery.ended(named.pop(step["name"]), step)
        for call in named.values():
            if call.fields:
                self.delivery.begun(call)

    async def _call(
        self, action: str, fields: Document, waits: float = 0.0, *, has_choices: bool = False
    ) -> Document:
        """Repeats the request until the node accepts it under the newest epoch (I2)."""
        while not (self._is_over or self._run.stopped):
            if has_choices and self.output is not None:
                await self.output.flush()
                self.is_saving |= action == "save"
            epoch, sent_at = self.epoch, since_boot()
            choices, mark, has_more = self.choices.batch() if has_choices else ({}, 0, False)
            path = f"{self.path}/{'begin' if has_more else action}"
            sent = choices if has_more else fields | choices
            sent["epoch"] = epoch
            try:
                report: Document = await self._node.call("POST", path, sent, safe=True, waits=waits)
            except _REPEATED as error:
                if self._node.is_closed:
                    break
                if isinstance(error, TimedOut):  # as without a quorum; this frees the pool
                    waits = math.inf
                await asyncio.sleep(LAST_PAUSE)
                continue
            if epoch != self.epoch or self._is_over:
                continue
            if not report["counts"]:
                self._confirmed = -math.inf
                await self._await_award()
                continue
            self.choices.acknowledge(mark)
            if has_more or action == "begin":
                self.choices.take_strikes(sent, report)
            self.is_draining |= bool(report.get("suspend"))
            if not has_more:
                if action in ("step", "save"):  # a quorum has checked the epoch
                    self._confirmed = sent_at
                if action == "save" and self.output is not None:
                    self.output.forget_saved()
                    self.is_saving = False
                return report
        return await self._abort()

    async def _await_award(self) -> None:
        """A stop notice or a new award usually ends this early."""
        self._renewed = self._renewed or asyncio.Event()
        self._renewed.clear()
        with suppress(TimeoutError):
            async with time_limit(AWARD_WITHIN):
                await self._renewed.wait()
                return
        if not self._is_over:
            self._stop(self._run, "lost")

    async def _abort(self) -> NoReturn:
        await asyncio.sleep(0)  # a handler that ignores this in a loop must not block the others
        raise asyncio.CancelledError

    # ---- waiting

    async def await_lock(self, is_decided: Callable[[], Awaitable[bool]]) -> None:
        await self._yielding.until(is_decided)

    @cached_property
    def _yielding(self) -> LockYielding:
        return LockYielding(self, self._node, self._run, self._slots)

    def rest(self) -> None:
        delivery = self.delivery
        if self._timer is not None:
            self._timer.cancel()
        if working_steps(delivery) or delivery.left:
            self._listen()
        elif (delivery.fresh or delivery.handovers) and self.hands_over():
            self._suspend({})
        elif delivery.listening or self._resumer:
            self._on_idle()

    def lend_slot(self, most: float = LENT_MAX) -> bool:
        if not self._run.is_lent and self._slots.lent < most:
            self._idle_since = asyncio.get_running_loop().time()
            self._slots.lend(self._run)
        return self._run.is_lent

    def _on_idle(self) -> None:
        self.lend_slot(math.inf)
        now = asyncio.get_running_loop().time()
        left = self._idle_since + self.suspend_after - now
        if self._slots.lent > LENT_MAX and left < math.inf:
            left = 0.0
        left = min(left, self.suspend_by - now)
        suspension = self._suspension()
        if left <= 0 and suspension is not None and self._may_suspend():
            is_due = now - self._idle_since >= self.suspend_after
            if not (is_due and self._refuses_limit(self.delivery.listening.values(), 0.0)):
                self._suspend(suspension)
            return
        if left <= 0 and self._resumer and now - self._idle_since >= SUSPEND_AFTER:
            self._warn("is stuck: it cannot be suspended, and other tasks have all slots")
        if left < math.inf and suspension is not None:
            later = left if left > 0 else PINNED_LOOK
            self._timer = asyncio.get_running_loop().call_later(later, self.delivery.poke)
        self._listen()

    def _suspension(self) -> Document | None:
        """The fields of the report that would suspend the run now."""
        if self._resumer is None:
            names = list(self.delivery.listening)
            return {"names": names} if len(names) <= SUSPENDED_WAITS_MAX else None
        return {}

    def _may_suspend(self) -> bool:
        return not (self._run.pins or self._run.waits or self.delivery.dormant)

    def _refuses_limit(self, calls: Iterable[Call], seconds: float) -> bool:
        """Ends the run if a suspension in `seconds` would reset a time limit around a wait."""
        may_reset = self._may_suspend() and not self.is_draining
        if wait := may_reset and limited_wait(calls, self._run.job, seconds):
            reason = (
                f"asyncio limits the time of the wait {wait.name!r:.60}, which would start again "
                f"after each suspension (suspend_after={self.suspend_after:g}); pass timeout=, or "
                "race the wait against task.sleep"
            )
            self.locks.end_run("fail", refusal(reason))
        return bool(wait)

    def _suspend(self, fields: Document) -> None:
        self.suspension = fields
        self._stop(self._run, SUSPENDED)

    def _holds_lease(self) -> bool:
        return any(isinstance(pin, Lease) and pin.fence for pin in list(self._run.pins))

    def _warn(self, text: str) -> None:
        if text not in self._warnings:
            self._warnings.add(text)
            log.warning("task %s %s", self.task, text)

    def _listen(self) -> None:
        self._awaits.update(self._call, is_idle=self._run.is_lent and self._resumer is None)
