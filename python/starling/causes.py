"""Causes: the steps that led to something, and which agents affect which."""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import dataclass, field
from datetime import datetime

from .durations import Duration
from .errors import Invalid
from .records import Document, time_of
from .tracing import Trace, begin_step
from .transport.session import Session
from .transport.wire import given, milliseconds, not_a_string, path_of, query_of

MEMBERS_WITHIN = 5.0  # seconds in which the node has heard the other members, or given up


@dataclass(slots=True, repr=False)
class Step:
    """Something that an agent did, such as a write or an attempt at a task, with its causes."""

    id: str
    trace: str
    at: datetime | None  # by the clock of its node
    agent: str
    node: str  # its name, or its id if it has none
    kind: str  # such as trace, write, offer, attempt, publish or handle
    what: str  # for people, such as "set invoice/o-17"
    subject: str  # a key, or the id of a task, event, message, vote or reservation
    reason: str
    detail: str
    causes: list[str]  # the ids of the steps that directly caused it
    main: bool  # it is the step that was asked about, or led to it
    behind: bool  # its node lacked writes that its cause had seen
    document: Document = field(default_factory=dict, compare=False)

    @classmethod
    def of(cls, document: Document) -> Step:
        return cls(
            document["id"],
            document["trace"],
            time_of(document["at"]),
            document["agent"],
            document["node_name"] or document["node"],
            document["kind"],
            document["what"],
            document["subject"],
            document["reason"],
            document["detail"],
            document["causes"],
            document["main"],
            document["behind"],
            document,
        )

    def __repr__(self) -> str:
        return f"<{self.agent or self.node} {self.what}{self.reason and ': ' + self.reason}>"


class Story(list[Step]):
    """A list of steps, with causes before their effects.

    `complete` is false if the story was cut at its limit, or if a cause is not stored: it has
    expired, was lost in a crash, or is a span of another system. `document` is the node's whole
    response.
    """

    def __init__(self, steps: Iterable[Step], document: Document) -> None:
        super().__init__(steps)
        self.complete: bool = document["complete"]
        self.document: Document = document

    def _starling_whole(self) -> Document:
        return {**self.document, "items": [step.document for step in self]}

    @classmethod
    def _starling_decode(cls, value: Document) -> Story:
        return cls(map(Step.of, value["items"]), value)


class Causes(Session):
    """The node records a step for each change; these methods add to the steps and read them."""

    def trace(self, reason: str = "") -> Trace:
        """Makes a step the cause of the calls in a block: `with mesh.trace("complaint"):`.

        The step continues the trace of the enclosing block or handler, or of the active
        OpenTelemetry span. Otherwise it begins a trace. Handlers on any node continue it.

        Args:
            reason: The reason of the step, and of each write in the block that gives none.

        Returns:
            A context manager, for `with` and `async with`.
        """
        if reason and not isinstance(reason, str):
            raise not_a_string("reason", reason)
        return begin_step(reason or "", self.agent, self._record_soon)

    def _record_soon(self, step: Trace) -> None:
        if self._connected is not None:
            self._connected.record_soon(step)

    async def why(self, thing: str, *, version: str | None = None, limit: int = 500) -> Story:
        """Returns the steps that led to something, and the other steps of their traces.

        Args:
            thing: A key, a decision, or the id of a task, event, message, reservation, question,
                trace or step.
            version: For a key, the version of an older write to explain instead of the newest.
            limit: The most steps to return, up to 1,000.

        Returns:
            The steps, with causes before their effects. The story is empty if none is known.
        """
        if thing == "":
            raise Invalid("the thing to explain is empty", "pass a key or an id")
        path = path_of("why", thing) + query_of(given(version=version, limit=str(limit)))
        document = await self._node.call("GET", path, waits=self._node.timeout + MEMBERS_WITHIN)
        return Story(map(Step.of, document["items"]), document)

    async def cause_map(self, *, since: Duration = 3600) -> Document:
        """Counts which agents affect which, and finds those that share keys without a rule.

        Args:
            since: Count the steps of the last so many seconds.

        Returns:
            A dict. Each of its `items` has `from`, `to`, `kind`, `name`, `count` and `median_ms`.
            Each element of `shared` has two `agents` and some of their `keys`.
        """
        path = f"/v1/map?window_ms={milliseconds('since', since)}"
        return dict(await self._node.call("GET", path, waits=self._node.timeout + MEMBERS_WITHIN))
