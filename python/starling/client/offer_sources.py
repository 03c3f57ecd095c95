"""The source of an offer, by which a node tells a repetition from a new offer of the same id."""

from __future__ import annotations

import os

from ..steps import step_ids
from ..workers.runs import current_run

_REDELIVERED = ("task ", "event ", "message ")  # prefixes of Run.id
_of_program: dict[str, int] = {}


def source_in_handler(id: str) -> str | None:
    """The same source in every delivery of the current task, event or message; else None.

    It counts the offers of `id`, so a handler can still restart a dead letter on purpose. Each step
    counts by itself, because a replay skips the offers of recorded steps.
    """
    step = step_ids.current()
    run = current_run.get()
    if step:
        delivery = step.split(";", 2)[-1]  # the step's key
    elif run is not None:
        delivery = run.id if run.id.startswith(_REDELIVERED) else ""
    else:  # a program of `starling run` is a handler as a whole
        delivery = os.environ.get("STARLING_EVENT_ID") or os.environ.get("STARLING_TASK_ID", "")
    if not delivery:
        return None
    counts = step_ids.offer_counts() if step else _of_program if run is None else run.offers
    counts[id] = counts.get(id, 0) + 1
    return f"{delivery} #{counts[id]}"
