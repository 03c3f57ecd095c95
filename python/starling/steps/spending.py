"""The requests with which a run reports what it has spent. They count even if the run is over."""

from __future__ import annotations

import asyncio
import secrets
from contextlib import suppress

from ..errors import Error, Invalid
from ..limits import Amount, _cost
from ..records import Document
from ..transport.local_node import log
from ..transport.wire import not_a_string
from .step_log import StepLog, current_step

UNWIND_WITHIN = 10.0  # seconds for which a cancelled caller still awaits its request

_sending: set[asyncio.Task[None]] = set()  # the event loop only has weak references


def require_step(method: str) -> None:
    if current_step() is None:
        raise Invalid(
            f"{method} is outside a step, so each run of the task would repeat it",
            "call it in the function of the step that spends the amount",
        )


async def check_limit(steps: StepLog, limit: str) -> None:
    await steps.link.spend("charge", {"limit": _checked(limit)})


async def charge(steps: StepLog, limit: str, amount: Amount) -> None:
    fields = {"limit": _checked(limit), "amount": str(cost := _cost(amount))}
    if cost:
        await _send_amount(steps, "charge", fields | {"id": secrets.token_hex(16)})


async def settle_stopped(steps: StepLog, fields: Document) -> None:
    """An error would replace the cancellation that unwinds the handler."""
    with suppress(Error):
        await _send_amount(steps, "settle", fields)


def _checked(limit: object) -> str:
    if not isinstance(limit, str):
        raise not_a_string("name of a limit", limit)
    return limit


async def _send_amount(steps: StepLog, action: str, fields: Document) -> None:
    amount = fields.get("amount") or fields["spent"]
    await send(steps, action, fields, f"{amount} of {fields['limit']!r}, which the limit may lack")


async def send(steps: StepLog, action: str, fields: Document, spent: str) -> None:
    """A cancellation does not interrupt the request, because the amount is spent."""

    def on_done(job: asyncio.Task[None]) -> None:
        _sending.discard(job)
        if not job.cancelled() and (error := job.exception()):
            log.warning("task %s has spent %s: %s", steps.task, spent, error)

    job = asyncio.create_task(steps.link.spend(action, fields))
    _sending.add(job)
    job.add_done_callback(on_done)
    try:
        await asyncio.shield(job)
    except asyncio.CancelledError:
        await asyncio.wait([job], timeout=UNWIND_WITHIN)
        raise
