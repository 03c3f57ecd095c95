"""Real nodes whose syncs hang: their probes, a remote client, and their shutdown."""

import json
import signal
import subprocess
import sys
from pathlib import Path

from stalled_disks import disk_variables

from hosts import Host, Network, Process, wait_for
from test_remote_agent import AGENT, PACKAGE, node_of_agent, offer


def start(host: Host, *options: str) -> Process:
    socket = f"--http=unix:{host.home}/node.sock"
    return host.start("starling", "node", socket, *options, env=disk_variables(host.home, "disk"))


def hang(host: Host) -> Path:
    (switch := host.home / "disk.hangs").touch()
    write = host.run("starling", "set", "key", "value", "--timeout=1m", check=False)
    assert "the disk of this node" in write.stderr
    return switch


def get(host: Host, path: str) -> str:
    command = ["curl", "-sw", "%{http_code}", "--unix-socket", f"{host.home}/node.sock"]
    return subprocess.check_output([*command, f"http://node/{path}"], text=True)


def test_a_stalled_node_is_alive_but_not_ready_and_ends_on_sigterm(network: Network) -> None:
    (host,) = network.add("a")
    node = start(host)
    wait_for("the node", lambda: host.status().get("ready"))
    switch = hang(host)
    assert get(host, "healthz") == "ok\n200"
    assert get(host, "readyz") == "disk stalled\n503"
    assert "\nstarling_journal_oldest_batch_seconds " in get(host, "metrics")
    for command in ("watch", "key"), ("run", "--skill=echo", "--", "cat"):
        assert "the disk of this node" in host.run("starling", *command, check=False).stderr
    switch.unlink()
    wait_for("the return", lambda: get(host, "readyz") == "ready\n200")
    hang(host)
    node.send_signal(signal.SIGTERM)
    assert node.wait() == 0
    assert node.output().count("node.disk_stalled") == 2


def test_a_remote_agent_leaves_a_stalled_node(network: Network) -> None:
    *servers, client = network.add(*"abc", "client")
    secret = client.run("starling", "cluster", "secret").stdout
    for host in servers:
        host.write("cluster.secret", secret, mode=0o600)
        start(host, "--secret-file=cluster.secret", "--peers=a,b,c", "--api=0.0.0.0:7900")
    wait_for("the voters", lambda: all(h.status().get("voters_available") == 3 for h in servers))
    allow = ("--agent", "pricing", "--allow", "read,write:price/,work")
    token = json.loads(servers[0].run("starling", "token", "create", *allow, "--json").stdout)
    environment = {"STARLING_URL": token["url"], "PYTHONPATH": str(PACKAGE)}
    client.start(sys.executable, "-Bc", AGENT, env=environment)
    first = wait_for("the agent's node", lambda: node_of_agent(servers[0], servers))
    servers.remove(first)
    hang(first)
    offer(servers[0], 1)
    client.run("starling", "get", "price/1", env=environment)
    wait_for("the report", lambda: servers[0].status()["stalled_members"])
    assert "disk stalled on" in servers[0].run("starling", "status", check=False).stdout


READER = """
import asyncio, os, starling
async def main():
    async with starling.connect("pricing", timeout=30) as mesh:
        while not os.path.exists("stop"):
            await mesh.get("price/1")
            await asyncio.sleep(0.05)
asyncio.run(main())
"""


def test_a_remote_reader_does_not_notice_a_stalled_node(network: Network) -> None:
    *servers, client = network.add(*"abc", "client")
    secret = client.run("starling", "cluster", "secret").stdout
    for host in servers:
        host.write("cluster.secret", secret, mode=0o600)
        start(host, "--secret-file=cluster.secret", "--peers=a,b,c", "--api=0.0.0.0:7900")
    wait_for("the voters", lambda: all(h.status().get("voters_available") == 3 for h in servers))
    allow = ("--agent", "pricing", "--allow", "read")
    token = json.loads(servers[0].run("starling", "token", "create", *allow, "--json").stdout)
    environment = {"STARLING_URL": token["url"], "PYTHONPATH": str(PACKAGE)}
    reader = client.start(sys.executable, "-Bc", READER, env=environment)
    first = wait_for("the reader's node", lambda: node_of_agent(servers[0], servers))
    servers.remove(first)
    hang(first)
    wait_for("the move", lambda: node_of_agent(servers[0], servers))
    client.write("stop", "")
    assert reader.wait() == 0
