"""Shared state: every node holds all of it, and every node may write it."""

from __future__ import annotations

import secrets
import time
from collections.abc import Callable, Iterable
from contextlib import nullcontext, suppress
from datetime import UTC, datetime
from types import EllipsisType
from typing import Any

from .client.first_values import record_in_history
from .client.state_fields import (
    IfVersion,
    changed_value,
    check_type,
    patch_of,
    steps_of,
    ttl_field,
    version_field,
    write_options,
)
from .client.state_reads import StateReads
from .codec.stored import is_identical
from .codec.values import Encoded
from .durations import Duration
from .errors import Conflict, Error, Invalid
from .named_errors import KeyMissing
from .records import Document, Record
from .steps import step_ids
from .steps.changes import Change
from .transport.wire import given, path_of

DELETED_AT_ONCE = 200  # steps of one write

_NOT_READ_BACK = 4096  # characters of JSON; an update does not fetch a longer value again
_NEVER = ". and . == null"  # a condition that no value meets
_INCIDENTAL = {"agent", "trace", "timeout_ms", "waited_ms", "local"}  # options that need no write


class State(StateReads):
    """Writes of keys. A write returns once it is durable on this node."""

    async def set(
        self,
        /,
        key: str,
        value: Any,
        *,
        ttl: Duration | None = None,
        reason: str | None = None,
        if_version: IfVersion = ...,
        type: str | None = None,
        id: str | None = None,
        copies: int | None = None,
        agent: str | None = None,
        trace: str | None = None,
        timeout: Duration | None = None,
        waited: Duration | None = None,
        local: bool | None = None,
        derived: bool | None = None,
    ) -> str:
        """Sets a key to a value of at most 16 MiB, or 64 KiB if the key is strict.

        Args:
            key: The key.
            value: A JSON value, bytes, or a typed value such as a dataclass.
            ttl: The seconds after which the value expires. The default is the `ttl` of the key's
                prefix in the policy, or no expiry.
            reason: Why the change is made. It is stored with the change.
            if_version: Write only if the key has this version. None, which is the version of a
                missing key's record, and "" mean that the key must have no value.
            type: "lww" keeps the last of concurrent values, and "mv" keeps all.
            id: An idempotency key, which is remembered for an hour.
            copies: Wait until this many nodes have the write on disk.
            agent, trace: The agent and trace id to record, instead of those of the caller.
            timeout: How long to wait for the replicas.
            waited: How long this conditional write has been retried. Above 0, it takes turns.
            local: Test the condition of a shared key on this node alone, which saves a round trip.
                The write may then conflict with one of another node.
            derived: A retry with the same `id` may carry another value.

        Returns:
            The version of the write.

        Raises:
            Conflict: The version differs. The error has the current `.value` and `.version`.
            Refused: The policy does not allow the write.
            BrokenContract: The value violates the key's contract.
            CopiesMissing: The write is stored, but too few replicas confirmed it in time.
            TypeError: The value has a type that cannot be sent.
        """
        fields = write_options(id, copies, agent, trace, timeout, waited, local)
        fields["value"] = value
        if ttl is not None:
            fields |= ttl_field(ttl)
        if if_version is not ...:
            fields |= version_field(if_version)
        if type is not None or derived is not None:
            check_type("set", type)
            fields |= given(type=type, derived=derived)
        return await self._write("PUT", path_of("state", key), self._signed(reason, fields))

    async def patch(
        self,
        /,
        key: str,
        changes: dict[str, Any],
        *,
        when: str | None = None,
        ttl: Duration | None = None,
        reason: str | None = None,
        if_version: IfVersion = ...,
        id: str | None = None,
        copies: int | None = None,
        agent: str | None = None,
        trace: str | None = None,
        timeout: Duration | None = None,
        waited: Duration | None = None,
        local: bool | None = None,
    ) -> str:
        """Sets the fields in `changes` and leaves the others unchanged. None removes a field.

        Args:
            key: The key.
            changes: A JSON merge patch.
            when: A condition that the current value must meet, such as ".left > 3".
            ttl: As for set(), but by default the value keeps its expiry time.
            if_version, reason, id, copies, agent, trace, timeout, waited, local: As for set().

        Returns:
            The version of the write.

        Raises:
            ConditionFalse: The value does not meet `when`. See set() for other errors.
        """
        fields = write_options(id, copies, agent, trace, timeout, waited, local)
        fields |= {"value": patch_of(changes), **ttl_field(ttl)}
        if when is not None:
            fields["if"] = when
        fields |= version_field(if_version)
        return await self._write("PATCH", path_of("state", key), self._signed(reason, fields))

    async def update(
        self,
        /,
        key: str,
        change: Callable[[Any], Any],
        *,
        ttl: Duration | None = None,
        reason: str | None = None,
        type: str | None = None,
        id: str | None = None,
        copies: int | None = None,
        agent: str | None = None,
        trace: str | None = None,
        timeout: Duration | None = None,
        waited: Duration | None = None,
        local: bool | None = None,
        derived: bool | None = None,
        if_version: EllipsisType = ...,
    ) -> Record:
        """Applies `change` to the current value (None if absent) and returns the written record.

        `change` may return a new value, or modify its argument in place and return it.
        If the result is identical to the stored value, nothing is written unless `id`, `copies` or
        `ttl` is given; 1, 1.0 and True are different values.
        If another agent writes first, `change` is called again with the new value, and concurrent
        updates take turns. Both sides of a partition can update a shared key; then different
        fields are both kept, and a change of the same field is listed as a conflict.

        An update with an `id` happens once within an hour. A repetition does not call `change`. It
        returns the record of the first call, which is `unavailable` if the history has lost it.
        Where many agents change one key, `patch` is much quicker.

        Args:
            key: The key.
            change: A function from the current plain value to the new value.
            ttl: As for set(), but by default the value keeps its expiry time.
            type, derived, reason, id, copies, agent, trace, timeout, waited, local: As for set().
            if_version: Not supported, because `change` gets the current version.

        Returns:
            The record that was written.

        Raises:
            Invalid: `change` modified its argument but returned None. See set() for other errors.
        """
        if if_version is not ...:
            raise Invalid(
                "update() does not take if_version: it applies the function to the current version",
                "to write only at a known version, use set() or patch() with if_version",
            )
        if not callable(change):
            raise TypeError(f"update() needs a function, but got {change!r:.60}; use set() instead")
        more = write_options(None, copies, agent, trace, timeout, waited, local)
        check_type("update", type)
        more |= given(type=type, derived=derived) | ttl_field(ttl)
        began = time.monotonic()
        earlier_ms = more["waited_ms"] = more.get("waited_ms") or 1  # above 0, it takes turns
        may_skip = not id and more.keys() <= _INCIDENTAL
        call = Change(change, id)
        async with step_ids.update_lock(key, call.digest) if call.digest else nullcontext():
            while True:
                with step_ids.changing(call.after):
                    record = await self._try_update(key, call, call.id, reason, more, may_skip)
                if record is not None:
                    return record
                elapsed_ms = int((time.monotonic() - began) * 1000)
                more["waited_ms"] = max(earlier_ms + elapsed_ms, more["waited_ms"] + 1)

    async def _try_update(
        self,
        key: str,
        change: Callable[[Any], Any],
        id: str | None,
        reason: str | None,
        more: dict[str, Any],
        may_skip: bool,
    ) -> Record | None:
        """None: another agent wrote the key meanwhile."""
        record = await self.get(key)
        if id and (repeated := await self._written_under(id, record, reason, more)):
            return await self._first_record(key, repeated, reason)
        value, sent = changed_value(record.value, change)
        if record and may_skip and is_identical(value, record.value):
            if more.get("local"):
                return record
            # This replica may be stale, and then the update is not a no-op.
            is_strict = record.document.get("type") == "strict"
            if not is_strict:  # a write that cannot succeed still waits for the key's turn
                version = record.version
                await self._written_under(secrets.token_hex(16), record, reason, more, version)
            latest = await self.get(key, latest=is_strict)
            return latest if latest.version == record.version else None
        fields: dict[str, Any] = (
            {"id": id, "derived": True} if id else {"id": secrets.token_hex(16)}
        )
        if record.expires_at is not None:
            fields["derived"] = True  # keeps the expiry time
        fields = self._signed(reason, more | fields)
        fields |= {"value": sent, "if_version": record.version or ""}
        try:
            written = await self._node.call("PUT", path_of("state", key), fields, safe=True)
        except Conflict as refusal:
            if refusal.name != "conflict":
                raise  # trying again would get the same refusal
            return None
        if id and written.keys() & {"values", "sequence"}:  # a concurrent call has used the id
            return await self._first_record(key, written, reason)
        version = written["version"]
        # With an id, the version may be that of another call, which has written another value.
        is_large = not id and type(sent) is Encoded and len(sent) > _NOT_READ_BACK
        if is_large and (listed := await self._record_with(key, version, value)):
            return listed
        with suppress(Error):  # the write succeeded, whatever happens to these reads
            record = await self.get(key)
            if record.version == version:
                return record
            if id and (first := await record_in_history(self._pages, record, version)):
                return first  # a concurrent call with this id may have written it
        known = {"key": key, "value": value, "version": version, "age_ms": 0}
        known["written_at"] = datetime.now(UTC).isoformat(timespec="milliseconds")
        return Record.of(self._signed(reason, known))

    async def _first_record(self, key: str, repeated: Document, reason: str | None) -> Record:
        """The record of the update whose id a call has repeated."""
        if first := await record_in_history(self._pages, await self.get(key), repeated["version"]):
            return first
        kept = {"value": repeated["values"][0]} if "values" in repeated else {"value_gone": True}
        return Record.of(self._signed(reason, {"key": key, "version": repeated["version"], **kept}))

    async def _written_under(
        self,
        id: str,
        record: Record,
        reason: str | None,
        more: dict[str, Any],
        if_version: str | None = None,
    ) -> Document | None:
        """Repeats the update with this id if there was one, and writes nothing otherwise."""
        step = {"key": record.key, "value": record.value, "derived": True, "if": _NEVER}
        step |= given(ttl_ms=more.get("ttl_ms"), if_version=if_version)
        options = {name: more[name] for name in more.keys() - {"type", "derived", "ttl_ms"}}
        try:
            fields = self._signed(reason, {"steps": [step], "id": id, **options})
            written: Document = await self._node.call("POST", "/v1/state", fields, safe=True)
            return written
        except Conflict as refusal:
            if refusal.name not in ("condition_false", "conflict"):
                raise
            return None

    async def delete(
        self,
        /,
        key: str | None = None,
        *,
        prefix: str | None = None,
        reason: str | None = None,
        if_version: IfVersion = ...,
        id: str | None = None,
        copies: int | None = None,
        agent: str | None = None,
        trace: str | None = None,
        timeout: Duration | None = None,
        waited: Duration | None = None,
        local: bool | None = None,
    ) -> str:
        """Deletes a key, or all keys that this node has under a prefix.

        Deleting a prefix takes several writes, so it is not atomic and takes no `if_version` or
        `id`. A concurrent write survives a delete, and `conflicts()` lists both. Concurrent
        additions to a counter or set survive without a conflict.

        Args:
            key: The key.
            prefix: The beginning of the keys to delete, instead of `key`. It cannot be empty.
            if_version, reason, id, copies, agent, trace, timeout, waited, local: As for set().

        Returns:
            The version of the last write, or "" if there was no key under the prefix.

        Raises:
            KeyMissing: The key does not exist. See set() for other errors.
        """
        fields = write_options(id, copies, agent, trace, timeout, waited, local)
        if key is None and prefix and if_version is ... and id is None:
            return await self._delete_under(prefix, reason, fields)
        if key is None or prefix is not None:
            raise Invalid(
                "delete() needs either a key or a prefix that is not empty",
                "pass only one of them, and no if_version or id with a prefix",
            )
        fields |= version_field(if_version)
        return await self._write("DELETE", path_of("state", key), self._signed(reason, fields))

    async def _delete_under(self, prefix: str, reason: str | None, fields: Document) -> str:
        types = [(r.key, r.document["type"]) for r in await self.ls(prefix, values=False)]
        shared = sorted({key for key, type in types if type != "strict"})
        batches = [[key] for key, type in types if type == "strict"]
        batches += [shared[i : i + DELETED_AT_ONCE] for i in range(0, len(shared), DELETED_AT_ONCE)]
        version = ""
        while batches:
            keys = batches.pop()
            try:
                version = await self._apply([("delete", k) for k in keys], reason, {**fields}, None)
            except KeyMissing:  # a key has expired, or another agent has deleted it
                batches += [[key] for key in keys if len(keys) > 1]
        return version

    async def add(
        self,
        /,
        key: str,
        amount: int = 1,
        *,
        ttl: Duration | None = None,
        reason: str | None = None,
        id: str | None = None,
        copies: int | None = None,
        agent: str | None = None,
        trace: str | None = None,
        timeout: Duration | None = None,
        waited: Duration | None = None,
        root_signature: str | None = None,
    ) -> str:
        """Adds to a counter. Concurrent additions from all nodes are included in the sum.

        Args:
            key: The key of the counter.
            amount: A whole number, which may be negative.
            ttl: The seconds after which the whole counter expires. By default it keeps its expiry.
            reason, id, copies, agent, trace, timeout, waited: As for set().
            root_signature: As for write().

        Returns:
            The version of the write.
        """
        fields = write_options(id, copies, agent, trace, timeout, waited)
        step = ("add", key, amount, {"ttl": ttl})
        return await self._apply([step], reason, fields, root_signature)

    async def insert(
        self,
        /,
        key: str,
        element: Any,
        *,
        ttl: Duration | None = None,
        reason: str | None = None,
        id: str | None = None,
        copies: int | None = None,
        agent: str | None = None,
        trace: str | None = None,
        timeout: Duration | None = None,
        waited: Duration | None = None,
        root_signature: str | None = None,
    ) -> str:
        """Adds an element to a set.

        Args:
            key: The key of the set.
            element: Any value.
            ttl: The seconds after which the whole set expires. By default it keeps its expiry.
            reason, id, copies, agent, trace, timeout, waited: As for set().
            root_signature: As for write().

        Returns:
            The version of the write.
        """
        fields = write_options(id, copies, agent, trace, timeout, waited)
        step = ("insert", key, element, {"ttl": ttl})
        return await self._apply([step], reason, fields, root_signature)

    async def remove(
        self,
        /,
        key: str,
        element: Any,
        *,
        reason: str | None = None,
        id: str | None = None,
        copies: int | None = None,
        agent: str | None = None,
        trace: str | None = None,
        timeout: Duration | None = None,
        waited: Duration | None = None,
        root_signature: str | None = None,
    ) -> str:
        """Removes an element from a set.

        Args:
            key: The key of the set.
            element: The value to remove.
            reason, id, copies, agent, trace, timeout, waited: As for set().
            root_signature: As for write().

        Returns:
            The version of the write.

        Raises:
            ElementMissing: The element is not in the set.
        """
        fields = write_options(id, copies, agent, trace, timeout, waited)
        return await self._apply([("remove", key, element)], reason, fields, root_signature)

    async def write(
        self,
        /,
        steps: Iterable[tuple[Any, ...]],
        *,
        ttl: Duration | None = None,
        reason: str | None = None,
        id: str | None = None,
        copies: int | None = None,
        agent: str | None = None,
        trace: str | None = None,
        timeout: Duration | None = None,
        waited: Duration | None = None,
        root_signature: str | None = None,
    ) -> str:
        """Applies a batch of steps atomically.

        Args:
            steps: Each is ("set", key, value), ("delete", key), ("add", key, 5), ("insert", key,
                element) or ("remove", key, element). A "set", "add" or "insert" step may end with
                {"ttl": seconds}.
            ttl: The seconds after which the values of the other "set" steps expire.
            reason, id, copies, agent, trace, timeout, waited: As for set().
            root_signature: The signature of a policy, if the write changes the policy.

        Returns:
            The version of the write.

        Raises:
            Invalid: A step has another form. See set() for other errors.
        """
        fields = write_options(id, copies, agent, trace, timeout, waited)
        return await self._apply(steps, reason, fields, root_signature, ttl)

    async def _apply(
        self,
        steps: Iterable[Any],
        reason: str | None,
        fields: Document,
        signature: str | None,
        ttl: Duration | None = None,
    ) -> str:
        fields["steps"] = steps_of(steps, ttl)
        if signature is not None:
            fields["root_signature"] = signature
        return await self._write("POST", "/v1/state", self._signed(reason, fields))

    async def _write(self, method: str, path: str, fields: dict[str, Any]) -> str:
        answer = await self._node.call(method, path, fields, safe=bool(fields.get("id")))
        return str(answer["version"])
