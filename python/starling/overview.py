"""The whole mesh at a glance, and the stream of what changed in it."""

from __future__ import annotations

import math
from collections.abc import AsyncGenerator
from contextlib import aclosing
from dataclasses import dataclass, field

from .durations import Duration, in_seconds
from .errors import Invalid, error_of
from .records import Document
from .transport.session import Session
from .transport.wire import not_a_string, query_of


@dataclass(slots=True)
class Gauge:
    """One figure of the whole mesh. A figure without samples is None."""

    unit: str  # "ms", "percent" or "count"
    value: float | None
    target: float | None
    state: str  # "ok", "over" or "no_data"
    samples: int
    history: list[float | None]  # one point per step, the oldest first

    @classmethod
    def of(cls, document: Document) -> Gauge:
        names = ("unit", "value", "target", "state", "samples", "history")
        return cls(*(document[name] for name in names))


@dataclass(slots=True)
class AgentFigures:
    """All clients with one agent name, within the window of an overview."""

    agent: str
    health: str  # "healthy", "slow", "gone" or "detached"
    nodes: list[str]  # the names of the nodes that it is connected to
    slots: int | None
    busy: int | None
    decision_p95_ms: float | None
    decisions: int
    actions_per_minute: float
    failed: int

    @classmethod
    def of(cls, document: Document) -> AgentFigures:
        names = ("agent", "health", "nodes", "slots", "busy", "decision_p95_ms", "decisions")
        return cls(*(document[name] for name in (*names, "actions_per_minute", "failed")))


@dataclass(slots=True)
class SkillFigures:
    """A skill's runs that ended with a result or a failure, and its done tasks, in the window."""

    skill: str
    done: int
    failed: int  # also by a timeout or a contract, and whether retried or not
    duration_p50_ms: float | None
    duration_p95_ms: float | None
    duration_max_ms: float | None
    tasks: int = 0
    task_p50_ms: float | None = None  # from offer to result, with queues, retries and waits
    task_p95_ms: float | None = None
    task_max_ms: float | None = None

    @classmethod
    def of(cls, document: Document) -> SkillFigures:
        return cls(*(document[name] for name in cls.__dataclass_fields__ if name in document))


@dataclass(slots=True)
class AttentionItem:
    """Something that a person should look at."""

    name: str  # a stable name such as "node_dead"
    severity: str  # "problem" or "warning"
    kind: str  # what `thing` is, such as "node" or "group"
    thing: str
    title: str
    detail: str
    command: str  # the shell command that shows more

    @classmethod
    def of(cls, document: Document) -> AttentionItem:
        names = ("name", "severity", "kind", "thing", "title", "detail", "command")
        return cls(*(document[name] for name in names))


@dataclass(slots=True)
class Overview:
    """The state of a whole mesh. `document` also has its nodes, quorum and totals."""

    decision_latency: Gauge  # the 95th percentile
    staleness: Gauge  # the 95th percentile
    conflict_rate: Gauge
    rollbacks: Gauge
    event_lag: Gauge  # of the worst group, now
    agents: list[AgentFigures]
    attention: list[AttentionItem]  # the worst first
    step: float  # the seconds that each point of a history covers
    partial: bool  # whether some figures are not included
    missing: list[str]  # the names of the members that did not report
    document: Document = field(default_factory=dict, compare=False, repr=False)
    skills: list[SkillFigures] = field(default_factory=list)

    @classmethod
    def of(cls, document: Document) -> Overview:
        gauges = {name: Gauge.of(gauge) for name, gauge in document["gauges"].items()}
        return cls(
            gauges["decision_latency"],
            gauges["staleness"],
            gauges["conflict_rate"],
            gauges["rollbacks"],
            gauges["event_lag"],
            [AgentFigures.of(agent) for agent in document["agents"]],
            [AttentionItem.of(item) for item in document["attention"]],
            document["step_ms"] / 1000,
            document["partial"],
            document["missing"],
            document,
            [SkillFigures.of(skill) for skill in document["skills"]],
        )


@dataclass(slots=True)
class FeedItem:
    """The changes of one topic within half a second, or a beat."""

    topic: str  # "beat" if it only shows that the stream is alive
    count: int  # about how many changes it stands for
    names: list[str]  # of up to 10 things that changed
    more: bool  # whether other things may have changed too


class Overviews(Session):
    """The figures of the whole mesh, and what changes in it."""

    async def overview(self, window: Duration = 1800.0) -> Overview:
        """Returns the gauges, agents and skills of the whole mesh, and what needs attention.

        The node gives the same overview to every caller for 2 seconds.

        Args:
            window: The seconds that the figures cover, from a minute to a day.

        Returns:
            The overview. It is `partial` if a member did not report within a second.

        Raises:
            Invalid: The window is out of range.
        """
        window = in_seconds(window)
        if not isinstance(window, int | float) or not 0 <= window < math.inf:
            raise Invalid(f"invalid window={window!r}", "pass 60 to 86400 seconds")
        query = query_of({"window": f"{round(window * 1000)}ms"})
        return Overview.of(await self._node.call("GET", "/v1/overview" + query))

    async def feed(self, *topics: str) -> AsyncGenerator[FeedItem, None]:
        """Yields which kinds of things change, at most twice a second for each topic.

        A beat comes first and then every 5 seconds. Changes during a restart of the node are
        not reported.

        Args:
            topics: Some of tasks, records, events, groups, questions, limits, agents, nodes,
                conflicts, votes and policy. Without any, it follows all of them.

        Raises:
            Invalid: A topic does not exist.
        """
        for topic in topics:
            if not isinstance(topic, str):
                raise not_a_string("topic", topic)
        target = "/v1/feed" + query_of({"topics": ",".join(topics)})
        async with aclosing(self._node.events(target)) as events:
            async for event, document in events:
                if event == "error":
                    raise error_of(400, document)
                if event in ("beat", "change"):
                    yield FeedItem(
                        *(document[name] for name in ("topic", "count", "names", "more"))
                    )
