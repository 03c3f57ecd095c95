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
        """Creates the next version of a contract and returns its name, such as "discount/2".

        `level` is the required compatibility with the previous version: "BACKWARD" (the new schema
        accepts old data), "FORWARD" (the old schema accepts new data), "FULL" (both) or "NONE". The
        default is the previous level, or "FULL" for the first version. BreakingChange has the
        violated `.rule`. Pushing the schema and level of the last version again creates no new
        version; the same schema with another level does.
        """
        fields = self._signed(reason, {"schema": schema, **more})
        if level is not None:
            fields["level"] = level
        answer = await self._node.call("POST", path_of("contracts", name), fields, safe=True)
        return str(answer["contract"])

    async def contract(self, name: str) -> Any:
        """Returns the schema of "discount/2", or of the latest version of "discount"."""
        return (await self._node.call("GET", path_of("contracts", name)))["schema"]

    async def contracts(self) -> list[str]:
        """Returns the names of all versions, such as ["discount/1", "discount/2"]."""
        items = (await self._node.call("GET", "/v1/contracts"))["items"]
        return [item["contract"] for item in items]

    async def check_contract(self, name: str, value: Any) -> None:
        """Raises BrokenContract, with the violated `.rule`, if a value does not match the
        contract.
        """
        await self._node.call("POST", path_of("contracts", name, "check"), {"value": value})
