"""Shared state: every node holds all of it, and every node may write it."""

from __future__ import annotations

import secrets
import time
from collections.abc import AsyncGenerator, Callable, Iterable
from typing import Any

from .errors import Conflict, Invalid, Refused
from .named_errors import IdDiffers, KeyMissing
from .records import Record
from .session import Session
from .wire import path_of, query_of

LOSSES = 3  # then an update goes before those that began later

_STEPS = {"set": "value", "add": "amount", "insert": "value", "remove": "value"}


def _step(action: str, key: str, *values: Any) -> dict[str, Any]:
    if action == "delete" and not values:
        return {"action": "del", "key": key}
    if action not in _STEPS or len(values) != 1:
        raise Invalid(
            f"{(action, key, *values)!r} is no step of a write",
            'steps look like ("set", key, value), ("delete", key) or ("add", key, 5)',
        )
    return {"action": action, "key": key, _STEPS[action]: values[0]}


def _contents(entry: dict[str, Any]) -> Any:
    """Equal for equal contents. A version alone says that only of an entry with a single value."""
    version = entry["version"]
    alone = entry.get("type") in ("lww", "strict")
    return version if alone else (version, entry["value"], entry.get("siblings"))


class State(Session):
    """Reads and writes of keys.

    A write returns its version once it is durable on this node; it spreads by itself. `copies=2`
    waits until so many nodes have it. `id=` names a write: repeating it within an hour has no
    second effect. Further fields go to the node as they are.
    """

    async def get(self, /, key: str, **query: Any) -> Record:
        """Reads a key as this node holds it. The record is false when there is no value.

        `latest=True`: of a strict key, with every change that was agreed on before this call.
        """
        try:
            page = await self._node.call("GET", path_of("state", key) + query_of(query))
        except KeyMissing:
            return Record(key)
        return Record.of(page["items"][0], page.get("as_of_ms"))

    async def set(self, /, key: str, value: Any, *, reason: str | None = None, **more: Any) -> str:
        """Gives a key a value: anything that JSON can say, at most 64 KiB.

        `if_version=record.version`: only if the key still has that version at this node, else
        Conflict has the `.value` that is there; "" stands for no value.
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
        """Sets the fields that `changes` names, and leaves the others; None removes a field.

        `when=".left > 3"`: only if that holds of the value that is there, else ConditionFalse.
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
        """Writes what `change` makes of the value, None if there is none; returns the record.

        No change by another agent of this node is lost: `change` is called again with its value.
        If it returns an equal value, nothing is written. An update with an `id` happens once within
        an hour, however often it is called. Two nodes can update a key at the same time; then
        different fields are both kept, and of the same field one value wins. Of a strict key
        `change` is called again instead, and whoever lost three times goes first.
        Where many agents change one key, `patch` is much quicker.
        """
        began = time.monotonic()
        losses = 0
        while not await self._try_update(key, change, id, reason, more):
            losses += 1
            if losses >= LOSSES:
                more["waited_ms"] = int((time.monotonic() - began) * 1000)
        return await self.get(key)

    async def _try_update(
        self,
        key: str,
        change: Callable[[Any], Any],
        id: str | None,
        reason: str | None,
        more: dict[str, Any],
    ) -> bool:
        """False: another agent wrote the key meanwhile."""
        record = await self.get(key)
        value = change(record.value)
        if record and value == record.value:
            return True
        expected = {"id": id or secrets.token_hex(16), "if_version": record.version or ""}
        try:
            await self.set(key, value, reason=reason, **more, **expected)
        except IdDiffers:
            pass  # it happened before, and made another value of what was there then
        except Refused:
            raise
        except Conflict:
            return False
        return True

    async def delete(self, /, key: str, *, reason: str | None = None, **more: Any) -> str:
        """Removes a key. Raises KeyMissing when there is none."""
        return await self._write("DELETE", path_of("state", key), self._signed(reason, more))

    async def add(
        self, /, key: str, amount: int = 1, *, reason: str | None = None, **more: Any
    ) -> str:
        """Adds to a counter; what several nodes add at once is all in the sum."""
        return await self.write([("add", key, amount)], reason=reason, **more)

    async def insert(
        self, /, key: str, element: Any, *, reason: str | None = None, **more: Any
    ) -> str:
        """Puts an element into a set."""
        return await self.write([("insert", key, element)], reason=reason, **more)

    async def remove(
        self, /, key: str, element: Any, *, reason: str | None = None, **more: Any
    ) -> str:
        """Takes an element out of a set. Raises ElementMissing when it is not there."""
        return await self.write([("remove", key, element)], reason=reason, **more)

    async def write(
        self, /, steps: Iterable[tuple[Any, ...]], *, reason: str | None = None, **more: Any
    ) -> str:
        """Makes all steps or none: ("set", key, value), ("delete", key), ("add", key, 5),
        ("insert", key, element), ("remove", key, element)."""
        fields = self._signed(reason, {"steps": [_step(*step) for step in steps], **more})
        return await self._write("POST", "/v1/state", fields)

    async def _write(self, method: str, path: str, fields: dict[str, Any]) -> str:
        answer = await self._node.call(method, path, fields, safe="id" in fields)
        return str(answer["version"])

    async def ls(self, prefix: str = "") -> list[Record]:
        """All keys that begin with this prefix, in their order."""
        records: list[Record] = []
        async for page in self._pages("/v1/state", "key", prefix=prefix):
            as_of = page.get("as_of_ms")
            records += [Record.of(item, as_of) for item in page["items"]]
        return records

    async def history(self, key: str) -> list[Record]:
        """All changes of a key that this node still has, the oldest first."""
        changes: list[Record] = []
        async for page in self._pages(path_of("history", key), "last"):
            for item in page["items"]:
                value = item["amount"] if item.get("action") == "add" else item.get("value")
                changes.append(Record.of({**item, "key": key, "value": value}))
        return changes[::-1]

    async def watch(self, prefix: str = "") -> AsyncGenerator[Record, None]:
        """The records under a prefix, then each as it changes, for ever.

        A key that was removed comes as a record without a value. When this node restarts the watch
        goes on with what changed meanwhile. Of many changes of one key some may be left out, never
        the last.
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
