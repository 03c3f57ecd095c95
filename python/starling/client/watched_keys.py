"""Turns the events of a watch into records, across restarts of the node and lags.

Invariants:
  I1  A record is yielded only if it differs from what the reader has.
  I2  After the first listing, a record without `partial` leaves the reader with whole transactions.
      A later listing may begin or end inside any of them, so all that it changes counts as one.
"""

from __future__ import annotations

import math
from collections.abc import Iterator
from typing import Any

from ..codec.values import to_json
from ..records import Document, Record

_SHARED_TYPES = ("set", "counter", "mv", "lww")


def _contents(entry: dict[str, Any]) -> Any:
    """Equal for equal contents. A version alone says that only of an entry with a single value."""
    version = entry["version"]
    alone = entry.get("type") in ("lww", "strict")
    return version if alone else hash(to_json([version, entry.get("value"), entry.get("siblings")]))


class WatchedKeys:
    def __init__(self) -> None:
        self._shown: dict[tuple[str, str], Any] = {}  # the contents, by key and type
        self._sizes: dict[tuple[str, str], float] = {}  # at least the number of a set's elements
        self._listed: set[tuple[str, str]] = set()  # since the listing began
        self._has_begun = False
        self._is_relisting = False
        self._held: Record[Any] | None = None  # until it is known whether another must follow

    def take(self, name: str, document: Document) -> Iterator[Record[Any]]:
        phase = document.get("phase") if name == "state" else name
        if phase in ("opened", "lagged"):
            self._listed, self._is_relisting = set(), self._has_begun
            return
        self._has_begun = True
        if phase == "caught_up":
            self._is_relisting = False
            for slot in sorted(self._shown.keys() - self._listed):
                self._forget(slot)
                yield from self._hold(Record(slot[0]))
        elif phase in ("current", "change") and (record := self._change_in(document)) is not None:
            yield from self._hold(record)
        if self._held is not None and not (self._is_relisting or document.get("partial")):
            last, self._held = self._held, None
            yield last

    def types_left_by(self, removal: Record[Any]) -> list[str]:
        """The other types under the key of a removal, which the reader must not take for gone."""
        others = (each for each in _SHARED_TYPES if each != removal.document.get("type"))
        return [each for each in others if (removal.key, each) in self._shown]

    def _forget(self, slot: tuple[str, str]) -> None:
        self._shown.pop(slot, None)
        self._sizes.pop(slot, None)

    def _hold(self, record: Record[Any]) -> Iterator[Record[Any]]:
        earlier, self._held = self._held, record
        if earlier is not None:
            earlier.document = {**earlier.document, "partial": True}
            yield earlier

    def _change_in(self, document: Document) -> Record[Any] | None:
        entry = document["entry"]
        slot = (entry["key"], entry.get("type", ""))
        elements = (entry.get("value") or []) if slot[1] == "set" else []
        if document.get("removed"):
            if 0 < len(elements) < self._sizes.get(slot, 0):  # the rest of the set remains
                self._sizes[slot] -= len(elements)
                self._shown[slot] = None
            else:
                self._forget(slot)
            gone = {"value": None, "version": None, "expired": document.get("expired")}
            return Record.of(entry | gone | {"removed_elements": elements})
        if slot[1] == "set":
            before = self._sizes.get(slot, 0) if document["phase"] == "change" else 0
            self._sizes[slot] = math.inf if entry.get("unavailable") else before + len(elements)
        self._listed.add(slot)
        contents = _contents(entry)
        if self._shown.get(slot) == contents:
            return None
        self._shown[slot] = contents
        return Record.of(entry)
