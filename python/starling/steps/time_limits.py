"""Finds the time limits of asyncio around a wait. They would start again after each suspension.

asyncio has no public way to tell, so this reads the timers of the loop and the callbacks of
futures. It finds nothing in a loop of another kind, such as uvloop.
"""

from __future__ import annotations

import asyncio
from collections.abc import Iterable, Iterator
from contextlib import suppress
from typing import Any

from .calls import Call


def limited_wait(calls: Iterable[Call], handler: object, seconds: float) -> Call | None:
    """A wait that asyncio.timeout, wait_for or wait would end after more than `seconds`."""
    loop = asyncio.get_running_loop()
    after, limited = loop.time() + seconds, set[object]()
    for timer in getattr(loop, "_scheduled", ()):
        if timer._when > after and not timer._cancelled:
            owner = getattr(timer._callback, "__self__", None)
            if isinstance(owner, asyncio.Timeout):
                limited.add(vars(owner)["_task"])
            elif getattr(timer._callback, "__name__", "") == "_release_waiter":
                limited.add(timer._args[0])
    for call in calls if limited else ():
        is_suspendable = call.inside is None or call.inside.is_section or not call.is_nested
        is_wait = call.kind != "step" and is_suspendable
        if is_wait and not limited.isdisjoint(with_awaiting([call.task], handler)):
            return call
    return None


def with_awaiting(tasks: Iterable[object], handler: object) -> set[object]:
    """The tasks, and whatever waits for them, as far up as the task of the handler."""
    found, left = set[object](), list(tasks)
    while left:
        if (future := left.pop()) not in found:
            found.add(future)
            left += () if future is handler else _awaiting(future)
    return found


def _awaiting(future: Any) -> Iterator[object]:
    """The tasks that await a future, and the futures of gather, shield and wait."""
    for callback, _ in getattr(future, "_callbacks", None) or ():
        owner = getattr(callback, "__self__", None)
        found = [getattr(owner, "_parent_task", owner), *getattr(callback, "args", ())]
        if getattr(callback, "__module__", None) == "asyncio.tasks":
            for cell in getattr(callback, "__closure__", None) or ():
                with suppress(ValueError):  # the variable has no value yet
                    found.append(cell.cell_contents)
        yield from filter(asyncio.isfuture, found)
