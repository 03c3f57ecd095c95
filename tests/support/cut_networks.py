"""Hosts on one bridge, whose firewalls leave only the links of a graph.

Call sandbox.enter("--mount", "--net") first, so that the hosts vanish with the process.
"""

import itertools
import shutil
from typing import Any

import mesh as cluster
import sandbox

PORT = 7847

Links = set[tuple[int, int]]  # of hosts, which count from 0; the lower one comes first


def line(count: int) -> Links:
    return set(itertools.pairwise(range(count)))


def ring(count: int) -> Links:
    return line(count) | {(0, count - 1)}


def sites(size: int, gateways: int) -> Links:
    """Two sites of so many hosts. Only the first hosts of each reach those of the other."""
    return {
        (low, high)
        for low, high in itertools.combinations(range(2 * size), 2)
        if low // size == high // size or (low < gateways and high - size < gateways)
    }


def bridge() -> Any:
    """Call it once. It has room for 254 hosts."""
    if shutil.which("nft") is None:
        sandbox.skip("there is no nft")
    return sandbox.Networks(bridges=1)


class CutNetwork:
    """At first, all hosts reach each other."""

    def __init__(self, bridge: Any, count: int) -> None:
        hosts = [bridge.host() for _ in range(count)]
        self.addresses: list[str] = [address for address, _ in hosts]
        self.prefixes: list[list[str]] = [prefix for _, prefix in hosts]
        self.links: Links = set(itertools.combinations(range(count), 2))

    def mesh(self, log_level: str = "debug") -> cluster.Mesh:
        addresses = [f"{each}:{PORT}" for each in self.addresses]
        mesh = cluster.Mesh(len(addresses), addresses=addresses, prefixes=self.prefixes)
        for node in mesh.nodes:
            node.log_level = log_level
        return mesh

    def keep(self, links: Links) -> None:
        """Packets between all other pairs vanish from now on, without a reset or an error."""
        gone, self.links = self.links - links, self.links & links
        for host in sorted({each for link in gone for each in link}):
            peers = [low + high - host for low, high in gone if host in (low, high)]
            rule = f"ip saddr {{ {', '.join(self.addresses[each] for each in peers)} }} drop"
            chain = f"chain input {{ type filter hook input priority 0; {rule}; }}"
            sandbox.do(*self.prefixes[host], "nft", f"table ip graph {{ {chain}; }}")

    def has_paths(self, mesh: cluster.Mesh, hosts: list[int]) -> bool:
        """Whether these hosts' nodes have paths to each other, and use only links that work."""
        numbers = {node.id: number for number, node in enumerate(mesh.nodes)}
        for source in hosts:
            members = mesh.nodes[source].members()
            for target in set(hosts) - {source}:
                via = [numbers[each] for each in members[mesh.nodes[target].id]["via"]]
                hops = {(min(hop), max(hop)) for hop in itertools.pairwise([source, *via, target])}
                if not (hops <= self.links and set(via) <= set(hosts)):
                    return False
        return True
