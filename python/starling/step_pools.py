"""Passes the context of a step (step_ids.py) to the standard library's threads and processes.

They do not copy context variables, so the node could not derive ids for the calls of a function
that a step gives them. Python has no hook for this, so their methods are wrapped when the process
runs its first step. Outside steps the wrappers do nothing, and they copy no other variable. In a
thread, that context also names the enclosing step, which owns its chunks and nested calls. The
scopes of acts (act_scopes.py) travel in the same way, from the first act on.
"""

from __future__ import annotations

import functools
import importlib
import os
import threading
from collections.abc import Callable, Iterable, Iterator
from types import FunctionType
from typing import Any

from . import act_scopes, step_ids

_END = object()


def prepare() -> None:
    """Imports the pools, which would delay a worker's first step by 10 to 20 ms."""
    for name in "multiprocessing.pool", "concurrent.futures.thread", "concurrent.futures.process":
        importlib.import_module(name)


@functools.cache
def install() -> None:
    futures = importlib.import_module("concurrent.futures")
    pool = importlib.import_module("multiprocessing.pool").Pool
    _wrap(threading.Thread, "start", _start_thread)
    _wrap(importlib.import_module("multiprocessing.process").BaseProcess, "start", _start_process)
    _wrap(futures.Future, "add_done_callback", _binding(fn=0))
    for executor in futures.ThreadPoolExecutor, futures.ProcessPoolExecutor:
        _wrap(executor, "__init__", _binding(initializer=2))
        _wrap(executor, "submit", _submit)
    _wrap(pool, "__init__", _binding(initializer=1))
    for name in "map", "starmap":
        _wrap(pool, name, _binding(func=0))
    for name in "apply_async", "map_async", "starmap_async":
        _wrap(pool, name, _binding(func=0, callback=3, error_callback=4))
    for name in "imap", "imap_unordered":
        _wrap(pool, name, _imap)


def bound(function: Callable[..., Any]) -> Callable[..., Any]:
    """Returns a function whose requests belong to the current step, wherever it is called."""
    return functools.partial(_call_in, step_ids.execution(), os.getpid(), _in_acts(function))


def _in_acts(function: Callable[..., Any]) -> Callable[..., Any]:
    if not act_scopes.is_inside():
        return function
    return functools.partial(act_scopes.call_inside, act_scopes.current(), function)


def _call_in(
    step: step_ids.Execution, pid: int, function: Callable[..., Any], /, *args: Any, **options: Any
) -> Any:
    if pid == os.getpid():
        return step.run(function, *args, **options)
    install()
    with step_ids.inside(step.context()):  # a pool's process does not learn when the step ends
        return function(*args, **options)


def _wrap(owner: type, name: str, in_step: Callable[..., Any]) -> None:
    """Changes a plain function in place, because a program may already have bound the method."""
    method = original = getattr(owner, name)
    if is_plain := type(method) is FunctionType and not method.__closure__:
        original = FunctionType(method.__code__, method.__globals__, name, method.__defaults__)
        original.__kwdefaults__ = method.__kwdefaults__
        original.__annotations__ = method.__annotations__

    def wrapper(*arguments: Any, **options: Any) -> Any:
        if step_ids.is_inside() or step_ids.execution().enclosing or act_scopes.is_inside():
            return in_step(original, *arguments, **options)
        return original(*arguments, **options)

    if is_plain:
        method.__wrapped__ = original
        method.__kwdefaults__ = {**(method.__kwdefaults__ or {}), "_starling_wrapper": wrapper}
        method.__code__ = _forward.__code__
    else:  # another library has wrapped it
        setattr(owner, name, functools.wraps(method)(wrapper))


def _forward(*arguments: Any, _starling_wrapper: Callable[..., Any], **options: Any) -> Any:
    """This code runs with the globals of another module."""
    return _starling_wrapper(*arguments, **options)


def _start_thread(start: Callable[..., None], thread: Any) -> None:
    work = bound(thread.run)

    def run() -> None:
        vars(thread).pop("run", None)  # it refers to the thread
        work()

    thread.run = run
    start(thread)


def _start_process(start: Callable[..., None], process: Any) -> None:
    run = _in_acts(process.run)
    process.run = functools.partial(_run_process, step_ids.execution().for_process(), run)
    try:
        start(process)
    finally:
        del process.run  # it refers to the process


def _run_process(step: step_ids.Execution, run: Callable[[], None]) -> None:
    install()
    step.run(run)


def _binding(**positions: int) -> Callable[..., Any]:
    """For a method that takes functions under these names, or at these positions after `self`."""

    def call(method: Callable[..., Any], owner: object, /, *given: Any, **options: Any) -> Any:
        arguments = list(given)
        for name, position in positions.items():
            if position < len(arguments) and callable(arguments[position]):
                arguments[position] = bound(arguments[position])
            elif callable(options.get(name)):
                options[name] = bound(options[name])
        return _outside(method, owner, *arguments, **options)

    return call


def _submit(submit: Callable[..., Any], pool: object, /, *arguments: Any, **options: Any) -> Any:
    """The keywords belong to the job."""
    return _outside(submit, pool, *map(bound, arguments[:1]), *arguments[1:], **options)


def _imap(
    imap: Callable[..., Any], pool: object, func: Any, iterable: Iterable[Any], chunksize: int = 1
) -> Any:
    """A thread of the pool reads the iterable, which may be a generator that makes calls."""
    in_step = step_ids.execution().run

    def items() -> Iterator[Any]:
        iterator = in_step(iter, iterable)
        while (item := in_step(next, iterator, _END)) is not _END:
            yield item

    return _outside(imap, pool, bound(func), items(), chunksize)


def _outside(method: Callable[..., Any], /, *arguments: Any, **options: Any) -> Any:
    """The method may start a pool's workers, which also serve other steps."""
    with step_ids.inside(""), act_scopes.inside():
        return method(*arguments, **options)
