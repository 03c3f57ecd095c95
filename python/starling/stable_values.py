"""Decodes a stored value into the same typed value in every run of a task.

Decoding alone does not achieve that. The order of a set differs between processes, and a missing
field may get a random or current default. So sets are sorted, and such defaults are recorded.
"""

from __future__ import annotations

import copy
import dataclasses
import functools
import operator
from collections import deque
from collections.abc import Iterable, Iterator
from contextlib import suppress
from typing import Any, NamedTuple, TypeAlias

from .encoding import is_model, plain
from .records import Document
from .shapes import Memo, Mismatch, Shape
from .sorted_sets import SortedFrozenSet, SortedSet
from .stored import as_stored
from .values import from_json, to_json

PART_BYTES = 15 * 1024  # the value of a choice has at most 16 KiB

_Path: TypeAlias = tuple[str | int, ...]
Defaults: TypeAlias = list[list[Any]]  # pairs of a path in the stored value, and what is put there


class Stable(Shape):
    """Wraps a shape for one call. It applies the `earlier` defaults, and collects `new` ones."""

    def __init__(self, shape: Shape, earlier: Defaults) -> None:
        self.new: Defaults = []
        self._shape, self._earlier = shape, earlier

    def whole(self, value: Any) -> Any:
        return self._shape.whole(value)

    def decode(self, value: Any, memo: Memo) -> Any:
        if self._earlier:
            with suppress(Mismatch):  # a deploy may have changed or removed one of the fields
                return self._decode(_completed(value, self._earlier))
        return self._decode(value)

    def _decode(self, value: Any) -> Any:
        made: dict[_Path, Any] = {}
        typed = _settled(self._shape.decode(value, {}), value, (), made)
        self.new = self._recordable(value, made) if made else []
        if not self.new:
            return typed
        value = _completed(value, self.new)  # exactly as a later run decodes it
        return _settled(self._shape.decode(value, {}), value, (), {})

    def _recordable(self, value: Any, made: dict[_Path, Any]) -> Defaults:
        """Omits the defaults that a later run would not get back, such as a masked secret."""
        defaults: Defaults = []
        for path, default in made.items():
            with suppress(Exception):
                defaults.append([list(path), as_stored(plain(default))])
        again: dict[_Path, Any] = {}
        with suppress(Mismatch):
            _settled(self._shape.decode(_completed(value, defaults), {}), value, (), again)
        kept = {path for path in again if _is_equal(again[path], made.get(path))}
        return [each for each in defaults if tuple(each[0]) in kept]


def parts_of(defaults: Defaults) -> Iterator[Document]:
    """The values of the choices that record the defaults."""
    text = to_json(defaults)
    for start in range(0, len(text), PART_BYTES):
        yield {"defaults": text[start : start + PART_BYTES], "start": start, "bytes": len(text)}


def defaults_in(parts: Iterable[Document]) -> Defaults:
    """Skips the parts of a run that crashed before it had stored all of them."""
    defaults, text = [], b""
    for part in parts:
        text = text[: part["start"]] + part["defaults"]
        if len(text) == part["bytes"]:
            defaults += from_json(text)
    return defaults


def _completed(value: Any, defaults: Defaults) -> Any:
    holder = [copy.deepcopy(value)]
    for path, default in defaults:
        keys = [0, *path]
        with suppress(LookupError, TypeError):
            functools.reduce(operator.getitem, keys[:-1], holder)[keys[-1]] = as_stored(default)
    return holder[0]


class _Field(NamedTuple):
    name: str
    keys: tuple[Any, ...]  # under which a stored map may have it
    is_optional: bool
    constant: Any  # its default, unless a function computes that


@functools.lru_cache(maxsize=1024)
def _fields_of(kind: Any) -> list[_Field]:
    fields = []
    if is_model(kind):
        described = getattr(kind, "__pydantic_fields__", None) or getattr(kind, "model_fields", {})
        for name, each in described.items():
            alias = each.validation_alias or each.alias or name
            keys = [getattr(x, "path", [x])[0] for x in getattr(alias, "choices", [alias])]
            fields.append(_Field(name, (*keys, name), not each.is_required(), each.default))
    elif dataclasses.is_dataclass(kind):
        fields = [_Field(x.name, (x.name,), True, x.default) for x in dataclasses.fields(kind)]
    return fields


def _settled(typed: Any, value: Any, path: _Path, made: dict[_Path, Any]) -> Any:
    """Sorts the sets in `typed`, the decoded form of `value`, and adds its defaults to `made`."""
    kind = type(typed)
    if kind is set or kind is frozenset:
        items = [_settled(item, plain(item), (), {}) for item in typed]
        has_records = type(value) is list and any(type(item) is dict for item in value)
        if has_records and plain(typed) != value:  # a member has no position for a path
            made[path] = typed
        return SortedSet(items) if kind is set else SortedFrozenSet(items)
    if typed is value or type(value) not in (list, dict):
        return typed
    if getattr(kind, "__pydantic_root_model__", False):
        object.__setattr__(typed, "root", _settled(typed.root, value, path, made))
    elif isinstance(typed, list | tuple | deque) and type(value) is list:
        return _settled_items(typed, value, path, made)
    elif isinstance(typed, dict) and type(value) is dict:
        for name, key in zip(list(typed), value, strict=False):
            key = name if type(name) is str else key  # only other keys were converted
            typed[name] = _settled(typed[name], value.get(key), (*path, key), made)
    elif type(value) is dict:
        _settle_fields(typed, value, path, made)
    return typed


def _settled_items(typed: Any, value: list[Any], path: _Path, made: dict[_Path, Any]) -> Any:
    items = list(typed)
    for index, (item, stored) in enumerate(zip(typed, value, strict=False)):
        if type(stored) in (list, dict):
            items[index] = _settled(item, stored, (*path, index), made)
    if all(new is old for new, old in zip(items, typed, strict=True)):
        return typed
    return getattr(typed, "_make", type(typed))(items)


def _settle_fields(record: Any, value: Document, path: _Path, made: dict[_Path, Any]) -> None:
    for name, keys, is_optional, constant in _fields_of(record.__class__):
        part = getattr(record, name, None)
        key = next((key for key in keys if key in value), keys[0])
        is_empty = part is None or (isinstance(part, list | dict | set) and not part)
        if is_optional and not (key in value or is_empty or _is_equal(part, constant)):
            made[*path, key] = part
        if (settled := _settled(part, value.get(key), (*path, key), made)) is not part:
            object.__setattr__(record, name, settled)  # the class may be frozen


def _is_equal(one: Any, other: Any) -> bool:
    with suppress(Exception):  # an array has no truth value
        return bool(one == other)
    return False
