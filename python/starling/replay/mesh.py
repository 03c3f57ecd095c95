"""The connection of `python -m starling replay`, which the mesh does not see as an agent."""

from __future__ import annotations

from ..mesh import Mesh
from ..transport.local_node import LocalNode
from ..workers.skills import Skill
from ..workers.supervisor import Registration


class DryMesh(Mesh):
    """It collects the skills that are registered, and serves no handler."""

    def __init__(
        self, agent: str, node: str | int | None, timeout: float, version: str | None = None
    ) -> None:
        super().__init__(agent, node, timeout, version=version)
        self.collected: dict[str, Skill] = {}

    def stay_offline(self) -> None:
        """Handlers can be registered, but a request finds no node."""
        self._connected = LocalNode("", 0.0)

    def _begin(self, new: Registration, replace: bool = False) -> None:
        if new.role[0] == "skill":
            skill = new.make()
            assert isinstance(skill, Skill)
            self.collected[str(new.role[1])] = skill

    def _take_name(self, agent: str) -> None:
        """The token of a deployment script belongs to another agent than the worker's."""

    async def _attach(self) -> None:
        pass
