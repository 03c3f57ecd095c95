"""A remote client with several nodes does not notice that they restart one after another."""

from __future__ import annotations

import asyncio
import itertools
import json
import signal
import socket
from collections.abc import Awaitable, Callable, Iterator
from contextlib import aclosing
from typing import Any

import pytest
from test_remote import Cluster

import starling


@pytest.fixture
def cluster(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Cluster]:
    made = Cluster(tmp_path_factory.mktemp("roll"))
    try:
        made.found()
        strict = {"strict": True}
        policy = {"records": {"customer": strict, "orders": strict}}
        (made.folder / "policy").write_text(json.dumps(policy))
        made.must("apply", "policy", "--node=./0.sock")
        yield made
    finally:
        for n in made.processes:
            made.kill(n)


def restart(cluster: Cluster, n: int) -> None:
    cluster.processes[n].terminate()
    cluster.processes[n].wait()
    cluster.start(n)
    cluster.await_peers(f"./{n}.sock")


def node_of(cluster: Cluster, mesh: starling.Mesh) -> int:
    return cluster.addresses.index(mesh._node.address)


def lease_at(cluster: Cluster, name: str, n: int) -> Any:
    return json.loads(cluster.must("lease", "show", name, "--node", f"./{n}.sock", "--json"))


async def until(holds: Callable[[], object]) -> None:
    while not await asyncio.to_thread(holds):
        await asyncio.sleep(0.05)


async def await_lease_at(cluster: Cluster, name: str, n: int) -> None:
    status = await asyncio.to_thread(cluster.must, "status", "--node", f"./{n}.sock", "--json")
    await until(lambda: lease_at(cluster, name, n)["node"] == json.loads(status)["id"])


async def repeat(call: Callable[[str], Awaitable[object]], stop: asyncio.Event) -> int:
    """Makes calls with new ids, and returns their number."""
    for count in itertools.count(1):
        await call(f"call-{count}")
        if stop.is_set():
            break
    return count


async def test_a_rolling_restart_under_load_loses_no_lock_and_no_call(cluster: Cluster) -> None:
    url, stop = cluster.text(0, 1, 2), asyncio.Event()
    holder = cluster.spawn("lease", "run", "shell", "--", "sleep", "600", url=url)
    try:
        async with starling.connect(url=url, timeout=20) as mesh, asyncio.TaskGroup() as group:

            async def short_act(id: str) -> None:
                async with mesh.act("orders", id) as act:
                    assert not act.unfinished
                    act.set(count=(act.record or {}).get("count", 0) + 1)

            async def command(id: str) -> None:
                await asyncio.to_thread(cluster.must, "add", "typed", "1", "--id", id, url=url)

            calls: list[Callable[[str], Awaitable[object]]] = [
                lambda id: mesh.publish("tick", id, id=id),
                lambda id: mesh.add("visits", 1, id=id),
                lambda id: mesh.send("reviewer", id, id=id),
                short_act,
                command,
            ]
            await until(lambda: lease_at(cluster, "shell", 1)["held"])
            shell_fence = lease_at(cluster, "shell", 1)["fence"]
            async with (
                mesh.lease("leader") as lease,
                mesh.act("customer", "call") as act,
                mesh.claim(["port/8080"]) as claim,
            ):
                locks = lease, act._lease, claim._lease
                loads = [group.create_task(repeat(call, stop)) for call in calls]
                for _ in range(3):
                    await asyncio.to_thread(restart, cluster, node_of(cluster, mesh))
                    # A lock expires if each node that it moves to stops before it has renewed it.
                    await until(lambda: not any(each._is_cut_off for each in locks))
                stop.set()
                published, added, sent, acted, typed = await asyncio.gather(*loads)
                assert mesh._node.moves == 3
                await await_lease_at(cluster, "leader", node_of(cluster, mesh))
                assert lease_at(cluster, "leader", 0)["fence"] == lease.fence
                assert "port/8080" in cluster.must("claim", "ls", url=url)
                act.set(called=True)
            assert not lease_at(cluster, "leader", 0)["held"]
            assert holder.poll() is None
            assert lease_at(cluster, "shell", 0)["fence"] == shell_fence

            assert (await mesh.get("customer", latest=True)).value == {"called": True}
            assert (await mesh.get("orders", latest=True)).value == {"count": acted}
            assert (await mesh.get("visits")).value == added
            await until(lambda: cluster.must("get", "typed", url=url).split()[-1] == str(typed))
            mail = cluster.must("mail", "ls", "--as=reviewer", "--node=./0.sock", "-o", "jsonl")
            assert len(mail.splitlines()) == sent
            await mesh.publish("tick", "end")
            seen = []
            async with aclosing(mesh.events("tick", since="start")) as ticks:
                while (data := (await anext(ticks)).data) != "end":
                    seen.append(data)
            assert sorted(seen) == sorted(f"call-{n + 1}" for n in range(published))
    finally:
        holder.terminate()
        holder.communicate()


def test_a_stopping_node_disconnects_its_remote_clients_before_it_leaves(cluster: Cluster) -> None:
    """The other nodes are paused, so the first one waits for them when it leaves."""
    host, port = cluster.addresses[0].split(":")
    with socket.create_connection((host, int(port)), timeout=60) as client:
        cluster.must("status", url=cluster.text(0))  # the node has accepted the connection by now
        for n in 1, 2:
            cluster.processes[n].send_signal(signal.SIGSTOP)
        cluster.processes[0].send_signal(signal.SIGINT)
        assert client.recv(1) == b""
        assert (cluster.folder / "0.sock").exists()


async def test_a_node_that_the_client_has_left_does_not_end_its_locks(cluster: Cluster) -> None:
    """The first node runs on, and sees only that its connections are gone."""
    async with (
        starling.connect(url=cluster.text(0, 1), timeout=20) as mesh,
        mesh.lease("leader"),
        mesh.act("customer", "call") as act,
        mesh.claim(["port/8080"]) as claim,
    ):
        for n in 1, 0:
            mesh._node._last.end()  # type: ignore[attr-defined]
            for name in "leader", "act/customer", f"claim/{claim.id}":
                await await_lease_at(cluster, name, n)
            await asyncio.sleep(2)  # the previous node tries its next renewal
        assert "port/8080" in cluster.must("claim", "ls", "--node", "./2.sock")
        act.set(called=True)


async def test_a_client_resumes_its_locks_at_the_same_node(cluster: Cluster) -> None:
    async with (
        starling.connect(url=cluster.text(0), timeout=20) as mesh,
        mesh.act("customer", "call") as act,
        mesh.claim(["port/8080"]) as claim,
    ):
        session = mesh._node._last  # type: ignore[attr-defined]
        session.endpoints = []
        session.end()
        for lock in act._lease, claim._lease:
            expiry = lock._until
            while lock._until < expiry + 2:
                await asyncio.sleep(0.05)
        assert mesh._node.moves == 0
        act.set(called=True)


async def test_a_write_in_flight_at_a_crash_goes_only_to_its_own_node(cluster: Cluster) -> None:
    """The node may have stored it without sending it, so another one would count it again."""
    async with starling.connect(url=cluster.text(0, 1), timeout=20) as mesh:
        await mesh.add("visits", 1, copies=3)
        cluster.processes[0].send_signal(signal.SIGSTOP)
        adding = asyncio.create_task(mesh.add("visits", 1, id="once"))
        await asyncio.sleep(0.1)
        cluster.kill(0)
        await mesh.publish("tick", 1, id="moves")
        assert not adding.done()
        assert (await mesh.get("visits")).value == 1
        cluster.start(0)
        await adding
        await until(lambda: cluster.must("get", "visits", "--node=./1.sock").split()[-1] == "2")


def test_only_its_agent_renews_a_lease_at_another_node(cluster: Cluster) -> None:
    cluster.must("lease", "acquire", "x", url=cluster.text(0))
    fence = lease_at(cluster, "x", 0)["fence"]
    token = json.loads(
        cluster.must("token", "create", "--agent=eve", "--allow=write", "--node=./1.sock", "--json")
    )["token"]
    renewal = "lease", "renew", "x", str(fence)
    assert "another agent" in cluster.run(*renewal, url=cluster.text(1, token=token)).stderr
    assert cluster.run(*renewal, "--node=./1.sock").returncode != 0
    cluster.must(*renewal, url=cluster.text(1))
    cluster.must("lease", "release", "x", str(fence), url=cluster.text(2))
    assert not lease_at(cluster, "x", 0)["held"]
