"""Shared by all parts of a mesh: the local node, the agent, and the origin of each write."""

from __future__ import annotations

import secrets
from collections.abc import AsyncGenerator
from typing import Any

from ..errors import Error, Failed
from ..named_errors import ConnectionLost
from ..tracing import current_trace
from .local_node import LocalNode, log
from .wire import query_of

GRACE = 30.0  # seconds that running handlers get after SIGTERM, and stopped ones to end


class Session:
    """An agent at its node: two programs of one name are two sessions."""

    def __init__(self, agent: str) -> None:
        self.agent = agent
        self._session = secrets.token_hex(16)
        self._connected: LocalNode | None = None
        self._grace = GRACE
        self._watchers = 0  # calls that raise when a handler has no slot left, such as run()

    @property
    def _node(self) -> LocalNode:
        if self._connected is None:
            raise Failed(
                "this mesh is not connected",
                "async with starling.connect() as mesh:, or mesh = await starling.connect()",
            )
        if self._connected.is_inherited:
            self._connected = self._connected.for_child()
            self._after_fork()
        return self._connected

    def _after_fork(self) -> None:
        """Runs when a forked child first uses the mesh. Subclasses drop the parent's state."""
        self._session = secrets.token_hex(16)

    async def _attach(self) -> None:
        """Keeps the agent attached, so that `starling agents` lists it, until it is cancelled."""
        events = self._node.events(
            "/v1/session" + query_of({"agent": self.agent, "session": self._session})
        )
        try:
            async for _ in events:
                pass
        except Error as refusal:
            log.debug("this agent is not listed: %s", refusal)
        finally:
            await events.aclose()

    def _signed(self, reason: str | None, more: dict[str, Any]) -> dict[str, Any]:
        """The fields of a write that say who makes it, why, and what it belongs to.

        An `agent` or `trace` that the caller passed takes precedence.
        """
        if self.agent and not more.get("agent"):
            more["agent"] = self.agent
        trace = current_trace()
        if trace is not None:
            more["trace"] = more.get("trace") or trace.id
            reason = reason or trace._cut_reason()
        if reason:
            more["reason"] = reason
        return more

    async def _pages(self, path: str, **query: Any) -> AsyncGenerator[dict[str, Any], None]:
        """Every page of a listing. A page may be empty; its cursor `last` leads to the next one."""
        after, moves = query.get("after") or "", 0
        while True:
            page = await self._node.call("GET", path + query_of({**query, "after": after}))
            if after and moves != self._node.moves and path.startswith("/v1/history/"):
                raise ConnectionLost(
                    f"the node was lost during the listing of {path}, and its cursor is not valid "
                    "at another",
                    "repeat the call",
                    code="E215",
                )
            moves = self._node.moves
            if page.get("partial"):
                log.warning("the listing of %s may be incomplete: a node did not respond", path)
            yield page
            if not page.get("more"):
                return
            after = page["last"]
