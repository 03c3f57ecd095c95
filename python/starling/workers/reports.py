"""The requests with which a worker ends the run of a task."""

from __future__ import annotations

from typing import TypeAlias

from ..errors import Decline
from ..records import Document
from ..steps.attempts import Attempt
from ..transport.local_node import log
from .runs import Outcome, reason_of

RESULT_MAX = 16 * 1024 * 1024  # bytes; nodes refuse a longer one

Report: TypeAlias = tuple[str, Document]  # finish, fail, decline or suspend, and its fields


def report_of(outcome: Outcome) -> Report:
    if outcome.end == "done":
        if isinstance(outcome.value, str) and len(outcome.value) > RESULT_MAX:
            size = len(outcome.value.encode(errors="replace"))
            return report_of_unfit(f"it has {size} bytes, at most {RESULT_MAX} are allowed")
        return "finish", {"result": outcome.value}
    if outcome.end == "retry":
        later = {"reason": outcome.reason, "retry": True, "retry_after_ms": outcome.after_ms}
        later |= {"retry_for_ms": outcome.retry_for_ms} if outcome.retry_for_ms else {}
        return "fail", later | ({"pause": True} if outcome.pauses else {})
    if outcome.end == "stopped":  # the attempt is over already; this frees the slot
        return "fail", {"reason": f"stopped: {outcome.reason}", "retry": True}
    if isinstance(outcome.error, Decline):
        final = {"final": True} if getattr(outcome.error, "final", False) else {}
        return "decline", {"reason": reason_of(outcome.error.why)} | final
    return "fail", {"reason": outcome.reason, "retry": outcome.end == "failed"}


def report_of_handover(attempt: Attempt, why: str) -> Report:
    """A report of a failure would make the node strike the failures that the handler went past."""
    if attempt.choices.are_stored:
        return "suspend", {}
    return report_of(Outcome("retry", reason=why, after_ms=1))


def report_of_unfit(why: str, what: str = "result") -> Report:
    return "fail", {"reason": reason_of(f"the {what} cannot be stored: {why}"), "retry": False}


def report_of_stop(task: str, stop: Document) -> Report:
    """Also logs the stop."""
    commands = stop.get("next") or f"starling task show {task}    # says how to continue it"
    log.warning("task %s is stopped: %s\n%s", task, stop["reason"], commands)
    diverged = {name: stop[name] for name in ("call", "recorded", "next") if stop.get(name)}
    return "decline", {"reason": reason_of(stop["reason"]), "diverged": diverged}
