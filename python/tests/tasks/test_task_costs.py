"""The cost of a task with its subtasks, as handlers report it and clients read it."""

import asyncio
from decimal import Decimal

import pytest

import starling
from starling.testing import FakeTask, Simulation, call, simulate


async def ask(task: starling.Task[object], model: str, tokens: int, fails: bool = False) -> str:
    await task.report_usage(model, input_tokens=tokens, output_tokens=1, took=0.25)
    await task.charge("llm", tokens + 1)
    if fails:
        raise ValueError("the response is not valid")
    return model


async def search(task: starling.Task[object]) -> str:
    return await task.step("ask", lambda: ask(task, "small", 7))


@simulate(seeds=0, faults=())
async def test_discarded_runs_failed_steps_and_subtasks_count_once(sim: Simulation) -> None:
    async with (
        starling.connect("cheap", node=sim.address(2)) as cheap,
        starling.connect("dear", node=sim.address(3)) as dear,
    ):
        await cheap.set_limit("llm", 10_000)
        cheap.skill(search)

        @cheap.skill("answer", bid=starling.Bid(cost=1), repeatable=True)
        async def guess(task: starling.Task[object]) -> None:
            await task.step("ask", lambda: ask(task, "small", 10))
            raise starling.Decline("too hard")

        @dear.skill("answer", bid=starling.Bid(cost=9), suspend_after=0)
        async def answer(task: starling.Task[object]) -> None:
            await task.step("ask", lambda: ask(task, "large", 100, fails=task.attempt < 3))
            async with task.reserve("hold", "llm", 50) as held:
                await asyncio.gather(task.offer("search", name="a"), task.offer("search", name="b"))
                held.settle("0.5")
            await task.sleep("nap", 60)

        await asyncio.sleep(2)
        await cheap.offer("answer", id="question")
        cost = await dear.task_cost("question")
        used = [(x.agent, x.model, x.requests, x.input_tokens, x.took_ms) for x in cost.models]
        assert used == [("cheap", "small", 3, 24, 750), ("dear", "large", 2, 200, 500)]
        amounts = [(x.agent, x.settled, x.unsettled) for x in cost.limits]
        assert amounts == [("cheap", 27, 0), ("dear", Decimal("202.5"), 0)]
        assert (await dear.limit("llm")).spent == Decimal("229.5")
        assert (cost.tasks, cost.partial) == (3, False)
        assert [x.skill for x in cost.tree] == ["answer", "search", "search"]
        assert cost.took_ms >= 60_000 > sum(x.took_ms for x in cost.agents)
        rows = await dear.sql("""
            select agent, sum(input_tokens), sum(settled) from costs
            where task = 'question' group by agent""")
        assert rows == [("cheap", 24, 27), ("dear", 200, 202.5)]
        rows = await dear.sql("select model from costs where task = 'question' and model <> ''")
        assert rows == [("small",), ("large",)]
        figures = {each.skill: each for each in (await dear.overview()).skills}["answer"]
        assert figures.tasks == 1
        assert figures.task_max_ms == pytest.approx(cost.took_ms, rel=0.01)


@simulate(seeds=0, faults=())
async def test_a_request_without_tokens_makes_the_cost_partial(sim: Simulation) -> None:
    async with starling.connect("desk") as mesh:

        @mesh.skill
        async def answer(task: starling.Task[object]) -> None:
            async def requests() -> None:
                for tokens in (5, 0, 7):
                    await task.report_usage("small", input_tokens=tokens, output_tokens=0)

            await task.step("ask", requests)

        await mesh.offer("answer", id="question")
        cost = await mesh.task_cost("question")
        assert [(x.model, x.requests, x.input_tokens) for x in cost.models] == [("small", 3, 12)]
        assert (cost.partial, [x.why for x in cost.missing]) == (True, ["unrecorded"])


@simulate(seeds=0, faults=())
async def test_a_request_counts_once_although_the_workers_node_restarts(sim: Simulation) -> None:
    async with starling.connect("desk", node=sim.address(2)) as mesh:
        await mesh.set_limit("llm", 100)
        requests: list[str] = []

        @mesh.skill
        async def answer(task: starling.Task[object]) -> None:
            async def request() -> None:
                requests.append("sent")
                if len(requests) == 1:
                    sim.kill(2)
                    asyncio.get_running_loop().call_later(0.5, sim.heal)
                await ask(task, "small", 7)

            await task.step("ask", request)

        await mesh.offer("answer", id="question")
        cost = await mesh.task_cost("question")
        assert cost.input_tokens == 7 * len(requests)
        assert cost.limits[0].settled == (await mesh.limit("llm")).spent == 8 * len(requests)


@simulate(seeds=0, faults=(), policy={"skills": {"search": {"keep": "1h"}}})
async def test_a_forgotten_subtask_makes_the_cost_partial(sim: Simulation) -> None:
    async with starling.connect("desk") as mesh:
        await mesh.set_limit("llm", 100)
        mesh.skill(search)

        @mesh.skill
        async def answer(task: starling.Task[object]) -> None:
            await task.offer("search")

        await mesh.offer("answer", id="question")
        await asyncio.sleep(5)  # every voter hears of the ends
        await sim.skip(3700)
        await asyncio.sleep(5)
        cost = await mesh.task_cost("question")
        assert (cost.partial, [each.why for each in cost.missing]) == (True, ["forgotten"])
        assert (await mesh.sql("select * from costs where task = 'question'")).partial


def test_a_report_needs_a_step_and_whole_counts() -> None:
    async def handle(task: starling.Task[object]) -> None:
        with pytest.raises(starling.Invalid, match="outside a step"):
            await task.report_usage("small", input_tokens=1)
        with pytest.raises(starling.Invalid, match="output_tokens=-1"):
            await task.step("bad", lambda: task.report_usage("small", output_tokens=-1))
        await search(task)

    task: FakeTask[object] = FakeTask(None)
    asyncio.run(call(handle, task))
    assert [(each["model"], each["input_tokens"]) for each in task.usage] == [("small", 7)]
