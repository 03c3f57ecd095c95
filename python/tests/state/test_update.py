"""update(): every change is stored, and each call returns the record that it wrote."""

from __future__ import annotations

import asyncio
import json
import math
from typing import Any

import pytest
from fake_node import fake_node

import starling
from starling.testing import PrivateMesh

# Keys under starling/ are strict in every mesh.
PREFIXES = pytest.mark.parametrize("prefix", ["update/", "starling/update/"])


def append_one(plan: Any) -> Any:
    plan["steps"].append(1)
    return plan


def increment(number: int | None) -> int:
    return (number or 0) + 1


@PREFIXES
async def test_a_value_modified_in_place_is_stored(dev: PrivateMesh, prefix: str) -> None:
    async with starling.connect("ann") as mesh:
        await mesh.set(prefix + "plan", {"steps": []})
        for _ in range(3):
            record = await mesh.update(prefix + "plan", append_one)
        assert record.value == (await mesh.get(prefix + "plan")).value == {"steps": [1, 1, 1]}


@PREFIXES
def test_a_blocking_update_stores_a_value_modified_in_place(dev: PrivateMesh, prefix: str) -> None:
    with starling.connect_sync("ann") as mesh:
        mesh.set(prefix + "blocking", {"steps": []})
        assert mesh.update(prefix + "blocking", append_one).value == {"steps": [1]}
        assert mesh.get(prefix + "blocking").value == {"steps": [1]}


@PREFIXES
async def test_values_that_python_calls_equal_are_stored(dev: PrivateMesh, prefix: str) -> None:
    key = prefix + "equal"
    async with starling.connect("ann") as mesh:
        for scalar in (1, 1.0, True, 0, False, 0.0, -0.0, math.nan):
            await mesh.update(key, lambda _, new=scalar: new)
            await mesh.update(key + "/nested", lambda _, new=scalar: {"a": [{"b": new}]})
            await mesh.patch(key + "/patched", {"a": scalar})
            assert repr((await mesh.get(key)).value) == repr(scalar)
            assert repr((await mesh.get(key + "/nested")).value) == repr({"a": [{"b": scalar}]})
            assert repr((await mesh.get(key + "/patched")).value) == repr({"a": scalar})


@PREFIXES
async def test_an_identical_value_is_not_written(dev: PrivateMesh, prefix: str) -> None:
    key = prefix + "identical"
    async with starling.connect("ann") as mesh:
        version = await mesh.set(key, {"a": [1, math.nan], "b": b"x"})
        record = await mesh.update(key, lambda _: {"b": bytearray(b"x"), "a": (1, math.nan)})
        assert record.version == (await mesh.get(key)).version == version


@PREFIXES
async def test_concurrent_updates_return_distinct_tickets(dev: PrivateMesh, prefix: str) -> None:
    async def draw(name: str) -> list[starling.Record]:
        async with starling.connect(name) as mesh:
            records = [await mesh.update(prefix + "ticket", increment) for _ in range(15)]
        assert {record.agent for record in records} == {name}
        return records

    desks = await asyncio.gather(*(draw(f"desk-{number}") for number in range(4)))
    records = [record for desk in desks for record in desk]
    assert sorted(record.value for record in records) == list(range(1, 61))
    assert len({record.version for record in records}) == 60


@PREFIXES
async def test_a_repeated_write_returns_its_first_result(dev: PrivateMesh, prefix: str) -> None:
    key = prefix + "repeated"
    async with starling.connect("ann") as ann, starling.connect("bob") as bob:
        version = await ann.set(key, 10, id="set")
        first = await ann.update(key, increment, id="update")
        await bob.set(key, 50)
        assert await ann.set(key, 10, id="set") == version
        again = await ann.update(key, increment, id="update")
        assert (again.value, again.version, again.agent) == (11, first.version, "ann")
        assert (await ann.get(key)).value == 50


@pytest.mark.parametrize(
    ("prefix", "size", "type"),
    [("update/", 200_000, None), ("update/", 5000, "mv"), ("starling/update/", 5000, None)],
)
async def test_an_update_of_a_large_value_returns_what_a_read_does(
    dev: PrivateMesh, prefix: str, size: int, type: str | None
) -> None:
    key = f"{prefix}large/{size}/{type}"
    async with starling.connect("ann") as mesh:
        await mesh.set(key + "/below", 1)
        for number in range(2):
            value = {"text": "x" * size, "at": (number, 1.0)}
            record = await mesh.update(key, lambda _, v=value: v, reason="r", type=type)
            read = await mesh.get(key)
            assert repr(record.value) == repr(read.value)
            assert record.document | {"age_ms": 0} == read.document | {"age_ms": 0}


def entry(value: Any, version: str) -> Any:
    return {"items": [{"key": "a", "type": "strict", "value": value, "version": version}]}


async def test_a_stale_replica_does_not_turn_an_update_into_a_no_op() -> None:
    held = [entry(5, "1")]

    def answer(method: str, path: str, fields: Any) -> Any:
        if "latest" in path:
            held.append(entry(7, "2"))
        return held[-1] if method == "GET" else {"version": "3"}

    async with fake_node(answer) as (node, where), starling.connect(node=where) as mesh:
        record = await mesh.update("a", lambda _: 5)
    assert (record.value, record.version) == (5, "3")
    assert [fields["if_version"] for method, _, fields in node.asked if method == "PUT"] == ["2"]


async def test_a_shared_key_loses_no_update_and_lists_those_of_a_partition() -> None:
    async def sell(mesh: starling.Mesh) -> None:
        for _ in range(10):
            await mesh.update("sold", increment)

    with PrivateMesh(3) as private, private.as_default():
        async with starling.connect("ann", node=1) as ann, starling.connect("bob", node=2) as bob:
            await asyncio.gather(sell(ann), sell(ann), sell(bob), sell(bob))
            assert (await bob.update("sold", lambda sold: sold)).value == 40

            private.cut(2)
            await asyncio.gather(ann.update("sold", increment), bob.update("sold", increment))
            await bob.update("sold", increment, local=True)
            private.heal()
            async for record in ann.watch("sold"):
                if record.document["conflicted"]:
                    break
            assert (await ann.update("sold", increment)).value == 43
            assert "overwritten" in private.run("conflict", "ls", "--node=1").stdout


async def test_an_update_succeeds_when_only_the_read_after_it_fails() -> None:
    answers = [entry(5, "1"), {"version": "2"}, (503, {"name": "overloaded"})]
    async with (
        fake_node(lambda *_: answers.pop(0)) as (_, where),
        starling.connect("ann", node=where) as mesh,
    ):
        record = await mesh.update("a", increment, reason="count")
    assert (record.value, record.version, record.agent, record.reason) == (6, "2", "ann", "count")


async def test_an_update_does_not_retry_a_permanent_refusal() -> None:
    answers = [entry(5, "1"), (412, {"name": "prefix_in_use"})]
    async with (
        fake_node(lambda *_: answers.pop(0)) as (_, where),
        starling.connect(node=where) as mesh,
    ):
        with pytest.raises(starling.PrefixInUse):
            await mesh.update("a", increment)


@PREFIXES
@pytest.mark.parametrize(("condition", "byte"), [(".a = 1", 4), ("a == 1", 1), ("", 1)])
async def test_a_malformed_condition_is_reported_with_its_position(
    dev: PrivateMesh, prefix: str, condition: str, byte: int
) -> None:
    async with starling.connect() as mesh:
        with pytest.raises(starling.ConditionMalformed, match=f"byte {byte} "):
            await mesh.patch(prefix + "condition", {"a": 1}, when=condition)
        assert not await mesh.get(prefix + "condition")


async def test_concurrent_state_add_tools_return_distinct_sums(dev: PrivateMesh) -> None:
    block = {"type": "tool_use", "name": "state_add", "input": {"key": "update/sum", "amount": 1}}
    async with starling.connect("model") as mesh:
        results = await asyncio.gather(*(mesh.call_tool(block) for _ in range(30)))
    assert sorted(json.loads(each["content"])["value"] for each in results) == list(range(1, 31))


@PREFIXES
async def test_a_slip_does_not_replace_the_record(dev: PrivateMesh, prefix: str) -> None:
    key = prefix + "none"
    async with starling.connect("ann") as mesh:
        await mesh.set(key, {"l": [1]})
        with pytest.raises(starling.Invalid, match="returned None"):
            await mesh.update(key, lambda v: v["l"].append(2))
        for patch in ("a=2", "5", "[1]", '[{"op": "remove", "path": "/l"}]'):
            refused = dev.run("update", key, patch)
            assert refused.returncode == 2
            assert "not a JSON object" in refused.stderr
        assert (await mesh.get(key)).value == {"l": [1]}
        assert (await mesh.update(key, lambda _: None)).value is None
        assert dev.run("update", key, "5", "--if", ". == null").returncode == 0
        assert (await mesh.get(key)).value == 5


@PREFIXES
@pytest.mark.parametrize("id", ["short", "x" * 256], ids=["short", "longest"])
async def test_another_write_under_a_used_id_is_refused(
    dev: PrivateMesh, prefix: str, id: str
) -> None:
    writes = [
        lambda mesh, key: mesh.set(key, {"a": 1}, id=id),
        lambda mesh, key: mesh.patch(key, {"a": 1}, id=id),
        lambda mesh, key: mesh.patch(key, {"z": 2}, id=id),
        lambda mesh, key: mesh.delete(key, id=id),
    ]
    async with starling.connect("ann") as mesh:
        for number, first in enumerate(writes):
            key = f"{prefix}used/{len(id)}/{number}"
            await mesh.set(key, {"a": 0})
            version = await first(mesh, key)
            await mesh.set(key, {"later": True})
            for other in writes:
                if other is first:
                    assert await first(mesh, key) == version
                    continue
                with pytest.raises(starling.IdDiffers):
                    await other(mesh, key)
            assert (await mesh.get(key)).value == {"later": True}


@PREFIXES
async def test_a_retried_no_op_does_not_overwrite_a_later_write(
    dev: PrivateMesh, prefix: str
) -> None:
    key = prefix + "no-op"
    async with starling.connect("ann") as mesh:
        await mesh.set(key, {"status": "open"})
        for status in ("open", "closed"):
            await mesh.patch(key, {"status": "open"}, id="patch")
            record = await mesh.update(key, lambda _: {"status": "open"}, id="update")
            assert record.value == {"status": "open"}
            assert (await mesh.get(key)).value["status"] == status
            await mesh.patch(key, {"status": "closed"})


@PREFIXES
async def test_a_repeated_update_does_not_call_the_function(dev: PrivateMesh, prefix: str) -> None:
    key = prefix + "once"
    async with starling.connect("ann") as mesh:
        await mesh.set(key, 1)
        first = await mesh.update(key, lambda left: left - 1, id="take")
        again = await mesh.update(key, lambda left: 1 / left, id="take")
        assert (again.value, again.version) == (0, first.version)


async def test_a_repeated_update_waits_for_its_copies(dev: PrivateMesh) -> None:
    async with starling.connect("ann") as mesh:
        for _ in range(2):
            with pytest.raises(starling.CopiesMissing):
                await mesh.update("update/copies", increment, id="c", copies=9, timeout=0.1)
        assert (await mesh.get("update/copies")).value == 1


async def test_an_update_refuses_options_that_it_does_not_have(dev: PrivateMesh) -> None:
    async with starling.connect("ann") as mesh:
        await mesh.set("update/options", 1)
        for option, error in (("bogus", TypeError), ("if_version", starling.Invalid)):
            with pytest.raises(error, match=option):
                await mesh.update("update/options", lambda value: value, **{option: "1"})
