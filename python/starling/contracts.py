"""Contracts: what data looks like, as JSON Schemas that the nodes of the mesh judge it by."""

from __future__ import annotations

from typing import Any

from .records import Document
from .session import Session
from .wire import path_of


class Contracts(Session):
    """Versions of contracts. The policy says which keys, events, skills and results keep one."""

    async def push_contract(
        self,
        /,
        name: str,
        schema: Document | bool,
        *,
        level: str | None = None,
        reason: str | None = None,
        **more: Any,
    ) -> str:
        """Makes the next version of a contract; returns its name, such as "discount/2".

        `level` says what it keeps of the last one: with "BACKWARD" whoever has the new schema reads
        old data, with "FORWARD" whoever has the old one reads new data, with "FULL" both, with
        "NONE" nothing. Without it the level stays as it was, and the first one is "FULL".
        BreakingChange names the `.rule` that does not hold. Pushing the schema and level of the
        last version again creates no new version; the same schema with another level does.
        """
        fields = self._signed(reason, {"schema": schema, **more})
        if level is not None:
            fields["level"] = level
        answer = await self._node.call("POST", path_of("contracts", name), fields, safe=True)
        return str(answer["contract"])

    async def contract(self, name: str) -> Any:
        """The schema of "discount/2", or of the newest version of "discount"."""
        return (await self._node.call("GET", path_of("contracts", name)))["schema"]

    async def contracts(self) -> list[str]:
        """The names of all versions: ["discount/1", "discount/2"]."""
        items = (await self._node.call("GET", "/v1/contracts"))["items"]
        return [item["contract"] for item in items]

    async def check_contract(self, name: str, value: Any) -> None:
        """Raises BrokenContract if a value does not keep the contract: `.rule` says which rule."""
        await self._node.call("POST", path_of("contracts", name, "check"), {"value": value})
