"""Waking a suspended task, and the steps that a compensation sees of a cancelled run."""

import asyncio
import random
import time
from contextlib import AsyncExitStack, suppress

import pytest

import starling
from starling.testing import simulate

agent = starling.Agent("shop")


def charge(order):
    """The tests replace it."""


@agent.skill(suspend_after=0, slots=4)
async def deliver(order, task):
    await task.step("charge", lambda: agent.mesh.update("charged", lambda count: (count or 0) + 1))
    return (await task.wait_event("shipped", "order.shipped", subject=order)).data


@agent.skill(slots=4)
def buy(order, task):
    task.step("charge", lambda: time.sleep(charge(order)))
    return task.step("book", lambda: order)


async def until_suspended(mesh, id):
    while (task := await mesh.task(id)).state != "waiting" or not task.waits:
        await asyncio.sleep(0.1)


def serve(mesh, type):
    @mesh.skill("order", suspend_after=0)
    async def order(id, task):
        return (await task.wait_event("paid", type, subject=id)).data


@pytest.mark.parametrize("by_skill", [False, True])
@simulate(seeds=0, faults=())
async def test_new_code_repairs_a_task_that_waits_for_a_misspelt_event(sim, by_skill):
    async with starling.connect("boss") as boss:
        async with starling.connect("worker") as old:
            serve(old, "order.payed")
            task = await boss.offer("order", "o-1", id="o-1", attempts=1, wait=False)
            await until_suspended(boss, "o-1")
        await boss.publish("order.paid", 120, subject="o-1")
        async with starling.connect("worker") as new:
            serve(new, "order.paid")
            await asyncio.sleep(30)
            assert (await boss.task("o-1")).state == "waiting"
            woken = await (boss.wake(skill="order") if by_skill else boss.wake("o-1"))
            assert (woken, await boss.result("o-1")) == ([task.id], 120)
            assert await boss.wake("o-1") == []


@simulate(seeds=0, faults=())
async def test_a_woken_task_keeps_its_sleep_its_question_and_its_attempts(sim):
    async with starling.connect() as mesh:

        @mesh.skill("slow", suspend_after=0)
        async def slow(_, task):
            began = await task.step("clock", time.time)
            await task.sleep("rest", 100)
            slept = await task.step("slept", lambda: time.time() - began)
            return slept, (await task.ask_human("ok", "Go on?", ["yes"])).answer

        await mesh.offer("slow", id="slow", attempts=1, wait=False)
        for _ in range(15):
            await asyncio.sleep(10)
            await mesh.wake("slow")
        [question] = await mesh.questions(all=True)
        await mesh.answer_question(question.id, "yes", agent="ann")
        assert await mesh.result("slow") == [pytest.approx(100, abs=3), "yes"]


# A slow link can give a task to a second worker, so only a strict key counts a step's write once.
@simulate(seeds=6, policy={"records": {"charged": {"strict": True}}})
async def test_a_wake_that_races_with_the_event_loses_nothing(sim):
    for node in 2, 3:
        sim.start(f"{__name__}:agent", node=node)
    async with starling.connect("boss", timeout=120) as mesh:
        for order in "abc":
            await mesh.offer("deliver", order, id=order, attempts=20, wait=False)
            await asyncio.sleep(1)
            waking = asyncio.create_task(mesh.wake(order))
            await asyncio.sleep(random.uniform(0, 0.01))
            await mesh.publish("order.shipped", order, subject=order)
            with suppress(starling.NoQuorum):
                await waking
            assert await mesh.result(order) == order
        await sim.settle()
        assert (await mesh.get("charged")).value == 3


@simulate(seeds=0, faults=())
async def test_a_wake_that_races_with_the_event_repeats_no_step(sim):
    calls = []

    async def order(id, task):
        await task.step("charge", lambda: calls.append(("charge", id)))
        await task.wait_event("shipped", "order.shipped", subject=id)
        await task.step("mail", lambda: calls.append(("mail", id)))

    ids = [str(number) for number in range(20)]
    async with AsyncExitStack() as stack:
        boss, *shops = [
            await stack.enter_async_context(starling.connect(node=sim.address(node)))
            for node in (1, 2, 3)
        ]
        for shop in shops:
            shop.skill(order, suspend_after=0)
        for id in ids:
            await boss.offer("order", id, id=id, wait=False)
            await until_suspended(boss, id)
            waking = asyncio.create_task(boss.wake(id))
            await asyncio.sleep(int(id) / 2000)
            await boss.publish("order.shipped", subject=id)
            await asyncio.gather(waking, boss.result(id))
    assert calls == [(step, id) for id in ids for step in ("charge", "mail")]


def blocking(mesh, began):
    @mesh.skill("order")
    def order(_, task):
        task.step("charge", lambda: (began.append(1), time.sleep(5), "c-1")[-1])
        task.wait_event("never", "never")


def in_thread(mesh, began):
    @mesh.skill("order")
    async def order(_, task):
        def work():
            return (began.append(1), time.sleep(5), "c-1")[-1]

        await task.step("charge", lambda: asyncio.to_thread(work))


def in_loop(mesh, began):
    @mesh.skill("order")
    async def order(_, task):
        await task.step("charge", lambda: asyncio.sleep(5, began.append(1)))


@pytest.mark.parametrize(
    ("handler", "error"), [(blocking, ""), (in_thread, ""), (in_loop, "interrupted")]
)
@simulate(seeds=0, faults=())
async def test_a_compensation_sees_the_step_that_a_cancellation_met(sim, handler, error):
    began = []
    async with starling.connect("shop", node=sim.address(2)) as shop, starling.connect() as boss:
        handler(shop, began)

        @shop.skill("undo")
        async def undo(id):
            return [(each.name, each.error) for each in (await shop.task(id)).steps]

        await boss.offer("order", id="o-1", wait=False)
        await boss.offer("undo", "o-1", id="undo", after=["o-1"], when="failed", wait=False)
        while not began:
            await asyncio.sleep(0.1)
        await boss.cancel("o-1")
        assert await boss.result("undo") == [["charge", error]]


@simulate(seeds=6, within=3000)
async def test_a_closing_segment_that_races_with_a_requeue_leaves_one_result(sim):
    charged = []

    def seconds_for(order):
        charged.append(order)
        return 61 if charged.count(order) == 1 else 0

    sim.fake(f"{__name__}:charge", seconds_for)
    for node in 2, 3:
        sim.start(f"{__name__}:agent", node=node)
    async with starling.connect("boss", timeout=120) as mesh:
        for order in "abc":
            try:
                await mesh.offer("buy", order, id=order, within=60, attempts=20)
            except starling.DeadLettered:  # unless a fault has ended the slow try
                await asyncio.sleep(random.uniform(0.5, 1.5))
                await mesh.requeue_dead_letter(order)
            assert await mesh.result(order) == order
            steps = [(each.name, each.error) for each in (await mesh.task(order)).steps]
            assert steps == [("charge", ""), ("book", "")]
