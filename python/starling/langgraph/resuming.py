"""Checks that a served graph can continue. LangGraph would silently start over, or end early."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any

from langchain_core.runnables import RunnableConfig
from langgraph.checkpoint.base import BaseCheckpointSaver, CheckpointTuple
from langgraph.checkpoint.serde.types import TASKS
from langgraph.pregel import Pregel

from ..errors import Reject
from ..task import Task
from .ownership import OWN_STEPS


async def mark_begun(task: Task[Any]) -> None:
    """After a rejected result, the task's earlier calls say nothing about its new thread."""
    path = task._log.path
    # The graph has the other answers in its checkpoint, or their questions have failed.
    path.pass_over(each for each in path.records if each.startswith(("interrupt/", "thread/")))
    if task.feedback and _mark_of(task) not in task._log.recorded:
        await task.step(_mark_of(task), lambda: None)


def _mark_of(task: Task[Any]) -> str:
    return f"thread/{len(task.feedback)}"


def check_unbegun(task: Task[Any], thread_id: str) -> None:
    """Raises Reject if an earlier run has made calls in this thread, which has no checkpoint."""
    choices = task.document.get("replay", {}).get("choices", ())
    calls = {*task._log.recorded, *(each["name"] for each in choices)}.difference(OWN_STEPS)
    if _mark_of(task) in task._log.recorded if task.feedback else calls:
        raise Reject(
            f"the graph cannot resume, because the checkpoint of thread {thread_id} is gone; use a "
            "checkpointer that all workers share, and offer the task again to start over"
        )


async def check_nodes(
    graph: Pregel[Any, Any, Any, Any], saver: BaseCheckpointSaver[Any], saved: CheckpointTuple
) -> None:
    """Raises Reject if the graph or a subgraph was about to run a node that it no longer has."""
    subgraphs = dict(graph.get_subgraphs(recurse=True))
    pending = [("", graph, saved)]
    while pending:
        path, current, saved = pending.pop()
        for node in _missing_nodes(current, saved):
            raise Reject(
                f"the graph cannot resume, because its pending node {path + node!r} or an edge to "
                "it no longer exists; restore it, and requeue the task"
            )
        for each in (await graph.aget_state(saved.config)).tasks if subgraphs else ():
            inner = subgraphs.get(path + each.name)
            found = await saver.aget_tuple(each.state) if isinstance(each.state, dict) else None
            if found and isinstance(inner, Pregel):
                pending.append((f"{path}{each.name}|", inner, found))


def _missing_nodes(graph: Pregel[Any, Any, Any, Any], saved: CheckpointTuple) -> Iterator[str]:
    writes = [write[1:] for write in saved.pending_writes or ()]
    for channel, value in [*saved.checkpoint["channel_values"].items(), *writes]:
        if channel == TASKS:
            sends = value if isinstance(value, list | tuple) else [value]
            yield from (each.node for each in sends if each.node not in graph.nodes)
        elif channel not in graph.channels:
            # The barrier before a deferred node stores its sources together with a flag.
            sources = value[0] if isinstance(value, list | tuple) and value else value
            if channel.startswith("branch:to:") or (channel.startswith("join:") and sources):
                yield channel.rpartition(":")[2]


async def check_no_breakpoint(graph: Pregel[Any, Any, Any, Any], config: RunnableConfig) -> None:
    """Raises Reject if a node has stopped without an interrupt(), which a person could answer."""
    state = await graph.aget_state(config)
    for each in state.tasks:
        if each.name in state.next and not each.interrupts and each.result is None:
            raise Reject(
                f"a graph in the node {each.name!r} stopped at interrupt_before or "
                "interrupt_after, which ask nothing; call interrupt() in a node instead"
            )
