"""A draining worker hands a graph over between two nodes, and cuts none off."""

import asyncio
from typing import Any

import pytest
from langgraph.graph import START, StateGraph
from steps.test_handover import across_a_drain, until_draining
from test_langgraph_serve import Notes

import starling
from starling.langgraph import serve
from starling.testing import PrivateMesh

EXPECTED = {
    "flat": ["first old", "second new"],
    "last node": ["first old"],
    "subgraph": ["first old", "second new"],
    "beside a node": ["first old", "second new", "slow old"],
    "called by a node": ["first old", "second old"],
}


@pytest.mark.parametrize("form", EXPECTED)
async def test_each_node_runs_once(dev: PrivateMesh, form: str) -> None:
    started, begun = asyncio.Event(), list[str]()

    def node(name: str, seconds: float = 0.0) -> Any:
        async def work(_state: Any) -> dict[str, Any]:
            task = starling.current_task()
            assert task is not None
            begun.append(f"{name} {task._log.agent}")
            if len(begun) == 1 + (form == "beside a node"):
                started.set()
            if task._log.agent == "old":
                await until_draining(task)
                await asyncio.sleep(seconds)
            return {}

        return work

    def chain(**nodes: Any) -> Any:
        return (
            StateGraph(Notes).add_sequence(list(nodes.items())).add_edge(START, next(iter(nodes)))
        )

    inner = chain(first=node("first"), second=node("second")).compile()

    async def call(state: Any) -> Any:
        return await inner.ainvoke(state)

    beside = chain(inner=inner).add_node("slow", node("slow", 0.3)).add_edge(START, "slow")
    graph = {
        "flat": inner,
        "last node": chain(first=node("first")).compile(),
        "subgraph": chain(inner=inner).compile(),
        "beside a node": beside.compile(),
        "called by a node": chain(call=call).compile(),
    }[form]
    await across_a_drain(dev, lambda mesh, x: serve(mesh, x, graph), started, {"notes": []})
    assert sorted(begun) == EXPECTED[form]
