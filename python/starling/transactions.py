"""Transactions over strict keys, and snapshots of several keys."""

from __future__ import annotations

import inspect
import secrets
import time
from collections.abc import Callable, Iterable, Mapping, Sequence
from contextlib import AsyncExitStack
from typing import Any, TypeAlias

from .client.first_values import values_in_history
from .client.state_fields import patch_of, ttl_field
from .client.state_reads import _typed
from .codec.decoding import shape_of
from .codec.stored import as_stored, copy_of, is_identical
from .durations import Duration, in_seconds
from .errors import Conflict, Error, Invalid
from .fences import refuse_fence
from .named_errors import ValueUnavailable
from .records import Document, Record
from .state import _NEVER
from .steps import step_ids
from .steps.changes import Change
from .transport.session import Session
from .transport.wire import milliseconds

Publications: TypeAlias = Iterable[tuple[str, Any] | tuple[str, Any, str]]


class Transactions(Session):
    """Transactions, single writes and latest reads of strict keys are strictly serializable."""

    async def get_many(
        self,
        keys: Iterable[str],
        *,
        latest: bool = False,
        type: Any = None,
        timeout: Duration | None = None,
    ) -> list[Record[Any]]:
        """Reads up to 32 keys at one moment, and so never half of a transaction.

        Args:
            keys: The keys. Their values may take 200 KiB together.
            latest: For strict keys, include every write that was committed before this call.
            type: A class into which each value is decoded.
            timeout: How long `latest` waits for a quorum. The default is 4 seconds.

        Returns:
            One record for each key, in order. That of an absent key is falsy.

        Raises:
            NoQuorum: With `latest`, too few voters are reachable.
        """
        names, shape = _key_list(keys), None if type is None else shape_of(type)
        page = await self._post_within("/v1/snapshot", {"keys": names, "latest": latest}, timeout)
        return [_typed(each, shape) if each else each for each in _records_in(page, names)]

    async def transact(
        self,
        keys: Iterable[str],
        change: Callable[..., Sequence[Any]],
        *,
        events: Publications | Callable[..., Publications] = (),
        ttl: Duration | None = None,
        reason: str | None = None,
        id: str | None = None,
        timeout: Duration | None = None,
    ) -> list[Any]:
        """Applies a function to up to 32 strict keys, all or nothing.

        The function runs again after a conflict, so it must have no other effect. If it raises for
        the latest values, the call raises that exception and changes nothing.

        Args:
            keys: The keys that the function reads or changes.
            change: It gets one value for each key (None if absent), and returns as many in a tuple
                or list. None deletes a key, and an unchanged value is not written.
            events: Events that are published if and only if the transaction commits. Each is (type,
                data) or (type, data, subject). A function gets the new values and returns them.
            ttl: The time after which the changed values expire. By default they keep their expiry.
            reason: Why the change is made. It is stored with each key.
            id: An idempotency key, which is remembered for an hour together with the keys. A
                repetition does not call the function.
            timeout: How long each try waits for the voters. The default is 4 seconds.

        Returns:
            The new value of each key, in order. A repetition returns those of the first call.

        Raises:
            CallChanged: An earlier try of the step has made another write on one of the keys.
            KeyNotStrict: A key is shared.
            KeyRepeated: A key is named twice.
            TooLarge: There are more than 32 keys, or the new values exceed 128 KiB.
            Refused: The policy does not allow one of the changes.
            Unknown: It may have committed. Repeat it with the same `id`.
            ValueUnavailable: An earlier call with the `id` has committed, but neither a step's
                receipt nor the history has its values any more.
        """
        names = _key_list(keys)
        if not callable(change) or inspect.iscoroutinefunction(change):
            raise TypeError(f"transact() needs a plain function, but got {change!r:.60}")
        call = Change(change, id)
        fields = self._signed(reason, {"id": call.id or secrets.token_hex(16), "derived": True})
        fixed = [] if callable(events) else _event_steps(events)
        expiry = ttl_field(in_seconds(ttl))
        values: list[Any] | None = None

        def steps_for(records: list[Record[Any]]) -> list[Document]:
            nonlocal values
            values = _new_values(records, call)
            steps = [_step_for(x, value, expiry) for x, value in zip(records, values, strict=True)]
            return steps + (_event_steps(events(*values)) if callable(events) else fixed)

        async with AsyncExitStack() as locks:
            for key in sorted(set(names)) if call.digest else ():
                await locks.enter_async_context(step_ids.update_lock(key, call.digest))
            locks.enter_context(step_ids.changing(call.after))
            # The node tests the id before the conditions, so this succeeds only for a repetition.
            probe = [{"key": key, "action": "check", "if": _NEVER} for key in names]
            written = call.id and await self._try_commit(fields | {"steps": probe}, timeout)
            if not written or "version" not in written:
                written = await self._retry(names, steps_for, fields, timeout)
        if values is None or written.keys() & {"values", "sequence"}:
            return await self._first_values(names, written)
        return values

    async def _first_values(self, keys: list[str], written: Document) -> list[Any]:
        """The values of the transaction that a call has repeated."""
        if len(written.get("values", ())) == len(keys):
            return list(written["values"])
        try:
            values = "sequence" in written and await values_in_history(self._pages, keys, written)
        except Error as error:
            error.changed = error.document["changed"] = "yes"
            raise
        if not values:
            raise ValueUnavailable(
                "an earlier call with this id has committed, and its values are no longer stored",
                "catch ValueUnavailable if you do not need them; get_many() has the current ones",
                code="E389",
                changed="yes",
            )
        return values

    async def commit(
        self,
        steps: Iterable[tuple[Any, ...]],
        *,
        if_versions: Mapping[str, str | None] | None = None,
        events: Publications = (),
        ttl: Duration | None = None,
        reason: str | None = None,
        id: str | None = None,
        timeout: Duration | None = None,
    ) -> None:
        """Applies steps to strict keys, all or nothing, if other agents have not changed them.

        Unlike transact(), it tries once. Use it when computing the change is slow or awaits.

        Args:
            steps: Each is ("set", key, value), ("patch", key, changes) or ("delete", key).
            if_versions: The version that each of these keys must have; None means absent. With it,
                a repetition under the same `id` may have other values, and a step needs an `id`.
            ttl: The time after which the values that are set or patched expire.
            events, reason, id, timeout: As for transact().

        Raises:
            Conflict: A version differs. See transact() for other errors.
        """
        expiry = ttl_field(in_seconds(ttl))
        parts = [_given_step(step, expiry) for step in steps]
        versions = dict(if_versions or {})
        unwritten = versions.keys() - {part["key"] for part in parts}
        parts += [{"key": key, "action": "check"} for key in sorted(unwritten)]
        for part in parts:
            if part["key"] in versions:
                part["if_version"] = versions[part["key"]] or ""
        fields: Document = {
            "steps": parts + _event_steps(events),
            "id": id or step_ids.provisional(),
        }
        if versions and not id and fields["id"]:
            raise Invalid(
                "commit(if_versions=) needs an id in a step, whose values may differ in a retry",
                'pass id=task.step_key("NAME"), or use transact()',
            )
        if not versions and len(fields["steps"]) > len(parts):
            refuse_fence("commit() with events", fields["steps"])
        fields["derived"] = bool(versions)
        fields["id"] = fields["id"] or secrets.token_hex(16)  # so that the request can be resent
        await self._post_within("/v1/transactions", self._signed(reason, fields), timeout)

    async def _retry(
        self,
        keys: list[str],
        steps_for: Callable[[list[Record[Any]]], list[Document]],
        fields: Document,
        timeout: Duration | None,
    ) -> Document:
        began, records, is_latest = time.monotonic(), await self.get_many(keys), False
        while True:
            versions = [record.version for record in records]
            try:
                steps = steps_for(records)
            except Exception:
                if is_latest:
                    raise
                # This replica may be stale, and then the function's refusal is not final.
                records, is_latest = await self.get_many(keys, latest=True, timeout=timeout), True
                if versions == [record.version for record in records]:
                    raise
                continue
            waited_ms = 1 + int(1000 * (time.monotonic() - began))
            page = await self._try_commit(
                fields | {"steps": steps, "waited_ms": waited_ms}, timeout
            )
            if "version" in page:
                return page
            records = _records_in(page, keys) if page else await self.get_many(keys)
            if is_latest := versions == [record.version for record in records]:
                records = await self.get_many(keys, latest=True, timeout=timeout)

    async def _try_commit(self, fields: Document, timeout: Duration | None) -> Document:
        """Returns the write, which has a `version`, or the snapshot that came with the conflict."""
        try:
            written: Document = await self._post_within("/v1/transactions", fields, timeout)
        except Conflict as refusal:
            if refusal.name not in ("conflict", "condition_false"):
                raise
            return refusal.current
        return written

    async def _post_within(self, path: str, fields: Document, timeout: Duration | None) -> Any:
        if (seconds := in_seconds(timeout)) is not None:
            fields["timeout_ms"] = milliseconds("timeout", seconds)
        return await self._node.call("POST", path, fields, safe=True, waits=seconds or 0.0)


def _records_in(page: Document, keys: list[str]) -> list[Record[Any]]:
    found = {x["key"]: Record.of(x, page.get("as_of_ms")) for x in reversed(page["items"])}
    return [found[key] if key in found else Record(key) for key in keys]


def _key_list(keys: Iterable[str]) -> list[str]:
    if isinstance(keys, str | set | frozenset):
        raise TypeError(f"keys must be a list of keys, but got {keys!r:.60}")
    return list(keys)


def _new_values(records: list[Record[Any]], change: Callable[..., Any]) -> list[Any]:
    values = change(*[copy_of(record.value) for record in records])
    if not isinstance(values, tuple | list) or len(values) != len(records):
        raise Invalid(
            f"the function given to transact() returned {values!r:.60}",
            f"return a tuple or list with one value for each key, {len(records)} in all",
        )
    return [as_stored(value) for value in values]


def _step_for(record: Record[Any], value: Any, expiry: Document) -> Document:
    step = {"key": record.key, "if_version": record.version or ""}
    if is_identical(value, record.value):
        return step | {"action": "check"}
    return step | ({"action": "del"} if value is None else {"value": value, **expiry})


def _given_step(step: Any, expiry: Document) -> Document:
    match step:
        case ("delete", key):
            return {"action": "del", "key": key}
        case ("set" | "patch" as action, key, value):
            value = patch_of(value) if action == "patch" else value
            return {"action": action, "key": key, "value": value, **expiry}
    raise Invalid(
        f"{step!r:.100} is not a valid step of a transaction",
        'pass steps such as ("set", key, value), ("patch", key, changes) or ("delete", key)',
    )


def _event_steps(events: Iterable[Any]) -> list[Document]:
    steps = []
    for event in events:
        if not isinstance(event, tuple | list) or len(event) not in (2, 3):
            raise Invalid(
                f"{event!r:.100} is not a valid event of a transaction",
                "pass a list of (type, data) or (type, data, subject)",
            )
        steps.append(dict(zip(("type", "data", "subject"), event, strict=False), action="publish"))
    return steps
