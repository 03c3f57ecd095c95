"""Explores one test in the explorer: the run without faults, the seeds, shrinking and the verdict.

Invariants:
  I1  Every run that counts is forked from an explorer that has imported the same modules, whether
      it belongs to a search or is a replay.
  I2  The lowest failing seed is reported, however many run at once.
  I3  A failure is shrunk only after a second run has repeated it exactly.
"""

from __future__ import annotations

import hashlib
import inspect
import json
import shlex
import subprocess
import time
from collections.abc import Callable
from contextlib import closing
from pathlib import Path
from typing import NamedTuple

from ..private_mesh import PrivateMesh
from . import report, sources
from .api import SimulationError, Test
from .baton import MILLISECOND, baton
from .options import HANG_SECONDS, Assignment
from .outcome import TEST, Job, Outcome
from .plan import AGENT_KINDS, LATEST_MS, Moment, Plan, draw, parse
from .pool import Pool
from .served_mesh import Tools

_NO_REPLAY = (
    "Something that is not simulated decides what happens: a file that runs share, a process id, "
    "a native thread, or the order of a set of objects. Replace it with sim.fake(), or use a list "
    "or a dict."
)


class Verdict(NamedTuple):
    kind: str  # passed, failed, error or skipped
    message: str
    output: str = ""  # of the run that the message is about


class Search:
    def __init__(self, test: Test, assignment: Assignment, show: Callable[[str], None]) -> None:
        """`show` receives a short text about the progress."""
        self._settings = test.settings
        self._assignment = assignment
        self._options = assignment.options
        self._show = show
        self._calm = Plan(0, test.settings.nodes)
        tools = Tools(assignment.program, assignment.library, Path(assignment.folder))
        hang = self._options.hang or HANG_SECONDS
        self._pool = Pool(test, tools, assignment.terminal, assignment.jobs, hang)

    def verdict(self) -> Verdict:
        """Raises SimulationError for a plan file that cannot be used."""
        sources.compile_own_modules()
        if self._options.is_real:
            return self._run_real()
        if not all(map(inspect.isbuiltin, (time.time, time.monotonic))):
            raise SimulationError(
                "a library such as freezegun has replaced the clocks of the module time; "
                "remove it from this test, which has virtual clocks of its own"
            )
        given = None if self._options.plan is None else self._read_plan(self._options.plan)
        self._show("run without faults")
        # A first run finds the packages that agents import, so that later ones inherit them.
        first = self._pool.one(Job(self._calm, learns_imports=True))
        baton.seed(self._assignment.node_id)
        sources.preload(dict.fromkeys(first.imports))
        if given is not None or self._options.seed == 0:
            return self._replay(given or self._calm)
        calm = first if first.ending.verdict == "error" else self._pool.one(Job(self._calm))
        if calm.ending.verdict == "passed" and first.ending.verdict != "passed":
            calm = first
        if calm.ending.verdict != "passed":
            return self._told(self._calm, calm, "without faults")
        plan_of = self._planner(calm)
        if self._options.seed is not None:
            return self._replay(plan_of(self._options.seed))
        return self._sweep(plan_of, calm)

    def _run_real(self) -> Verdict:
        nodes = self._settings.nodes
        with PrivateMesh(nodes) as mesh:
            addresses = tuple(mesh.address(node) for node in range(1, nodes + 1))
            job = Job(self._calm, real_nodes=addresses, records=bool(self._options.record))
            outcome = self._pool.one(job)
        kind, message, _, details = outcome.ending
        if kind in ("passed", "skipped"):
            return Verdict(kind, message or "passed on a real mesh", outcome.output)
        parts = f"{message} (on a real mesh)", report.story_text(outcome), details
        return Verdict("error", _joined(*parts), outcome.output)

    def _planner(self, calm: Outcome) -> Callable[[int], Plan]:
        kinds = self._settings.faults
        actions = [each for each in calm.events if each.kind in ("request", "call")]
        if not (of_agents := [each for each in actions if each.actor != TEST]):
            kinds = tuple(kind for kind in kinds if kind not in AGENT_KINDS)
        if self._settings.faults and not (kinds and actions):
            raise SimulationError(
                "no fault can strike, because no agent made a request or called a fake; "
                "start an agent with sim.start() and wait for its work, or pass faults=()"
                + _crashes_in(calm)
            )
        # What happens while the mesh settles is mostly polling.
        settled_at = calm.ended_at if calm.settled_at is None else calm.settled_at
        phases: tuple[list[Moment], list[Moment]] = [], []
        for action in of_agents or actions:
            number = 0 if action.actor == TEST else int(action.actor.split()[1])
            at_ms = min(max(action.at, 0) // MILLISECOND, LATEST_MS)
            moment = Moment(at_ms, number, calm.nodes.get(action.actor, 1), action.kind)
            phases[action.at > settled_at].append(moment)
        filled = [phase for phase in phases if phase]
        return lambda seed: draw(seed, self._settings.nodes, kinds, filled)

    def _sweep(self, plan_of: Callable[[int], Plan], calm: Outcome) -> Verdict:
        seeds = self._settings.seeds if self._options.seeds is None else self._options.seeds
        digest = hashlib.sha256(calm.hash.encode())
        jobs = (Job(plan_of(seed), keeps_events=False) for seed in range(1, seeds + 1))
        with closing(self._pool.each(jobs)) as outcomes:
            for job, outcome in outcomes:
                if outcome.ending.verdict != "passed":
                    break
                digest.update(outcome.hash.encode())
                self._show(f"seed {job.plan.seed} of {seeds}")
            else:
                passed = "1 seed passed" if seeds == 1 else f"{seeds} seeds passed"
                summary = f"{passed}, hash {digest.hexdigest()[:16]}"
                return Verdict("passed", summary + _crashes_in(calm))
        if outcome.ending.verdict != "failed":
            return self._told(job.plan, outcome, f"seed {job.plan.seed}")
        return self._explain(job.plan, outcome)

    def _explain(self, plan: Plan, outcome: Outcome) -> Verdict:
        self._show(f"seed {plan.seed} failed, shrinking")
        again = self._pool.one(Job(plan))
        if (again.hash, again.ending.identity) != (outcome.hash, outcome.ending.identity):
            message = _joined(
                f"seed {plan.seed} failed, but does not replay: {outcome.ending.message}",
                report.first_difference(outcome, again),
                _NO_REPLAY,
            )
            return Verdict("error", message, outcome.output)
        small, outcome = self._shrink(plan, outcome)
        count = len(plan.faults)
        faults = f"{count} fault" if count == 1 else f"{count} faults"
        shrunk = f" shrunk to {len(small.faults)}" if small != plan else ""
        return self._told(small, outcome, f"seed {plan.seed}, {faults}{shrunk}")

    def _shrink(self, plan: Plan, outcome: Outcome) -> tuple[Plan, Outcome]:
        """Removes faults until the run needs each one that is left to fail in the same way."""
        while True:
            jobs = (Job(plan.without(i), keeps_events=False) for i in range(len(plan.faults)))
            with closing(self._pool.each(jobs)) as trials:
                wanted = outcome.ending.identity
                same = next((each for each in trials if each[1].ending.identity == wanted), None)
            if same is None:
                return plan, outcome
            plan, outcome = same[0].plan, same[1]

    def _read_plan(self, path: str) -> Plan:
        try:
            plan = parse(Path(path).read_text(errors="replace"), path)
        except OSError as cause:
            raise SimulationError(f"cannot read the plan {path}: {cause.strerror}") from None
        if plan.nodes != self._settings.nodes:
            raise SimulationError(
                f"{path} is for {plan.nodes} nodes, but the test has {self._settings.nodes}; "
                "select the test that the plan belongs to"
            )
        return plan

    def _replay(self, plan: Plan) -> Verdict:
        outcome = self._pool.one(Job(plan, is_interactive=True))
        which = f"seed {plan.seed}, hash {outcome.hash}"
        for fault in plan.faults:
            is_lost = fault.kind in AGENT_KINDS and fault.subject > len(outcome.names)
            if is_lost and outcome.ending.verdict == "passed":
                raise SimulationError(
                    f"the plan names agent {fault.subject}, but the test starts "
                    f"{len(outcome.names)}; select the test that the plan belongs to"
                )
        if outcome.ending.verdict == "passed":
            struck = sum(event.kind in report.FAULT_KINDS for event in outcome.events)
            has_missed = struck < sum(len(fault.parts(plan.nodes)) for fault in plan.faults)
            missed = "; a fault of the plan did not strike" if has_missed else ""
            return Verdict("passed", f"the replay passed ({which}){missed}")
        return self._told(plan, outcome, which)

    def _told(self, plan: Plan, outcome: Outcome, which: str) -> Verdict:
        kind, message, _, details = outcome.ending
        if kind == "skipped":
            return Verdict(kind, message)
        files = self._write_files(plan, outcome, which)
        text = _joined(f"{message} ({which})", report.story_text(outcome), files)
        is_found = kind == "failed" and plan != self._calm
        text += f"\n\n{details.rstrip()}" if details else ""
        return Verdict("failed" if is_found else "error", text, outcome.output)

    def _write_files(self, plan: Plan, outcome: Outcome, which: str) -> str:
        """Returns the lines that tell about them."""
        assignment = self._assignment
        # A replay leaves the plan file as it is: it may hold a shrunk plan, or the user's edits.
        path, page = (
            self._options.plan or f"{assignment.reports}.plan",
            f"{assignment.reports}.html",
        )
        option = f"--sim-plan {shlex.quote(path)}"
        if self._options.seed is not None:
            option = f"--sim-seed {plan.seed}"
        try:
            Path(page).parent.mkdir(exist_ok=True)
            if not self._options.is_replay:
                # The last line makes `starling sim run`, which has no agents, refuse the file.
                saved = f"# {assignment.node_id}\n{plan}# This scenario needs its agents.\n"
                Path(path).write_text(saved, errors="replace")
        except OSError as cause:
            return f"Cannot write {path}: {cause.strerror}. The plan is:\n{plan}".rstrip()
        command = f"{assignment.command} {option}"
        if not outcome.events:
            return f"Replay: {command}"
        summary = f"{which.capitalize()}."
        data = report.page_data(assignment.node_id, summary, command, plan, outcome)
        story = Path(assignment.folder, "story.json")
        story.write_text(json.dumps(data))
        words = [assignment.program, "sim", "draw", str(story), "--out", page]
        drawn = subprocess.run(words, capture_output=True, text=True)
        return f"Replay: {command}\nReport: {drawn.stderr.strip() if drawn.returncode else page}"


def _crashes_in(calm: Outcome) -> str:
    """A restart hides an exception, although no fault explains it in this run."""
    lines = (
        f"\nWithout faults, {calm.names[each.actor]} {each.text} at {each.place}"
        for each in calm.crashes
    )
    return "".join(dict.fromkeys(lines))


def _joined(*parts: str) -> str:
    return "\n".join(part.rstrip() for part in parts if part)
