"""Tasks with one order key run one at a time, in the order of their offers."""

import asyncio
from typing import Any

import pytest

import starling
from starling.testing import Simulation, simulate

agent = starling.Agent("desk")


async def note(what: str) -> None:
    raise NotImplementedError


@agent.skill(slots=8)
async def reply(message: str, task: starling.Task) -> str:
    await task.step("begin", lambda: note(message))
    if message == "ask":
        await task.ask_human("review", message, ["yes", "no"])
    elif message == "nested":
        with pytest.raises(starling.Deadlock):
            await task.offer("reply", "inner", order_key="chat")
    elif message == "bad" and task.attempt == 1:
        raise starling.Reject("not repaired")
    else:
        await task.sleep("think", 0.3)
    await task.step("end", lambda: note(message))
    return message


def start(sim: Simulation) -> list[str]:
    """The list gets a message when it takes over from another one."""
    turns: list[str] = []

    def record(what: str) -> None:
        if turns[-1:] != [what]:
            turns.append(what)

    sim.fake(f"{__name__}:note", record)
    for node in 2, 3:
        sim.start(f"{__name__}:agent", node=node)
    return turns


async def send(mesh: starling.Mesh, message: str, **options: Any) -> starling.TaskInfo:
    options = {"id": message, "order_key": "chat", "attempts": 20, **options}
    return await mesh.offer("reply", message, wait=False, **options)


@simulate(seeds=12)
async def test_the_order_survives_kills_and_partitions(sim: Simulation) -> None:
    turns, messages = start(sim), [f"m{number}" for number in range(4)]
    async with starling.connect("web") as mesh:
        for message in [*messages, *reversed(messages)]:
            await send(mesh, message)
        await mesh.result(messages[-1])
        assert turns == messages


@simulate(seeds=0, faults=())
async def test_a_task_keeps_its_turn_while_it_waits_for_a_person(sim: Simulation) -> None:
    turns = start(sim)
    async with starling.connect("web") as mesh:
        first = await send(mesh, "ask")
        async with starling.connect("other", node=sim.address(3)) as other:
            await send(other, "cancelled")
            await send(other, "late", within=5)
            await send(other, "last")
        await send(mesh, "unrelated", order_key="another chat")
        await mesh.cancel("cancelled")
        await asyncio.sleep(60)
        waiting = await mesh.task("last")
        assert (waiting.why, waiting.document["waits"][0]["task"]) == ("order", first.id)
        assert len(await mesh.ls("starling/lock-order/")) == 1
        assert set(turns) == {"ask", "unrelated"}
        await mesh.answer_question((await mesh.questions())[0].id, "yes")
        await mesh.result("last")
        assert turns[-2:] == ["ask", "last"]
        await asyncio.sleep(5)
        assert not await mesh.ls("starling/lock-order/")


@simulate(seeds=0, faults=())
async def test_a_dead_letter_frees_its_turn_and_is_requeued_before_later_tasks(
    sim: Simulation,
) -> None:
    turns = start(sim)
    async with starling.connect("web") as mesh:
        for message in "bad", "nested", "ask":
            await send(mesh, message)
        while not (questions := await mesh.questions()):
            await asyncio.sleep(0.1)
        await send(mesh, "early")
        await send(mesh, "expired", within=5)
        await send(mesh, "last")
        await asyncio.sleep(10)
        await mesh.requeue_dead_letter("expired")
        await mesh.requeue_dead_letter("bad")
        await mesh.answer_question(questions[0].id, "yes")
        await mesh.result("last")
        assert turns == ["bad", "nested", "ask", "bad", "early", "expired", "last"]


@simulate(seeds=0, faults=())
async def test_requeuing_all_dead_letters_keeps_their_order(sim: Simulation) -> None:
    handled: list[int] = []
    async with starling.connect("web") as mesh:

        @mesh.skill(slots=4)
        async def fragile(number: int, task: starling.Task) -> None:
            if task.attempt == 1:
                raise starling.Reject("an outage")
            handled.append(number)

        await asyncio.gather(
            *(mesh.offer("fragile", n, id=f"m{n}", order_key="chat", wait=False) for n in range(9))
        )
        await asyncio.sleep(10)
        for letter in await mesh.dead_letters():
            await mesh.requeue_dead_letter(letter.id)
        await asyncio.sleep(10)
        assert handled == list(range(9))


@pytest.mark.parametrize("how", ["subtask", "suspended", "offer", "result"])
@simulate(seeds=0, faults=())
async def test_one_of_two_tasks_that_await_each_others_order_keys_fails(
    sim: Simulation, how: str
) -> None:
    async with starling.connect("bank") as mesh:
        mesh.skill("credit", slots=4)(lambda account: "credited")

        @mesh.skill(slots=4, suspend_after=1 if how == "suspended" else 600)
        async def transfer(to: str, task: starling.Task) -> object:
            await task.sleep("debit", 0.5)
            try:
                if how == "offer":
                    return await mesh.offer("credit", to, id=f"to-{to}", order_key=to)
                if how == "result":
                    await mesh.offer("credit", to, id=f"to-{to}", order_key=to, wait=False)
                    return await mesh.result(f"to-{to}")
                return await task.offer("credit", to, name="credit", order_key=to)
            except starling.Deadlock:
                return "deadlock"
            except starling.DeadLettered as error:
                return error.why.partition(":")[0]

        for own, to in ("a", "b"), ("b", "a"):
            await mesh.offer("transfer", to, id=own, order_key=own, wait=False)
        results = [await mesh.result(own, timeout=60) for own in "ab"]
        assert sorted(results) == ["credited", "deadlock"]


@pytest.mark.parametrize("suspend_after", [1, 600])
@simulate(seeds=0, faults=())
async def test_a_subtask_after_a_later_task_of_its_parents_key_is_a_deadlock(
    sim: Simulation, suspend_after: int
) -> None:
    async with starling.connect("web") as mesh:
        mesh.skill("echo", slots=4)(lambda text: text)

        @mesh.skill(slots=4, suspend_after=suspend_after)
        async def parent(text: str, task: starling.Task) -> object:
            async def add() -> None:
                await mesh.offer("echo", text, id="later", order_key="chat", wait=False)

            await task.step("add", add)
            try:
                return await task.offer("echo", text, name="child", after=["later"])
            except starling.DeadLettered as error:
                return error.why.partition(":")[0]

        await mesh.offer("parent", "hello", id="first", order_key="chat", wait=False)
        assert await mesh.result("first", timeout=120) == "deadlock"
        assert await mesh.result("later", timeout=60) == "hello"


@simulate(seeds=0, faults=())
async def test_a_subtask_that_waits_long_for_its_turn_is_no_deadlock(sim: Simulation) -> None:
    start(sim)
    async with starling.connect("web") as mesh:

        @mesh.skill
        async def forward(message: str, task: starling.Task) -> object:
            return await task.offer("reply", message, order_key="chat")

        await send(mesh, "ask")
        await mesh.offer("forward", "later", id="forward", order_key="other", wait=False)
        await asyncio.sleep(120)
        await mesh.answer_question((await mesh.questions())[0].id, "yes")
        assert await mesh.result("forward") == "later"


@simulate(seeds=0, faults=())
async def test_a_handler_cannot_await_a_later_task_of_its_order_key(sim: Simulation) -> None:
    async with starling.connect("web") as mesh:

        @mesh.skill(slots=4)
        async def impatient(what: str, task: starling.Task) -> object:
            if what == "later":
                return what
            if what == "subtask":
                with pytest.raises(starling.Deadlock) as refused:
                    await mesh.result("later")
                return refused.value.name
            await mesh.offer("impatient", "later", id="later", order_key="chat", wait=False)
            await mesh.offer("impatient", "later", id="other", order_key="other", wait=False)
            with pytest.raises(starling.Deadlock, match="order key 'chat'"):
                await mesh.result("later")
            return [await mesh.result("other"), await task.offer("impatient", "subtask")]

        first = await mesh.offer("impatient", "first", order_key="chat", attempts=1, within=60)
        assert first == ["later", "deadlock"]
        assert await mesh.result("later") == "later"


@simulate(seeds=0, faults=())
async def test_an_offer_whose_node_dies_blocks_no_later_task(sim: Simulation) -> None:
    turns = start(sim)
    async with starling.connect("web") as mesh:
        await send(mesh, "first")
        async with starling.connect("other", node=sim.address(3)) as other:
            offers = []
            for number in range(8):
                offers.append(asyncio.create_task(send(other, f"m{number}")))
                await asyncio.sleep(0.001)
            sim.kill(3)
            await asyncio.gather(*offers, return_exceptions=True)
        await send(mesh, "last")
        await mesh.result("last")
        await asyncio.sleep(60)
        assert {task.state for task in await mesh.tasks()} == {"done"}
        assert len(turns) == len(set(turns))


@simulate(seeds=0, faults=())
async def test_the_next_task_waits_until_a_cancelled_handler_has_stopped(sim: Simulation) -> None:
    events: list[str] = []

    async def slow_to_stop(message: str) -> None:
        events.append(message)
        try:
            await asyncio.sleep(100 if message == "first" else 0)
        except asyncio.CancelledError:
            await asyncio.sleep(10)
            events.append("stopped")
            raise

    async with starling.connect("web") as mesh:
        mesh.skill("reply", slots=4)(slow_to_stop)
        for message in "first", "second":
            await send(mesh, message)
        await asyncio.sleep(2)
        await mesh.cancel("first")
        await mesh.result("second")
        assert events == ["first", "stopped", "second"]
