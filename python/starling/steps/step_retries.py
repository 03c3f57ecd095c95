"""Steps that have their own attempts and time limit.

Each try is an ordinary try of the step's name, and each pause is a sleep of the task. A later run
replays both, so it continues with the attempts that are left.
"""

from __future__ import annotations

import asyncio
import functools
import inspect
import math
from collections.abc import Callable, Coroutine
from typing import Any

from ..deploys.builds import check_repeatable
from ..deploys.step_surroundings import surroundings_of
from ..deploys.work_digests import work_of_step
from ..durations import Duration, in_seconds
from ..errors import Invalid, is_retry_later
from ..failures import Failure, StepFailed
from ..transport.backoff import Backoff
from ..transport.timeouts import time_limit
from ..workers.runs import reason_of
from .call_names import label_of
from .delivery import STEPS_LOOK
from .quick_replay import replay_quickly
from .step_log import SIGNALS, StepLog, current_step
from .step_threads import StepThread
from .step_values import NAME_BYTES, awaited, check_name

BACKOFF = 1.0  # seconds before the second try, by default
BACKOFF_MAX = 60.0  # the pauses double up to this, unless the first one is longer
SECONDS_MAX = 366 * 86400
SUFFIX_BYTES = 16  # of the name of a pause


def check_function(name: str, function: object) -> None:
    if not callable(function):
        if inspect.iscoroutine(function):
            function.close()
        raise TypeError(
            f"step {name!r} needs a function, but it got {function!r:.60}; "
            f"write task.step({name!r}, lambda: ...)"
        )


def run_step(
    log: StepLog,
    name: str,
    function: Callable[[], Any],
    returns: Any,
    attempts: int | None,
    backoff: Duration | None,
    run_limit: Duration | None,
    in_thread: bool = False,
    *,
    repeatable: bool | None = None,
    is_awaited: bool = False,
) -> Coroutine[Any, Any, Any]:
    """Checks the options of Task.step, and returns the coroutine of the step.

    `is_awaited` promises that the caller awaits it at once, so a replay may happen here.
    """
    check_repeatable(repeatable)
    shape = None if returns is None else log.shape_of(name, returns)
    pause = 0.0
    if attempts is not None or backoff is not None or run_limit is not None:
        pause = _checked(log, name, attempts, in_seconds(backoff), in_seconds(run_limit))
    if is_awaited and shape is None and (record := replay_quickly(log, name, "step")):
        return _replayed(log, record.get("value"))
    source = function._function if isinstance(function, StepThread) else function
    work = work_of_step(source) if isinstance(name, str) and not label_of(name) else ""
    if work and (uses := surroundings_of(source)):
        work += f"+{uses}"
    step = functools.partial(log.step, in_thread=in_thread, work=work, repeatable=repeatable)
    if attempts is not None:
        function = functools.partial(_with_nested_calls, log, function)
    if run_limit is not None:
        function = functools.partial(_limited, name, function, in_seconds(run_limit))
    if attempts is None:
        return step(name, function, shape)
    one_try = functools.partial(step, name, function, shape, retries=True)
    return _retry(log, name, one_try, attempts, pause)


def _checked(
    log: StepLog, name: str, attempts: int | None, backoff: float | None, run_limit: float | None
) -> float:
    """Returns the first pause, if the options are valid."""
    if run_limit is not None:
        _check_seconds("run_limit", run_limit, 0.001)
    if attempts is None:
        if backoff is not None:
            raise Invalid(f"step {name!r} has backoff=, but it does not retry", "add attempts=")
        return 0.0
    if type(attempts) is not int or attempts < 1:
        raise Invalid(f"invalid attempts={attempts!r:.60}", "use a whole number of at least 1")
    backoff = BACKOFF if backoff is None else backoff
    _check_seconds("backoff", backoff, 0)
    check_name(name, NAME_BYTES - SUFFIX_BYTES)
    log.require_key("a step with attempts=")
    return backoff


async def _replayed(log: StepLog, value: Any) -> Any:
    await log.link.check()
    return value


def _check_seconds(option: str, value: object, least: float) -> None:
    is_number = isinstance(value, int | float) and least <= value <= SECONDS_MAX
    if not is_number or isinstance(value, bool):
        raise Invalid(f"invalid {option}={value!r:.60}", f"use {least} seconds to 366 days")


async def _retry(
    log: StepLog, name: str, one_try: Callable[[], Any], attempts: int, backoff: float
) -> Any:
    pauses = Backoff(backoff, max(backoff, BACKOFF_MAX))
    left = attempts
    while left:
        try:
            return await one_try()
        except Exception as error:
            last = next(iter(log.failures.behind(error)), None)
            if not last or last.error is not error or last.is_unfit or isinstance(error, SIGNALS):
                raise
        is_free = is_retry_later(last.error)
        left -= not is_free
        if left and (backoff or is_free):
            duration = {"duration_ms": math.ceil(1000 * (pauses.take() or BACKOFF))}
            await log.wait(f"{log.path.name_of(name)}/retry-{last.number}", "sleep", duration)
    assert last is not None
    cause = f"{type(last.error).__name__}: {reason_of(last.error)}".removesuffix(": ")
    times = "once" if attempts == 1 else f"{attempts} times"
    failed = StepFailed(
        f"step {name!r} failed {times}: {cause}", changed="unknown", step=name, attempts=attempts
    )
    log.failures.add(Failure(failed, last.names, is_final=True))
    raise failed from last.error


async def _limited(name: str, function: Callable[[], Any], seconds: float) -> Any:
    try:
        async with time_limit(seconds) as limit:
            return await awaited(function())
    except TimeoutError as error:
        if not limit.expired():
            raise
        raise TimeoutError(f"step {name!r} exceeded its run_limit of {seconds:g} s") from error


async def _with_nested_calls(log: StepLog, function: Callable[[], Any]) -> Any:
    """A failed try ends only with the calls inside it, because the next try uses their names."""
    try:
        return await awaited(function())
    except Exception:
        step, calls = current_step(), log.link.delivery.open
        while nested := [call for call in calls.values() if call.inside is step]:
            for call in nested:
                if call.kind != "step" and call.future is not None:
                    call.outlives = True
                    call.future.cancel()
            await asyncio.sleep(STEPS_LOOK)
        raise
