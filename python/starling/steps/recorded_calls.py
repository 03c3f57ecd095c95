"""The calls of a task's earlier runs, as `replay.path` of its assignment lists them."""

from __future__ import annotations

import re
from dataclasses import dataclass
from typing import Any

from ..records import Document
from .choices import Choices

_AUTOMATIC = re.compile(r"(.+)-([0-9a-f]{16})-\d+", re.DOTALL)
_DIGEST = re.compile(r"[0-9a-f]{16,}(-\d+)?")
_OF_ANOTHER_CALL = re.compile(r"/(retry|again|within)(-\d+)?$")


@dataclass(slots=True, eq=False)
class Recorded:
    name: str
    kind: str
    mark: Document  # empty if it has none
    build: str
    inside: str = ""  # the step whose function made it
    is_left: bool = True  # at the start of the run
    before_save: bool = False
    has_effect: bool = True  # making it again under another name would repeat or miss something
    label: str = ""  # of an automatic name
    work: str = ""
    order: int = 0

    @property
    def position(self) -> str:
        return str(self.mark.get("position", ""))

    @property
    def is_half_done(self) -> bool:
        """The step has no result, but some of its calls have taken effect."""
        return "receipts" in self.mark

    @property
    def key(self) -> str:
        """Its entry in `changed=`, which covers all tasks, and all operations of an agent."""
        if self.kind == "step" and "." in self.label:
            return f"{self.label.partition('.')[0]}.*"
        return _DIGEST.sub("*", self.label or self.name)


def label_of(name: str) -> str:
    """The skill, or the agent and operation, of an automatic name."""
    match = _AUTOMATIC.fullmatch(name) if len(name) > 19 else None
    return match[1] if match else ""


def is_internal(name: str, kind: str) -> bool:
    """Whether this package makes the call by itself, such as the pause between two tries."""
    is_derived = kind in ("sleep", "lock", "reservation") and _OF_ANOTHER_CALL.search(name)
    return bool(is_derived) or name.startswith("starling/") or kind in ("dependency", "check")


def recorded_calls(
    assignment: Document, steps: dict[str, Document], choices: Choices
) -> dict[str, Recorded]:
    """In the order in which they began."""
    calls = _from_choices(steps, choices)
    for call in calls.values():
        call.is_left = False
    for entry in assignment["replay"]["path"]:
        name, said = entry["name"], entry.get
        calls.pop(name, None)
        call = calls[name] = Recorded(name, entry["kind"], _map(said("mark")), said("build", ""))
        call.inside, call.is_left = said("inside", ""), bool(said("left"))
        call.before_save = bool(said("before_save"))
    for order, call in enumerate(calls.values()):
        call.order, call.label = order, label_of(call.name)
        call.work = str(call.mark.get("work", ""))
        if call.label and call.kind == "subtask" and not call.mark:
            call.work = call.name[len(call.label) + 1 :][:16]
        call.has_effect = _has_effect(call, steps.get(call.name), choices)
    return {name: call for name, call in calls.items() if not is_internal(name, call.kind)}


def _from_choices(steps: dict[str, Document], choices: Choices) -> dict[str, Recorded]:
    calls: dict[str, Recorded] = {}
    for choice in choices.all:
        if choice["how"] == "began":
            name, mark = choice["name"], _map(choice.get("value"))
            kind = steps.get(name, choice).get("kind", "step")
            calls[name] = Recorded(
                name, kind, mark, mark.get("build", ""), choice.get("inside", "")
            )
    for name, step in steps.items():
        if name not in calls:
            calls[name] = Recorded(name, step["kind"], {}, "")
    return calls


def _map(value: Any) -> Document:
    return value if isinstance(value, dict) else {}


def _has_effect(call: Recorded, step: Document | None, choices: Choices) -> bool:
    if call.kind == "event":
        return bool(step and step.get("details"))  # it has taken an event
    if call.kind == "lock":
        return step is not None and choices.latest("released", call.name) is None
    if call.kind in ("step", "sleep"):
        return call.kind == "step"
    return step is not None or is_open(call.name, choices)


def is_open(name: str, choices: Choices) -> bool:
    """Whether the newest try of a wait has begun, and has neither failed nor been given up."""
    began = choices.latest("began", name)
    ends = (choices.latest(how, name) for how in ("failed", "gave_up"))
    return began is not None and all(not x or x["number"] < began["number"] for x in ends)
