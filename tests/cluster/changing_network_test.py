"""Names that stop resolving, and interfaces that come and go, in namespaces of the test's own."""

import json
import os
import pathlib
import socket
import subprocess
import sys
import unittest

sys.path.insert(0, os.path.join(os.path.dirname(__file__), "../support"))
import sandbox
from bare_nodes import BareNodes
from mesh import PATIENCE, await_true

HOSTS = "127.0.0.1 ann.test bob.test eve.test\n"
PORTS = {"ann": 7001, "bob": 7002, "eve": 7003}


class NameOutage(BareNodes):
    def setUp(self) -> None:
        super().setUp()
        for name, text in (("hosts", HOSTS), ("resolv.conf", "nameserver 127.0.0.1\n")):
            (self.root / name).write_text(text)
            sandbox.permitted("mount", "--bind", str(self.root / name), f"/etc/{name}")
            self.addCleanup(sandbox.do, "umount", f"/etc/{name}")
        self.command("cluster", "secret", "--out", "secret")
        self.nodes = {name: self.member(name) for name in PORTS}
        for name in PORTS:
            self.await_ready(name)
            self.await_success("doctor", "--node", name)

    def member(self, name: str) -> "subprocess.Popen[bytes]":
        peers = ",".join(f"{each}.test:{port}" for each, port in PORTS.items())
        address = f"{name}.test:{PORTS[name]}"
        return self.node(name, "--secret-file", "secret", "--peers", peers, "--advertise", address)

    def lose_names_and_eve(self) -> None:
        (self.root / "hosts").write_text("")
        self.nodes["eve"].terminate()
        self.nodes["eve"].wait(PATIENCE)

    def findings(self, name: str) -> dict[str, str]:
        found = json.loads(self.command("doctor", "--json", "--node", name).stdout)["items"]
        return {each["name"]: json.dumps(each) for each in found}

    def test_a_restarted_member_rejoins_and_doctor_warns_until_the_names_resolve(self) -> None:
        self.lose_names_and_eve()
        self.member("eve")
        self.await_success("lease", "run", "door", "--node", "eve", "--", "true")
        await_true(
            lambda: "ann.test" in self.findings("eve").get("names_unresolved", ""), "the warning"
        )
        (self.root / "hosts").write_text(HOSTS)
        await_true(lambda: "names_unresolved" not in self.findings("eve"), "the warning to end")

    def test_a_member_rejoins_while_the_name_server_is_silent(self) -> None:
        with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as silent:
            silent.bind(("127.0.0.1", 53))
            self.lose_names_and_eve()
            self.member("eve")
            self.await_success("lease", "run", "door", "--node", "eve", "--", "true")

    def test_doctor_suggests_no_removal_of_a_member_whose_name_does_not_resolve(self) -> None:
        (self.root / "hosts").write_text("")
        self.nodes["eve"].kill()
        await_true(lambda: "names_unresolved" in self.findings("ann"), "the warning")
        self.assertNotIn("member remove", str(self.findings("ann")))


class Interfaces(BareNodes):
    def setUp(self) -> None:
        super().setUp()
        self.command("cluster", "secret", "--out", "secret", "--found", "base")

    def ip(self, *lines: str) -> None:
        subprocess.run(["ip", "-batch", "-"], input="\n".join(lines), text=True, check=True)

    def add_interface(self, number: int) -> None:
        self.ip(
            f"link add net{number} type veth peer name end{number}",
            f"address add 10.8.{number}.1/24 dev net{number}",
            f"link set net{number} up",
            f"link set end{number} up",
        )
        self.addCleanup(self.ip, f"link delete net{number}")

    def test_a_member_with_many_interfaces_is_found_on_a_new_one(self) -> None:
        for number in range(30):
            self.add_interface(number)
        self.node("base", "--secret-file", "secret", "--lan")
        self.await_ready("base")
        host = self.spawn("unshare", "--net", "sleep", "300").pid
        own = os.readlink("/proc/self/ns/net")
        await_true(lambda: os.readlink(f"/proc/{host}/ns/net") != own, "the other host")
        there = ["nsenter", "--target", str(host), "--net"]
        self.add_interface(30)
        self.ip(f"link set end30 netns {host}")
        sandbox.do(*there, "ip", "address", "add", "10.8.30.2/24", "dev", "end30")
        for link in ("lo", "end30"):
            sandbox.do(*there, "ip", "link", "set", link, "up")
        self.node("robot", "--secret-file", "secret", "--lan", prefix=there)
        self.await_ready("robot")

    def test_a_failure_to_join_the_group_is_logged(self) -> None:
        limit = pathlib.Path("/proc/sys/net/ipv4/igmp_max_memberships")
        if not os.access(limit, os.W_OK):
            self.skipTest("the settings of the network namespace are read-only")
        self.addCleanup(limit.write_text, limit.read_text())
        limit.write_text("0")
        self.add_interface(0)
        self.node("base", "--secret-file", "secret", "--lan")
        await_true(lambda: "multicast group on net0" in self.log("base"), "the warning")


if __name__ == "__main__":
    sandbox.enter("--mount", "--net")
    sandbox.permitted("ip", "link", "set", "lo", "up")
    unittest.main(verbosity=2)
