"""Features on real nodes."""

from __future__ import annotations

import asyncio
import json
import subprocess
from collections.abc import AsyncIterator, Callable
from contextlib import AsyncExitStack, asynccontextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import pytest

import starling
from starling.testing import PrivateMesh

LONG = 30.0  # seconds to wait for a server that is certainly there


@asynccontextmanager
async def agents(dev: PrivateMesh, count: int) -> AsyncIterator[list[starling.Mesh]]:
    async with AsyncExitStack() as stack:
        clients = (dev.connect(f"agent-{i}", node=1 + i % 3) for i in range(count))
        yield [await stack.enter_async_context(each) for each in clients]


async def until(condition: Callable[[], object]) -> None:
    while not condition():
        await asyncio.sleep(0.01)


def get(mesh: starling.Mesh, name: str, subject: str = "acme", **options: Any) -> Any:
    return asyncio.ensure_future(mesh.get_feature(name, subject, **{"timeout": LONG, **options}))


async def test_fifty_agents_and_two_servers_compute_once(dev: PrivateMesh) -> None:
    runs: list[str] = []

    async def clv(customer: str) -> int:
        runs.append(customer)
        await asyncio.sleep(0.05)
        return len(runs)

    async with agents(dev, 50) as meshes:
        for server in meshes[:2]:
            server.feature("once", version=3)(clv)
            await server.ready()
        for mesh in meshes[:3]:  # until every node knows both servers
            while not [x for x in await mesh.features() if x.name == "once" and len(x.nodes) == 2]:
                await asyncio.sleep(0.01)
        subject = "https://example.com//ü?a=1"
        values = await asyncio.gather(*(get(each, "once", subject, max_age=60) for each in meshes))
        assert runs == [subject]
        assert {(each.value, each.version, each.estimated) for each in values} == {(1, 3, False)}
        assert (await get(meshes[2], "once", subject, max_age=0)).value == 2


async def test_a_failure_reaches_all_who_wait_and_is_not_stored(dev: PrivateMesh) -> None:
    outcomes: list[Any] = [KeyError("no orders"), {1, object()}, "x" * 62_000, None]
    release = asyncio.Event()

    async def flaky(customer: str) -> Any:
        await release.wait()
        if isinstance(outcomes[0], Exception):
            raise outcomes[0]
        return outcomes[0]

    async with agents(dev, 3) as meshes:
        meshes[0].feature("flaky")(flaky)
        waits = [get(each, "flaky") for each in meshes]
        await asyncio.sleep(0.1)
        release.set()
        for error in await asyncio.gather(*waits, return_exceptions=True):
            assert isinstance(error, starling.FeatureFailed)
            assert "KeyError: 'no orders'" in error.message
        for _ in range(2):
            del outcomes[0]
            with pytest.raises(starling.FeatureFailed, match="the value cannot be stored"):
                await get(meshes[1], "flaky")
        del outcomes[0]
        assert (await get(meshes[1], "flaky")).value is None


async def test_timeout_does_not_bound_a_computation_but_run_limit_does(dev: PrivateMesh) -> None:
    async with agents(dev, 1) as (mesh,):

        @mesh.feature("slow", slots=1, run_limit=2.5)
        async def slow(seconds: str) -> str:
            await asyncio.sleep(float(seconds))
            return seconds

        await mesh.ready()
        with pytest.raises(starling.FeatureFailed, match="time limit of 2500 ms"):
            await get(mesh, "slow", "600")
        assert (await get(mesh, "slow", "0.01", timeout=0)).value == "0.01"


async def test_computations_lend_their_slot_and_cycles_are_refused(dev: PrivateMesh) -> None:
    async with agents(dev, 2) as (ann, bob):

        @ann.feature("sum", slots=1)
        async def total(number: str) -> int:
            rest = number != "0" and (await get(ann, "sum", str(int(number) - 1))).value
            return int(number) + rest

        ann.feature("hen")(lambda subject: get_in(ann, "egg"))
        bob.feature("egg")(lambda subject: get_in(bob, "hen"))

        async def get_in(mesh: starling.Mesh, name: str) -> Any:
            return (await get(mesh, name)).value

        assert (await get(bob, "sum", "4")).value == 10
        for error in await asyncio.gather(get(ann, "hen"), get(bob, "egg"), return_exceptions=True):
            assert isinstance(error, starling.FeatureFailed)
            assert "depends on itself" in error.message


async def test_removing_a_value_restarts_its_running_computation(dev: PrivateMesh) -> None:
    inputs, began = ["old"], asyncio.Event()
    async with agents(dev, 2) as (ann, bob):

        @ann.feature("restarted", slots=1)
        async def restarted(subject: str) -> str:
            seen = inputs[-1]
            began.set()
            await asyncio.sleep(LONG if seen == "old" else 0)
            return seen

        waiting = get(bob, "restarted")
        await began.wait()
        inputs.append("new")
        await bob.remove_feature_value("restarted", "acme")
        assert (await waiting).value == "new"


async def test_a_version_has_one_definition_and_never_goes_back(dev: PrivateMesh) -> None:
    async with agents(dev, 2) as (ann, bob):
        ann.feature("score")(lambda subject: "first")
        await ann.ready()
        bob.feature("score")(lambda subject: "second")
        with pytest.raises(starling.FeatureTaken, match="agent-0 registered"):
            await bob.ready()
        assert (await get(bob, "score")).value == "first"
        bob.feature("score", version=2, fingerprint="v2")(lambda subject: "second")
        await bob.ready()
        assert (await get(bob, "score")).value == "second"
        await ann.ready()  # an outdated server stops without failing its agent
        ann.feature("score")(lambda subject: "another")
        with pytest.raises(starling.FeatureOutdated):
            await ann.ready()
        ann.feature("score", version=2, fingerprint="v2")(lambda subject: "same by decree")
        await ann.ready()


async def test_values_and_definitions_are_listed_and_removed(dev: PrivateMesh) -> None:
    async with agents(dev, 1) as (mesh,):
        upper = mesh.feature("a/b", version=5)(lambda subject: subject.upper() * 1000)
        subjects = [f"s{i:02}" for i in range(70)]
        await asyncio.gather(*(get(mesh, "a/b", each) for each in subjects))
        assert [each.subject for each in await mesh.feature_values("a/b")] == subjects
        (info,) = (each for each in await mesh.features() if each.name == "a/b")
        assert (info.version, info.agent, info.values) == (5, "agent-0", 70)
        assert not [each for each in await mesh.ls("") if "feature" in each.key]
        with pytest.raises(starling.Error):
            await mesh.set("starling/feature/a/b", 1)

        await mesh.remove_handler(upper)
        with pytest.raises(starling.FeatureUnserved) as unserved:
            await get(mesh, "a/b", "s01", max_age=0, timeout=0)
        assert unserved.value.value.startswith("S01")
        assert unserved.value.age is not None
        assert (await get(mesh, "a/b", "s01", max_age=0, timeout=0, or_stale=True)).stale
        assert await mesh.remove_feature_value("a/b", "s01")
        assert not await mesh.remove_feature_value("a/b", "s01")
        with pytest.raises(starling.FeatureUnserved) as unserved:
            await get(mesh, "a/b", "s01", timeout=0, or_stale=True)
        assert unserved.value.age is None

        assert await mesh.remove_feature("a/b")
        with pytest.raises(starling.FeatureMissing):
            await mesh.feature_values("a/b")
        mesh.feature("a/b", version=1)(lambda subject: "anew")
        assert (await get(mesh, "a/b", "s02")).value == "anew"


async def test_many_large_values_at_once_do_not_overflow_the_links(dev: PrivateMesh) -> None:
    async with agents(dev, 2) as (server, client):
        server.feature("large", slots=64)(lambda subject: subject.ljust(60_000))
        subjects = [str(i) for i in range(64)]
        values = await asyncio.gather(*(get(client, "large", each) for each in subjects))
        assert [each.value.rstrip() for each in values] == subjects
        assert await client.remove_feature("large")


async def test_bad_input_is_refused_by_name(dev: PrivateMesh) -> None:
    async with agents(dev, 1) as (mesh,):
        for options in ({"version": 0}, {"version": True}, {"slots": 0}, {"fingerprint": ""}):
            with pytest.raises(starling.FeatureMalformed):
                mesh.feature("bad", **options)
        with pytest.raises(TypeError, match="one argument"):
            mesh.feature("bad")(lambda: 1)
        for name, subject in (("/bad", "a"), ("bad", ""), ("bad", "x" * 1025)):
            with pytest.raises(starling.FeatureMalformed):
                await get(mesh, name, subject)
        with pytest.raises(starling.FeatureMalformed, match="max_age=-1"):
            await get(mesh, "bad", max_age=-1)
        with pytest.raises(TypeError, match="subject must be a string"):
            await get(mesh, "bad", 42)  # type: ignore[arg-type]


async def test_a_server_that_joins_does_not_repeat_a_running_computation(dev: PrivateMesh) -> None:
    runs: list[str] = []
    release = asyncio.Event()

    async def slow(subject: str) -> str:
        runs.append(subject)
        await release.wait()
        return subject

    subjects = [str(i) for i in range(12)]
    async with agents(dev, 3) as (first, second, late):
        first.feature("joined")(slow)
        waits = [get(first, "joined", each) for each in subjects]
        await until(lambda: len(runs) == len(subjects))
        second.feature("joined")(slow)
        await second.ready()
        await asyncio.sleep(0.2)
        waits += [get(late, "joined", each) for each in subjects]
        await asyncio.sleep(0.1)
        release.set()
        await asyncio.gather(*waits)
        assert sorted(runs) == sorted(subjects)


async def test_another_server_takes_over_from_a_killed_node_and_ages_survive() -> None:
    computing: list[int] = []
    release = asyncio.Event()

    def server_at(node: int) -> Callable[[str], Any]:
        async def compute(subject: str) -> int:
            computing.append(node)
            await release.wait()
            return node

        return compute

    with PrivateMesh() as dev:
        async with agents(dev, 3) as meshes:
            for node in (1, 2):
                meshes[node - 1].feature("kept")(server_at(node))
                await meshes[node - 1].ready()
            wait = get(meshes[2], "kept")
            await until(lambda: computing)
            killed = computing[0]
            await asyncio.to_thread(dev.kill, killed)
            await until(lambda: len(computing) > 1)
            release.set()
            first = await wait
            assert first.value == 3 - killed
            await asyncio.to_thread(dev.restart, killed)
            while (again := await get(meshes[killed - 1], "kept")).estimated:
                await asyncio.sleep(0.05)  # until the node has reached a neighbour
            assert again.value == first.value


@dataclass
class Score:
    points: int


def test_an_agent_and_the_blocking_client_with_a_typed_value(dev: PrivateMesh) -> None:
    agent = starling.Agent("risk")

    @agent.feature("typed")
    def typed(subject: str) -> Score:
        return Score(agent.sync_mesh.get_feature("length", subject, timeout=LONG).value)

    with dev.start(agent), dev.connect_sync(node=2) as mesh:
        mesh.feature("length")(len)
        found = mesh.get_feature("typed", "acme", timeout=LONG, type=Score)
        assert (found.value, found.by) == (Score(4), "risk")


def test_a_shell_program_serves_and_commands_read(dev: PrivateMesh, tmp_path: Path) -> None:
    script = tmp_path / "shout.sh"
    script.write_text('read -r s; [ "$s" != bad ] || { echo no data >&2; exit 3; }; echo "$s!"\n')
    serve = ["feature", "serve", "shout", "--version", "2", "--as", "sh", "--", "sh", str(script)]
    with subprocess.Popen([dev.program, *serve], env=dev.environment) as server:
        try:
            assert dev.run("feature", "get", "shout", "a b", "--wait", "30s").stdout == "a b!\n"
            failed = dev.run("feature", "get", "shout", "bad")
            assert (failed.returncode, "exit code 3: no data" in failed.stderr) == (1, True)
            script.write_text("echo other\n")
            taken = dev.run(*serve)
            assert (taken.returncode, "another definition" in taken.stderr) == (5, True)
        finally:
            server.terminate()
    old = ("feature", "get", "shout", "a b", "--max-age", "0ms", "--wait", "0ms")
    assert dev.run(*old).returncode == 7
    stale = json.loads(dev.run(*old, "--or-stale", "--json").stdout)
    assert (stale["value"], stale["version"], stale["by"], stale["stale"]) == (
        "a b!",
        2,
        "sh",
        True,
    )
    assert "shout" in dev.run("feature", "ls", "-o", "name").stdout.split()
    assert dev.run("feature", "rm", "shout", "").returncode == 2
    assert "a b!" in dev.run("feature", "ls", "shout").stdout
    assert dev.run("feature", "rm", "shout").stdout == "removed\n"
    assert dev.run("feature", "ls", "shout").returncode == 1
