"""The systemd unit, as far as it can be checked without a running systemd."""

import contextlib
import re
import runpy
import socket
from pathlib import Path

from clean_root import PACKAGING, ROOT, packages
from hosts import PATIENCE, Network, wait_for
from network import require

UNIT = PACKAGING / "systemd/starling.service"


def test_systemd_accepts_the_unit_and_rates_it_as_hardened(network: Network, program: Path) -> None:
    require("systemd-analyze", "man")
    (host,) = network.add("a")
    host.run("dpkg-deb", "--extract", *packages(program, "starling_*.deb"), "files")
    host.run("mount", "-t", "overlay", "-o", f"lowerdir={host.home}/files/usr:/usr", "usr", "/usr")
    unit = "files/lib/systemd/system/starling.service"
    assert "starling" not in host.run("systemd-analyze", "verify", unit).stderr
    rating = host.run("systemd-analyze", "security", "--offline=true", "--threshold=20", unit)
    print(rating.stdout.splitlines()[-1])


def test_the_unit_permits_every_system_call_of_a_node(network: Network) -> None:
    require("systemd-analyze", "strace")
    allowed = runpy.run_path(str(ROOT / "scripts/release/check_unit"))["allowed_calls"]()
    a, b = network.add("a", "b")
    secret = a.run("starling", "cluster", "secret").stdout
    node = ["starling", "node", "--secret-file=secret", "--peers=a,b", "--api=0.0.0.0:7900"]
    for host in a, b:
        host.write("secret", secret, mode=0o600)
    b.start(*node)
    shared = ["--http", "unix:/run/starling/node.sock", "--socket-group", "users"]
    traced = a.start("strace", "-fo", "calls", *node, *shared)
    wait_for("the mesh", lambda: "node.ready" in traced.output())
    for command in "set key value", "doctor", f"backup {a.home}/backup.db", "metrics", "leave":
        a.run("starling", *command.split(), "--timeout", "1m")
    assert traced.wait() == 0
    trace = (a.home / "calls").read_text()
    used = set(re.findall(r"^\d+ +(\w+)\(", trace, re.M))
    assert len(used) > 30
    assert used - allowed == set()
    (families,) = re.findall(r"^RestrictAddressFamilies=(.*)", UNIT.read_text(), re.M)
    assert set(re.findall(r" socket\((\w+)", trace)) <= set(families.split())


def test_the_watchdog_is_fed_while_the_disk_hangs(network: Network) -> None:
    require("strace")
    (host,) = network.add("a")
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as inbox:
        inbox.bind(str(host.home / "notify"))

        def is_fed(seconds: float) -> bool:
            inbox.settimeout(seconds)
            with contextlib.suppress(TimeoutError):
                while inbox.recv(4096) != b"WATCHDOG=1":
                    pass
                return True
            return False

        variables = {"NOTIFY_SOCKET": inbox.getsockname(), "WATCHDOG_USEC": "1000000"}
        node = host.start("starling", "node", env=variables)
        assert is_fed(PATIENCE)
        pid = host.run("pidof", "starling").stdout.strip()
        delay = "inject=fsync,fdatasync:delay_enter=600s"
        tracer = host.start("strace", "-fp", pid, "-e", "trace=fsync,fdatasync", "-e", delay)
        wait_for("the tracer", lambda: "attached" in tracer.output())
        write = host.start("starling", "set", "key", "value", "--timeout", "2m")
        assert write.wait() != 0
        assert "the disk of this node" in write.output()
        assert all(is_fed(PATIENCE) for _ in range(50))  # more than the socket can have queued
        assert node.poll() is None
        tracer.kill()
        wait_for("the return", lambda: host.status().get("ready"))
