"""What a row of the table is, and what a context gives it.

Each simulated run is a process of its own, so an operation keeps that run's history in itself.
"""

from __future__ import annotations

import asyncio
import enum
from collections.abc import Awaitable, Callable
from dataclasses import dataclass, field
from types import ModuleType
from typing import TYPE_CHECKING, Any, NamedTuple

import deployed
import starling

if TYPE_CHECKING:
    from column import Column

Hook = Callable[[], Awaitable[Any]]


class Repeat(enum.Enum):
    """The class of an operation, from which a context's expected count follows."""

    ONCE = "one effect for each that the program intends, however often it executes"
    AGAIN = "one effect for each execution, unless the executions share an explicit id"
    OVERWRITES = "as ONCE, but as AGAIN if a receipt is lost with its node"
    SETTLES = "it sets a final state, so it counts once"
    OUTPUT = "one chunk for each step that the accepted result came from"


async def nothing() -> None:
    pass


@dataclass
class Site:
    """Where one execution of an operation happens."""

    column: Column
    mesh: Any  # a Mesh, or a SyncMesh in an Awaited
    node: int
    task: Any = None
    event: Any = None  # in the handler of a consumer group
    id: str | None = None  # an explicit idempotency key
    round: int = 0  # goes into the names of steps and waits that must happen again
    block: str = "block"  # the name of a lock or reservation
    code: ModuleType = deployed
    is_cut_off: bool = False  # so the operation may fail
    sleep: Callable[[float], Awaitable[None]] = asyncio.sleep
    before: Hook = nothing
    in_lock: Hook = nothing  # runs in the step that a lock protects
    after: Hook = nothing  # runs after the effect, but before an open block ends
    _has_finished: bool = field(default=False, init=False)

    async def finish(self) -> None:
        if not self._has_finished:
            self._has_finished = True
            await self.after()


class Outcome(NamedTuple):
    error: str  # its name, or empty
    changed: str  # yes, no or unknown
    is_excused: bool = False  # the context explains the error
    message: str = ""


class Operation:
    """A row: how to do something, and how to count its effects."""

    name: str
    repeat = Repeat.ONCE
    requests = ""  # the structs of the requests that it stands for
    takes_id = True
    needs_task = False
    is_stepped = True  # a handler should put it into a step
    done_already = ""  # the error with which a repetition finds its work done
    needs_peers = True  # it fails at a node that is cut off
    is_backed_up = True

    def __init__(self) -> None:
        self.effects: list[Any] = []  # that the test's own agents have seen
        self.outcomes: list[Outcome] = []
        self.flaws: list[str] = []
        self.executions = 0

    def serve(self, office: starling.Mesh) -> None:
        """Registers the handlers that the operation needs at node 1."""

    async def prepare(self, column: Column) -> None:
        """Creates what the operation works on."""

    async def do(self, site: Site) -> None:
        raise NotImplementedError

    async def read(self, mesh: starling.Mesh) -> Any:
        """Returns the result as one reader sees it. It must be plain data."""
        return len(self.effects)

    async def read_otherwise(self, mesh: starling.Mesh) -> dict[str, Any]:
        """The same for the other readers of one node, by their names."""
        return {}

    async def read_restored(self, mesh: starling.Mesh, before: Any) -> Any:
        """The same after a restore. `before` is the result that the lost mesh had."""
        return await self.read(mesh)

    def count(self, result: Any) -> int:
        return int(result)

    def note_error(self, error: starling.Error, is_excused: bool = False) -> None:
        self.outcomes.append(Outcome(error.name, error.changed, is_excused, error.message))
