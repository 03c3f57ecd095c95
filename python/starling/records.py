"""Answers of the mesh as records. Durations are seconds, times are datetimes in UTC.

Every record keeps the whole `document` of the node: a newer node may say more than is named here.
"""

from __future__ import annotations

import json
from dataclasses import dataclass, field, fields
from datetime import datetime
from typing import Any, Generic

from .bids import BidEntry
from .client.generics import T
from .named_errors import ValueUnavailable

Document = dict[str, Any]

NO_VALUE: Any = None

# The fields of a document that say why it has no value.
_OMISSIONS = {
    "keys_only": "it was listed with values=False",
    "value_gone": "it was overwritten, and the history no longer has it",
    "unavailable": "no reachable node has it, or it is a set that is too large to read",
}


def seconds(milliseconds: float | None) -> float | None:
    return None if milliseconds is None else milliseconds / 1000


def time_of(text: str | None) -> datetime | None:
    return datetime.fromisoformat(text) if text else None


def shown(value: Any) -> str:
    """A value as JSON, cut where it gets long."""
    text = json.dumps(value, ensure_ascii=False, default=repr)
    return text if len(text) <= 60 else text[:60] + ".."


def brief_id(node: str) -> str:
    return node[:8]


@dataclass(slots=True, repr=False)
class Record(Generic[T]):
    """The value of a key, with its author, time and reason.

    A record is truthy if the key has a value: `if await mesh.get("stock/a"): ...`

    Reading `value` raises ValueUnavailable if the record came without it; see `unavailable`.
    """

    key: str
    value: T = NO_VALUE  # of a counter its sum, of a set the list of its elements
    version: Any = None  # None: there is no value
    agent: str = ""
    reason: str = ""
    at: datetime | None = None  # by the writer's clock
    age: float | None = None  # since it was written
    as_of: float | None = None  # since this node was last known to be up to date
    conflicted: bool = False  # the key had a concurrent write, which lost or is also stored
    document: Document = field(default_factory=dict, compare=False)

    def __post_init__(self) -> None:
        if self.value is None and any(map(self.document.get, _OMISSIONS)):
            self.__class__ = _RecordWithoutValue

    @classmethod
    def of(cls, document: Document, as_of_ms: float | None = None) -> Record[Any]:
        said = document.get
        return cls(
            document["key"],
            said("value", NO_VALUE),
            said("version"),
            said("agent") or "",
            said("reason") or "",
            time_of(said("written_at")),
            seconds(said("age_ms")),
            seconds(as_of_ms),
            bool(said("conflicted")),
            document,
        )

    @property
    def expires_at(self) -> datetime | None:
        """When the value expires, or None if it does not."""
        return time_of(self.document.get("expires_at"))

    @property
    def expired(self) -> bool:
        """In a watch or a history: whether this is the removal of a value that expired."""
        return bool(self.document.get("expired"))

    @property
    def deleted(self) -> bool:
        """In a conflict: whether this is a delete of the key, whose value is {"deleted": True}."""
        return bool(self.document.get("deleted"))

    @property
    def removed_elements(self) -> list[Any]:
        """In a watch: the elements that left a set. Empty if the whole key was removed."""
        return list(self.document.get("removed_elements") or ())

    @property
    def partial(self) -> bool:
        """In a watch: whether the next record belongs to the same transaction."""
        return bool(self.document.get("partial"))

    @property
    def behind(self) -> bool:
        """For a strict key: whether this node is missing writes that the writer had seen."""
        return bool(self.document.get("behind"))

    @property
    def unavailable(self) -> bool:
        """Whether the record lacks its value.

        A listing or watch omits a large value that no reachable node has, and a set that is too
        large to read. A history omits an overwritten large value, and `ls(values=False)` all.
        """
        return type(self) is _RecordWithoutValue

    def __bool__(self) -> bool:
        return self.version is not None

    def __repr__(self) -> str:
        if self.version is None:
            return f"<{self.key}: no value>"
        by = f", by {self.agent}" if self.agent else ""
        why = f" ({self.reason})" if self.reason else ""
        age = f", {self.age:.1f} s ago" if self.age is not None else ""
        value = "(unavailable)" if self.unavailable else shown(self.value)
        return f"<{self.key} = {value}{by}{why}{age}>"


class _RecordWithoutValue(Record[Any]):
    """None would pass for a stored null, or for a key without a value."""

    __slots__ = ()

    @property
    def value(self) -> Any:
        why = next(text for flag, text in _OMISSIONS.items() if self.document.get(flag))
        raise ValueUnavailable(
            f"this record of {self.key!r} lacks its value, because {why}",
            "test record.unavailable first; mesh.get() returns the current value",
            code="E389",
        )

    @value.setter
    def value(self, value: Any) -> None:
        self.__class__ = Record  # type: ignore[assignment]
        self.value = value

    def _starling_plain(self) -> Document:
        return {x.name: None if x.name == "value" else getattr(self, x.name) for x in fields(self)}

    def __reduce__(self) -> tuple[Any, ...]:
        return Record, tuple(self._starling_plain().values())

    def __eq__(self, other: object) -> bool:
        if not isinstance(other, _RecordWithoutValue):
            return False
        return (self.key, self.version) == (other.key, other.version)


@dataclass(slots=True, repr=False)
class Register(Generic[T]):
    """The value of a register, as agreed by a quorum. It is falsy if the register is empty."""

    name: str
    value: T
    version: int  # rises with every change; 0: never written
    operation: str | None = None  # names the change that gave this answer
    document: Document = field(default_factory=dict, compare=False)

    @classmethod
    def of(cls, name: str, document: Document) -> Register[Any]:
        said = document.get
        return cls(name, said("value", NO_VALUE), said("version") or 0, said("operation"), document)

    def __bool__(self) -> bool:
        return bool(self.document.get("present"))

    def __repr__(self) -> str:
        value = shown(self.value) if self else "absent"
        return f"<register {self.name} = {value}, version {self.version}>"


@dataclass(slots=True)
class TaskStepInfo:
    """A recorded step of a task, or a wait that has ended, without its value."""

    name: str
    kind: str  # step, sleep, event, human, subtask, dependency or check
    recorded_at: datetime | None
    bytes: int  # of its value
    summary: str  # the start of its value, for people
    task: str  # the id of the subtask, dependency or check
    took: float = 0.0  # seconds, of its last try
    failures: int = 0  # its tries that failed or were cancelled
    error: str = ""  # of its last try; a step that has only failed has no value

    @classmethod
    def of(cls, document: Document) -> TaskStepInfo:
        said = document.get
        at, summary, task = time_of(said("recorded_at")), said("summary"), said("task")
        tries = (said("took_ms") or 0) / 1000, said("failures") or 0, said("error") or ""
        name, kind = document["name"], document["kind"]
        return cls(name, kind, at, document["bytes"], summary or "", task or "", *tries)


@dataclass(slots=True)
class TaskWaitInfo:
    """Something that a task waits for."""

    name: str
    kind: str  # sleep, event, human, subtask, dependency, check or offer
    until: datetime | None  # the end of a sleep, or the timeout of a wait for an event
    task: str  # the id of the task that it waits for
    subject: str  # the subject of the event, or the id of the question

    @classmethod
    def of(cls, document: Document) -> TaskWaitInfo:
        said = document.get
        until, task, subject = time_of(said("until_at")), said("task"), said("subject")
        return cls(document["name"], document["kind"], until, task or "", subject or "")


_CAUSES = {
    *("attempts", "failed", "deadline", "dependency", "check", "rejected", "lost", "poison"),
    "deadlock",
}


@dataclass(slots=True, repr=False)
class TaskInfo:
    """The stored state of a task."""

    id: str
    skill: str
    state: str  # waiting, open, awarded, running, done, dead or cancelled
    key: str = ""  # the id= that it was offered with
    why: str = ""  # it waits, is dead or was cancelled
    winner: str | None = None  # the node that has it, or finished it
    result: Any = None
    document: Document = field(default_factory=dict, compare=False)

    @classmethod
    def of(cls, document: Document) -> TaskInfo:
        said = document.get
        return cls(
            document["id"],
            said("skill") or "",
            said("state") or "",
            said("key") or "",
            said("why") or "",
            said("winner"),
            said("result"),
            document,
        )

    @property
    def agent(self) -> str:
        """The agent that offered the task."""
        return str(self.document.get("agent") or "")

    @property
    def worker(self) -> str:
        """The agent that runs the task, or that finished it."""
        return str(self.document.get("worker") or "")

    @property
    def cause(self) -> str:
        """The cause of a dead letter, and empty for other tasks.

        It is attempts, failed, deadline, dependency, check, rejected, lost, poison or deadlock.
        """
        # Recorded steps have only `why`, which is stored as "CAUSE: TEXT".
        name = self.why.partition(": ")[0]
        return name if self.state == "dead" and name in _CAUSES else ""

    @property
    def note(self) -> str:
        """The latest progress note of a running task."""
        return str(self.document.get("note") or "")

    @property
    def scheduled_at(self) -> datetime | None:
        """The due time, if a schedule made the task."""
        return time_of(self.document.get("scheduled_at"))

    @property
    def bids(self) -> list[BidEntry]:
        """The latest round of bids, best first. It is empty if the task was assigned by load."""
        return [BidEntry.of(each) for each in self.document.get("bids", ())]

    @property
    def stuck(self) -> bool:
        """Whether it has made no progress, or waited for a lock, for its skill's `stuck_after`."""
        return bool(self.document.get("stuck"))

    @property
    def diverged(self) -> str:
        """Why new code has stopped the task, and how to continue it. Only Mesh.task returns it."""
        stop = self.document.get("diverged")
        return f"{stop['reason']}; {stop['next']}" if stop else ""

    @property
    def repeatable(self) -> bool:
        """Whether all its records are repeatable, so that another agent may start it afresh."""
        return bool(self.document.get("repeatable"))

    @property
    def fresh_starts(self) -> int:
        """How often it has started afresh."""
        return int(self.document.get("fresh_starts") or 0)

    @property
    def waits(self) -> list[TaskWaitInfo]:
        """Up to 32 things that the task waits for. It is empty in listings."""
        return [TaskWaitInfo.of(each) for each in self.document.get("waits", ())]

    @property
    def steps(self) -> list[TaskStepInfo]:
        """The last 256 steps. Only Mesh.task and Mesh.dead_letter return them."""
        return [TaskStepInfo.of(each) for each in self.document.get("steps", ())]

    @property
    def failed_step(self) -> str:
        """The step whose exception has ended the last failed attempt."""
        return str(self.document.get("failed_step") or "")

    @property
    def traceback(self) -> str:
        """The traceback of the last failed attempt. It is empty in listings."""
        return str(self.document.get("traceback") or "")

    @property
    def step_count(self) -> int:
        """The number of all its steps."""
        return int(self.document.get("step_count") or 0)

    @property
    def parent(self) -> str:
        """The id of the task whose subtask or check this is, or ""."""
        return str(self.document.get("parent") or "")

    @property
    def after(self) -> list[str]:
        """The ids of the tasks that must end first."""
        return list(self.document.get("after", ()))

    def __repr__(self) -> str:
        why = f" ({self.why})" if self.why else ""
        result = f" = {shown(self.result)}" if "result" in self.document else ""
        return f"<task {brief_id(self.id)} {self.skill} {self.state}{why}{result}>"


@dataclass(slots=True)
class Vote:
    """The vote of one elector. An elector returns one with the first three members."""

    option: str
    confidence: float | None = None  # from 0 to 1
    reason: str = ""
    elector: str = ""
    round: int = 1

    @classmethod
    def of(cls, document: Document) -> Vote:
        said = document.get
        elector = said("agent") or document["elector"]
        return cls(
            document["option"], said("confidence"), said("reason", ""), elector, said("round", 1)
        )


@dataclass(slots=True, repr=False)
class Decision:
    """A question that electors (agents or nodes) vote on."""

    name: str
    question: str
    options: list[str]
    outcome: str | None  # once it is closed
    why: str  # open, majority, or the reason why the status quo stands
    votes: dict[str, str]  # option by agent, or by node if the vote names no agent
    remaining: float | None  # until it closes
    document: Document = field(default_factory=dict, compare=False)
    ballots: list[Vote] = field(default_factory=list)  # of all rounds, with their reasons
    closed: bool = False  # a vote from decide() can close without an outcome
    by: str | None = None  # of such a vote: "vote", "human:NAME" or "expired"
    missing: dict[str, str] = field(default_factory=dict)  # why each of these electors has no vote
    question_id: str | None = None  # in the human inbox, if the vote was escalated

    @classmethod
    def of(cls, document: Document) -> Decision:
        said = document.get
        votes = {vote.get("agent") or vote["elector"]: vote["option"] for vote in said("votes", [])}
        return cls(
            said("name") or "",
            said("question") or "",
            said("options") or [],
            said("decided"),
            said("why") or "",
            votes,
            seconds(said("remaining_ms")),
            document,
            [Vote.of(each) for each in (*said("earlier_votes", ()), *said("votes", ()))],
            bool(said("closed")),
            said("by"),
            said("missing") or {},
            said("question_id"),
        )

    def __repr__(self) -> str:
        state = self.outcome or ("undecided" if self.closed else "open")
        by = f" by {self.by}" if self.by else ""
        missing = f", missing {', '.join(self.missing)}" if self.missing else ""
        return f"<decision {self.name}: {state}{by} ({self.why}), {self.votes}{missing}>"
