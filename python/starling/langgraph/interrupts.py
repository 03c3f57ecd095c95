"""Turns the interrupts of a graph into questions of its task.

A requeued task keeps its steps, including a question that ended without a usable answer. A further
step marks such a question as failed, and later runs ask it again under the next name.
"""

from __future__ import annotations

import asyncio
import itertools
from collections.abc import Callable, Mapping
from dataclasses import dataclass
from typing import Any

from langgraph.types import Interrupt

from ..errors import Invalid, Reject
from ..task import Task

QUESTION_MAX = 1000  # characters, which fit into the 4 KiB of a question
TASK_ENDED = "its task has ended"  # why a node withdraws the open questions of a dead letter

# The fields of an interrupt's value that have a type, with their tests.
_FIELDS: dict[str, tuple[str, Callable[[Any], bool]]] = {
    "question": ("a string", lambda x: isinstance(x, str)),
    "options": (
        "a list of strings",
        lambda x: isinstance(x, list | tuple) and all(isinstance(each, str) for each in x),
    ),
    "to": ("the name of a person", lambda x: isinstance(x, str) and x != ""),
    "within": ("a number of seconds", lambda x: type(x) in (int, float)),
}


@dataclass(slots=True)
class Asked:
    """An interrupt whose question has ended."""

    interrupt: Interrupt
    name: str  # of the wait
    answer: Any  # None: it has neither an answer nor a default
    end: str  # for the reason of a dead letter


async def ask_all(task: Task[Any], named: Mapping[str, Interrupt], within: float) -> list[Asked]:
    """Waits until all questions have ended. Raises Reject if one is invalid or has no answer."""
    questions = {name: _question_of(each, task.skill, within) for name, each in named.items()}
    asked = await asyncio.gather(*(_ask(task, x, named[x], questions[x]) for x in named))
    if unanswered := [each for each in asked if each.answer is None]:
        await mark_failed(task, unanswered)
        raise Reject(unanswered[0].end)
    return asked


async def mark_failed(task: Task[Any], asked: list[Asked]) -> None:
    for each in asked:
        await task.step(f"{each.name}/failed", lambda: None)


def _question_of(interrupt: Interrupt, skill: str, within: float) -> dict[str, Any]:
    """Returns the keywords for Task.ask_human."""
    value = interrupt.value
    fields = value if isinstance(value, dict) else {}
    if isinstance(value, str):
        fields = {"question": value}
    fields = {key: each for key, each in fields.items() if each is not None}
    for key, (expected, fits) in _FIELDS.items():
        if key in fields and not fits(fields[key]):
            raise Reject(f"invalid interrupt: {key} must be {expected}: {fields[key]!r:.100}")
    text = fields.get("question", "")
    question = text[:QUESTION_MAX] if text.strip() else f"The skill {skill} needs an answer."
    details = value
    if interrupt.response_schema is not None:
        details = value if isinstance(value, dict) else {"question": value}
        details = {**details, "response_schema": interrupt.response_schema}
    return {
        "question": question,
        "within": within,
        "details": None if details == question else details,
        **{key: fields[key] for key in ("options", "to", "default", "within") if key in fields},
    }


async def _ask(
    task: Task[Any], first: str, interrupt: Interrupt, question: dict[str, Any]
) -> Asked:
    for count in itertools.count():
        name = f"{first}/{count}" if count else first
        if f"{name}/failed" in task._log.recorded:
            continue
        try:
            ended = await task.ask_human(name, **question)
        except (Invalid, TypeError, ValueError) as error:
            raise Reject(f"invalid interrupt: {getattr(error, 'message', error)}") from error
        if (ended.state, ended.reason) != ("withdrawn", TASK_ENDED):
            break
    end = f"the question {question['question']!r:.100} is {ended.state}"
    return Asked(interrupt, name, ended.answer, end)
