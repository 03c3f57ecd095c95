"""The overview and the feed, against real nodes."""

from __future__ import annotations

import asyncio
import json
import subprocess
from collections.abc import AsyncIterator, Callable, Iterator
from contextlib import aclosing

import pytest

import starling
from starling.testing import PrivateMesh


@pytest.fixture(scope="module")
def private() -> Iterator[PrivateMesh]:
    with PrivateMesh() as mesh:
        yield mesh


async def overview_once(
    mesh: starling.Mesh, holds: Callable[[starling.Overview], object]
) -> starling.Overview:
    window = 300
    while not holds(overview := await mesh.overview(window)):
        window = 300 + (window + 10) % 300  # each window has its own cache
        await asyncio.sleep(0.05)
    return overview


def health_in(overview: starling.Overview) -> dict[str, str]:
    return {each.agent: each.health for each in overview.agents}


async def names_until(feed: AsyncIterator[starling.FeedItem], *topics: str) -> set[str]:
    """Reads until each topic has changed, and returns the names of the things that changed."""
    missing, names = set(topics), set()
    while missing:
        item = await anext(feed)
        missing.discard(item.topic)
        names.update(item.names)
    return names


async def test_the_feed_reports_changes_at_other_nodes(private: PrivateMesh) -> None:
    viewer, actor = private.connect(timeout=60), private.connect("ann", node=2, timeout=60)
    async with viewer, aclosing(viewer.feed()) as feed:
        assert (await anext(feed)).topic == "beat"
        async with actor:
            await actor.set("stock/a", 1)
            await actor.publish("restocked", 1)
            await actor.request("POST", "/v1/tasks", {"skill": "unserved"})
            await actor.request("POST", "/v1/questions", {"id": "q-1", "question": "Go?"})
            await actor.request("POST", "/v1/limits/budget", {"amount": 5})
            names = await names_until(feed, "records", "events", "tasks", "questions", "limits")
    assert {"stock/a", "q-1", "budget"} <= names
    assert not [name for name in names if name.startswith("starling/")]


def test_the_command_prints_only_the_topics_that_it_follows(private: PrivateMesh) -> None:
    command = [private.program, "feed", "records", "--beats", "--json", "--timeout", "60s"]
    mesh = private.connect_sync(timeout=60)
    with subprocess.Popen(command, env=private.environment, stdout=subprocess.PIPE) as feed:
        try:
            assert feed.stdout
            items = map(json.loads, feed.stdout)
            assert next(items)["topic"] == "beat"
            mesh.publish("unfollowed", 1)
            mesh.set("stock/b", 1)
            while "stock/b" not in (item := next(items))["names"]:
                assert item["topic"] in ("beat", "records")
        finally:
            feed.terminate()


async def test_bad_input_is_refused_by_name(private: PrivateMesh) -> None:
    async with private.connect(timeout=60) as mesh:
        with pytest.raises(starling.Invalid, match="window"):
            await mesh.overview(59)
        with pytest.raises(starling.Invalid, match="taks"):
            await anext(mesh.feed("taks"))
    assert private.run("feed", "taks").returncode == 2
    assert private.run("overview", "--window", "25h").returncode == 2


async def test_a_vote_counts_as_a_decision_before_a_person_answers(private: PrivateMesh) -> None:
    async with private.connect("asker", timeout=60) as mesh:
        motion = {"id": "v-1", "question": "Go?", "options": ["yes", "no"], "electors": ["absent"]}
        motion |= {"agent": "asker", "within_ms": 10, "human": {"within_ms": 3_600_000}}
        voting = asyncio.create_task(mesh.request("POST", "/v1/votes", motion))
        await overview_once(
            mesh, lambda now: any(each.agent == "asker" and each.decisions for each in now.agents)
        )
        assert not voting.done()
        voting.cancel()


async def test_the_overview_shows_a_dead_node_and_its_agent(private: PrivateMesh) -> None:
    async with private.connect("shop", timeout=60) as mesh:
        async with private.connect("packer", node=3, timeout=60) as packer:

            @packer.skill("pack")
            async def pack(box: int) -> int:
                return box

            await packer.ready()
            assert await mesh.offer("pack", 7) == 7
        await asyncio.to_thread(private.kill, 3)
        overview = await overview_once(
            mesh,
            lambda now: (
                health_in(now).get("packer") == "gone"
                and now.missing == ["dev-3"]
                and any(each.name == "node_dead" for each in now.attention)
            ),
        )
    assert overview.partial
    dead = next(each for each in overview.attention if each.name == "node_dead")
    assert (dead.thing, dead.severity) == ("dev-3", "problem")
    assert dead.detail.startswith("Last heard ")
    assert overview.decision_latency.samples > 0
    checked = private.run("overview", "--window", "24h", "--check", "--timeout", "60s")
    assert checked.returncode == 1
    assert "Node dev-3 is dead" in checked.stdout
