"""The signature of a handler: it takes the data, the task itself, or both.

    def upper(text)                   gets the data of the task
    async def migrate(task)           gets the task: a parameter with this name asks for it
    async def migrate(data, task)     gets both
    async def migrate(job: Task)      gets the task: so does a parameter with this annotation

Nothing here knows the mesh.
"""

from __future__ import annotations

import importlib
import inspect
import sys
from collections.abc import Callable
from contextlib import suppress
from typing import Any, TypeVar, get_origin

from ..codec.scopes import evaluated
from ..errors import Invalid

SLOTS_MAX = 256

Handler = TypeVar("Handler", bound=Callable[..., Any])
Arguments = Callable[[Any, Any], tuple[Any, ...]]

_AT_PLACE = (inspect.Parameter.POSITIONAL_ONLY, inspect.Parameter.POSITIONAL_OR_KEYWORD)

_LAZILY: dict[str, Any] = {}
if sys.version_info >= (3, 14):  # an annotation may use a name that only type checkers know
    _LAZILY["annotation_format"] = importlib.import_module("annotationlib").Format.FORWARDREF


def name_of(handler: object) -> str:
    return str(getattr(handler, "__name__", "the handler"))


def check_handler(handler: object) -> None:
    """Raises Invalid for a handler whose code would never run."""
    if not callable(handler):
        raise Invalid(f"the handler {handler!r} is not callable", "pass a function")
    if inspect.isgeneratorfunction(handler) or inspect.isasyncgenfunction(handler):
        name = name_of(handler)
        raise Invalid(f"{name} is a generator, so it would never run", "use return, not yield")


def skill_name_of(handler: Callable[..., Any]) -> str:
    """The name of a skill that was registered without one."""
    name = str(getattr(handler, "__name__", ""))
    if not name.isidentifier():
        raise Invalid(f"{handler!r} has no name to give the skill", 'use mesh.skill("NAME")')
    return name


def signature_of(handler: Callable[..., Any]) -> inspect.Signature | None:
    """None for a function written in C that has no signature."""
    try:
        return inspect.signature(handler, **_LAZILY)
    except ValueError:
        return None


def parameters_of(handler: Callable[..., Any]) -> list[inspect.Parameter] | None:
    """The positional parameters, or None for a function written in C that does not list them."""
    if (signature := signature_of(handler)) is None:
        return None
    return [each for each in signature.parameters.values() if each.kind in _AT_PLACE]


def carrier_of(annotation: Any) -> str:
    """For a class with the data in `.data`: "task", "event" or "message". Otherwise ""."""
    return str(getattr(get_origin(annotation) or annotation, "_carries", ""))


def _wants_task(parameter: inspect.Parameter, handler: Callable[..., Any]) -> bool:
    if parameter.name == "task":
        return True
    with suppress(Exception):  # inputs.py reports an annotation that cannot be evaluated
        return carrier_of(evaluated(parameter.annotation, handler)) == "task"
    return False


def task_places(handler: Callable[..., Any]) -> list[bool]:
    """For each argument of a skill's handler, whether it is the task and not its data.

    Raises TypeError when the handler needs other arguments.
    """
    places = parameters_of(handler)
    if places is None:
        return [False]
    wanted = [_wants_task(each, handler) for each in places[:2]]
    needed = [each.name for each in places if each.default is each.empty]
    if wanted == [False, False] and len(needed) < 2:
        wanted = [False]  # the second one keeps its default
    if len(needed) > len(wanted) or wanted.count(False) > 1:
        raise TypeError(
            f"{name_of(handler)}({', '.join(needed)}) takes too many values: a handler gets the "
            "data of the task and, if a parameter is called `task`, the task itself"
        )
    return wanted


def arguments_of(handler: Callable[..., Any]) -> Arguments:
    """Returns a function that makes a handler's arguments from data and task."""
    wanted = task_places(handler)
    if wanted == [False]:
        return lambda data, task: (data,)
    if wanted == [False, True]:
        return lambda data, task: (data, task)
    return lambda data, task: tuple(task if is_task else data for is_task in wanted)


def is_async(handler: Callable[..., Any]) -> bool:
    return inspect.iscoroutinefunction(handler) or inspect.iscoroutinefunction(
        getattr(handler, "__call__", None)  # noqa: B004 - an object may have an async __call__
    )
