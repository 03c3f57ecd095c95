"""Contracts: what data looks like, as JSON Schemas that the nodes of the mesh judge it by."""

from __future__ import annotations

from typing import Any, get_origin

from .client.generics import TypeOf
from .codec.decoding import schema_of
from .durations import Duration
from .records import Document
from .transport.session import Session
from .transport.wire import given, path_of, timeout_field


class Contracts(Session):
    """Versions of contracts. The policy says which keys, events, skills and results keep one."""

    async def push_contract(
        self,
        /,
        name: str,
        schema: Document | bool | TypeOf[Any],
        *,
        level: str | None = None,
        reason: str | None = None,
        agent: str | None = None,
        timeout: Duration | None = None,
    ) -> str:
        """Creates the next version of a contract.

        Pushing the schema and level of the last version again creates no new version; the same
        schema with another level does.

        Args:
            name: The name of the contract, such as "discount".
            schema: A JSON Schema, or a type such as a dataclass or pydantic model.
            level: The required compatibility with the previous version: "BACKWARD" (the new schema
                accepts old data), "FORWARD" (the old schema accepts new data), "FULL" (both) or
                "NONE". The default is the previous level, or "FULL" for the first version.
            reason: Why the change is made. It is stored with the change.
            agent: The agent to record, instead of the caller.
            timeout: How long to wait until all nodes have the contract.

        Returns:
            The name of the version, such as "discount/2".

        Raises:
            BreakingChange: The schema is not compatible; see `.rule`.
            ContractMalformed: The schema is invalid, or has an unsupported keyword.
            TypeError: The type is not supported.
        """
        if isinstance(schema, type) or get_origin(schema):
            schema = schema_of(schema)
        options = given(level=level, agent=agent, timeout_ms=timeout_field(timeout))
        fields = self._signed(reason, {"schema": schema, **options})
        fields.pop("trace", None)  # the node records none for a contract
        answer = await self._node.call("POST", path_of("contracts", name), fields, safe=True)
        return str(answer["contract"])

    async def contract(self, name: str) -> Any:
        """Returns the schema of a contract.

        Args:
            name: Such as "discount/2", or "discount" for the latest version.

        Raises:
            NotFound: There is no such contract.
        """
        return (await self._node.call("GET", path_of("contracts", name)))["schema"]

    async def contracts(self) -> list[str]:
        """Returns the names of all versions, such as ["discount/1", "discount/2"]."""
        items = (await self._node.call("GET", "/v1/contracts"))["items"]
        return [item["contract"] for item in items]

    async def check_contract(self, name: str, value: Any) -> None:
        """Checks a value against a contract.

        Args:
            name: Such as "discount/2", or "discount" for the latest version.
            value: Any value.

        Raises:
            BrokenContract: The value does not match; see `.rule`.
            NotFound: There is no such contract.
        """
        await self._node.call("POST", path_of("contracts", name, "check"), {"value": value})
