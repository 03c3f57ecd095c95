"""Gives objects hashes in the order of their first use, instead of by their address.

A set iterates in the order of its hashes, and addresses differ between interpreters. This covers
tasks and futures, which `asyncio.wait` returns in sets, threads, and the classes of this package.
"""

from __future__ import annotations

import asyncio
import concurrent.futures
import itertools
import sys
import threading
import weakref
from typing import Any

_PACKAGE = __name__.partition(".")[0]

_count = itertools.count(1)
_numbers: dict[int, tuple[int, object]] = {}  # by id, with what keeps that id from being reused


def _numbered_hash(self: object) -> int:
    key = id(self)
    if key not in _numbers:
        try:
            holder: object = weakref.ref(self, lambda _: _numbers.pop(key, None))
        except TypeError:  # it has __slots__
            holder = self
        _numbers[key] = next(_count), holder
    return _numbers[key][0]


def _stored_hash(self: Any) -> int:
    """Faster, for objects whose attributes nothing inspects."""
    if not self._hash_number:
        self._hash_number = next(_count)
    return int(self._hash_number)


class Task(asyncio.Task[Any]):
    _hash_number = 0
    __hash__ = _stored_hash


class Future(asyncio.Future[Any]):
    _hash_number = 0
    __hash__ = _stored_hash


def install() -> None:
    vars(asyncio)["Task"] = vars(asyncio.tasks)["Task"] = Task
    loop: Any = asyncio.BaseEventLoop
    loop.create_future = lambda self: Future(loop=self)
    others = [asyncio.Event, concurrent.futures.Future, threading.Thread]
    for kind in [vars(asyncio.tasks)["_GatheringFuture"], *others, *_own_classes()]:
        if kind.__hash__ is object.__hash__:
            kind.__hash__ = _numbered_hash


def restart() -> None:
    """Makes the numbers of a run independent of what its parent process has done."""
    global _count
    _count = itertools.count(1)


def _own_classes() -> list[Any]:
    return [
        value
        for name, module in list(sys.modules.items())
        if name.startswith(f"{_PACKAGE}.") and not name.startswith(f"{_PACKAGE}.testing")
        for value in vars(module).values()
        if isinstance(value, type) and value.__module__ == name
    ]
