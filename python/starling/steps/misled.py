"""Ends a task whose handler takes the copy of an exception differently than it took the original.

A copy can lack a detail (stored_errors.py). The handler may then raise, or try the step again,
where an earlier run went on to a fallback. Either would make both take effect.
"""

from __future__ import annotations

import shlex
from typing import Protocol

from ..failures import Failures
from ..records import Document
from ..workers.runs import reason_of
from .choices import Choices
from .delivery import Link

NO_CALL = "starling/none"  # a failure that names this strikes nothing that was built on


class _StepLog(Protocol):
    choices: Choices
    failures: Failures
    link: Link

    async def flush(self) -> None: ...


def report_if_misled(log: _StepLog, error: BaseException) -> Document | None:
    """The fields for /fail, if `error` has left a step or the handler before its fallback."""
    for failure in log.failures.behind(error):
        for name in failure.names:
            if fallback := log.choices.missed_fallback(name):
                raised = f"raised {type(error).__name__}: {reason_of(error, 64)}"
                return _report(name, fallback, raised.removesuffix(": "))
    return None


def end_if_misled(log: _StepLog, error: BaseException) -> None:
    """The function of a step has raised `error`."""
    if report := report_if_misled(log, error):
        log.link.locks.end_run("fail", report)


async def check_next_try(log: _StepLog, name: str) -> None:
    """Comes before a call whose name has failed before."""
    choices = log.choices
    if choices.awaits_strikes(name):
        await log.flush()
    if choices.next_try(name) is not None or not (fallback := choices.missed_fallback(name)):
        return
    # While another branch has open calls, the missing one may still be made.
    if all(call.is_in_function for call in log.link.delivery.open.values()):
        log.link.locks.end_run("fail", _report(name, fallback, "called that step again"))
        await log.link.check()


def _report(name: str, fallback: str, deed: str) -> Document:
    reason = (
        f"the replayed error of {name!r} did not lead to the recorded {fallback!r}: the handler "
        f"{deed}; correct it and requeue, or use --from-step {shlex.quote(name)}"
    )
    return refusal(reason) | {"step": name}


def refusal(reason: str) -> Document:
    """The fields for /fail that dead-letter a task, whatever its handler catches."""
    return {"reason": reason_of(reason), "retry": False, "escaped": [NO_CALL]}
