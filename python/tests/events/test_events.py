"""Events: publishing, listening, sharing them in groups."""

from __future__ import annotations

import asyncio
from collections import Counter
from collections.abc import Awaitable, Callable

import pytest

import starling
from starling.testing import PrivateMesh


async def until(there: Callable[[], Awaitable[object] | object]) -> None:
    """conftest gives each test its time."""
    while True:
        found = there()
        if isinstance(found, Awaitable):
            found = await found
        if found:
            return
        await asyncio.sleep(0.01)


async def test_every_subscriber_gets_every_event(dev: PrivateMesh) -> None:
    async with (
        starling.connect("ann") as ann,
        starling.connect("bob", node="dev-2") as bob,
    ):
        seen: dict[str, list[object]] = {"ann": [], "bob": []}
        for name, mesh in (("ann", ann), ("bob", bob)):

            @mesh.on("ev.news")
            async def read(event: starling.Event, name: str = name) -> None:
                seen[name].append((event.data, event.subject, event.agent))

            await mesh.ready()
        ids = [await ann.publish("ev.news", n, subject="x") for n in range(5)]
        await ann.publish("ev.other", 1)
        assert len(set(ids)) == 5
        expected = [(n, "x", "ann") for n in range(5)]
        await until(lambda: seen == {"ann": expected, "bob": expected})


async def test_events_are_read_from_a_time_on(dev: PrivateMesh) -> None:
    async with starling.connect("ann") as mesh:
        await mesh.publish("past.a", {"n": 1})
        await mesh.publish("past.b", {"n": 2}, reason="because")
        found = []
        async for event in mesh.events("past.*", since="start"):
            found.append(event)
            if len(found) == 2:
                break
        assert [(event.type, event.data["n"]) for event in found] == [("past.a", 1), ("past.b", 2)]
        assert found[1].reason == "because"
        assert found[0].time is not None
        assert repr(found[0]) == '<past.a: {"n": 1}>'
        async for event in mesh.events("past.*", since=found[0].time):
            assert event.id == found[0].id
            break


async def test_an_id_stands_for_one_event(dev: PrivateMesh) -> None:
    async with starling.connect() as mesh:
        assert await mesh.publish("once", 1, id="o-1") == "o-1"
        assert await mesh.publish("once", 1, id="o-1") == "o-1"
        with pytest.raises(starling.IdDiffers):
            await mesh.publish("once", 2, id="o-1")
        with pytest.raises(starling.EventMalformed):
            await mesh.publish("once*", 2)


async def test_a_group_shares_its_events_and_gives_out_each_once(dev: PrivateMesh) -> None:
    handled: Counter[str] = Counter()
    async with (
        starling.connect("host") as host,
        starling.connect("one", node="dev-2") as one,
        starling.connect("two", node="dev-3") as two,
    ):
        for mesh in (one, two):

            @mesh.on("team.raw", group="team", out="team.done")
            async def work(event: starling.Event) -> dict[str, object]:
                handled[event.id] += 1
                return {"of": event.subject, "n": event.data}

            await mesh.ready()
        ids = {await host.publish("team.raw", n, subject=s) for n in range(8) for s in "abcd"}
        results = []
        async for event in host.events("team.done", since="start"):
            results.append((event.subject, event.data["n"]))
            if len(results) == 32:
                break
        assert set(handled) == ids
        for subject in "abcd":
            assert [n for of, n in results if of == subject] == list(range(8))


@pytest.mark.parametrize("size", [40_000, 100_000, 2_000_000])
async def test_an_oversized_output_names_its_own_limit(dev, size, caplog):
    name = f"oversized{size}"
    async with starling.connect() as mesh:
        mesh.on(name, group=name, out="oversized")(lambda _: "x" * size)
        await mesh.ready()
        await mesh.publish(name)
        while "cannot be stored" not in caplog.text:
            await asyncio.sleep(0.01)
    assert "32 KiB" in caplog.text


async def test_retry_and_reject(dev: PrivateMesh) -> None:
    done: list[tuple[int, int]] = []
    async with starling.connect("ann") as mesh:

        @mesh.on("odd.raw", group="odd")
        def handle(event: starling.Event) -> None:
            if event.data == 1 and event.attempt == 1:
                raise starling.Retry(after=0.05)
            if event.data == 2:
                raise starling.Reject("even")
            done.append((event.data, event.attempt))

        await mesh.ready()
        for n in (1, 2, 3):
            await mesh.publish("odd.raw", n)
        await until(lambda: done == [(1, 2), (3, 1)])

        async def is_counted() -> bool:
            groups = (await mesh.request("GET", "/v1/groups"))["items"]
            return [group["dead"] for group in groups if group["group"] == "odd"] == [1]

        await until(is_counted)


async def test_a_batch_is_a_list(dev: PrivateMesh) -> None:
    sizes: list[int] = []
    async with starling.connect("ann") as mesh:

        @mesh.on("sum.raw", group="sum", batch=4, since="start")
        async def add(events: list[starling.Event]) -> None:
            sizes.append(len(events))

        for n in range(10):
            await mesh.publish("sum.raw", n)
        await until(lambda: sum(sizes) == 10)
        assert max(sizes) <= 4


async def test_handlers_go_on_when_the_node_restarts(dev: PrivateMesh) -> None:
    seen: list[int] = []
    shared: list[int] = []
    async with starling.connect("ann", node="dev-3") as mesh, starling.connect("host") as host:

        @mesh.on("back.news")
        async def read(event: starling.Event) -> None:
            seen.append(event.data)

        @mesh.on("back.news", group="back")
        async def share(event: starling.Event) -> None:
            shared.append(event.data)

        await mesh.ready()
        await host.publish("back.news", 1)
        await until(lambda: seen == [1] == shared)
        dev.kill(3, restart_after=0)
        await host.publish("back.news", 2)
        await until(lambda: seen == [1, 2])
        await until(lambda: 2 in shared)


async def test_a_group_of_another_type_is_refused(dev: PrivateMesh) -> None:
    async with starling.connect() as mesh:
        mesh.on("kind.a", group="kind")(print)
        await mesh.ready()
        mesh.on("kind.b", group="kind")(print)
        with pytest.raises(starling.GroupDiffers):
            await mesh.ready()


def test_the_blocking_twin_publishes_and_listens(dev: PrivateMesh) -> None:
    with starling.connect_sync("ann") as mesh:
        mesh.publish("sync.a", 1)
        for event in mesh.events("sync.a", since="start"):
            assert event.data == 1
            break

        @mesh.on("sync.b", group="sync", out="sync.c")
        def handle(event: starling.Event) -> int:
            return int(event.data) + 1

        mesh.ready()
        mesh.publish("sync.b", 1)
        for event in mesh.events("sync.c", since="start"):
            assert event.data == 2
            break


async def test_keys_of_an_attempt_that_fails_are_not_set(dev: PrivateMesh) -> None:
    handled: list[starling.Event] = []
    async with starling.connect("ann") as mesh:

        @mesh.on("tally.a", group="tally")
        async def count(event: starling.Event) -> None:
            event.set("tally/a", ((await mesh.get("tally/a")).value or 0) + 1)
            handled.append(event)
            if event.attempt == 1:
                raise starling.Retry(after=0)

        await mesh.ready()
        await asyncio.gather(*(mesh.publish("tally.a") for _ in range(9)))
        await mesh.publish("tally.a", seen_by=["tally"], timeout=30)
        assert (await mesh.get("tally/a")).value == 10
        with pytest.raises(starling.Invalid):
            handled[0].set("tally/a", 0)


async def test_set_after_the_handler_has_ended_says_so(dev: PrivateMesh) -> None:
    handled: asyncio.Queue[starling.Event] = asyncio.Queue()
    async with starling.connect("late") as mesh:
        mesh.on("late.set", group="late-set")(handled.put)
        await mesh.ready()
        await mesh.publish("late.set", seen_by="late-set", timeout=20)
        with pytest.raises(starling.Invalid, match="handler has ended"):
            (await handled.get()).set("late/key", 1)
