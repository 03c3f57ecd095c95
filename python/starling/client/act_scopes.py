"""The acts around the current code, which each request names so that its writes are their own.

A write belongs to an act if it is made in the act's block, or in a task, thread or process that the
block starts. Another connection that was already open is another client, even in the block.
"""

from __future__ import annotations

import itertools
import os
import re
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from contextvars import ContextVar
from typing import Any, NamedTuple, TypeVar

from ..steps.step_ids import reset

T = TypeVar("T")

NO_ACT = "-"  # without it, the node would judge a write by its traceparent

_numbers = itertools.count(1)


class Scope(NamedTuple):
    """One act, and the connections of its process that may write for it."""

    id: str
    pid: int = 0
    connection: int = 0
    opened_after: int = 0

    def includes(self, connection: int) -> bool:
        """Whether a request through this connection of the current process belongs to the act."""
        is_own = connection == self.connection or connection > self.opened_after
        return is_own or self.pid != os.getpid()


# A program that `starling act` starts is inside that act as a whole.
_of_program = tuple(map(Scope, re.findall("[0-9a-z-]+", os.environ.get("STARLING_ACT", ""))))
_current: ContextVar[tuple[Scope, ...]] = ContextVar("starling_acts", default=_of_program)


def next_number() -> int:
    """Orders the connections and acts of this process."""
    return next(_numbers)


def current() -> tuple[Scope, ...]:
    """The innermost first."""
    return _current.get()


def is_inside() -> bool:
    """Whether the current context has scopes that a new thread would lack."""
    return _current.get() is not _of_program


@contextmanager
def inside(scopes: tuple[Scope, ...] = _of_program) -> Iterator[None]:
    """The requests of the block belong to these acts, by default to those of the whole program."""
    token = _current.set(scopes)
    try:
        yield
    finally:
        reset(token)


def call_inside(
    scopes: tuple[Scope, ...], function: Callable[..., T], /, *arguments: Any, **options: Any
) -> T:
    """Calls the function inside these acts, in another thread or process."""
    with inside(scopes):
        return function(*arguments, **options)


def header(connection: int, model_scope: str) -> str:
    """The header line for a request through this connection, or "" outside acts."""
    scopes = _current.get()
    if not scopes and not model_scope:
        return ""
    ids = [scope.id for scope in scopes if scope.includes(connection)]
    return f"Starling-Act: {','.join([*ids, model_scope or NO_ACT])}\r\n"
