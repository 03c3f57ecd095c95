"""Claims: an agent works on several things, such as files, and nobody else does meanwhile."""

from __future__ import annotations

import asyncio
import os
from collections.abc import Iterable
from contextlib import suppress
from types import TracebackType
from typing import TYPE_CHECKING, Any

from .acts import TERM
from .errors import Error
from .leases import Lease
from .tracing import fresh_id
from .wire import path_of

if TYPE_CHECKING:
    from .mesh import Mesh


class Claim:
    """An advisory lock on names or paths.

    `async with mesh.claim(["src/db/**", "port/8080"], reason="schema change"):`

    Either all patterns are claimed or none. On a conflict, Claimed has `.holder`, `.pattern`,
    `.since` and `.reason`. A claim is released when its client exits. If the agent is partitioned
    for 6 s, the block raises LeaseLost.
    """

    def __init__(
        self, mesh: Mesh, patterns: str | Iterable[str], reason: str, project: str, under: str
    ) -> None:
        self.id = fresh_id()
        self.patterns = [patterns] if isinstance(patterns, str) else list(patterns)
        self._mesh = mesh
        self._fields = {"id": self.id, "patterns": self.patterns, "reason": reason}
        self._fields |= {"in": project, "under": under or os.environ.get("STARLING_CLAIM", "")}
        self._lease = Lease(mesh, f"claim/{self.id}", TERM, 0.0, {})

    def __repr__(self) -> str:
        state = "held" if self._lease.is_held else "not held"
        return f"<claim on {', '.join(self.patterns)}: {state}>"

    async def begin(self, block: asyncio.Task[Any] | None) -> None:
        """Claims all things; `block` is cancelled when the claim is lost."""
        await self._lease.begin(block)
        fields = {"agent": self._mesh.agent, **self._fields}
        try:
            await self._mesh._node.call("POST", "/v1/claims", fields, safe=True)
        except BaseException:
            await self._lease.end()
            raise

    async def conclude(self, _error: BaseException | None) -> None:
        """Gives the things back."""
        with suppress(Error):  # whoever wants them finds out that nobody has them
            await self._mesh._node.call("DELETE", path_of("claims", self.id), safe=True)

    async def __aenter__(self) -> Claim:
        await self.begin(asyncio.current_task())
        return self

    async def __aexit__(
        self,
        kind: type[BaseException] | None,
        error: BaseException | None,
        at: TracebackType | None,
    ) -> None:
        await self.conclude(error)
        await self._lease.__aexit__(kind, error, at)
