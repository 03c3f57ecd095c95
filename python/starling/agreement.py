"""Agreement: registers and decisions, which a majority of the mesh's voters keeps."""

from __future__ import annotations

from collections.abc import Iterable
from typing import Any

from .records import Decision, Register
from .session import Session
from .tracing import fresh_id
from .wire import path_of, query_of


class Agreement(Session):
    """Registers hold one value each, with one history. Decisions are questions to nodes."""

    async def register_get(self, name: str) -> Register:
        """Reads a register from a quorum. The result is falsy if the register is empty."""
        query = query_of({"timeout_ms": self._timeout_ms})
        answer = await self._node.call("GET", path_of("registers", name) + query)
        return Register.of(name, answer)

    async def register_cas(
        self,
        /,
        name: str,
        value: Any,
        *,
        if_version: int | None,
        id: str | None = None,
        **more: Any,
    ) -> Register:
        """Sets a register if it has this version: 0 means absent, and None matches any.

        Raises NotApplied, with the current `.value` and `.version`, if the version differs.
        Retrying with the same `id` is idempotent.
        """
        return await self._change(name, {"value": value, **more}, if_version, id)

    async def register_delete(
        self, name: str, *, if_version: int | None, id: str | None = None
    ) -> Register:
        """Removes a register's value if it has this version. The version keeps increasing."""
        return await self._change(name, {"remove": True}, if_version, id)

    async def _change(
        self, name: str, fields: dict[str, Any], if_version: int | None, id: str | None
    ) -> Register:
        fields["operation"] = id or fields.get("operation") or fresh_id()
        if if_version is not None:
            fields["expected"] = if_version
        return Register.of(name, await self._agree(path_of("registers", name), fields))

    async def register_settle(self, name: str, id: str) -> Register:
        """Determines the outcome of the operation with this `id` after it raised Unknown."""
        path = path_of("registers", name, "settle")
        return Register.of(name, await self._agree(path, {"operation": id}))

    async def propose(
        self,
        /,
        name: str,
        question: str,
        options: Iterable[str],
        *,
        status_quo: str,
        electors: Iterable[str] = (),
        within: float = 3600.0,
        **more: Any,
    ) -> Decision:
        """Proposes a decision.

        `electors` are agent names or node ids. The default is the voters of the mesh. An option
        needs a majority of the electors; otherwise the status quo applies.
        """
        fields = {
            "question": question,
            "options": options if isinstance(options, str) else list(options),
            "status_quo": status_quo,
            "electors": electors if isinstance(electors, str) else list(electors),
            "within_ms": round(within * 1000),
            **more,
        }
        return Decision.of(await self._agree(path_of("decisions", name), fields, safe=False))

    async def vote(self, name: str, option: str, *, reason: str | None = None) -> Decision:
        """Casts this agent's vote if it is an elector, and otherwise this node's vote.

        Electors are agent names or node ids, and each has one vote. Raises NotApplied if the
        elector has already voted or the decision is closed.
        """
        fields = {"option": option, "agent": self.agent, "reason": reason or ""}
        return Decision.of(
            await self._agree(path_of("decisions", name, "votes"), fields, safe=False)
        )

    async def decision(self, name: str, *, wait: float = 0.0) -> Decision:
        """Returns the votes and outcome, waiting up to `wait` seconds for the decision to close."""
        timeout = round(wait * 1000) or self._timeout_ms
        query = query_of({"timeout_ms": timeout, "wait": "true" if wait else ""})
        answer = await self._node.call("GET", path_of("decisions", name) + query, waits=wait)
        return Decision.of(answer)

    async def registers(self, prefix: str = "") -> list[str]:
        """Returns the names of registers with this prefix. Read one with register_get()."""
        return await self._names("registers", prefix)

    async def leases(self, prefix: str = "") -> list[str]:
        """Returns the names of held leases. A lease that has just ended may be included."""
        return await self._names("leases", prefix)

    async def decisions(self, prefix: str = "", *, all: bool = False) -> list[str]:
        """Returns the names of decisions that are open or closed within the last day.

        With `all`, the result also has older decisions, which are retained for 400 days. One whose
        name was proposed again appears as NAME@TIME; pass that name to decision().
        """
        return await self._names("decisions", prefix, all="true" if all else "")

    async def _names(self, what: str, prefix: str, **more: str) -> list[str]:
        names: list[str] = []
        query = {"prefix": prefix, "timeout_ms": self._timeout_ms, **more}
        async for page in self._pages(path_of(what), "last", **query):
            names += page["items"]
        return names

    @property
    def _timeout_ms(self) -> int:
        return round(self._node.timeout * 1000)

    async def _agree(self, path: str, fields: dict[str, Any], safe: bool = True) -> Any:
        fields.setdefault("timeout_ms", self._timeout_ms)
        return await self._node.call("POST", path, fields, safe=safe)
