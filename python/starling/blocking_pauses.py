"""The methods of the blocking client that pause and resume skills."""

from __future__ import annotations

from .loop_thread import LoopThread
from .mesh import Mesh
from .pauses import Pause


class SyncPauses:
    """A base of SyncMesh, which defines the private members."""

    _mesh: Mesh

    @property
    def _loop(self) -> LoopThread:
        raise NotImplementedError

    def pause(self, skill: str, seconds: float | None = None, *, reason: str = "") -> Pause:
        """Stops new starts of a skill's tasks, at every node. See Mesh.pause."""
        return self._loop.run(self._mesh.pause(skill, seconds, reason=reason))

    def resume(self, skill: str) -> bool:
        """Ends the pause of a skill. See Mesh.resume."""
        return self._loop.run(self._mesh.resume(skill))

    def pauses(self) -> list[Pause]:
        """Returns the pauses that this node obeys. See Mesh.pauses."""
        return self._loop.run(self._mesh.pauses())
