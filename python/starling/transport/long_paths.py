"""Lets the default timeout grow with the round trip, as it does in the node.

Only a request that is about to time out pays for this, with one more request to the node.
"""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable
from contextlib import closing, suppress
from typing import Any

from ..errors import Error
from .wire import Broken, Connection, document_in, request_bytes

DEFAULT_TIMEOUT = 5.0
ASKED_AHEAD = 0.4  # seconds before the deadline; the node's own timeout has passed by then
ROUND_TRIPS = 10
LONGEST = 60.0

_running: set[asyncio.Task[None]] = set()


def extend_soon(late: Connection, connect: Callable[[], Awaitable[Connection]]) -> None:
    """Moves the deadline of the connection's request if the node's longest round trip is long."""
    late.may_wait_longer = False
    task = asyncio.ensure_future(_extend(late, late.deadline, connect))
    _running.add(task)
    task.add_done_callback(_running.discard)


async def _extend(
    late: Connection, deadline: float, connect: Callable[[], Awaitable[Connection]]
) -> None:
    with suppress(Error, Broken), closing(await connect()) as connection:
        connection.deadline = deadline
        members = document_in(await connection.ask(request_bytes("GET", "/v1/members")))["items"]
        if late.deadline == deadline:  # it still waits for the same response
            late.deadline += growth(members)


def growth(members: list[dict[str, Any]]) -> float:
    """The seconds by which a node with these members extends the default timeout."""
    farthest: float = max((each.get("round_trip_us") or 0 for each in members), default=0) / 1e6
    return max(0.0, min(ROUND_TRIPS * farthest, LONGEST) - DEFAULT_TIMEOUT)
