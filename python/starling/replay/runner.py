"""Runs a handler over the record of one task, and gives the verdict."""

from __future__ import annotations

import asyncio
import itertools
from collections.abc import Iterable, Iterator
from contextlib import suppress
from typing import Any

from ..blocking_task import BlockingTask
from ..codec.decoding import decoded
from ..codec.stored import as_stored
from ..codec.values import from_json
from ..deploys.path import mark_in
from ..errors import Decline
from ..records import Document
from ..steps.call_names import label_of
from ..task import Task
from ..transport.local_node import LocalNode
from ..workers.inputs import check_input, payload_shapes_of
from ..workers.runs import Outcome, Run, current_run, outcome_of, reason_of
from ..workers.skills import Skill
from .changes import lost_fields, pattern_for
from .guard import EffectRefused, on_refusal
from .link import DryLink
from .placeholder import Guess
from .process import TICK
from .verdicts import FINDINGS, HARMLESS, Choice, Verdict

UNWIND_WITHIN = 1.0  # seconds for a stopped handler to end
NAMES_SHOWN = 5
NAMES_MAX = 256  # of an acceptance
PAIRINGS_MAX = 6  # each is a printed command


async def replay(
    skill: Skill, assignment: Document, text: bytes, timeout: float, node: LocalNode | None
) -> tuple[Verdict, bool]:
    """Also returns whether some code of the handler is still running.

    `text` is the assignment as JSON, because the handler may change the values that it gets.
    If the handler tests an invented result, a second pass takes the other branch. One of them may
    rightly leave the path, as after a failed fraud check, so the milder verdict counts.
    """

    async def check(stored: Document, guess: Guess) -> tuple[Verdict, _Pass]:
        paired = _Pass(skill, stored, guess, node)
        verdict = await paired.verdict(timeout)
        guessed = paired.link.changes.guessed
        if not guessed or paired.is_stuck:
            return verdict, paired
        # "reuse" has given a record to a call that it does not name. A pass without that pairing
        # shows whether any other call could be meant.
        guess.pairs = False
        plain = _Pass(skill, from_json(text), guess, node)
        other = await plain.verdict(timeout)
        if set(guessed.values()) & plain.link.changes.made:  # the code still makes that call
            return other, plain
        pairs = _shown(f"{_quoted(old)} to {_quoted(new)}" for new, old in guessed.items())
        new = paired.link.changes.new.keys() | plain.link.changes.new.keys()
        if new - guessed.keys() and other.verdict in FINDINGS:
            other.uses_changed, verdict = verdict.uses_changed, other
        verdict.detail = "; ".join(filter(None, (verdict.detail, f'"reuse" gives {pairs}')))
        return verdict, plain

    verdict, first = await check(assignment, Guess(True))
    if not first.link.guess.tested or first.is_stuck:
        return verdict, first.is_stuck
    other, second = await check(from_json(text), Guess(False))
    both = verdict, other
    uses_changed = sorted({key for each in both for key in each.uses_changed})
    order = ("stops", "keeps", *HARMLESS, "replaces", *FINDINGS)
    verdict = min(both, key=lambda each: (order.index(each.verdict), len(each.detail)))
    verdict.uses_changed = uses_changed
    if all(each.verdict == "adds" for each in both):
        verdict.choices = [both[0].choices[0] + both[1].choices[0]]
    return verdict, second.is_stuck


class _Pass:
    def __init__(
        self, skill: Skill, assignment: Document, guess: Guess, node: LocalNode | None
    ) -> None:
        self._skill, self._loop = skill, asyncio.get_running_loop()
        self._run = run = Run(f"task {assignment['id']}", None)
        self.link = DryLink(assignment, run, skill, guess, node)
        self._task = run.item = Task._of(assignment, skill._skill, self.link.log)
        self._outcome: Outcome | None = None  # if the handler has raised
        self._obstacle = ""  # why the replay could not go on
        self._claims = 0  # the recorded calls that it had made by then
        self._lost: list[str] = []
        self.is_stuck = False

    async def verdict(self, timeout: float) -> Verdict:
        link = self.link
        job = self._run.job = asyncio.create_task(self._call())
        ending = asyncio.create_task(link.ended.wait())
        if not await _ends_within(ending, timeout):
            self._end(f"does not reach its next recorded call within {timeout:g} s")
        verdict = self._judge()
        verdict.detail = verdict.detail.partition("\n")[0]
        verdict.uses_changed = link.changes.applied()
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
            self._note_lost_fields()
            if task._log.path.records or task._log.recorded or task._log.saved is not None:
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

    def _note_lost_fields(self) -> None:
        """A worker could not tell a renamed field from one that it does not need."""
        changes, stored = self.link.changes, self._task.data
        for shape in payload_shapes_of(self._skill._handler) if changes.is_deploy else ():
            with suppress(Exception):  # the handler's own decoding reports it
                kept = as_stored(shape.whole(decoded(shape, as_stored(stored), "payload")))
                self._lost += (f"the field {x!r} of its payload" for x in lost_fields(stored, kept))

    def _refuse(self, effect: str) -> None:
        """Any thread may call this. It acts before the handler can catch the refusal."""
        if not self.link.ended.is_set():
            if not self._obstacle:
                self._obstacle, self._claims = effect, self.link.log.path.reached
            with suppress(RuntimeError):  # the loop has ended
                self._loop.call_soon_threadsafe(self.link.end)

    def _end(self, obstacle: str) -> None:
        self._refuse(obstacle)
        self.link.end()

    def _judge(self) -> Verdict:
        link, path, outcome = self.link, self.link.log.path, self._outcome
        if path.stop is not None:
            return Verdict("stops", path.stop["reason"], path.stop["choices"])
        if link.failure:
            return Verdict("fails", link.failure)
        if self._obstacle:
            was_inside = link.has_calls_left or path.reached > self._claims
            if was_inside and not link.has_passed_newest:
                return self._unknown(self._obstacle)
        elif outcome is not None and not link.has_passed_newest:
            if isinstance(outcome.error, Decline):
                return Verdict("stops", f"declines: {reason_of(outcome.error.why)}")
            if link.first_invented:
                cause = f"after an invented result of {_listed([link.first_invented])}"
                return self._unknown(f"{cause}: {outcome.reason}")
            if outcome.end != "retry":
                return Verdict("fails", outcome.reason)
            if path.left:
                return self._unknown(f"raises Retry: {outcome.reason}")
        verdict = self._compared()
        if added := link.changes.in_ended_lock:
            if verdict.verdict in HARMLESS:
                return Verdict("stops", added, verdict.choices)
            verdict.detail += f"; it {added}"
        verdict.detail = verdict.detail or link.remark
        return verdict

    def _unknown(self, detail: str) -> Verdict:
        added = self.link.changes.added(is_cut_short=True)
        return Verdict("unknown", detail, [self._declared(added, [])])

    def _compared(self) -> Verdict:
        changes = self.link.changes
        missing = changes.missing(is_cut_short=bool(self._obstacle or self._outcome))
        added, kept = changes.added(), _shown(changes.edited)
        lost = _shown([*map(_quoted, missing), *self._lost])
        if not (lost or added):
            return Verdict("keeps" if kept else "same", kept, [[]])
        pairings = self._pairings(added, missing)
        beside = changes.new if changes.inherited.intersection(missing) else ()
        new = _listed([*added, *(x for each in pairings for x in each.values()), *beside])
        verdict = ("replaces" if new else "drops") if lost else "keeps" if kept else "adds"
        detail = " with ".join(filter(None, (lost, new)))
        if kept:
            detail = f"{detail}, and keeps {kept}" if lost else f"{kept}, and adds {detail}"
        return Verdict(verdict, detail, self._choices(added, missing, pairings))

    def _pairings(self, added: list[str], missing: list[str]) -> list[dict[str, str]]:
        """The ways in which new calls may be the missing ones. Only a person knows which is right.

        Of too many, it keeps the one in which the same code stays in its order, if there is one.
        """
        records, new = self.link.log.path.records, self.link.changes.new
        likely, heirs = dict[str, list[str]](), dict[str, list[str]]()
        for old in missing[:NAMES_MAX]:
            alike = [x for x, call in new.items() if call.kind == records[old]["kind"]]
            likely[old] = [x for x in alike if self._has_same_code(old, x)]
            likely[old] += [x for x in alike if label_of(x) and label_of(x) == label_of(old)]
            may_be_later = old == self.link.newest or old in self.link.changes.inherited
            others = [x for x in alike if x in added or may_be_later]
            if names := list(dict.fromkeys(likely[old] + others)):
                heirs[old] = names
        found = list(itertools.islice(_matchings(list(heirs.items()), {}), PAIRINGS_MAX + 1))
        if len(found) <= PAIRINGS_MAX:
            return [each for each in found if each]
        ordered = next(_matchings([x for x in likely.items() if x[1]], {}))
        is_whole = all(x in ordered.values() for names in likely.values() for x in names)
        is_unnamed = all(map(label_of, ordered))  # --reuse pairs these in order anyway
        return [ordered] if ordered and (is_whole or is_unnamed) else []

    def _has_same_code(self, old: str, new: str) -> bool:
        work = mark_in(self.link.log.path.records[old]).get("work")
        return work is not None and work == self.link.changes.new[new].mark.get("work")

    def _choices(
        self, added: list[str], missing: list[str], pairings: list[dict[str, str]]
    ) -> list[Choice]:
        records = self.link.log.path.records
        before, after = list[Choice](), list[Choice]()
        for renames in pairings:
            renamed = self._declared(set(added) - set(renames.values()), missing - renames.keys())
            for old, name in renames.items():
                pair = [pattern_for(each, records[old]["kind"]) for each in (old, name)]
                is_named = not (label_of(old) or label_of(name))
                renamed += (
                    [["--rename", "=".join(pair)]] if is_named else [["--reuse", x] for x in pair]
                )
            is_same_code = all(self._has_same_code(*each) for each in renames.items())
            (before if is_same_code else after).append(renamed)
        return [*before, self._declared(added, missing), *after]

    def _declared(self, added: Iterable[str], missing: Iterable[str]) -> Choice:
        records, new = self.link.log.path.records, self.link.changes.new
        adds = [["--add", pattern_for(x, new[x].kind)] for x in added]
        return adds + [["--drop", pattern_for(x, records[x]["kind"])] for x in sorted(missing)]


def _matchings(
    heirs: list[tuple[str, list[str]]], taken: dict[str, str]
) -> Iterator[dict[str, str]]:
    """A record stays without a call only if the other records take all of its candidates."""
    if not heirs:
        yield taken
        return
    (old, names), *rest = heirs
    free = [x for x in names if x not in taken.values()]
    for name in free:
        yield from _matchings(rest, taken | {old: name})
    wanted = {x for _, later in rest for x in later}
    if len(free) <= len(rest) and wanted.issuperset(free):
        others = itertools.islice(_matchings(rest, taken), PAIRINGS_MAX + 1)
        yield from (x for x in others if set(free) <= set(x.values()))


async def _ends_within(job: asyncio.Task[Any], seconds: float) -> bool:
    for _ in range(round(seconds / TICK) + 1):
        if job.done():
            break
        await asyncio.wait([job], timeout=TICK)
    return job.done()


def _quoted(name: str) -> str:
    """An automatic name differs between tasks, so its label stands for it."""
    return repr(label_of(name) or name)


def _listed(names: Iterable[str]) -> str:
    return _shown(map(_quoted, names))


def _shown(parts: Iterable[str]) -> str:
    shown = list(dict.fromkeys(parts))
    return ", ".join(shown[:NAMES_SHOWN] + ["..."] * (len(shown) > NAMES_SHOWN))
