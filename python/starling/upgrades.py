"""Rolling upgrades: the protocol level of the mesh."""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import dataclass

from .durations import Duration, in_seconds
from .records import Document
from .transport.session import Session
from .transport.wire import milliseconds


@dataclass(slots=True)
class MemberLevels:
    """The levels that a member's release supported when the member last started."""

    id: str
    name: str
    online: bool
    voter: bool
    levels: range  # empty if the member has never started

    @classmethod
    def of(cls, document: Document) -> MemberLevels:
        lowest, highest = document["min_level"], document["max_level"]
        levels = range(lowest, highest + 1) if highest else range(0)
        return cls(document["id"], document["name"], document["online"], document["voter"], levels)

    def _starling_plain(self) -> Document:
        found = {name: getattr(self, name) for name in self.__dataclass_fields__}
        return found | {"levels": list(self.levels)}

    @classmethod
    def _starling_decode(cls, value: Document) -> MemberLevels:
        levels = value["levels"] or [0]
        return cls.of({**value, "min_level": levels[0], "max_level": levels[-1]})


@dataclass(slots=True)
class UpgradeStatus:
    """The protocol level of the mesh, as one node knows it."""

    level: int
    next: int | None  # the level of a finish that has begun and not ended
    available: int  # the highest level that all members support, and at least `level`
    member_count: int
    members: list[MemberLevels]  # at most 256, those with the oldest release first

    @classmethod
    def of(cls, document: Document) -> UpgradeStatus:
        members = [MemberLevels.of(each) for each in document["items"]]
        levels = document["level"], document["next"] or None, document["available"]
        return cls(*levels, document["member_count"], members)


class Upgrades(Session):
    """Showing and raising the level of the mesh."""

    async def upgrade_status(self) -> UpgradeStatus:
        """Returns the level of the mesh, and the levels that each member supports."""
        return UpgradeStatus.of(await self._node.call("GET", "/v1/upgrade"))

    async def finish_upgrade(
        self, *, without: Iterable[str] = (), timeout: Duration = 10.0
    ) -> UpgradeStatus:
        """Raises the level to the highest one that all members support. It cannot be undone.

        Args:
            without: The names or ids of members that need not confirm. They cannot be voters, and
                must be upgraded before they return.
            timeout: How long to wait for the members, at most a minute.

        Returns:
            The new status. The level is unchanged if no member supports a higher one.

        Raises:
            UpgradeBlocked: A member is offline or not upgraded, or the finish was cancelled.
            TimedOut: A member did not confirm. Finish again, or call cancel_upgrade().
            NoQuorum: The level could not be stored.
        """
        timeout = in_seconds(timeout)
        names = [without] if isinstance(without, str) else list(without)
        fields = {"without": names, "timeout_ms": milliseconds("timeout", timeout)}
        path = "/v1/upgrade/finish"
        document = await self._node.call("POST", path, fields, safe=True, waits=timeout)
        return UpgradeStatus.of(document)

    async def cancel_upgrade(self) -> UpgradeStatus:
        """Ends a finish that has not raised the level, so that nodes can be rolled back.

        Returns:
            The new status. A level that was raised in the meantime stays.

        Raises:
            NoQuorum: The change could not be stored.
        """
        fields = {"timeout_ms": milliseconds("timeout", self._node.timeout)}
        document = await self._node.call("POST", "/v1/upgrade/cancel", fields, safe=True)
        return UpgradeStatus.of(document)
