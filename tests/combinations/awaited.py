"""Lets an operation, which is written once as a coroutine, use the blocking client."""

from __future__ import annotations

import inspect
import time
from collections.abc import Coroutine, Generator
from typing import Any


def run_blocking(coroutine: Coroutine[Any, Any, Any]) -> Any:
    try:
        coroutine.send(None)
    except StopIteration as end:
        return end.value
    raise AssertionError("an operation has awaited something other than its site")


async def blocking_sleep(seconds: float) -> None:
    time.sleep(seconds)


class _Returned:
    def __init__(self, value: Any) -> None:
        self._value = value

    def __await__(self) -> Generator[None, None, Any]:
        yield from ()
        return self._value

    async def __aenter__(self) -> Any:
        return self._value.__enter__()

    async def __aexit__(self, *error: object) -> Any:
        return self._value.__exit__(*error)


class Awaited:
    """A SyncMesh or BlockingTask whose methods work with `await` and `async with`."""

    def __init__(self, blocking: Any) -> None:
        self._blocking = blocking

    def __getattr__(self, name: str) -> Any:
        member = getattr(self._blocking, name)
        if not callable(member):
            return member
        return lambda *given, **options: _Returned(member(*map(_plain, given), **options))


def _plain(argument: Any) -> Any:
    if inspect.iscoroutinefunction(argument):
        return lambda: run_blocking(argument())
    return argument
