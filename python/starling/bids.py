"""Bids as records: what a worker asks for a task, and how its bid fared."""

from __future__ import annotations

from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Any, ClassVar, Generic

from .client.generics import T
from .durations import Duration, in_seconds
from .errors import Invalid

NUMBERS = ("cost", "seconds", "confidence")
PAYLOAD_LABEL = "starling_payload"  # a worker adds it itself (deploys/rolling.py)


@dataclass(frozen=True, slots=True, kw_only=True)
class Bid:
    """A worker's terms for a task: `starling.Bid(cost=2, confidence=0.9)`.

    Every field is optional. A bid that lacks a field that the task's `prefer` needs ranks last.
    """

    cost: float | None = None  # 0 to 1e9, in a unit that the skill's workers agree on
    seconds: float | None = None  # 0 to 1e9: the expected time until the result
    confidence: float | None = None  # 0 to 1
    reason: str = ""  # shown in the table of bids

    if TYPE_CHECKING:  # the argument may be a timedelta, but the attribute is a number

        def __init__(
            self,
            *,
            cost: float | None = None,
            seconds: Duration | None = None,
            confidence: float | None = None,
            reason: str = "",
        ) -> None: ...

    def __post_init__(self) -> None:
        for name in NUMBERS:
            value = getattr(self, name)
            if value is None or type(value) in (int, float):
                continue
            value = in_seconds(value) if name == "seconds" else value
            if isinstance(value, bool) or not hasattr(value, "__float__"):
                raise Invalid(f"invalid Bid({name}={value!r})", "use a number")
            object.__setattr__(self, name, float(value))  # such as a Decimal or a NumPy scalar

    @classmethod
    def of(cls, document: dict[str, Any] | None) -> Bid | None:
        if document is None:
            return None
        numbers = {name: document.get(name) for name in NUMBERS}
        return cls(**numbers, reason=document.get("reason") or "")


@dataclass(slots=True)
class BidRequest(Generic[T]):
    """The task that a bid function is asked about, if it has a parameter called `task`."""

    _carries: ClassVar[str] = "task"

    skill: str
    data: T
    id: str  # empty if `mesh.bids` asks, which creates no task
    key: str  # the id= that it was offered with
    agent: str  # the agent that offers it
    within: float  # seconds until the bid is late


@dataclass(slots=True, repr=False)
class BidEntry:
    """One worker in a table of bids."""

    agent: str
    node: str  # the id of its node
    outcome: str  # won, lost, declined, failed, late, busy, unmatched or breaker_open
    cost: float | None
    seconds: float | None
    confidence: float | None
    reliability: float  # the share of its recent attempts that were accepted
    score: float | None  # the lowest wins
    reason: str  # the worker's reason or error, or the term of `require` that is false
    document: dict[str, Any] = field(default_factory=dict, compare=False)

    @classmethod
    def of(cls, document: dict[str, Any]) -> BidEntry:
        said = document.get
        return cls(
            document["agent"],
            document["node"],
            document["outcome"],
            said("cost"),
            said("seconds"),
            said("confidence"),
            document["reliability"],
            said("score"),
            said("reason") or "",
            document,
        )

    def __repr__(self) -> str:
        numbers = ((name, getattr(self, name)) for name in NUMBERS)
        terms = "".join(f" {name}={value:g}" for name, value in numbers if value is not None)
        reason = f" ({self.reason})" if self.reason else ""
        return f"<{self.agent or self.node[:8]} {self.outcome}{terms}{reason}>"


@dataclass(slots=True)
class Worker:
    """One agent's handler of one skill."""

    skill: str
    description: str
    labels: dict[str, Any]
    bid: Bid | None  # its fixed bid
    has_bidder: bool  # it has a bid function
    slots: int
    running: int  # the number of its busy slots
    reliability: float  # the share of its recent attempts that were accepted
    breaker: str  # closed, open or half_open
    contract: str  # of the skill's payloads, such as "order/4"; empty if there is none
    result_contract: str
    build: str = ""  # identifies its code
    revision: str = ""

    @classmethod
    def of(cls, document: dict[str, Any]) -> Worker:
        fields = {name: document[name] for name in cls.__dataclass_fields__}
        labels = dict(fields["labels"] or {})
        labels.pop(PAYLOAD_LABEL, None)
        return cls(**fields | {"labels": labels, "bid": Bid.of(fields["bid"])})
