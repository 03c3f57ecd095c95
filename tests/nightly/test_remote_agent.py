"""A Python agent on a host without a node, connected over TLS with a token."""

import json
import sys
from pathlib import Path

from hosts import Host, Network, wait_for

PACKAGE = Path(__file__).resolve().parents[2] / "python"
AGENT = """
import asyncio, starling

async def main():
    async with starling.connect() as mesh:
        @mesh.skill("double")
        async def double(task):
            await mesh.set(f"price/{task.data}", task.data * 2, copies=2)
            return task.data * 2

        await mesh.ready()
        print("serving", flush=True)
        await asyncio.Event().wait()

asyncio.run(main())
"""


def offer(host: Host, number: int) -> None:
    command = ["starling", "task", "offer", "double", str(number), "--wait", "--timeout=60s"]
    assert host.run(*command).stdout == f"{2 * number}\n"
    read = ["starling", "get", f"price/{number}", "--json"]
    record = json.loads(wait_for("the key", lambda: host.run(*read, check=False).stdout))
    assert record["items"][0]["agent"] == "pricing"


def node_of_agent(asked: Host, servers: list[Host]) -> Host | None:
    agents = json.loads(asked.run("starling", "agents", "--json").stdout)["items"]
    nodes = {each["node"] for each in agents if each["agent"] == "pricing"}
    return next((host for host in servers if host.status().get("id") in nodes), None)


def test_an_agent_goes_on_when_its_node_is_killed_and_when_its_host_is_lost(
    network: Network,
) -> None:
    *servers, client = network.add(*"abcde", "client")
    secret = client.run("starling", "cluster", "secret").stdout
    nodes = {}
    for host in servers:
        host.write("cluster.secret", secret, mode=0o600)
        options = "--secret-file cluster.secret --peers a,b,c,d,e --api 0.0.0.0:7900"
        nodes[host] = host.start("starling", "node", *options.split())
    wait_for("five voters", lambda: all(h.status().get("voters_available") == 5 for h in servers))
    allow = ("--agent", "pricing", "--allow", "read,write:price/,work")
    token = json.loads(servers[0].run("starling", "token", "create", *allow, "--json").stdout)
    environment = {"STARLING_URL": token["url"], "PYTHONPATH": str(PACKAGE)}
    agent = client.start(sys.executable, "-Bc", AGENT, env=environment)
    wait_for("the agent", lambda: "serving" in agent.output() or agent.poll() is not None)
    assert agent.poll() is None, agent.output()
    offer(servers[0], 1)

    first = wait_for("the agent's node", lambda: node_of_agent(servers[0], servers))
    servers.remove(first)
    nodes[first].kill()
    offer(servers[0], 2)

    # A host that loses its network closes no connection, so the agent has to notice the silence.
    second = wait_for("the agent's next node", lambda: node_of_agent(servers[0], servers))
    servers.remove(second)
    second.run("ip", "link", "set", "eth0", "down")
    offer(servers[0], 3)
    assert agent.poll() is None, agent.output()
