"""A lock is reported lost only when it is lost, and then always as LeaseLost."""

from __future__ import annotations

import asyncio
import subprocess
import sys
import time
from contextlib import suppress
from pathlib import Path
from typing import Any

import pytest
from client.test_broken import held
from fake_node import HANG, fake_node

import starling
from starling.testing import PrivateMesh


async def test_a_blocked_event_loop_keeps_its_lease(dev: PrivateMesh) -> None:
    async with starling.connect("ann") as mesh, mesh.lease("blocked", term=1.5) as lease:
        time.sleep(2.0)
        await asyncio.sleep(0.05)
        assert lease.is_held


async def test_a_lease_that_expired_in_a_blocked_loop_raises_at_the_end() -> None:
    async with (
        fake_node(lambda *_: [held(0.3)]) as (_, where),
        starling.connect(node=where) as mesh,
    ):
        with pytest.raises(starling.LeaseLost):
            async with mesh.lease("nightly"):
                time.sleep(0.4)


async def test_a_claim_that_expires_while_it_is_released_ends_normally() -> None:
    def answer(method: str, path: str, fields: Any) -> Any:
        return HANG if method == "DELETE" else [held(0.3)]

    async with (
        fake_node(answer) as (node, where),
        starling.connect(node=where, timeout=0.5) as mesh,
        mesh.claim("a"),
    ):
        pass
    assert [method for method, _, _ in node.asked] == ["POST", "DELETE"]


async def test_a_lost_act_writes_nothing_even_if_its_block_ignores_the_cancellation(
    dev: PrivateMesh,
) -> None:
    key = "starling/acts/lost"
    async with starling.connect("ann") as mesh:
        with pytest.raises(starling.LeaseLost):
            async with mesh.act(key, "call") as act:
                act.set(called=True)
                release = f"/v1/leases/act/{key}/release"
                with suppress(asyncio.CancelledError):
                    await mesh.request("POST", release, {"fence": act.fence})
                    await asyncio.Event().wait()
        async with mesh.act(key, "look") as act:
            assert (act.record, [each["what"] for each in act.unfinished]) == (None, ["call"])


async def test_a_cancelled_wait_takes_no_act(dev: PrivateMesh) -> None:
    key = "starling/acts/cancelled"
    async with starling.connect("ann") as ann, starling.connect("bob") as bob:
        async with ann.act(key, "first"):
            with pytest.raises(TimeoutError):
                async with asyncio.timeout(0.2), bob.act(key, "cancelled"):
                    pytest.fail("it began")
            with pytest.raises(starling.NotApplied) as refused:
                async with bob.act(key, "impatient", timeout=0):
                    pytest.fail("it began")
            assert refused.value.holder == "ann"
        async with ann.act(key, "second", timeout=0) as act:
            assert act.unfinished == []


async def test_a_claim_from_a_subfolder_conflicts_with_one_from_the_top(
    dev: PrivateMesh, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    (tmp_path / ".git").mkdir()
    (tmp_path / "lib/db").mkdir(parents=True)
    async with starling.connect("ann") as ann, starling.connect("bob", node=2) as bob:
        monkeypatch.chdir(tmp_path / "lib")
        async with ann.claim("db/"):
            assert [each["patterns"] for each in await ann.claims()] == [["db/**", "lib/db/**"]]
            monkeypatch.chdir(tmp_path)
            with pytest.raises(starling.Claimed):
                async with bob.claim("lib/db/schema.sql"):
                    pytest.fail("it was claimed twice")


async def test_many_claims_at_once_are_all_granted(dev: PrivateMesh) -> None:
    async def claim(mesh: starling.Mesh, number: int) -> None:
        async with mesh.claim(f"many/{number}"):
            await asyncio.sleep(0)

    async with (
        starling.connect("ann", timeout=30) as ann,
        starling.connect("bob", node=2, timeout=30) as bob,
    ):
        await asyncio.gather(*(claim((ann, bob)[number % 2], number) for number in range(40)))


@pytest.mark.parametrize("error", [asyncio.CancelledError, SystemExit, ConnectionResetError])
async def test_an_act_that_raises_is_unfinished(
    dev: PrivateMesh, error: type[BaseException]
) -> None:
    key = f"starling/acts/{error.__name__}"
    async with starling.connect("ann") as mesh:
        with pytest.raises(error):
            async with mesh.act(key, "send") as act:
                act.set(sent=True)
                raise error
        with pytest.raises(ValueError, match="fails"):
            async with mesh.act(key, "fail", timeout=0):
                raise ValueError("an act that fails clears no unfinished one")
        async with mesh.act(key, "look", timeout=0) as act:
            assert (act.record, [x["what"] for x in act.unfinished]) == (None, ["send", "fail"])


async def test_a_lock_object_serves_one_block_at_a_time(dev: PrivateMesh) -> None:
    async with starling.connect("ann") as mesh:
        for lock in (mesh.lease("shared"), mesh.act("starling/acts/shared", "x"), mesh.claim("s")):
            for _ in range(2):
                async with lock:
                    with pytest.raises(starling.Invalid, match="already in use"):
                        await asyncio.create_task(lock.__aenter__())
        assert not (await mesh.lease_info("shared")).held


async def test_a_lease_that_expires_names_no_other_holder() -> None:
    async with (
        fake_node(lambda *_: [held(60), ("over", {"held": False, "fence": 0})]) as (_, where),
        starling.connect(node=where) as mesh,
    ):
        with pytest.raises(starling.LeaseLost, match="expired before a quorum renewed it"):
            async with mesh.lease("nightly"):
                await asyncio.Event().wait()


FORKED_CHECK = """
import os, starling
mesh = starling.connect_sync("ann")
(checked, check), (released, release) = os.pipe(), os.pipe()
with mesh.lease("forked") as lease:
    if not (child := os.fork()):
        try:
            lease.check()
            print("held", flush=True)
            os.write(check, b".")
            os.read(released, 1)
            lease.check()
        except starling.LeaseLost:
            print("lost", flush=True)
        os._exit(0)
    os.close(check)
    os.read(checked, 1)
with mesh.lease("forked"):
    os.write(release, b".")
    os.waitpid(child, 0)
"""


def test_a_forked_child_notices_the_end_of_its_parents_lease(dev: PrivateMesh) -> None:
    source = str(Path(starling.__file__).parents[1])
    words = [sys.executable, "-c", FORKED_CHECK]
    done = subprocess.run(words, cwd=source, capture_output=True, text=True, timeout=30, check=True)
    assert done.stdout.split() == ["held", "lost"]
