"""Publishing and sending report only what has happened."""

import asyncio
from typing import Any

import pytest

import starling
from starling.testing import Simulation, simulate


@simulate(seeds=0, faults=())
async def test_seen_by_fails_for_a_dead_letter_until_it_is_handled(sim: Simulation) -> None:
    is_broken = True
    async with starling.connect("shop") as mesh:

        @mesh.on("order", group="billing", attempts=2, backoff=0.05)
        async def bill(event: starling.Event) -> None:
            if is_broken:
                raise ConnectionError() if event.data == 0 else starling.Reject("x" * 120)

        async def order(number: int) -> None:
            await mesh.publish("order", number, id=f"o{number}", seen_by=["billing"], timeout=10)

        await mesh.ready()
        for number in [*range(40), 1]:  # by then, the repeated one has moved to a page
            with pytest.raises(starling.EventRejected, match="billing") as rejected:
                await order(number)
            assert (rejected.value.name, rejected.value.changed) == ("event_rejected", "yes")
        is_broken = False
        await mesh.requeue_events("billing")
        await order(1)


@simulate(seeds=0, faults=())
async def test_seen_by_fails_for_an_event_before_the_group_began(sim: Simulation) -> None:
    async with starling.connect("shop") as mesh:
        early = asyncio.create_task(mesh.publish("order", seen_by="billing", timeout=60))
        await asyncio.sleep(2)
        mesh.on("order", group="billing")(lambda event: None)
        await mesh.ready()
        await mesh.publish("order", seen_by="billing", timeout=10)
        with pytest.raises(starling.NotSeen, match="created after the event"):
            await early


@simulate(seeds=0, faults=())
async def test_seen_by_fails_for_a_type_that_the_group_does_not_take(sim: Simulation) -> None:
    async with starling.connect("shop") as mesh:
        mesh.on("order.*", group="billing")(lambda event: None)
        await mesh.ready()
        await mesh.publish("order.paid", seen_by="billing", timeout=10)
        with pytest.raises(starling.NotSeen, match="only events of the type"):
            await mesh.publish("refund", seen_by="billing", timeout=10)


@simulate(seeds=0, faults=())
async def test_seen_by_fails_after_the_dead_letter_was_dropped(sim: Simulation) -> None:
    async with starling.connect("shop") as mesh:

        @mesh.on("order", group="billing")
        async def bill(event: starling.Event) -> None:
            if event.id == "bad":
                raise starling.Reject("no account")

        await mesh.ready()
        with pytest.raises(starling.EventRejected):
            await mesh.publish("order", id="bad", seen_by="billing", timeout=10)
        await asyncio.sleep(2)
        await mesh.drop_dead_event((await mesh.dead_events("billing"))[0])
        for number in range(30):  # the search for the first event reads several windows
            await mesh.publish("order", id=f"good{number}", seen_by="billing", timeout=10)
        with pytest.raises(starling.NotSeen, match="dropped as a dead letter"):
            await mesh.publish("order", id="bad", seen_by="billing", timeout=10)
        await mesh.publish("order", id="good0", seen_by="billing", timeout=10)


@simulate(seeds=0, faults=())
async def test_seen_by_fails_for_an_event_that_a_reset_skips(sim: Simulation) -> None:
    times: list[Any] = []
    async with starling.connect("shop") as mesh:

        @mesh.on("order", group="billing")
        async def bill(event: starling.Event) -> None:
            if event.id == "late":
                raise starling.Retry(after=600)
            times.append(event.time)

        async def order(id: str) -> None:
            await mesh.publish("order", id=id, subject=id, seen_by="billing", timeout=5)

        await mesh.ready()
        with pytest.raises(starling.NotSeen, match="not handled it yet"):
            await order("late")
        await order("mark")
        await mesh.reset_group("billing", times[0])
        await asyncio.sleep(2)
        await order("next")
        with pytest.raises(starling.NotSeen, match="reset to a later time"):
            await order("late")


@simulate(seeds=0, faults=())
async def test_seen_by_fails_for_an_event_that_a_full_log_deleted(sim: Simulation) -> None:
    async with starling.connect("shop") as mesh:
        rules = {"storage": {"events": "256K"}, "events": {"order": {"when_full": "drop"}}}
        await mesh.merge_policy(rules)
        async with starling.connect("billing") as consumer:
            consumer.on("order", group="billing")(lambda event: None)
            await consumer.ready()
        await asyncio.sleep(2)
        await mesh.publish("order", id="lost")
        for _ in range(500):
            await mesh.publish("order", "x" * 2000)
        await asyncio.sleep(5)
        async with starling.connect("billing") as consumer:
            consumer.on("order", group="billing")(lambda event: None)
            await consumer.ready()
            await mesh.publish("order", seen_by="billing", timeout=60)
            with pytest.raises(starling.NotSeen, match="no record of handling"):
                await mesh.publish("order", id="lost", seen_by="billing", timeout=10)


@simulate(seeds=0, faults=(), policy={"events": {"order": {"notify": ["billing"]}}})
async def test_a_group_that_the_policy_notifies_can_reject_the_event(sim: Simulation) -> None:
    async with starling.connect("shop") as mesh:

        @mesh.on("order", group="billing")
        async def bill(event: starling.Event) -> None:
            raise starling.Reject("no account")

        await mesh.ready()
        with pytest.raises(starling.EventRejected, match="no account"):
            await mesh.publish("order")


@simulate(seeds=0, faults=())
async def test_handlers_that_always_reply_stop_after_a_hundred_replies(sim: Simulation) -> None:
    handled: list[str] = []

    async def answer(message: starling.Message) -> str:
        handled.append(message.id)
        return "ok"

    async with starling.connect("ann") as ann, starling.connect("bob") as bob:
        for mesh in ann, bob:
            mesh.on_mail(answer)
            await mesh.ready()
        await ann.send("bob", "hello")
        await asyncio.sleep(120)
        assert len(handled) == 101
        last = (await ann.messages())[-1]
        assert last["state"] == "undeliverable"
        assert "100 times" in last["failure"]


@pytest.mark.parametrize("data", ["small", "x" * 200_000], ids=["small", "large"])
@simulate(seeds=0, faults=())
async def test_only_an_explicit_single_copy_needs_no_second_node(
    sim: Simulation, data: str
) -> None:
    async with starling.connect("robot") as mesh:
        sim.kill(2)
        sim.kill(3)
        await mesh.publish("picture", data, copies=1)
        await mesh.send("base", data, copies=1)
        with pytest.raises(starling.CopiesMissing):
            await mesh.publish("picture", data)
        with pytest.raises(starling.CopiesMissing):
            await mesh.send("base", data)
