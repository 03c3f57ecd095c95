"""Keeps the released spelling of a keyword working beside its conventional one."""

from __future__ import annotations

import functools
import inspect
import re
from collections.abc import Callable, Mapping
from typing import Any, TypeVar, cast

from ..errors import Invalid
from ..transport.wire import milliseconds

Function = TypeVar("Function", bound=Callable[..., Any])

# Released versions accept both keywords of these pairs in one call, and ignore the one named here.
OVERRIDDEN = {
    ("deadline_ms", "within"): "deadline_ms",
    ("bid_within_ms", "bid_within"): "bid_within_ms",
    ("at_ms", "at"): "at_ms",
    ("expected", "if_version"): "expected",
    ("operation", "id"): "operation",
    ("keep_ms", "keep"): "keep_ms",
    ("term_ms", "term"): "term",
    ("within_ms", "within"): "within",
}


def released(
    unconverted: Mapping[str, str] | None = None, /, **converted: str
) -> Callable[[Function], Function]:
    """Declares pairs such as `timeout_ms="timeout"`, and refuses a call that gives both keywords.

    The function's body reads one keyword of a converted pair: the one that ends in `_ms`, which is
    the field of its request, or else the conventional one. It reads both of an unconverted pair.
    """
    pairs = {**converted, **(unconverted or {})}
    names = {*pairs, *(new for old, new in converted.items() if old.endswith("_ms"))}

    def decorate(function: Function) -> Function:
        def respell(options: dict[str, Any]) -> dict[str, Any]:
            for old, new in pairs.items():
                if _is_given(options.get(old)) and _is_given(options.get(new)):
                    if (old, new) not in OVERRIDDEN:
                        raise Invalid(
                            f"{function.__name__}() got both {new}= and its older name {old}=",
                            f"pass only {new}=",
                        )
                    del options[OVERRIDDEN[old, new]]
                if old in converted:
                    _convert(options, old, new)
            return options

        def call(*args: Any, **options: Any) -> Any:
            return function(*args, **options if names.isdisjoint(options) else respell(options))

        async def call_async(*args: Any, **options: Any) -> Any:
            if options and not names.isdisjoint(options):
                respell(options)
            return await function(*args, **options)

        is_async = inspect.iscoroutinefunction(function)
        wrapper: Any = functools.wraps(function)(call_async if is_async else call)
        wrapper.released_spellings = pairs  # for the reference
        rows = "".join(f"\n    {old}: The earlier spelling of `{pairs[old]}`." for old in pairs)
        wrapper.__doc__ = re.sub(r"Args:(\n .*)+", rf"\g<0>{rows}", inspect.getdoc(function) or "")
        return cast(Function, wrapper)

    return decorate


def _is_given(value: object) -> bool:
    return value != "" if isinstance(value, str) else value is not None


def _convert(options: dict[str, Any], old: str, new: str) -> None:
    if not old.endswith("_ms"):
        if (value := options.pop(old, None)) is not None:
            options[new] = value
    elif (value := options.get(new)) is not None:
        # The node reads 0 as its default or as no limit, so a short duration becomes 1 ms.
        least = 1 if value or old == "timeout_ms" else 0
        options[old] = milliseconds(new, options.pop(new)) or least
