"""The checkpoints of one thread in memory, and the records of the log that rebuilds them.

A value is a sequence of pieces: one for each element of a list, or one for any other value. A log
holds each distinct piece once, and a checkpoint names only the pieces that follow those it shares
with its parent. A conversation therefore takes space in proportion to its length.

Invariants:
  I1  Only _apply() changes a history, so replaying its records yields an equal history.
  I2  Checkpoints are in the order of their commits. Their ids come from the writers' clocks.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from dataclasses import dataclass, field
from typing import Any, NamedTuple

import ormsgpack

Piece = tuple[str, bytes]  # as LangGraph's serializer returns it
Place = tuple[str, str]  # the namespace and id of a checkpoint


class Value(NamedTuple):
    is_list: bool
    pieces: list[Piece]


class Write(NamedTuple):
    path: str
    task: str
    number: int  # negative for errors and interrupts, which replace their predecessor
    channel: str
    value: Value


@dataclass(slots=True)
class Saved:
    """A checkpoint. `body` and `metadata` are opaque, since the serializer may encrypt them."""

    parent: str | None
    body: Piece
    metadata: Piece
    root: str | None  # of a subgraph: the checkpoint of the outermost graph that called it
    deltas: list[str]  # the channels that LangGraph rebuilds from the writes of ancestors
    versions: dict[str, Any]
    values: dict[str, Value] = field(default_factory=dict)


def _shared(old: list[Piece], new: list[Piece]) -> int:
    if new[: len(old)] == old:
        return len(old)
    return next((at for at, (a, b) in enumerate(zip(old, new, strict=False)) if a != b), len(new))


class History:
    """Each change also appends its records to `unsent`."""

    def __init__(self) -> None:
        self.thread_id: str | None = None
        self.checkpoints: dict[Place, Saved] = {}
        self.writes: dict[Place, dict[tuple[str, int], Write]] = {}
        self.unsent = bytearray()
        self._pieces: list[Piece] = []
        self._numbers: dict[Piece, int] = {}

    def newest(self, namespace: str) -> str | None:
        return next((id for each, id in reversed(self.checkpoints) if each == namespace), None)

    def has_gaps(self) -> bool:
        """Whether the parent of a checkpoint was dropped."""
        return any(
            saved.parent and (namespace, saved.parent) not in self.checkpoints
            for (namespace, _), saved in self.checkpoints.items()
        )

    def writes_of(self, place: Place) -> list[Write]:
        return sorted(self.writes.get(place, {}).values(), key=lambda write: write[:3])

    def ancestors(self, place: Place) -> Iterator[Place]:
        for _ in self.checkpoints:  # this bounds a cycle of parents
            place = (place[0], self.checkpoints[place].parent or "")
            if place not in self.checkpoints:
                return
            yield place

    # ---- changes

    def name(self, thread_id: str) -> None:
        if self.thread_id != thread_id:
            self._record("thread", thread_id)

    def put(self, place: Place, saved: Saved) -> None:
        inherited, values = self._inherited(place[0], saved.parent), []
        for channel, (is_list, pieces) in saved.values.items():
            shared = _shared(inherited[channel].pieces, pieces) if channel in inherited else 0
            values.append((channel, is_list, shared, self._numbered(pieces[shared:])))
        facts = (saved.root, saved.deltas, saved.versions)
        self._record("checkpoint", *place, saved.parent, saved.body, saved.metadata, facts, values)

    def add_writes(self, place: Place, writes: Iterable[Write]) -> None:
        for write in writes:
            if write.number < 0 or write[1:3] not in self.writes.get(place, ()):
                numbers = self._numbered(write.value.pieces)
                self._record("write", *place, write[:4], write.value.is_list, numbers)

    def drop(self, places: Iterable[Place]) -> None:
        for place in list(places):
            self._record("drop", *place)

    def prune(self, keep: int) -> None:
        """Keeps the newest checkpoints of each namespace, and the ancestors that these need."""
        if len(self.checkpoints) <= keep:
            return
        counts: dict[str, int] = {}
        old: set[Place] = set()
        for place in reversed(self.checkpoints):
            counts[place[0]] = counts.get(place[0], 0) + 1
            if counts[place[0]] > keep:
                old.add(place)
        old -= self._needed(old)
        # Each call of a subgraph has a namespace with a task id, which ends with its caller.
        old |= {
            place
            for place, saved in self.checkpoints.items()
            if ":" in place[0] and ("", saved.root) in old
        }
        self.drop(old)

    def _needed(self, old: set[Place]) -> set[Place]:
        deltas = {channel for saved in self.checkpoints.values() for channel in saved.deltas}
        needed: set[Place] = set()
        for place, saved in self.checkpoints.items() if deltas else ():
            if place in old or (place[0], saved.parent) not in old:
                continue
            lacking = deltas - saved.values.keys()
            for ancestor in self.ancestors(place):
                if not lacking:
                    break
                needed.add(ancestor)
                lacking -= self.checkpoints[ancestor].values.keys()
        return needed

    def copy_from(self, other: History) -> None:
        for place, saved in other.checkpoints.items():
            self.put(place, saved)
        for place, writes in other.writes.items():
            self.add_writes(place, writes.values())

    def compacted(self) -> History:
        """Returns an equal history whose records omit everything that was dropped."""
        fresh = History()
        if self.thread_id is not None:
            fresh.name(self.thread_id)
        fresh.copy_from(self)
        return fresh

    # ---- records

    def replay(self, log: bytes) -> None:
        at = 0
        while at < len(log):
            end = at + 4 + int.from_bytes(log[at : at + 4])
            self._apply(*ormsgpack.unpackb(log[at + 4 : end]))
            at = end

    def _record(self, *record: Any) -> None:
        packed = ormsgpack.packb(record)
        self.unsent += len(packed).to_bytes(4) + packed
        self._apply(*record)

    def _numbered(self, pieces: list[Piece]) -> list[int]:
        for piece in pieces:
            if piece not in self._numbers:
                self._record("piece", *piece)
        return [self._numbers[piece] for piece in pieces]

    def _inherited(self, namespace: str, parent: str | None) -> dict[str, Value]:
        saved = self.checkpoints.get((namespace, parent or ""))
        return saved.values if saved else {}

    def _apply(self, kind: str, *fields: Any) -> None:
        pair = fields[:2]
        if kind == "piece":
            self._numbers[pair] = len(self._pieces)
            self._pieces.append(pair)
        elif kind == "checkpoint":
            parent, body, metadata, facts, values = fields[2:]
            saved = Saved(parent, tuple(body), tuple(metadata), *facts)
            inherited = self._inherited(pair[0], parent)
            for channel, is_list, shared, numbers in values:
                pieces = inherited[channel].pieces[:shared] if shared else []
                saved.values[channel] = Value(is_list, pieces + [self._pieces[n] for n in numbers])
            self.checkpoints[pair] = saved
        elif kind == "write":
            (path, task, number, channel), is_list, numbers = fields[2:]
            value = Value(is_list, [self._pieces[n] for n in numbers])
            self.writes.setdefault(pair, {})[task, number] = Write(
                path, task, number, channel, value
            )
        elif kind == "drop":
            self.checkpoints.pop(pair, None)
            self.writes.pop(pair, None)
        else:
            (self.thread_id,) = fields
