"""Observing registers and leases without changing them."""

from __future__ import annotations

from collections.abc import AsyncGenerator
from contextlib import aclosing
from dataclasses import dataclass, field

from .errors import error_of
from .records import Document, Register
from .transport.session import Session
from .transport.wire import path_of, query_of


@dataclass(slots=True)
class LeaseInfo:
    """A lease as any client sees it. It is falsy while it has no holder."""

    name: str
    held: bool
    holder: str  # the agent that holds it, or held it last
    fence: int  # the fencing token, which increases with each holder
    document: Document = field(default_factory=dict, compare=False, repr=False)

    @classmethod
    def of(cls, name: str, document: Document) -> LeaseInfo:
        said = document.get
        return cls(name, bool(said("held")), said("holder") or "", said("fence") or 0, document)

    def __bool__(self) -> bool:
        return self.held


class Watches(Session):
    """Reads and watches that acquire nothing."""

    async def lease_info(self, name: str) -> LeaseInfo:
        """Reads from a quorum which agent holds a lease.

        Args:
            name: The name of the lease.

        Returns:
            The lease, which is falsy if it has no holder.

        Raises:
            NoQuorum: Too few voters are reachable.
        """
        query = query_of({"timeout_ms": round(self._node.timeout * 1000)})
        return LeaseInfo.of(name, await self._node.call("GET", path_of("leases", name) + query))

    async def watch_register(self, name: str) -> AsyncGenerator[Register, None]:
        """Yields a register, then each change. Changes within half a second may be merged.

        Args:
            name: The name of the register.
        """
        async with aclosing(self._changes("registers", name)) as changes:
            async for document in changes:
                yield Register.of(name, document)

    async def watch_lease(self, name: str) -> AsyncGenerator[LeaseInfo, None]:
        """Yields a lease, then each change. Changes within half a second may be merged.

        Args:
            name: The name of the lease.
        """
        async with aclosing(self._changes("leases", name)) as changes:
            async for document in changes:
                yield LeaseInfo.of(name, document)

    async def _changes(self, kind: str, name: str) -> AsyncGenerator[Document, None]:
        """Skips the state that the node sends again after a restart."""
        shown = None
        async with aclosing(self._node.events(path_of("watch", kind, name))) as events:
            async for event, document in events:
                if event == "error":
                    raise error_of(400, document)
                if f"{event}s" != kind:
                    continue
                state = [document.get(each) for each in ("version", "fence", "held")]
                if state != shown:
                    shown = state
                    yield document
