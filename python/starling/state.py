"""Shared state: every node holds all of it, and every node may write it."""

from __future__ import annotations

import copy
import secrets
import time
from collections.abc import AsyncGenerator, Callable, Iterable
from contextlib import suppress
from datetime import UTC, datetime
from typing import Any

from .errors import Conflict, Error, Invalid
from .named_errors import KeyMissing
from .records import Record
from .session import Session
from .stored import as_stored, is_identical
from .values import to_json
from .wire import path_of, query_of

LOSSES = 3  # then an update goes before those that began later

_NEVER = ". and . == null"  # a condition that no value meets
_INCIDENTAL = {"agent", "trace", "timeout_ms", "waited_ms"}  # options that need no write
_STEPS = {"set": "value", "add": "amount", "insert": "value", "remove": "value"}


def _step(action: str, key: str, *values: Any) -> dict[str, Any]:
    if action == "delete" and not values:
        return {"action": "del", "key": key}
    if action not in _STEPS or len(values) != 1:
        raise Invalid(
            f"{(action, key, *values)!r} is no step of a write",
            'use a step such as ("set", key, value), ("delete", key) or ("add", key, 5)',
        )
    return {"action": action, "key": key, _STEPS[action]: values[0]}


def _contents(entry: dict[str, Any]) -> Any:
    """Equal for equal contents. A version alone says that only of an entry with a single value."""
    version = entry["version"]
    alone = entry.get("type") in ("lww", "strict")
    return version if alone else to_json([version, entry["value"], entry.get("siblings")])


def _changed(value: Any, change: Callable[[Any], Any]) -> Any:
    argument = copy.deepcopy(value)
    result = change(argument)
    if result is None and not is_identical(as_stored(argument), value):
        raise Invalid(
            "the function given to update() modified its argument but returned None",
            "return the modified value; returning None would store null",
        )
    return as_stored(result)


class State(Session):
    """Reads and writes of keys.

    A write returns its version once it is durable on this node; it spreads by itself. `copies=2`
    waits until so many nodes have it. `id=` names a write: repeating it within an hour has no
    second effect. Further fields go to the node as they are.
    """

    async def get(self, /, key: str, **query: Any) -> Record:
        """Reads a key from this node's replica. The record is falsy if the key has no value.

        For a strict key, `latest=True` includes every write that was committed before this call.
        """
        try:
            page = await self._node.call("GET", path_of("state", key) + query_of(query))
        except KeyMissing:
            return Record(key)
        return Record.of(page["items"][0], page.get("as_of_ms"))

    async def set(self, /, key: str, value: Any, *, reason: str | None = None, **more: Any) -> str:
        """Sets a key to any JSON value of at most 64 KiB.

        With `if_version=record.version`, it writes only if the key still has that version on this
        node, and otherwise raises Conflict with the current `.value`. The version "" means that the
        key has no value.
        """
        fields = self._signed(reason, {"value": value, **more})
        return await self._write("PUT", path_of("state", key), fields)

    async def patch(
        self,
        /,
        key: str,
        changes: dict[str, Any],
        *,
        when: str | None = None,
        reason: str | None = None,
        **more: Any,
    ) -> str:
        """Sets the fields in `changes` and leaves the others unchanged. None removes a field.

        With `when=".left > 3"`, it writes only if the current value meets the condition, and
        otherwise raises ConditionFalse.
        """
        fields = self._signed(reason, {"value": changes, **more})
        if when is not None:
            fields["if"] = when
        return await self._write("PATCH", path_of("state", key), fields)

    async def update(
        self,
        /,
        key: str,
        change: Callable[[Any], Any],
        *,
        id: str | None = None,
        reason: str | None = None,
        **more: Any,
    ) -> Record:
        """Applies `change` to the current value (None if absent) and returns the written record.

        `change` may return a new value, or modify its argument in place and return it.
        If the result is identical to the stored value, nothing is written unless `id` or `copies`
        is given; 1, 1.0 and True are different values.
        If another agent on this node writes first, `change` is called again with the new value.
        Two nodes can update a shared key at the same time; then different fields are both kept,
        and of the same field one value wins. For a strict key `change` is called again instead,
        and an update that lost three times gets priority.

        An update with an `id` happens once within an hour. A repetition does not call `change`. It
        returns the record of the first call, or the current one if the history has lost that value.
        Where many agents change one key, `patch` is much quicker.
        """
        if "if_version" in more:
            raise Invalid(
                "update() does not take if_version: it applies the function to the current version",
                "to write only at a known version, use set() or patch() with if_version",
            )
        began = time.monotonic()
        losses = 0
        while (record := await self._try_update(key, change, id, reason, more)) is None:
            losses += 1
            if losses >= LOSSES:
                more["waited_ms"] = int((time.monotonic() - began) * 1000)
        return record

    async def _try_update(
        self,
        key: str,
        change: Callable[[Any], Any],
        id: str | None,
        reason: str | None,
        more: dict[str, Any],
    ) -> Record | None:
        """None: another agent wrote the key meanwhile."""
        record = await self.get(key)
        if id and (version := await self._version_under(id, record, more)):
            return await self._record_at(key, version) or await self.get(key)
        value = _changed(record.value, change)
        if record and is_identical(value, record.value) and not id and more.keys() <= _INCIDENTAL:
            if record.document.get("type") != "strict":
                return record
            # This replica may be stale, and then the update is not a no-op.
            latest = await self.get(key, latest=True)
            return latest if latest.version == record.version else None
        fields: dict[str, Any] = (
            {"id": id, "derived": True} if id else {"id": secrets.token_hex(16)}
        )
        try:
            version = await self.set(
                key, value, reason=reason, if_version=record.version or "", **fields, **more
            )
        except Conflict as refusal:
            if refusal.name != "conflict":
                raise  # trying again would get the same refusal
            return None
        with suppress(Error):  # the write succeeded, whatever happens to these reads
            record = await self.get(key)
            if record.version == version:
                return record
            if id and (first := await self._record_at(key, version)):
                return first  # a concurrent call with this id may have written it
        known = {"key": key, "value": value, "version": version, "age_ms": 0}
        known["written_at"] = datetime.now(UTC).isoformat(timespec="milliseconds")
        return Record.of(self._signed(reason, known))

    async def _version_under(self, id: str, record: Record, more: dict[str, Any]) -> str | None:
        """Repeats the update with this id if there was one, and writes nothing otherwise."""
        step = {"key": record.key, "value": record.value, "derived": True, "if": _NEVER}
        options = {name: value for name, value in more.items() if name != "type"}
        try:
            fields = self._signed(None, {"steps": [step], "id": id, **options})
            return await self._write("POST", "/v1/state", fields)
        except Conflict as refusal:
            if refusal.name not in ("condition_false", "conflict"):
                raise
            return None

    async def _record_at(self, key: str, version: str) -> Record | None:
        """None if neither the key nor its history has the value of this version."""
        record = await self.get(key)
        if record.version == version:
            return record
        async for page in self._pages(path_of("history", key), "last"):
            for item in page["items"]:
                if item["version"] == version:
                    return None if item.get("value_gone") else Record.of({**item, "key": key})
        return None

    async def delete(self, /, key: str, *, reason: str | None = None, **more: Any) -> str:
        """Deletes a key. Raises KeyMissing if it does not exist."""
        return await self._write("DELETE", path_of("state", key), self._signed(reason, more))

    async def add(
        self, /, key: str, amount: int = 1, *, reason: str | None = None, **more: Any
    ) -> str:
        """Adds to a counter. Concurrent additions from all nodes are included in the sum."""
        return await self.write([("add", key, amount)], reason=reason, **more)

    async def insert(
        self, /, key: str, element: Any, *, reason: str | None = None, **more: Any
    ) -> str:
        """Adds an element to a set."""
        return await self.write([("insert", key, element)], reason=reason, **more)

    async def remove(
        self, /, key: str, element: Any, *, reason: str | None = None, **more: Any
    ) -> str:
        """Removes an element from a set. Raises ElementMissing if it is not in the set."""
        return await self.write([("remove", key, element)], reason=reason, **more)

    async def write(
        self, /, steps: Iterable[tuple[Any, ...]], *, reason: str | None = None, **more: Any
    ) -> str:
        """Applies a batch of steps atomically.

        Each step is ("set", key, value), ("delete", key), ("add", key, 5), ("insert", key, element)
        or ("remove", key, element).
        """
        fields = self._signed(reason, {"steps": [_step(*step) for step in steps], **more})
        return await self._write("POST", "/v1/state", fields)

    async def _write(self, method: str, path: str, fields: dict[str, Any]) -> str:
        answer = await self._node.call(method, path, fields, safe=bool(fields.get("id")))
        return str(answer["version"])

    async def ls(self, prefix: str = "") -> list[Record]:
        """Lists all keys with this prefix, in key order."""
        records: list[Record] = []
        async for page in self._pages("/v1/state", "key", prefix=prefix):
            as_of = page.get("as_of_ms")
            records += [Record.of(item, as_of) for item in page["items"]]
        return records

    async def history(self, key: str) -> list[Record]:
        """Returns the changes to a key that this node retains, oldest first."""
        changes: list[Record] = []
        async for page in self._pages(path_of("history", key), "last"):
            for item in page["items"]:
                value = item["amount"] if item.get("action") == "add" else item.get("value")
                changes.append(Record.of({**item, "key": key, "value": value}))
        return changes[::-1]

    async def watch(self, prefix: str = "") -> AsyncGenerator[Record, None]:
        """Yields the records under a prefix, then each change, indefinitely.

        A deleted key is yielded as a record without a value. After the node restarts, the watch
        resumes with what changed in the meantime. Intermediate changes to a key may be skipped, but
        never the latest.
        """
        shown: dict[tuple[str, str], Any] = {}  # what was handed out
        present: set[tuple[str, str]] = set()  # since the stream, or its listing, began again
        events = self._node.events("/v1/watch" + query_of({"prefix": prefix}))
        try:
            async for name, document in events:
                phase = document.get("phase") if name == "state" else name
                if phase in ("opened", "lagged"):
                    present = set()
                elif phase == "caught_up":
                    for slot in shown.keys() - present:
                        del shown[slot]
                        yield Record(slot[0])
                elif phase in ("current", "change"):
                    entry = document["entry"]
                    slot = (entry["key"], entry.get("type", ""))
                    if document.get("removed"):
                        shown.pop(slot, None)
                        yield Record.of({**entry, "value": None, "version": None})
                        continue
                    present.add(slot)
                    contents = _contents(entry)
                    if shown.get(slot) != contents:
                        shown[slot] = contents
                        yield Record.of(entry)
        finally:
            await events.aclose()
