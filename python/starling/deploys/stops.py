"""A call that is compared with the recorded path (path.py), and why it stops a run."""

from __future__ import annotations

from dataclasses import dataclass, field
from typing import Literal

from ..codec.values import to_json
from ..records import Document
from ..steps.recorded_calls import Recorded

NOUNS = {"human": "question", "vote": "vote", "reservation": "reservation"}


@dataclass(slots=True, eq=False)
class Wanted:
    """A call that the handler is making."""

    name: str
    kind: str
    work: str
    asked: Document | None = None  # of a question, vote or reservation
    label: str = ""
    position: str = ""
    mark: Document = field(default_factory=dict)  # the members that the path has added
    ahead: tuple[Recorded | None, Recorded | None] | None = None  # see Path._twins
    uses: str = ""  # of a step: see step_surroundings.py


@dataclass(frozen=True, slots=True)
class Stop:
    """Why a run does not go on."""

    reason: str
    call: str
    key: str  # the entry of `changed=` that continues the task
    reuse: Literal["fits", "unfit", "answers"] = "fits"  # what "reuse" would do
    advice: str = ""  # what to deploy, if no entry of `changed=` is safe

    @property
    def may_reuse(self) -> bool:
        return self.reuse == "fits" and not self.advice

    @property
    def hint(self) -> str:
        key = to_json(self.key).decode()
        if self.advice:
            return self.advice
        if self.may_reuse:
            return f'changed={{{key}: "reuse"}}, or "repeat" to do it again'
        if self.reuse == "answers":
            return f'changed={{{key}: "repeat"}} to ask again, or "reuse" to apply the old outcome'
        return f'changed={{{key}: "repeat"}}; the recorded result does not fit the new call'


def mismatch_of(name: str, kind: str, now: Document | None, asked: Document | None) -> str:
    """Says how a question, vote or reservation differs from its record."""
    start = f"the {NOUNS[kind]} {name!r:.60}"
    for member in {**asked, **now} if asked and now else ():
        if asked and now and (new := now.get(member)) != (old := asked.get(member)):
            what = {"question": "text", "to": "addressee"}.get(member, member)
            return f"{start} now has the {what} {new!r:.70}, but it was recorded with {old!r:.70}"
    return f"{start} differs from the recorded one"
