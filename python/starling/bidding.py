"""How a worker competes for tasks: its description, its labels, and its bid or bid function.

    `bid` event ──bid function──> Bid | Decline | any other end: the bid has failed
                       └── its time is over: a coroutine is cancelled, and nothing is sent

Every way out of a bid function is reported or shows as late, and the worker keeps serving.
"""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable, Mapping
from contextlib import suppress
from typing import Any, TypeAlias

from .bids import NUMBERS, Bid, BidRequest
from .errors import Decline, Error, Invalid
from .handlers import arguments_of, check_handler, is_async
from .local_node import LocalNode, log
from .named_errors import BidMalformed
from .records import Document
from .runs import Run, is_ctrl_c, outcome_of, reason_of
from .tracing import follow
from .values import to_json
from .wire import path_of

BidFunction: TypeAlias = Callable[..., Bid | Awaitable[Bid]]

THREADS_MAX = 256  # of one bid function; a thread that hangs cannot be stopped


class Bidding:
    """The terms of one worker, and the calls of its bid function."""

    def __init__(
        self, description: str, labels: Mapping[str, Any] | None, bid: Bid | BidFunction | None
    ) -> None:
        if not isinstance(description, str):
            raise Invalid(f"invalid description={description!r}", "use a string")
        if labels is not None and not isinstance(labels, Mapping):
            raise Invalid(f"invalid labels={labels!r}", 'use a dict such as {"region": "eu"}')
        self.query: dict[str, Any] = {"description": description}  # for /v1/serve
        if labels:
            self.query["labels"] = to_json(dict(labels)).decode()
        if isinstance(bid, Bid):
            self.query["bid"] = to_json(_fields_of(bid)).decode()
        elif callable(bid):
            check_handler(bid)
            self.query["bidder"] = True
            self._function, self._is_async, self._arguments = bid, is_async(bid), arguments_of(bid)
        elif bid is not None:
            raise Invalid(
                f"invalid bid={bid!r}", "use starling.Bid(cost=2), or a function that returns one"
            )
        self._jobs: set[asyncio.Task[None]] = set()
        self._threads: set[Run] = set()

    def begin(self, node: LocalNode, document: Document) -> None:
        """Answers a `bid` event in the background."""
        job = asyncio.create_task(self._answer(node, document))
        self._jobs.add(job)
        job.add_done_callback(self._jobs.discard)

    def cancel(self) -> None:
        """Abandons the open bids. The node fails them when the worker's stream ends."""
        for job in self._jobs:
            job.cancel()

    async def _answer(self, node: LocalNode, document: Document) -> None:
        follow(document["trace"])
        request = BidRequest(
            document["skill"],
            document["payload"],
            document["task"],
            document["key"],
            document["agent"],
            document["within_ms"] / 1000,
        )
        try:
            async with asyncio.timeout(request.within):
                action, fields = await self._outcome(request)
        except TimeoutError:
            log.warning(
                "skill %s: the bid function took over %g s; raise bid_within= of the offer",
                *(request.skill, request.within),
            )
            return
        with suppress(Error):  # the node shows the bid as late
            try:
                await node.call("POST", path_of("bids", document["id"], *action), fields, safe=True)
            except BidMalformed as error:
                log.error("skill %s: %s", request.skill, error.message)

    async def _outcome(self, request: BidRequest) -> tuple[tuple[str, ...], Document]:
        """The end of the path and the fields of the answer."""
        try:
            return (), {"bid": _fields_of(await self._call(request))}
        except BaseException as error:
            job = asyncio.current_task()
            is_cancelled = isinstance(error, asyncio.CancelledError) and job and job.cancelling()
            if is_cancelled or is_ctrl_c(error) or isinstance(error, GeneratorExit):
                raise
            outcome = outcome_of(error)
            if isinstance(outcome.error, Decline):
                return (), {"bid": {"declined": True, "reason": reason_of(outcome.error.why)}}
            log.error("skill %s: the bid function failed", request.skill, exc_info=error)
            return ("fail",), {"reason": outcome.reason}

    async def _call(self, request: BidRequest) -> Bid:
        run = Run("a bid", request)
        if not self._is_async:
            self._threads = {each for each in self._threads if each.is_in_thread}
            if len(self._threads) >= THREADS_MAX:
                raise RuntimeError(f"{THREADS_MAX} calls of the bid function have not returned")
            self._threads.add(run)
        bid = await run.call(self._function, self._is_async, self._arguments(request.data, request))
        if not isinstance(bid, Bid):
            raise TypeError(
                f"the bid function returned {bid!r:.60}; return starling.Bid or raise Decline"
            )
        return bid


def _fields_of(bid: Bid) -> Document:
    """An integer beyond 64 bits becomes a float, so that the node reports it as out of range."""
    numbers = {name: getattr(bid, name) for name in NUMBERS}
    given = {name: float(value) for name, value in numbers.items() if value is not None}
    return {**given, "reason": reason_of(bid.reason)}
