"""Skills: an agent does the tasks that its node wins.

    task ──handler──> result ──report──> accepted | too late
      └── stop ──> the handler is stopped; the report, once it has ended, frees the slot

A task that comes again while its handler still runs, because the node restarted, does not run
twice: the result is reported for the newest attempt. The handler starts again only if another run
has added to the task's history meanwhile.
"""

from __future__ import annotations

import asyncio
import functools
import inspect
import math
from collections import OrderedDict
from collections.abc import Awaitable, Callable
from contextlib import aclosing, suppress
from typing import Any

from ..blocking_task import BlockingTask
from ..codec.values import to_json
from ..deploys.builds import Build
from ..deploys.holding import DIVERGED
from ..deploys.rolling import Rollout
from ..deploys.takeover import look_for_tasks
from ..errors import Decline, Error, Invalid, error_of
from ..limit_records import ReservationUnreachable
from ..named_errors import FinishUnknown
from ..records import Document
from ..steps import step_pools
from ..steps.attempts import SUSPENDED, Attempt
from ..steps.choices import failed_steps
from ..steps.closing import Closing
from ..steps.misled import NO_CALL, report_if_misled
from ..steps.quorum_waits import QuorumWatch
from ..steps.step_log import StepLog
from ..task import Task
from ..tracing import handle
from ..transport.local_node import log
from .bidding import Bidding
from .handlers import arguments_of
from .inputs import payload_schema_of
from .reports import Report, report_of, report_of_handover, report_of_stop, report_of_unfit
from .runs import AFTER_MAX, CLOSED, Outcome, Run, is_ctrl_c, keys, reason_of
from .serving import PASSING, Serving
from .slots import SLOT_LOOK, Slots
from .supervisor import Supervisor
from .tracebacks import traceback_of

DESCRIPTION_MAX = 1024  # bytes; nodes refuse a longer one
SCHEMA_MAX = 32 * 1024  # bytes; nodes refuse a longer one
REMEMBERED_MAX = 256  # results that came too late, in case their tasks come again
NO_RUN_LIMIT = 30 * 86400.0  # seconds; the node sends this for a task without one
START_WITHIN = 1.0  # seconds of its run limit, and at most 5%, that a task may wait for a slot
HUNG_AFTER_MS = 2000  # until a task comes again whose earlier run hangs here
ESCAPED_MAX = 1000
REPORT_WITHIN = 0.5  # seconds of its run limit that a failed run keeps for its report
UNREACHABLE_AFTER_MS = 2000  # until a task tries again to reach its reservation

_SCHEMA_TOO_LARGE = "skill %s: the payload's schema is too large for its tool; use a contract"


class Skill(Serving):
    """A worker: the handler of a skill, and the tasks that it runs."""

    _expected = (Decline,)
    _can_pause = True
    _lending: Slots

    def __init__(
        self,
        session: Supervisor,
        name: str,
        slots: int,
        handler: Callable[..., Any],
        bidding: Bidding,
        suspend_after: float,
        build: Build,
    ) -> None:
        super().__init__(session, f"skill {name}", handler, slots)
        step_pools.prepare()
        self._skill = name
        self._agent = session.agent
        self._session = session._session
        self._arguments = arguments_of(handler)
        self._rollout = Rollout(session, name, handler, build.digest)
        self._fields = build.fields | bidding.fields
        self._fields.update(
            skill=name,
            slots=slots,
            agent=session.agent,
            session=self._session,
            grace_ms=max(1, round(1000 * min(self._grace, AFTER_MAX))),
            labels=self._rollout.published_with(bidding.labels),
            schema=_schema_of(name, handler),
        )
        self._terms = to_json(self._fields)
        self._lookout: asyncio.Task[None] | None = None
        self.build = build
        self._bidding = bidding
        self._suspend_after = suspend_after
        self._lending = Slots(slots)
        self._attempts: dict[Run, Attempt] = {}
        self._watch = QuorumWatch()
        self._newest: dict[str, Run] = {}  # by the id of the task
        self._closings: dict[Run, Closing] = {}
        self._awarded_again: dict[Run, Document] = {}
        self._late: OrderedDict[tuple[str, int], Report] = OrderedDict()

    def adopt(self, other: Serving) -> bool:
        """The terms include the build, because the node must know whose code records."""
        if not (isinstance(other, Skill) and super().adopt(other)):
            return False
        self._arguments, self._bidding = other._arguments, other._bidding
        self._suspend_after = other._suspend_after
        return True

    async def drain(self) -> None:
        for attempt in self._attempts.values():
            attempt.hurry()
        await super().drain()

    def retire(self) -> asyncio.Task[None]:
        for attempt in self._attempts.values():
            attempt.is_draining = True
        return super().retire()

    async def _call(
        self, run: Run, handler: Callable[..., Any], is_coroutine: bool, arguments: Any
    ) -> Any:
        """A run ends only when its steps have."""
        try:
            value = await run.call(handler, is_coroutine, arguments)
            if run.item._log.path.left and not run.stopped:
                await run.item._log.holding.follow_end()
        except BaseException as error:
            if not (isinstance(error, GeneratorExit) or is_ctrl_c(error)):
                if self._is_closing and isinstance(error, asyncio.CancelledError):
                    run.stopped = CLOSED
                left = self._attempts[run].ends_at - REPORT_WITHIN - self._loop.time()
                await run.item._log.close(None if run.stopped else min(self._grace, left))
            raise
        await run.item._log.close(None)
        return value

    def _stop(self, run: Run, why: str) -> None:
        super()._stop(run, why)
        self._attempts[run].end()

    def _on_stop_notice(self, run: Run, why: str) -> None:
        attempt = self._attempts[run]
        if not attempt.has_ended and attempt.choices.are_stored:

            def post(action: str, fields: Document, epoch: str = attempt.epoch) -> Awaitable[bool]:
                return self._post(f"{attempt.path}/{action}", fields | {"epoch": epoch})

            # After any other stop, the next attempt would have to wait for a thread that may hang.
            work, awaits = run.item._log.late_work, why == "cancelled"
            self._closings[run] = Closing(
                work, attempt.choices, post, self._grace, awaits_jobs=awaits
            )
        self._stop(run, why)

    def _give_up(self, run: Run) -> None:
        self._attempts[run].locks.close()  # from now on, only the fencing token protects
        super()._give_up(run)

    async def _read(self) -> None:
        try:
            while True:
                try:
                    return await self._read_events()
                except Error as error:
                    if isinstance(error, Invalid) and self._rollout.gives_way(error):
                        self._fields["labels"] = self._bidding.labels
                    elif _may_be_of_schema(error) and self._fields.pop("schema", None):
                        log.warning(_SCHEMA_TOO_LARGE, self._skill)
                    else:
                        raise
        finally:
            self._bidding.cancel()
            if self._lookout is not None:
                self._lookout.cancel()

    async def _read_events(self) -> None:
        async with aclosing(self._node.events("/v1/serve", self._on_lost, self._fields)) as events:
            async for name, document in events:
                if name == "task":
                    self._take(document)
                elif name == "bid":
                    self._bidding.begin(self._node, document)
                elif name == "stop":
                    run = self._newest.get(document["id"])
                    if run is not None and self._attempts[run].epoch == document["epoch"]:
                        self._on_stop_notice(run, document.get("why") or "lost")
                elif name == "opened":
                    self._on_opened()
                    self._lookout = self._lookout or self._loop.create_task(
                        look_for_tasks(self._node, self._skill, self._agent, self.build)
                    )
                elif name == "error":
                    raise error_of(400, document)

    def _on_lost(self) -> None:
        for attempt in self._attempts.values():
            attempt.may_be_forgotten = True

    async def _announce_stop(self) -> None:
        fields = {"session": self._session} | ({"skill": self._skill} if self._is_retired else {})
        await self._node.call("POST", "/v1/session/drain", fields, safe=True)

    def _take(self, document: Document) -> None:
        id, epoch = document["id"], document["epoch"]
        known = self._newest.get(id)
        if known is not None and not known.stopped:
            if not self._attempts[known].is_saving and known.item._log.continues_as(document):
                self._attempts[known].renew(epoch)
                self._awarded_again[known] = document
                self._unknown.discard(known)
                return
            self._stop(known, "lost")
        if self._is_closing:
            return
        run = self._newest[id] = Run(f"task {id}", None, ((self, id),))
        attempt = Attempt(self._node, document, run, self._lending, self._watch, self._stop)
        self._attempts[run], run.await_lock = attempt, attempt.await_lock
        attempt.suspend_after = self._suspend_after
        steps = StepLog(document, attempt, self._agent)
        run.item = Task._of(document, self._skill, steps)
        if run.item.run_limit:
            attempt.limit(run.item.run_limit)
        self._begin(run, self._do(run, run.item, attempt))

    async def _do(self, run: Run, task: Task, attempt: Attempt) -> None:
        handle(task.document, self._node.path)
        is_overtaken = False
        timer = None
        if attempt.suspend_by < math.inf and self._lending.has_lent:
            timer = self._loop.call_later(_start_within(task), self._hand_over_unstarted, run)
        try:
            if _version_of(task) in self._late:
                report = self._late.pop(_version_of(task))
            elif self._is_draining:  # it was assigned before the node knew
                report = report_of_handover(attempt, "the worker is stopping")
            elif self._take_slot(run) is not None and (busy := await self._await_turn(run)):
                report = busy
            else:
                given = task if self._is_async else BlockingTask(task, self._loop, run)
                outcome = await self._execute(run, self._arguments(task.data, given))
                attempt.end()
                attempt.locks.close()
                if outcome.end == "stopped" and outcome.reason == CLOSED:
                    return  # the node hands the task back when the stream ends
                if run in self._closings:
                    await self._closings[run].finish()
                report = await self._unless_undecodable(run, outcome, self._report_on(run, outcome))
            is_overtaken = await self._report(run, *report)
        except Exception as error:
            await self._fail_plainly(attempt, error)
        finally:
            if timer is not None:
                timer.cancel()
            if closing := self._closings.pop(run, None):
                closing.cancel()
            self._runs.discard(run)
            self._attempts.pop(run).end()
            attempt.locks.close()
            run.item = run.await_lock = None  # breaks a cycle, which would keep the steps in memory
            award = self._awarded_again.pop(run, None)
            if self._newest.get(task.id) is run:
                del self._newest[task.id]
                if is_overtaken and award is not None:
                    self._take(award)

    async def _fail_plainly(self, attempt: Attempt, error: Exception) -> None:
        """Without any report, the node would keep the task and its slot for this run."""
        text, unexpected = "%s: task %s was not submitted: %s", not isinstance(error, Error)
        log.error(text, self.name, attempt.task, error, exc_info=error if unexpected else None)
        if isinstance(error, PASSING):  # the worker is closing, which hands the task back
            return
        attempt.end()
        cause = ascii(reason_of(error, 160))
        reason = f"the end of the run cannot be reported: {type(error).__name__}: {cause}"
        fields = {"reason": reason_of(reason), "retry": True, "escaped": [NO_CALL]}
        with suppress(Error):
            await self._post(f"{attempt.path}/fail", fields | {"epoch": attempt.epoch})

    async def _await_turn(self, run: Run) -> Report | None:
        """Waits for an earlier run to end. Returns a report if the task must start afresh.

        That costs no attempt, and the next award has the whole run limit.
        """
        task, since = run.item, self._loop.time()
        patience = min(START_WITHIN, task.run_limit / 2) if _has_run_limit(task) else math.inf
        while not run.stopped and (earlier := self._take_slot(run)) is not None:
            if earlier.is_stuck:
                why = f"waits for the handler of {earlier.id}, which hangs in this worker"
                return report_of(Outcome("retry", reason=why, after_ms=HUNG_AFTER_MS))
            if self._loop.time() - since >= patience:
                break
            await asyncio.sleep(SLOT_LOOK)
        if run.stopped or (run.has_slot and self._loop.time() - since <= _start_within(task)):
            return None
        keys.release(run)
        return report_of_handover(
            self._attempts[run], "an earlier run has not stopped in this worker"
        )

    def _hand_over_unstarted(self, run: Run) -> None:
        """A task must not use up its run limit while returning runs have the slots."""
        if run.has_slot and not self._lending.works(run):
            self._stop(run, SUSPENDED)

    def _report_on(self, run: Run, outcome: Outcome) -> Report:
        attempt = self._attempts[run]
        steps: StepLog = run.item._log
        if steps.path.stop is not None:
            run.stop(DIVERGED)  # so that no choice goes with the report
            return report_of_stop(attempt.task, steps.path.stop)
        if attempt.locks.report is not None:
            return attempt.locks.report
        if run.stopped == SUSPENDED:
            if attempt.suspension:
                return "suspend", attempt.suspension
            return report_of_handover(attempt, "the worker has no free slot")
        action, fields = report_of(outcome)
        if action != "fail" or outcome.raised is None:
            return action, fields
        return action, self._failure_of(run, outcome, outcome.raised, fields)

    def _failure_of(
        self, run: Run, outcome: Outcome, raised: BaseException, fields: Document
    ) -> Document:
        attempt = self._attempts[run]
        if misled := report_if_misled(run.item._log, raised):
            return misled | {"traceback": traceback_of(raised)}
        escaped = run.item._log.failures.behind(raised)
        names = list(dict.fromkeys(name for each in escaped for name in each.names))
        step = {"step": names[0]} if names else {}
        if isinstance(outcome.error, ReservationUnreachable):
            fields["retry_after_ms"] = UNREACHABLE_AFTER_MS
            names = names or ["starling/reservation"]  # the node then keeps the fallbacks
        elif outcome.end == "failed" and any(each.is_final for each in escaped):
            fields["retry"] = False
        if not attempt.choices.are_stored:
            return fields
        if not names and fields["retry"] and not attempt.choices.spares_fallbacks:
            self._warn_of_fallbacks(run)
        if outcome.end != "retry":
            fields |= {"traceback": traceback_of(raised), **step}
        return fields | {"escaped": names[:ESCAPED_MAX]}

    async def _unless_undecodable(self, run: Run, outcome: Outcome, report: Report) -> Report:
        if report[0] == "fail" and (fields := await self._rollout.decline(run.item, outcome)):
            run.stop("declined")  # so no choice says that the recorded result is unfit
            return "decline", fields
        return report

    def _warn_of_fallbacks(self, run: Run) -> None:
        failed = failed_steps(self._attempts[run].choices.all)
        if names := [repr(name) for name, is_built_on in failed.items() if is_built_on]:
            log.warning(
                "%s: %s raised its own exception after it went past the failed step %s, so the "
                "next attempt runs that step again; if it has a fallback, give it attempts=",
                *(self.name, run.id, ", ".join(names[:10])),
            )

    async def _last_choices(self, run: Run, action: str) -> Document:
        """The choices that go with a report. Those that do not fit are sent ahead of it."""
        attempt = self._attempts[run]
        choices = attempt.choices
        if action == "finish":
            is_needed = choices.are_urgent  # the stored results imply the others
        else:
            is_needed = action == "suspend" or bool(choices.all and not run.stopped)
        while is_needed:
            epoch, (fields, mark, has_more) = attempt.epoch, choices.batch()
            if not has_more:
                return fields
            with suppress(Invalid):  # the report matters more than the choices
                await self._post(f"{attempt.path}/begin", fields | {"epoch": epoch})
            if epoch == attempt.epoch:
                choices.acknowledge(mark)
        return {}

    async def _report(self, run: Run, action: str, fields: Document) -> bool:
        """Reports for the newest award. A result that cannot be sent becomes a failure.

        Returns whether the award of the next attempt arrived before the response.
        """
        task, attempt = run.item, self._attempts[run]
        while True:
            choices = await self._last_choices(run, action)
            if attempt.output is not None:
                await attempt.output.flush()
            epoch = fields["epoch"] = attempt.epoch
            try:
                if attempt.output is not None and action == "finish":
                    attempt.output.raise_refusal()
                counts = await self._post(f"{attempt.path}/{action}", fields | choices)
            except FinishUnknown:
                return False  # the node keeps the result and goes on offering it
            except PASSING:
                raise
            except Exception as error:
                if (instead := self._report_instead(run, action, fields, error)) is None:
                    raise
                action, fields = instead
                continue
            if counts or epoch == attempt.epoch:
                break
        # A result that is reported without a run would lack its output.
        if not counts and action == "finish" and attempt.output is None:
            self._late[_version_of(task)] = action, fields
            if len(self._late) > REMEMBERED_MAX:
                self._late.popitem(last=False)
        return action != "finish" and epoch != attempt.epoch

    def _report_instead(
        self, run: Run, action: str, fields: Document, error: Exception
    ) -> Report | None:
        """What to send after the node has refused a report."""
        if action == "suspend":
            log.error("%s: %s cannot be suspended: %s", self.name, run.id, error)
            return "fail", {"reason": reason_of(error), "retry": True}
        if action != "finish" or getattr(error, "changed", "no") == "yes":
            return None  # with "yes", the node has failed the attempt itself
        what = "output" if getattr(error, "name", "") == "output_full" else "result"
        log.error("%s: the %s of %s cannot be stored: %s", self.name, what, run.id, error)
        return report_of_unfit(reason_of(error), what)


def _may_be_of_schema(error: Error) -> bool:
    """A node cannot decode a request whose schema has too many levels."""
    return error.field == "schema" or error.name == "call_malformed"


def _schema_of(skill: str, handler: Callable[..., Any]) -> Document | None:
    """The schema of the handler's payload, if it can be published."""
    try:
        schema = payload_schema_of(handler)
        if len(to_json(schema)) <= SCHEMA_MAX:
            return schema or None
    except (TypeError, ValueError, Invalid):  # such as a default value that is not JSON
        return None
    log.warning(_SCHEMA_TOO_LARGE, skill)
    return None


def description_of(handler: Callable[..., Any]) -> str:
    """The handler's docstring, cut to the length that a node accepts."""
    while isinstance(handler, functools.partial):
        handler = handler.func
    docstring = handler.__doc__ if isinstance(handler.__doc__, str) else ""
    text = inspect.cleandoc(docstring).encode(errors="replace")
    return text[:DESCRIPTION_MAX].decode(errors="ignore")


def _has_run_limit(task: Task) -> bool:
    return 0 < (task.run_limit or 0) < NO_RUN_LIMIT


def _start_within(task: Task) -> float:
    return min(START_WITHIN, (task.run_limit or 0) / 20) if _has_run_limit(task) else NO_RUN_LIMIT


def _version_of(task: Task) -> tuple[str, int]:
    """A result is of no use once the task's check has rejected it, or another one."""
    return task.id, len(task.document.get("feedback", ()))
