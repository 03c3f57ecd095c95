"""A step or wait of a run, and what a run needs of the mesh to make one."""

from __future__ import annotations

import asyncio
import time
from collections.abc import Callable
from contextvars import Context
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any, Protocol

from .records import Document
from .run_locks import Locks

if TYPE_CHECKING:
    from .delivery import Delivery
    from .path import Stop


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


class Link(Protocol):
    """The way from a run to the mesh. Its coroutines raise CancelledError if the run must stop."""

    delivery: Delivery
    epoch: str

    @property
    def locks(self) -> Locks: ...

    async def check(self) -> None:
        """Raises if the run was stopped."""

    def has_slot(self) -> bool:
        """If the run has lent its slot, this asks for one, and pokes the delivery when it comes."""

    async def resume(self) -> None:
        """Returns when the run has a slot."""

    def is_current(self) -> bool:
        """Whether the mesh has confirmed the run so recently that a step needs no begin()."""

    def hands_over(self) -> bool:
        """Whether further steps are left to another worker."""

    async def begin(self, calls: list[Call]) -> None:
        """Passes each call to Delivery.begun() or Delivery.ended()."""

    def forget(self, call: Call) -> None:
        """The handler has cancelled the call."""

    def diverge(self, stop: Stop) -> None:
        """Stops the run, because its code has left the recorded path."""

    def rest(self) -> None:
        """The handler has settled, and nothing can be delivered."""

    async def store(self, action: str, fields: Document) -> Document:
        """Sends the run's choices with a "step", a "save" or an empty "begin"."""

    async def question(self, id: str) -> Document:
        """The question in the human inbox, or nothing if it cannot be read."""

    async def progress(self, note: str) -> bool: ...

    async def emit(self, fields: Document, step: Call | None, size: int) -> None: ...

    def replayed(self, step: Call) -> None:
        """The chunks of this recorded step follow those that the run has emitted."""
