"""The options, the progress and the exit code of `python -m starling replay`."""

from __future__ import annotations

import argparse
import asyncio
import json
import math
import sys
import time
from collections.abc import AsyncIterator
from contextlib import AsyncExitStack, aclosing
from pathlib import Path

from ..errors import Error, Invalid, NotFound
from ..records import Document
from ..workers.launcher import split_target
from .mesh import DryMesh
from .process import Replayer
from .tasks import FileTasks, Listed, MeshTasks, save
from .verdicts import Checked, Report, Verdict

SAFE, UNSAFE, UNCHECKED = 0, 1, 2  # exit codes
TIMEOUT = 10.0  # seconds for the replay of one task, by default
READ_WITHIN = 30.0  # seconds for one response of the node
BATCH_MAX = 256
BATCH_BYTES = 32 * 1024 * 1024


def add_options(parser: argparse.ArgumentParser) -> None:
    parser.allow_abbrev = False
    parser.epilog = (
        "The exit code is 0 if every task has the verdict same or adds, 1 if one has another, and "
        "2 if the tasks could not be checked or accepted."
    )
    add = parser.add_argument
    add("target", nargs="?", metavar="MODULE[:NAME]", help="the new code, as for run")
    add("--skill", action="append", default=[], help="check only this skill; repeatable")
    add("--node", help="the node to connect to, instead of the agent's own")
    add("--hooks", action="store_true", help="run the startup and shutdown hooks, with effects")
    add("--json", action="store_true", help="print the report as JSON")
    add(
        "--timeout",
        type=float,
        default=TIMEOUT,
        metavar="SECONDS",
        help="the time for the replay of one task (default %(default)g)",
    )
    files = parser.add_mutually_exclusive_group().add_argument
    files("--accept", action="store_true", help="pass the tasks to this build, if all are safe")
    files("--save", type=Path, metavar="FILE", help="only write the tasks to FILE; needs no code")
    files("--from", dest="source", type=Path, metavar="FILE", help="read the tasks from FILE")


def run(given: argparse.Namespace) -> int:
    try:
        _check_options(given)
        return asyncio.run(_run(given))
    except Error as error:
        print(f"error: {error.message}\n  try: {error.hint}", file=sys.stderr)
        if given.json:
            print(json.dumps({"safe": False, "error": error.message, "hint": error.hint}))
        return UNCHECKED


def _check_options(given: argparse.Namespace) -> None:
    if given.target is not None:
        split_target(given.target)
    elif given.save is None or given.hooks:
        raise Invalid("the code to check is missing", "name the agent, such as shop:agent")
    if given.source is not None and given.node is not None:
        raise Invalid("--node has no effect with --from, which uses no node", "remove one of them")
    if not 0 < given.timeout < math.inf:
        raise Invalid(f"invalid --timeout {given.timeout:g}", "pass a number of seconds above 0")
    if "" in given.skill:
        raise Invalid("--skill is empty", "pass the name of a skill")


async def _run(given: argparse.Namespace) -> int:
    options = {name: getattr(given, name) for name in ("target", "node", "hooks", "timeout")}
    replayer = Replayer(options | {"has_mesh": given.source is None})
    async with AsyncExitStack() as stack:
        stack.push_async_callback(replayer.abort)
        agent = await replayer.start() if given.target else {"node": given.node}
        skills = _skills_of(agent, given) if given.target else {}
        source: MeshTasks | FileTasks = FileTasks(given.source)
        if given.source is None:
            mesh = DryMesh("", agent["node"], READ_WITHIN)
            source = MeshTasks(await stack.enter_async_context(mesh))
        tasks = await source.listed(given.skill)
        others = set[Listed]()
        if given.target:
            own = "", agent["name"]
            others = {x for x in tasks if x.skill in skills and x.owner_agent not in own}
            orphans = {x for x in tasks if agent["name"] in x.workers and not x.is_dead}
            tasks = [x for x in tasks if (x.skill in skills or x in orphans) and x not in others]
        progress = stack.enter_context(_Progress("saved" if given.save else "checked", len(tasks)))
        if given.save:
            found = await stack.enter_async_context(aclosing(source.assignments(tasks)))
            count = await save(given.save, progress.counting(found))
            text = f"saved {count} unfinished task{'' if count == 1 else 's'} to {given.save}"
            is_safe, document, lines = True, {"saved": count}, [text]
        else:
            unserved = [_orphan(x, agent, given) for x in tasks if x.skill not in skills]
            report = Report(agent["name"], skills, unserved, len(others))
            served = [each for each in tasks if each.skill in skills]
            found = await stack.enter_async_context(aclosing(source.assignments(served)))
            await _check(replayer, found, report, progress)
            if given.accept and report.is_safe:
                report.accepted = {x: await _accept(mesh, report, x) for x in skills}
            is_safe, document, lines = report.is_safe, report.document(), list(report.lines())
        await replayer.close()
    print(json.dumps(document) if given.json else "\n".join(lines))
    return SAFE if is_safe else UNSAFE


async def _accept(mesh: DryMesh, report: Report, skill: str) -> int:
    """A skill without tasks is accepted too, because an old worker may still begin one."""
    code, added = report.skills[skill], [name for _, name in report.choices(skill)[0]]
    return await mesh.accept_tasks(
        skill=skill,
        add=added,
        to=code["build"],
        agent=report.agent,
        revision=code["revision"] or None,
    )


def _skills_of(agent: Document, given: argparse.Namespace) -> dict[str, Document]:
    skills: dict[str, Document] = agent["skills"]
    hint = f"its skills are {', '.join(sorted(skills))}" if skills else "declare @agent.skill"
    if agent["hooks"] and not given.hooks:
        hint += "; if a startup hook registers the skill, add --hooks"
    if not skills:
        raise NotFound(f"{given.target} has no skills", hint)
    for name in sorted(set(given.skill) - skills.keys()):
        raise NotFound(f"{given.target} has no skill {name!r}", hint)
    return {name: skills[name] for name in given.skill or skills}


def _orphan(task: Listed, agent: Document, given: argparse.Namespace) -> Checked:
    """A task that this agent has worked on, under a skill that the new code lacks."""
    detail = f"the agent {agent['name']!r} ran such tasks, but does not have this skill now"
    if agent["hooks"] and not given.hooks:
        detail += "; try --hooks"
    return Checked(task.id, task.key, task.skill, Verdict("unknown", detail))


async def _check(
    replayer: Replayer,
    assignments: AsyncIterator[tuple[Listed, bytes]],
    report: Report,
    progress: _Progress,
) -> None:
    """It reads the next batch while the child replays one."""
    reading, count = asyncio.create_task(_next_batch(assignments)), len(report.tasks)
    try:
        while batch := await reading:
            reading = asyncio.create_task(_next_batch(assignments))
            tasks = {task.id: task for task in batch}
            async for id, verdict in replayer.verdicts({x.id: line for x, line in batch.items()}):
                task, count = tasks[id], count + 1
                # A dead letter has already failed, so it matters only if it would leave its path.
                if not (task.is_dead and verdict.verdict in ("fails", "unknown")):
                    report.tasks.append(Checked(id, task.key, task.skill, verdict, task.is_dead))
                progress.show(count)
    finally:
        reading.cancel()
        await asyncio.gather(reading, return_exceptions=True)


async def _next_batch(assignments: AsyncIterator[tuple[Listed, bytes]]) -> dict[Listed, bytes]:
    batch, size = {}, 0
    async for task, line in assignments:
        batch[task], size = line, size + len(line)
        if len(batch) == BATCH_MAX or size >= BATCH_BYTES:
            break
    return batch


class _Progress:
    """A terminal gets one line that changes, and a log a line every five seconds."""

    def __init__(self, verb: str, total: int) -> None:
        self._verb, self._total = verb, total
        self._is_terminal = sys.stderr.isatty()
        self._shown_at = -math.inf

    def __enter__(self) -> _Progress:
        self.show(0)
        return self

    def __exit__(self, *_: object) -> None:
        if self._is_terminal:
            print("\r\x1b[K", end="", file=sys.stderr, flush=True)

    def show(self, count: int) -> None:
        is_due = time.monotonic() - self._shown_at >= (0.1 if self._is_terminal else 5.0)
        if is_due or count == self._total:
            self._shown_at = time.monotonic()
            end = "\r" if self._is_terminal else "\n"
            text = f"{self._verb} {count} of {self._total} tasks"
            print(text, end=end, file=sys.stderr, flush=True)

    async def counting(
        self, assignments: AsyncIterator[tuple[Listed, bytes]]
    ) -> AsyncIterator[tuple[Listed, bytes]]:
        count = 0
        async for each in assignments:
            yield each
            self.show(count := count + 1)
