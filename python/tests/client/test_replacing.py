"""Handlers are replaced and removed without losing or failing work."""

from __future__ import annotations

import asyncio
from typing import Any

import pytest

import starling

pytestmark = pytest.mark.usefixtures("dev")


async def skills_of(mesh: starling.Mesh) -> list[str]:
    agents = [each for each in await mesh.agents() if each.agent == mesh.agent]
    return [worker.skill for each in agents for worker in each.workers]


@pytest.mark.parametrize("options", [{}, {"slots": 3}], ids=["same options", "other options"])
async def test_redefined_skill_takes_new_tasks_and_the_running_one_finishes(options: Any) -> None:
    name = f"replace-{len(options)}"
    began, may_end = asyncio.Event(), asyncio.Event()
    async with starling.connect(name) as mesh:
        mesh.skill(f"{name}-other")(lambda: "other")

        @mesh.skill(name, slots=2)
        async def old() -> str:
            began.set()
            await may_end.wait()
            return "old"

        running = asyncio.create_task(mesh.offer(name, attempts=1))
        await began.wait()
        mesh.skill(name, **{"slots": 2, **options})(lambda data, task: ["new", task.attempt])
        await mesh.ready()
        results = await asyncio.gather(*(mesh.offer(name, attempts=1) for _ in range(6)))
        assert results == [["new", 1]] * 6
        may_end.set()
        assert await running == "old"
        assert await mesh.offer(f"{name}-other") == "other"
        while await skills_of(mesh) != [name, f"{name}-other"]:
            await asyncio.sleep(0.01)


def test_skill_may_be_redefined_before_it_is_registered() -> None:
    with starling.connect_sync("replace-quick") as mesh:
        for slots in range(1, 6):
            mesh.skill("replace-quick", slots=slots)(lambda data, slots=slots: slots)
        mesh.ready()
        assert {mesh.offer("replace-quick") for _ in range(5)} == {5}


async def test_removed_skill_leaves_its_backlog_untouched() -> None:
    async with starling.connect("remove-ann") as mesh:

        @mesh.skill("remove-once")
        async def once(task: starling.Task) -> str:
            await mesh.remove_handler(once)
            return "once"

        offers = [asyncio.create_task(mesh.offer("remove-once", attempts=1)) for _ in range(4)]
        await asyncio.wait(offers, return_when=asyncio.FIRST_COMPLETED)
        while await skills_of(mesh):
            await asyncio.sleep(0.01)
        mesh.skill("remove-once")(lambda task: task.attempt)
        assert sorted(await asyncio.gather(*offers), key=str) == [1, 1, 1, "once"]
        await mesh.remove_handler("remove-once")
        for gone in ("remove-once", once):
            with pytest.raises(starling.NotFound, match="once"):
                await mesh.remove_handler(gone)


async def test_event_handlers_add_up_unless_they_replace() -> None:
    seen: asyncio.Queue[str] = asyncio.Queue()

    def handler(name: str) -> Any:
        async def handle(event: starling.Event) -> None:
            seen.put_nowait(f"{name}{event.data}")

        return handle

    async with starling.connect("ann") as mesh:
        mesh.on("replace.plain")(handler("a"))
        mesh.on("replace.plain")(handler("b"))
        await mesh.ready()
        await mesh.publish("replace.plain", 1)
        assert {await seen.get(), await seen.get()} == {"a1", "b1"}
        third = mesh.on("replace.plain", replace=True)(handler("c"))
        await mesh.publish("replace.plain", 2)
        assert await seen.get() == "c2"
        await mesh.remove_handler(third)
        await mesh.publish("replace.plain", 3)
        mesh.on("replace.plain", since="start")(handler("d"))
        assert [await seen.get() for _ in range(3)] == ["d1", "d2", "d3"]
        assert seen.empty()


async def test_replaced_consumer_handles_each_event_once() -> None:
    seen: list[tuple[int, int, int]] = []
    async with starling.connect("ann") as mesh:
        for version, slots in enumerate((1, 1, 2)):

            @mesh.on("replace.group", group="replace", slots=slots, replace=True)
            async def handle(event: starling.Event, version: int = version) -> None:
                seen.append((version, event.data, event.attempt))

            await mesh.ready()
            await mesh.publish("replace.group", version, seen_by="replace", timeout=30)
        assert seen == [(0, 0, 1), (1, 1, 1), (2, 2, 1)]


def test_mail_handler_is_replaced_and_removed() -> None:
    with starling.connect_sync("replace-ann") as ann, starling.connect_sync("replace-bob") as bob:
        bob.on_mail(lambda message: "old")
        new = bob.on_mail(lambda message: "new", replace=True)
        ann.send("replace-bob", 1)
        assert [each["data"] for each in ann.messages(wait=30)] == ["new"]
        bob.remove_handler(new)
        ann.send("replace-bob", 2)
        assert next(bob.mail()).data == 2


async def test_replacing_a_refused_handler_clears_its_error() -> None:
    async with starling.connect("ann") as mesh:
        mesh.on("replace.refused", since="soon")(print)
        with pytest.raises(starling.Invalid, match="since"):
            await mesh.ready()
        mesh.on("replace.refused", replace=True)(print)
        await mesh.ready()
        with pytest.raises(TimeoutError):
            await asyncio.wait_for(mesh.run(), 0.01)


async def test_close_stops_the_running_work_of_a_removed_handler() -> None:
    began, ended = asyncio.Event(), asyncio.Event()
    async with starling.connect("ann") as mesh:

        @mesh.skill("remove-hangs")
        async def hangs() -> None:
            began.set()
            try:
                await asyncio.sleep(3600)
            finally:
                ended.set()

        await mesh.offer("remove-hangs", wait=False, within=30)
        await began.wait()
        await mesh.remove_handler(hangs)
        assert not ended.is_set()
    assert ended.is_set()


async def test_refused_replacement_restores_the_working_handler() -> None:
    seen: list[int] = []
    async with starling.connect("ann") as mesh:
        mesh.on("restore.a", group="restore")(lambda event: seen.append(event.data))
        await mesh.ready()
        for number in range(2):
            mesh.on("restore.b", group="restore", replace=True)(print)
            mesh.on("restore.c", group="restore", replace=True)(print)
            with pytest.raises(starling.GroupDiffers):
                await mesh.ready()
            await mesh.publish("restore.a", number, seen_by="restore", timeout=10)
        assert seen == [0, 1]
