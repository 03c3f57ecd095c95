"""The fencing token of a task's lock. It differs in each run, so no derived id may depend on it."""

from __future__ import annotations

import dataclasses
from collections.abc import Mapping

from .errors import Invalid
from .steps import step_ids

LEVELS = 32  # more than a node accepts


class Fence(int):
    """The id of an update ignores a captured value of this class (call_names.py)."""

    __slots__ = ()

    is_in_use = False  # in this process


def new_fence(number: int) -> Fence:
    Fence.is_in_use = True
    return Fence(number)


def refuse_fence(call: str, arguments: object) -> None:
    """For the arguments of a call that takes effect once, however often its step is tried."""
    if Fence.is_in_use and step_ids.is_inside() and _has_fence(arguments, LEVELS):
        raise Invalid(
            f"{call} has the fencing token of a lock in its data, so a retry of the step would "
            "repeat it with another token",
            "leave the token out, or pass int(lock.fence) if each run should make the call",
        )


def _has_fence(value: object, levels: int) -> bool:
    if isinstance(value, int | str | bytes) or not levels:
        return isinstance(value, Fence)
    if isinstance(value, Mapping):
        value = list(value.values())
    elif dataclasses.is_dataclass(value):
        value = [getattr(value, each.name, None) for each in dataclasses.fields(value)]
    elif hasattr(type(value), "model_fields"):
        value = list(vars(value).values())
    if not isinstance(value, list | tuple | set | frozenset):
        return False
    return any(_has_fence(each, levels - 1) for each in value)
