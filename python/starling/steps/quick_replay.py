"""Replays the usual recorded call without the stages of StepLog, to the same effect.

A resumed task repeats all its calls, so one that is suspended often spends most of its time here.
The usual call is a step or sleep that the handler awaits alone, and whose result it got before.
Nothing begins, so it needs neither a mark nor a turn. tests/steps/test_quick_replay.py compares
the state that both ways leave behind.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from ..records import Document
from .call_hooks import is_unobserved
from .call_names import position
from .enclosing import enclosing_step

if TYPE_CHECKING:
    from .step_log import StepLog


def replay_quickly(log: StepLog, name: str, kind: str) -> Document | None:
    """Returns the record of the call, or None if it must go the general way.

    The caller then awaits Link.check(). It must be in the event loop.
    """
    step = log.recorded.get(name) if type(name) is str else None
    if step is None or step["kind"] != kind or name in log._used:
        return None
    choices, path, delivery = log.choices, log.path, log._delivery
    if log.is_dry or log._has_ended or log._numbering.ambiguous or path.aliases or log.guards:
        return None
    if not (delivery.is_idle_in_handler() and is_unobserved() and position.get() is list):
        return None
    record = path.records.get(name)
    if enclosing_step() or (record and record["kind"] != kind) or not choices.pass_first_got(name):
        return None
    if path.records or path.left or path.stop:
        log.holding.note_taken(name, name)
        path.count_reached(name)
    log._used.add(name)
    delivery.note_delivered(kind)
    if kind == "step":
        log.link.replayed(name)
    else:
        log._opened.add(name)
    return step
