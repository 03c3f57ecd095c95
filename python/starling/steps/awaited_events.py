"""Turns the step of task.wait_event into the event that the handler gets."""

from __future__ import annotations

from datetime import UTC, datetime
from typing import Any
from urllib.parse import quote

from ..codec.decoding import decoded
from ..codec.shapes import Shape
from ..events import Event
from ..records import Document


def from_ms(milliseconds: int | None) -> datetime | None:
    return datetime.fromtimestamp(milliseconds / 1000, UTC) if milliseconds else None


def event_of(step: Document, shape: Shape | None) -> Event[Any] | None:
    """Builds the CloudEvent that a subscriber gets."""
    if not step.get("details"):
        return None
    said = step["details"].get
    agent, time = said("agent"), from_ms(said("published_ms"))
    source = f"/agents/{quote(agent, safe='')}" if agent else f"/nodes/{said('node', '')[:12]}"
    document = {"specversion": "1.0", "source": source, "time": time and time.isoformat()}
    document |= {name: said(name) for name in ("traceparent", "trace") if said(name)}
    document |= said("attributes") or {}
    names = ("id", "type", "subject", "agent", "reason")
    document |= {name: said(name) for name in names if said(name)}
    event = Event.of({**document, "data": step.get("value")})
    if shape is not None:
        event.data = decoded(shape, event.data, "data", f"event {event.id}", "yes")
    return event
