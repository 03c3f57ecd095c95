"""Looking around in a mesh: filtered tasks, prefixes of keys, the rule of a key, and a search."""

from __future__ import annotations

from collections.abc import Sequence
from contextlib import aclosing
from dataclasses import dataclass, field, fields
from typing import Any, TypedDict, Unpack

from .records import Document, TaskInfo
from .transport.local_node import log
from .transport.session import Session
from .transport.wire import path_of, query_of

TASKS_PER_PAGE = 256


class TaskFilters(TypedDict, total=False):
    """Selects tasks. See Mesh.tasks."""

    skill: str
    agent: str
    node: str
    trace: str
    text: str
    stuck: bool
    diverged: bool
    follows: str


@dataclass(slots=True)
class TaskCounts:
    """The number of tasks in each state."""

    waiting: int
    open: int
    awarded: int
    running: int
    done: int
    dead: int
    cancelled: int
    total: int  # includes the dead letters that were dropped
    exact: bool  # if False, the numbers are lower bounds


@dataclass(slots=True)
class KeyPrefix:
    """The keys that are equal up to a delimiter."""

    prefix: str  # ends with the delimiter
    keys: int  # their number
    exact: bool  # if False, `keys` is a lower bound
    strict: bool
    is_volatile: bool = False


@dataclass(slots=True)
class KeyRule:
    """The part of the policy that applies to a key."""

    key: str
    prefix: str | None  # of the rule; None if the policy has none for the key
    strict: bool
    owner: str  # the only agent that may change the record; empty if any agent may
    field_owners: dict[str, str]
    contract: str
    merge: str  # none, latest, max, min, union, owner or priority
    preferred: list[str]  # for owner and priority: the agents whose value wins, best first
    negotiate: float  # seconds for which the writers of concurrent values may negotiate
    arbiter: str
    escalate: str  # who decides a conflict in the inbox
    defers_to: list[str]  # the agents to which its `defer` rules give priority
    ttl: float | None  # seconds, for writes that have no ttl; None if they do not expire
    vector: Document | None  # the field, dimensions, metric and index of its vector
    document: Document = field(default_factory=dict, compare=False, repr=False)
    is_volatile: bool = False


@dataclass(slots=True)
class Match:
    """Something that a search found."""

    kind: str  # key, task, agent, node, group, question, limit or trace
    id: str  # the name that the methods for this kind take
    title: str
    detail: str


def _members(record: Any, document: Document) -> Document:
    """A newer node may send more members than the record has."""
    return {each.name: document[each.name] for each in fields(record)}


def _task_query(call: str, filters: TaskFilters) -> Document:
    for name in sorted(filters.keys() - TaskFilters.__annotations__.keys()):
        raise TypeError(f"{call}() got an unexpected keyword argument {name!r}")
    return {"q" if name == "text" else name: value for name, value in filters.items()}


class Listings(Session):
    """Filters, groups and searches what the mesh holds."""

    async def tasks(
        self,
        state: str | Sequence[str] | None = None,
        *,
        newest: int | None = None,
        **filters: Unpack[TaskFilters],
    ) -> list[TaskInfo]:
        """Lists the stored tasks in the order of their ids, or the newest first.

        Keywords filter the tasks by their `skill` or `trace`, or by an `agent` or `node` that
        offered, runs or finished them. `text` is a part of their skill, key, agents or node
        names, or the start of their id or trace. `stuck=True` selects the tasks that hang, or wait
        long for a lock or a reservation, and `diverged=True` those that new code has stopped.
        `follows` is the id of a task, and selects its subtasks and dependents.

        Args:
            state: Only tasks in this state, or in one of these: "waiting", "open", "awarded",
                "running", "done", "dead" or "cancelled".
            newest: Return only this many tasks, starting with the latest offer.

        Returns:
            The tasks, without their results.

        Raises:
            NotFound: No member has the name `node`.
        """
        query = _task_query("tasks", filters)
        query["state"] = state if state is None or isinstance(state, str) else ",".join(state)
        if newest is not None:
            query |= {"newest": True, "max": min(newest, TASKS_PER_PAGE) or 1}
        found: list[TaskInfo] = []
        async with aclosing(self._pages("/v1/tasks", **query)) as pages:
            async for page in pages:
                found += map(TaskInfo.of, page["items"])
                if newest is not None and len(found) >= newest:
                    break
        return found[:newest]

    async def task_counts(self, **filters: Unpack[TaskFilters]) -> TaskCounts:
        """Counts the stored tasks by state.

        The filters are those of `tasks`. The counts omit older finished tasks, which the nodes keep
        only on disk; `exact` is then False.

        Raises:
            NotFound: No member has the name `node`.
        """
        query = query_of(_task_query("task_counts", filters) | {"counts": True, "max": 1})
        page = await self._node.call("GET", "/v1/tasks" + query)
        return TaskCounts(**_members(TaskCounts, page["counts"]))

    async def prefixes(self, prefix: str = "", *, delimiter: str = "/") -> list[KeyPrefix]:
        """Lists the prefixes one level below `prefix`, with the number of keys in each.

        Args:
            prefix: The beginning of the keys.
            delimiter: The text that ends a level.

        Raises:
            ValueError: The delimiter is empty.
        """
        if not delimiter:
            raise ValueError("the delimiter is empty")
        found: list[KeyPrefix] = []
        async for page in self._pages("/v1/state", prefix=prefix, delimiter=delimiter):
            found += (KeyPrefix(**_members(KeyPrefix, each)) for each in page["prefixes"])
        return found

    async def key_rule(self, key: str) -> KeyRule:
        """Returns the part of the policy that applies to a key.

        Args:
            key: A key, which need not exist, or a prefix.
        """
        rule = await self._node.call("GET", path_of("rules", key))
        added = {
            "negotiate": rule["negotiate_ms"] / 1000,
            "ttl": rule["ttl_ms"] / 1000 or None,
            "document": rule,
        }
        return KeyRule(**_members(KeyRule, rule | added))

    async def find(self, text: str, *, max: int = 10) -> list[Match]:
        """Finds keys, tasks, agents, nodes, groups, open questions, limits and traces.

        It logs a warning if it could not search everything.

        Args:
            text: A part of a name, in any ASCII case, or the start of an id.
            max: The most matches of each kind, up to 50.
        """
        found = await self._node.call("GET", "/v1/find" + query_of({"q": text, "max": str(max)}))
        if found["partial"]:
            log.warning("not everything was searched for %r, so matches may be missing", text)
        return [Match(**_members(Match, each)) for each in found["items"]]
