"""Requests inside a step carry its context, from which the node derives their missing ids.

A call that would make up a random id, so that it can resend its request, uses a provisional id
instead. The node replaces it, and gives a resent request the same replacement.
"""

from __future__ import annotations

import asyncio
import importlib
import os
import re
from collections.abc import Awaitable, Callable, Iterator
from contextlib import contextmanager
from contextvars import ContextVar, Token
from functools import cached_property
from typing import Any
from urllib.parse import quote
from weakref import WeakValueDictionary

from ..client.clock import since_boot
from ..named_errors import NeedsKey

LEFTOVER_SECONDS = 3600.0  # as long as a node remembers the id of a write
HELD_SECONDS = 11.0  # a node may hold a write that differs from those of an earlier try


class Execution:
    """One try of a step's function, which the tasks, threads and jobs that it starts refer to.

    If it succeeds, they leave the step. If it fails or is cancelled, the next try makes their calls
    again, so they keep their ids for LEFTOVER_SECONDS.
    """

    enclosing: Any = None  # the step as step_log.py knows it, for the threads of this process
    # Of a step that may have receipts. Each request awaits it, in its own event loop.
    before_request: Callable[[], Awaitable[None]] | None = None
    _until: float | None = None
    _success: Any = None  # a pipe that becomes readable, for other processes

    def __init__(self, context: str) -> None:
        self._context = context

    def __enter__(self) -> None:
        self._token = _current.set(self)

    def __exit__(self, failure: object, *_: object) -> None:
        if failure is not None:
            self._until = since_boot() + LEFTOVER_SECONDS
        else:
            self._context, self.enclosing = "", None
            if self._success is not None:
                self._success[1].send_bytes(b"")
        self.before_request = None
        reset(self._token)
        del self._token  # it refers to the context

    def __reduce__(self) -> tuple[Any, ...]:
        return Execution, (self.context(),)  # for a pool of processes

    def context(self) -> str:
        if self._until is not None and since_boot() > self._until:
            return ""
        return self._context

    def run(self, function: Callable[..., Any], /, *arguments: Any, **options: Any) -> Any:
        token = _current.set(self)
        try:
            return function(*arguments, **options)
        finally:
            _current.reset(token)

    def for_process(self) -> Execution:
        """The same execution for a process that is about to start."""
        if self._success is None:
            pipe = importlib.import_module("multiprocessing").Pipe(duplex=False)
            vars(self).setdefault("_success", pipe)  # another thread may have been faster
        return _OfParent(self.context(), self._success)

    @cached_property
    def offers(self) -> dict[str, int]:
        return {}

    @cached_property
    def updates(self) -> WeakValueDictionary[object, asyncio.Lock]:
        return WeakValueDictionary()


class _OfParent(Execution):
    """It has both ends of the pipe, so that a crash of the parent does not look like a success."""

    def __init__(self, context: str, success: Any) -> None:
        self._context, self._success = context, success

    def __reduce__(self) -> tuple[Any, ...]:
        if importlib.import_module("multiprocessing.context").get_spawning_popen() is None:
            return super().__reduce__()  # a pool's queue cannot carry the pipe
        return _OfParent, (self._context, self._success)

    def context(self) -> str:
        if self._context and self._success[0].poll():
            self._context = ""
        return self._context


# A program that `starling task step` starts is inside that step as a whole.
_of_program = Execution(os.environ.get("STARLING_STEP_CONTEXT", ""))
_current: ContextVar[Execution] = ContextVar("starling_step_ids", default=_of_program)
_after: ContextVar[Callable[[], str]] = ContextVar("starling_after", default=str)


def inside(context: str) -> Execution:
    """The requests of the block belong to the step with this context, or to none if it is empty."""
    return Execution(context)


def reset(token: Token[Any]) -> None:
    try:
        token.var.reset(token)
    except ValueError:  # the garbage collector closes coroutines in any context
        return


def execution() -> Execution:
    return _current.get()


def is_inside() -> bool:
    return bool(_current.get().context())


def current() -> str:
    """The context of the current step, or "" outside steps."""
    return _current.get().context()


def header() -> str:
    if not (context := current()):
        return ""
    if after := _after.get()():
        context = re.sub(";[0-9]+", rf"\g<0>,after={after}", context, count=1)
    return f"Starling-Step: {quote(context)}\r\n"


@contextmanager
def changing(after: Callable[[], str]) -> Iterator[None]:
    """Each request of the block carries `after()`: the end of its provisional id in a later try."""
    token = _after.set(after)
    try:
        yield
    finally:
        reset(token)


def mesh_of(assignment: dict[str, Any]) -> str:
    """The id of the mesh that has assigned a task."""
    if mesh := assignment.get("replay", {}).get("mesh"):
        return str(mesh)
    raise NeedsKey(
        "a step key with the id of the mesh needs a task with a key", "offer the task with a key"
    )


def provisional() -> str | None:
    """A new provisional id, or None outside steps."""
    return f"auto:{os.urandom(16).hex()}" if is_inside() else None


def offer_counts() -> dict[str, int]:
    """How often the current step has offered each id."""
    return _current.get().offers


def update_lock(key: str, digest: str) -> asyncio.Lock:
    """Keeps a step's equal updates in order, so that the node numbers them alike in each run.

    Other updates of the key must not wait, because the node may hold one until another is made.
    """
    name = asyncio.get_running_loop(), key, digest
    return _current.get().updates.setdefault(name, asyncio.Lock())
