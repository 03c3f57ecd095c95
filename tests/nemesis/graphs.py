"""The graphs of --graph. The mesh is founded on a full network, which is then cut under load."""

import asyncio
import itertools

import starling

from clients import Run
from cluster import Cluster, address
from history import NODES

# The pairs that keep their link. The first and the last node never do.
GRAPHS = {
    "line": set(itertools.pairwise(NODES)),
    "sites": {(0, 1), (0, 2), (1, 2), (2, 3), (3, 4)},  # n2 and n3 are the gateways
}
CALM = 20  # seconds before the first fault; TCP gives up on a cut connection after 10


def packet_rules(graph: str, node: int) -> list[str]:
    """The nftables rules for the node's incoming packets."""
    cut = (each for each in NODES if (min(node, each), max(node, each)) not in GRAPHS[graph])
    return [f"ip saddr {address(each)} drop" for each in cut if each != node]


async def note_deaths(cluster: Cluster, run: Run, node: int) -> None:
    async with starling.connect("observer", node=f"unix:{cluster.socket(node)}") as mesh:
        async for member in mesh.watch_members():
            if member.state == "dead":
                run.history.incidents.append(f"n{node} declared {member.name} dead, despite a path")


async def cut(cluster: Cluster, run: Run, graph: str) -> None:
    """Cuts the network for the rest of the run. The cut alone must cause no death."""
    async with asyncio.TaskGroup() as group:
        observers = [group.create_task(note_deaths(cluster, run, node)) for node in NODES]
        await asyncio.sleep(1)
        print(f"cut to the graph {graph}", flush=True)
        cluster.lasting_rules = {node: packet_rules(graph, node) for node in NODES}
        await asyncio.gather(*(asyncio.to_thread(cluster.filter, node, []) for node in NODES))
        await asyncio.sleep(CALM)
        for each in observers:
            each.cancel()
    async with starling.connect("observer", node=f"unix:{cluster.socket(0)}") as mesh:
        if not any(each.via for each in await mesh.members() if each.name == f"n{NODES[-1]}"):
            run.history.incidents.append(f"n0 has no path to n{NODES[-1]} through other nodes")
