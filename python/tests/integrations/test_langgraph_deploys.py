"""An answer resumes only the interrupt that was asked, also after a deploy of the graph."""

import asyncio
import runpy
from pathlib import Path

from langgraph.graph import START, StateGraph
from langgraph.types import interrupt

import starling
from starling.langgraph import serve
from starling.testing import PrivateMesh

SOURCE = """
from langgraph.graph import START, StateGraph
from langgraph.types import interrupt
from starling.langgraph import serve

def refund(state):
    euros = AMOUNT
    return {"paid": euros if interrupt(f"Refund {euros} EUR?") == "yes" else 0}

def start(mesh):
    graph = StateGraph(dict).add_node(refund).add_edge(START, "refund")
    serve(mesh, "refund-graph", graph.compile(), suspend_after=0)
"""


async def test_an_edited_interrupt_stops_the_task_until_a_rollback(
    dev: PrivateMesh, tmp_path: Path
) -> None:
    async def deploy(euros: int, state: str, why: str = "") -> starling.TaskInfo:
        path = tmp_path / f"desk_{euros}.py"
        path.write_text(SOURCE.replace("AMOUNT", str(euros)))
        async with starling.connect("desk") as worker:
            runpy.run_path(str(path))["start"](worker)
            await worker.ready()
            await eva.accept_tasks(skill="refund-graph")
            while True:
                task = await eva.task(offered.id)
                is_unaccepted = task.diverged and not task.document["diverged"].get("call")
                if (task.state, task.why) == (state, why) and not is_unaccepted:
                    break
                assert task.state not in ("done", "dead"), task
                await asyncio.sleep(0.05)
        return task

    async with starling.connect("eva") as eva:
        offered = await eva.offer("refund-graph", {}, wait=False)
        await deploy(120, "waiting", "human")
        while not (questions := await eva.questions(f"task-{offered.id}-")):
            await asyncio.sleep(0.05)
        await eva.answer_question(questions[0].id, "yes")
        said = (await deploy(1200, "waiting", "diverged")).diverged
        assert "'Refund 1200 EUR?'" in said
        assert "--drop" in said
        await deploy(120, "done")
        assert await eva.result(offered.id) == {"paid": 120}


async def test_a_graph_asks_the_same_question_again_under_each_new_build(dev: PrivateMesh) -> None:
    def ask(state: dict) -> dict:
        return {"answers": [interrupt("Go on?") for _ in range(3)]}

    graph = StateGraph(dict).add_node(ask).add_edge(START, "ask").compile()
    async with starling.connect("eva") as eva:
        offered = await eva.offer("asking-graph", {}, wait=False)
        for version in "abc":
            async with starling.connect("desk", version=version) as worker:
                serve(worker, "asking-graph", graph, suspend_after=0, revision="1")
                while not (questions := await eva.questions(f"task-{offered.id}-")):
                    assert (await eva.task(offered.id)).why != "diverged"
                    await asyncio.sleep(0.05)
            await eva.answer_question(questions[0].id, version)
        async with starling.connect("desk") as worker:
            serve(worker, "asking-graph", graph, revision="1")
            assert await eva.result(offered.id) == {"answers": ["a", "b", "c"]}
