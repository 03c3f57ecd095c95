"""Serves a graph as a skill. The task is the thread, and interrupt() asks a person."""

from __future__ import annotations

import inspect
import sys
from typing import Any, Unpack, cast

from langchain_core.runnables import RunnableConfig
from langchain_core.runnables.config import ensure_config
from langgraph.checkpoint.base import BaseCheckpointSaver
from langgraph.checkpoint.memory import InMemorySaver
from langgraph.checkpoint.serde.types import INTERRUPT, RESUME
from langgraph.errors import is_invalid_resume
from langgraph.graph.state import CompiledStateGraph
from langgraph.pregel import Pregel
from langgraph.types import Command

from ..adapters.graph_guards import Guards
from ..adapters.metering import budgets, check_budget
from ..blocking import SyncMesh
from ..client.signatures import SkillOptions
from ..durations import Duration, in_seconds
from ..errors import Invalid, Reject
from ..mesh import Mesh
from ..questions import DAY
from ..steps.call_names import position
from ..task import Task
from ..transport.local_node import log
from .draining import Handover
from .fencing import confirm_run, fenced, handover, meter, ownership, served_task
from .interrupts import Asked, ask_all, mark_failed
from .metering import Meter
from .ownership import Ownership
from .resuming import check_no_breakpoint, check_nodes, check_unbegun, mark_begun
from .saver import Saver
from .streaming import Streamer, place_in


def serve(
    mesh: Mesh | SyncMesh,
    skill: str,
    graph: Pregel[Any, Any, Any, Any],
    *,
    answer_within: Duration = DAY,
    keep_threads: bool = False,
    context: Any = None,
    stream: bool = False,
    budget: str | None = None,
    **options: Unpack[SkillOptions],
) -> None:
    """Registers a compiled graph as a worker for a skill.

    A task's data is the graph's input, its `task.id` is the thread id, and the graph's output is
    its result. After a crash, any worker resumes the task from its newest checkpoint.

    Args:
        mesh: A client from connect() or connect_sync().
        skill: The name of the skill. Further keywords, such as `slots`, are those of Mesh.skill.
        graph: A compiled graph. If it has no checkpointer, it gets a Saver.
        answer_within: How many seconds a person has to answer an interrupt(). Without an answer
            or a default, the task is dead-lettered.
        keep_threads: Retain the checkpoints of a task that is done.
        context: The graph's runtime context, or a function from the Task to it, which may be
            `async`. The worker calls the function in each run, and does not store the context.
        stream: Emit the tokens of the graph's chat models as the task's output.
        budget: The name of a limit. Each request of a chat model is charged to it with the tokens
            that the provider reports, and raises LimitReached instead if the limit is spent.

    Raises:
        Invalid: The graph has static breakpoints.
    """
    check_budget(budget)
    saver = _saver_of(mesh, skill, graph)
    durable = graph.copy({"checkpointer": fenced(saver)})

    async def run_graph(data: Any, task: Task[Any]) -> Any:
        # After an acceptance check has rejected a result, the graph starts again in a new thread.
        thread_id = f"{task.id}/{len(task.feedback)}" if task.feedback else task.id
        ownership.set(Ownership(task))
        done = task.saved
        if not done or done["thread"] != thread_id:
            position.set(_position)
            served_task.set(task)
            handover.set(Handover(task, durable, thread_id))
            budgets.set((budget,) if budget else ())
            meter.set(counting := Meter(task, budgets.get()))
            streamers = [Streamer(task)] if stream else []
            graph = durable.with_config(callbacks=[*counting.handlers(), *streamers])
            try:
                within = in_seconds(answer_within)
                result = await _run(graph, saver, thread_id, task, within, context)
            finally:
                await counting.flush()
            if keep_threads:
                return result
            done = {"thread": thread_id, "result": result}
            # A crash after the deletion must not start the graph again. Unlike task.save, this
            # does not hand the task over.
            await task._log.save(done)
        await task._log.end_if_dry()
        await saver.adelete_thread(thread_id)
        return done["result"]

    vars(run_graph)["_starling_scope"] = sys._getframe(1).f_globals  # for the skill's build
    mesh.skill(skill, **options)(run_graph)


def _saver_of(
    mesh: Mesh | SyncMesh, skill: str, graph: Pregel[Any, Any, Any, Any]
) -> BaseCheckpointSaver[Any]:
    """Also checks that the graph can be served."""
    if not isinstance(graph, Pregel):
        raise TypeError(f"serve() needs a compiled graph, but got {graph!r:.60}; call compile()")
    if graph.interrupt_before_nodes or graph.interrupt_after_nodes:
        raise Invalid(
            f"the graph of {skill!r} has interrupt_before or interrupt_after, which ask nothing",
            "call interrupt() in a node instead",
        )
    if isinstance(graph.checkpointer, InMemorySaver):
        log.warning(
            "the graph of %r has an InMemorySaver, so its tasks cannot resume in another process; "
            "compile it without a checkpointer",
            skill,
        )
    has_saver = isinstance(graph.checkpointer, BaseCheckpointSaver)
    return cast(BaseCheckpointSaver[Any], graph.checkpointer) if has_saver else Saver(mesh)


def _position() -> list[str]:
    config = ensure_config()
    thread_id = config.get("configurable", {}).get("thread_id")
    return [str(thread_id), *place_in(config.get("metadata", {}))]


async def _run(
    graph: Pregel[Any, Any, Any, Any],
    saver: BaseCheckpointSaver[Any],
    thread_id: str,
    task: Task[Any],
    within: float,
    context: Any,
) -> Any:
    config: RunnableConfig = {"configurable": {"thread_id": thread_id}}
    given = task.data
    saved = await saver.aget_tuple(config)
    if saved and ownership.get().is_discarded(saved):
        await task._log.end_if_dry()
        await confirm_run()
        await saver.adelete_thread(thread_id)
        saved = None
    if not saved:
        check_unbegun(task, thread_id)
    if saved:
        await check_nodes(graph, saver, saved)
        given = None
    elif given is None:
        raise Reject("the task has no data; offer it with the input of the graph, such as {}")
    elif isinstance(graph, CompiledStateGraph) and not isinstance(given, dict):
        fields = list(graph.builder.schemas[graph.builder.input_schema])
        if fields != ["__root__"]:
            raise Reject(f"the input of the graph must be an object, with fields of {fields}")
    await task._log.end_if_dry()
    await ownership.get().claim(saved)
    if callable(context):
        context = context(task)
        context = await context if inspect.isawaitable(context) else context
    asked: list[Asked] = []
    guards = Guards()
    graph = graph.with_config(callbacks=[guards])
    while True:
        try:
            output = await graph.ainvoke(given, config, context=context, durability="sync")
        except Exception as error:
            if not is_invalid_resume(error):
                raise
            await mark_failed(task, [x for x in asked if x.interrupt.response_schema is not None])
            raise Reject(f"an answer violates its response_schema: {error}") from error
        await check_no_breakpoint(graph, config)
        interrupts = output.get(INTERRUPT) if isinstance(output, dict) else None
        if not interrupts:
            return output
        await guards.check_interrupts()
        await mark_begun(task)
        answered = await _answers_so_far(saver, config)
        named = {f"interrupt/{each.id}/{answered.get(each.id, 0)}": each for each in interrupts}
        asked = await ask_all(task, named, within)
        given = Command(resume={each.interrupt.id: each.answer for each in asked})


async def _answers_so_far(
    saver: BaseCheckpointSaver[Any], config: RunnableConfig
) -> dict[str, int]:
    """The interrupts of one node share an id, so the answers it has had tell them apart."""
    counts: dict[str, int] = {}
    async for saved in saver.alist(config):
        writes = saved.pending_writes or []
        resumed = {task: value for task, channel, value in writes if channel == RESUME}
        for task, channel, value in writes:
            for each in value if channel == INTERRUPT and task in resumed else ():
                counts[each.id] = max(counts.get(each.id, 0), len(resumed[task]))
    return counts
