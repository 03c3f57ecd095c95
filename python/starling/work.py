"""Work: tasks that are offered to whoever has the skill, and what became of them."""

from __future__ import annotations

import asyncio
import math
from collections.abc import AsyncGenerator, Mapping
from contextlib import aclosing, suppress
from typing import Any, Literal, TypeAlias, overload

from .bids import BidEntry
from .errors import Error, Invalid, NoQuorum, Overloaded, Unknown, error_of
from .local_node import log
from .named_errors import DeadLettered, TaskCancelled, TimedOut, TooManyConnections
from .records import TaskInfo
from .runs import lending_slot
from .session import Session
from .tracing import fresh_id, handled
from .wire import path_of, query_of

WAITING_MAX = 64  # offers that have a connection each until they end; further ones ask now and then
LOOK_FIRST = 0.05  # seconds between two looks for the end of a task; doubles up to LOOK_LAST
LOOK_LAST = 1.0
REASON_WITHIN = 1.0  # seconds for the node to say why a task has not ended
HINT_AFTER = 3.0  # seconds without a result
ENDED = ("done", "dead", "cancelled")
FIRST_OFFER_COUNTS = "an id that was offered before retains its first require= and within="

Prefer: TypeAlias = str | Mapping[str, float] | None


class Work(Session):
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
        within: float | None = None,
        id: str | None = None,
        require: str | None = None,
        prefer: Prefer = None,
        bid_within: float | None = None,
        wait: Literal[True] = True,
        **more: Any,
    ) -> Any: ...

    @overload
    async def offer(
        self,
        skill: str,
        data: Any = None,
        *,
        within: float | None = None,
        id: str | None = None,
        require: str | None = None,
        prefer: Prefer = None,
        bid_within: float | None = None,
        wait: Literal[False],
        **more: Any,
    ) -> TaskInfo: ...

    async def offer(
        self,
        skill: str,
        data: Any = None,
        *,
        within: float | None = None,
        id: str | None = None,
        require: str | None = None,
        prefer: Prefer = None,
        bid_within: float | None = None,
        wait: bool = True,
        **more: Any,
    ) -> Any:
        """Submits a task and returns its result. With wait=False, returns once the task is
        stored.

        The task is dead-lettered if it is unfinished after `within` seconds. `id` is an idempotency
        key: for a day, it refers to the same task for every client. Other keyword arguments, such
        as priority=9 or attempts=3, are passed to the node. Raises DeadLettered or TaskCancelled if
        the task ends without a result.

        An existing task retains the deadline and the other options of its first offer. If it has
        not ended after `within` plus the timeout of connect(), the call raises TimedOut with the
        reason.

        `require` is a condition on a worker's labels and bid, such as '.gpu >= 16 and .bid.cost <=
        5'. `prefer` is "cheapest", "fastest", "confident", "reliable", or weights such as {"cost":
        1, "seconds": 0.1}. Bid functions have `bid_within` seconds to answer, 1 by default.
        """
        if more.get("reason"):
            raise Invalid(
                f"offer({skill!r}): reason= is not supported, because a task stores no reason",
                "put it in the task's data",
            )
        if (id and "key" in more) or (data is not None and "payload" in more):
            raise Invalid(
                f"offer({skill!r}): key= is the same as id=, and payload= the same as data",
                "pass only one of each",
            )
        fresh = fresh_id()
        fields = {"skill": skill, "payload": data, "key": id or fresh, **more}
        fields |= _auction_fields(require, prefer, bid_within)
        if within is not None:
            fields["deadline_ms"] = max(1, round(within * 1000))
        self._signed(None, fields).pop("reason", None)
        fields.setdefault("trace", fresh)
        if not wait:
            return TaskInfo.of(await self._node.call("POST", "/v1/tasks", fields, safe=True))
        hint = None
        if skill not in self._offered:
            self._offered.add(skill)
            hint = asyncio.create_task(self._tell_if_it_waits(fields), name=f"hint {skill}")
        try:
            with lending_slot():
                return _result_of(await self._ended(fields, math.inf if within is None else within))
        finally:
            if hint is not None:
                hint.cancel()

    async def _tell_if_it_waits(self, fields: dict[str, Any]) -> None:
        """A misspelt skill looks like a program that hangs: says so, once a skill."""
        await asyncio.sleep(HINT_AFTER)
        with suppress(Error):
            offered = await self._node.call("POST", "/v1/tasks", fields, safe=True)
            while (task := await self.task(offered["id"])).state == "open":
                await asyncio.sleep(HINT_AFTER)
            if task.state == "waiting":
                why = "no agent has it yet" if task.why == "no_agent" else task.why
                if task.bids:
                    why += f"; the bids are {task.bids}"
                log.warning("a task for the skill %r waits: %s", fields["skill"], why)

    async def _ended(self, fields: dict[str, Any], within: float) -> TaskInfo:
        """Offers the task and waits for its end."""
        node, outer = self._node, handled.get()
        # The slot of a handler that waits here can do the task that it offers.
        if outer and outer[1] is node:
            fields = {**fields, "within": outer[0]}
        waits = within + node.timeout
        until = asyncio.get_running_loop().time() + waits
        if self._waiting < WAITING_MAX:
            self._waiting += 1
            try:
                waiting = {**fields, "wait": True}
                if waits < math.inf:
                    waiting.setdefault("timeout_ms", round(waits * 1000))
                    waits += REASON_WITHIN
                ended = await node.call("POST", "/v1/tasks", waiting, safe=True, waits=waits)
                return TaskInfo.of(ended)
            except TooManyConnections:
                pass
            except TimedOut as error:
                if error.changed == "yes" and asyncio.get_running_loop().time() >= until:
                    error.hint += f"; {FIRST_OFFER_COUNTS}"
                raise
            finally:
                self._waiting -= 1
        task = TaskInfo.of(await node.call("POST", "/v1/tasks", fields, safe=True))
        pause = LOOK_FIRST
        while task.state not in ENDED:
            if asyncio.get_running_loop().time() >= until:
                raise TimedOut(
                    f"task {task.id} has not ended: it is {task.state} {task.why}".rstrip(),
                    f"the task continues; {FIRST_OFFER_COUNTS}",
                    code="E203",
                    changed="yes",
                )
            await asyncio.sleep(pause)
            pause = min(2 * pause, LOOK_LAST)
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
        bid_within: float | None = None,
    ) -> list[BidEntry]:
        """Collects the bids for a task without creating it, and returns them best first.

        The parameters are those of offer(). The worker that would win has the outcome "won".
        """
        fields = {"skill": skill, "payload": data, **_auction_fields(require, prefer, bid_within)}
        self._signed(None, fields).pop("reason", None)
        waits = bid_within + self._node.timeout if bid_within else 0.0
        table = await self._node.call("POST", "/v1/bids", fields, safe=True, waits=waits)
        if table["omitted"]:
            log.warning("the bids for %r omit %d workers that rank last", skill, table["omitted"])
        return [BidEntry.of(each) for each in table["items"]]

    async def task(self, id: str) -> TaskInfo:
        """Returns a task with its worker, bids and result.

        Like every method that takes a task, it accepts the `id` of its TaskInfo or the `id=` that
        it was offered with.
        """
        return TaskInfo.of(await self._node.call("GET", path_of("tasks", id)))

    async def result(self, id: str, *, within: float | None = None) -> Any:
        """Waits for a task to end, and returns its result.

        Raises DeadLettered or TaskCancelled if it ends without one. After `within` seconds the call
        raises TimedOut, and the task continues.
        """
        timeout_ms = None if within is None else max(1, round(within * 1000))
        path = path_of("tasks", id, "result") + query_of({"timeout_ms": timeout_ms})
        waits = math.inf if within is None else within + self._node.timeout
        return _result_of(TaskInfo.of(await self._node.call("GET", path, waits=waits)))

    async def watch_task(self, id: str) -> AsyncGenerator[TaskInfo, None]:
        """Yields a task, and then again whenever its state, worker or progress note changes.

        It ends after the task is done, dead or cancelled. Changes in quick succession are merged.
        """
        async with aclosing(self._node.events(path_of("tasks", id, "watch"))) as events:
            async for name, document in events:
                if name == "error":
                    raise error_of(400, document)
                if name == "task":
                    yield TaskInfo.of(document)
                    if document["state"] in ENDED:
                        return

    async def tasks(self, state: str | None = None) -> list[TaskInfo]:
        """Returns the stored tasks, optionally only those in one state, without their results."""
        return await self._listed("/v1/tasks", state=state)

    async def cancel(self, id: str, reason: str = "") -> TaskInfo:
        """Cancels a task. The returned value shows how the task actually ended."""
        path = path_of("tasks", id) + query_of({"reason": reason})
        return TaskInfo.of(await self._node.call("DELETE", path, safe=True))

    async def dead_letters(self) -> list[TaskInfo]:
        """Returns the dead-lettered tasks."""
        return await self._listed("/v1/dead-letters")

    async def dead_letter(self, id: str) -> TaskInfo:
        """Returns one dead-lettered task, with its history in `document`."""
        return TaskInfo.of(await self._node.call("GET", path_of("dead-letters", id)))

    async def requeue_dead_letter(self, id: str) -> TaskInfo:
        """Retries a dead-lettered task with all its attempts. It keeps its id and history."""
        return TaskInfo.of(await self._node.call("POST", path_of("dead-letters", id, "requeue")))

    async def drop_dead_letter(self, id: str) -> TaskInfo:
        """Discards a dead-lettered task, so that it is not listed again."""
        return TaskInfo.of(await self._node.call("DELETE", path_of("dead-letters", id)))

    async def _listed(self, path: str, **query: Any) -> list[TaskInfo]:
        tasks: list[TaskInfo] = []
        async for page in self._pages(path, "last", **query):
            tasks += map(TaskInfo.of, page["items"])
        return tasks


def _auction_fields(
    require: str | None, prefer: Prefer, bid_within: float | None
) -> dict[str, Any]:
    """Only the fields that were given, so that other offers still work with an older node."""
    if bid_within is not None and not 0 < bid_within < math.inf:
        raise Invalid(f"invalid bid_within={bid_within}", "use more than 0 and at most 30 seconds")
    fields = {
        "require": require,
        "prefer": dict(prefer) if isinstance(prefer, Mapping) else prefer,
        "bid_within_ms": bid_within and max(1, round(bid_within * 1000)),
    }
    return {name: value for name, value in fields.items() if value is not None}


def _result_of(task: TaskInfo) -> Any:
    if task.state == "dead":
        raise DeadLettered(
            f"task {task.id} ({task.skill}) was dead-lettered: {task.why}",
            f"await mesh.dead_letter({task.id!r}) has its history",
            code="E509",
            changed="yes",
            current=task.document,
        )
    if task.state == "cancelled":
        raise TaskCancelled(
            f"task {task.id} ({task.skill}) was cancelled",
            f"await mesh.task({task.id!r}) has the reason",
            code="E510",
            changed="yes",
            current=task.document,
        )
    return task.result
