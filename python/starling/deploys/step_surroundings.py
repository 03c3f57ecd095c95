"""A digest of what a step uses besides its own code and captured data (work_digests.py).

It covers the constants and helpers of the application that the step's code names, and the plain
attributes of the application's objects that it has captured. These may be state and not settings,
so the digest is apart from that of the step's work.
"""

from __future__ import annotations

import functools
import hashlib
import sys
import sysconfig
from collections.abc import Iterator, Mapping
from enum import Enum
from types import CodeType, FunctionType, MethodType, ModuleType
from typing import Any

from .fingerprints import _nested
from .work_digests import _PRINTED, VALUE_BYTES, _attributes, _outline, digest_of_code

HELPERS_MAX = 200  # of one step
ATTRIBUTES_MAX = 32  # of one object
CACHED_MAX = 4096

_SCALARS = {str, bytes, int, float, bool, *_PRINTED}
_LIBRARIES = tuple({sysconfig.get_path(each) for each in ("stdlib", "purelib", "platlib")})
_digests: dict[int, tuple[CodeType, object, str]] = {}  # equal code may have other globals


def surroundings_of(function: Any) -> str:
    """Empty if the step uses nothing of that kind."""
    values: list[Any] = []
    while type(function) is not FunctionType:
        if type(function) is MethodType:
            values.append(function.__self__)
            function = function.__func__
        elif type(function) is functools.partial:
            values += (*function.args, *function.keywords.values())
            function = function.func
        else:
            values.append(function)
            function = getattr(type(function), "__call__", None)  # noqa: B004
            if type(function) is not FunctionType:
                return ""
    for cell in function.__closure__ or ():
        try:
            values.append(cell.cell_contents)
        except ValueError:  # the variable has no value yet
            continue
    values += function.__defaults__ or ()
    try:
        digest = _of_function(function)
        for value in values:
            kind: type = type(value)
            if kind is FunctionType:
                digest += _of_function(value)
            elif _is_own_class(kind):
                digest += _of_object(value, function.__code__)
    except RuntimeError:  # another thread has changed a collection meanwhile
        return ""
    return digest if len(digest) <= 8 else _short(digest)


def _short(outline: object) -> str:
    return hashlib.blake2b(ascii(outline).encode(), digest_size=4).hexdigest()


def _of_function(function: FunctionType) -> str:
    """A process reads the constants once, at the first step with this code."""
    code, scope = function.__code__, function.__globals__
    known = _digests.get(id(code))
    if known is None or known[1] is not scope:
        if len(_digests) >= CACHED_MAX:
            _digests.clear()
        package = str(scope.get("__name__")).partition(".")[0]
        is_ours = package == "starling"
        found = [] if is_ours else list(_Walk(package).named(_names_in(code), scope))
        known = _digests[id(code)] = code, scope, _short(found) if found else ""
    return known[2]


def _of_object(value: object, code: CodeType) -> str:
    attributes = list(_attributes(value).items())[:ATTRIBUTES_MAX]
    plain = [(name, _outline(x, 256)) for name, x in attributes if type(x) in _SCALARS]
    kind: type = type(value)
    return _short((plain, _of_methods(kind, code)))


@functools.lru_cache(maxsize=1024)
def _of_methods(kind: type, code: CodeType) -> str:
    return _short(list(_Walk(kind.__module__.partition(".")[0]).members(_names_in(code), kind)))


@functools.lru_cache(maxsize=1024)
def _is_own_class(kind: type) -> bool:
    return _is_own(kind.__module__, "") and not issubclass(kind, Enum)


def _is_own(module: object, package: str) -> bool:
    """Whether a module belongs to the application, whose `package` may be installed."""
    top = str(module).partition(".")[0]
    if top == "starling" or top in sys.stdlib_module_names:
        return False
    file = str(_attributes(sys.modules.get(str(module))).get("__file__"))
    return top == package or not (file.startswith(_LIBRARIES) or "-packages" in file)


def _names_in(code: CodeType) -> list[str]:
    return list(dict.fromkeys(name for each in (code, *_nested(code)) for name in each.co_names))


class _Walk:
    """It yields no names, because renaming a helper changes no work."""

    def __init__(self, package: str) -> None:
        self._package = package
        self._seen: set[object] = set()

    def named(self, names: list[str], scope: Mapping[str, Any]) -> Iterator[Any]:
        for name in names:
            if name in scope and not name.startswith("__"):
                yield from self._value(name, scope[name], names)

    def members(self, names: list[str], kind: type) -> Iterator[Any]:
        for base in kind.__mro__:
            if _is_own(base.__module__, self._package):
                yield from self.named(names, vars(base))

    def _value(self, name: str, value: Any, names: list[str]) -> Iterator[Any]:
        kind = type(value)
        is_table = kind in (dict, list, set) and name.isupper()  # others are probably state
        if kind in _SCALARS or kind in (tuple, frozenset) or is_table or issubclass(kind, Enum):
            yield _outline(value, VALUE_BYTES)
        elif kind in (staticmethod, classmethod, MethodType):
            yield from self._value(name, value.__func__, names)
        elif not self._is_first_visit(value, names if kind is not FunctionType else []):
            return
        elif (wrapped := _attributes(value).get("__wrapped__")) is not None:  # of a decorator
            yield from self._value(name, wrapped, names)
        elif kind is FunctionType:
            if _is_own(value.__globals__.get("__name__"), self._package):
                yield digest_of_code(value.__code__), _outline(value.__defaults__, VALUE_BYTES)
                yield from self.named(_names_in(value.__code__), value.__globals__)
        elif kind is ModuleType:
            if _is_own(vars(value).get("__name__"), self._package):
                yield from self.named(names, vars(value))
        elif issubclass(kind, type):
            yield from self.members(names, value)
        elif _is_own(kind.__module__, self._package):
            yield from self.named(names, _attributes(value))
            yield from self.members(names, kind)

    def _is_first_visit(self, value: object, names: list[str]) -> bool:
        visit = id(value), *names
        is_first = visit not in self._seen and len(self._seen) < HELPERS_MAX
        self._seen.add(visit)
        return is_first
