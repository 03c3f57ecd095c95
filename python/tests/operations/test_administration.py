"""The policy, conflicts, dead letters of tasks, and watches of registers and leases."""

from __future__ import annotations

import asyncio
import json
import subprocess
import time
from contextlib import aclosing, closing

import pytest

import starling
from starling.testing import PrivateMesh


def test_the_policy_is_checked_applied_and_read() -> None:
    policy = {"records": {"stock/": {"strict": True}}}
    with closing(PrivateMesh(1)) as alone:
        socket = alone.nodes()[0]["socket"]
        with starling.connect_sync("ann", node=socket) as mesh:
            assert mesh.check_policy(policy) == []
            with pytest.raises(starling.Invalid, match="did you mean records"):
                mesh.check_policy({"recrods": {}})
            assert not mesh.policy()
            version = mesh.apply_policy(policy, if_version="", reason="first")
            record = mesh.policy()
            assert (record.value, record.version, record.agent) == (policy, version, "ann")
            with pytest.raises(starling.Conflict):
                mesh.apply_policy({}, if_version="")
            with pytest.raises(starling.RuleDropped):
                mesh.apply_policy({})
            merged = mesh.merge_policy({"voters": {"count": 1}})
            assert mesh.policy().value == {**policy, "voters": {"count": 1}}
            assert mesh.merge_policy(policy) == merged
            with pytest.raises(starling.Invalid, match="recrods: unknown field"):
                mesh.merge_policy({"recrods": None})
            with pytest.raises(starling.Invalid, match="onwers: unknown field"):
                mesh.merge_policy({"records": {"stock/": {"onwers": None}}})
            absent = {"events": None, "records": {"other/": None, "stock/": {"owners": None}}}
            assert mesh.merge_policy(absent) == merged
            mesh.apply_policy({}, force=True)
            assert "starling_" in mesh.metrics()


async def test_concurrent_values_are_listed_until_the_key_is_set(dev: PrivateMesh) -> None:
    async with starling.connect("ann", node=1) as ann, starling.connect("bob", node=2) as bob:
        assert dev.run("dev", "cut", "2").returncode == 0
        try:
            await ann.set("rivals/a", 1)
            await bob.set("rivals/a", 2)
        finally:
            dev.run("dev", "heal")
        while not (found := await ann.conflicts("rivals/")):
            await asyncio.sleep(0.05)
        assert {(each.agent, each.value) for each in found["rivals/a"]} == {("ann", 1), ("bob", 2)}
        await ann.set("rivals/a", 3)
        assert await ann.conflicts("rivals/") == {}


async def test_a_dead_letter_is_requeued_and_dropped(dev: PrivateMesh) -> None:
    async with starling.connect("ann") as mesh:
        runs: asyncio.Queue[None] = asyncio.Queue()

        @mesh.skill("always_rejects")
        async def reject(data: None) -> None:
            runs.put_nowait(None)
            raise starling.Reject("no")

        async def await_death(id: str) -> None:
            await runs.get()
            while (await mesh.task(id)).state != "dead":
                await asyncio.sleep(0.05)

        id = (await mesh.offer("always_rejects", wait=False)).id
        await await_death(id)
        assert (await mesh.requeue_dead_letter(id)).id == id
        await await_death(id)
        assert id in [each.id for each in await mesh.dead_letters()]
        await mesh.drop_dead_letter(id)
        assert id not in [each.id for each in await mesh.dead_letters()]


async def test_mistakes_about_dead_events_are_named(dev: PrivateMesh) -> None:
    async with starling.connect("ann") as mesh:

        @mesh.on("slip.in", group="slips")
        async def reject(event: starling.Event) -> None:
            raise starling.Reject("no")

        await mesh.ready()
        await mesh.publish("slip.in", 1)
        while not (letters := await mesh.dead_events("slips")):
            await asyncio.sleep(0.05)
        with pytest.raises(starling.GroupMissing):
            await mesh.dead_events("typo")
        with pytest.raises(starling.Invalid, match="belongs to the group slips"):
            await mesh.requeue_events("other", letters[0])
        with pytest.raises(starling.Invalid, match="needs a DeadEvent"):
            await mesh.drop_dead_event(letters[0].event.id)
        with pytest.raises(starling.Invalid, match="future"):
            await mesh.reset_group("slips", time.time() + 3600)
        assert "--all" in dev.run("dead", "requeue", "slips").stderr


async def test_errors_of_a_send_name_the_message(dev: PrivateMesh) -> None:
    async with starling.connect("ann") as mesh:
        await mesh.send("reused", 1, id="first")
        with pytest.raises(starling.IdDiffers, match='"first"'):
            await mesh.send("reused", 2, id="first")


async def test_registers_and_leases_are_watched(dev: PrivateMesh) -> None:
    async with starling.connect("ann") as mesh:
        async with aclosing(mesh.watch_register("watched/a")) as changes:
            assert not await anext(changes)
            await mesh.register_cas("watched/a", 7, if_version=0)
            assert (await anext(changes)).value == 7
        async with aclosing(mesh.watch_lease("watched/b")) as holders:
            assert not await anext(holders)
            async with mesh.lease("watched/b") as lease:
                seen = await anext(holders)
                assert (seen.held, seen.holder, seen.fence) == (True, "ann", lease.fence)
                assert await mesh.lease_info("watched/b") == seen
            assert not await anext(holders)
        with pytest.raises(starling.Invalid):
            await anext(mesh.watch_register("x" * 1000))


@pytest.mark.parametrize(
    ("change", "field"),
    [
        (["register", "cas", "printed", "7", "--if-version", "0"], "present"),
        (["lease", "acquire", "printed"], "held"),
    ],
)
def test_the_command_line_watches_them(dev: PrivateMesh, change: list[str], field: str) -> None:
    words = [dev.program, change[0], "watch", "printed", "-o", "jsonl"]
    with subprocess.Popen(words, stdout=subprocess.PIPE) as watch:
        try:
            assert json.loads(watch.stdout.readline())[field] is False
            assert dev.run(*change).returncode == 0
            assert json.loads(watch.stdout.readline())[field] is True
        finally:
            watch.kill()
