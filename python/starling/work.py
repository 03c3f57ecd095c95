"""Work: tasks that are offered to whoever has the skill."""

from __future__ import annotations

import asyncio
import math
from collections.abc import Callable
from contextlib import suppress
from datetime import datetime
from typing import Any, Literal, Unpack, overload

from .bids import BidEntry
from .blocking_task import AnyTaskFirst
from .client.generics import UNTYPED, T, TypeOf
from .client.handler_types import D, DataFirst, NoData, Payload, Unsolved
from .client.offer_sources import source_in_handler
from .client.offers import (
    After,
    IfDead,
    OfferOptions,
    Prefer,
    When,
    auction_fields,
    duration_fields,
    order_and_retry_fields,
    result_of,
    start_fields,
)
from .client.skill_names import result_type_of, skill_of
from .client.task_calls import ENDED, TaskCalls
from .codec.decoding import shape_of
from .codec.shapes import Shape
from .durations import Duration, in_seconds
from .errors import Error, Invalid, NoQuorum, Overloaded, Unknown
from .fences import refuse_fence
from .named_errors import TimedOut, TooManyConnections
from .records import TaskInfo
from .steps import step_ids
from .tracing import fresh_id, parent_task
from .transport.backoff import Backoff
from .transport.local_node import log
from .transport.wire import given, milliseconds, not_a_string, timeout_field
from .workers.runs import current_run

WAITING_MAX = 64  # offers that have a connection each until they end; further ones ask now and then
LOOK_FIRST = 0.05  # seconds between two looks for the end of a task; doubles up to LOOK_LAST
LOOK_LAST = 1.0
REASON_WITHIN = 1.0  # seconds for the node to say why a task has not ended
HINT_AFTER = 3.0  # seconds without a result
INTENDED_WAITS = (
    *("sleep", "event", "human", "subtask", "dependency", "check"),
    *("lock", "vote", "order"),
)
FIRST_OFFER_COUNTS = "an id that was offered before retains its first require= and within="


class Work(TaskCalls):
    """Offers of tasks. A task survives its worker, and its result is accepted once."""

    def __init__(self, agent: str) -> None:
        super().__init__(agent)
        self._waiting = 0  # offers that have a connection each
        self._offered: set[str] = set()  # skills

    @overload
    async def offer(
        self,
        skill: str,
        data: Any = None,
        *,
        returns: TypeOf[T] | None = UNTYPED,
        wait: Literal[True] = True,
        **options: Unpack[OfferOptions],
    ) -> T: ...

    @overload
    async def offer(
        self, skill: str, data: Any = None, *, wait: Literal[False], **options: Unpack[OfferOptions]
    ) -> TaskInfo: ...

    @overload
    async def offer(
        self, skill: str, data: Any = None, *, wait: bool, **options: Unpack[OfferOptions]
    ) -> Any: ...

    @overload
    async def offer(
        self,
        skill: AnyTaskFirst[D, T],
        data: Payload[D, Unsolved],
        *,
        returns: TypeOf[T] | None = UNTYPED,
        wait: Literal[True] = True,
        **options: Unpack[OfferOptions],
    ) -> T: ...

    @overload
    async def offer(
        self,
        skill: DataFirst[D, T],
        data: Payload[D, Unsolved],
        *,
        returns: TypeOf[T] | None = UNTYPED,
        wait: Literal[True] = True,
        **options: Unpack[OfferOptions],
    ) -> T: ...

    @overload
    async def offer(
        self,
        skill: NoData[T] | AnyTaskFirst[None, T],
        data: None = None,
        *,
        returns: TypeOf[T] | None = UNTYPED,
        wait: Literal[True] = True,
        **options: Unpack[OfferOptions],
    ) -> T: ...

    @overload
    async def offer(
        self,
        skill: AnyTaskFirst[D, Any],
        data: Payload[D, Unsolved],
        *,
        wait: Literal[False],
        **options: Unpack[OfferOptions],
    ) -> TaskInfo: ...

    @overload
    async def offer(
        self,
        skill: DataFirst[D, Any],
        data: Payload[D, Unsolved],
        *,
        wait: Literal[False],
        **options: Unpack[OfferOptions],
    ) -> TaskInfo: ...

    @overload
    async def offer(
        self,
        skill: NoData[Any] | AnyTaskFirst[None, Any],
        data: None = None,
        *,
        wait: Literal[False],
        **options: Unpack[OfferOptions],
    ) -> TaskInfo: ...

    async def offer(
        self,
        skill: str | Callable[..., Any],
        data: Any = None,
        *,
        returns: Any = None,
        wait: bool = True,
        within: Duration | None = None,
        id: str | None = None,
        attempts: int | None = None,
        retry_for: Duration | None = None,
        order_key: str | None = None,
        run_limit: Duration | None = None,
        timeout: Duration | None = None,
        priority: int | None = None,
        if_dead: IfDead = None,
        quorum: bool = True,
        at: datetime | None = None,
        after: After = None,
        when: When = None,
        check: str | None = None,
        require: str | None = None,
        prefer: Prefer = None,
        bid_within: Duration | None = None,
        backoff_min: Duration | None = None,
        backoff_max: Duration | None = None,
        estimate: Duration | None = None,
        agent: str | None = None,
        trace: str | None = None,
        reason: None = None,
    ) -> Any:
        """Submits a task and returns its result.

        Args:
            skill: The skill that a worker needs, or its handler. With a handler, type checkers
                check `data`, and its return annotation is the default of `returns`.
            data: The payload: a JSON value, bytes, or a typed value such as a dataclass.
            returns: A class such as a dataclass, into which the result is decoded.
            wait: If False, return as soon as the task is stored.
            within: Dead-letter the task if it is unfinished after this many seconds. An offer that
                a handler waits for gets less time than the handler's own task has left.
            id: An idempotency key. For a day, it refers to the same task for every client, and that
                task retains the deadline and the other options of its first offer.
            attempts: Dead-letter the task after this many failures. Without it and `retry_for`, the
                policy or the skill decides, and the default is 5.
            retry_for: Retry the task until this many seconds after its first failure.
            order_key: Tasks with the same value, such as the id of a conversation, run one at a
                time in the order of their offers. A task keeps its turn while it waits.
            run_limit: The timeout of each attempt.
            timeout: Raise TimedOut after this time. The task continues.
            priority: 0 to 9, where 9 is the highest.
            if_dead: What happens if `id` names a dead letter. With "restart", the task starts over
                without its steps. With "resume", it is requeued with them. With "keep", the offer
                gets the dead letter. By default, only a dead letter without steps starts over.
            quorum: If False, only this node stores the task, so it also runs without a quorum. It
                is lost with this node's disk, has no steps, and `id` names it at this node only.
            at: Start the task no earlier than this. A datetime without a zone is local time.
            after: Up to 256 tasks, or their ids, that must end first. The handler finds their
                results in `task.inputs`.
            when: With "done", the default, the task is dead-lettered if one of `after` fails. With
                "failed", it runs only in that case, and is cancelled otherwise. With "ended", it
                runs in both cases.
            check: The skill of another agent that must accept the result. It receives `data`,
                `result` and `worker`, and returns {"accept": bool, "reason": str}. After a
                rejection, the task runs again with the reasons in `task.feedback`.
            require: A condition on a worker's labels and bid, such as '.gpu >= 16 and .bid.cost <=
                5'.
            prefer: "cheapest", "fastest", "confident", "reliable", or weights such as {"cost": 1,
                "seconds": 0.1}.
            bid_within: The seconds that bid functions have to answer, 1 by default.
            backoff_min, backoff_max: The first and the longest delay after a failure.
            estimate: The expected run time, for bidding.
            agent, trace: The agent and trace id to record, instead of those of the caller.
            reason: Not supported, because a task stores no reason.

        Returns:
            The result, or with wait=False a TaskInfo.

        Raises:
            DeadLettered: The task failed permanently. If its deadline passed, the error is also a
                TimeoutError.
            TaskCancelled: The task was cancelled.
            ValueMismatch: The task is done, but its result does not fit `returns`.
            Invalid: `skill` is a function that is not the handler of exactly one skill.
            TaskNotFound: A task in `after` does not exist.
            OfferedElsewhere: Without a quorum, an earlier try of the step used another node.
            Deadlock: The handler that waits here is part of a cycle of waiting tasks.
            TimedOut: The task has not ended after `within` plus the timeout of connect().
        """
        skill, returns = _skill_and_result_type(skill, returns, wait)
        if reason:
            raise Invalid(
                f"offer({skill!r}): reason= is not supported, because a task stores no reason",
                "put it in the task's data",
            )
        if id and not isinstance(id, str):
            raise not_a_string("id", id)
        shape = None if returns is None else _result_shape(skill, returns, wait)
        refuse_fence("offer()", None if id else data)
        fresh = fresh_id()
        fields = {"skill": skill, "payload": data, "key": id or step_ids.provisional() or fresh}
        if quorum:
            fields["source"] = (id and source_in_handler(id)) or fresh
        else:
            fields["quorum"] = False
        if if_dead is not None:
            fields["if_dead"] = if_dead
        if (priority, attempts, agent, trace, timeout) != (None,) * 5:
            fields |= given(priority=priority, attempts=attempts, agent=agent, trace=trace)
            fields |= given(timeout_ms=timeout_field(timeout))
        if (run_limit, backoff_min, backoff_max, estimate) != (None,) * 4:
            fields |= duration_fields(run_limit, backoff_min, backoff_max, estimate)
        if (require, prefer, bid_within) != (None,) * 3:
            fields |= auction_fields(require, prefer, bid_within)
        if (order_key, retry_for) != (None, None):
            fields |= order_and_retry_fields(order_key, retry_for)
        if (at, after, when, check) != (None,) * 4:
            fields |= start_fields(at, after, when, check)
        if within is not None:
            fields["deadline_ms"] = max(1, milliseconds("within", within))
        self._signed(None, fields).pop("reason", None)
        fields.setdefault("trace", fresh)
        if not wait:
            return TaskInfo.of(await self._submit(fields))
        return result_of(await self._await_offer(fields, in_seconds(within)), shape)

    def _may_repeat(self, fields: dict[str, Any]) -> bool:
        """Without a quorum, the same key at another node would be another task."""
        return "quorum" not in fields or not self._node.is_remote

    async def _submit(self, fields: dict[str, Any], waits: float = 0.0) -> Any:
        safe = self._may_repeat(fields)
        return await self._node.call("POST", "/v1/tasks", fields, safe=safe, waits=waits)

    async def _await_offer(self, fields: dict[str, Any], within: float | None) -> TaskInfo:
        hint = None
        if (skill := fields["skill"]) not in self._offered and self._may_repeat(fields):
            self._offered.add(skill)
            hint = asyncio.create_task(self._tell_if_it_waits(fields), name=f"hint {skill}")
        if run := current_run.get():
            run.waits += 1  # its slot may serve the subtask meanwhile
        try:
            return await self._ended(fields, within)
        finally:
            if run:
                run.waits -= 1
            if hint is not None:
                hint.cancel()

    async def _tell_if_it_waits(self, fields: dict[str, Any]) -> None:
        """A misspelt skill looks like a program that hangs: says so, once a skill."""
        await asyncio.sleep(HINT_AFTER)
        with suppress(Error):
            offered = await self._submit(_without_timeout(fields))
            while (task := await self.task(offered["id"])).state == "open":
                await asyncio.sleep(HINT_AFTER)
            if task.state == "waiting" and task.why not in INTENDED_WAITS:
                why = "no agent has it yet" if task.why == "no_agent" else task.why
                if task.bids:
                    why += f"; the bids are {task.bids}"
                log.warning("a task for the skill %r waits: %s", fields["skill"], why)

    async def _ended(self, fields: dict[str, Any], within: float | None) -> TaskInfo:
        """Offers the task and waits for its end."""
        node, clock = self._node, asyncio.get_running_loop().time
        # The slot of a handler that waits here can do the task that it offers.
        if parent := parent_task(node.path):
            fields = {**fields, "within": parent}
        waits = math.inf if within is None else within + node.timeout
        timeout_ms = fields.get("timeout_ms")
        until = clock() + min(waits, (timeout_ms or math.inf) / 1000)
        is_queued = self._waiting >= WAITING_MAX
        if not is_queued:
            self._waiting += 1
            try:
                waiting = {**fields, "wait": True}
                if waits < math.inf:
                    waiting.setdefault("timeout_ms", round(waits * 1000))
                    waits += REASON_WITHIN
                ended = await self._submit(waiting, waits)
                return TaskInfo.of(ended)
            except TooManyConnections:
                pass
            except TimedOut as error:
                if error.changed == "yes" and not timeout_ms and clock() >= until:
                    error.hint += f"; {FIRST_OFFER_COUNTS}"
                raise
            finally:
                self._waiting -= 1
        task = TaskInfo.of(await self._submit(_without_timeout(fields)))
        backoff = Backoff(LOOK_FIRST, LOOK_LAST)
        while task.state not in ENDED:
            if clock() >= until:
                raise TimedOut(
                    f"task {task.id} has not ended: it is {task.state} {task.why}".rstrip(),
                    f"the task continues; {FIRST_OFFER_COUNTS}",
                    code="E203",
                    changed="yes",
                )
            # Only a waiting call lends the parent's slot and permit, which the task may need.
            if parent and is_queued and self._waiting < WAITING_MAX and self._may_repeat(fields):
                left = until - clock()
                if timeout_ms:
                    fields = {**fields, "timeout_ms": max(1, round(1000 * left))}
                within = None if within is None else max(left - node.timeout, 0)
                return await self._ended(fields, within)
            await asyncio.sleep(backoff.take())
            try:
                with suppress(NoQuorum, Overloaded, Unknown):  # the mesh keeps the task meanwhile
                    task = await self.task(task.id)
            except Error as error:
                error.changed = "yes"  # the task was submitted
                raise
        return task

    async def bids(
        self,
        skill: str,
        data: Any = None,
        *,
        require: str | None = None,
        prefer: Prefer = None,
        bid_within: Duration | None = None,
    ) -> list[BidEntry]:
        """Collects the bids for a task without creating it.

        Args:
            skill, data, require, prefer, bid_within: As for offer().

        Returns:
            The bids, best first. The worker that would win has the outcome "won".
        """
        fields = {"skill": skill, "payload": data, **auction_fields(require, prefer, bid_within)}
        self._signed(None, fields).pop("reason", None)
        waits = in_seconds(bid_within) + self._node.timeout if bid_within else 0.0
        table = await self._node.call("POST", "/v1/bids", fields, safe=True, waits=waits)
        if table["omitted"]:
            log.warning("the bids for %r omit %d workers that rank last", skill, table["omitted"])
        return [BidEntry.of(each) for each in table["items"]]


def _without_timeout(fields: dict[str, Any]) -> dict[str, Any]:
    """The node refuses a timeout in an offer that does not wait."""
    return {name: value for name, value in fields.items() if name != "timeout_ms"}


def _skill_and_result_type(
    skill: str | Callable[..., Any], returns: Any, wait: bool
) -> tuple[str, Any]:
    if not callable(skill):
        return skill, returns
    return skill_of(skill), result_type_of(skill) if wait and returns is None else returns


def _result_shape(skill: str, returns: Any, wait: bool) -> Shape:
    if not wait:
        raise Invalid(
            f"offer({skill!r}): returns= has no effect with wait=False",
            "pass it to mesh.result() instead",
        )
    return shape_of(returns)
