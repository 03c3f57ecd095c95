"""Evaluates annotations that are strings, as `from __future__ import annotations` makes them.

Handlers and their classes are often defined inside a function such as main(). Python does not keep
that function's names for annotations, so they are read from its frame while it is still running.
"""

from __future__ import annotations

import collections.abc
import functools
import inspect
import sys
import typing
from collections.abc import Callable, Iterator
from types import FrameType, SimpleNamespace
from typing import Any


def fields_of(kind: type) -> dict[str, Any]:
    """The evaluated annotations of a class and its bases. Raises NameError for an unknown name."""
    names: dict[str, Any] = {}
    for base in reversed(kind.__mro__):
        names |= _enclosing_names(base)
        names |= {name: each for name, each in vars(base).items() if isinstance(each, type)}
        names |= {each.__name__: each for each in getattr(base, "__type_params__", ())}
        if "<locals>" in base.__qualname__:
            names[base.__name__] = base
    return typing.get_type_hints(kind, localns=names, include_extras=True)


def evaluated(annotation: Any, handler: Callable[..., Any]) -> Any:
    """Evaluates one annotation of a handler. It raises whatever the expression raises."""
    if not _has_string(annotation):
        return annotation
    function = _function_of(handler)
    # Programs often import these only for the type checker.
    names = vars(typing) | vars(collections.abc) | vars(sys.modules["starling"])
    names["starling"] = sys.modules["starling"]
    names |= getattr(function, "__globals__", {})
    local = {each.__name__: each for each in getattr(function, "__type_params__", ())}
    holder = SimpleNamespace(__annotations__={"it": annotation})
    return typing.get_type_hints(holder, names, _enclosing_names(function) | local, True)["it"]


def _has_string(annotation: Any) -> bool:
    if isinstance(annotation, str | typing.ForwardRef):
        return True
    return any(map(_has_string, typing.get_args(annotation)))


def _function_of(handler: Any) -> Any:
    """The function whose source has the handler's annotations."""
    handler = inspect.unwrap(handler)
    if isinstance(handler, functools.partial):
        return _function_of(handler.func)
    if inspect.isclass(handler):
        return handler.__init__
    return handler if inspect.isroutine(handler) else inspect.unwrap(type(handler).__call__)


def _enclosing_names(thing: Any) -> dict[str, Any]:
    """The local names of the running functions in which a class or function was defined."""
    code = getattr(thing, "__code__", None)
    parts = (code.co_qualname if code else getattr(thing, "__qualname__", "")).split(".<locals>.")
    names: dict[str, Any] = {}
    for depth in range(1, len(parts)):
        wanted = ".<locals>.".join(parts[:depth]), thing.__module__
        for frame in _frames():
            if (frame.f_code.co_qualname, frame.f_globals.get("__name__")) == wanted:
                names.update(frame.f_locals)
                break
    return names


def _frames() -> Iterator[FrameType]:
    """This thread's frames first. The caller of a blocking client waits in another thread."""
    frame: FrameType | None
    for frame in (sys._getframe(), *sys._current_frames().values()):
        while frame is not None:
            yield frame
            frame = frame.f_back
