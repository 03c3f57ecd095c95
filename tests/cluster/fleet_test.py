"""Fleets: discovery, addresses that change, relays, voters that stop, and ephemeral nodes."""

import os
import sys
import time
from itertools import pairwise
from pathlib import Path

sys.path.insert(0, os.path.join(os.path.dirname(__file__), "../support"))
import sandbox
from fleet import FleetCase, Host, main
from mesh import await_true, end, must, run, say, starling

# Runs at a host. It prints what a relay sends before it closes the connection.
KNOCK = """import socket, sys
with socket.create_connection((sys.argv[1], 7848), timeout=20) as door:
    heard = b""
    for part in sys.argv[2:]:
        door.sendall(bytes.fromhex(part))
        heard += door.recv(100)
    print(len(heard + door.recv(100)))
"""


class Fleet(FleetCase):
    def test_nodes_without_a_mesh_never_found_one(self):
        must("cluster", "secret", "--out", self.secret)
        hosts = [self.add("--join-timeout", "2s") for _ in range(10)]
        for host in hosts:
            self.assertNotEqual(host.process.wait(timeout=30), 0)
            self.assertFalse(os.path.exists(os.path.join(host.dir, "mesh.json")))

    def test_a_node_refuses_to_choose_between_two_meshes_of_one_secret(self):
        must("cluster", "secret", "--out", self.secret)
        meshes = []
        for _ in range(2):
            host = Host(self.folder)
            self.hosts.append(host)
            host.finding = ["--peers", f"{host.address}:7847"]
            host.start(self.secret)
            host.finding = ["--lan"]
            host.shows(ready=True)
            meshes.append(host.status()["mesh"][:8])
            host.stop()
        for host in self.hosts:
            host.start(self.secret)
            host.shows(ready=True)
        code, _, err = run(Host(self.folder).words(self.secret))
        self.assertNotEqual(code, 0)
        for mesh in meshes:
            self.assertIn(mesh, err)

    def test_a_fleet_meets_again_after_all_addresses_have_changed(self):
        hosts = self.fleet(3, voters=3)
        for line in (
            "link add docker0 up type bridge",
            "address add 172.17.0.1/16 dev docker0",
            "route add default dev docker0",
        ):
            sandbox.do(*hosts[1].prefix, "ip", *line.split())
        began = time.monotonic()
        hosts[2].renumber("10.77.0.200")
        await_true(hosts[2].locks, "a lock at the new address")
        say(check="new address", seconds=time.monotonic() - began)
        for number, host in enumerate(hosts, 1):
            host.renumber(f"10.78.0.{number}")
        for host in hosts:
            host.shows(addresses=[f"{host.address}:7847"], alive=3)
            await_true(host.locks, "a lock in the new network")

    def test_a_node_joins_while_the_founder_is_off(self):
        founder, member = self.fleet(2, voters=1)
        founder.stop()
        began = time.monotonic()
        newcomer = self.add()
        newcomer.shows(alive=2, mesh=member.status()["mesh"])
        say(check="join", seconds=time.monotonic() - began)

    def test_locks_survive_three_voters_that_stop(self):
        hosts = self.fleet(8, voters=3)  # no node is listed, so five need a rule
        with hosts[0].connect() as mesh:
            mesh.merge_policy({"voters": {"count": 5}})
        hosts[-1].shows(voters=5, voters_available=5)
        voters = [host for host in hosts if host.status()["voter"]]
        for host in voters[:3]:
            self.assertEqual(host.stop(), 0)
        self.assertTrue(voters[3].locks())
        voters[4].shows(voters_available=4, voters_awaited=[voters[2].name])

    def test_an_ephemeral_node_is_gone_after_a_stop_or_a_crash(self):
        founder = self.add()
        founder.shows(ready=True)
        stopping, crashing = self.add("--ephemeral", "1h"), self.add("--ephemeral", "2s")
        for host in (stopping, crashing):
            host.shows(ready=True, alive=3, spares=0)
        self.assertEqual(stopping.stop(), 0)
        self.assertEqual(founder.status()["removed"], 1)
        end(crashing.process)
        founder.shows(removed=2, dead=0)
        must("overview", "--check", "--node", founder.name)
        founder.stop()
        code, _, err = run(founder.words(self.secret, "--ephemeral", "1m"))
        self.assertNotEqual(code, 0)
        self.assertIn("cannot be ephemeral", err)

    def test_two_guests_exchange_tasks_while_a_relay_dies(self):
        founder = self.add()
        relays = [self.add_relay(), self.add_relay()]
        founder.shows(alive=3, voters_available=3)
        guests = [self.add_guest(relays), self.add_guest(relays)]
        for guest in guests:
            guest.shows(ready=True, alive=5, spares=0)
        ended = []
        with guests[0].connect() as one, guests[1].connect() as other:
            one.skill("ping")(lambda number: number + 1)
            other.skill("pong")(lambda number: number + 1)
            for number in range(1000):
                if number == 500:
                    end(relays[0].process)
                caller, skill = (one, "pong") if number % 2 else (other, "ping")
                self.assertEqual(caller.offer(skill, number, within=60), number + 1)
                ended.append(time.monotonic())
        say(check="relay killed", pause=max(b - a for a, b in pairwise(ended)))
        guests[0].shows(addresses=[f"via:{relays[1].address}:7848"], alive=4)
        self.assertIn("node.relays_silent", Path(guests[0].dir + ".log").read_text())
        relays[0].start(self.secret, *relays[0].options)
        guests[0].shows(addresses=[f"via:{each.address}:7848" for each in relays], alive=5)

    def test_a_node_behind_nat_says_that_it_needs_a_relay(self):
        relay = self.add_relay()
        relay.shows(ready=True)
        hidden = Host(self.folder)
        self.hosts.append(hidden)
        hidden.hide([relay])
        hidden.start(self.secret)
        await_true(lambda: "gossip.unreached" in Path(hidden.dir + ".log").read_text())
        self.assertIn("--via", starling("doctor", "--node", hidden.name)[1])
        hidden.stop()
        hidden.start(self.secret, "--via", f"{relay.address}:7848")
        hidden.shows(ready=True, alive=2)
        self.assertTrue(hidden.locks())

    def test_a_relay_serves_only_members(self):
        relay = self.add_relay()
        guest = self.add_guest([relay])
        guest.shows(ready=True, alive=2)

        def knock(*parts):
            return run([*relay.prefix, sys.executable, "-c", KNOCK, relay.address, *parts])[
                1
            ].strip()

        self.assertEqual(knock("a7", guest.status()["id"] + "00" * 72), "64")  # only the challenge
        self.assertEqual(knock("a8" + relay.status()["id"]), "0")  # which is not a guest
        self.assertEqual(knock("47"), "0")
        self.assertTrue(guest.locks())

    def test_wrong_uses_of_relays_are_refused_by_name(self):
        must("cluster", "secret", "--out", self.secret)
        host = Host(self.folder)
        host.finding = ["--peers", f"{host.address}:7847"]
        for options, named in (
            ("--via a:1", "cannot found"),
            ("--via a:1 --relay 0.0.0.0:2", "--relay"),
            ("--via a:1 --advertise b:2", "--advertise"),
            ("--via a:1,b:1,c:1,d:1,e:1", "at most 4"),
            ("--via 0.0.0.0:1", "not a valid address"),
            ("--ephemeral 0s", "from 1s to 12h"),
            ("--via a", "not a valid address"),
            ("--relay 0.0.0.0:0", "fixed port"),
            ("--relay 0.0.0.0:7847", "relay cannot listen"),
        ):
            code, _, err = run(host.words(self.secret, *options.split()))
            self.assertNotEqual(code, 0)
            self.assertIn(named, err)


if __name__ == "__main__":
    main()
