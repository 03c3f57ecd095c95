"""The options and the answer of Task.ask_human."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field
from datetime import datetime
from typing import Any, Generic, Literal, TypedDict

from .client.generics import T
from .codec.decoding import decoded
from .codec.shapes import Shape
from .durations import Duration
from .records import Document, Record, Vote
from .steps.awaited_events import from_ms


class QuestionOptions(TypedDict, total=False):
    """The keywords that Task.ask_human shares with Mesh.ask_human."""

    default: Any
    within: Duration
    to: str | None
    keys: Iterable[str | Record[Any]]
    votes: Iterable[Vote | Mapping[str, Any]]
    details: Any


@dataclass(slots=True)
class HumanAnswer(Generic[T]):
    """How a question of Task.ask_human has ended."""

    id: str  # of the question
    state: Literal["answered", "expired", "withdrawn"]
    answer: T | None  # the person's answer, or the default if the question expired
    by: str  # "human:NAME", "expired" or "withdrawn", as in a Decision
    reason: str
    at: datetime | None  # when it ended
    question: str = ""  # the text that was asked, which an earlier run may have chosen
    options: list[str] = field(default_factory=list)  # those that were offered

    @property
    def outcome(self) -> T | None:
        """The answer, under the name that it has in a Decision."""
        return self.answer


def answer_of(step: Document, shape: Shape | None) -> HumanAnswer[Any]:
    answer, said = step.get("value"), step["details"].get
    if shape is not None and answer is not None:
        answer = decoded(shape, answer, "answer", f"question {said('id')}", "yes")
    state, reason = said("state"), said("reason") or ""
    by = f"human:{said('by')}" if state == "answered" else state
    return HumanAnswer(said("id"), state, answer, by, reason, from_ms(said("ended_ms")))
