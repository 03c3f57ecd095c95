"""The listing of the locks that tasks hold."""

from __future__ import annotations

from dataclasses import dataclass
from datetime import datetime

from .records import Document, time_of
from .transport.session import Session


@dataclass(slots=True)
class TaskLock:
    """A lock that a task holds through Task.lock."""

    key: str
    holder: str  # the id of the task
    since: datetime | None
    waiting: int  # how many tasks wait for it
    next: list[str]  # the ids of the first ten of them

    @classmethod
    def of(cls, said: Document) -> TaskLock:
        since = time_of(said["since_at"])
        return cls(said["key"], said["holder"], since, said["waiting"], said["next"])


class TaskLocks(Session):
    """The locks of tasks."""

    async def task_locks(self, prefix: str = "") -> list[TaskLock]:
        """Returns the locks that tasks hold, from this node's replica, ordered by key.

        Args:
            prefix: Only locks whose keys start with this.
        """
        locks: list[TaskLock] = []
        async for page in self._pages("/v1/task-locks", prefix=prefix):
            locks += map(TaskLock.of, page["items"])
        return locks
