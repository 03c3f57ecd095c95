"""The values that an update or a transaction left in its keys, for a call that repeats its id."""

from __future__ import annotations

from collections.abc import AsyncIterator, Callable
from typing import Any

from ..records import Document, Record
from ..transport.wire import path_of

CHANGES_READ = 4096  # of each key
NEWEST_CHANGES = 32  # a page, for a search that mostly ends at its first changes

Pages = Callable[..., AsyncIterator[Document]]


async def record_in_history(pages: Pages, current: Record, version: str) -> Record | None:
    """None if neither the current record nor the key's history has the value of this version."""
    if current.version == version:
        return current
    async for page in pages(path_of("history", current.key), max=NEWEST_CHANGES):
        for item in page["items"]:
            if item["version"] == version:
                return None if item.get("value_gone") else Record.of({**item, "key": current.key})
    return None


async def values_in_history(pages: Pages, keys: list[str], written: Document) -> list[Any] | None:
    """None if the history no longer has them. `written` is the response to the repetition."""
    first, count = written["sequence"], len(keys)

    def place_of(change: Document) -> int | None:
        """How far the change follows the start of the transaction, if its node has made it."""
        is_near = change["node"] == written["node"] and "sequence" in change
        return change["sequence"] - first if is_near else None

    histories = [await _changes_since(pages, key, place_of) for key in keys]
    own = [
        (place, change["written_at"])
        for changes, _ in histories
        for change in changes
        if change["version"] == written["version"] and 0 < (place := place_of(change) or 0) <= count
    ]
    if not own:
        return None
    values, time = [], min(own)[1]
    for changes, is_whole in histories:
        earlier = (x for x in changes if x["written_at"] <= time and (place_of(x) or 0) <= count)
        last = next(earlier, None)
        if last["value_gone"] if last else not is_whole:
            return None
        values.append(None if last is None or last["action"] == "del" else last["value"])
    return values


async def _changes_since(
    pages: Pages, key: str, place_of: Callable[[Document], int | None]
) -> tuple[list[Document], bool]:
    """The newest changes, back to one before the transaction, and whether the key has no others."""
    changes: list[Document] = []
    is_whole = False
    async for page in pages(path_of("history", key), max=NEWEST_CHANGES):
        changes += page["items"]
        is_whole = not page["more"] and not page["since_at"]
        if len(changes) >= CHANGES_READ or any((place_of(x) or 0) < 0 for x in page["items"]):
            break
    return changes, is_whole
