"""Dead letters: tasks that failed permanently."""

from __future__ import annotations

from dataclasses import dataclass

from .records import TaskInfo
from .session import Session
from .wire import path_of


@dataclass(slots=True)
class RequeuedTasks:
    """The dead letters that were requeued together."""

    tasks: list[str]  # the ids of the first 1,000, in the order of the graph
    count: int  # of all


class DeadLetters(Session):
    """Reads, retries and discards dead letters."""

    async def dead_letters(self) -> list[TaskInfo]:
        """Returns the dead-lettered tasks."""
        tasks: list[TaskInfo] = []
        async for page in self._pages("/v1/dead-letters", "last"):
            tasks += map(TaskInfo.of, page["items"])
        return tasks

    async def dead_letter(self, id: str) -> TaskInfo:
        """Returns one dead-lettered task, with its history in `document`.

        Args:
            id: The `id` of a TaskInfo, or the `id=` that the task was offered with.

        Raises:
            NotFound: The mesh has no such dead letter.
        """
        return TaskInfo.of(await self._node.call("GET", path_of("dead-letters", id)))

    async def requeue_dead_letter(self, id: str) -> TaskInfo:
        """Retries a dead-lettered task with all its attempts.

        It keeps its id, history and steps.

        Args:
            id: The `id` of a TaskInfo, or the `id=` that the task was offered with.

        Returns:
            The requeued task.

        Raises:
            NotFound: The mesh has no such dead letter.
        """
        return TaskInfo.of(await self._node.call("POST", path_of("dead-letters", id, "requeue")))

    async def requeue_with_dependents(self, id: str) -> RequeuedTasks:
        """Retries a dead-lettered task, and the tasks that were dead-lettered because of it.

        Args:
            id: The `id` of a TaskInfo, or the `id=` that the task was offered with.

        Returns:
            The requeued tasks, at any depth of `after=`.

        Raises:
            NotFound: The mesh has no such dead letter.
        """
        done = await self._node.call("POST", path_of("dead-letters", id, "requeue-graph"))
        return RequeuedTasks(done["tasks"], done["count"])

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
