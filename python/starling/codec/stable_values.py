"""Decodes a stored value into the same typed value in every run of a task.

Decoding alone does not achieve that. The order of a set differs between processes, and a missing
field may get a random or current default. So sets are sorted, and such defaults are recorded.
A default that may be a credential is never recorded, so a random one causes a warning.
"""

from __future__ import annotations

import copy
import dataclasses
import functools
import logging
import operator
from collections import deque
from collections.abc import Iterable, Iterator
from contextlib import suppress
from datetime import date, time, timedelta
from numbers import Number
from typing import Any, NamedTuple, TypeAlias
from uuid import UUID

from ..named_errors import ValueUnavailable
from ..records import Document
from ..sorted_sets import SortedFrozenSet, SortedSet
from .decoding import shape_of
from .encoding import is_model, plain
from .shapes import Memo, Mismatch, Shape
from .stored import as_stored
from .values import from_json, to_json

PART_BYTES = 15 * 1024  # the value of a choice has at most 16 KiB
ATTRIBUTE = "starling/attribute"  # in a path, before a name that decoding cannot set
LEVELS_COMPARED = 8  # a default may refer to itself

_NO_SECRETS = (date, time, timedelta, float, UUID)  # the private attributes that are recorded

_Path: TypeAlias = tuple[str | int, ...]
Defaults: TypeAlias = list[list[Any]]  # pairs of a path in the stored value, and what is put there


class _Default(NamedTuple):
    value: Any
    record: Any = None  # that has it as the attribute `name`
    name: str = ""


_Made: TypeAlias = dict[_Path, _Default]


class Stable(Shape):
    """Wraps a shape for one call. It applies the `earlier` defaults, and collects `new` ones."""

    def __init__(self, shape: Shape, earlier: Defaults) -> None:
        self.new: Defaults = []
        self._shape, self._earlier = shape, earlier

    def apply(self, earlier: Defaults) -> None:
        """The call turns out to have other recorded defaults. It has decoded nothing yet."""
        self._earlier = earlier

    def whole(self, value: Any) -> Any:
        return self._shape.whole(value)

    def decode(self, value: Any, memo: Memo) -> Any:
        if self._earlier:
            with suppress(Mismatch):  # a deploy may have changed or removed one of the fields
                return self._decode(_completed(value, self._earlier))
        return self._decode(value)

    def _decode(self, value: Any) -> Any:
        typed, made = self._with_defaults(value)
        self.new = self._recordable(value, made) if made else []
        if self.new:
            value = _completed(value, self.new)  # exactly as a later run decodes it
            typed, made = self._with_defaults(value)
        if left := [path for path in made if not self._restore(path, made[path])]:
            again = self._with_defaults(value)[1]
            for path in left:
                is_random = path in again and _differ(made[path].value, again[path].value)
                self._record_attribute(path, made[path], is_random)
        return typed

    @functools.cached_property
    def _earlier_by_path(self) -> dict[_Path, Any]:
        return {tuple(path): default for path, default in self._earlier}

    def _with_defaults(self, value: Any) -> tuple[Any, _Made]:
        made: _Made = {}
        return _settled(self._shape.decode(value, {}), value, (), made), made

    def _recordable(self, value: Any, made: _Made) -> Defaults:
        """Omits the defaults that decoding would not give back, such as a masked secret."""
        defaults: Defaults = []
        for path, default in made.items():
            if not _is_private(default):
                with suppress(Exception):
                    defaults.append([list(path), as_stored(plain(default.value))])
        if not defaults:
            return []
        again: _Made = {}
        with suppress(Mismatch):
            typed = self._shape.decode(_completed(value, defaults), {})
            _settled(typed, value, (), again)
        kept = {x for x in again.keys() & made.keys() if _is_copy(again[x].value, made[x].value)}
        return [each for each in defaults if tuple(each[0]) in kept]

    def _restore(self, path: _Path, default: _Default) -> bool:
        """Returns whether an earlier run has recorded this attribute, and it still fits."""
        value, record, name = default
        with suppress(Exception):
            stored = self._earlier_by_path[*path[:-1], ATTRIBUTE, name]
            _set(record, name, _settled(shape_of(type(value)).decode(stored, {}), stored, (), {}))
            return True
        return False

    def _record_attribute(self, path: _Path, default: _Default, is_random: bool) -> None:
        """For a default that decoding cannot set. A constant one may be a key, and is left out."""
        value, record, name = default
        is_wanted = isinstance(value, _NO_SECRETS) or (is_random and not _is_private(default))
        if is_wanted and record is not None:
            with suppress(Exception):
                stored = as_stored(plain(value))
                if _is_equal(shape_of(type(value)).decode(stored, {}), value):
                    self.new.append([[*path[:-1], ATTRIBUTE, name], stored])
                    return
        if is_random:
            _warn_of_random(f"{type(record).__name__}.{name}" if name else "a set's member")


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
    for path, default in defaults:  # a path with ATTRIBUTE leads nowhere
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


def _settled(typed: Any, value: Any, path: _Path, made: _Made) -> Any:
    """Sorts the sets in `typed`, the decoded form of `value`, and adds its defaults to `made`."""
    kind = type(typed)
    if kind is set or kind is frozenset:
        items = [_settled(item, plain(item), (), {}) for item in typed]
        has_records = type(value) is list and any(type(item) is dict for item in value)
        if has_records and plain(typed) != value:  # a member has no position for a path
            made[path] = _Default(typed)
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


def _settled_items(typed: Any, value: list[Any], path: _Path, made: _Made) -> Any:
    items = list(typed)
    for index, (item, stored) in enumerate(zip(typed, value, strict=False)):
        if type(stored) in (list, dict):
            items[index] = _settled(item, stored, (*path, index), made)
    if all(new is old for new, old in zip(items, typed, strict=True)):
        return typed
    return getattr(typed, "_make", type(typed))(items)


def _settle_fields(record: Any, value: Document, path: _Path, made: _Made) -> None:
    for name, keys, is_optional, constant in _fields_of(record.__class__):
        try:
            part = getattr(record, name, None)
        except ValueUnavailable:  # a record that was listed without its value
            continue
        key = next((key for key in keys if key in value), keys[0])
        if is_optional and key not in value and _is_computed(part, constant):
            made[*path, key] = _Default(part, record, name)
        if (settled := _settled(part, value.get(key), (*path, key), made)) is not part:
            _set(record, name, settled)
    for name, part in _private_of(record).items():
        declared = record.__private_attributes__.get(name)
        if _is_computed(part, getattr(declared, "default", None)):
            made[*path, name] = _Default(part, record, name)


def _is_computed(part: Any, constant: Any) -> bool:
    is_empty = part is None or (isinstance(part, list | dict | set) and not part)
    return not (is_empty or _is_equal(part, constant))


def _private_of(record: Any) -> dict[str, Any]:
    return getattr(record, "__pydantic_private__", None) or {}


def _is_private(default: _Default) -> bool:
    return default.name in _private_of(default.record)


def _set(record: Any, name: str, value: Any) -> None:
    if name in (private := _private_of(record)):
        private[name] = value
    else:
        object.__setattr__(record, name, value)  # the class may be frozen


def _is_copy(one: Any, other: Any) -> bool:
    """Whether they are equal apart from private attributes, which are recorded separately."""
    with suppress(Exception):
        return _is_equal(one, other) or (
            type(one) is type(other)
            and plain(one) == plain(other)
            and not _differ(one, other, with_private=False)
        )
    return False


def _differ(one: Any, other: Any, with_private: bool = True, levels: int = LEVELS_COMPARED) -> bool:
    """Whether their data differs. Objects such as locks and clients are not data."""
    if is_model(type(one)) or dataclasses.is_dataclass(one):
        names = [each.name for each in _fields_of(one.__class__)]
        names += _private_of(one) if with_private else ()
        one, other = ([getattr(x, name, None) for name in names] for x in (one, other))
    elif isinstance(one, dict) and isinstance(other, dict):
        one, other = list(one.items()), list(other.items())
    if isinstance(one, list | tuple | deque) and isinstance(other, list | tuple | deque):
        pairs = zip(one, other, strict=False)
        return levels > 0 and any(_differ(*pair, with_private, levels - 1) for pair in pairs)
    is_data = isinstance(one, (str, bytes, Number, set, frozenset, *_NO_SECRETS))
    is_secret = hasattr(type(one), "get_secret_value")
    return (is_data or is_secret) and _is_equal(one, copy.copy(one)) and not _is_equal(one, other)


@functools.cache
def _warn_of_random(name: str) -> None:
    """Released programs may have such a field, so it is not refused."""
    logging.getLogger("starling").warning(
        "the default of %s differs in each run of the task, and it is not recorded, because it "
        "may be a secret or cannot be stored; give it a fixed default, make it an ordinary field, "
        "or compute it in the step that uses it",
        name,
    )


def _is_equal(one: Any, other: Any) -> bool:
    with suppress(Exception):  # an array has no truth value
        return bool(one == other)
    return False
