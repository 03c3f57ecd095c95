"""Traces: a context variable names the step that causes the current work.

    mesh.trace("customer complained")          a step, with its reason
      └─ each request in the block sends the step in its traceparent header
           └─ the handler of such a task continues the trace, on any node

asyncio and the threads of handlers copy the context, so user code passes nothing on. The client
chooses the ids of a block's step, because `with` cannot await. LocalNode records the step before
the block's first request.
"""

from __future__ import annotations

import os
import re
from collections.abc import Iterator, Mapping
from contextlib import contextmanager, suppress
from contextvars import ContextVar, Token
from dataclasses import dataclass, field
from types import TracebackType
from typing import Any

from . import opentelemetry_link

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


@dataclass
class Trace:
    """A step of a W3C trace, whose `id` has 32 hexadecimal digits.

    Use it with `with` or `async with`. Inside the block, the step is the cause of each call, and a
    write without a reason uses the step's reason. `mesh.trace()` continues the current trace if
    there is one, whereas `Trace(reason)` always begins another.
    """

    reason: str = ""
    id: str = field(default_factory=fresh_id)
    _before: list[tuple[Token[Trace | None], object]] = field(
        default_factory=list, repr=False, compare=False
    )
    _traceparent: str = field(default="", repr=False, compare=False)
    _agent: str = field(default="", repr=False, compare=False)
    _cause: Trace | None = field(default=None, repr=False, compare=False)
    _is_recorded: bool = field(default=False, repr=False, compare=False)

    def __post_init__(self) -> None:
        if not self._is_recorded:
            outer = self._cause.traceparent if self._cause else ""
            trace, flags = (outer[3:35], outer[-2:]) if outer else (self.id, "01")
            self._traceparent = _valid(f"00-{trace}-{_new_step()}-{flags}")
            self._is_recorded = not self._traceparent

    @property
    def traceparent(self) -> str:
        """The step as the value of a `traceparent` header or of the variable TRACEPARENT."""
        return self._traceparent

    def _step_fields(self) -> dict[str, Any]:
        """The body of the request that records the step."""
        reason = self.reason.encode(errors="replace")[:TEXT_BYTES].decode(errors="ignore")
        return {
            "agent": self._agent,
            "reason": reason or "no reason was given",
            "trace": (self._cause and self._cause.traceparent) or self.id,
            "step": self._traceparent[36:52],
        }

    def __enter__(self) -> Trace:
        # The program's own span stays active, so that the block can still annotate it.
        is_hidden = opentelemetry_link.is_recording()
        span = None if is_hidden else opentelemetry_link.attach(self._traceparent)
        self._before.append((_current.set(self), span))
        return self

    def __exit__(
        self,
        kind: type[BaseException] | None,
        error: BaseException | None,
        at: TracebackType | None,
    ) -> None:
        token, span = self._before.pop()
        _current.reset(token)
        opentelemetry_link.detach(span)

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
_current: ContextVar[Trace | None] = ContextVar("starling_trace", default=None)
_of_program = _existing(os.environ.get("TRACEPARENT"))
# A program that `starling run` starts for one delivery is a handler as a whole.
_is_handler = bool({"STARLING_TASK_ID", "STARLING_EVENT_ID", "STARLING_SUBJECT"} & {*os.environ})


def current_trace() -> Trace | None:
    """Returns the step that causes the calls of the current context.

    That is the innermost `trace` block or handler, else the active OpenTelemetry span, else the
    variable TRACEPARENT.
    """
    if own := _current.get() or (_of_program if _is_handler else None):
        return own
    span = opentelemetry_link.active_traceparent()
    return _existing(span) if span else _of_program


def begin_step(reason: str, agent: str) -> Trace:
    """A step under the current one, or the first of a new trace."""
    cause = current_trace()
    return Trace(reason, cause.id if cause else fresh_id(), _agent=agent, _cause=cause)


@contextmanager
def caused_by(traceparent: str) -> Iterator[None]:
    """In the block, this step is the cause. The reason of an enclosing block stays."""
    outer = current_trace()
    inner = _existing(traceparent, outer.id if outer else "") if traceparent else None
    if inner and outer:
        inner.reason = outer.reason
    token = _current.set(inner or _current.get())
    try:
        yield
    finally:
        with suppress(ValueError):  # an exit stack may end the block in another context
            _current.reset(token)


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
    """From here on, the step that a delivery names causes the calls and spans of this context."""
    trace = _existing(delivery.get("traceparent"), delivery.get("trace"))
    _current.set(trace)
    opentelemetry_link.attach(trace.traceparent if trace else "")
