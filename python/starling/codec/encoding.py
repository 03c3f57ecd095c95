"""Turns typed values, such as dataclasses and datetimes, into the plain values that a node stores.

The forms are those that pydantic writes. `values.to_json` calls this module only for a value that
JSON has no form for, so plain values never get here.
"""

from __future__ import annotations

import dataclasses
import functools
import importlib
import json
import math
from collections import deque
from collections.abc import Iterator, Mapping, Set
from contextlib import contextmanager, suppress
from contextvars import ContextVar
from datetime import UTC, date, datetime, time, timedelta
from decimal import Decimal
from enum import Enum
from pathlib import PurePath
from typing import Any
from uuid import UUID

from ..steps import step_ids
from .models import lost_fields

LEVELS = 32  # more than a node accepts

_PLAIN = {str, int, float, bool, bytes, type(None)}
_TEXT = {str}
_SCALARS = (Enum, date, time, timedelta, UUID, Decimal, PurePath)

_sorts_sets: ContextVar[bool] = ContextVar("starling_sorts_sets")


class TooDeep(Exception):
    """The value contains itself, or has more than LEVELS levels."""


def is_model(kind: type) -> bool:
    """Whether this is a pydantic model or a pydantic dataclass. It does not import pydantic."""
    return hasattr(kind, "__pydantic_validator__")


def is_array(value: object) -> bool:
    """Whether this is a numpy array or scalar of numbers. It does not import numpy."""
    kind = getattr(getattr(value, "dtype", None), "kind", None)
    return kind in ("b", "i", "u", "f") and hasattr(value, "tolist")


def is_typed(value: object) -> bool:
    """Whether plain() converts this value as a whole."""
    kind = type(value)
    is_record = dataclasses.is_dataclass(kind) or is_model(kind) or hasattr(kind, "_starling_plain")
    return isinstance(value, _SCALARS) or is_record or is_array(value)


@functools.lru_cache(maxsize=1024)
def adapter_of(kind: Any) -> Any:
    """The TypeAdapter of a type that pydantic made, so pydantic is installed."""
    return importlib.import_module("pydantic").TypeAdapter(kind)


@functools.lru_cache(maxsize=1024)
def _field_names(kind: Any) -> tuple[str, ...] | None:
    """The fields of a dataclass that has no conversion of its own, and None for other types."""
    has_own = is_model(kind) or issubclass(kind, Enum) or hasattr(kind, "_starling_plain")
    if has_own or not dataclasses.is_dataclass(kind):
        return None
    return tuple(each.name for each in dataclasses.fields(kind))


def plain(value: Any, levels: int = LEVELS) -> Any:
    """Converts a typed value and all that it contains. It leaves unsupported parts unchanged.

    Sets become lists, and keys such as integers and UUIDs become strings: the annotation of their
    field restores them.
    """
    kind: Any = type(value)
    if kind in _PLAIN:
        return value
    if levels == 0:
        raise TooDeep
    levels -= 1
    if kind is list:
        return [item if type(item) in _PLAIN else plain(item, levels) for item in value]
    if kind is dict and _TEXT.issuperset(map(type, value)):
        return {k: v if type(v) in _PLAIN else plain(v, levels) for k, v in value.items()}
    if (names := _field_names(kind)) is not None:
        return {n: v if type(v := getattr(value, n)) in _PLAIN else plain(v, levels) for n in names}
    return _plain_of_other(value, levels)


def _plain_of_other(value: Any, levels: int) -> Any:
    kind = type(value)
    if is_model(kind):
        return _dumped(value, levels)
    if isinstance(value, Enum):
        return plain(value.value, levels)
    if hasattr(kind, "_starling_plain"):
        return plain(value._starling_plain(), levels)
    if isinstance(value, list | tuple | deque):
        return [plain(item, levels) for item in value]
    if isinstance(value, Mapping):
        found = {_key_of(key): plain(item, levels) for key, item in value.items()}
        return found if len(found) == len(value) else value  # such as 1 beside "1"
    if isinstance(value, Set):
        return _in_order([plain(item, levels) for item in value])
    if is_array(value):
        return plain(value.tolist(), levels)
    return _text_of(value)


def _dumped(model: Any, levels: int) -> Any:
    kind: Any = type(model)
    if problem := _problem_of(kind):
        raise TypeError(f"cannot send {kind.__name__}, because {problem}, or send a dict")
    adapter = adapter_of(kind)
    dump = functools.partial(adapter.dump_python, by_alias=True, round_trip=True)
    with suppress(ValueError):  # pydantic has no JSON for bytes that are not UTF-8
        sent = dump(model, mode="json")
        if _is_whole(sent, model, adapter):
            return with_sorted_sets(model, sent) if _sorts_sets.get(step_ids.is_inside()) else sent
    try:
        fields = dump(model)
    except ValueError as error:
        raise TypeError(f"pydantic cannot serialize {type(model).__name__}: {error}") from error
    return plain(fields, levels)


@functools.lru_cache(maxsize=1024)
def _problem_of(kind: Any) -> str:
    return next(lost_fields(adapter_of(kind).core_schema, {}, kind.__name__), "")


def _is_whole(sent: Any, model: Any, adapter: Any) -> bool:
    """In a field of type Any, pydantic's JSON has a string for bytes and null for an infinity."""
    dump = functools.partial(adapter.dump_python, round_trip=True, warnings=False)
    try:
        count = _count_non_json(dump(model))
    except TypeError:  # a set of models has only a JSON form
        return True
    return not count or count == _count_non_json(dump(adapter.validate_json(json.dumps(sent))))


def _count_non_json(value: Any) -> int:
    if isinstance(value, dict):
        return sum(map(_count_non_json, value.values()))
    if isinstance(value, list | tuple | deque | set | frozenset):
        return sum(map(_count_non_json, value))
    if isinstance(value, float):
        return not math.isfinite(value)
    return isinstance(value, bytes | bytearray)


@contextmanager
def sorting_sets(is_on: bool) -> Iterator[None]:
    """Says whether to sort the sets in pydantic models. By default they are sorted inside steps."""
    token = _sorts_sets.set(is_on)
    try:
        yield
    finally:
        _sorts_sets.reset(token)


def with_sorted_sets(value: Any, sent: Any) -> Any:
    """Sorts the lists that stand for sets in `sent`, which is the value as pydantic dumped it."""
    kind = type(value)
    if getattr(kind, "__pydantic_root_model__", False):
        return with_sorted_sets(value.root, sent)
    if type(sent) is list and isinstance(value, list | tuple | deque | Set):
        items = list(map(with_sorted_sets, value, sent)) if len(value) == len(sent) else sent
        return _in_order(items) if isinstance(value, Set) else items
    if type(sent) is not dict:
        return sent
    if isinstance(value, Mapping):
        parts = dict(zip(sent, value.values(), strict=True)) if len(value) == len(sent) else {}
    else:
        fields = getattr(kind, "__pydantic_fields__", None) or getattr(kind, "model_fields", {})
        names = {each.serialization_alias: name for name, each in fields.items()}
        parts = {key: getattr(value, names.get(key) or key, None) for key in sent}
    return {key: with_sorted_sets(parts.get(key), item) for key, item in sent.items()}


def _in_order(items: list[Any]) -> list[Any]:
    """Equal sets must give equal values, or a repetition with the same id would be refused."""
    try:
        return sorted(items)
    except TypeError:
        return sorted(items, key=repr)


def _key_of(key: Any) -> Any:
    text = plain(key)
    return str(text) if type(text) is int else text if isinstance(text, str) else key


def _text_of(value: Any) -> Any:
    match value:
        case datetime() | time():
            offset = value.utcoffset()
            if offset and offset % timedelta(minutes=1) and isinstance(value, datetime):
                value = value.astimezone(UTC)  # RFC 3339 has no seconds in an offset
            text = value.isoformat()
            return text.removesuffix("+00:00") + "Z" if text.endswith("+00:00") else text
        case date():
            return value.isoformat()
        case timedelta():
            return _duration_of(value)
        case UUID() | Decimal() | PurePath():
            return str(value)
    return value


def _duration_of(value: timedelta) -> str:
    """An ISO 8601 duration, such as P2DT1.5S."""
    sign, value = "-" if value < timedelta() else "", abs(value)
    days = f"{value.days}D" if value.days else ""
    seconds = f"{value.seconds}.{value.microseconds:06}".rstrip("0").rstrip(".")
    return f"{sign}P{days}T{seconds}S"
