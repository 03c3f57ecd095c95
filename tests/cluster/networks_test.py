"""Networks as they are: slow name servers, names with several addresses, IPv6, peers that vanish.

Every host is a network namespace of this test's own, and so are its name servers.
"""
import contextlib
import os
import socket
import struct
import sys
import tempfile
import threading
import unittest

sys.path.insert(0, os.path.join(os.path.dirname(__file__), "../support"))
import sandbox
from mesh import Mesh, await_true, run, say, starling

PORT = 7847
SILENT, ANSWERING = "10.77.0.253", "10.77.0.254"     # name servers on the bridge of all hosts
NETWORKS = None
NAMES = None


class NameServer:
    """Answers for the names that it was told, and a second one that never says a word."""

    def __init__(self):
        self.addresses = {}          # name: its addresses, IPv4 and IPv6; None: no answer at all
        for address in (SILENT, ANSWERING):
            sandbox.permitted("ip", "address", "add", f"{address}/24", "dev", "br0")
        self.silent, self.answering = self._socket(SILENT), self._socket(ANSWERING)
        threading.Thread(target=self._serve, daemon=True).start()

    @staticmethod
    def _socket(address):
        opened = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
        opened.bind((address, 53))
        return opened

    def _serve(self):
        while True:
            question, client = self.answering.recvfrom(512)
            with contextlib.suppress(OSError, IndexError, struct.error):
                self.answering.sendto(self._answer(question), client)

    def _answer(self, question):
        """RFC 1035, section 4: one question, its records by the pointer to its name."""
        labels, at = [], 12
        while question[at]:
            labels.append(question[at + 1:at + 1 + question[at]].decode())
            at += 1 + question[at]
        wanted = struct.unpack("!H", question[at + 1:at + 3])[0]
        records = []
        addresses = self.addresses.get(".".join(labels), [])
        if addresses is None:
            raise IndexError("somebody waits for long")
        for address in addresses:
            family, kind = (socket.AF_INET6, 28) if ":" in address else (socket.AF_INET, 1)
            if kind == wanted:
                data = socket.inet_pton(family, address)
                records.append(struct.pack("!HHHIH", 0xC00C, kind, 1, 1, len(data)) + data)
        head = question[:2] + struct.pack("!HHHHH", 0x8180, 1, len(records), 0, 0)
        return head + question[12:at + 5] + b"".join(records)


def ask_name_servers(*servers):
    """What all processes started from now on take for /etc/resolv.conf."""
    made = tempfile.mkdtemp(prefix="starling-names-")
    for name, text in (("resolv.conf", "".join(f"nameserver {each}\n" for each in servers)),
                       ("nsswitch.conf", "hosts: files dns\n")):
        path = os.path.join(made, name)
        with open(path, "w", encoding="utf-8") as file:
            file.write(text)
        os.chmod(path, 0o644)
        sandbox.permitted("mount", "--bind", path, f"/etc/{name}")


def hosts(count):
    """(addresses, words that run a command there) of so many new hosts."""
    made = [NETWORKS.host() for _ in range(count)]
    for number, (_, prefix) in enumerate(made, NETWORKS.count - count + 1):
        sandbox.permitted(*prefix, "ip", "address", "add", six(number), "dev", "eth0", "nodad")
    return [address for address, _ in made], [prefix for _, prefix in made]


def six(number):
    return f"fd00:77::{number:x}/64"


class Names(unittest.TestCase):
    def setUp(self):
        ask_name_servers(ANSWERING)

    def tearDown(self):
        NAMES.addresses.clear()

    def meet(self, addresses, prefixes):
        with Mesh(len(addresses), addresses=[f"{each}:{PORT}" for each in addresses],
                  prefixes=prefixes) as mesh:
            say(bound=[node.status()["bound"] for node in mesh.nodes])

    def test_nodes_meet_by_name_while_the_first_name_server_is_dead(self):
        addresses, prefixes = hosts(3)
        names = ["ann.test", "bob.test", "eve.test"]
        NAMES.addresses = {name: [address] for name, address in zip(names, addresses)}
        ask_name_servers(SILENT, ANSWERING)          # each answer takes five seconds
        self.meet(names, prefixes)

    def test_a_name_without_an_answer_holds_up_no_other(self):
        addresses, prefixes = hosts(2)
        names = ["ann.test", "bob.test", "eve.test", "dan.test"]
        NAMES.addresses = {"ann.test": [addresses[0]], "bob.test": [addresses[1]],
                           "eve.test": None, "dan.test": None}
        with Mesh(4, addresses=[f"{name}:{PORT}" for name in names],
                  prefixes=[*prefixes, (), ()], started=False) as mesh:
            mesh.start(mesh.nodes[:2])

    def test_every_address_of_a_name_is_tried(self):
        # Of several addresses the system puts that first whose bits are most like its own.
        while NETWORKS.count % 8 != 0:
            NETWORKS.host()
        addresses, prefixes = hosts(5)
        NAMES.addresses = {"ann.test": [addresses[3], addresses[0]],
                           "bob.test": [addresses[1], addresses[4]]}
        self.meet(["ann.test", "bob.test"], [prefixes[0], prefixes[4]])

    def test_nodes_meet_over_ipv6(self):
        first = NETWORKS.count + 1
        _, prefixes = hosts(4)
        NAMES.addresses = {"eve.test": [f"fd00:77::{first + 2:x}"],
                           "dan.test": [f"fd00:77::{first + 3:x}"]}
        self.meet([f"[fd00:77::{first:x}]", f"[fd00:77::{first + 1:x}]", "eve.test", "dan.test"],
                  prefixes)


class Vanished(unittest.TestCase):
    def test_connections_of_a_host_that_vanished_end(self):
        addresses, prefixes = hosts(3)
        gone = NETWORKS.count
        with Mesh(3, addresses=[f"{each}:{PORT}" for each in addresses],
                  prefixes=prefixes) as mesh:
            await_true(lambda: self.connections(prefixes[0], addresses[2]), "a connection")
            NETWORKS.move(gone, 1)
            mesh.nodes[2].kill()                     # nobody hears how its connections end
            await_true(lambda: not self.connections(prefixes[0], addresses[2]),
                       "the connections of the host to end", patience=90)

    @staticmethod
    def connections(prefix, address):
        """Those that this host took from that one and holds for open."""
        code, text, _ = run([*prefix, "cat", "/proc/net/tcp", "/proc/net/tcp6"])
        assert code == 0
        there = socket.inet_aton(address)[::-1].hex().upper()
        rows = [line.split() for line in text.splitlines()]
        return [row for row in rows if row[3] == "01" and row[1].endswith(f":{PORT:04X}")
                and row[2].split(":")[0].endswith(there)]

    def test_who_is_cut_off_is_told_who_can_be_reached(self):
        addresses, prefixes = hosts(5)
        with Mesh(5, addresses=[f"{each}:{PORT}" for each in addresses],
                  prefixes=prefixes) as mesh:
            alone = mesh.nodes[4]
            NETWORKS.move(NETWORKS.count, 1)
            await_true(lambda: alone.events()["gossip.isolated"], "the node to hear nobody")

            def refused():
                code, _, error = starling("register", "cas", "x", "1", "--if-version", "any",
                                          "--node", f"unix:{alone.socket}", "--timeout", "20s")
                self.assertNotEqual(code, 0)
                return error if "1 of 5 voters are reachable" in error else None
            say(check="cut_off", error=await_true(refused, "the voters to be counted").strip())


class Unreached(unittest.TestCase):
    def test_a_node_that_nobody_can_dial_says_so_and_what_to_do(self):
        addresses, prefixes = hosts(3)
        with Mesh(3, addresses=[f"{each}:{PORT}" for each in addresses], prefixes=prefixes,
                  started=False) as mesh:
            mesh.start(mesh.nodes[:2])
            node = mesh.nodes[2]
            # Nor does it listen where the mesh file says: whoever tries that would reach it.
            node.words = ["--bind", f"{addresses[2]}:{PORT + 2}",
                          "--advertise", f"{addresses[2]}:{PORT + 1}"]
            node.start()

            def told():
                code, text, _ = starling("status", "--node", f"unix:{node.socket}")
                return text if code == 0 and "no other node can reach this one" in text else None
            text = await_true(told, "the node to say that nobody reaches it")
            say(check="unreached", text=text.splitlines()[-1])
            self.assertIn(f"{addresses[2]}:{PORT + 1}", text)
            self.assertIn("--advertise", text)
            self.assertNotIn("  ready", text)
            self.assertTrue(node.status()["unreached"])
            self.assertTrue(all(each["last_heard_ms"] is None
                                for each in node.members().values()))


if __name__ == "__main__":
    sandbox.enter("--mount", "--net")
    NETWORKS = sandbox.Networks()
    NAMES = NameServer()
    unittest.main(verbosity=2)
