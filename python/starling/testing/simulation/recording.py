"""The file behind `sim.recorded`: one JSON object for each call, in the order of the calls.

    {"function": "shop:ask", "arguments": "[[\\"Hi\\"], {}]", "seconds": 1.2, "result": "Hello"}

A result that JSON would change is stored under "pickle", and an exception under "raises", both
pickled and in base64. Errors: SimulationError, with the remedy.
"""

from __future__ import annotations

import base64
import dataclasses
import json
import pickle
from collections import Counter
from collections.abc import Mapping, Sequence
from contextlib import suppress
from pathlib import Path
from typing import Any, TypeAlias

from .api import SimulationError
from .outcome import stable_repr

Entry: TypeAlias = dict[str, Any]

RECORD_HINT = "record it with pytest --sim-record"


def key_of(arguments: Sequence[Any], keywords: Mapping[str, Any]) -> str:
    """Equal arguments give equal keys, in every interpreter."""
    return json.dumps([_plain(arguments), _plain(keywords)], sort_keys=True, ensure_ascii=False)


def _plain(value: Any) -> Any:
    if value is None or isinstance(value, str | int | float):
        return value
    if isinstance(value, Mapping):
        return {stable_repr(key).strip('"'): _plain(each) for key, each in value.items()}
    if isinstance(value, list | tuple):
        return [_plain(each) for each in value]
    if isinstance(value, set | frozenset):
        return sorted(map(stable_repr, value))
    if dataclasses.is_dataclass(value) and not isinstance(value, type):
        return {each.name: _plain(getattr(value, each.name)) for each in dataclasses.fields(value)}
    if repr(value) == object.__repr__(value) and hasattr(value, "__dict__"):
        # Its repr() would be the same for all objects of its class.
        return {name: stable_repr(each) for name, each in vars(value).items()}
    return stable_repr(value)


def entry_of(function: str, key: str, seconds: float, value: Any, has_raised: bool) -> Entry:
    entry = {"function": function, "arguments": key, "seconds": round(seconds, 3)}
    with suppress(TypeError, ValueError):
        # repr() also tells a tuple from a list, and an enum from its value.
        if not has_raised and repr(json.loads(json.dumps(value, allow_nan=False))) == repr(value):
            return {**entry, "result": value}
    data = pickle.dumps(portable(value) if has_raised else value)
    pickle.loads(data)  # some values fail only here
    return {**entry, "raises" if has_raised else "pickle": base64.b64encode(data).decode()}


def portable(error: BaseException) -> object:
    """Pickle calls an exception's class with its `args`, which fails for most clients' errors."""
    try:
        pickle.loads(pickle.dumps(error))
    except Exception:
        return _WithoutInit(error)
    return error


@dataclasses.dataclass
class _WithoutInit:
    error: BaseException

    def __reduce__(self) -> tuple[Any, ...]:
        return _new_error, (type(self.error),), {**vars(self.error), "args": self.error.args}


def _new_error(kind: type[BaseException]) -> BaseException:
    return kind.__new__(kind)


def value_of(entry: Entry) -> tuple[Any, bool]:
    """Returns the value, and whether it is an exception to raise."""
    if "result" in entry:
        return entry["result"], False
    return pickle.loads(base64.b64decode(entry.get("raises") or entry["pickle"])), "raises" in entry


def _identity(entry: Entry) -> tuple[str, str]:
    return entry["function"], entry["arguments"]


class Recording:
    def __init__(self, path: str, may_be_missing: bool) -> None:
        self.path = Path(path)
        self._entries: dict[tuple[str, str], list[Entry]] = {}
        self._uses: Counter[tuple[str, str]] = Counter()
        if may_be_missing and not self.path.exists():
            return
        try:
            for line in filter(bytes.strip, self.path.read_bytes().splitlines()):
                entry = json.loads(line)
                entry["seconds"] = float(entry["seconds"])
                self._entries.setdefault(_identity(entry), []).append(entry)
        except OSError as cause:
            raise SimulationError(
                f"cannot read the recording {path}: {cause.strerror}; {RECORD_HINT}"
            ) from None
        except (ValueError, KeyError, TypeError):
            raise SimulationError(
                f"{path} is not a valid recording; delete it, and {RECORD_HINT}"
            ) from None

    def next(self, function: str, key: str) -> Entry | None:
        """Equal calls get the recorded results in order, and then the last one again."""
        entries = self._entries.get((function, key))
        if not entries:
            return None
        self._uses[function, key] += 1
        return entries[min(self._uses[function, key], len(entries)) - 1]

    def add(self, entry: Entry) -> None:
        """Replaces what earlier runs recorded for these arguments, and keeps their other calls."""
        identity = _identity(entry)
        if not self._uses[identity]:
            self._entries[identity] = []
        self._uses[identity] += 1
        self._entries[identity].append(entry)
        text = "".join(json.dumps(each) + "\n" for same in self._entries.values() for each in same)
        fresh = self.path.with_name(self.path.name + ".new")
        try:
            self.path.parent.mkdir(parents=True, exist_ok=True)
            fresh.write_text(text)
            fresh.replace(self.path)
        except OSError as cause:
            raise SimulationError(f"cannot write {self.path}: {cause.strerror}") from None
