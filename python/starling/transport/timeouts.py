"""Timeouts that also work in the cleanup of a cancelled task.

There, asyncio.timeout raises CancelledError instead of TimeoutError before Python 3.11.3, and
Debian 12 has 3.11.2.
"""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager


@asynccontextmanager
async def time_limit(limit: float | asyncio.Timeout | None) -> AsyncIterator[asyncio.Timeout]:
    """Works like asyncio.timeout. It takes seconds, or a timeout that has not been entered."""
    if not isinstance(limit, asyncio.Timeout):
        limit = asyncio.timeout(limit)
    task = asyncio.current_task()
    assert task is not None
    earlier_requests = task.cancelling()
    try:
        async with limit:
            yield limit
    except asyncio.CancelledError as cause:
        if limit.expired() and task.cancelling() <= earlier_requests:
            raise TimeoutError from cause
        raise
