"""starling.Agent: declarations, hooks, and the ways to run and stop it in one process."""

from __future__ import annotations

import asyncio
import inspect
from typing import Any

import pytest

import starling
from starling.testing import PrivateMesh


def recording(name: str, seen: list[str]) -> starling.Agent:
    agent = starling.Agent(name)
    agent.on_startup(lambda: seen.append("up 1"))
    agent.on_startup(lambda: seen.append("up 2"))
    agent.on_shutdown(lambda: seen.append("down 1"))
    agent.on_shutdown(lambda: seen.append("down 2"))
    return agent


async def test_every_kind_of_handler_is_served(dev: PrivateMesh) -> None:
    agent = starling.Agent("every-kind", node=2)
    heard: asyncio.Queue[Any] = asyncio.Queue()

    @agent.skill("every-double", bid=lambda number: starling.Bid(cost=number))
    async def double(number: int) -> int:
        return 2 * number

    @agent.on("every.event")
    async def subscriber(event: starling.Event) -> None:
        heard.put_nowait(("subscriber", event.data))

    @agent.on("every.event", group="every-group", batch=5, since="start")
    async def consumer(events: list[starling.Event]) -> None:
        heard.put_nowait(("group", events[0].data))

    @agent.on_mail
    async def mail(message: starling.Message) -> None:
        heard.put_nowait(("mail", message.data))

    assert await double(4) == 8
    async with agent.running() as mesh:
        assert agent.mesh is mesh
        assert (await mesh.status()).name == "dev-2"
        assert await mesh.offer("every-double", 21) == 42
        assert [each.cost for each in await mesh.bids("every-double", 7)] == [7]
        await mesh.publish("every.event", 1)
        await mesh.send("every-kind", 2)
        assert {await heard.get() for _ in range(3)} == {
            ("subscriber", 1),
            ("group", 1),
            ("mail", 2),
        }
    with pytest.raises(starling.Failed, match="is not running"):
        _ = agent.mesh


@pytest.mark.parametrize("method", ["skill", "feature", "on", "on_mail"])
def test_the_decorators_have_the_parameters_of_a_connection(method: str) -> None:
    def parameters(owner: type) -> dict[str, object]:
        found = inspect.signature(getattr(owner, method)).parameters
        return {name: each.default for name, each in found.items()}

    assert parameters(starling.Agent) == parameters(starling.Mesh)


def test_mistakes_are_reported_at_the_declaration() -> None:
    agent: Any = starling.Agent("careless")
    for mistake, text in (
        (lambda: starling.Agent(""), "invalid agent name"),
        (lambda: starling.Agent("a", grace=-1), "grace"),
        (lambda: agent.skill("s", slots=0), "slots"),
        (lambda: agent.skill("s", bid=3), "invalid bid"),
        (lambda: agent.on("t", out="u"), "group="),
        (lambda: agent.on(print), "needs an event type"),
        (lambda: agent.on_mail(lambda message: (yield)), "generator"),
        (lambda: agent.on_startup(lambda mesh: None), "needs arguments"),
    ):
        with pytest.raises(starling.Invalid, match=text):
            mistake()
    with pytest.raises(TypeError, match="too many"):
        agent.skill("s")(lambda a, b, c: None)


async def test_the_end_of_the_block_drains_before_the_shutdown_hooks(dev: PrivateMesh) -> None:
    seen: list[str] = []
    agent, began = recording("drains", seen), asyncio.Event()

    @agent.skill("drains-work")
    async def work() -> str:
        began.set()
        await asyncio.sleep(0.2)
        seen.append("worked")
        return "done"

    @agent.on_shutdown
    async def still_connected() -> None:
        seen.append(await agent.mesh.result(task.id))

    async with agent.running() as mesh:
        task = await mesh.offer("drains-work", wait=False)
        await began.wait()
    assert seen == ["up 1", "up 2", "worked", "done", "down 2", "down 1"]


async def test_a_failed_startup_hook_prevents_the_start(dev: PrivateMesh) -> None:
    seen: list[str] = []
    agent = recording("no-start", seen)
    agent.on_startup(lambda: 1 / 0)
    with pytest.raises(ZeroDivisionError):
        await agent.serve()
    assert (seen, repr(agent)) == (["up 1", "up 2"], "<Agent no-start: not running>")


async def test_a_failed_shutdown_hook_does_not_skip_the_others(dev: PrivateMesh) -> None:
    seen: list[str] = []
    agent = recording("bad-end", seen)
    agent.on_shutdown(lambda: 1 / 0)
    agent.on_startup(agent.stop)
    with pytest.raises(ZeroDivisionError):
        await agent.serve()
    assert seen == ["up 1", "up 2", "down 2", "down 1"]


async def test_cancelling_serve_stops_the_work_and_the_agent_can_run_again(
    dev: PrivateMesh,
) -> None:
    seen: list[str] = []
    agent, began = recording("again", seen), asyncio.Event()

    @agent.skill("again-work")
    async def work() -> str:
        if began.is_set():
            agent.stop()
            agent.stop()
            await asyncio.sleep(0.1)
            return "second run"
        began.set()
        return await asyncio.Future()

    async with starling.connect() as client:
        task = await client.offer("again-work", wait=False)
        serving = asyncio.create_task(agent.serve())
        await began.wait()
        serving.cancel()
        with pytest.raises(asyncio.CancelledError):
            await serving
        await agent.serve()
        assert await client.result(task.id) == "second run"
    assert seen == 2 * ["up 1", "up 2", "down 2", "down 1"]


async def test_a_skill_that_is_declared_again_replaces_the_running_one(dev: PrivateMesh) -> None:
    agent = starling.Agent("edited")
    agent.skill("edited-version")(lambda: 1)
    agent.skill("edited-version")(lambda: 2)
    async with agent.running() as mesh:
        assert await mesh.offer("edited-version") == 2
        agent.skill("edited-version")(lambda: 3)
        await mesh.ready()
        assert await mesh.offer("edited-version") == 3


async def test_a_plain_handler_lends_its_only_slot_through_sync_mesh(dev: PrivateMesh) -> None:
    agent = starling.Agent("recursive")

    @agent.skill("recursive-sum")
    def add_up(n: int) -> int:
        return n and n + agent.sync_mesh.offer("recursive-sum", n - 1)

    async with agent.running() as mesh:
        assert await mesh.offer("recursive-sum", 3) == 6
        with pytest.raises(starling.Invalid, match="inside a running event loop"):
            agent.run()


def test_each_run_of_one_agent_has_its_own_connection(dev: PrivateMesh) -> None:
    agent = starling.Agent("twins")
    nodes: list[str] = []

    @agent.on("twins.ping")
    def ping(event: starling.Event) -> None:
        nodes.append(agent.sync_mesh.status().name)
        agent.sync_mesh.publish("twins.pong")

    with dev.start(agent, node=2), dev.start(agent, node=3), starling.connect_sync() as client:
        with pytest.raises(starling.Failed, match="running 2 times"):
            _ = agent.mesh
        client.publish("twins.ping")
        pongs = client.events("twins.pong", since="start")
        next(pongs), next(pongs)
    assert sorted(nodes) == ["dev-2", "dev-3"]
