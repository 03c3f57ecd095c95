"""The graphs of --graph. The mesh is founded on a full network, which is then cut under load."""

import asyncio

import starling

from clients import Run
from cluster import Cluster
from faults import graph_rules
from history import NODES

CALM = 20  # seconds before the first fault; TCP gives up on a cut connection after 10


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
        cluster.lasting_rules = {node: graph_rules(graph, node) for node in NODES}
        await asyncio.gather(*(asyncio.to_thread(cluster.filter, node, []) for node in NODES))
        await asyncio.sleep(CALM)
        for each in observers:
            each.cancel()
    async with starling.connect("observer", node=f"unix:{cluster.socket(0)}") as mesh:
        if not any(each.via for each in await mesh.members() if each.name == f"n{NODES[-1]}"):
            run.history.incidents.append(f"n0 has no path to n{NODES[-1]} through other nodes")
