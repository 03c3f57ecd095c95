"""Reads and sets the active OpenTelemetry span, if the program has imported OpenTelemetry.

This package never imports it. The modules are looked up at each call, and a module that another
thread is still importing counts as absent.
"""

from __future__ import annotations

import sys
from typing import Any


def _api() -> Any:
    api = sys.modules.get("opentelemetry.trace")
    return api if api and hasattr(api, "use_span") else None


def active_traceparent() -> str:
    """The traceparent of the active span, or "" if there is none."""
    api = _api()
    if api is None or not (span := api.get_current_span().get_span_context()).is_valid:
        return ""
    return f"00-{span.trace_id:032x}-{span.span_id:016x}-{span.trace_flags:02x}"


def is_recording() -> bool:
    """Whether the active span is one that the program has opened and will export."""
    api = _api()
    return api is not None and bool(api.get_current_span().is_recording())


def _unless_ended(span: Any) -> Any:
    while (outer := getattr(span, "_starling_replacement", None)) is not None:
        span = outer
    return span


class Parent:
    """Makes a step the parent of new spans in this context; "" leaves them none."""

    def __init__(self, traceparent: str) -> None:
        self._api = api = _api()
        if api is None:
            return
        ids = api.INVALID_SPAN_CONTEXT
        if traceparent:
            _, trace, step, flags = (int(part, 16) for part in traceparent.split("-"))
            ids = api.SpanContext(trace, step, True, api.TraceFlags(flags))
        self._outer = _unless_ended(api.get_current_span())
        self._span = api.NonRecordingSpan(ids)
        self._contexts = sys.modules["opentelemetry.context"]
        self._token = self._contexts.attach(api.set_span_in_context(self._span))

    def end(self, is_own_context: bool) -> None:
        """Detaches the span. If that is impossible, the span takes the ids of the previous one."""
        if self._api is None:
            return
        if is_own_context and _unless_ended(self._api.get_current_span()) is self._span:
            self._contexts.detach(self._token)
        else:
            outer = self._span._starling_replacement = self._outer
            self._span.get_span_context = lambda: _unless_ended(outer).get_span_context()
