"""The conflict ladder: handlers of writers and arbiters, escalations, and resolving by hand."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass, field
from datetime import UTC, datetime
from typing import Any, TypeVar, overload

from .records import Document, Record, time_of
from .transport.wire import path_of
from .workers.consults import SLOTS, Consultation, Consulted


@dataclass(slots=True, eq=False)
class ConflictRequest:
    """The concurrent values of a key, for which this agent is asked to choose one value."""

    key: str
    values: list[Record[Any]]  # the one that readers get comes first
    role: str  # writer or arbiter
    passed: list[str]  # why earlier rungs did not decide
    within: float  # seconds that the handler has
    behind: bool  # this node lacks state that the asking node had seen
    _request: Consultation = field(repr=False)

    @property
    def stopped(self) -> str:
        """Why the handler should stop: withdrawn, timed_out or closed. Otherwise empty."""
        return self._request.stopped


ConflictHandler = TypeVar("ConflictHandler", bound=Callable[[ConflictRequest], Any])


@dataclass(slots=True)
class Escalation:
    """A conflict on its way up the ladder, or how it ended."""

    id: str
    key: str
    values: list[Record[Any]]  # a value of more than 512 bytes is None here
    rung: str  # negotiation, arbiter, human or manual
    state: str  # open, resolved, superseded or unresolved
    passed: list[str]  # why earlier rungs did not decide
    question: str  # its id in the inbox, once it has reached that rung
    value: Any  # the resolution
    by: str
    reason: str
    opened_at: datetime | None
    ended_at: datetime | None
    document: Document = field(default_factory=dict, compare=False, repr=False)

    @classmethod
    def of(cls, document: Document) -> Escalation:
        names = ("id", "key", "rung", "state", "passed", "question", "value", "by", "reason")
        return cls(
            **{name: document[name] for name in names},
            values=_records_in(document),
            opened_at=time_of(document["opened_at"]),
            ended_at=time_of(document["ended_at"]),
            document=document,
        )


def _records_in(conflict: Document) -> list[Record[Any]]:
    common = {"key": conflict["key"], "conflicted": True}
    return [Record.of(each | common) for each in conflict["values"]]


def _request_of(request: Consultation) -> ConflictRequest:
    data = request.data
    values = _records_in(data)
    for each in values:
        each.at = datetime.fromtimestamp(each.document["written_ms"] / 1000, UTC)
    return ConflictRequest(
        data["key"], values, data["role"], data["passed"], request.within, request.behind, request
    )


def _value_of(choice: Any) -> Any:
    return choice.value if isinstance(choice, Record) else choice


def _is_more_than_its_value(record: Record[Any]) -> bool:
    """Whether a record of a conflict stands for a delete, or for one of several types."""
    return "deleted" in record.document and (record.deleted or bool(record.document.get("type")))


class Conflicts(Consulted):
    """Takes part in the conflict ladder."""

    @overload
    def on_conflict(self, handler: ConflictHandler, *, slots: int = SLOTS) -> ConflictHandler: ...

    @overload
    def on_conflict(
        self, handler: None = None, *, slots: int = SLOTS
    ) -> Callable[[ConflictHandler], ConflictHandler]: ...

    def on_conflict(self, handler: Any = None, *, slots: int = SLOTS) -> Any:
        """Registers this agent's handler of conflicts: `@mesh.on_conflict`.

        It is asked if the agent wrote one of the concurrent values and the prefix has "negotiate",
        and if the agent is the prefix's "arbiter". It receives a ConflictRequest and returns the
        value that the key should have, or one of the request's `values`. Returning one that is
        `deleted` deletes the key. Returning None or raising passes the conflict to the next rung.
        It may be asked twice about one conflict. A function that is not a coroutine runs in a
        thread. A second handler replaces the first.

        Args:
            handler: The function, if the decorator is used without options.
            slots: How many conflicts it handles at a time.

        Returns:
            The function, or a decorator that returns it unchanged.

        Raises:
            Invalid: The client has no agent name, or `slots` is out of range.
            TypeError: The function needs more than one argument.
        """

        def register(function: ConflictHandler) -> ConflictHandler:
            self._consult("conflict", function, argument=_request_of, answer=_value_of, slots=slots)
            return function

        return register if handler is None else register(handler)

    async def escalations(self, prefix: str = "", *, key: str = "") -> list[Escalation]:
        """Lists the conflicts that are escalated or ended in the last 7 days, the oldest first.

        Args:
            prefix: Only those of keys with this prefix.
            key: Only those of this key.
        """
        found: list[Document] = []
        async for page in self._pages("/v1/escalations", prefix=prefix, key=key):
            found += page["items"]
        return [Escalation.of(each) for each in sorted(found, key=lambda x: x["opened_at"] or "")]

    async def resolve_conflict(
        self, key: str, value: Any = None, *, take: str = "", reason: str | None = None
    ) -> str:
        """Replaces the concurrent values of a key, and ends their escalation.

        The agent that a conflict was escalated to may do this under an owned prefix too.

        Args:
            key: The key.
            value: Its new value, or one of the key's records from conflicts().
            take: The version of the concurrent value, delete or type to keep, instead of `value`.
            reason: Why. It is stored with the change.

        Returns:
            The version of the write.

        Raises:
            NotFound: The key has no such concurrent values.
            ConflictEnded: The escalation has ended already.
            NoQuorum: The conflict is escalated, and no quorum is reachable.
        """
        if isinstance(value, Record) and not take and _is_more_than_its_value(value):
            value, take = None, value.version
        fields = self._signed(reason, {"value": _value_of(value), "take": take})
        fields.pop("trace", None)
        path = path_of("resolutions", key)
        return str((await self._node.call("POST", path, fields))["version"])
