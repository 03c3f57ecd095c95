"""Reports a request to a model for the cost of its task."""

from __future__ import annotations

import secrets

from ..durations import Duration
from ..errors import Invalid
from ..transport.wire import milliseconds, not_a_string
from .spending import send
from .step_log import StepLog


async def report_usage(
    steps: StepLog,
    model: str,
    *,
    input_tokens: int = 0,
    output_tokens: int = 0,
    cached_tokens: int = 0,
    took: Duration = 0,
) -> None:
    """The caller must ensure that a replay does not repeat the call."""
    if not isinstance(model, str):
        raise not_a_string("name of a model", model)
    counts = {
        "input_tokens": input_tokens,
        "output_tokens": output_tokens,
        "cached_tokens": cached_tokens,
    }
    for name, count in counts.items():
        if not isinstance(count, int) or isinstance(count, bool) or count < 0:
            raise Invalid(f"invalid {name}={count!r:.60}", "pass a whole number of at least 0")
    fields = {"model": model, "took_ms": milliseconds("took", took), "id": secrets.token_hex(8)}
    await send(steps, "usage", fields | counts, f"a request to {model!r}, which its cost may lack")
