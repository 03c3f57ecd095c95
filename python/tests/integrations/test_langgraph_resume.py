"""A served graph resumes where it was, or fails loudly."""

import asyncio
import itertools
import secrets

import pytest
from conftest import PATIENCE
from langgraph.checkpoint.memory import InMemorySaver
from langgraph.graph import START, StateGraph
from langgraph.types import Send, interrupt
from test_langgraph_serve import Notes, graph_of, open_question

import starling
from starling.langgraph import Saver, serve
from starling.testing import PrivateMesh


def asking(form, name, text):
    builder = StateGraph(Notes).add_node(name, lambda _: {"notes": [interrupt(text)]})
    if form == "sent":
        return builder.add_conditional_edges(START, lambda state: [Send(name, state)]).compile()
    graph = builder.add_edge(START, name).compile(InMemorySaver() if form == "memory" else None)
    return graph_of(inner=graph) if form == "nested" else graph


@pytest.mark.parametrize("form", ["edge", "sent", "nested", "memory"])
async def test_a_task_whose_node_or_checkpoint_is_gone_is_dead_lettered(dev, form, caplog):
    skill = f"graph-{secrets.token_hex(4)}"
    async with dev.connect(timeout=PATIENCE) as mesh:
        async with dev.connect(timeout=PATIENCE) as old:
            serve(old, skill, asking(form, "ask", skill), suspend_after=0)
            task = await mesh.offer(skill, {"notes": []}, wait=False)
            question = await open_question(mesh, skill)
        serve(mesh, skill, asking(form, "approve", skill))
        await mesh.answer_question(question.id, "yes")
        reason = "checkpoint of thread" if form == "memory" else "pending node '.*ask'"
        with pytest.raises(starling.DeadLettered, match=reason):
            await mesh.result(task.id)
        await mesh.drop_dead_letter(task.id)
    assert ("InMemorySaver" in caplog.text) == (form == "memory")


async def test_a_nested_breakpoint_fails_the_task(dev):
    inner = graph_of(pay=lambda _: {}).builder.compile(interrupt_before=["pay"])
    async with dev.connect(timeout=PATIENCE) as mesh:
        serve(mesh, "graph-break", graph_of(inner=inner))
        with pytest.raises(starling.DeadLettered, match="interrupt_before"):
            await mesh.offer("graph-break", {"notes": []}, id="graph-break")
        await mesh.drop_dead_letter("graph-break")


async def test_equal_subtasks_of_a_loop_stay_apart_when_the_graph_resumes(dev):
    async def poll(state, runtime):
        if len(state["notes"]) == runtime.context["attempt"]:
            raise RuntimeError("the graph resumes from here")
        return {"notes": [await starling.current_task().offer("graph-count")]}

    builder = StateGraph(Notes).add_node(poll).add_edge(START, "poll")
    builder.add_conditional_edges("poll", lambda state: ["poll"] * (len(state["notes"]) < 2))
    numbers = itertools.count()
    async with dev.connect(timeout=PATIENCE) as mesh:
        mesh.skill("graph-count")(lambda _: next(numbers))
        serve(mesh, "graph-loop", builder.compile(), context=lambda task: {"attempt": task.attempt})
        assert await mesh.offer("graph-loop", {"notes": []}) == {"notes": [0, 1]}


async def test_a_superseded_run_starts_no_further_node():
    began, paid = asyncio.Queue(), []
    may_end = {2: asyncio.Event(), 3: asyncio.Event()}
    runs = {}

    def graph_at(node):
        async def think(_):
            began.put_nowait(node)
            await may_end[node].wait()

        async def pay(_):
            paid.append(node)

        return StateGraph(Notes).add_sequence([think, pay]).add_edge(START, "think").compile()

    with PrivateMesh(3) as nodes:
        async with (
            nodes.connect(timeout=PATIENCE) as mesh,
            nodes.connect(node=2, timeout=PATIENCE) as two,
            nodes.connect(node=3, timeout=PATIENCE) as three,
        ):
            serve(two, "pay", graph_at(2), context=lambda task: runs.update({2: task}))
            serve(three, "pay", graph_at(3), context=lambda task: runs.update({3: task}))
            task = await mesh.offer("pay", {"notes": []}, id="t", attempts=1, wait=False)
            old = await began.get()
            await asyncio.to_thread(nodes.kill, old)
            new = await began.get()
            may_end[old].set()
            await asyncio.to_thread(nodes.restart, old)
            while not (paid or runs[old].stopped):
                await asyncio.sleep(0.05)
            may_end[new].set()
            assert await mesh.result(task.id) == {"notes": []}
    assert paid == [new]


async def test_a_late_checkpoint_of_an_earlier_run_costs_no_attempt(dev):
    async def think(_, config):
        thread = {"configurable": {"thread_id": config["configurable"]["thread_id"]}}
        earlier = graph.copy({"checkpointer": Saver(mesh)})
        await earlier.aupdate_state(thread, {"notes": ["late"]}, as_node="think")

    graph = graph_of(think=think)
    async with dev.connect(timeout=PATIENCE) as mesh:
        serve(mesh, "graph-late", graph)
        assert await mesh.offer("graph-late", {"notes": []}, attempts=1) == {"notes": ["late"]}
