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
        """Reads a register from a majority. The answer is false when the register holds nothing."""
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
        """Changes a register if it has this version: 0 if it is absent, None for any.

        Raises NotApplied with `.value` and `.version` if something else is there. The call may be
        repeated under the same `id`, which changes nothing twice.
        """
        return await self._change(name, {"value": value, **more}, if_version, id)

    async def register_delete(
        self, name: str, *, if_version: int | None, id: str | None = None
    ) -> Register:
        """Removes what a register holds, if it has this version. Its version goes on rising."""
        return await self._change(name, {"remove": True}, if_version, id)

    async def _change(
        self, name: str, fields: dict[str, Any], if_version: int | None, id: str | None
    ) -> Register:
        fields["operation"] = id or fields.get("operation") or fresh_id()
        if if_version is not None:
            fields["expected"] = if_version
        return Register.of(name, await self._agree(path_of("registers", name), fields))

    async def register_settle(self, name: str, id: str) -> Register:
        """Finds out what became of the change with this `id`, whose answer was Unknown."""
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
        """Asks nodes to decide. An option wins with a majority of them, else the status quo stands.

        `electors` are ids of nodes; without them the voters of the mesh are asked.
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
        """Casts this node's vote, once. Raises NotApplied if it has voted or the vote is closed."""
        fields = {"option": option, "agent": self.agent, "reason": reason or ""}
        return Decision.of(
            await self._agree(path_of("decisions", name, "votes"), fields, safe=False)
        )

    async def decision(self, name: str, *, wait: float = 0.0) -> Decision:
        """Votes and outcome; waits up to so many seconds until it is closed."""
        timeout = round(wait * 1000) or self._timeout_ms
        query = query_of({"timeout_ms": timeout, "wait": "true" if wait else ""})
        answer = await self._node.call("GET", path_of("decisions", name) + query, waits=wait)
        return Decision.of(answer)

    async def registers(self, prefix: str = "") -> list[str]:
        """The names of all registers that begin with this prefix; register_get() reads one."""
        return await self._names("registers", prefix)

    async def leases(self, prefix: str = "") -> list[str]:
        """The names of leases that are held; one that has just ended may be among them."""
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
