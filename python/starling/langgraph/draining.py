"""Hands a served graph over at a checkpoint when its worker drains, so that no node is cut off.

A subgraph that is a node resumes from its own checkpoint, so it waits there until the nodes beside
it have ended. A graph that a node's function calls goes on, because that function would run again.
"""

from __future__ import annotations

import asyncio
from collections.abc import Mapping
from typing import Any

from langchain_core.runnables import RunnableConfig
from langgraph.pregel import Pregel
from langgraph.types import StateSnapshot

from ..steps.handover import hand_over, may_hand_over
from ..task import Task

LOOK = 0.05  # seconds between two checks whether the other nodes have ended

_Graph = Pregel[Any, Any, Any, Any]


class Handover:
    """It belongs to one run of a task."""

    def __init__(self, task: Task[Any], graph: _Graph, thread_id: str) -> None:
        self._steps = task._log
        self._graph = graph
        self._thread: RunnableConfig = {"configurable": {"thread_id": thread_id}}
        self._waiting: set[str] = set()  # the namespaces of the graphs that wait at a checkpoint

    async def at_checkpoint(self, config: RunnableConfig, metadata: Mapping[str, Any]) -> None:
        """LangGraph waits for a checkpoint before the next nodes, but not for that of the input."""
        namespace = _namespace_of(config)
        if not may_hand_over(self._steps) or metadata.get("source") != "loop":
            return
        if not _is_made_of_nodes(self._graph, namespace):
            return
        self._waiting.add(namespace)
        try:
            while may_hand_over(self._steps):
                state = await self._graph.aget_state(self._thread, subgraphs=True)
                if not _has_next_node(state, namespace):
                    return
                if self._rests(state):
                    await hand_over(self._steps)
                await asyncio.sleep(LOOK)
        finally:
            self._waiting.discard(namespace)

    def _rests(self, state: StateSnapshot) -> bool:
        return _namespace_of(state.config) in self._waiting or (
            bool(state.next)
            and all(
                bool(each.interrupts)
                or each.name not in state.next
                or each.result is not None
                or (isinstance(each.state, StateSnapshot) and self._rests(each.state))
                for each in state.tasks
            )
        )


def _namespace_of(config: RunnableConfig) -> str:
    return str(config.get("configurable", {}).get("checkpoint_ns", ""))


def _is_made_of_nodes(graph: _Graph, namespace: str) -> bool:
    """Whether each graph on the way to the namespace is itself a node of the one above."""
    for part in namespace.split("|") if namespace else ():
        inner = getattr(graph.nodes.get(part.partition(":")[0]), "bound", None)
        if not isinstance(inner, Pregel):
            return False
        graph = inner
    return True


def _has_next_node(state: StateSnapshot, namespace: str) -> bool:
    if _namespace_of(state.config) == namespace:
        return bool(state.next)
    inner = (each.state for each in state.tasks if isinstance(each.state, StateSnapshot))
    return any(_has_next_node(each, namespace) for each in inner)
