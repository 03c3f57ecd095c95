"""Machines with one node each, as network namespaces of a test's own, so no multicast leaves it."""

import json
import os
import shutil
import signal
import sys
import tempfile
import unittest
from pathlib import Path

import sandbox
from mesh import await_true, end, must, program, starling, start

sys.path.insert(0, str(Path(__file__).resolve().parents[2] / "python"))
from starling import connect_sync

NETWORKS = None


def main():
    global NETWORKS
    if shutil.which("nft") is None:
        sandbox.skip("there is no nft")
    sandbox.enter("--mount", "--net")
    NETWORKS = sandbox.Networks(bridges=3)
    unittest.main(verbosity=2)


class Host:
    """A machine with one node, which the test reaches through its Unix socket."""

    def __init__(self, folder):
        self.address, self.prefix = NETWORKS.host()
        self.number = NETWORKS.count
        self.name = f"host{self.number}"
        self.outside = self.prefix  # where the machine, or its router, meets the fleet's network
        self.finding = ["--lan"]
        self.options = ()
        self.dir = os.path.join(folder, self.name)
        self.process = None

    def words(self, secret, *more):
        node = [program(), "node", "--secret-file", secret, *self.finding, "--dir", self.dir]
        return [*self.prefix, *node, "--name", self.name, *more]

    def start(self, secret, *more):
        self.options = more
        with open(self.dir + ".log", "a", encoding="utf-8") as log:
            self.process = start(self.words(secret, *more), stdout=log, stderr=log)

    def stop(self):
        self.process.send_signal(signal.SIGTERM)
        return self.process.wait(timeout=30)

    def status(self):
        code, out, _ = starling("status", "--json", "--node", self.name)
        return json.loads(out) if code == 0 else {}

    def shows(self, **wanted):
        def matches():
            status = self.status()
            return all(status.get(field) == value for field, value in wanted.items())

        await_true(matches, f"{self.name} to show {wanted}")

    def locks(self):
        return starling("lease", "run", "door", "--node", self.name, "--", "true")[0] == 0

    def connect(self, **options):
        return connect_sync(self.name, node=self.name, **options)

    def filter(self, hook, rule):
        chain = f"chain c {{ type {hook}; {rule}; }}"
        sandbox.permitted(
            *self.outside, "nft", f"table ip {hook.split()[0]}_of_test {{ {chain}; }}"
        )

    def lose(self, percent):
        rule = f'iifname "eth0" numgen random mod 100 < {percent} drop'
        self.filter("filter hook prerouting priority -300", rule)

    def hide(self, peers):
        """Puts the machine behind a router that translates addresses, and forwards no port."""
        inside, self.prefix = sandbox.new_host(self.name + "-home")
        router = [*self.outside, "ip"]
        sandbox.do(
            *router,
            "link",
            "add",
            "lan",
            "type",
            "veth",
            "peer",
            "name",
            "eth0",
            "netns",
            self.name + "-home",
        )
        for words, device, last in ((router, "lan", 1), (inside, "eth0", 2)):
            sandbox.do(*words, "address", "add", f"192.168.1.{last}/24", "dev", device)
            sandbox.do(*words, "link", "set", device, "up")
        sandbox.do(*inside, "route", "add", "default", "via", "192.168.1.1")
        sandbox.permitted(*self.outside, "sh", "-c", "echo 1 > /proc/sys/net/ipv4/ip_forward")
        self.filter("nat hook postrouting priority 100", 'oifname "eth0" masquerade')
        self.finding = ["--peers", ",".join(f"{peer.address}:7847" for peer in peers)]

    def renumber(self, address):
        sandbox.do(*self.outside, "ip", "address", "del", f"{self.address}/24", "dev", "eth0")
        sandbox.do(*self.outside, "ip", "address", "add", f"{address}/24", "dev", "eth0")
        self.address = address


class FleetCase(unittest.TestCase):
    def setUp(self):
        self.folder = self.enterContext(tempfile.TemporaryDirectory(prefix="starling-fleet-"))
        os.environ["XDG_RUNTIME_DIR"] = self.folder
        self.secret = os.path.join(self.folder, "secret")
        self.hosts = []
        self.addCleanup(lambda: [end(each.process) for each in self.hosts if each.process])

    def add(self, *more):
        host = Host(self.folder)
        self.hosts.append(host)
        if not os.path.exists(self.secret):
            must("cluster", "secret", "--out", self.secret, "--found", host.dir)
        host.start(self.secret, *more)
        return host

    def add_guest(self, relays, *more):
        host = Host(self.folder)
        self.hosts.append(host)
        host.hide(relays)
        via = ",".join(f"{relay.address}:7848" for relay in relays)
        host.start(self.secret, "--via", via, *more)
        return host

    def add_relay(self):
        return self.add("--relay", "0.0.0.0:7848")

    def fleet(self, count, voters):
        hosts = [self.add() for _ in range(count)]
        hosts[-1].shows(alive=count, voters=voters, voters_available=voters)
        return hosts
