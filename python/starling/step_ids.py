"""Requests inside a step carry its context, from which the node derives their missing ids.

A call that would make up a random id, so that it can resend its request, uses a provisional id
instead. The node replaces it, and gives a resent request the same replacement.
"""

from __future__ import annotations

import asyncio
import os
from collections.abc import Callable
from contextvars import ContextVar, Token
from functools import cached_property, partial
from typing import Any
from urllib.parse import quote
from weakref import WeakValueDictionary


class _Execution:
    def __init__(self, context: str) -> None:
        self.context = context

    def __enter__(self) -> None:
        self._token = _current.set(self)

    def __exit__(self, *_: object) -> None:
        self.context = ""  # for tasks that the block has left running
        reset(self._token)
        del self._token  # it refers to the context

    def __reduce__(self) -> tuple[type, tuple[str]]:
        return _Execution, (self.context,)  # for a pool of processes

    @cached_property
    def offers(self) -> dict[str, int]:
        return {}

    @cached_property
    def updates(self) -> WeakValueDictionary[object, asyncio.Lock]:
        return WeakValueDictionary()


# A program that `starling task step` starts is inside that step as a whole.
_of_program = _Execution(os.environ.get("STARLING_STEP_CONTEXT", ""))
_current: ContextVar[_Execution] = ContextVar("starling_step_ids", default=_of_program)


def inside(context: str) -> _Execution:
    """The requests of the block belong to the step with this context, or to none if it is empty."""
    return _Execution(context)


def reset(token: Token[Any]) -> None:
    try:
        token.var.reset(token)
    except ValueError:  # the garbage collector closes coroutines in any context
        return


def bound(function: Callable[..., Any]) -> Callable[..., Any]:
    """Returns a function whose requests belong to the current step, wherever it is called."""
    return partial(_call_in, _current.get(), function)


def _call_in(step: _Execution, function: Callable[..., Any], /, *args: Any, **options: Any) -> Any:
    token = _current.set(step)
    try:
        return function(*args, **options)
    finally:
        _current.reset(token)


def is_inside() -> bool:
    return bool(_current.get().context)


def current() -> str:
    """The context of the current step, or "" outside steps."""
    return _current.get().context


def header() -> str:
    context = _current.get().context
    return f"Starling-Step: {quote(context)}\r\n" if context else ""


def provisional() -> str | None:
    """A new provisional id, or None outside steps."""
    return f"auto:{os.urandom(16).hex()}" if is_inside() else None


def offer_counts() -> dict[str, int]:
    """How often the current step has offered each id."""
    return _current.get().offers


def update_lock(key: str) -> asyncio.Lock:
    """Keeps a step's updates of a key in order, so that the node numbers them alike in each run."""
    return _current.get().updates.setdefault((asyncio.get_running_loop(), key), asyncio.Lock())
