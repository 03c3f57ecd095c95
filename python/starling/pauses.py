"""Pauses: no task of a paused skill starts, at any node."""

from __future__ import annotations

from dataclasses import dataclass
from datetime import datetime

from .durations import Duration, in_seconds
from .named_errors import SkillEmpty
from .records import Document, time_of
from .transport.session import Session
from .transport.wire import milliseconds, path_of


@dataclass(slots=True)
class Pause:
    """The pause of a skill."""

    skill: str
    reason: str
    agent: str  # who paused it
    since: datetime | None
    until: datetime | None  # None: until the skill is resumed

    @classmethod
    def of(cls, document: Document) -> Pause:
        times = time_of(document["since_at"]), time_of(document["until_at"])
        return cls(document["skill"], document["reason"], document["agent"], *times)


class Pauses(Session):
    """Pausing and resuming skills."""

    async def pause(
        self, skill: str, seconds: Duration | None = None, *, reason: str = ""
    ) -> Pause:
        """Stops new starts of a skill's tasks, at every node. It replaces an earlier pause.

        Running tasks continue. The others wait with the reason "paused", and use no attempt.

        Args:
            skill: The skill.
            seconds: How long the pause lasts, at most 30 days. The default is until resume().
            reason: Why the skill is paused.

        Returns:
            The pause.

        Raises:
            NoQuorum: The pause could not be stored.
        """
        seconds = in_seconds(seconds)
        fields: Document = {"reason": reason, "agent": self.agent}
        if seconds is not None:
            length = milliseconds("seconds", seconds)
            fields["duration_ms"] = max(1, length) if seconds > 0 else length
        return Pause.of(await self._node.call("POST", _path_of(skill), fields, safe=True))

    async def resume(self, skill: str) -> bool:
        """Ends the pause of a skill.

        Args:
            skill: The skill.

        Returns:
            Whether the skill was paused.

        Raises:
            NoQuorum: The change could not be stored.
        """
        return bool((await self._node.call("DELETE", _path_of(skill), safe=True))["was_paused"])

    async def pauses(self) -> list[Pause]:
        """Returns the pauses that this node obeys, ordered by skill."""
        return [Pause.of(each) for each in (await self._node.call("GET", "/v1/pauses"))["items"]]


def _path_of(skill: str) -> str:
    if skill == "":
        raise SkillEmpty("the skill is empty", "name a skill", code="E504")
    return path_of("pauses", skill)
