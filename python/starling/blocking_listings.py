"""The methods of the blocking client that filter, group and search."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Unpack

from .listings import KeyPrefix, KeyRule, Match, TaskCounts, TaskFilters
from .loop_thread import LoopThread
from .mesh import Mesh
from .records import TaskInfo


class SyncListings:
    """A base of SyncMesh, which defines the private members."""

    _mesh: Mesh

    @property
    def _loop(self) -> LoopThread:
        raise NotImplementedError

    def tasks(
        self,
        state: str | Sequence[str] | None = None,
        *,
        newest: int | None = None,
        **filters: Unpack[TaskFilters],
    ) -> list[TaskInfo]:
        """Lists the stored tasks. See Mesh.tasks."""
        return self._loop.run(self._mesh.tasks(state, newest=newest, **filters))

    def task_counts(self, **filters: Unpack[TaskFilters]) -> TaskCounts:
        """Counts the stored tasks by state. See Mesh.task_counts."""
        return self._loop.run(self._mesh.task_counts(**filters))

    def prefixes(self, prefix: str = "", *, delimiter: str = "/") -> list[KeyPrefix]:
        """Lists the prefixes one level below `prefix`. See Mesh.prefixes."""
        return self._loop.run(self._mesh.prefixes(prefix, delimiter=delimiter))

    def key_rule(self, key: str) -> KeyRule:
        """Returns the part of the policy that applies to a key. See Mesh.key_rule."""
        return self._loop.run(self._mesh.key_rule(key))

    def find(self, text: str, *, max: int = 10) -> list[Match]:
        """Finds things by a part of their name. See Mesh.find."""
        return self._loop.run(self._mesh.find(text, max=max))
