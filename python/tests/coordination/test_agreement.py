"""Registers, leases and decisions."""

from __future__ import annotations

import asyncio

import pytest

import starling
from starling.testing import PrivateMesh


async def test_a_register_changes_only_from_the_expected_version(dev: PrivateMesh) -> None:
    async with starling.connect() as mesh:
        absent = await mesh.register_get("leader")
        assert (bool(absent), absent.version) == (False, 0)
        first = await mesh.register_cas("leader", "ann", if_version=0)
        with pytest.raises(starling.NotApplied) as refused:
            await mesh.register_cas("leader", "bob", if_version=0)
        assert (refused.value.value, refused.value.version) == ("ann", first.version)
        await mesh.register_cas("leader", "bob", if_version=first.version)
        assert (await mesh.register_get("leader")).value == "bob"
        await mesh.register_delete("leader", if_version=None)
        assert not await mesh.register_get("leader")


async def test_names_of_registers_leases_and_decisions_are_listed(dev: PrivateMesh) -> None:
    async with starling.connect("ann") as mesh, starling.connect(node="dev-3") as other:
        for name in ("b", "a", "c"):
            await mesh.register_cas(f"listed/{name}", name, if_version=None)
        await mesh.register_delete("listed/c", if_version=None)
        assert await other.registers("listed/") == ["listed/a", "listed/b"]
        assert await other.registers("nowhere/") == []
        async with mesh.lease("listed/door"):
            assert await other.leases("listed/") == ["listed/door"]
        assert await other.leases("listed/") == []
        await mesh.propose("listed/ship", "ship it?", ["yes", "no"], status_quo="no")
        assert await other.decisions("listed/") == ["listed/ship"]
        assert await other.decisions("listed/", all=True) == ["listed/ship"]


async def test_a_string_of_options_or_electors_is_split_at_commas(dev: PrivateMesh) -> None:
    async with starling.connect("risk") as mesh:
        await mesh.propose("commas", "ship it?", "yes,no", status_quo="no", electors="risk")
        decision = await mesh.vote("commas", "yes")
        assert (decision.options, decision.outcome) == (["yes", "no"], "yes")


async def test_the_operation_keyword_is_the_idempotency_key_of_a_change(dev: PrivateMesh) -> None:
    async with starling.connect("ann") as mesh:
        first = await mesh.register_cas("operation", 1, if_version=None, id="once")
        again = await mesh.register_cas("operation", 1, if_version=None, id="once")
        assert again.version == first.version


async def test_a_change_that_is_repeated_under_its_id_happens_once(dev: PrivateMesh) -> None:
    async with starling.connect() as mesh:
        for _ in range(2):
            await mesh.register_cas("once", 1, if_version=0, id="set-once")
        assert (await mesh.register_settle("once", "set-once")).value == 1


async def test_a_lease_has_one_holder_and_a_rising_fence(dev: PrivateMesh) -> None:
    async with starling.connect("ann") as ann, starling.connect("bob", node="dev-2") as bob:
        async with ann.lease("nightly") as mine:
            with pytest.raises(starling.NotApplied) as refused:
                async with bob.lease("nightly"):
                    pass
            assert refused.value.holder == "ann"
            waiting = asyncio.create_task(_fence(bob, "nightly"))
            await asyncio.sleep(0)
        assert await waiting > mine.fence
        assert not mine.is_held


async def _fence(mesh: starling.Mesh, name: str) -> int:
    async with mesh.lease(name, timeout=30) as lease:
        return lease.fence


async def test_a_lease_is_renewed_while_its_block_runs(dev: PrivateMesh) -> None:
    async with starling.connect("ann") as ann, starling.connect("bob", node="dev-2") as bob:
        async with ann.lease("long", term=1.0) as lease:
            for _ in range(3):  # three terms
                with pytest.raises(starling.NotApplied):
                    await _fence_within(bob, "long", 1.0)
            assert lease.is_held


async def _fence_within(mesh: starling.Mesh, name: str, within: float) -> None:
    async with mesh.lease(name, timeout=within):
        pass


async def test_a_block_ends_when_its_lease_is_lost(dev: PrivateMesh) -> None:
    async with starling.connect("ann") as mesh:
        with pytest.raises(starling.LeaseLost, match="lease taken"):
            async with mesh.lease("taken", term=0.5) as lease:
                await mesh.request("POST", "/v1/leases/taken/release", {"fence": lease.fence})
                await asyncio.Event().wait()
        assert not lease.is_held
        await mesh.status()  # the program goes on


async def test_nodes_decide_by_majority(dev: PrivateMesh) -> None:
    async with starling.connect("ann") as ann, starling.connect("bob", node="dev-2") as bob:
        await ann.propose("refund-17", "Refund 17?", ["yes", "no"], status_quo="no", within=60)
        await ann.vote("refund-17", "yes", reason="good customer")
        with pytest.raises(starling.NotApplied):
            await ann.vote("refund-17", "no")
        await bob.vote("refund-17", "yes")
        decision = await ann.decision("refund-17", wait=30)
    assert (decision.outcome, decision.votes) == ("yes", {"ann": "yes", "bob": "yes"})


async def test_members_and_status(dev: PrivateMesh) -> None:
    async with starling.connect(node=2) as mesh:
        assert [member.name for member in await mesh.members()].count("dev-3") == 1
        status = await mesh.status()
        assert (status.name, status.mesh, status.ready) == ("dev-2", "dev", True)
        members = mesh.watch_members()
        names = {(await anext(members)).name for _ in range(3)}
        await members.aclose()
    assert names == {"dev-1", "dev-2", "dev-3"}
