"""Which recorded call `"reuse"` gives to a new call whose work differs from that of its record.

An unnamed subtask gets the record whose payload shares the most values with its own. A step gets
the record that was held against it, which is a guess unless `changed=` has the new name too.

Invariants:
  I1  A record is never chosen among several by the order of the calls alone.
  I2  After a guess, another new call that the record could stand for stops the run.
"""

from __future__ import annotations

import zlib
from collections.abc import Iterator, Mapping
from itertools import islice
from typing import Any

from ..codec.values import to_json
from ..steps.recorded_calls import Recorded
from .builds import Build
from .stops import Stop, Wanted

VALUES_MAX = 24  # of a payload
KEEP_NAMES = "code that keeps the recorded names for their work, and gives new work new names"

_KEEP_VALUES = "payloads that keep their recorded values, and name= for each added subtask"


def values_of(payload: Any) -> str:
    """Two hexadecimal digits for the key of each of the first values, and five for the value."""
    return " ".join(
        f"{_hash(key) & 0xFF:02x}{_hash(value) & 0xFFFFF:05x}"
        for key, value in islice(_leaves("", payload, 8), VALUES_MAX)
    )


def _hash(value: object) -> int:
    return zlib.crc32(str(value)[:1024].encode(errors="replace"))


def _leaves(key: object, value: Any, depth: int) -> Iterator[tuple[object, object]]:
    if isinstance(value, dict | list):
        items = value.items() if isinstance(value, dict) else ((key, each) for each in value)
        for name, each in islice(items, VALUES_MAX) if depth else ():
            yield from _leaves(name, each, depth - 1)
    else:
        yield key, value


def _parts(asked: Mapping[str, Any] | None) -> set[str]:
    """A value counts with and without its key, because a field may be renamed."""
    parts = str((asked or {}).get("values", "")).split()
    return {*parts, *(each[2:] for each in parts)}


class Pairing:
    """It serves one run. `calls` are the recorded ones."""

    def __init__(self, build: Build, calls: Mapping[str, Recorded]) -> None:
        self._build, self._calls = build, calls
        self._guesses: dict[Recorded, str] = {}  # the name of the call that has taken each
        self._holders: dict[tuple[str, str], dict[str, list[Recorded]]] = {}
        reused = (key for key, remedy in build.changed.items() if remedy == "reuse")
        # The new names in `changed=` that have yet to take a record.
        self.heirs = {key for key in reused if key in build.called and key not in calls}

    def is_reused(self, record: Recorded) -> bool:
        key = self._build.key_for(record.name, record.label)
        return key is not None and self._build.changed[key] == "reuse"

    def closest(self, call: Wanted, twin: Recorded) -> list[Recorded]:
        """The records that an unnamed subtask may take. Several have one and the same payload."""
        is_unnamed = call.kind == twin.kind == "subtask" and call.label and call.label == twin.label
        if not (is_unnamed and twin.work != call.work and "asked" in twin.mark):
            return [twin]
        holders, scores = self._holders_like(twin), dict[Recorded, int]()
        if len(holders[""]) <= 1:
            return [twin]
        for part in _parts(call.asked):
            found = holders.get(part, ())
            for each in found if len(found) < len(holders[""]) else ():
                scores[each] = scores.get(each, 0) + 1
        most = max(scores.values(), default=0)
        best = [x for x in scores if scores[x] == most] or holders[""]
        best = sorted(best, key=lambda each: each.order)
        return best if len({each.work for each in best}) == 1 else []  # I1

    def _holders_like(self, twin: Recorded) -> dict[str, list[Recorded]]:
        """The records with the twin's label by the parts of their payloads, and all under ""."""
        group = twin.position, twin.label
        if group not in self._holders:
            holders = self._holders[group] = {"": []}
            for each in self._calls.values():
                if (each.position, each.label) == group and each.is_left and each.has_effect:
                    for part in ("", *_parts(each.mark.get("asked"))):
                        holders.setdefault(part, []).append(each)
        return self._holders[group]

    def note(self, call: Wanted, twin: Recorded) -> None:
        """The call takes the record."""
        self.heirs.discard(call.name)
        if twin.label:
            is_kept = _parts(twin.mark.get("asked")) <= _parts(call.asked)
            is_guess = twin.kind == "subtask" and not is_kept
        else:
            is_guess = twin.work != call.work
        if is_guess:
            self._guesses[twin] = call.name

    def rival_of(self, call: Wanted) -> Recorded | None:
        """I2"""
        for twin, taker in self._guesses.items():
            is_alike = twin.kind == call.kind and twin.label == call.label
            is_early = bool(call.ahead and call.ahead[1]) and taker not in self._build.changed
            if is_alike and (is_early or twin.work == call.work):
                return twin
        return None

    def stop(self, call: Wanted, twin: Recorded) -> Stop:
        """`changed=` does not say whether the call replaces the twin."""
        if twin.label:
            reason = f"{call.label!r} has a payload for which no one recorded result can be reused"
            return Stop(reason, call.name, twin.key, advice=_KEEP_VALUES)
        taker = f"{self._guesses[twin]!r} or " if twin in self._guesses else ""
        reason = f"{taker}{call.label or call.name!r} may replace the recorded {twin.name!r}"
        key = to_json(twin.key).decode()
        advice = f'changed={{{key}: "reuse", NEW_NAME: "reuse"}}, or {{{key}: "repeat"}}'
        return Stop(reason, call.name, twin.key, advice=advice)
