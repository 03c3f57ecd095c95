"""Traces: a context variable names the step that causes the current work.

    mesh.trace("customer complained")          a step, with its reason
      └─ each request in the block sends the step in its traceparent header
           └─ the handler of such a task continues the trace, on any node

asyncio and the threads of handlers copy the context, so user code passes nothing on. The client
chooses the ids of a block's step, because `with` cannot await. LocalNode records the step before
the block's first request, or in the background once the program has read its traceparent.
"""

from __future__ import annotations

import os
import re
from collections.abc import Callable, Iterator, Mapping
from contextlib import contextmanager, suppress
from contextvars import ContextVar
from dataclasses import dataclass, field
from types import TracebackType
from typing import Any

from .adapters import opentelemetry_link

TEXT_BYTES = 256  # of a trace or a reason

_TRACEPARENT = re.compile(
    r"(?!ff)([0-9a-f]{2})-((?!0{32})[0-9a-f]{32}-(?!0{16})[0-9a-f]{16}-[0-9a-f]{2})(-.*)?"
).fullmatch


def fresh_id() -> str:
    """32 random hexadecimal digits."""
    return os.urandom(16).hex()


def _valid(traceparent: object) -> str:
    """The value as a traceparent of version 00, or "" if W3C Trace Context says to ignore it."""
    parts = _TRACEPARENT(traceparent) if isinstance(traceparent, str) else None
    return "" if parts is None or (parts[1] == "00" and parts[3]) else "00-" + parts[2]


def _new_step() -> str:
    return os.urandom(8).hex()


class _Scope:
    """The part of a context in which a step is the cause. `trace` None means that there is none.

    A scope normally ends by resetting the variable, so tasks that began in it keep their cause. A
    generator may end it in another context or out of order, where no reset is possible. The scope
    is then abandoned: every context that still has it skips it.
    """

    def __init__(self, trace: Trace | None, *, is_span: bool) -> None:
        self.trace = trace
        self.outer = _innermost()
        self.is_abandoned = False
        parent = trace._traceparent if trace else ""
        self._span = opentelemetry_link.Parent(parent) if is_span else None
        self._token = _current.set(self)

    def end(self) -> None:
        is_reset = False
        if _innermost() is self:
            with suppress(ValueError):  # the token belongs to another context
                _current.reset(self._token)
                is_reset = True
        self.is_abandoned = not is_reset
        if self._span is not None:
            self._span.end(is_reset)
        self.drop_tokens()

    def drop_tokens(self) -> None:
        """A token refers to its context and to the previous scope, and would keep both alive."""
        del self._token, self._span


def _scopes() -> Iterator[_Scope]:
    """The scopes of this context, innermost first."""
    scope = _current.get()
    while scope is not None:
        if not scope.is_abandoned:
            yield scope
        scope = scope.outer


def _innermost() -> _Scope | None:
    scope = _current.get()
    while scope is not None and scope.is_abandoned:
        scope = scope.outer
    return scope


@dataclass
class Trace:
    """A step of a W3C trace, whose `id` has 32 hexadecimal digits.

    Use it with `with` or `async with`. Inside the block, the step is the cause of each call, and a
    write without a reason uses the step's reason. `mesh.trace()` continues the current trace if
    there is one, whereas `Trace(reason)` always begins another.
    """

    reason: str = ""
    id: str = field(default_factory=fresh_id)
    _open: set[_Scope] = field(default_factory=set, repr=False, compare=False)
    _traceparent: str = field(default="", repr=False, compare=False)
    _agent: str = field(default="", repr=False, compare=False)
    _cause: Trace | None = field(default=None, repr=False, compare=False)
    _is_recorded: bool = field(default=False, repr=False, compare=False)
    _on_read: Callable[[Trace], None] | None = field(default=None, repr=False, compare=False)

    def __post_init__(self) -> None:
        if not self._is_recorded:
            outer = self._cause._traceparent if self._cause else ""
            trace, flags = (outer[3:35], outer[-2:]) if outer else (self.id, "01")
            self._traceparent = _valid(f"00-{trace}-{_new_step()}-{flags}")
            self._is_recorded = not self._traceparent

    def __getstate__(self) -> dict[str, Any]:
        return {**vars(self), "_open": set(), "_on_read": None}

    @property
    def traceparent(self) -> str:
        """The step as the value of a `traceparent` header or of the variable TRACEPARENT.

        Reading it makes the client record the step of a `mesh.trace` block in the background.
        """
        if self._on_read is not None and not self._is_recorded:
            record, self._on_read = self._on_read, None
            record(self)
        return self._traceparent

    def _cut_reason(self) -> str:
        """As much of the reason as a step or a write can store."""
        return (self.reason or "").encode(errors="replace")[:TEXT_BYTES].decode(errors="ignore")

    def _step_fields(self) -> dict[str, Any]:
        """The body of the request that records the step."""
        return {
            "agent": self._agent,
            "reason": self._cut_reason() or "no reason was given",
            "trace": (self._cause and self._cause._traceparent) or self.id,
            "step": self._traceparent[36:52],
        }

    def __enter__(self) -> Trace:
        # The program's own span stays active, so that the block can still annotate it.
        self._open.add(_Scope(self, is_span=not opentelemetry_link.is_recording()))
        return self

    def __exit__(
        self,
        kind: type[BaseException] | None,
        error: BaseException | None,
        at: TracebackType | None,
    ) -> None:
        # Several coroutines or threads may be inside this trace, each with a scope of its own.
        own = next((scope for scope in _scopes() if scope in self._open), None)
        if own is None and len(self._open) == 1:  # another task closes the generator of the block
            (own,) = self._open
        if own is not None:
            self._open.discard(own)
            own.end()

    async def __aenter__(self) -> Trace:
        return self.__enter__()

    async def __aexit__(
        self,
        kind: type[BaseException] | None,
        error: BaseException | None,
        at: TracebackType | None,
    ) -> None:
        self.__exit__(kind, error, at)


def _existing(traceparent: object, trace: object = "") -> Trace | None:
    """A step that a node or another system has recorded. Any producer may have set the values."""
    parent = _valid(traceparent)
    if not isinstance(trace, str) or len(trace.encode(errors="replace")) > TEXT_BYTES:
        trace = ""
    elif whole := _valid(trace):
        parent, trace = parent or whole, ""
    id = trace or parent[3:35]
    return Trace(id=id, _traceparent=parent, _is_recorded=True) if id else None


# The task whose handler runs here, and the socket path of its node.
handled: ContextVar[tuple[str, str] | None] = ContextVar("starling_task", default=None)
_current: ContextVar[_Scope | None] = ContextVar("starling_trace", default=None)
_of_program = _existing(os.environ.get("TRACEPARENT"))
# A program that `starling run` starts for one delivery is a handler as a whole.
_is_handler = bool({"STARLING_TASK_ID", "STARLING_EVENT_ID", "STARLING_SUBJECT"} & {*os.environ})


def current_trace() -> Trace | None:
    """Returns the step that causes the calls of the current context.

    That is the innermost `trace` block or handler, else the active OpenTelemetry span, else the
    variable TRACEPARENT.
    """
    scope = _innermost()
    if own := (scope.trace if scope else None) or (_of_program if _is_handler else None):
        return own
    span = opentelemetry_link.active_traceparent()
    return _existing(span) if span else _of_program


def begin_step(reason: str, agent: str, on_read: Callable[[Trace], None]) -> Trace:
    """A step under the current one, or the first of a new trace."""
    cause = current_trace()
    id = cause.id if cause else fresh_id()
    return Trace(reason, id, _agent=agent, _cause=cause, _on_read=on_read)


@contextmanager
def caused_by(traceparent: str) -> Iterator[None]:
    """In the block, this step is the cause. The reason of an enclosing block stays."""
    outer = current_trace()
    inner = _existing(traceparent, outer.id if outer else "") if traceparent else None
    if inner and outer:
        inner.reason = outer.reason
    scope = _Scope(inner, is_span=False) if inner else None
    try:
        yield
    finally:
        if scope is not None:
            scope.end()


def parent_task(node_path: str) -> str | None:
    """The id of the task that this context works on: a handler's, or that of `starling run`."""
    outer = handled.get()
    if outer is None:
        return os.environ.get("STARLING_TASK_ID") or None
    return outer[0] if outer[1] == node_path else None


def handle(task: Mapping[str, Any], node_path: str) -> None:
    """From here on, this context works on the task with this document."""
    handled.set((task["id"], node_path))
    follow(task)


def follow(delivery: Mapping[str, Any]) -> None:
    """From here on, the step that a delivery names causes the calls and spans of this context.

    It is for tasks that the client owns. Code that runs in the user's context needs following().
    """
    if _current.get() is not None:
        _current.set(None)
    _Scope(_cause_of(delivery), is_span=True).drop_tokens()


@contextmanager
def following(delivery: Mapping[str, Any]) -> Iterator[None]:
    """In the block, the step that a delivery names causes the calls and spans."""
    scope = _Scope(_cause_of(delivery), is_span=True)
    try:
        yield
    finally:
        scope.end()


def _cause_of(delivery: Mapping[str, Any]) -> Trace | None:
    return _existing(delivery.get("traceparent"), delivery.get("trace"))
