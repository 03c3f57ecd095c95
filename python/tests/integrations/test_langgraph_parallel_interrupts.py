"""Tools that share a ToolNode must not both ask a person."""

from __future__ import annotations

import asyncio

import pytest
from langchain_core.messages import AIMessage
from langgraph.graph import START, MessagesState, StateGraph
from langgraph.prebuilt import ToolNode
from langgraph.types import interrupt

import starling
from starling.langgraph import serve
from starling.testing import PrivateMesh


async def pay(name: str) -> str:
    """Pays somebody. The second call asks after the first has ended the graph node."""
    await asyncio.sleep(0.2 if name == "b" else 0)
    return str(interrupt(f"Pay {name}?")) if name != "free" else "paid"


def serve_calls(mesh: starling.Mesh, skill: str, *names: str) -> None:
    calls = [{"name": "pay", "args": {"name": name}, "id": name} for name in names]
    graph = StateGraph(MessagesState).add_node("tools", ToolNode([pay]))
    graph.add_node("chat", lambda _: {"messages": [AIMessage("", tool_calls=calls)]})
    serve(mesh, skill, graph.add_edge(START, "chat").add_edge("chat", "tools").compile())


async def test_only_one_tool_of_a_node_may_interrupt() -> None:
    with PrivateMesh(nodes=1) as node:
        async with node.connect() as mesh:
            serve_calls(mesh, "two", "a", "b")
            with pytest.raises(starling.DeadLettered, match="parallel_interrupts"):
                await mesh.offer("two", {"messages": []}, within=20)
            assert not await mesh.questions(all=True)

            serve_calls(mesh, "one", "a", "free")
            task = await mesh.offer("one", {"messages": []}, wait=False)
            while not (questions := await mesh.questions()):
                await asyncio.sleep(0.01)
            await mesh.answer_question(questions[0].id, "yes")
            messages = (await mesh.result(task.id))["messages"]
    assert [each["content"] for each in messages[1:]] == ["yes", "paid"]
