"""Deletes, counters, sets and keys with two types across a partition, in the simulator."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator
from contextlib import aclosing, asynccontextmanager
from typing import Any

import pytest

import starling
from starling.testing import Simulation, simulate

POLICY = {
    "records": {
        "latest/": {"conflicts": {"merge": "latest"}},
        "owner/": {"conflicts": {"merge": "owner", "owner": "bob"}},
        "priority/": {"conflicts": {"merge": "priority", "priority": ["ann", "bob"]}},
        "max/": {"conflicts": {"merge": "max"}},
        "agreed/": {"conflicts": {"negotiate": "5s"}},
        "judged/": {"conflicts": {"arbiter": "ann"}},
        "asked/": {"conflicts": {"escalate": "human"}},
    }
}
DELETED = {"deleted": True}
simulated = simulate(seeds=0, faults=(), policy=POLICY)


@asynccontextmanager
async def writers(sim: Simulation) -> AsyncIterator[tuple[starling.Mesh, starling.Mesh]]:
    async with starling.connect("ann") as ann, starling.connect("bob", node=sim.address(2)) as bob:
        yield ann, bob


@asynccontextmanager
async def partition(sim: Simulation) -> AsyncIterator[None]:
    """Cuts Bob off once he has everything, and waits for the nodes to converge afterwards."""
    await asyncio.sleep(2)
    sim.cut(2)
    yield
    sim.heal()
    await asyncio.sleep(20)


async def value_at(key: str, *meshes: starling.Mesh) -> Any:
    first, *others = [(await mesh.get(key)).value for mesh in meshes]
    assert all(each == first for each in others)
    return first


async def records_at(mesh: starling.Mesh) -> list[starling.Record[Any]]:
    return [each for each in await mesh.ls() if each.key != "starling/policy"]


async def write_against_delete(
    sim: Simulation, ann: starling.Mesh, bob: starling.Mesh, *keys: str
) -> None:
    """Ann sets each key to 2, and a second later Bob deletes it."""
    await ann.write([("set", key, 1) for key in keys])
    async with partition(sim):
        await ann.write([("set", key, 2) for key in keys])
        await asyncio.sleep(1)
        await bob.write([("delete", key) for key in keys], reason="closed")


async def fill(mesh: starling.Mesh, key: str, size: int) -> None:
    for start in range(0, size, 250):
        await mesh.write([("insert", key, f"page-{n}") for n in range(start, start + 250)])


@simulated
async def test_a_delete_that_loses_is_listed_and_can_be_taken(sim: Simulation) -> None:
    async with writers(sim) as (ann, bob):
        await write_against_delete(sim, ann, bob, "kept", "taken", "returned", "rewritten")
        for mesh in ann, bob:
            write, delete = (await mesh.conflicts())["kept"]
            assert (write.value, write.deleted, write.agent) == (2, False, "ann")
            assert (delete.value, delete.deleted) == (DELETED, True)
            assert (delete.agent, delete.reason) == ("bob", "closed")
            assert (await mesh.get("kept")).conflicted
        listed = await ann.conflicts()
        await ann.resolve_conflict("kept", take=listed["kept"][0].version)
        await ann.resolve_conflict("taken", take=listed["taken"][1].version)
        await ann.resolve_conflict("returned", DELETED)
        await ann.set("rewritten", 3)
        await asyncio.sleep(2)
        assert {each.key: each.value for each in await records_at(bob)} == {
            "kept": 2,
            "rewritten": 3,
        }
        ((key, (_, lost)),) = (await bob.conflicts()).items()
        assert (key, lost.deleted, lost.document["overwritten"]) == ("rewritten", True, True)
        await bob.resolve_conflict(key, lost)
        assert not await bob.get(key)
        assert await bob.conflicts() == {}


@simulated
async def test_rules_that_compare_writers_decide_on_a_delete(sim: Simulation) -> None:
    async with writers(sim) as (ann, bob):
        expected = {"latest/a": None, "owner/a": None, "priority/a": 2, "max/a": 2}
        await write_against_delete(sim, ann, bob, *expected)
        assert {key: await value_at(key, ann, bob) for key in expected} == expected
        assert {each.key for each in await records_at(ann)} == {"priority/a", "max/a"}
        assert list(await ann.conflicts()) == ["max/a"]
        await ann.patch("latest/a", {"again": True})
        await asyncio.sleep(2)
        assert await value_at("latest/a", ann, bob) == {"again": True}


@simulated
async def test_each_rung_of_the_ladder_can_choose_the_delete(sim: Simulation) -> None:
    async with writers(sim) as (ann, bob):
        ann.on_conflict(choose_delete)
        bob.on_conflict(choose_delete)
        await asyncio.gather(ann.ready(), bob.ready())
        keys = "agreed/a", "judged/a", "asked/a"
        await write_against_delete(sim, ann, bob, *keys)
        (question,) = await ann.questions()
        await ann.answer_question(question.id, "bob")
        await asyncio.sleep(5)
        assert [await value_at(key, ann, bob) for key in keys] == [None] * 3
        assert {each.key: (each.rung, each.state) for each in await ann.escalations()} == {
            "agreed/a": ("negotiation", "resolved"),
            "judged/a": ("arbiter", "resolved"),
            "asked/a": ("human", "resolved"),
        }
        assert await bob.conflicts() == {}


async def choose_delete(conflict: starling.ConflictRequest) -> Any:
    return next(each for each in conflict.values if each.deleted)


@simulated
async def test_an_expiry_and_two_deletes_are_no_conflict(sim: Simulation) -> None:
    async with writers(sim) as (ann, bob):
        await ann.set("session", 1, ttl=5)
        await ann.set("twice", 1)
        async with partition(sim):
            await bob.set("session", 2)
            await asyncio.gather(ann.delete("twice"), bob.delete("twice"), asyncio.sleep(10))
        assert await value_at("session", ann, bob) == 2
        assert await ann.conflicts() == {}


@simulated
async def test_a_patch_brings_back_no_field_that_the_delete_saw(sim: Simulation) -> None:
    async with writers(sim) as (ann, bob):
        user = {"name": "Eva", "address": {"city": "Graz", "zip": 8010}}
        await ann.write([("set", "patched", user), ("set", "updated", user)])
        async with partition(sim):
            await ann.patch("patched", {"address": {"zip": 8020}})
            await ann.update("updated", lambda old: {**old, "visits": 1})
            await bob.write([("delete", "patched"), ("delete", "updated")])
        assert await value_at("patched", ann, bob) == {"address": {"zip": 8020}}
        assert await value_at("updated", ann, bob) == {"visits": 1}
        assert list(await ann.conflicts()) == ["patched", "updated"]
        await bob.patch("updated", {"seen": True})
        assert (await bob.get("updated")).value == {"visits": 1, "seen": True}


@simulated
async def test_two_types_are_one_conflict_that_keeps_the_chosen_type(sim: Simulation) -> None:
    async with writers(sim) as (ann, bob):
        keys = "judged/set", "judged/lww", "judged/new"
        async with partition(sim):
            for key in keys:
                await ann.set(key, "none", ttl=600)
                await fill(bob, key, 250)
        listed = await ann.conflicts()
        rivals = {key: {x.document["type"]: x for x in listed[key]} for key in keys}
        assert rivals["judged/set"]["lww"].value == "none"
        assert len(rivals["judged/set"]["set"].value) == 100
        await ann.resolve_conflict("judged/set", rivals["judged/set"]["set"])
        await ann.resolve_conflict("judged/lww", take=rivals["judged/lww"]["lww"].version)
        await ann.resolve_conflict("judged/new", 5)
        await asyncio.sleep(2)
        assert [each.document["type"] for each in await records_at(bob)] == ["lww", "lww", "set"]
        assert len(await value_at("judged/set", ann, bob)) == 250
        assert [await value_at(key, ann, bob) for key in keys[1:]] == ["none", 5]
        assert (await bob.conflicts(), await bob.escalations()) == ({}, [])
        assert (await bob.get("judged/lww")).expires_at is not None


@simulated
async def test_a_partitioned_node_keeps_a_counter_that_the_others_renew(sim: Simulation) -> None:
    async with writers(sim) as (ann, bob):
        await bob.add("hits", 10, ttl=8)
        await asyncio.sleep(1)
        async with partition(sim):
            await ann.add("hits", 1, ttl=3600)
            await asyncio.sleep(60)
        assert await value_at("hits", ann, bob) == 11


@simulated
async def test_a_watch_ends_with_the_value_that_a_decision_leaves(sim: Simulation) -> None:
    async with writers(sim) as (ann, bob):
        views: list[dict[str, Any]] = [{}, {}]

        async def follow(mesh: starling.Mesh, view: dict[str, Any]) -> None:
            async for record in mesh.watch():
                view[record.key] = record.value

        watches = [
            asyncio.create_task(follow(*each)) for each in zip((ann, bob), views, strict=True)
        ]
        await write_against_delete(sim, ann, bob, "latest/a", "owner/a", "priority/a", "taken")
        await ann.resolve_conflict("taken", DELETED)
        async with partition(sim):
            await ann.write([("set", "lww", "many"), ("set", "counter", "many")])
            await bob.write([("add", "lww", 3), ("add", "counter", 3)])
        for key, rivals in (await ann.conflicts()).items():
            await ann.resolve_conflict(key, next(x for x in rivals if x.document["type"] == key))
        await asyncio.sleep(2)
        for watch, view in zip(watches, views, strict=True):
            watch.cancel()
            del view["starling/policy"]
            left = {key: value for key, value in view.items() if value is not None}
            assert left == {"priority/a": 2, "lww": "many", "counter": 3}


@simulated
async def test_additions_that_a_delete_has_not_seen_survive(sim: Simulation) -> None:
    async with writers(sim) as (ann, bob):
        for mesh in ann, bob:
            await mesh.write([("add", "job/sum", 10), ("insert", "job/tags", mesh.agent)])
        await ann.add("job/idle")
        async with partition(sim):
            await ann.delete(prefix="job/")
            assert await ann.ls("job/") == []
            await bob.write([("add", "job/sum", 3), ("insert", "job/tags", "late")])
        assert await value_at("job/sum", ann, bob) == 3
        assert await value_at("job/tags", ann, bob) == ["late"]
        assert await ann.conflicts() == {}
        await ann.add("job/sum", 4)
        await ann.set("job/idle", "a plain value now")
        await asyncio.sleep(2)
        assert await value_at("job/sum", ann, bob) == 7


@simulated
async def test_a_large_set_is_read_watched_and_deleted_in_a_batch(sim: Simulation) -> None:
    async with writers(sim) as (ann, bob):
        await fill(ann, "seen", 5000)
        await asyncio.sleep(2)
        assert len(await value_at("seen", ann, bob)) == 5000
        async with aclosing(bob.watch("seen")) as changes:
            assert len((await anext(changes)).value) == 5000
            await ann.remove("seen", "page-7")
            assert (await anext(changes)).removed_elements == ["page-7"]
            async with partition(sim):
                await bob.insert("seen", "late")
                assert (await anext(changes)).value == ["late"]
                await ann.write([("delete", "seen"), ("set", "done", True)])
            removal = await anext(changes)
            assert (bool(removal), removal.removed_elements) == (False, [])
            assert (await anext(changes)).value == ["late"]
        assert await value_at("seen", ann, bob) == ["late"]


@simulated
async def test_a_prefix_of_many_sets_is_deleted(sim: Simulation) -> None:
    async with starling.connect("ann") as ann:
        for number in range(40):
            await fill(ann, f"sets/{number}", 250)
        await ann.delete(prefix="sets/")
        assert await records_at(ann) == []


@simulated
async def test_a_counter_and_a_set_expire_as_a_whole(sim: Simulation) -> None:
    async with writers(sim) as (ann, bob):
        await ann.add("sum", 1)
        await ann.add("sum", 2, ttl=60)
        await ann.insert("tags", "a", ttl=60)
        await ann.write([("add", "batch", 1, {"ttl": 60}), ("add", "lasting", 1)])
        await ann.write([("set", "plain", 1), ("add", "lasting", 1)], ttl=60)
        await asyncio.sleep(30)
        expiry = (await bob.get("sum")).expires_at
        await bob.write([("add", "sum", 4), ("insert", "tags", "b")])
        assert expiry
        assert (await bob.get("sum")).expires_at == expiry
        await asyncio.sleep(35)
        for mesh in ann, bob:
            assert [each.key for each in await records_at(mesh)] == ["lasting"]
        await bob.add("sum", 8)
        await asyncio.sleep(2)
        assert await value_at("sum", ann, bob) == 8
        assert (await ann.get("sum")).expires_at is None
        with pytest.raises(starling.Invalid, match="not a valid step"):
            await ann.write([("remove", "tags", "a", {"ttl": 60})])


@simulated
async def test_the_ttl_of_a_policy_spares_existing_counters_and_sets(sim: Simulation) -> None:
    async with starling.connect("ann") as ann:

        async def change(age: str) -> None:
            await ann.write([("add", f"day/{age}-sum", 1), ("insert", f"day/{age}-tags", 1)])

        await change("old")
        await ann.merge_policy({"records": {"day/": {"ttl": "1m"}}})
        for _ in range(2):
            await change("old")
            await change("new")
            await asyncio.sleep(40)
        assert len(await ann.ls("day/")) == 4
        await asyncio.sleep(40)
        assert [each.key for each in await ann.ls("day/")] == ["day/old-sum", "day/old-tags"]
