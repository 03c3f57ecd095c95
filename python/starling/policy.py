"""The policy of the mesh, and the conflicts that its merge rules leave open."""

from __future__ import annotations

from .records import Document, Record
from .state import State

POLICY_KEY = "starling/policy"


class Policy(State):
    """The policy is the strict key starling/policy."""

    async def policy(self) -> Record:
        """Reads this node's copy of the policy. The record is falsy if the mesh has none."""
        return await self.get(POLICY_KEY)

    async def check_policy(self, policy: Document) -> list[str]:
        """Validates a policy without applying it, and returns its warnings.

        Raises the error that apply_policy() would raise.
        """
        fields = {"policy": policy, "agent": self.agent}
        answer = await self._node.call("POST", "/v1/policy/check", fields, safe=True)
        return [f"{each['field']}: {each['message']}" for each in answer["warnings"]]

    async def apply_policy(
        self, policy: Document, *, if_version: str | None = None, reason: str | None = None
    ) -> str:
        """Replaces the whole policy, and returns its version.

        With `if_version=record.version`, it raises Conflict if the policy has changed since
        policy() returned that record. The version "" means that the mesh has no policy.
        """
        condition = {} if if_version is None else {"if_version": if_version}
        return await self.set(POLICY_KEY, policy, reason=reason, **condition)

    async def conflicts(self, prefix: str = "") -> dict[str, list[Record]]:
        """Returns the shared keys that have concurrent values, each with all of them.

        Readers get the first value of a key. To resolve a conflict, set the key.
        """
        found: dict[str, list[Record]] = {}
        async for page in self._pages("/v1/conflicts", "key", prefix=prefix):
            for item in page["items"]:
                found.setdefault(item["key"], []).extend(
                    Record.of({**each, "key": item["key"], "conflicted": True})
                    for each in item["values"]
                )
        return found
