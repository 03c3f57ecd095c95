"""Finds what a question, vote or reservation of a task has really asked for.

Its mark says so (path.py). A task from release 0.2 has no marks, so there the outcome is compared.
"""

from __future__ import annotations

from decimal import Decimal
from typing import TYPE_CHECKING

from ..records import Document
from ..transport.local_node import log as logger
from .path import mismatch_of
from .work_digests import asked_in

if TYPE_CHECKING:
    from ..steps.step_log import StepLog


async def asked_question(log: StepLog, name: str, now: Document, id: str) -> tuple[str, list[str]]:
    """The text and options of a question that has ended. `now` has those of this run."""
    asked = log.path.asked(name, now)
    if asked is None:
        found: Document = {}

        async def read() -> None:
            found.update(await log.link.question(id))

        await log.link.delivery.uninterrupted(read())  # the handler already has the outcome
        asked = found
        if asked:
            warn_if_unmarked(log, name, "human", {"question": now}, asked)
    return asked.get("question") or "", list(asked.get("options") or ())


def warn_if_unmarked(log: StepLog, name: str, kind: str, fields: Document, ended: Document) -> None:
    """`ended` is the question, decision or hold as the mesh has it."""
    if name not in log.path.records or log.path.records[name].get("mark"):
        return
    now = asked_in(kind, fields) or {}
    asked = {member: ended.get(member) or type(now[member])() for member in now}
    if "amount" in now and Decimal(now["amount"]) == Decimal(asked["amount"] or 0):
        asked["amount"] = now["amount"]
    if asked != now:
        reason = mismatch_of(name, kind, now, asked)
        logger.warning("task %s: %s; the outcome belongs to the recorded one", log.task, reason)
