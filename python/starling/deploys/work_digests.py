"""Digests of what a call does. Only `python -m starling replay` reads those of steps.

Every step pays for one. So a digest reads a bounded part of the captured values, and calls none of
the application's methods, which could be slow or have effects.
"""

from __future__ import annotations

import datetime
import decimal
import functools
import hashlib
import itertools
import pathlib
import sys
import uuid
from contextlib import suppress
from enum import Enum
from types import BuiltinFunctionType, CodeType, FunctionType, MethodType, ModuleType
from typing import Any

from ..codec.encoding import sorting_sets
from ..codec.values import UNFIT, to_json
from ..records import Document
from ..steps.call_names import _CONTENTS, _attributes_read
from .fingerprints import _operations

VALUE_BYTES = 4096  # of the values that a step captures
ITEM_BYTES = 32  # the least that a value counts for, which bounds their number

_PYTHON = f"{sys.version_info[0]}{sys.version_info[1]}:"  # bytecode differs between versions
_PLAIN = {type(None), bool, float}
_PRINTED = {decimal.Decimal, uuid.UUID, datetime.datetime, datetime.date, datetime.timedelta}
_PRINTED |= {datetime.time, range, complex, type(pathlib.Path())}
_ASKED = {
    "human": ("question", ("question", "options", "details", "to", "default")),
    "vote": ("vote", ("question", "options", "data", "electors", "rule", "roles", "weight")),
    "reservation": ("reservation", ("limit", "amount", "unit")),
}


def digest_of_data(*parts: Any) -> str:
    """Empty if the data cannot be encoded, which the request then reports."""
    with suppress(*UNFIT), sorting_sets(True):
        return hashlib.sha256(to_json(parts)).hexdigest()[:16]
    return ""


def work_of_wait(kind: str, fields: Document) -> str:
    if kind == "subtask":  # as in its automatic name, which is all that an older task has
        return digest_of_data(fields["task"]["skill"], fields["task"]["payload"])
    if kind == "event":
        return digest_of_data(kind, sorted(map(str, fields["types"])), fields.get("subject"))
    if kind == "lock":
        return digest_of_data(kind, fields["key"])
    if kind not in _ASKED:
        return ""
    member, names = _ASKED[kind]
    said = [fields[member].get(name) for name in names]
    if kind == "vote":
        said[3] = sorted(map(str, said[3]))
        said += [fields[member].get(name) for name in ("margin", "min_confidence")]
        said += [(fields[member].get("human") or {}).get(name) for name in ("to", "default")]
    if kind == "reservation":
        said[1] = str(decimal.Decimal(said[1]).normalize())
    return digest_of_data(kind, *map(_unordered, said))


def _unordered(value: Any) -> Any:
    if isinstance(value, dict):
        return {key: _unordered(value[key]) for key in sorted(value, key=str)}
    return [_unordered(each) for each in value] if isinstance(value, list | tuple) else value


def asked_in(kind: str, fields: Document) -> Document | None:
    """The part of a wait that messages and answers quote."""
    if kind == "lock":
        return {"key": fields["key"]}
    if kind not in _ASKED:
        ms = fields.get("duration_ms", 1)
        return None if ms % 100 else {"ms": ms}  # an odd duration probably comes from a clock
    member, names = _ASKED[kind]
    quoted = names[:2] + ("to",) * bool(fields[member].get("to"))
    return {name: fields[member].get(name) for name in quoted}


def work_of_step(function: Any) -> str:
    """The digest of a function's code, and of the values that it has captured."""
    try:
        outline = _outline_of_function if type(function) is FunctionType else _outline
        text = ascii(outline(function, VALUE_BYTES))
    except RuntimeError:  # another thread has changed a collection meanwhile
        return ""
    return _PYTHON + hashlib.blake2b(text.encode(), digest_size=8).hexdigest()


@functools.lru_cache(maxsize=4096)
def digest_of_code(code: CodeType) -> str:
    """It depends neither on the function's name nor on its place in the file."""
    return hashlib.sha256(ascii(_operations(code)).encode()).hexdigest()[:16]


@functools.lru_cache(maxsize=4096)
def _plan_of(code: CodeType) -> tuple[str, list[tuple[str, ...]]]:
    """The digest, and the attributes that the code reads of each variable that it captures."""
    return digest_of_code(code), [_attributes_read(code, name) for name in code.co_freevars]


def _outline(value: Any, room: int) -> Any:
    """Plain data that stands for the value. The parts of a value share its `room` in bytes."""
    kind = type(value)
    if kind is str or kind is bytes:
        half = room // 2
        return value if len(value) <= room else (len(value), value[:half], value[-half:])
    if kind is int:
        return value if value.bit_length() < 256 else hash(value)
    if kind in _PLAIN:
        return value
    if kind in _PRINTED:
        return str(value)
    if room < 2 * ITEM_BYTES:
        return kind.__name__
    if kind is FunctionType:
        return _outline_of_function(value, room)
    if issubclass(kind, dict):
        count = min(dict.__len__(value), room // ITEM_BYTES // 2)
        items = itertools.islice(dict.items(value), count)
        return dict.__len__(value), _outlines([x for item in items for x in item], room)
    if kind is list or kind is tuple:
        half = room // ITEM_BYTES // 2
        ends = value if len(value) <= 2 * half else value[:half] + value[-half:]
        return len(value), _outlines(ends, room)
    if kind is set or kind is frozenset:  # the order differs between processes
        is_small = len(value) <= room // ITEM_BYTES
        return sorted(map(ascii, _outlines(value, room))) if is_small else len(value)
    return _outline_of_object(value, room - ITEM_BYTES)


def _outlines(values: Any, room: int) -> list[Any]:
    share = max((room - ITEM_BYTES) // (len(values) or 1), ITEM_BYTES)
    return [_outline(each, share) for each in values]


def _outline_of_function(function: FunctionType, room: int) -> Any:
    digest, reads = _plan_of(function.__code__)
    values = list(function.__defaults__ or ())
    if function.__kwdefaults__:
        values.append(function.__kwdefaults__)
    for index, cell in enumerate(function.__closure__ or ()):
        names = reads[index]
        try:
            value = cell.cell_contents
        except ValueError:  # the variable has no value yet
            continue
        if names and all(name in _attributes(value) for name in names):
            value = [_attributes(value)[name] for name in names]
        values.append(value)
    return digest, _outlines(values, room)


def _attributes(value: Any) -> Any:
    if not type(value).__dictoffset__:
        return {}
    try:
        return object.__getattribute__(value, "__dict__")
    except (AttributeError, TypeError):
        return {}


def _outline_of_object(value: Any, room: int) -> Any:
    """Records count by their fields. Clients and other objects have state, so only their class."""
    kind: Any = type(value)
    parts: Any = ()
    if kind is functools.partial:
        parts = value.func, value.args, value.keywords
    elif kind is MethodType:
        parts = value.__func__, value.__self__
    elif kind is BuiltinFunctionType or kind is ModuleType or issubclass(kind, type):
        return value.__name__
    elif issubclass(kind, Enum):
        return kind.__name__, value._name_
    elif issubclass(kind, tuple | list):
        parts = list(itertools.islice(value, room // ITEM_BYTES))
    elif issubclass(kind, str):
        return _outline(str.__str__(value), room)
    else:
        for name in _fields_of(kind)[: room // ITEM_BYTES]:
            with suppress(AttributeError):
                parts += (object.__getattribute__(value, name),)
    return kind.__name__, _outlines(parts, room)


@functools.lru_cache(maxsize=1024)
def _fields_of(kind: type) -> tuple[str, ...]:
    """Of this package's objects only the contents count, because ages and attempts vary."""
    fields = getattr(kind, "__dataclass_fields__", None) or getattr(kind, "__pydantic_fields__", {})
    is_ours = kind.__module__.startswith("starling.")
    return tuple(name for name in fields if name in _CONTENTS or not is_ours)
