"""Lets the event loop of a blocking client live in a greenlet, after gevent's monkey patching.

asyncio stores the running loop for each thread of the system, which all greenlets share. They would
see this loop as theirs: Django would refuse its queries, and no second loop could start. The same
holds for its hooks of async generators, through which a loop would close those of another.
"""

from __future__ import annotations

import asyncio
import importlib
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any

from ..transport import forks


def is_patched() -> bool:
    """Whether new threads are greenlets."""
    monkey = sys.modules.get("gevent.monkey")
    return monkey is not None and bool(monkey.is_module_patched("threading"))


def new_loop() -> asyncio.AbstractEventLoop:
    """A loop that waits through gevent. Greenlets survive a fork, so in a child it stands still."""
    selector = importlib.import_module("gevent.selectors").GeventSelector()
    select, generation = selector.select, forks.generation()

    def select_in_parent(timeout: float | None = None) -> Any:
        ready = select(timeout)
        while forks.generation() != generation:  # it would take the parent's wakeups
            importlib.import_module("gevent").get_hub().switch()
        return ready

    selector.select = select_in_parent
    return asyncio.SelectorEventLoop(selector)


@contextmanager
def hidden_loop() -> Iterator[None]:
    """A loop that runs in this block is the running loop only for the current greenlet."""
    greenlet = importlib.import_module("greenlet")
    own = greenlet.getcurrent()
    other: asyncio.AbstractEventLoop | None = None
    other_hooks: Any = None, None

    def swap() -> None:
        nonlocal other, other_hooks
        running, hooks = asyncio._get_running_loop(), sys.get_asyncgen_hooks()
        asyncio._set_running_loop(other)
        sys.set_asyncgen_hooks(*other_hooks)
        other, other_hooks = running, hooks

    def on_switch(event: str, greenlets: tuple[object, object]) -> None:
        if own in greenlets and greenlets[0] is not greenlets[1]:
            swap()
        if earlier is not None:
            earlier(event, greenlets)

    earlier = greenlet.settrace(on_switch)
    swap()
    try:
        yield
    finally:
        swap()
        own = None
        if greenlet.gettrace() is on_switch:
            greenlet.settrace(earlier)
