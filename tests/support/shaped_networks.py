"""The same writes on a line or over a slow link, for real nodes and for the simulator."""

from __future__ import annotations

import time
from collections.abc import Callable
from typing import Any, NamedTuple

import mesh as cluster
import sandbox
from spending import Client, steadily

PORT = 7847
HOP_US = 10_000
RATE = 8000  # bytes a second
SETTLE_S = 10  # for the nodes to find their paths
ROUND_S = 15
SEEDS = 4


class Network(NamedTuple):
    nodes: int
    puts_per_second: int
    orders: list[str]  # for distance.py
    plan: str


NETWORKS = {
    "line": Network(
        5,
        4,
        [f"cut {a} {b}" for a in range(1, 6) for b in range(a + 2, 6)],
        "[graph] shape=line from=1s",
    ),
    "narrow": Network(
        3, 4, [f"narrow 3 {RATE}"], f"[at 1s] narrow {{3}} | {{1,2}} {RATE}B/s for 1h"
    ),
}


def measure(
    name: str, rounds: int, spreading: Callable[[Any, tuple[float, float]], list[list[int]]]
) -> tuple[list[list[int]], int, list[str]]:
    """Returns the real times of each write, the time of a hop, and the plans that do the same."""
    network = NETWORKS[name]
    distance: Any = sandbox.Distance(network.nodes, HOP_US, mtu=1500)
    takes_us = round(distance.takes_us())
    seconds = rounds * ROUND_S
    addresses = distance.addresses(PORT)
    with cluster.Mesh(network.nodes, addresses=addresses, prefixes=distance.prefixes) as mesh:
        for order in network.orders:
            distance.order(order)
        time.sleep(SETTLE_S)
        clients = [Client(node) for node in mesh.nodes]
        began = time.time() * 1e6
        steadily(
            seconds * network.puts_per_second,
            1 / network.puts_per_second,
            lambda i: clients[i % len(clients)].begin("PUT", f"/v1/state/f/{i}", {"value": i}),
        )
        time.sleep(3)
        groups = spreading(mesh, (began, time.time() * 1e6))
    # The simulated writes begin before the paths are known, so a long run makes those few.
    plans = [
        f"[run] seed={seed} nodes={network.nodes} duration=300s healed_at=300s\n"
        f"[network] latency={takes_us}us spread=0us jitter=0us\n{network.plan}\n"
        f"[load] puts={network.puts_per_second}/s cas=0/s tasks=0/s leases=0/s decisions=0/s "
        "edits=0/s\n"
        for seed in range(1, SEEDS + 1)
    ]
    return groups, takes_us, plans
