"""What a node reports about the mesh: its members, their agents, and its own status."""

from __future__ import annotations

from dataclasses import dataclass, field

from .bids import Worker
from .records import Document, brief_id, seconds


@dataclass(slots=True, repr=False)
class Member:
    """A node of the mesh, as the connected node sees it."""

    id: str
    name: str
    state: str  # alive, suspect, dead, left or absent
    before: str | None = None  # its state before a change
    cause: str = ""  # of a death
    document: Document = field(default_factory=dict, compare=False)

    @classmethod
    def of(cls, document: Document, event: Document | None = None) -> Member:
        event = event or {}
        return cls(
            document["id"],
            document.get("name") or "",
            document.get("state") or "",
            event.get("before"),
            event.get("cause") or "",
            document,
        )

    @property
    def via(self) -> list[str]:
        """The ids of the members that forward the connected node's frames to it, in order.

        It is empty if the path is direct, or if none is known.
        """
        return list(self.document.get("via", ()))

    @property
    def hops(self) -> dict[str, float]:
        """The round trips of its direct links in seconds, by the id at the other end.

        Members share them only while direct links do not suffice, so it is usually empty.
        """
        return {hop["id"]: hop["round_trip_us"] / 1e6 for hop in self.document.get("hops", ())}

    def __repr__(self) -> str:
        before = f", was {self.before}" if self.before else ""
        return f"<{self.name or 'node'} {brief_id(self.id)} {self.state}{before}>"


@dataclass(slots=True, repr=False)
class AgentInfo:
    """An agent that is connected to a node."""

    agent: str  # as it calls itself
    node: str  # the id of its node
    skills: list[str]  # that it serves now
    document: Document = field(default_factory=dict, compare=False)

    @classmethod
    def of(cls, document: Document) -> AgentInfo:
        return cls(document["agent"], document["node"], document["skills"], document)

    @property
    def workers(self) -> list[Worker]:
        """Its skills with their descriptions, labels, bids and track records."""
        return [Worker.of(each) for each in self.document.get("workers", ())]

    def __repr__(self) -> str:
        skills = f" serves {', '.join(self.skills)}" if self.skills else ""
        return f"<agent {self.agent or 'without a name'} at {brief_id(self.node)}{skills}>"


@dataclass(slots=True, repr=False)
class Status:
    """The status of a node."""

    id: str
    name: str
    mesh: str  # its name
    ready: bool
    alive: int  # members, this node included
    as_of: float | None  # since its state was surely level with the neighbours'
    document: Document = field(default_factory=dict, compare=False)

    @classmethod
    def of(cls, document: Document) -> Status:
        said = document.get
        return cls(
            document["id"],
            said("name") or "",
            said("mesh_name") or "",
            bool(said("ready")),
            said("alive") or 0,
            seconds(said("as_of_ms")),
            document,
        )

    def __repr__(self) -> str:
        ready = "ready" if self.ready else "not ready"
        return (
            f"<{self.name or brief_id(self.id)} in mesh {self.mesh}: {ready}, {self.alive} alive>"
        )
