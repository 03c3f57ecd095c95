"""max_running, rate and pauses against real nodes."""

from __future__ import annotations

import asyncio
import json
from collections import Counter
from collections.abc import Iterator

import pytest

import starling
from starling.testing import PrivateMesh

POLICY = {
    "skills": {
        "sync": {"max_running": 2, "per": ".customer"},
        "tree": {"max_running": 1},
        "fan": {"max_running": 1},
        "daily": {"rate": "2/1d"},
    }
}


@pytest.fixture(scope="module")
def limited() -> Iterator[PrivateMesh]:
    with PrivateMesh() as mesh:
        with mesh.connect_sync(timeout=30) as client:
            client.apply_policy(POLICY)
        for node in (2, 3):
            with mesh.connect_sync(node=node, timeout=30) as client:
                client.get("starling/policy", latest=True)
        yield mesh


async def is_held(mesh: starling.Mesh, task: str, why: str) -> None:
    while (await mesh.task(task)).why != why:
        await asyncio.sleep(0.02)


async def test_max_running_holds_for_each_customer_across_nodes(limited: PrivateMesh) -> None:
    running: Counter[str] = Counter()
    most: Counter[str] = Counter()
    go_on = asyncio.Event()

    async def sync(order: dict[str, str]) -> None:
        customer = order["customer"]
        running[customer] += 1
        most[customer] = max(most[customer], running[customer])
        await go_on.wait()
        running[customer] -= 1

    async with limited.connect("ann") as ann, limited.connect("bob", node=2) as bob:
        for mesh in (ann, bob):
            mesh.skill("sync", slots=8)(sync)
        offers = asyncio.gather(*(ann.offer("sync", {"customer": each}) for each in "ab" * 6))
        while min(most["a"], most["b"]) < 2:
            await asyncio.sleep(0.02)
        await bob.offer("sync", {"customer": "a"}, id="one-more", wait=False)
        await is_held(ann, "one-more", "max_running")
        go_on.set()
        await offers
        await ann.result("one-more")
    assert most == {"a": 2, "b": 2}


async def test_a_handler_that_waits_for_its_subtask_does_not_count(limited: PrivateMesh) -> None:
    async with limited.connect("ann") as mesh:

        @mesh.skill("tree")
        async def tree(depth: int) -> int:
            return depth and 1 + await mesh.offer("tree", depth - 1)

        assert await mesh.offer("tree", 3) == 3


async def test_a_handler_lends_its_permit_to_more_subtasks_than_can_wait(
    limited: PrivateMesh, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("starling.work.WAITING_MAX", 2)
    async with limited.connect("ann") as ann, limited.connect("bob") as bob:

        @bob.skill("fan")
        async def fan(count: int) -> int:
            return 1 + sum(await asyncio.gather(*(bob.offer("fan", 0) for _ in range(count))))

        assert await ann.offer("fan", 6) == 7


async def test_a_task_beyond_the_rate_waits_and_says_why(limited: PrivateMesh) -> None:
    async with limited.connect("ann", node=3) as mesh:
        mesh.skill("daily")(str.upper)
        assert [await mesh.offer("daily", each) for each in "ab"] == ["A", "B"]
        await mesh.offer("daily", "c", id="third", wait=False)
        await is_held(mesh, "third", "rate")
        with pytest.raises(starling.TimedOut, match="limits the rate"):
            await mesh.offer("daily", "c", id="third", timeout=0.1)


async def test_retry_with_pause_holds_the_skill_until_it_is_resumed(limited: PrivateMesh) -> None:
    calls: list[str] = []
    async with limited.connect("ann") as ann, limited.connect("bob", node=2) as bob:

        @bob.skill("llm")
        async def llm(prompt: str) -> None:
            calls.append(prompt)
            if len(calls) == 1:
                raise starling.Retry("429", after=600, pause=True)

        for name in ("first", "second"):
            await ann.offer("llm", name, id=name, attempts=1, wait=False)
            await is_held(ann, name, "paused")
        [pause] = await ann.pauses()
        assert (pause.skill, pause.reason, pause.agent) == ("llm", "429", "bob")
        assert calls == ["first"]
        assert await ann.resume("llm")
        await asyncio.gather(ann.result("first"), ann.result("second"))


def test_the_blocking_client_and_the_command_line_share_pauses(limited: PrivateMesh) -> None:
    skill = "a/b ü?"
    with limited.connect_sync("ann", timeout=30) as mesh:
        assert mesh.pause(skill, reason="deploy").until is None
        [listed] = json.loads(limited.run("skill", "pauses", "--json").stdout)["items"]
        assert (listed["skill"], listed["reason"]) == (skill, "deploy")
        assert limited.run("skill", "pause", skill, "--for", "1h").returncode == 0
        [pause] = mesh.pauses()
        assert pause.since
        assert pause.until
        assert (pause.until - pause.since).total_seconds() == 3600
        assert limited.run("skill", "resume", skill).stdout.strip() == f"{skill}  resumed"
        assert not mesh.resume(skill)
        for name, seconds in (("", 1), ("x", 0), ("x", -1), ("x", 31 * 86400)):
            with pytest.raises(starling.Invalid):
                mesh.pause(name, seconds)
        assert mesh.pauses() == []
