"""How a worker competes for tasks: its description, its labels, and its bid or bid function.

    `bid` event ──bid function──> Bid | Decline | any other end: the bid has failed
                       └── its time is over: a coroutine is cancelled, and nothing is sent

Every way out of a bid function is reported or shows as late, and the worker keeps serving.
"""

from __future__ import annotations

import asyncio
import math
from collections.abc import Awaitable, Callable, Mapping
from typing import Any, NamedTuple, TypeAlias

from ..bids import NUMBERS, Bid, BidRequest
from ..codec.values import from_json, to_json
from ..errors import Decline, Invalid
from ..records import Document
from ..tracing import follow
from ..transport.local_node import LocalNode, log
from .bid_answers import send_answer
from .handlers import arguments_of, check_handler, is_async
from .runs import Run, is_ctrl_c, outcome_of, reason_of

BidFunction: TypeAlias = Callable[..., Bid | Awaitable[Bid]]

THREADS_MAX = 256  # of one bid function; a thread that hangs cannot be stopped
TIMER_STEP = 0.01  # seconds; the shortest time between two searches for late bids


class _Job(NamedTuple):
    task: asyncio.Task[None]
    request: BidRequest
    deadline: float


class Bidding:
    """The terms of one worker, and the calls of its bid function."""

    def __init__(
        self, description: str, labels: Mapping[str, Any] | None, bid: Bid | BidFunction | None
    ) -> None:
        if not isinstance(description, str):
            raise Invalid(f"invalid description={description!r}", "use a string")
        if labels is not None and not isinstance(labels, Mapping):
            raise Invalid(f"invalid labels={labels!r}", 'use a dict such as {"region": "eu"}')
        self.fields: dict[str, Any] = {"description": description}  # for /v1/serve
        self.labels: dict[str, Any] = from_json(to_json(dict(labels or {})))
        if isinstance(bid, Bid):
            self.fields["bid"] = _fields_of(bid)
        elif callable(bid):
            check_handler(bid)
            self.fields["bidder"] = True
            self._function, self._is_async, self._arguments = bid, is_async(bid), arguments_of(bid)
        elif bid is not None:
            raise Invalid(
                f"invalid bid={bid!r}", "use starling.Bid(cost=2), or a function that returns one"
            )
        self._jobs: dict[str, _Job] = {}  # by the id of the bid request
        self._timer: asyncio.TimerHandle | None = None  # one for all jobs, as few are late
        self._timer_at = math.inf
        self._threads: set[Run] = set()

    def begin(self, node: LocalNode, document: Document) -> None:
        """Answers a `bid` event in the background."""
        request = BidRequest(
            document["skill"],
            document["payload"],
            document["task"],
            document["key"],
            document["agent"],
            document["within_ms"] / 1000,
        )
        loop = asyncio.get_running_loop()
        task = loop.create_task(self._answer(node, document, request))
        deadline = loop.time() + request.within
        self._jobs[document["id"]] = _Job(task, request, deadline)
        if deadline < self._timer_at:
            self._set_timer(deadline)

    def cancel(self) -> None:
        """Abandons the open bids. The node fails them when the worker's stream ends."""
        for job in self._jobs.values():
            job.task.cancel()
        self._jobs.clear()
        self._set_timer(math.inf)

    def _set_timer(self, at: float) -> None:
        if self._timer is not None:
            self._timer.cancel()
        self._timer, self._timer_at = None, at
        if at < math.inf:
            self._timer = asyncio.get_running_loop().call_at(at, self._cancel_late_jobs)

    def _cancel_late_jobs(self) -> None:
        now = asyncio.get_running_loop().time()
        for late in [name for name, job in self._jobs.items() if job.deadline <= now]:
            task, request, _ = self._jobs.pop(late)
            task.cancel()
            log.warning(
                "skill %s: the bid function took over %g s; make it faster, or raise bid_within= "
                "of the offer (an ask allows a quarter of its budget, and at most 1 s)",
                *(request.skill, request.within),
            )
        first = min((job.deadline for job in self._jobs.values()), default=math.inf)
        self._set_timer(max(first, now + TIMER_STEP))

    async def _answer(self, node: LocalNode, document: Document, request: BidRequest) -> None:
        follow(document)
        try:
            answer = await self._outcome(request)
        finally:
            self._jobs.pop(document["id"], None)
        answer["request"] = document["id"]
        send_answer(node, request.skill, answer)

    async def _outcome(self, request: BidRequest) -> Document:
        """Calls the bid function, and returns the fields of the answer."""
        try:
            return {"bid": _fields_of(await self._call(request))}
        except BaseException as error:
            job = asyncio.current_task()
            is_cancelled = isinstance(error, asyncio.CancelledError) and job and job.cancelling()
            if is_cancelled or is_ctrl_c(error) or isinstance(error, GeneratorExit):
                raise
            outcome = outcome_of(error)
            if isinstance(outcome.error, Decline):
                return {"bid": {"declined": True, "reason": reason_of(outcome.error.why)}}
            log.error("skill %s: the bid function failed", request.skill, exc_info=error)
            return {"bid": {"reason": outcome.reason}, "failed": True}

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
    fields: Document = {} if bid.reason == "" else {"reason": reason_of(bid.reason)}
    for name in NUMBERS:
        if (value := getattr(bid, name)) is not None:
            fields[name] = float(value)
    return fields
