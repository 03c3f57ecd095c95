"""Finds the skill and the result's type for an offer that names a handler."""

from __future__ import annotations

import inspect
import typing
import weakref
from collections.abc import Awaitable, Callable, Coroutine
from contextlib import suppress
from dataclasses import dataclass, field
from typing import Any, get_args, get_origin

from ..codec.decoding import shape_of
from ..codec.scopes import evaluated
from ..errors import Invalid
from ..transport.wire import not_a_string
from ..workers.handlers import name_of, signature_of

_UNKNOWN = object()


@dataclass(slots=True)
class _Declared:
    skills: set[str] = field(default_factory=set)
    returns: Any = _UNKNOWN  # the annotation, once it could be evaluated
    owner: object = None  # set if it has no weak references, so that its id stays its own


# By identity, because a handler need not be hashable or take attributes.
_declared: dict[tuple[int, object], _Declared] = {}


def _identity_of(handler: object) -> tuple[object, tuple[int, object]]:
    """Each access to a method makes a new object, so a method lives as long as its instance."""
    if inspect.ismethod(handler):
        return handler.__self__, (id(handler.__self__), handler.__func__)
    return handler, (id(handler), None)


def note_skill(handler: Callable[..., Any], skill: str) -> None:
    """Call it when a handler is declared, while the local names in its annotations exist."""
    owner, key = _identity_of(handler)
    if key not in _declared:
        _declared[key] = _Declared()
        try:
            weakref.finalize(owner, _declared.pop, key, None)
        except TypeError:
            _declared[key].owner = owner
    _declared[key].skills.add(skill)
    with suppress(Exception):  # it matters only if an offer names the handler
        _declared[key].returns = _annotation_of(handler)


def _find(handler: Callable[..., Any]) -> _Declared | None:
    """Also looks inside decorators that were applied after the declaration."""
    found = inspect.unwrap(handler, stop=lambda each: _identity_of(each)[1] in _declared)
    return _declared.get(_identity_of(found)[1])


def skill_of(handler: Callable[..., Any]) -> str:
    """Raises Invalid unless this process has declared the handler for exactly one skill."""
    if not callable(handler):
        raise not_a_string("skill", handler)
    declared, name = _find(handler), getattr(handler, "__name__", None) or f"{handler!r:.60}"
    if declared is None:
        raise Invalid(
            f"cannot offer {name}: it is not the handler of a skill",
            "declare it with @agent.skill, or pass the skill's name as a string",
        )
    if len(declared.skills) > 1:
        raise Invalid(
            f"cannot offer {name}: it is the handler of the skills {sorted(declared.skills)}",
            "pass one of these names as a string",
        )
    return next(iter(declared.skills))


def result_type_of(handler: Callable[..., Any]) -> Any:
    """The type for `returns=`, or None. Raises Invalid if a result could not be decoded into it."""
    declared = _find(handler) or _Declared()
    try:
        if declared.returns is _UNKNOWN:
            declared.returns = _annotation_of(handler)
        if declared.returns is not None:
            shape_of(declared.returns)
    except Exception as error:
        raise Invalid(
            f"cannot use the return annotation of {name_of(handler)}: {error}",
            "correct the annotation, or pass returns=",
        ) from error
    return declared.returns


def _annotation_of(handler: Callable[..., Any]) -> Any:
    signature = signature_of(handler)
    if signature is None or signature.return_annotation is signature.empty:
        return None
    annotation = evaluated(signature.return_annotation, handler)
    while get_origin(annotation) in (Awaitable, Coroutine):
        annotation = (None, *get_args(annotation))[-1]
    return None if annotation in (Any, typing.NoReturn, typing.Never) else annotation
