"""Runs a handler over the record of one task, and gives the verdict."""

from __future__ import annotations

import asyncio
from collections.abc import Iterable
from contextlib import suppress
from typing import Any

from ..blocking_task import BlockingTask
from ..codec.values import from_json
from ..deploys.path import Path
from ..errors import Decline
from ..records import Document
from ..steps.recorded_calls import label_of
from ..task import Task
from ..transport.local_node import LocalNode
from ..workers.inputs import check_input
from ..workers.runs import Outcome, Run, current_run, outcome_of, reason_of
from ..workers.skills import Skill
from .guard import EffectRefused, on_refusal
from .link import DryLink
from .placeholder import Guess
from .process import TICK
from .verdicts import FINDINGS, HARMLESS, Verdict

UNWIND_WITHIN = 1.0  # seconds for a stopped handler to end
NAMES_SHOWN = 5


async def replay(
    skill: Skill, assignment: Document, text: bytes, timeout: float, node: LocalNode | None
) -> tuple[Verdict, bool]:
    """Also returns whether some code of the handler is still running.

    `text` is the assignment as JSON, because the handler may change the values that it gets.
    If the handler tests an invented result, a second pass takes the other branch. One of them may
    rightly leave the path, as after a failed fraud check, so the milder verdict counts.
    """
    first = _Pass(skill, assignment, Guess(True), node)
    verdict = await first.verdict(timeout)
    if not first.link.guess.tested or first.is_stuck:
        return verdict, first.is_stuck
    second = _Pass(skill, from_json(text), Guess(False), node)
    both = verdict, await second.verdict(timeout)
    uses_changed = sorted({key for each in both for key in each.uses_changed})
    order = ("stops", *HARMLESS, *FINDINGS)
    verdict = min(both, key=lambda each: (order.index(each.verdict), len(each.detail)))
    verdict.uses_changed = uses_changed
    return verdict, second.is_stuck


class _Pass:
    def __init__(
        self, skill: Skill, assignment: Document, guess: Guess, node: LocalNode | None
    ) -> None:
        self._skill, self._loop = skill, asyncio.get_running_loop()
        self._run = run = Run(f"task {assignment['id']}", None)
        self.link = DryLink(assignment, run, skill._agent, skill.build, guess, node)
        self._task = run.item = Task._of(assignment, skill._skill, self.link.log)
        self._outcome: Outcome | None = None  # if the handler has raised
        self._obstacle = ""  # why the replay could not go on
        self._claims = 0  # the recorded calls that it had made by then
        self.is_stuck = False

    async def verdict(self, timeout: float) -> Verdict:
        link = self.link
        job = self._run.job = asyncio.create_task(self._call())
        ending = asyncio.create_task(link.ended.wait())
        if not await _ends_within(ending, timeout):
            self._end(f"does not reach its next recorded call within {timeout:g} s")
        verdict = self._judge()
        verdict.detail = verdict.detail.partition("\n")[0]
        verdict.uses_changed = sorted(link.log.path.applied)
        self.is_stuck = not await _ends_within(job, UNWIND_WITHIN)
        return verdict

    async def _call(self) -> None:
        skill, run, task = self._skill, self._run, self._task
        current_run.set(run)
        on_refusal.set(self._refuse)
        run.is_cancellable, run.handler = True, skill._handler
        given: Any = task if skill._is_async else BlockingTask(task, self._loop, run)
        try:
            arguments = skill._arguments(task.data, given)
            if task._log.path.has_calls or task._log.saved is not None:
                await run.call(skill._handler, skill._is_async, arguments)
            else:  # the handler may have no steps at all, and would then do its work
                check_input(skill._handler, arguments)
        except EffectRefused as refused:
            self._end(str(refused))
        except BaseException as error:
            if not run.stopped:
                self._outcome = outcome_of(error)
        run.is_cancellable = False
        self.link.end()

    def _refuse(self, effect: str) -> None:
        """Any thread may call this. It acts before the handler can catch the refusal."""
        if not self.link.ended.is_set():
            if not self._obstacle:
                self._obstacle, self._claims = effect, self.link.log.path.claims
            with suppress(RuntimeError):  # the loop has ended
                self._loop.call_soon_threadsafe(self.link.end)

    def _end(self, obstacle: str) -> None:
        self._refuse(obstacle)
        self.link.end()

    def _judge(self) -> Verdict:
        link, path, outcome = self.link, self.link.log.path, self._outcome
        if path.stop is not None and path.stop.advice:
            return Verdict("stops", path.stop.reason, advice=path.stop.advice)
        if path.stop is not None:
            remedy = "reuse" if path.stop.may_reuse else "repeat"
            return Verdict("stops", path.stop.reason, {path.stop.key: remedy})
        if link.failure:
            return Verdict("fails", link.failure)
        if self._obstacle:
            was_inside = link.has_calls_left or path.claims > self._claims
            if was_inside and not link.has_passed_newest:
                return Verdict("unknown", self._obstacle)
        elif outcome is not None and not link.has_passed_newest:
            if isinstance(outcome.error, Decline):
                return Verdict("stops", f"declines: {reason_of(outcome.error.why)}")
            if link.first_invented:
                cause = f"after an invented result of {_listed([link.first_invented])}"
                return Verdict("unknown", f"{cause}: {outcome.reason}")
            if outcome.end != "retry":
                return Verdict("fails", outcome.reason)
            if link.has_calls_left:
                return Verdict("unknown", f"raises Retry: {outcome.reason}")
        verdict = Verdict("unknown", link.doubt) if link.doubt else _verdict_of(path)
        verdict.detail = verdict.detail or link.remark
        return verdict


def _verdict_of(path: Path) -> Verdict:
    added, missing, altered = map(_listed, (path.added, path.missing(), path.altered()))
    verdict = path.verdict()
    altered = "; ".join([altered, *path.unrepeated()[:1]])
    if verdict in ("same", "keeps"):
        return Verdict(verdict, altered)
    detail = " with ".join(filter(None, (missing, added)))
    return Verdict(verdict, f"{detail}, and keeps {altered}" if altered else detail)


async def _ends_within(job: asyncio.Task[Any], seconds: float) -> bool:
    for _ in range(round(seconds / TICK) + 1):
        if job.done():
            break
        await asyncio.wait([job], timeout=TICK)
    return job.done()


def _listed(names: Iterable[str]) -> str:
    """An automatic name differs between tasks, so its label stands for it."""
    shown = [repr(each) for each in dict.fromkeys(label_of(x) or x for x in names)]
    return ", ".join(shown[:NAMES_SHOWN] + ["..."] * (len(shown) > NAMES_SHOWN))
