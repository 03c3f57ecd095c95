"""A worker whose scripted model calls a tool four times: langgraph_worker.py NODE SKILL [HANG].

It prints each call, and never returns from the tool call with the number HANG.
"""

import asyncio
import sys

from langchain_core.messages import AIMessage
from langgraph.graph import START, MessagesState, StateGraph
from langgraph.prebuilt import ToolNode, tools_condition

import starling
from starling.langgraph import serve

node, skill, *hang = sys.argv[1:]


async def look_up(number: int) -> str:
    """Looks a number up."""
    print("tool " + str(number), flush=True)
    if str(number) in hang:
        await asyncio.Event().wait()
    return f"r{number}"


async def model(state: MessagesState) -> dict:
    results = [message.content for message in state["messages"] if message.type == "tool"]
    number = len(results) + 1
    print("model " + str(number), flush=True)
    call = {"name": "look_up", "args": {"number": number}, "id": f"call-{number}"}
    return {"messages": [AIMessage(" ".join(results), tool_calls=[call] * (number < 5))]}


async def main() -> None:
    builder = StateGraph(MessagesState).add_node(model).add_node("tools", ToolNode([look_up]))
    builder.add_edge(START, "model").add_edge("tools", "model")
    builder.add_conditional_edges("model", tools_condition)
    async with starling.connect("worker", node=node, timeout=60) as mesh:
        serve(mesh, skill, builder.compile())
        await asyncio.to_thread(sys.stdin.read)


asyncio.run(main())
