"""The verdicts of `python -m starling replay`, and its report as text and as JSON."""

from __future__ import annotations

import re
import shlex
from collections import Counter
from collections.abc import Iterator
from dataclasses import dataclass, field
from typing import Any, TypeAlias

HARMLESS = ("same", "adds")
FINDINGS = ("keeps", "drops", "replaces", "stops", "fails", "unknown")  # the command exits with 1
OPTIONS_MAX = 64  # of an acceptance; beyond that, the numbers in names become stars
LINES_MAX = 5  # of one verdict, because each task may have its own detail
EXAMPLES = 3

Choice: TypeAlias = list[list[str]]  # options of `starling task accept`, each with its value


@dataclass(slots=True)
class Verdict:
    """How the new code would continue one task."""

    verdict: str
    detail: str = ""
    choices: list[Choice] = field(default_factory=list)  # that continue it, the likelier first
    uses_changed: list[str] = field(default_factory=list)  # the keys of changed= that it needs


@dataclass(slots=True)
class Checked:
    id: str
    key: str
    skill: str
    found: Verdict
    is_dead: bool = False


@dataclass(slots=True)
class Report:
    agent: str
    skills: dict[str, dict[str, Any]]  # each with its `build`, `revision` and `changed`
    tasks: list[Checked] = field(default_factory=list)
    others: int = 0  # the tasks of these skills that belong to other agents
    accepted: dict[str, int] | None = None  # the tasks of each skill, after --accept

    @property
    def is_safe(self) -> bool:
        return not any(each.found.verdict in FINDINGS for each in self.tasks)

    def _by_skill(self) -> dict[str, list[Checked]]:
        tasks: dict[str, list[Checked]] = {skill: [] for skill in self.skills}
        for each in sorted(self.tasks, key=lambda each: each.key or each.id):
            tasks.setdefault(each.skill, []).append(each)
        return dict(sorted(tasks.items()))

    def _unneeded(self, skill: str, tasks: list[Checked]) -> list[str]:
        """A task whose replay was cut short may still need any key."""
        if any(each.found.verdict in ("stops", "fails", "unknown") for each in tasks):
            return []
        used = {key for each in tasks for key in each.found.uses_changed}
        return [key for key in self.skills.get(skill, {}).get("changed", ()) if key not in used]

    def choices(self, skill: str) -> list[Choice]:
        """The first choices of all tasks of a skill, then the second ones, and so on."""
        found = [x.found.choices for x in self.tasks if x.skill == skill and x.found.choices]
        merged: list[Choice] = []
        for index in range(max(map(len, found), default=1)):
            chosen = (choices[min(index, len(choices) - 1)] for choices in found)
            options = sorted({(x[0], x[1]) for choice in chosen for x in choice})
            if len(options) > OPTIONS_MAX:
                starred = ((x, re.sub(r"[0-9a-f]*\d[0-9a-f]*", "*", name)) for x, name in options)
                options = sorted(set(starred))
            if (choice := list(map(list, options))) not in merged:
                merged.append(choice)
        return merged

    def _commands(self, skill: str) -> list[str]:
        if skill not in self.skills:
            return []
        code = self.skills[skill]
        words = ["starling", "task", "accept", "--skill", skill, "--to", code["build"]]
        words += ["--agent", self.agent] + ["--revision", code["revision"]] * bool(code["revision"])
        options = ([word for option in each for word in option] for each in self.choices(skill))
        return [shlex.join(words + each) for each in options]

    def document(self) -> dict[str, Any]:
        skills = []
        for skill, tasks in self._by_skill().items():
            counts = Counter(each.found.verdict for each in tasks)
            listed = [
                {"id": x.id, "key": x.key, "verdict": x.found.verdict, "detail": x.found.detail}
                | ({"dead": True} if x.is_dead else {})
                for x in tasks
                if x.found.verdict != "same"
            ]
            skills.append(
                {
                    "skill": skill,
                    "checked": len(tasks),
                    "counts": {name: counts[name] for name in (*HARMLESS, *FINDINGS)},
                    "tasks": listed,
                    "commands": self._commands(skill),
                    "unneeded_changed": self._unneeded(skill, tasks),
                }
            )
        totals = {"checked": len(self.tasks), "of_other_agents": self.others}
        return {"safe": self.is_safe, "accepted": self.accepted, **totals, "skills": skills}

    def lines(self) -> Iterator[str]:
        for skill, tasks in self._by_skill().items():
            dead = sum(each.is_dead for each in tasks)
            also = f", and {_counted(dead, 'dead letter')} as if requeued" if dead else ""
            yield f"{skill}: {_counted(len(tasks) - dead, 'unfinished task')}{also}"
            width = len(str(len(tasks))) + 2
            for verdict in (*HARMLESS, *FINDINGS):
                for count, text in _groups_of([x for x in tasks if x.found.verdict == verdict]):
                    yield f"{count:>{width}}  {verdict:<8}  {text}".rstrip()
            if tasks and not self.is_safe:
                for choice, command in zip(
                    self.choices(skill), self._commands(skill), strict=False
                ):
                    yield f"  {_condition_of(choice)}:\n    {command}"
            for key in self._unneeded(skill, tasks):
                yield f"  no task needs {key!r} in changed=, so you can remove it"
        if self.others:
            yield f"left out {_counted(self.others, 'task')} of agents other than {self.agent!r}"
        if self.accepted is not None:
            yield f"accepted {_counted(sum(self.accepted.values()), 'task')} for this build"
        elif not self.is_safe:
            yield "nothing is accepted"


def _condition_of(choice: Choice) -> str:
    options = {option for option, _ in choice}
    if options & {"--rename", "--reuse"}:
        return "if the recorded outcomes still stand for the new calls"
    if "--drop" in options:
        return "if no new call repeats the effect of a dropped one"
    return "if the new code may continue these tasks"


def _counted(count: int, noun: str) -> str:
    return f"{count} {noun}{'' if count == 1 else 's'}"


def _groups_of(tasks: list[Checked]) -> Iterator[tuple[int, str]]:
    by_detail: dict[str, list[Checked]] = {}
    for each in tasks:
        by_detail.setdefault(each.found.detail, []).append(each)
    groups = sorted(by_detail.items(), key=lambda group: -len(group[1]))
    for detail, group in groups[:LINES_MAX]:
        names = [each.key or each.id for each in group[:EXAMPLES]] + ["..."] * (
            len(group) > EXAMPLES
        )
        examples = f" ({', '.join(names)})" if group[0].found.verdict in FINDINGS else ""
        yield len(group), detail + examples
    if rest := sum(len(group) for _, group in groups[LINES_MAX:]):
        yield rest, "with other details, which --json lists"
