"""Traces: a context variable says to which cause the current work belongs.

    mesh.trace("customer complained")          a new trace, with its reason
      └─ writes and offers in it carry its id
           └─ the handler of such a task has the same trace, at whatever node

Nobody has to pass it on: asyncio and the threads of handlers copy the context.
"""

from __future__ import annotations

import os
import re
from contextvars import ContextVar, Token
from dataclasses import dataclass, field
from types import TracebackType


def fresh_id() -> str:
    """32 hexadecimal digits that nobody else has."""
    return os.urandom(16).hex()


@dataclass
class Trace:
    """A W3C trace, whose `id` has 32 hexadecimal digits.

    Use it with `with` or `async with`. Inside the block, a write without a reason uses the trace's
    reason.
    """

    reason: str = ""
    id: str = field(default_factory=fresh_id)
    _before: list[Token[Trace | None]] = field(default_factory=list, repr=False)

    def __enter__(self) -> Trace:
        self._before.append(_current.set(self))
        return self

    def __exit__(
        self,
        kind: type[BaseException] | None,
        error: BaseException | None,
        at: TracebackType | None,
    ) -> None:
        _current.reset(self._before.pop())

    async def __aenter__(self) -> Trace:
        return self.__enter__()

    async def __aexit__(
        self,
        kind: type[BaseException] | None,
        error: BaseException | None,
        at: TracebackType | None,
    ) -> None:
        self.__exit__(kind, error, at)


def _trace_of_environment() -> Trace | None:
    """The trace that TRACEPARENT names: the program that started this one may set it."""
    parent = re.fullmatch(
        r"[0-9a-f]{2}-([0-9a-f]{32})-[0-9a-f]{16}-[0-9a-f]{2}", os.environ.get("TRACEPARENT", "")
    )
    return Trace(id=parent[1]) if parent else None


# The task whose handler runs here, and the socket path of its node.
handled: ContextVar[tuple[str, str] | None] = ContextVar("starling_task", default=None)
_current: ContextVar[Trace | None] = ContextVar("starling_trace", default=None)
_of_program = _trace_of_environment()


def current_trace() -> Trace | None:
    """Returns the trace that writes and tasks in the current context belong to."""
    return _current.get() or _of_program


def parent_task(node_path: str) -> str | None:
    """The id of the task that this context works on: a handler's, or that of `starling run`."""
    outer = handled.get()
    if outer is None:
        return os.environ.get("STARLING_TASK_ID") or None
    return outer[0] if outer[1] == node_path else None


def handle(task: str, node_path: str, trace: str) -> None:
    """From here on this context belongs to a task and its trace."""
    handled.set((task, node_path))
    follow(trace)


def follow(trace: str) -> None:
    """From here on this context belongs to a trace, or to none."""
    _current.set(Trace(id=trace) if trace else None)
