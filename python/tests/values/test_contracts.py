"""Contracts: versions, and data that breaks them at every way in."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from typing import Any

import pytest

import starling
from starling.testing import PrivateMesh

ORDER = {
    "type": "object",
    "properties": {"sku": {"type": "string"}, "count": {"type": "integer", "minimum": 1}},
    "required": ["sku"],
}
GOOD = {"sku": "a", "count": 2}
BAD = {"sku": "a", "count": 0}


@asynccontextmanager
async def governed(mesh: starling.Mesh, **sections: dict[str, Any]) -> AsyncIterator[None]:
    """With more rules. Other tests have their own, so they go again with what is under them."""
    before = await mesh.get("starling/policy")
    rules = before.value or {}
    added = {name: {**rules.get(name, {}), **part} for name, part in sections.items()}
    await mesh.apply_policy({**rules, **added}, force=True)
    yield
    for prefix in sections.get("records", {}):
        for record in await mesh.ls(prefix):
            await mesh.delete(record.key)
    await mesh.apply_policy(rules, force=True)


async def test_a_version_follows_the_last_one_at_its_level(dev: PrivateMesh) -> None:
    async with starling.connect("ann") as mesh, starling.connect("bob", node="dev-2") as other:
        assert await mesh.push_contract("ct.a", ORDER) == "ct.a/1"
        assert await mesh.push_contract("ct.a", ORDER, level="FULL") == "ct.a/1"
        with pytest.raises(starling.BreakingChange) as broken:
            await other.push_contract("ct.a", {**ORDER, "required": ["sku", "count"]})
        assert broken.value.rule == "/required"
        grown = {**ORDER, "properties": {**ORDER["properties"], "note": {"type": "string"}}}
        assert await other.push_contract("ct.a", grown, reason="notes") == "ct.a/2"
        assert await mesh.contract("ct.a") == grown
        assert await mesh.contract("ct.a/1") == ORDER
        assert [name for name in await mesh.contracts() if name.startswith("ct.a/")] == [
            "ct.a/1",
            "ct.a/2",
        ]
        with pytest.raises(starling.ContractMalformed, match="/properties/a/pattern"):
            await mesh.push_contract("ct.a", {"properties": {"a": {"pattern": "("}}})
        with pytest.raises(starling.ContractMissing):
            await mesh.contract("ct.none")


async def test_same_schema_with_another_level_makes_a_new_version(dev: PrivateMesh) -> None:
    async with starling.connect("ann") as mesh:
        assert await mesh.push_contract("ct.level", ORDER, level="NONE") == "ct.level/1"
        assert await mesh.push_contract("ct.level", ORDER, level="FULL") == "ct.level/2"
        with pytest.raises(starling.BreakingChange):
            await mesh.push_contract("ct.level", {"type": "string"})


async def test_versions_that_are_pushed_at_once_all_count(dev: PrivateMesh) -> None:
    async with starling.connect("ann") as one, starling.connect("bob", node="dev-2") as two:
        pushed = await asyncio.gather(
            *(
                mesh.push_contract("ct.many", {"title": f"{n}"})
                for n, mesh in enumerate((one, two, one, two))
            )
        )
        assert sorted(pushed) == [f"ct.many/{n}" for n in range(1, 5)]


async def test_a_value_that_breaks_a_contract_is_refused_with_its_rule(dev: PrivateMesh) -> None:
    async with starling.connect("ann") as mesh:
        await mesh.push_contract("ct.order", ORDER)
        await mesh.check_contract("ct.order", GOOD)
        with pytest.raises(starling.BrokenContract, match="/count: 0 is not at least 1") as broken:
            await mesh.check_contract("ct.order/1", BAD)
        assert broken.value.rule == "ct.order/1#/properties/count/minimum"
        keeps = {"contract": "ct.order/1"}
        rules = {
            "records": {"ct-strict/": {"strict": True, **keeps}, "ct-shared/": keeps},
            "events": {"ct.*": keeps},
            "skills": {"ct-order": keeps},
        }
        async with governed(mesh, **rules):
            for key in ("ct-strict/a", "ct-shared/a"):
                await mesh.set(key, GOOD)
                with pytest.raises(starling.BrokenContract):
                    await mesh.set(key, BAD)
                with pytest.raises(starling.BrokenContract):
                    await mesh.patch(key, {"count": 0})
                with pytest.raises(starling.BrokenContract):
                    await mesh.update(key, lambda order: {**order, "count": 0})
                assert (await mesh.get(key)).value == GOOD
            with pytest.raises(starling.BrokenContract):
                await mesh.publish("ct.raw", BAD)
            with pytest.raises(starling.BrokenContract):
                await mesh.offer("ct-order", BAD)


async def test_a_subscriber_gets_no_event_that_breaks_its_contract(dev: PrivateMesh) -> None:
    async with starling.connect("ann") as mesh:
        for order in (BAD, GOOD):
            await mesh.publish("ct-old", order)
        await mesh.push_contract("ct.old", ORDER)
        async with governed(mesh, events={"ct-old": {"contract": "ct.old/1"}}):
            seen: asyncio.Queue[Any] = asyncio.Queue()

            @mesh.on("ct-old", since="start")
            async def read(event: starling.Event) -> None:
                seen.put_nowait(event.data)

            assert await seen.get() == GOOD


async def test_a_result_that_breaks_its_contract_is_tried_again(dev: PrivateMesh) -> None:
    async with starling.connect("ann") as mesh:
        await mesh.push_contract("ct.result", ORDER)
        async with governed(mesh, results={"ct-again": {"contract": "ct.result/1"}}):

            @mesh.skill("ct-again")
            async def make(_: Any, task: starling.Task) -> Any:
                return GOOD if task.attempt > 1 else BAD

            assert await mesh.offer("ct-again") == GOOD


async def test_a_blocking_mesh_has_contracts(dev: PrivateMesh) -> None:
    def work() -> None:
        with starling.connect_sync("ann") as mesh:
            name = mesh.push_contract("ct.sync", ORDER)
            assert name in mesh.contracts()
            assert mesh.contract(name) == ORDER
            mesh.check_contract(name, GOOD)

    await asyncio.to_thread(work)
