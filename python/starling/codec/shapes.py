"""Shapes: each decodes plain values into one Python type, and describes them as a JSON Schema.

Decoding accepts what other languages write for the type: 2 for a float, 2.0 for an integer, a
missing optional field, and unknown fields. It never converts between strings, numbers and booleans.
`decoding.py` builds the shape of an annotation.
"""

from __future__ import annotations

import json
import operator
import re
from collections.abc import Callable, Iterable
from contextlib import suppress
from dataclasses import dataclass, field, fields, is_dataclass
from functools import partial
from typing import Any, TypeAlias

from .encoding import plain
from .masked_secrets import MASK, guard_masked
from .models import json_schema_of

Schema: TypeAlias = dict[str, Any]
# Each union's result for each list or map during one decoding. Without it, the time for a recursive
# union would grow exponentially with the depth of the value.
Memo: TypeAlias = dict[tuple[int, int], Any]

_INTEGER = re.compile(r"-?\d{1,40}", re.ASCII).fullmatch


class Mismatch(Exception):
    """A value does not fit a shape. `path` leads to the part that is wrong."""

    def __init__(self, problem: str, path: tuple[str | int, ...] = ()) -> None:
        self.problem = problem
        self.path = path

    def under(self, step: str | int) -> Mismatch:
        return Mismatch(self.problem, (step, *self.path))


class Definitions:
    """The `$defs` of a schema that is being written."""

    def __init__(self) -> None:
        self.schemas: dict[str, Schema] = {}
        self._names: dict[Shape, str] = {}

    def reference(self, shape: Shape, title: str, write: Callable[[str], Schema]) -> Schema:
        """Refers to the definition of a shape. The first time, `write` gets its unique name."""
        if shape not in self._names:
            name = re.sub(r"\W", "_", title, flags=re.ASCII)
            while name in self.schemas:
                name += "_"
            self._names[shape], self.schemas[name] = name, {}
            self.schemas[name] = write(name)
        return {"$ref": f"#/$defs/{self._names[shape]}"}


class Shape:
    """The base class, which accepts any value."""

    expected = "any value"

    def decode(self, value: Any, memo: Memo) -> Any:
        """Returns the typed value, or raises Mismatch. It does not modify `value`."""
        return value

    def schema(self, definitions: Definitions) -> Schema:
        return {}

    def fit(self, value: Any) -> int:
        """A union tries the member with the highest number first."""
        return 0

    def whole(self, value: Any) -> Any:
        """The form in which a step records a result that this shape is to decode."""
        return value

    def knows(self, value: dict[str, Any]) -> bool | None:
        """For a class with fields, whether the map has one of them."""
        return None

    def mismatch(self, value: Any) -> Mismatch:
        got = "a map" if isinstance(value, dict) else "null" if value is None else repr(value)
        return Mismatch(
            f"expected {self.expected}, got {got if len(got) < 50 else got[:48] + '..'}"
        )


def _part(shape: Shape, value: Any, step: str | int, memo: Memo) -> Any:
    try:
        return shape.decode(value, memo)
    except Mismatch as mismatch:
        raise mismatch.under(step) from mismatch.__cause__


def _if_changed(value: Any, parts: Iterable[Any], wholes: list[Any] | dict[Any, Any]) -> Any:
    """For whole(): the container with the recorded parts, unless all of them are as they were."""
    new = wholes.values() if isinstance(wholes, dict) else wholes
    return value if all(map(operator.is_, parts, new)) else plain(wholes)


@dataclass(eq=False)
class Scalar(Shape):
    expected: str = field()
    accepted: tuple[type, ...]  # the first is the type in which this package sends it
    convert: Callable[[Any], Any]
    described: Schema

    def decode(self, value: Any, memo: Memo) -> Any:
        if type(value) in self.accepted:
            try:
                return self.convert(value)
            except (ValueError, ArithmeticError):
                pass
        raise self.mismatch(value)

    def schema(self, definitions: Definitions) -> Schema:
        return dict(self.described)

    def fit(self, value: Any) -> int:
        return 2 if type(value) is self.convert else int(type(value) is self.accepted[0])


@dataclass(eq=False)
class Own(Shape):
    """A result class of this package that decodes itself, given the shapes of its type arguments.

    One that is also a list is sent as a list, so only a step that names it keeps its attributes.
    """

    kind: Any
    arguments: list[Shape]

    def __post_init__(self) -> None:
        self.expected = f"a recorded {self.kind.__name__}"

    def decode(self, value: Any, memo: Memo) -> Any:
        typed = [partial(each.decode, memo=memo) for each in self.arguments]
        try:
            return self.kind._starling_decode(value, *typed)
        except (LookupError, TypeError, AttributeError):
            raise self.mismatch(value) from None

    def whole(self, value: Any) -> Any:
        is_list = isinstance(value, self.kind) and hasattr(value, "_starling_whole")
        return value._starling_whole() if is_list else value


class Choice(Shape):
    """A Literal or an enum. `other` decodes further values, such as combinations of flags."""

    def __init__(self, choices: Iterable[Any], other: Callable[[Any], Any] | None = None) -> None:
        self._pairs = [(plain(each), each) for each in choices]
        self._other = other
        self.is_open = False
        self.expected = "one of " + ", ".join(repr(each) for each, _ in self._pairs)
        if len(self.expected) > 100:
            self.expected = self.expected[:98] + ".."

    def decode(self, value: Any, memo: Memo) -> Any:
        for sent, choice in self._pairs:
            if sent == value and isinstance(sent, bool) == isinstance(value, bool):
                return choice
        if self._other is not None and not isinstance(value, bool):
            with suppress(ValueError, TypeError):
                return self._other(value)
        raise self.mismatch(value)

    def schema(self, definitions: Definitions) -> Schema:
        return {"type": "integer"} if self.is_open else {"enum": [each for each, _ in self._pairs]}

    def fit(self, value: Any) -> int:
        return 1


@dataclass(eq=False)
class Items(Shape):
    """A list, a set, or a tuple of any length."""

    item: Shape
    build: Callable[[list[Any]], Any]
    expected = "a list"

    def decode(self, value: Any, memo: Memo) -> Any:
        if type(value) is not list:
            raise self.mismatch(value)
        items = [_part(self.item, each, index, memo) for index, each in enumerate(value)]
        try:
            return self.build(items)
        except TypeError as error:  # a set of maps
            raise Mismatch(str(error)) from None

    def whole(self, value: Any) -> Any:
        is_list = isinstance(value, list | tuple)
        return _if_changed(value, value, list(map(self.item.whole, value))) if is_list else value

    def schema(self, definitions: Definitions) -> Schema:
        return {"type": "array", "items": self.item.schema(definitions)}


class Row(Shape):
    """A tuple with a type for each position."""

    def __init__(self, items: list[Shape], build: Callable[[list[Any]], Any], least: int) -> None:
        self._items = items
        self._build = build
        self._least = least
        self.expected = f"a list of {len(items)} items"

    def decode(self, value: Any, memo: Memo) -> Any:
        if type(value) is not list or not self._least <= len(value) <= len(self._items):
            raise self.mismatch(value)
        return self._build([_part(self._items[i], each, i, memo) for i, each in enumerate(value)])

    def whole(self, value: Any) -> Any:
        if not isinstance(value, list | tuple) or len(value) > len(self._items):
            return value
        return _if_changed(value, value, [self._items[i].whole(x) for i, x in enumerate(value)])

    def schema(self, definitions: Definitions) -> Schema:
        items = [each.schema(definitions) for each in self._items]
        bounds = {"type": "array", "minItems": self._least, "maxItems": len(items)}
        return bounds | {"prefixItems": items} if items else bounds


@dataclass(eq=False)
class Map(Shape):
    key: Shape
    item: Shape
    build: Callable[[dict[Any, Any]], Any]
    expected = "a map"

    def decode(self, value: Any, memo: Memo) -> Any:
        if type(value) is not dict:
            raise self.mismatch(value)
        return self.build(
            {self._key(key): _part(self.item, each, key, memo) for key, each in value.items()}
        )

    def whole(self, value: Any) -> Any:
        if not isinstance(value, dict):
            return value
        return _if_changed(value, value.values(), {k: self.item.whole(x) for k, x in value.items()})

    def _key(self, key: str) -> Any:
        try:
            return self.key.decode(key, {})
        except Mismatch as mismatch:
            with suppress(Mismatch):
                if _INTEGER(key):
                    return self.key.decode(int(key), {})
            raise Mismatch(f"invalid key: {mismatch.problem}", (key,)) from None

    def schema(self, definitions: Definitions) -> Schema:
        return {"type": "object", "additionalProperties": self.item.schema(definitions)}


class OneOf(Shape):
    """A union. The member that fits best wins, and among equals the first."""

    def __init__(self, members: list[Shape]) -> None:
        self._members = members
        self.expected = " or ".join(dict.fromkeys(each.expected for each in members))

    def decode(self, value: Any, memo: Memo) -> Any:
        if not isinstance(value, list | dict):
            return self._first(value, memo)
        key = id(self), id(value)
        if key not in memo:
            try:
                memo[key] = self._first(value, memo)
            except Mismatch as mismatch:
                memo[key] = mismatch
        if isinstance(memo[key], Mismatch):
            raise memo[key]
        return memo[key]

    def whole(self, value: Any) -> Any:
        for member in self._members:
            value = member.whole(value)
        return value

    def _first(self, value: Any, memo: Memo) -> Any:
        telling: Mismatch | None = None  # of the best member that got past the value's type
        members = self._members
        if type(value) is dict and any(each.knows(value) for each in members):
            members = [each for each in members if each.knows(value) is not False]
        for member in sorted(members, key=lambda each: -each.fit(value)):
            try:
                return member.decode(value, memo)
            except Mismatch as mismatch:
                if telling is None and (mismatch.path or mismatch.__cause__):
                    telling = mismatch
        raise telling or self.mismatch(value)

    def schema(self, definitions: Definitions) -> Schema:
        return {"anyOf": [each.schema(definitions) for each in self._members]}


@dataclass(slots=True)
class Field:
    shape: Shape
    is_required: bool
    is_none_if_missing: bool = False


@dataclass(eq=False)
class Fields(Shape):
    """A dataclass or a TypedDict. `build` gets the decoded fields and the whole map."""

    title: str
    fields: dict[str, Field]
    build: Callable[[dict[str, Any], dict[str, Any]], Any]
    expected = "a map"

    def decode(self, value: Any, memo: Memo) -> Any:
        if type(value) is not dict:
            raise self.mismatch(value)
        found = {}
        for name, each in self.fields.items():
            if name in value:
                found[name] = _part(each.shape, value[name], name, memo)
            elif each.is_required:
                raise Mismatch(f"missing, but {self.title} requires it", (name,))
            elif each.is_none_if_missing:
                found[name] = None
        try:
            return self.build(found, value)
        except (ValueError, TypeError, AssertionError) as error:  # from __post_init__
            raise Mismatch(f"{self.title} refused it: {error}") from error

    def whole(self, value: Any) -> Any:
        parts = value
        if is_dataclass(type(value)) and hasattr(type(value), "_starling_plain"):
            parts = value._starling_plain()
        elif is_dataclass(type(value)):
            parts = {each.name: getattr(value, each.name) for each in fields(value)}
        if not isinstance(parts, dict):
            return value
        known = self.fields
        wholes = {k: known[k].shape.whole(x) if k in known else x for k, x in parts.items()}
        return _if_changed(value, parts.values(), wholes)

    def fit(self, value: Any) -> int:
        """Prefers the class that knows most of the fields, and then the one that lacks fewest."""
        if type(value) is not dict:
            return -1
        known = self.fields.keys() & value.keys()
        for name in known:
            if isinstance(tag := self.fields[name].shape, Choice):
                try:
                    tag.decode(value[name], {})
                except Mismatch:
                    return -1
        return _closeness(len(known), len(self.fields))

    def knows(self, value: dict[str, Any]) -> bool | None:
        return not self.fields.keys().isdisjoint(value)

    def schema(self, definitions: Definitions) -> Schema:
        def write(_: str) -> Schema:
            fields = self.fields.items()
            return {
                "title": self.title,
                "type": "object",
                "properties": {name: each.shape.schema(definitions) for name, each in fields},
                "required": [name for name, each in fields if each.is_required],
            }

        return definitions.reference(self, self.title, write)


def _closeness(known: int, fields: int) -> int:
    return 1000 * known - (fields - known)


@dataclass(eq=False)
class Model(Shape):
    """A type that pydantic validates."""

    title: str
    adapter: Any
    names: frozenset[str]  # of its fields, as they are sent
    keys: frozenset[str] | None = None  # all that it reads from a map, if they are known

    def __post_init__(self) -> None:
        self.expected = f"a valid {self.title}"

    def decode(self, value: Any, memo: Memo) -> Any:
        try:
            text = json.dumps(value, ensure_ascii=False).encode()
        except (TypeError, ValueError):  # it contains bytes or surrogates
            text = b""
        try:
            if text:  # a strict model accepts a string for a datetime only in JSON
                typed = self.adapter.validate_json(text)
            else:
                typed = self.adapter.validate_python(value, strict=False)
        except ValueError as error:
            first, *others = getattr(error, "errors", list)() or [{"msg": error, "loc": ()}]
            more = f" (and {len(others)} more)" if others else ""
            raise Mismatch(f"{first['msg']}{more}", tuple(first["loc"])) from error
        if not text or MASK in text:
            guard_masked(typed, self.title)
        return typed

    def fit(self, value: Any) -> int:
        if type(value) is not dict:
            return 0
        return _closeness(len(self.names & value.keys()), len(self.names))

    def knows(self, value: dict[str, Any]) -> bool | None:
        return None if self.keys is None else not self.keys.isdisjoint(value)

    def schema(self, definitions: Definitions) -> Schema:
        def write(name: str) -> Schema:
            schema = json_schema_of(self.adapter, ref_template=f"#/$defs/{name}.{{model}}")
            for inner, each in schema.pop("$defs", {}).items():
                definitions.schemas[f"{name}.{inner}"] = each
            return schema

        return definitions.reference(self, self.title, write)


class Later(Shape):
    """Stands for a shape that is still being built, inside a type that refers to itself."""

    expected = "a nested value"
    shape: Shape

    def __init__(self, title: str) -> None:
        self._title = title

    def decode(self, value: Any, memo: Memo) -> Any:
        return self.shape.decode(value, memo)

    def fit(self, value: Any) -> int:
        return self.shape.fit(value)

    def knows(self, value: dict[str, Any]) -> bool | None:
        return self.shape.knows(value)

    def schema(self, definitions: Definitions) -> Schema:
        if isinstance(self.shape, Fields):
            return self.shape.schema(definitions)
        return definitions.reference(self, self._title, lambda _: self.shape.schema(definitions))
