"""An exception as a stored value, from which a later run makes an equal one.

The copy has the class, text, arguments and storable attributes of the original, two levels deep.
The copy of an attached object borrows the methods and properties of its class.
Only loaded classes are used: nothing is imported or unpickled. Neither direction raises.
"""

from __future__ import annotations

import functools
import inspect
import re
import sys
from collections.abc import Iterator, Mapping
from contextlib import suppress
from types import FunctionType, MemberDescriptorType, SimpleNamespace
from typing import Any

from .decoding import decoded, shape_of
from .encoding import is_typed
from .errors import Error, timeout_of
from .records import Document
from .runs import reason_of
from .sorted_sets import SortedFrozenSet, SortedSet
from .values import from_json, to_json

TEXT_BYTES = 4096
PARTS_BYTES = 11 * 1024  # with the text, this stays below the 16 KiB of a choice
LEVELS = 2

_PLAIN = (str, int, float, bool, bytes, type(None))
_COLLECTIONS = {each.__name__: each for each in (list, tuple, set, frozenset)}
_CREDENTIAL = re.compile(r"authoriz|cookie|secret|(key|token)$", re.IGNORECASE).search


class _Headers(Mapping[str, str]):
    """The headers of an HTTP response, whose names ignore case."""

    def __init__(self, items: dict[str, str]) -> None:
        self._items = items

    def __getitem__(self, name: str) -> str:
        return self._items[name.lower()]

    def __iter__(self) -> Iterator[str]:
        return iter(self._items)

    def __len__(self) -> int:
        return len(self._items)


def stored_error(error: BaseException) -> Document:
    """The parts are JSON text, because a stored value has at most 15 levels."""
    stored = {"type": reason_of(type(error).__name__), "message": reason_of(error, TEXT_BYTES)}
    with suppress(Exception):
        if len(parts := to_json(_parts_of(error, LEVELS, PARTS_BYTES))) <= PARTS_BYTES:
            stored["python"] = parts.decode()
    return stored


def replayed_error(stored: Any) -> Exception:
    said = stored if isinstance(stored, dict) else {}
    text = str(said.get("message", ""))
    with suppress(Exception):
        return _error_from(from_json(said["python"].encode()), text)
    return Exception(text)  # a worker in another language has recorded it


# ---- storing


def _parts_of(error: Any, levels: int, room: int) -> Document:
    parts: Document = {"classes": _lineage(type(error))}
    if isinstance(error, BaseExceptionGroup):
        # A large group keeps one member of each class, so that `except*` still matches.
        members = error.exceptions
        if len(members) > 8:
            members = (*{type(each): each for each in members}.values(),)[:8]
        share = room // (len(members) + 1) - 300
        parts["members"] = [[_parts_of(each, levels, share), reason_of(each)] for each in members]
        parts["title"] = reason_of(error.message)
    attributes = _attributes_of(error)
    if "members" not in parts:
        attributes["args"] = error.args
    if error.__cause__ is not None:
        attributes["__cause__"] = error.__cause__
    if hasattr(type(error), "from_exception_data"):  # pydantic's ValidationError
        parts["title"] = error.title
        attributes["errors"] = [(x["type"], x["msg"], x["loc"]) for x in error.errors()[:20]]
    return parts | {"attributes": _fitting(attributes, levels, room - len(to_json(parts)) - 32)}


def _attributes_of(thing: object) -> dict[str, Any]:
    found = dict(getattr(thing, "__dict__", ()))
    for kind in type(thing).__mro__:
        for name, member in vars(kind).items():
            if isinstance(member, MemberDescriptorType) and not name.startswith("__"):
                value = getattr(thing, name, None)
                if value is not None or kind.__module__ != "builtins":  # None would be in its text
                    found[name] = value
    return found


def _fitting(attributes: dict[str, Any], levels: int, room: int) -> Document:
    """The attributes that can be stored. If there is not room for all, the smallest ones."""
    sized = []
    for name, value in attributes.items():
        with suppress(Exception):
            if name in ("headers", "hdrs") and hasattr(value, "items"):
                kept = {key.lower(): each for key, each in value.items() if not _CREDENTIAL(key)}
                packed = ["headers", kept]
            else:
                packed = _packed(value, levels, room // 2)
            sized.append((len(to_json({name: packed})), name, packed))
    return {name: packed for size, name, packed in sorted(sized) if (room := room - size) >= 0}


def _packed(value: Any, levels: int, room: int) -> Any:
    """A plain value, or a list that begins with a tag. Raises if the value cannot be stored."""
    kind = type(value)
    if kind in (str, bytes) and len(value) > PARTS_BYTES:
        raise ValueError("too large")
    if kind in _PLAIN:
        return value
    if kind in (SortedSet, SortedFrozenSet):
        kind = kind.__mro__[1]
    if kind is dict or kind in _COLLECTIONS.values():
        if len(value) > room:
            raise ValueError("too large")
        items = value.items() if kind is dict else value
        return [kind.__name__, [_packed(each, levels, room * 3 // 4) for each in items]]
    if is_typed(value) and not isinstance(value, BaseException):
        with suppress(Exception):
            if decoded(shape_of(kind), plain := from_json(to_json(value)), "", "") == value:
                return ["typed", _name_of(kind), plain]
    if levels <= 1 or callable(value):
        raise TypeError("not storable")
    if isinstance(value, Exception):
        return ["error", _parts_of(value, levels - 1, room), reason_of(value)]
    fitting = _fitting(_kept_attributes(value), levels - 1, room)
    return ["object" if value else "false", fitting, _name_of(kind)]


def _kept_attributes(attached: object) -> dict[str, Any]:
    attributes, title = _attributes_of(attached), type(attached).__name__.lower()
    kept = {name: each for name, each in attributes.items() if name[:1] != "_"}
    if "request" in title:  # any of its headers may be a credential
        kept.pop("headers", None)
    if not kept:  # an empty stand-in would silently compare as unequal
        raise TypeError("not storable")
    if "response" in title:  # its methods read the body from a private attribute
        private = [name for name in attributes if name[:1] == "_" and not _CREDENTIAL(name)]
        kept |= {name: attributes[name] for name in private if type(attributes[name]) in _PLAIN}
        if "_content" in kept:  # httpx decodes it again, and there may be room for only one
            kept.pop("_text", None)
    return kept


def _lineage(kind: type) -> list[str]:
    return [_name_of(each) for each in kind.__mro__ if each not in (object, BaseException)]


def _name_of(kind: type) -> str:
    return f"{kind.__module__}:{kind.__qualname__}"


# ---- replaying


@functools.lru_cache(maxsize=64)
def _imitation(kind: type, is_true: bool) -> type:
    """Replaces a class whose own instances would run a finalizer on their incomplete state."""

    def borrow(copy: object, name: str) -> Any:
        member = inspect.getattr_static(kind, name)
        if isinstance(member, FunctionType | property | classmethod | staticmethod):
            return member.__get__(copy, kind)
        if isinstance(member, functools.cached_property):
            return member.func(copy)
        if hasattr(type(member), "__get__"):  # a slot that was not stored
            raise AttributeError(name)
        return member

    names = {"__module__": kind.__module__, "__qualname__": kind.__qualname__, "__class__": kind}
    members = {"__getattr__": borrow, "__bool__": lambda _: is_true, "_replayed": ""}
    return type(kind.__name__, (SimpleNamespace,), names | members)


def _error_from(parts: Document, text: str) -> Exception:
    attributes = {"args": (text,)} | _unpacked_all(parts["attributes"])
    for name in parts["classes"]:
        kinds = _loaded(name, Exception)
        with suppress(Exception):  # then the next base class takes its place
            kind = kinds[0]
            if issubclass(kind, Error):  # a subclass would replace it in the table of errors
                kind = next(each for each in kinds if _name_of(each.__mro__[1]) != name)
                if "builtins:TimeoutError" in parts["classes"] and TimeoutError not in kind.__mro__:
                    kind = type(timeout_of(kind))
                return _instance(kind, parts, attributes)
            error = _instance(kind, parts, attributes)
            if len(kinds) > 1 or text not in (reason_of(error, TEXT_BYTES), reason_of(error)):
                with suppress(Exception):
                    error = _instance(_stand_in(*kinds), parts, attributes | {"_replayed": text})
            return error
    return Exception(text)


def _instance(kind: Any, parts: Document, attributes: dict[str, Any]) -> Exception:
    """This avoids the class's own constructor, whose parameters are unknown."""
    error: Exception
    if issubclass(kind, BaseExceptionGroup):
        members = [_error_from(*each) for each in parts["members"]]
        error = ExceptionGroup.__new__(kind, parts["title"], members)
        attributes = attributes | {"args": (parts["title"], members)}
    elif hasattr(kind, "from_exception_data"):
        attributes, custom = dict(attributes), sys.modules["pydantic_core"].PydanticCustomError
        faults = attributes.pop("errors", ())
        lines = [{"type": custom(*each[:2]), "loc": each[2], "input": None} for each in faults]
        error = kind.from_exception_data(parts["title"], lines)
    else:
        native = kind
        while isinstance(vars(native).get("__new__"), staticmethod | None):
            native = native.__base__
        error = native.__new__(kind)
    for name, value in attributes.items():
        with suppress(Exception):
            BaseException.__setattr__(error, name, value)
    return error


@functools.lru_cache(maxsize=64)
def _stand_in(*kinds: type) -> type:
    """A subclass with the stored text. A function can define several classes of one name."""
    members = {"__module__": kinds[0].__module__, "__qualname__": kinds[0].__qualname__}
    text = {"_replayed": "", "__str__": lambda error: error._replayed}
    return type(kinds[0].__name__, kinds, members | text)


def _loaded(name: str, base: type) -> list[Any]:
    """The loaded subclasses of `base` that have this name, newest first."""
    module, _, path = name.partition(":")
    found: Any = sys.modules.get(module)
    for part in path.split("."):
        found = getattr(found, "__dict__", {}).get(part)
    if isinstance(found, type):
        return [found] if issubclass(found, base) else []
    named = [each for each in _subclasses(base) if each.__qualname__ == path]
    kinds = [x for x in reversed(named) if x.__module__ == module and "_replayed" not in vars(x)]
    return list(dict.fromkeys(kinds))[:256]  # a node runs at most so many tasks


def _subclasses(base: type) -> Iterator[type]:
    for each in type.__subclasses__(base):
        yield each
        yield from _subclasses(each)


def _unpacked_all(attributes: Document) -> dict[str, Any]:
    values = {}
    for name, packed in attributes.items():
        with suppress(Exception):
            values[name] = _unpacked(packed)
    return values


def _unpacked(packed: Any) -> Any:
    match packed:
        case ["dict", items]:
            return dict(map(_unpacked, items))
        case ["headers", items]:
            return _Headers(items)
        case ["object" | "false" as tag, attributes, *names]:
            kinds = [kind for name in names for kind in _loaded(name, object)] or [SimpleNamespace]
            return _imitation(kinds[0], tag == "object")(**_unpacked_all(attributes))
        case ["error", parts, text]:
            return _error_from(parts, text)
        case ["typed", name, plain]:
            return decoded(shape_of(_loaded(name, object)[0]), plain, "", "")
        case [tag, items]:
            return _COLLECTIONS[tag](map(_unpacked, items))
    return packed
