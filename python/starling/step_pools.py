"""Passes the context of a step (step_ids.py) to the threads and pools of the standard library.

They do not copy context variables, so the node could not derive ids for the calls of a function
that a step gives them. Python has no hook for this, so their methods are wrapped when the process
runs its first step. Outside steps the wrappers do nothing, and they copy no other variable.
"""

from __future__ import annotations

import functools
import importlib
import threading
from collections.abc import Callable
from typing import Any

from . import step_ids

_MAPS = "map", "map_async", "starmap", "starmap_async", "imap", "imap_unordered"


@functools.cache
def install() -> None:
    futures = importlib.import_module("concurrent.futures")
    pool = importlib.import_module("multiprocessing.pool").Pool
    _wrap(threading.Thread, "start", _start)
    _wrap(pool, "__init__", _outside)
    for executor in futures.ThreadPoolExecutor, futures.ProcessPoolExecutor:
        _wrap(executor, "submit", _submit)
    for name in "apply_async", *_MAPS:
        _wrap(pool, name, _submit)


def _wrap(owner: type, name: str, in_step: Callable[..., Any]) -> None:
    method = getattr(owner, name)

    @functools.wraps(method)
    def wrapper(*arguments: Any, **options: Any) -> Any:
        if step_ids.is_inside():
            return in_step(method, *arguments, **options)
        return method(*arguments, **options)

    setattr(owner, name, wrapper)


def _start(start: Callable[..., None], thread: Any) -> None:
    """The thread belongs to the step until the step's function ends, as an asyncio task does."""
    work = step_ids.bound(thread.run)

    def run() -> None:
        vars(thread).pop("run", None)  # it refers to the thread
        work()

    thread.run = run
    start(thread)


def _submit(submit: Callable[..., Any], pool: object, /, *arguments: Any, **options: Any) -> Any:
    if arguments:
        arguments = step_ids.bound(arguments[0]), *arguments[1:]
    elif "func" in options:
        options["func"] = step_ids.bound(options["func"])
    return _outside(submit, pool, *arguments, **options)


def _outside(method: Callable[..., Any], /, *arguments: Any, **options: Any) -> Any:
    """The method may start a pool's workers, which also serve other steps."""
    with step_ids.inside(""):
        return method(*arguments, **options)
