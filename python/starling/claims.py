"""Claims: advisory locks on several names at once, such as the files that an agent edits."""

from __future__ import annotations

import asyncio
import os
from collections.abc import Iterable
from types import TracebackType
from typing import Any

from .leases import NodeLock
from .tracing import fresh_id
from .transport.session import Session
from .transport.wire import path_of


def _folders() -> dict[str, str]:
    """The folders from which the node resolves the patterns."""
    try:
        project = os.environ.get("CLAUDE_PROJECT_DIR", "")
        return {"folder": os.getcwd(), "project_folder": project and os.path.abspath(project)}
    except FileNotFoundError:  # the working directory was removed
        return {}


class Claim:
    """An advisory lock on names or paths.

    `async with mesh.claim(["src/db/**", "port/8080"], reason="schema change"):`

    Either all patterns are claimed or none. On a conflict, Claimed has `.holder`, `.pattern`,
    `.since` and `.reason`. A claim is released when its client exits. If the agent is partitioned
    for 6 s, the block raises LeaseLost. A pattern that names a path from the working directory is
    also claimed under its name in the git work tree.
    """

    def __init__(
        self, mesh: Session, patterns: str | Iterable[str], reason: str, project: str, under: str
    ) -> None:
        self.id = fresh_id()
        given = [patterns] if isinstance(patterns, str | os.PathLike) else patterns
        self.patterns = [os.fspath(each) for each in given]
        self._fields = {"agent": mesh.agent, "reason": reason, "in": project}
        self._fields["under"] = under or os.environ.get("STARLING_CLAIM", "")
        self._lease = NodeLock(mesh, f"claim/{self.id}", None)

    def __repr__(self) -> str:
        state = "held" if self._lease.is_held else "not held"
        return f"<claim on {', '.join(self.patterns)}: {state}>"

    async def begin(self, block: asyncio.Task[Any] | None) -> None:
        """Claims all patterns. `block` is cancelled if the claim is lost."""
        self._lease.check_unused()
        if self._lease.path:  # the node may still be releasing the old id
            self.id = fresh_id()
        self._lease.name = f"claim/{self.id}"
        self._lease.path = path_of("claims", self.id, "hold")
        self._lease.release_path = path_of("claims", self.id)
        self._lease.fields = {**self._fields, "patterns": self.patterns, **_folders()}
        await self._lease.begin(block)

    async def conclude(self, _error: BaseException | None) -> None:
        """A claim writes nothing when it ends."""

    async def __aenter__(self) -> Claim:
        await self.begin(asyncio.current_task())
        return self

    async def __aexit__(
        self,
        kind: type[BaseException] | None,
        error: BaseException | None,
        at: TracebackType | None,
    ) -> None:
        await self._lease.__aexit__(kind, error, at)
