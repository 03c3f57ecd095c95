"""The verdicts of `python -m starling replay`, and its report as text and as JSON."""

from __future__ import annotations

import json
from collections import Counter
from collections.abc import Iterator
from dataclasses import dataclass, field
from typing import Any

HARMLESS = ("same", "adds", "drops", "keeps")
FINDINGS = ("stops", "replaces", "fails", "unknown")  # these make the command exit with 1
LINES_MAX = 5  # of one verdict, because each task may have its own detail
EXAMPLES = 3


@dataclass(slots=True)
class Verdict:
    """How the new code would continue one task."""

    verdict: str
    detail: str = ""
    remedies: dict[str, str] = field(default_factory=dict)  # of a stop: entries for changed=
    uses_changed: list[str] = field(default_factory=list)  # the keys of changed= that it needs
    advice: str = ""  # of a stop without remedies: what to deploy


@dataclass(slots=True)
class Checked:
    id: str
    key: str
    skill: str
    found: Verdict
    is_dead: bool = False


@dataclass(slots=True)
class Report:
    skills: dict[str, list[str]]  # each with the keys of its changed=
    tasks: list[Checked] = field(default_factory=list)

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
        return [key for key in self.skills.get(skill, ()) if key not in used]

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
                    "unneeded_changed": self._unneeded(skill, tasks),
                }
            )
        return {"safe": self.is_safe, "checked": len(self.tasks), "skills": skills}

    def lines(self) -> Iterator[str]:
        for skill, tasks in self._by_skill().items():
            dead = sum(each.is_dead for each in tasks)
            also = f", and {_counted(dead, 'dead letter')} as if requeued" if dead else ""
            yield f"{skill}: {_counted(len(tasks) - dead, 'unfinished task')}{also}"
            width = len(str(len(tasks))) + 2
            for verdict in (*HARMLESS, *FINDINGS):
                for count, text in _groups_of([x for x in tasks if x.found.verdict == verdict]):
                    yield f"{count:>{width}}  {verdict:<8}  {text}".rstrip()
            if remedies := dict(x for each in tasks for x in each.found.remedies.items()):
                entries = json.dumps(dict(list(remedies.items())[:EXAMPLES]), ensure_ascii=False)
                other = ', or "repeat" to do it again' if "reuse" in remedies.values() else ""
                yield f"  try: @agent.skill(changed={entries}){other}"
            for advice in dict.fromkeys(x.found.advice for x in tasks if x.found.advice):
                yield f"  try: {advice}"
            for key in self._unneeded(skill, tasks):
                yield f"  no task needs {key!r} in changed=, so you can remove it"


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
