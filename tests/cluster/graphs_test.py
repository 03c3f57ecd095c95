#!/usr/bin/env python3
"""Real nodes are founded on a full network, which is then cut to a line or to two sites.

Every feature must work between the farthest nodes, and no node that has a path may count as dead.
"""

import asyncio
import contextlib
import json
import signal
import sys
import time
import unittest
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
sys.path[:0] = [str(ROOT / "tests/support"), str(ROOT / "python")]

import cut_networks  # noqa: E402 - the path above
import mesh as cluster  # noqa: E402
import sandbox  # noqa: E402
import starling  # noqa: E402
from mesh import PATIENCE, await_true  # noqa: E402

POLICY = {"records": {"strict/": {"strict": True}}}
CUT_NOTICED = 12  # seconds; TCP gives up on a cut connection after 10


async def keys_arrive(near, far, name):
    for writer, reader in (near, far), (far, near):
        key = f"{name}/{writer.agent}"
        await writer.set(key, "x" * 20_000)
        while not await reader.get(key):
            await asyncio.sleep(0.05)
        await writer.set(f"strict/{key}", 7)
        assert (await reader.get(f"strict/{key}", latest=True)).value == 7


async def events_arrive_in_order(near, far, name):
    for number in range(10):
        await near.publish(name, number)
    received = []
    async for event in far.events(name, since="start"):
        received.append(event.data)
        if event.data == 9:
            break
    assert received == list(range(10)), received


async def the_far_bid_wins(near, far, name):
    for worker, cost in (near, 9), (far, 1):
        skill = worker.skill(name, bid=lambda _, cost=cost: starling.Bid(cost=cost))
        skill(lambda _, worker=worker: worker.agent)
        await worker.ready()
    while await near.offer(name, "box") != "far":  # until near has learned of its skill
        await asyncio.sleep(0.1)
    winners = [await near.offer(name, "box", bid_within=10) for _ in range(5)]
    assert winners == ["far"] * 5, winners


async def a_lock_has_one_holder(near, far, name):
    async with near.lease(name, timeout=PATIENCE) as first:
        with contextlib.suppress(starling.NotApplied):
            async with far.lease(name):
                raise AssertionError("both nodes hold the lock")
    async with far.lease(name, timeout=PATIENCE) as second:
        assert second.fence > first.fence


async def both_ballots_count(near, far, name):
    for elector in near, far:
        elector.vote(lambda _: "yes")
        await elector.ready()
    vote = await near.decide(f"{name}?", ["yes", "no"], electors=["near", "far"], within=PATIENCE)
    assert (vote.outcome, len(vote.ballots)) == ("yes", 2), vote


FEATURES = (keys_arrive, events_arrive_in_order, the_far_bid_wins, a_lock_has_one_holder,
            both_ballots_count)


async def use_every_feature(near_node, far_node, name):
    async with (starling.connect("near", node=f"unix:{near_node.socket}") as near,
                starling.connect("far", node=f"unix:{far_node.socket}") as far):
        for feature in FEATURES:
            await asyncio.wait_for(feature(near, far, name), PATIENCE)


def ask(node, *words):
    return cluster.starling(*words, "--node", f"unix:{node.socket}")[1]


def warnings_of(node):
    findings = json.loads(ask(node, "doctor", "--json"))["items"]
    return [each for each in findings if each["check"] == "reachability"
            and each["severity"] != "ok"]


class GraphsTest(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.bridge = cut_networks.bridge()

    def found_and_cut(self, count, links):
        """Returns the nodes, once all of them have their paths."""
        self.network = cut_networks.CutNetwork(self.bridge, count)
        self.mesh = self.enterContext(self.network.mesh())
        first, last = self.mesh.nodes[0], self.mesh.nodes[-1]
        await_true(lambda: all(node.status()["voters_available"] == node.status()["voters"]
                               for node in self.mesh.nodes), "all voters")
        with starling.connect_sync("near", node=f"unix:{first.socket}") as near:
            near.apply_policy(POLICY)
            await_true(lambda: all("strict/" in ask(node, "policy", "show")
                                   for node in self.mesh.nodes), "the policy at every node")
            self.watches = self.mesh.watch()
            self.network.keep(links)
            self.cut_at = time.monotonic()
            near.set("before-the-paths", 1)
        self.await_paths(range(count))
        await_true(lambda: cluster.ask(last.socket, "/v1/state/before-the-paths")[0] == 200,
                   "the write that was made before there was a path")
        return self.mesh.nodes

    def await_paths(self, hosts):
        await_true(lambda: self.network.has_paths(self.mesh, list(hosts)), "working paths")

    def ever_dead(self):
        """The names of the members that any node has declared dead."""
        time.sleep(max(0, self.cut_at + CUT_NOTICED - time.monotonic()))
        self.assertEqual(self.mesh.running(), self.mesh.nodes)
        self.assertFalse(any(watch.ended for watch in self.watches))
        return {node.name for node in self.mesh.nodes for watch in self.watches
                if "dead" in watch.states(node.id)}

    def test_every_feature_works_between_the_ends_of_a_line_of_seven(self):
        nodes = self.found_and_cut(7, cut_networks.line(7))
        asyncio.run(use_every_feature(nodes[0], nodes[6], "line"))
        self.assertIn(f"via {nodes[1].name} (6 hops)", ask(nodes[0], "members"))
        self.assertEqual({each["name"] for each in warnings_of(nodes[0])},
                         {"links_indirect", "single_path"})
        self.assertEqual(self.ever_dead(), set())

    def test_every_feature_works_between_two_sites_with_a_gateway_each(self):
        nodes = self.found_and_cut(6, cut_networks.sites(3, gateways=1))
        asyncio.run(use_every_feature(nodes[2], nodes[5], "sites"))
        named = [each["message"] for each in warnings_of(nodes[2]) if each["name"] == "single_path"]
        self.assertIn(f"the loss of {nodes[0].name} would split the voters", "\n".join(named))
        self.assertEqual(self.ever_dead(), set())

    def test_two_sites_survive_the_loss_of_one_of_two_gateways(self):
        nodes = self.found_and_cut(8, cut_networks.sites(4, gateways=2))
        asyncio.run(use_every_feature(nodes[3], nodes[7], "before"))
        await_true(lambda: all(each["name"] != "single_path" for each in warnings_of(nodes[3])),
                   "a second path between the sites")
        gateway = nodes[3].members()[nodes[7].id]["via"][0]
        stopped = [node.id for node in nodes].index(gateway)
        nodes[stopped].signal(signal.SIGSTOP)
        self.cut_at = time.monotonic()
        self.watches[7].change(gateway, "dead")
        self.await_paths(set(range(8)) - {stopped})
        asyncio.run(use_every_feature(nodes[3], nodes[7], "after"))
        self.assertEqual(self.ever_dead(), {nodes[stopped].name})


if __name__ == "__main__":
    sandbox.enter("--mount", "--net")
    unittest.main(verbosity=2)
