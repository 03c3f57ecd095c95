"""A Python value as JSON from which a later run makes an equal one, with the same classes.

Only data is stored: collections, dataclasses, Pydantic models, enums and the values of the standard
library. Their classes must be loaded, and nothing is unpickled.
"""

from __future__ import annotations

import dataclasses
import math
from base64 import b64decode, b64encode
from collections import Counter, OrderedDict
from collections.abc import Iterator
from datetime import date, datetime, time, timedelta
from enum import Enum
from types import SimpleNamespace
from typing import Any
from zoneinfo import ZoneInfo

from pydantic import BaseModel

from ..steps.late_classes import class_name
from ..steps.stored_errors import _loaded

_COLLECTIONS = {each.__name__: each for each in (list, tuple, set, frozenset)}
_MAPPINGS = {each.__name__: each for each in (dict, OrderedDict, Counter)}
_MADE_FROM_TEXT = "decimal", "fractions", "uuid", "pathlib", "ipaddress", "pydantic.networks"


class Unstorable(TypeError):
    """A value cannot be stored, or its class has changed or is gone."""


def packed(value: Any, most: float = math.inf) -> Any:
    """A scalar, or a list that begins with a tag. `most` limits the number of values in it."""

    def pack(value: Any) -> Any:
        nonlocal most
        kind, most = type(value), most - 1
        if most < 0:
            raise Unstorable("the value is too large")
        if kind in (str, int, float, bool, type(None)):
            return value
        if kind in _MAPPINGS.values():
            return [kind.__name__, [[pack(key), pack(item)] for key, item in value.items()]]
        if kind in _COLLECTIONS.values():
            items = list(map(pack, value))
            return [kind.__name__, items if kind in (list, tuple) else sorted(items, key=repr)]
        return [tag := _tag_of(kind), class_name(kind), pack(_state_of(tag, value))]

    try:
        return pack(value)
    except RecursionError:
        raise Unstorable("the value contains itself") from None


def unpacked(stored: Any) -> Any:
    match stored:
        case [tag, items] if tag in _MAPPINGS:
            return _MAPPINGS[tag]({unpacked(key): unpacked(item) for key, item in items})
        case [tag, items]:
            return _COLLECTIONS[tag](map(unpacked, items))
        case [tag, name, state]:
            state = unpacked(state)
            try:
                return _made(tag, _loaded(name, BaseModel if tag == "model" else object)[0], state)
            except Exception as error:
                raise Unstorable(f"the class {name} has changed, or is not loaded") from error
    return stored


def attributes_of(value: Any) -> dict[str, Any]:
    """Those in its __dict__, and the fields of a dataclass with slots."""
    fields = dataclasses.fields(value) if dataclasses.is_dataclass(value) else ()
    slots = {x.name: getattr(value, x.name) for x in fields if hasattr(value, x.name)}
    return slots | dict(getattr(value, "__dict__", ()))


def _tag_of(kind: type) -> str:
    if issubclass(kind, Enum) or kind.__module__.partition("._")[0] in _MADE_FROM_TEXT:
        return "value"
    if issubclass(kind, BaseModel):
        return "model"
    if dataclasses.is_dataclass(kind) or kind is SimpleNamespace:
        return "object"
    if kind is timedelta or (issubclass(kind, tuple) and hasattr(kind, "_fields")):
        return "arguments"
    if kind in (date, datetime, time):
        return "time"
    if kind in (bytes, bytearray):
        return "bytes"
    raise Unstorable(f"a {kind.__name__} is not data")


def _state_of(tag: str, value: Any) -> Any:
    if tag == "model":
        hidden = value.__pydantic_extra__, value.__pydantic_private__
        return vars(value), value.model_fields_set, *hidden
    if tag == "object":
        return attributes_of(value)
    if tag == "time":
        return value.isoformat(), getattr(getattr(value, "tzinfo", None), "key", None)
    if tag == "bytes":
        return b64encode(value).decode()
    if isinstance(value, timedelta):
        return value.days, value.seconds, value.microseconds
    if tag == "arguments":
        return tuple(value)
    return value.value if isinstance(value, Enum) else str(value)


def _made(tag: str, kind: Any, state: Any) -> Any:
    if tag != _tag_of(kind):  # a record must not be able to call any class
        raise Unstorable(f"a {kind.__name__} is not stored in this form")
    if tag == "model":
        fields, given, extra, private = state
        if any(x.is_required() and name not in fields for name, x in kind.model_fields.items()):
            raise KeyError("a new field has no default")
        made = kind.model_construct(_fields_set=given, **fields)
        vars(made).update(fields)
        if extra:
            object.__setattr__(made, "__pydantic_extra__", extra)
        if private and made.__pydantic_private__ is not None:
            made.__pydantic_private__.update(private)
        return made
    if tag == "object":
        made = kind.__new__(kind)
        for name, value in (*state.items(), *_new_fields(kind, state)):
            object.__setattr__(made, name, value)
        return made
    if tag == "time":
        made = kind.fromisoformat(state[0])
        return made.astimezone(ZoneInfo(state[1])) if state[1] and kind is datetime else made
    if tag == "bytes":
        return kind(b64decode(state))
    return kind(*state) if tag == "arguments" else kind(state)


def _new_fields(kind: Any, state: dict[str, Any]) -> Iterator[tuple[str, Any]]:
    """A deploy may have added fields. One without a default raises TypeError."""
    for each in dataclasses.fields(kind) if kind is not SimpleNamespace else ():
        if each.init and each.name not in state:
            factory: Any = each.default_factory
            yield each.name, factory() if each.default is dataclasses.MISSING else each.default
