"""An exception as a stored value, from which a later run makes an equal one.

The copy has the class, text, arguments and storable attributes of the original, two levels deep,
and its chain of causes.
The copy of an attached object borrows the methods and properties of its class.
Nothing that looks like a credential is stored, and of a request only its method and URL.
Only classes of loaded packages are used, and nothing is unpickled. Neither direction raises.
"""

from __future__ import annotations

import functools
import importlib
import inspect
import itertools
import os
import sys
from collections.abc import Iterator, Mapping
from contextlib import suppress
from types import FunctionType, MemberDescriptorType, SimpleNamespace
from typing import Any

from ..codec.decoding import decoded, shape_of
from ..codec.encoding import is_typed
from ..codec.values import from_json, to_json
from ..errors import Error, timeout_of
from ..layout import MOVED
from ..records import Document
from ..sorted_sets import SortedFrozenSet, SortedSet
from ..workers.runs import reason_of, without_secrets
from .credentials import holds_credential, is_credential, is_request, without_request_body
from .late_classes import adopt_later, class_name, watch_subclasses

TEXT_BYTES = 4096
PARTS_BYTES = 11 * 1024  # with the text, this stays below the 16 KiB of a choice
LEVELS = 2
CAUSE_BYTES_MIN = 512  # each cause has half the room of the one before, and the chain ends here

_PLAIN = (str, int, float, bool, bytes, type(None))
_COLLECTIONS = {each.__name__: each for each in (list, tuple, set, frozenset)}
_BORROWED = "__getitem__", "__contains__", "__iter__", "__len__", "__eq__", "__str__"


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
    room -= len(to_json(parts)) + 32
    masks = not isinstance(error, Error)  # Starling's own errors name keys, and have no secrets
    return parts | {"attributes": _fitting(attributes, levels, room, masks)}


def _attributes_of(thing: object) -> dict[str, Any]:
    found = dict(getattr(thing, "__dict__", ()))
    for kind in type(thing).__mro__:
        for name, member in vars(kind).items():
            if isinstance(member, MemberDescriptorType) and not name.startswith("__"):
                value = getattr(thing, name, None)
                if value is not None or kind.__module__ != "builtins":  # None would be in its text
                    found[name] = value
    return found


def _fitting(attributes: dict[str, Any], levels: int, room: int, masks: bool = True) -> Document:
    """The attributes that can be stored. If there is not room for all, the smallest ones."""
    sized = []
    for name, value in attributes.items():
        with suppress(Exception):
            packed = _packed_attribute(name, value, levels, room // 2, masks)
            sized.append((len(to_json({name: packed})), name, packed))
    return {name: packed for size, name, packed in sorted(sized) if (room := room - size) >= 0}


def _packed_attribute(name: str, value: Any, levels: int, room: int, masks: bool) -> Any:
    if name == "__cause__" and isinstance(value, Exception) and room >= CAUSE_BYTES_MIN:
        return ["error", _parts_of(value, 1, room), reason_of(value)]
    if name in ("request", "_request") and is_request(value):
        levels = max(levels, 2)  # only its method and URL are kept
    if name in ("headers", "hdrs", "_headers") and hasattr(value, "items"):
        return ["headers", {x.lower(): y for x, y in value.items() if not is_credential((x, y))}]
    if not masks or name == "_content":  # the body of a response
        return _packed(value, levels, room)
    if name == "args" and type(value) is tuple:  # its texts make up the error's own
        shown = (without_secrets(x) if type(x) is str else x for x in value)
        return ["tuple", [_packed(x, levels, room, type(x) is not str) for x in shown]]
    if is_credential(value if name == "key" else (name, value)):
        raise ValueError("a credential")
    if name[:1] == "_":
        return _packed_private(value, levels, room)
    return _packed(without_request_body(name, value), levels, room, masks=True)


def _packed_private(value: Any, levels: int, room: int) -> Any:
    """An object may keep its fields in a dict, so those that fit are stored without the rest."""
    if type(value) is not dict:
        return _packed(value, levels, room, masks=True)
    items = []
    for item in itertools.islice(value.items(), room):
        with suppress(Exception):
            if not is_credential(item):
                items.append(_packed(item, levels, room * 3 // 4, masks=True))
    sizes = sorted((len(to_json(item)) + 1, n) for n, item in enumerate(items))
    kept = {n for size, n in sizes if (room := room - size) >= 0}
    return ["dict", [item for n, item in enumerate(items) if n in kept]]


def _packed(value: Any, levels: int, room: int, masks: bool = False) -> Any:
    """A plain value, or a list that begins with a tag. Raises if the value cannot be stored."""
    kind = type(value)
    if kind in (str, bytes) and len(value) > PARTS_BYTES:
        raise ValueError("too large")
    if masks and is_credential(value):
        raise ValueError("a credential")
    if kind in _PLAIN:
        return without_secrets(value) if masks and kind is str else value
    if kind in (SortedSet, SortedFrozenSet):
        kind = kind.__mro__[1]
    if kind is dict or kind in _COLLECTIONS.values():
        if len(value) > room:
            raise ValueError("too large")
        items = value.items() if kind is dict else value
        if masks and kind is dict:
            items = [(name, without_request_body(name, each)) for name, each in items]
        kept = [each for each in items if not (masks and is_credential(each))]
        return [kind.__name__, [_packed(each, levels, room * 3 // 4, masks) for each in kept]]
    if isinstance(value, Mapping) and not isinstance(value, BaseException):
        return _packed_mapping(value, levels, room)
    return _packed_object(value, levels, room, masks)


def _packed_object(value: Any, levels: int, room: int, masks: bool) -> Any:
    kind = type(value)
    if is_typed(value) and not isinstance(value, BaseException) and not is_request(value):
        with suppress(Exception):
            plain = from_json(to_json(value))
            is_secret = masks and holds_credential(plain)
            if not is_secret and decoded(shape_of(kind), plain, "", "") == value:
                return ["typed", class_name(kind), plain]
    if kind.__name__ == "URL":  # of httpx or yarl
        return ["url", without_secrets(str(value)), class_name(kind)]
    if levels <= 1 or callable(value):
        raise TypeError("not storable")
    if isinstance(value, Exception):
        return ["error", _parts_of(value, levels - 1, room), reason_of(value)]
    fitting = _fitting(_kept_attributes(value), levels - 1, room)
    if not fitting:  # an empty stand-in would silently compare as unequal
        raise TypeError("not storable")
    return ["object" if value else "false", fitting, class_name(kind)]


def _packed_mapping(value: Mapping[Any, Any], levels: int, room: int) -> Any:
    if len(value) > room or value is os.environ:
        raise ValueError("not storable")
    if levels <= 1:
        return ["mapping", _packed(dict(value), levels, room, True), {}, class_name(type(value))]
    kept = _kept_attributes(value)
    attributes = _fitting({x: y for x, y in kept.items() if type(y) in _PLAIN}, 1, room // 4)
    items = _packed_private(dict(value), levels - 1, room)
    return ["mapping", items, attributes, class_name(type(value))]


def _kept_attributes(attached: object) -> dict[str, Any]:
    kept = _attributes_of(attached)
    if is_request(attached):
        return without_request_body("request", kept)  # type: ignore[no-any-return]
    if "_content" in kept:  # httpx decodes it again, and there may be room for only one
        kept.pop("_text", None)
    return kept


def _lineage(kind: type) -> list[str]:
    return [class_name(each) for each in kind.__mro__ if each not in (object, BaseException)]


# ---- replaying


@functools.lru_cache(maxsize=64)
def _imitation(kind: type, is_true: bool, base: type = SimpleNamespace) -> type:
    """Replaces a class whose own instances would run a finalizer on their incomplete state."""
    lookup = inspect.getattr_static(kind, "__getattr__", object())

    def borrow(copy: object, name: str) -> Any:
        member = inspect.getattr_static(kind, name, lookup)
        if member is lookup:
            if not isinstance(lookup, FunctionType) or name[:1] == "_":
                raise AttributeError(name)
            return lookup(copy, name)
        if isinstance(member, FunctionType | property | classmethod | staticmethod):
            return member.__get__(copy, kind)
        if isinstance(member, functools.cached_property):
            return member.func(copy)
        if hasattr(type(member), "__get__"):  # a slot that was not stored
            raise AttributeError(name)
        return member

    names = {"__module__": kind.__module__, "__qualname__": kind.__qualname__, "__class__": kind}
    members = {"__getattr__": borrow, "__bool__": lambda _: is_true, "_replayed": ""}
    if base is SimpleNamespace:
        special = {name: inspect.getattr_static(kind, name, None) for name in _BORROWED}
        members |= {name: each for name, each in special.items() if isinstance(each, FunctionType)}
    return type(kind.__name__, (base,), names | members)


def _error_from(parts: Document, text: str) -> Exception:
    attributes = {"args": (text,)} | _unpacked_all(parts["attributes"])
    with suppress(Exception):
        if late := _late_stand_in(parts["classes"]):
            return _instance(late, parts, attributes | {"_replayed": text})
    for name in parts["classes"]:
        kinds = _namesakes(parts["classes"], name) or _loaded(name, Exception)
        with suppress(Exception):  # then the next base class takes its place
            kind = kinds[0]
            if issubclass(kind, Error):  # a subclass would replace it in the table of errors
                kind = next(each for each in kinds if class_name(each.__mro__[1]) != name)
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
    return _subclass_named(class_name(kinds[0]), kinds)


def _subclass_named(name: str, bases: tuple[type, ...]) -> type:
    module, _, path = name.partition(":")
    members = {"__module__": module, "__qualname__": path}
    text = {"_replayed": "", "__str__": lambda error: error._replayed}
    return type(path.rpartition(".")[2], bases, members | text)


def _late_stand_in(lineage: list[str]) -> type | None:
    """For a class that its module does not list, and that a library may thus make at any time."""
    late = list(itertools.takewhile(lambda name: _declared(name) is None, lineage))
    base = _declared(lineage[len(late)])
    if not late or base is None or issubclass(base, Error) or not watch_subclasses(base):
        return None
    kinds = next(filter(None, (_loaded(name, Exception) for name in lineage)))
    stand_in = _subclass_named(lineage[0], tuple(kinds))
    adopt_later(stand_in, late)
    return stand_in


def _declared(name: str) -> type | None:
    """A loaded package may provide a module or a class only when it is asked for it."""
    module, _, path = name.partition(":")
    if module in MOVED:
        module = importlib.import_module(MOVED[module]).__name__
    parts = path.split(".")
    while module and module not in sys.modules:
        module, _, last = module.rpartition(".")
        parts.insert(0, last)
    with suppress(Exception):
        found = functools.reduce(getattr, parts, sys.modules[module])
        return found if isinstance(found, type) else None
    return None


def _loaded(name: str, base: type) -> list[Any]:
    """The loaded subclasses of `base` that have this name, newest first."""
    module, _, path = name.partition(":")
    if found := _declared(name):
        return [found] if issubclass(found, base) else []
    named = [each for each in _subclasses(base) if each.__qualname__ == path]
    kinds = [x for x in reversed(named) if x.__module__ == module and "_replayed" not in vars(x)]
    return list(dict.fromkeys(kinds))[:256]  # a node runs at most so many tasks


def _namesakes(lineage: list[str], name: str) -> list[Any]:
    """A private class may take the name of a public one, as Pydantic AI's HTTP errors do."""
    lineage, public = lineage[lineage.index(name) :], _declared(name)
    if public is None or _lineage(public) == lineage or issubclass(public, Error):
        return []
    named = (x for x in _subclasses(Exception) if x.__qualname__ == public.__qualname__)
    return [x for x in named if _lineage(x) == lineage and "_replayed" not in vars(x)][:1]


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
        case ["mapping", items, attributes, name]:
            values = _unpacked(items)
            copy = _imitation([*_loaded(name, object), dict][0], bool(values), dict)(values)
            vars(copy).update(_unpacked_all(attributes))
            return copy
        case ["error", parts, text]:
            return _error_from(parts, text)
        case ["url", text, name]:
            return next((x for x in _loaded(name, object) if x.__name__ == "URL"), str)(text)
        case ["typed", name, plain]:
            return decoded(shape_of(_loaded(name, object)[0]), plain, "", "")
        case [tag, items]:
            return _COLLECTIONS[tag](map(_unpacked, items))
    return packed
