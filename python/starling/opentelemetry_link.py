"""Reads and sets the active OpenTelemetry span, if the program has imported OpenTelemetry.

This package never imports it. The modules are looked up at each call, and a module that another
thread is still importing counts as absent.
"""

from __future__ import annotations

import sys
from typing import Any


def _api() -> Any:
    api = sys.modules.get("opentelemetry.trace")
    return api if hasattr(api, "use_span") else None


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


def attach(traceparent: str) -> object | None:
    """Makes this the parent of new spans; "" leaves them none. Returns a token for detach()."""
    api = _api()
    if api is None:
        return None
    span = api.INVALID_SPAN
    if traceparent:
        _, trace, step, flags = (int(part, 16) for part in traceparent.split("-"))
        span = api.NonRecordingSpan(api.SpanContext(trace, step, True, api.TraceFlags(flags)))
    token: object = sys.modules["opentelemetry.context"].attach(api.set_span_in_context(span))
    return token


def detach(token: object | None) -> None:
    if token is not None:
        sys.modules["opentelemetry.context"].detach(token)
