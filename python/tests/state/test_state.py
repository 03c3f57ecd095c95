"""Keys: reading, writing, watching."""

from __future__ import annotations

import asyncio
from datetime import UTC, datetime

import pytest

import starling
from starling.testing import PrivateMesh


async def test_a_record_says_who_wrote_it_when_and_why(dev: PrivateMesh) -> None:
    async with starling.connect("ann") as mesh:
        version = await mesh.set("state/a", {"left": 3}, reason="counted")
        record = await mesh.get("state/a")
    assert (record.value, record.version) == ({"left": 3}, version)
    assert (record.agent, record.reason) == ("ann", "counted")
    assert record.at is not None
    assert record.at < datetime.now(UTC)
    assert 0 <= (record.age or 0) < 3600
    assert repr(record).startswith('<state/a = {"left": 3}, by ann (counted), ')


async def test_a_key_without_a_value_is_a_false_record(dev: PrivateMesh) -> None:
    async with starling.connect() as mesh:
        record = await mesh.get("state/missing")
        assert not record
        assert record.value is None
        with pytest.raises(starling.KeyMissing, match="state/missing"):
            await mesh.delete("state/missing")
        await mesh.set("state/null", None)
        assert await mesh.get("state/null")


async def test_names_may_have_any_letters(dev: PrivateMesh) -> None:
    key = "state/Käse & 100% ?#+=x"
    async with starling.connect("Zoë") as mesh:
        await mesh.set(key, "ja\n\n")
        assert [record.key for record in await mesh.ls("state/Käse &")] == [key]
        record = await mesh.get(key)
        assert (record.value, record.agent) == ("ja\n\n", "Zoë")
        async for change in mesh.watch("state/Käse & 100%"):
            assert change.value == "ja\n\n"
            break


async def test_updates_of_agents_at_one_node_all_count(dev: PrivateMesh) -> None:
    async with starling.connect("ann") as ann, starling.connect("bob") as bob:

        async def count(mesh: starling.Mesh) -> None:
            for _ in range(20):
                await mesh.update("state/sum", lambda value: (value or 0) + 1)

        await asyncio.gather(count(ann), count(bob), count(bob))
        assert (await ann.get("state/sum")).value == 60
        for _ in range(2):  # one id, one effect
            record = await ann.update("state/sum", lambda value: value + 1, id="once")
            assert record.value == 61
        await ann.update("state/sum", lambda value: value)
        assert (await bob.get("state/sum")).version == record.version


async def test_a_write_under_an_id_happens_once(dev: PrivateMesh) -> None:
    async with starling.connect("ann") as ann, starling.connect("bob", node="dev-2") as bob:
        first = await ann.add("state/paid", 5, id="order-17")
        assert await ann.add("state/paid", 5, id="order-17") == first
        while not await bob.get("state/paid"):
            await asyncio.sleep(0.01)
        assert await bob.add("state/paid", 5, id="order-17", copies=2) == first
        with pytest.raises(starling.IdDiffers, match="order-17"):
            await bob.add("state/paid", 6, id="order-17")
        await ann.add("state/other", 1, id="order-17")
        assert (await bob.get("state/paid")).value == 5


async def test_a_write_may_name_the_version_that_it_replaces(dev: PrivateMesh) -> None:
    async with starling.connect("ann") as mesh:
        first = await mesh.set("state/v", 1, if_version="")
        await mesh.set("state/v", 2, if_version=first)
        with pytest.raises(starling.Conflict, match="written by ann") as refused:
            await mesh.set("state/v", 3, if_version=first)
        assert refused.value.value == 2
        with pytest.raises(starling.Conflict):
            await mesh.delete("state/v", if_version=first)
        await mesh.delete("state/v", if_version=refused.value.version)
        with pytest.raises(starling.Conflict, match="no value"):
            await mesh.set("state/v", 4, if_version=first)


async def test_counters_and_sets_take_what_all_add(dev: PrivateMesh) -> None:
    async with starling.connect() as mesh:
        await mesh.add("state/count", 3)
        await mesh.add("state/count")
        await mesh.insert("state/set", "x")
        await mesh.write([("add", "state/count", 5), ("insert", "state/set", "y")])
        await mesh.remove("state/set", "x")
        assert (await mesh.get("state/count")).value == 9
        assert (await mesh.get("state/set")).value == ["y"]
        with pytest.raises(starling.ElementMissing):
            await mesh.remove("state/set", "x")
        with pytest.raises(starling.Invalid, match="not a valid step of a write"):
            await mesh.write([("put", "state/set", "x")])


async def test_a_list_has_all_pages(dev: PrivateMesh) -> None:
    async with starling.connect() as mesh:
        for first in range(0, 1200, 200):
            await mesh.write([("set", f"page/{n:04}", n) for n in range(first, first + 200)])
        assert [record.value for record in await mesh.ls("page/")] == list(range(1200))
        assert await mesh.ls("nothing/") == []


async def test_a_watch_shows_what_is_and_what_changes(dev: PrivateMesh) -> None:
    async with starling.connect() as writer, starling.connect(node="dev-2") as reader:
        await writer.set("watch/a", 1)
        changes = reader.watch("watch/")
        seen = [(await anext(changes)).value]
        await writer.set("watch/a", 2)
        seen.append((await anext(changes)).value)
        await writer.delete("watch/a")
        removed = await anext(changes)
        await changes.aclose()
    assert seen == [1, 2]
    assert (removed.key, removed.value, bool(removed)) == ("watch/a", None, False)


async def test_a_watch_goes_on_when_its_node_restarts(dev: PrivateMesh) -> None:
    """It shows what changed meanwhile, and nothing that did not."""
    async with starling.connect() as writer, starling.connect(node="dev-3") as reader:
        await writer.write([("set", f"restart/{name}", 0) for name in "abc"])
        seen: list[tuple[str, object]] = []
        changes = reader.watch("restart/")
        while len(seen) < 3:
            change = await anext(changes)
            seen.append((change.key, change.value))
        dev.kill(3, restart_after=0.3)
        await writer.set("restart/b", 1)
        await writer.delete("restart/c")
        later = {(change.key, change.value) for change in [await anext(changes) for _ in "bc"]}
        await changes.aclose()
    assert later == {("restart/b", 1), ("restart/c", None)}


async def test_a_watch_that_is_left_closes_its_connection(dev: PrivateMesh) -> None:
    async with starling.connect() as mesh:
        await mesh.set("left/a", 1)
        async for _ in mesh.watch("left/"):
            break
        while len(mesh._node._streams) > 1:  # one says that the agent is there
            await asyncio.sleep(0)


async def test_unknown_keyword_is_refused_and_request_reaches_any_field(dev: PrivateMesh) -> None:
    async with starling.connect() as mesh:
        await mesh.set("state/copies", 1, copies=2)
        with pytest.raises(TypeError, match="colour"):
            await mesh.set("state/copies", 1, colour="red")
        with pytest.raises(starling.QueryMalformed, match="colour"):
            await mesh.request("PUT", "/v1/state/copies", {"value": 1, "colour": "red"})
        assert "mesh_file" in await mesh.request("GET", "/v1/mesh")


ODD = [
    b"\x00\xff",
    float("inf"),
    {"a": [-float("inf"), {"b": b""}]},
    {"$base64": "no bytes"},
    {"$map": [[1, 2]]},
    {"$map": [["a", 1], ["a", 2]]},
    {"$map": [["a", 1]]},
    {"$double": "NaN"},
    "text that is no UTF-8: \udcff",
    "a$ {\"$base64\": \"AP8=\"}",
    {"": None, "é": [True, 1.0, 2**62]},
]  # fmt: skip


async def test_every_value_comes_back_as_it_was(dev: PrivateMesh) -> None:
    async with starling.connect() as mesh:
        for value in ODD:
            await mesh.set("state/odd", value)
            assert (await mesh.get("state/odd")).value == value
        with pytest.raises(TypeError, match="not JSON serializable"):
            await mesh.set("state/odd", {1, 2})


async def test_a_patch_changes_the_fields_that_it_names(dev: PrivateMesh) -> None:
    async with starling.connect("ann") as mesh:
        await mesh.set("patched/a", {"left": 5, "size": "L"})
        await mesh.patch("patched/a", {"left": 4, "size": None}, when=".left > 4")
        assert (await mesh.get("patched/a")).value == {"left": 4}
        with pytest.raises(starling.ConditionFalse):
            await mesh.patch("patched/a", {"left": 3}, when=".left > 4")
        assert (await mesh.get("patched/a")).value == {"left": 4}
