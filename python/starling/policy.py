"""The policy of the mesh, and the conflicts that its merge rules leave open."""

from __future__ import annotations

import os

from .named_errors import PolicyMalformed
from .records import Document, Record
from .state import State

POLICY_KEY = "starling/policy"


def _check_type(method: str, policy: object) -> None:
    if isinstance(policy, str | bytes | os.PathLike):
        raise PolicyMalformed(
            f"{method}() needs the policy as a dict, but got {policy!r:.60}",
            "parse a file first: json.loads(pathlib.Path(name).read_text())",
            code="E328",
        )


class Policy(State):
    """The policy is the strict key starling/policy."""

    async def policy(self) -> Record:
        """Reads this node's copy of the policy. The record is falsy if the mesh has none."""
        return await self.get(POLICY_KEY)

    async def check_policy(self, policy: Document) -> list[str]:
        """Validates a policy without applying it.

        Args:
            policy: The policy as a dict.

        Returns:
            Its warnings.

        Raises:
            PolicyMalformed: The policy is invalid. Other errors of apply_policy() are raised too.
        """
        _check_type("check_policy", policy)
        fields = {"policy": policy, "agent": self.agent}
        answer = await self._node.call("POST", "/v1/policy/check", fields, safe=True)
        return [f"{each['field']}: {each['message']}" for each in answer["warnings"]]

    async def apply_policy(
        self, policy: Document, *, if_version: str | None = None, reason: str | None = None
    ) -> str:
        """Replaces the whole policy.

        Args:
            policy: The policy as a dict.
            if_version: Apply it only if the policy has this version. "" means no policy.
            reason: Why the change is made. It is stored with the change.

        Returns:
            The version of the new policy.

        Raises:
            PolicyMalformed: The policy is invalid.
            Conflict: The version differs.
        """
        _check_type("apply_policy", policy)
        return await self.set(POLICY_KEY, policy, reason=reason, if_version=if_version)

    async def conflicts(self, prefix: str = "") -> dict[str, list[Record]]:
        """Returns the shared keys that have concurrent values, each with all of them.

        Readers get the first value of a key. To resolve a conflict, set the key or call
        resolve_conflict(). A concurrent delete is a record with `deleted`. If a key holds several
        types, each has a record with `document["type"]`, and a set shows its first 100 elements.

        Args:
            prefix: The beginning of the keys.
        """
        found: dict[str, list[Record]] = {}
        async for page in self._pages("/v1/conflicts", prefix=prefix):
            for item in page["items"]:
                found.setdefault(item["key"], []).extend(
                    Record.of({**each, "key": item["key"], "conflicted": True})
                    for each in item["values"]
                )
        return found
