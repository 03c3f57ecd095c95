"""Limits and reservations as records, and their errors. Amounts are exact Decimals."""

from __future__ import annotations

from dataclasses import dataclass, field
from datetime import datetime
from decimal import Decimal
from typing import Any, Literal

from .errors import Conflict, Invalid, NoQuorum, NotFound, Refused
from .records import Document, seconds, time_of


def _decimal(amount: Any) -> Decimal:
    """The node sends a fraction as a JSON number only if its shortest form is exact."""
    return Decimal(str(amount))


@dataclass(slots=True)
class Reservation:
    """An amount that was granted from a limit."""

    limit: str
    id: str
    agent: str  # empty once it is settled
    state: Literal["held", "unsettled", "settled"]
    amount: Decimal  # what was reserved
    counted: Decimal  # what counts against the limit, after the settlement and returns
    since: datetime | None = field(repr=False)
    node: str = field(repr=False)
    conflicted: bool = field(repr=False)  # another node granted this id with another amount
    document: Document = field(repr=False, compare=False)

    @classmethod
    def of(cls, said: Document) -> Reservation:
        names = said["limit"], said["id"], said["agent"]
        amounts = _decimal(said["amount"]), _decimal(said["counted"])
        since = time_of(said["since_at"])
        return cls(*names, said["state"], *amounts, since, said["node"], said["conflicted"], said)


@dataclass(slots=True)
class LimitShare:
    """The part of a limit that one node may grant."""

    node: str
    state: Literal["reported", "silent", "lost"]
    size: Decimal
    used: Decimal


@dataclass(slots=True)
class LimitInfo:
    """A limit: amount + over = spent + held + unreported + free."""

    name: str
    unit: str
    amount: Decimal
    free: Decimal
    held: Decimal
    spent: Decimal  # includes the holds that ended without a settlement
    unreported: Decimal  # the rest of silent and lost shares, which may have been spent
    over: Decimal
    per: float | None
    resets: datetime | None
    stale: bool  # no quorum responded, so this is from the node's replica
    shares: list[LimitShare] = field(repr=False)  # empty in a listing, like `holders`
    holders: list[Reservation] = field(repr=False)  # open and unsettled holds
    document: Document = field(repr=False, compare=False)

    @classmethod
    def of(cls, said: Document) -> LimitInfo:
        totals = ("amount", "free", "held", "spent", "unreported", "over")
        return cls(
            name=said["name"],
            unit=said["unit"],
            per=seconds(said["per_ms"]),
            resets=time_of(said["resets_at"]),
            stale=said["stale"],
            shares=[
                LimitShare(one["node"], one["state"], _decimal(one["size"]), _decimal(one["used"]))
                for one in said.get("shares", ())
            ],
            holders=[Reservation.of(one) for one in said.get("holders", ())],
            document=said,
            **{name: _decimal(said[name]) for name in totals},
        )


class _WithLimit:
    current: Document

    @property
    def limit(self) -> LimitInfo:
        """The limit at the time of the refusal."""
        return LimitInfo.of(self.current)

    @property
    def free(self) -> Decimal:
        """How much is known to be free."""
        return self.limit.free

    @property
    def holders(self) -> list[Reservation]:
        """The open and unsettled holds, at the nodes that responded."""
        return self.limit.holders

    @property
    def resets(self) -> datetime | None:
        """When the next period begins, if the limit has periods."""
        return self.limit.resets


class LimitReached(_WithLimit, Refused):
    """Less of the limit is free than was requested. Nothing was reserved."""


class ShareUsed(_WithLimit, Refused):
    """This node has used its share of the limit, and cannot reach the nodes that have the rest."""


class LimitMissing(NotFound):
    """There is no limit with this name."""


class LimitDiffers(Conflict):
    """The limit has another unit or period than the request names."""


class AmountInvalid(Invalid, ValueError):
    """An amount is not a number, is negative or too large, or has more than 6 decimal places."""


class ReservationMissing(NotFound):
    """No node has a reservation with this id."""


class ReservationSettled(Conflict):
    """The reservation with this id is already settled, so it cannot pay for more work."""


class ReservationAmbiguous(Invalid):
    """Several limits have this reservation id (pass `limit=`), or two nodes have granted it."""


class ReservationUnreachable(NoQuorum):
    """The reservation may be at a node that does not respond."""


class ShareInUse(Conflict):
    """The node may still grant from its share, so the share cannot be reconciled."""


class ShareMissing(NotFound):
    """The node has no share of this limit."""
