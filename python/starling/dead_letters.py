"""Dead letters: tasks that failed permanently."""

from __future__ import annotations

from dataclasses import dataclass
from typing import Any

from .records import TaskInfo
from .steps.step_values import check_name
from .transport.session import Session
from .transport.wire import given, path_of, query_of


@dataclass(slots=True)
class RequeuedTasks:
    """The dead letters that were requeued together."""

    tasks: list[str]  # the ids of the first 1,000, in the order of the graph
    count: int  # of all


class DeadLetters(Session):
    """Reads, retries and discards dead letters."""

    async def dead_letters(self) -> list[TaskInfo]:
        """Returns the dead-lettered tasks, oldest offer first, as they should be requeued."""
        tasks: list[TaskInfo] = []
        async for page in self._pages("/v1/dead-letters"):
            tasks += map(TaskInfo.of, page["items"])
        return sorted(tasks, key=lambda task: task.document.get("offered_at") or "")

    async def dead_letter(self, id: str) -> TaskInfo:
        """Returns one dead-lettered task, with its history in `document`.

        Args:
            id: The `id` of a TaskInfo, or the `id=` that the task was offered with.

        Raises:
            NotFound: The mesh has no such dead letter.
        """
        return TaskInfo.of(await self._node.call("GET", path_of("dead-letters", id)))

    async def requeue_dead_letter(self, id: str, *, from_step: str | None = None) -> TaskInfo:
        """Retries a dead-lettered task with all its attempts.

        It keeps its id, history and steps.

        Args:
            id: The `id` of a TaskInfo, or the `id=` that the task was offered with.
            from_step: The task forgets this step or wait, and all that began after it. They run
                again under new idempotency keys.

        Returns:
            The requeued task.

        Raises:
            StepNotFound: The task has no step `from_step`.
            NotFound: The mesh has no such dead letter.
        """
        return TaskInfo.of(await self._requeue(id, "requeue", from_step))

    async def requeue_with_dependents(
        self, id: str, *, from_step: str | None = None
    ) -> RequeuedTasks:
        """Retries a dead-lettered task, and the tasks that were dead-lettered because of it.

        Args:
            id: The `id` of a TaskInfo, or the `id=` that the task was offered with.
            from_step: As for requeue_dead_letter(). It applies only to the first task.

        Returns:
            The requeued tasks, at any depth of `after=`.

        Raises:
            NotFound: The mesh has no such dead letter.
        """
        done = await self._requeue(id, "requeue-graph", from_step)
        return RequeuedTasks(done["tasks"], done["count"])

    async def _requeue(self, id: str, action: str, from_step: str | None) -> Any:
        if from_step is not None:
            check_name(from_step)
        fields = given(from_step=from_step) or None
        return await self._node.call("POST", path_of("dead-letters", id, action), fields)

    async def task_step(self, id: str, name: str) -> Any:
        """Returns the full value of a step or wait of a task, such as a dead letter.

        Args:
            id: The `id` of a TaskInfo, or the `id=` that the task was offered with.
            name: The name of the step.

        Raises:
            NotFound: The mesh has no such task, or the task has not recorded that step.
        """
        path = path_of("tasks", id, "step") + query_of({"name": name})
        return (await self._node.call("GET", path))["value"]

    async def drop_dead_letter(self, id: str) -> TaskInfo:
        """Discards a dead-lettered task, so that it is not listed again.

        Args:
            id: The `id` of a TaskInfo, or the `id=` that the task was offered with.

        Returns:
            The discarded task.

        Raises:
            NotFound: The mesh has no such dead letter.
        """
        return TaskInfo.of(await self._node.call("DELETE", path_of("dead-letters", id)))
