"""Sets that iterate in the same order in every process.

The order of a plain set depends on hashes, which Python randomizes for each process. A handler that
loops over one would make its calls in another order after a crash.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator
from typing import Any

from .codec.encoding import plain, sorting_sets

_DERIVING = ["copy", "union", "intersection", "difference", "symmetric_difference"]
_DERIVING += [f"__{side}{name}__" for side in ("", "r") for name in ("or", "and", "sub", "xor")]


class SortedSet(set[Any]):
    def __iter__(self) -> Iterator[Any]:
        return _sorted(list(super().__iter__()))

    def __repr__(self) -> str:
        return f"{{{', '.join(map(repr, self))}}}" if self else "set()"

    def pop(self) -> Any:
        for first in self:
            self.remove(first)
            return first
        raise KeyError("pop from an empty set")


class SortedFrozenSet(frozenset[Any]):
    def __iter__(self) -> Iterator[Any]:
        return _sorted(list(super().__iter__()))

    def __repr__(self) -> str:
        return f"frozenset({SortedSet(self)!r})" if self else "frozenset()"


def _sorted(items: list[Any]) -> Iterator[Any]:
    with sorting_sets(True):
        try:
            return iter(sorted(items, key=plain))
        except TypeError:
            return iter(sorted(items, key=lambda item: repr(plain(item))))


def _deriving(kind: type, method: Callable[..., Any]) -> Callable[..., Any]:
    """The methods of a set return a plain one, also for a subclass."""

    def derive(*sets: Any) -> Any:
        result = method(*sets)
        return result if result is NotImplemented else kind(result)

    return derive


for _kind in SortedSet, SortedFrozenSet:
    for _name in _DERIVING:
        setattr(_kind, _name, _deriving(_kind, getattr(_kind, _name)))
