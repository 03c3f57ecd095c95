"""The faults: their schedule, which follows from the seed, and how each one is injected."""

import asyncio
import itertools
import random
from collections import defaultdict
from collections.abc import AsyncIterator, Iterable, Sequence
from contextlib import asynccontextmanager
from dataclasses import dataclass

from cluster import PORT, Cluster, address
from history import NODES

KINDS = {
    "split": "two nodes are partitioned from the other three",
    "isolate": "one node is partitioned from the others",
    "bridge": "two pairs are partitioned, and the fifth node reaches both",
    "ring": "each node reaches only two others",
    "link": "two nodes cannot reach each other",
    "oneway": "packets between one or two nodes and the others pass in one direction only",
    "undialable": "the same, but for new connections, as with a firewall",
    "loss": "every node loses 20% of its packets",
    "kill": "one or two nodes are killed, and restarted",
    "killall": "all nodes are killed, and restarted",
    "stop": "one or two nodes are paused",
}
# The pairs that keep their link with --graph. The first and the last node never do.
GRAPHS = {
    "line": set(itertools.pairwise(NODES)),
    "sites": {(0, 1), (0, 2), (1, 2), (2, 3), (3, 4)},  # n2 and n3 are the gateways
}


@dataclass(frozen=True)
class Fault:
    kind: str
    calm: float  # seconds without a fault before this one
    lasts: float
    order: list[int]  # a permutation of the nodes; the fault strikes the first ones
    count: int  # how many it strikes, if its kind leaves a choice
    inbound: bool  # the direction that a one-way fault blocks

    @property
    def struck(self) -> list[int]:
        """The nodes that have no quorum during the fault."""
        fixed = {"split": 2, "isolate": 1, "killall": len(NODES)}
        fixed |= dict.fromkeys(("bridge", "ring", "link", "loss"), 0)
        return self.order[: fixed.get(self.kind, self.count)]


def schedule(seed: int, duration: float, longest: float, kinds: Sequence[str]) -> list[Fault]:
    """Consecutive faults for `duration` seconds. Each kind comes once before any repeats."""
    rng = random.Random(f"{seed}/faults")
    faults: list[Fault] = []
    unused: list[str] = []
    while duration > (calm := longest * rng.uniform(1 / 6, 1 / 2)) + 1:
        unused = unused or rng.sample(kinds, len(kinds))
        lasts = min(longest * rng.choice((0.1, 0.25, 0.4, 0.7, 0.7, 1)), duration - calm)
        order = rng.sample(NODES, len(NODES))
        faults.append(
            Fault(unused.pop(), calm, lasts, order, rng.randint(1, 2), rng.random() < 0.5)
        )
        duration -= calm + lasts
    return faults


def graph_rules(graph: str, node: int) -> list[str]:
    """The nftables rules for the node's incoming packets."""
    cut = (each for each in NODES if (min(node, each), max(node, each)) not in GRAPHS[graph])
    return [f"ip saddr {address(each)} drop" for each in cut if each != node]


def packet_rules(fault: Fault) -> dict[int, list[str]]:
    """The nftables rules for the incoming packets of each affected node."""
    rules: dict[int, list[str]] = defaultdict(list)
    order, struck = fault.order, fault.struck
    others = order[len(struck) :]

    def drop(senders: Iterable[int], receivers: Iterable[int], match: str = "") -> None:
        for sender, receiver in itertools.product(senders, receivers):
            rules[receiver].append(f"ip saddr {address(sender)} {match} drop")

    partitions = {
        "split": [(struck, others)],
        "isolate": [(struck, others)],
        "bridge": [(order[:2], order[3:])],
        "ring": [([order[i]], [order[(i + 2) % len(NODES)]]) for i in NODES],
        "link": [(order[:1], order[1:2])],
    }
    for left, right in partitions.get(fault.kind, []):
        drop(left, right)
        drop(right, left)
    if fault.kind in ("oneway", "undialable"):
        senders, receivers = (others, struck) if fault.inbound else (struck, others)
        drop(senders, receivers, f"tcp dport {PORT}" if fault.kind == "undialable" else "")
    if fault.kind == "loss":
        return {node: ["numgen random mod 100 < 20 drop"] for node in NODES}
    return rules


@asynccontextmanager
async def injected(cluster: Cluster, fault: Fault) -> AsyncIterator[None]:
    rules = packet_rules(fault)
    killed = fault.struck if fault.kind in ("kill", "killall") else []
    paused = fault.struck if fault.kind == "stop" else []
    await asyncio.gather(*(asyncio.to_thread(cluster.filter, n, rules[n]) for n in rules))
    for node in killed:
        cluster.kill(node)
    for node in paused:
        cluster.pause(node)
    yield
    await asyncio.gather(*(asyncio.to_thread(cluster.filter, n, []) for n in rules))
    for node in killed:
        cluster.restart(node)
    for node in paused:
        cluster.resume(node)
