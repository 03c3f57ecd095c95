"""What a run is asked to do, and what it reports. These values cross process boundaries."""

from __future__ import annotations

import json
import re
from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field
from typing import Any, Literal, NamedTuple

from .plan import Plan

TEST = "test"  # the other actors are "agent N" and "node N"
VALUE_CHARACTERS = 60

_ADDRESS = re.compile(r" at 0x[0-9a-f]+")


@dataclass(frozen=True)
class Job:
    plan: Plan
    keeps_events: bool = True  # also if the run passes
    learns_imports: bool = False
    is_interactive: bool = False  # it has the terminal, and may stop at breakpoints
    real_nodes: tuple[str, ...] = ()  # their addresses; empty: the mesh is simulated
    records: bool = False


class Event(NamedTuple):
    at: int  # nanoseconds since the test began
    actor: str
    kind: str  # request, call, start, note, failure, waits; or a fault: crash, pause, network
    text: str
    place: str = ""  # file and line in the user's code
    lasts_ms: int = 0
    digest: bytes = b""  # of what `text` abbreviates


class Ending(NamedTuple):
    verdict: Literal["passed", "failed", "error", "skipped"]
    message: str = ""
    identity: str = ""  # equal for runs that fail in the same way
    details: str = ""  # such as a traceback


@dataclass
class Outcome:
    ending: Ending
    events: list[Event] = field(default_factory=list)
    crashes: list[Event] = field(default_factory=list)  # the exceptions that ended an agent
    names: dict[str, str] = field(default_factory=dict)  # of the agents, by actor
    nodes: dict[str, int] = field(default_factory=dict)  # that they connect to
    hash: str = ""
    ended_at: int = 0
    settled_at: int | None = None  # when the test first called settle()
    imports: list[str] = field(default_factory=list)  # installed modules that the run loaded
    output: str = ""


def stable_repr(value: object) -> str:
    """Addresses differ between interpreters, so they must not reach the hash of a run."""
    if type(value) is str:
        return json.dumps(value, ensure_ascii=False)
    try:
        return _ADDRESS.sub("", repr(value))
    except Exception:
        return f"<{type(value).__name__}>"


def shortened(text: str, most: int = VALUE_CHARACTERS) -> str:
    return text if len(text) <= most else text[: most - 3] + "..."


def call_texts(name: str, arguments: Iterable[Any], keywords: Mapping[str, Any]) -> tuple[str, str]:
    """A call for the story, and in full."""
    parts = [*map(stable_repr, arguments)]
    parts += [f"{key}={stable_repr(value)}" for key, value in keywords.items()]
    return f"{name}({', '.join(map(shortened, parts))})", ", ".join(parts)
