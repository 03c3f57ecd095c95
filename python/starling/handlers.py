"""The signature of a handler: it takes the data, the task itself, or both.

    def upper(text)                   gets the data of the task
    async def migrate(task)           gets the task: a parameter with this name asks for it
    async def migrate(data, task)     gets both

Nothing here knows the mesh.
"""

from __future__ import annotations

import inspect
from collections.abc import Callable
from typing import Any, TypeVar

from .errors import Invalid

SLOTS_MAX = 256

Handler = TypeVar("Handler", bound=Callable[..., Any])
Arguments = Callable[[Any, Any], tuple[Any, ...]]

_AT_PLACE = (inspect.Parameter.POSITIONAL_ONLY, inspect.Parameter.POSITIONAL_OR_KEYWORD)


def check_handler(handler: object) -> None:
    """Raises Invalid for a handler whose code would never run."""
    if not callable(handler):
        raise Invalid(f"the handler {handler!r} is not callable", "pass a function")
    if inspect.isgeneratorfunction(handler) or inspect.isasyncgenfunction(handler):
        name = getattr(handler, "__name__", "the handler")
        raise Invalid(f"{name} is a generator, so it would never run", "use return, not yield")


def skill_name_of(handler: Callable[..., Any]) -> str:
    """The name of a skill that was registered without one."""
    name = str(getattr(handler, "__name__", ""))
    if not name.isidentifier():
        raise Invalid(f"{handler!r} has no name to give the skill", 'use mesh.skill("NAME")')
    return name


def arguments_of(handler: Callable[..., Any]) -> Arguments:
    """Returns a function that makes a handler's arguments from data and task.

    Raises TypeError when the handler needs others.
    """
    try:
        signature = inspect.signature(handler)
    except ValueError:  # some functions written in C do not tell
        return lambda data, task: (data,)
    places = [each for each in signature.parameters.values() if each.kind in _AT_PLACE]
    wanted = [each.name == "task" for each in places[:2]]
    needed = [each.name for each in places if each.default is each.empty]
    if wanted == [False, False] and len(needed) < 2:
        wanted = [False]  # the second one keeps its default
    if len(needed) > len(wanted) or wanted.count(False) > 1:
        name = getattr(handler, "__name__", "the handler")
        raise TypeError(
            f"{name}({', '.join(needed)}) takes too many values: a handler gets the data of the "
            "task and, if a parameter is called `task`, the task itself"
        )
    return lambda data, task: tuple(task if is_task else data for is_task in wanted)


def is_async(handler: Callable[..., Any]) -> bool:
    return inspect.iscoroutinefunction(handler) or inspect.iscoroutinefunction(
        getattr(handler, "__call__", None)  # noqa: B004 - an object may have an async __call__
    )
