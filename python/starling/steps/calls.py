"""A step or wait of a run."""

from __future__ import annotations

import asyncio
import time
from collections.abc import Callable
from contextvars import Context
from dataclasses import dataclass
from typing import Any

from ..records import Document


@dataclass(slots=True, eq=False)
class Call:
    """One try of a step, or one wait."""

    name: str
    kind: str
    since: float  # monotonic
    inside: Call | None  # the step whose function made it
    task: asyncio.Task[Any] | None = None  # that awaits it
    choice: Document | None = None  # the one that it replays
    outcome: Document | Exception | None = None
    future: asyncio.Future[None] | None = None
    timer: asyncio.TimerHandle | None = None
    mark: Document | None = None  # for its `began` choice (path.py)
    # Of a wait:
    fields: Document | None = None
    context: Context | None = None  # has the cause of its subtask or question
    fits: Callable[[Document], bool] | None = None  # an outcome that does not fit is rejected
    outlives: bool = False  # a cancellation does not give it up
    # Of a step:
    retries: bool = False
    follows_wait: bool = False  # the handler called it in response to a wait
    is_in_function: bool = False
    is_tool: bool = False  # an agent's tool call, whose function may use task.reserve
    is_section: bool = False  # sections.py
    is_unfit: bool = False  # its function has returned, but the result is of no use

    @property
    def is_nested(self) -> bool:
        return self.inside is not None and self.inside.is_in_function

    @property
    def depth(self) -> int:
        return self.inside.depth + 1 if self.inside and self.is_nested else 0

    @property
    def open_ms(self) -> int:
        return int(1000 * (time.monotonic() - self.since))
