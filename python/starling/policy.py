"""The policy of the mesh, and the conflicts that its merge rules leave open."""

from __future__ import annotations

import os

from .client.state_fields import IfVersion, version_field
from .named_errors import PolicyMalformed
from .records import Document, Record
from .state import State
from .transport.wire import path_of

POLICY_KEY = "starling/policy"


def _check_type(method: str, policy: object) -> None:
    if isinstance(policy, str | bytes | os.PathLike):
        raise PolicyMalformed(
            f"{method}() needs the policy as a dict, but got {policy!r:.60}",
            "parse a file first: json.loads(pathlib.Path(name).read_text())",
            code="E328",
        )


def _change_of(value: Document, if_version: IfVersion, force: bool) -> Document:
    fields: Document = {"value": value}
    fields |= version_field(if_version)
    if force:
        fields["force"] = True
    return fields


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
            PolicyMalformed: The policy is invalid. Other errors of apply_policy() are raised too,
                except RuleDropped.
        """
        _check_type("check_policy", policy)
        fields = {"policy": policy, "agent": self.agent}
        answer = await self._node.call("POST", "/v1/policy/check", fields, safe=True)
        return [f"{each['field']}: {each['message']}" for each in answer["warnings"]]

    async def apply_policy(
        self,
        policy: Document,
        *,
        if_version: IfVersion = ...,
        force: bool = False,
        reason: str | None = None,
    ) -> str:
        """Replaces the whole policy. To add rules and keep the others, use merge_policy().

        Args:
            policy: The policy as a dict.
            if_version: Apply it only if the policy has this version. None or "" means no policy.
            force: Allow it to drop rules, as `if_version` does.
            reason: Why the change is made. It is stored with the change.

        Returns:
            The version of the new policy.

        Raises:
            PolicyMalformed: The policy is invalid.
            RuleDropped: It lacks a rule that is in effect, or hides one behind a longer prefix.
            Conflict: The version differs.
        """
        _check_type("apply_policy", policy)
        fields = self._signed(reason, _change_of(policy, if_version, force))
        return await self._write("PUT", path_of("state", POLICY_KEY), fields)

    async def merge_policy(
        self,
        rules: Document,
        *,
        if_version: IfVersion = ...,
        force: bool = False,
        reason: str | None = None,
    ) -> str:
        """Adds rules to the policy, and keeps the others. Concurrent merges all take effect.

        A merge that changes nothing writes nothing, so an agent can call it at every start.

        Args:
            rules: A JSON merge patch: dicts are merged, other values are replaced, and None
                removes a field.
            if_version, force, reason: As for apply_policy().

        Returns:
            The version of the policy.

        Raises:
            RuleDropped: It removes a field or an element of a list, or hides a rule behind a
                longer prefix. See apply_policy() for other errors.
        """
        _check_type("merge_policy", rules)
        fields = self._signed(reason, _change_of(rules, if_version, force))
        return await self._write("PATCH", path_of("state", POLICY_KEY), fields)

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
