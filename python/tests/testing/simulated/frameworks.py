"""Simulated tests of agents that use a framework. Each books its order under one key."""

import asyncio
from typing import TypedDict

import starling
from starling.testing import simulate


def bank(order, key):
    raise NotImplementedError


async def graph_worker():
    from langgraph.graph import START, StateGraph
    from langgraph.types import interrupt

    from starling.langgraph import serve

    class Refund(TypedDict):
        order: str
        approved: str

    def approve(state):
        return {"approved": interrupt(f"Refund {state['order']}?")}

    def pay(state):
        bank(state["order"], starling.current_task().id)

    builder = StateGraph(Refund).add_sequence([approve, pay]).add_edge(START, "approve")
    async with starling.connect("shop") as mesh:
        serve(mesh, "refund", builder.compile())
        await mesh.run()


async def model_worker():
    from pydantic_ai import Agent, RunContext
    from pydantic_ai.models.test import TestModel

    from starling.pydantic_ai import Durability

    shop = Agent(TestModel(), name="shop", capabilities=[Durability()])

    @shop.tool
    def pay(context: RunContext):
        bank(context.prompt, starling.current_task().id)
        return "paid"

    async with starling.connect("shop") as mesh:

        @mesh.skill
        async def refund(data, task):
            approval = await task.ask_human("approve", f"Refund {data['order']}?")
            await shop.run(data["order"])
            return {"approved": approval.answer}

        await mesh.run()


async def refund_one_order(sim, worker):
    payments = set()
    sim.fake("frameworks:bank", lambda *payment: payments.add(payment))
    for node in 2, 3:
        sim.start(f"frameworks:{worker}", node=node)
    async with starling.connect("eva") as mesh:
        await mesh.offer("refund", {"order": "o-1"}, id="o-1", attempts=20, wait=False)
        while not (questions := await mesh.questions()):
            await asyncio.sleep(0.5)
        await mesh.answer_question(questions[0].id, "yes")
        assert (await mesh.result("o-1"))["approved"] == "yes"
        assert len(await mesh.questions(all=True)) == len(payments) == 1


@simulate(seeds=2)
async def test_langgraph(sim):
    await refund_one_order(sim, "graph_worker")


@simulate(seeds=2)
async def test_pydantic_ai(sim):
    await refund_one_order(sim, "model_worker")
