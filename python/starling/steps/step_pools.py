"""Passes the context of a step (step_ids.py) to the standard library's threads and processes.

They do not copy context variables, so the node could not derive ids for the calls of a function
that a step gives them. Python has no hook for this, so their methods are wrapped when the process
runs its first step. Outside steps the wrappers do nothing, and they copy no other variable. In a
thread, that context also names the enclosing step, which owns its chunks and nested calls. The
scopes of acts (act_scopes.py) travel in the same way, from the first act on.

With STARLING_WRAP_THREADS=0 nothing is wrapped, and the program calls bound() itself.
"""

from __future__ import annotations

import functools
import importlib
import os
import threading
from collections.abc import Callable, Iterable, Iterator
from types import MethodType
from typing import Any, ParamSpec, TypeVar

from ..client import act_scopes
from . import step_ids

P = ParamSpec("P")
R = TypeVar("R")

_END = object()


def prepare() -> None:
    """Imports the pools, which would delay a worker's first step by 10 to 20 ms."""
    for name in "multiprocessing.pool", "concurrent.futures.thread", "concurrent.futures.process":
        importlib.import_module(name)


@functools.cache
def install() -> None:
    """Where public methods share a private one, that is wrapped: a program may have bound them."""
    if os.environ.get("STARLING_WRAP_THREADS", "").lower() in ("0", "false", "no", "off"):
        return
    futures = importlib.import_module("concurrent.futures")
    pool = importlib.import_module("multiprocessing.pool").Pool
    _wrap(threading.Thread, "start", _start_thread)
    _wrap(importlib.import_module("multiprocessing.process").BaseProcess, "start", _start_process)
    _wrap(futures.Future, "add_done_callback", _binding(fn=0))
    for executor in futures.ThreadPoolExecutor, futures.ProcessPoolExecutor:
        _wrap(executor, "__init__", _binding(initializer=2))
    _wrap(importlib.import_module("concurrent.futures.thread")._WorkItem, "__init__", _make_job)
    _wrap(futures.ThreadPoolExecutor, "_adjust_thread_count", outside)
    _wrap(futures.ProcessPoolExecutor, "submit", _submit)
    _wrap(pool, "__init__", _binding(initializer=1))
    _wrap(pool, "apply_async", _binding(func=0, callback=3, error_callback=4))
    _wrap(pool, "_map_async", _binding(func=0, callback=4, error_callback=5))
    for name in "imap", "imap_unordered":
        _wrap(pool, name, _imap)


def bound(function: Callable[P, R]) -> Callable[P, R]:
    """Ties a function to the current step and acts: `pool.submit(starling.bound(pay), order)`.

    Its calls to the mesh then get the step's ids, in whichever thread or process it runs. Use it
    for your own queues and pools, and for the standard library's with `STARLING_WRAP_THREADS=0`.

    Args:
        function: A function that is not a coroutine.

    Returns:
        A function with the same parameters. It can be pickled if `function` can.
    """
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
    original = getattr(owner, name)

    @functools.wraps(original)
    def wrapper(*arguments: Any, **options: Any) -> Any:
        if step_ids.is_inside() or step_ids.execution().enclosing or act_scopes.is_inside():
            return in_step(original, *arguments, **options)
        return original(*arguments, **options)

    setattr(owner, name, wrapper)


def _bind_run(runner: Any) -> None:
    """`run` stays a method, because other wrappers, such as Sentry's, call its `__func__`."""
    work = bound(runner.run)

    def run(own: Any, /, *arguments: Any, **options: Any) -> Any:
        vars(own).pop("run", None)  # it refers to its owner
        return work(*arguments, **options)

    runner.run = MethodType(run, runner)


def _start_thread(start: Callable[..., Any], thread: Any, /, *given: Any, **options: Any) -> Any:
    _bind_run(thread)
    return start(thread, *given, **options)


def _make_job(make: Callable[..., None], job: Any, /, *given: Any, **options: Any) -> None:
    make(job, *given, **options)
    _bind_run(job)
    note_job(job.future)


def _start_process(start: Callable[..., Any], process: Any, /, *given: Any, **options: Any) -> Any:
    run = _in_acts(process.run)
    process.run = functools.partial(_run_process, step_ids.execution().for_process(), run)
    try:
        return start(process, *given, **options)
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
        return outside(method, owner, *arguments, **options)

    return call


def _submit(submit: Callable[..., Any], pool: object, /, *arguments: Any, **options: Any) -> Any:
    """The keywords belong to the job."""
    job = outside(submit, pool, *map(bound, arguments[:1]), *arguments[1:], **options)
    note_job(job)
    return job


def note_job(job: Any) -> None:
    """Tells the current step of the future of a job, which its run awaits if it is cancelled."""
    if step := step_ids.execution().enclosing:
        outside(step[0].late_work.note_job, step[1].name, job)


def _imap(
    imap: Callable[..., Any],
    pool: object,
    /,
    func: Any,
    iterable: Iterable[Any],
    *given: Any,
    **options: Any,
) -> Any:
    """A thread of the pool reads the iterable, which may be a generator that makes calls."""
    in_step = step_ids.execution().run

    def items() -> Iterator[Any]:
        iterator = in_step(iter, iterable)
        while (item := in_step(next, iterator, _END)) is not _END:
            yield item

    return outside(imap, pool, bound(func), items(), *given, **options)


def outside(method: Callable[..., Any], /, *arguments: Any, **options: Any) -> Any:
    """The method may start a pool's workers, which also serve other steps."""
    with step_ids.inside(""), act_scopes.inside():
        return method(*arguments, **options)
