"""Reads of the shared state, from this node's replica."""

from __future__ import annotations

from collections.abc import AsyncGenerator
from contextlib import aclosing, suppress
from numbers import Integral
from typing import Any, overload

from ..codec.decoding import decoded, shape_of
from ..codec.shapes import Shape
from ..durations import Duration
from ..errors import Error, Invalid
from ..named_errors import KeyMissing
from ..records import Record
from ..transport.session import Session
from ..transport.wire import path_of, query_of, timeout_field
from .generics import UNTYPED, T, TypeOf
from .watched_keys import WatchedKeys

PAGE_KEYS = 996  # the most that a node returns at once


def _typed(record: Record[Any], shape: Shape | None) -> Record[Any]:
    if shape is not None and record and not record.unavailable:
        record.value = decoded(shape, record.value, "value", f"key {record.key}")
    return record


class StateReads(Session):
    """Reads, listings and watches of keys."""

    @overload
    async def get(
        self,
        /,
        key: str,
        *,
        type: str | None = None,
        latest: bool = False,
        timeout: Duration | None = None,
    ) -> Record[Any]: ...

    @overload
    async def get(
        self,
        /,
        key: str,
        *,
        type: TypeOf[T],
        latest: bool = False,
        timeout: Duration | None = None,
    ) -> Record[T | None]: ...

    async def get(
        self,
        /,
        key: str,
        *,
        type: Any = None,
        latest: bool = False,
        timeout: Duration | None = None,
    ) -> Record[Any]:
        """Reads a key from this node's replica.

        Args:
            key: The key.
            type: A class such as a dataclass, into which the value is decoded. A string selects the
                kind of entry instead: "lww", "mv", "counter", "set" or "strict".
            latest: For a strict key, include every write that was committed before this call.
            timeout: How long `latest` waits for a quorum.

        Returns:
            The record. If the key has no value, the record is falsy and its `value` is None.

        Raises:
            ValueMismatch: A value does not fit `type`.
            NoQuorum: With `latest`, too few voters are reachable.
        """
        path, shape = path_of("state", key), None
        if type is not None and not isinstance(type, str):
            shape, type = shape_of(type), None
        timeout_ms = timeout_field(timeout)
        if type or latest or timeout_ms:
            path += query_of({"type": type, "latest": latest, "timeout_ms": timeout_ms})
        try:
            page = await self._node.call("GET", path, waits=self._node.longer_wait(timeout_ms))
        except KeyMissing:
            return Record(key)
        record = Record.of(page["items"][0], page.get("as_of_ms"))
        return record if shape is None else _typed(record, shape)

    async def _record_with(self, key: str, version: str, value: Any) -> Record[Any] | None:
        """Like get() for a caller that has the value of this version. None: get() is needed."""
        with suppress(Error):  # such as a token that may not list
            for found in await self.ls(key, limit=1, values=False):
                is_single = found.document["type"] in ("lww", "strict") and not found.conflicted
                if is_single and (found.key, found.version) == (key, version):
                    found.value = found.document["value"] = value
                    del found.document["keys_only"]
                    return found
        return None

    async def ls(
        self,
        prefix: str = "",
        *,
        type: TypeOf[T] | None = UNTYPED,
        reverse: bool = False,
        after: str = "",
        limit: int | None = None,
        values: bool = True,
    ) -> list[Record[T]]:
        """Lists the keys with this prefix, in key order.

        Args:
            prefix: The beginning of the keys.
            type: A class into which each value is decoded.
            reverse: List the keys in descending order.
            after: List only the keys that follow this one in the order of the listing.
            limit: The largest number of records to return.
            values: If False, the values are not fetched, and reading one raises ValueUnavailable.

        Returns:
            A record for each key.

        Raises:
            ValueMismatch: A value does not fit `type`.
        """
        shape = None if type is None else shape_of(type)
        if shape is not None and not values:
            raise Invalid("ls() cannot decode values that it does not fetch", "remove type=")
        if limit is not None and (not isinstance(limit, Integral) or limit < 0):
            raise Invalid(f"invalid limit={limit!r}", "use a whole number from 0, or None")
        query = {"prefix": prefix, "after": after, "reverse": reverse, "keys_only": not values}
        most = None if limit is None else max(1, min(int(limit), PAGE_KEYS))
        records: list[Record[T]] = []
        async with aclosing(self._pages("/v1/state", max=most, **query)) as pages:
            async for page in pages:
                as_of = page.get("as_of_ms")
                items = page["items"][: None if limit is None else limit - len(records)]
                for item in () if values else items:
                    item["keys_only"] = True
                records += [_typed(Record.of(item, as_of), shape) for item in items]
                if len(records) == limit:
                    break
        return records

    async def history(self, key: str) -> list[Record]:
        """Returns the changes to a key that this node retains, oldest first.

        Args:
            key: The key.

        Returns:
            A record for each change.
        """
        changes: list[Record] = []
        async for page in self._pages(path_of("history", key)):
            for item in page["items"]:
                value = item["amount"] if item.get("action") == "add" else item.get("value")
                changes.append(Record.of({**item, "key": key, "value": value}))
        return changes[::-1]

    @overload
    def watch(
        self, prefix: str = "", *, type: TypeOf[T]
    ) -> AsyncGenerator[Record[T | None], None]: ...

    @overload
    def watch(
        self, prefix: str = "", *, type: None = None
    ) -> AsyncGenerator[Record[Any], None]: ...

    async def watch(self, prefix: str = "", *, type: Any = None) -> AsyncGenerator[Record, None]:
        """Yields the records under a prefix, then each change, indefinitely.

        A deleted key is yielded as a record without a value, and so is an expired one, with
        `expired` set. After the node restarts, the watch resumes with what changed in the meantime.
        Intermediate changes to a key may be skipped, but never the latest. A change of a set has
        only the inserted element as its value, or no value and `removed_elements`.

        What the watch has missed arrives as one transaction: each record but the last is `partial`.

        Args:
            prefix: The beginning of the keys.
            type: A class into which each value is decoded.

        Raises:
            ValueMismatch: A value does not fit `type`. This ends the watch.
        """
        shape = None if type is None else shape_of(type)
        watched = WatchedKeys()
        events = self._node.events("/v1/watch" + query_of({"prefix": prefix}))
        try:
            async for name, document in events:
                for record in watched.take(name, document):
                    yield _typed(record, shape)
                    for kind in () if record else watched.types_left_by(record):
                        if left := await self.get(record.key, type=kind):
                            left.document["partial"] = record.partial
                            yield _typed(left, shape)
        finally:
            await events.aclose()
