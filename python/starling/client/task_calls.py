"""The calls that name a task: read it, wait for it, or cancel it."""

from __future__ import annotations

import math
from collections.abc import AsyncGenerator
from contextlib import aclosing

from ..codec.decoding import shape_of
from ..durations import Duration, in_seconds
from ..errors import error_of
from ..records import TaskInfo
from ..task_costs import TaskCost
from ..tracing import parent_task
from ..transport.session import Session
from ..transport.wire import milliseconds, path_of, query_of
from .generics import UNTYPED, T, TypeOf
from .offers import result_of

ENDED = ("done", "dead", "cancelled")
COST_WITHIN = 15.0  # seconds for the node to read a large tree


class TaskCalls(Session):
    """Tasks by their ids."""

    async def task(self, id: str) -> TaskInfo:
        """Reads a task.

        Args:
            id: The `id` of a TaskInfo, or the `id=` that the task was offered with.

        Returns:
            The task with its worker, bids and result.

        Raises:
            NotFound: The mesh has no such task.
        """
        return TaskInfo.of(await self._node.call("GET", path_of("tasks", id)))

    async def task_cost(self, id: str) -> TaskCost:
        """Adds up the tokens, amounts and time of a task and its subtasks, by agent and model.

        Args:
            id: The `id` of a TaskInfo, or the `id=` that the task was offered with.

        Returns:
            The cost. It is `partial` if a subtask has expired, or too few nodes responded.

        Raises:
            NotFound: The mesh has no such task.
        """
        path = path_of("tasks", id, "cost")
        return TaskCost.of(await self._node.call("GET", path, waits=COST_WITHIN))

    async def result(
        self,
        id: str,
        *,
        timeout: Duration | None = None,
        returns: TypeOf[T] | None = UNTYPED,
    ) -> T:
        """Waits for a task to end.

        Args:
            id: The `id` of a TaskInfo, or the `id=` that the task was offered with.
            timeout: How many seconds to wait. The default is no limit.
            returns: A class such as a dataclass, into which the result is decoded.

        Returns:
            The result.

        Raises:
            DeadLettered: The task failed permanently. If its deadline passed, the error is also a
                TimeoutError.
            TaskCancelled: The task was cancelled.
            ValueMismatch: The task is done, but its result does not fit `returns`.
            TimedOut: `timeout` has passed. The task continues.
            Deadlock: The caller is a handler, and the task is a later one of its `order_key`.
        """
        shape = None if returns is None else shape_of(returns)
        timeout_ms = None if timeout is None else max(1, milliseconds("timeout", timeout))
        query = query_of({"timeout_ms": timeout_ms, "within": parent_task(self._node.path)})
        waits = math.inf if timeout is None else in_seconds(timeout) + self._node.timeout
        ended = await self._node.call("GET", path_of("tasks", id, "result") + query, waits=waits)
        result: T = result_of(TaskInfo.of(ended), shape)
        return result

    async def watch_task(self, id: str) -> AsyncGenerator[TaskInfo, None]:
        """Yields a task, and then again whenever its state, worker or progress note changes.

        It ends after the task is done, dead or cancelled. Changes in quick succession are merged.

        Args:
            id: The `id` of a TaskInfo, or the `id=` that the task was offered with.

        Raises:
            NotFound: The mesh has no such task.
        """
        async with aclosing(self._node.events(path_of("tasks", id, "watch"))) as events:
            async for name, document in events:
                if name == "error":
                    raise error_of(400, document)
                if name == "task":
                    yield TaskInfo.of(document)
                    if document["state"] in ENDED:
                        return

    async def cancel(self, id: str, reason: str = "") -> TaskInfo:
        """Cancels a task.

        Args:
            id: The `id` of a TaskInfo, or the `id=` that the task was offered with.
            reason: Why it is cancelled.

        Returns:
            The task as it actually ended, which may be done.

        Raises:
            NotFound: No node that responded has the task. The message names offline members.
        """
        path = path_of("tasks", id) + query_of({"reason": reason, "agent": self.agent})
        return TaskInfo.of(await self._node.call("DELETE", path, safe=True))
