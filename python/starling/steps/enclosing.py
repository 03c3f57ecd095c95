"""Finds the step whose function has started the running code, in a coroutine or in a thread."""

from __future__ import annotations

from contextvars import ContextVar
from typing import TYPE_CHECKING, TypeAlias

from . import step_ids

if TYPE_CHECKING:
    from .delivery import Call

# The StepLog of its run, the step, and its counts of subtask names.
Enclosing: TypeAlias = "tuple[object, Call, dict[str, int]]"

# A coroutine that outlives its step keeps this, because the names of its subtasks depend on it.
started_by: ContextVar[Enclosing | None] = ContextVar("starling_step", default=None)


def enclosing_step() -> Enclosing | None:
    """The innermost one. Threads and pools get no variable but that of step_ids.py."""
    return step_ids.execution().enclosing or started_by.get()


def is_thread_of_step() -> bool:
    return step_ids.execution().enclosing is not None and started_by.get() is None


def apart_from_step() -> step_ids.Execution:
    """The calls of the block keep the ids of their step, but it does not enclose them."""
    return step_ids.inside(step_ids.current())
