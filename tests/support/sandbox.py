"""Namespaces of a test's own: what it mounts and the networks it makes vanish with its processes.

enter() starts the script again inside; where the system does not permit that, the test is skipped.
"""
import contextlib
import os
import shutil
import socket
import statistics
import subprocess
import sys
import time

import distance
from mesh import run, start

SKIPPED = 77                         # what ctest takes for a skip
INSIDE = "STARLING_TEST_INSIDE"


def skip(why):
    print(f"skipped: {why}")
    sys.exit(SKIPPED)


def enter(*kinds: str) -> None:
    """Goes on inside new namespaces of these kinds ("--mount", "--net"), or skips."""
    if os.environ.get(INSIDE):
        return
    unshare = shutil.which("unshare")
    if unshare is None:
        skip("there is no unshare")
    words = [unshare, *kinds] + ([] if os.geteuid() == 0 else ["--map-root-user"])
    code, _, err = run([*words, "true"])
    if code != 0:
        skip(f"unshare {' '.join(kinds)} is not permitted: {err.strip()}")
    os.environ[INSIDE] = "1"
    os.execv(unshare, [*words, sys.executable, "-B", *sys.argv])


def do(*words: str) -> str:
    """Runs a command that must succeed."""
    code, out, err = run(list(words))
    assert code == 0, f"{' '.join(words)}: {err.strip()}"
    return out


def permitted(*words):
    """Runs a command without which the test makes no sense here."""
    code, _, err = run(list(words))
    if code != 0:
        skip(f"{' '.join(words)}: {err.strip()}")


@contextlib.contextmanager
def small_disk(path, size):
    """A tmpfs of so many bytes."""
    os.makedirs(path, exist_ok=True)
    permitted("mount", "-t", "tmpfs", "-o", f"size={size},mode=0700", "none", path)
    try:
        yield path
    finally:
        run(["umount", "-l", path])


def fill(path):
    """Takes every free byte of a disk; the file to remove for getting them back."""
    ballast = os.path.join(path, "ballast")
    with open(ballast, "wb", buffering=0) as file, contextlib.suppress(OSError):
        while True:
            if file.write(b"\0" * 65536) < 65536:
                break
    with open(ballast, "ab", buffering=0) as file, contextlib.suppress(OSError):
        while file.write(b"\0"):
            pass
    return ballast


def prepare_hosts():
    """Once, before the first host: their names are of this test's own."""
    for tool in ("ip", "mount"):
        if shutil.which(tool) is None:
            skip(f"there is no {tool}")
    os.makedirs("/run/netns", exist_ok=True)
    permitted("mount", "-t", "tmpfs", "none", "/run/netns")


def new_host(name):
    """A host without a network: (words that set up one there, words that run a command there)."""
    permitted("ip", "netns", "add", name)
    permitted("ip", "-n", name, "link", "set", "lo", "up")
    return ["ip", "-n", name], [shutil.which("ip"), "netns", "exec", name]


class Networks:
    """Hosts on bridges: each a network namespace with one address 10.77.0.N."""

    def __init__(self, bridges=2):
        prepare_hosts()
        for number in range(bridges):
            permitted("ip", "link", "add", f"br{number}", "type", "bridge")
            permitted("ip", "link", "set", f"br{number}", "up")
        self.count = 0

    def host(self):
        """A new host on the first bridge: (address, words that run a command there)."""
        self.count += 1
        name = f"host{self.count}"
        address = f"10.77.0.{self.count}"
        inside, prefix = new_host(name)
        permitted("ip", "link", "add", f"out{self.count}", "type", "veth", "peer", "name", "eth0",
                  "netns", name)
        permitted(*inside, "address", "add", f"{address}/24", "dev", "eth0")
        permitted(*inside, "link", "set", "eth0", "up")
        permitted("ip", "link", "set", f"out{self.count}", "master", "br0", "up")
        return address, prefix

    @staticmethod
    def move(number, bridge):
        """Plugs host `number` (from 1) into another bridge: what it sends to the rest is lost."""
        do("ip", "link", "set", f"out{number}", "master", f"br{bridge}")


class Distance:
    """So many hosts that every packet takes so many microseconds from one to another."""

    def __init__(self, count: int, microseconds: int, mtu: int = 65000) -> None:
        prepare_hosts()
        self.names = [f"far{number}" for number in range(1, count + 1)]
        self.prefixes = []
        hosts = [new_host(name) for name in self.names]
        self.process = start([sys.executable, "-B", distance.__file__, str(microseconds),
                              *self.names], stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                             text=True)
        said = self.process.stdout.readline().strip()
        if said and said != "ready":
            skip(f"no distance between hosts: {said}")
        assert said, "what lies between hosts ended"
        for number, (inside, prefix) in enumerate(hosts, 1):
            do(*inside, "address", "add", f"{distance.address_of(number)}/24", "dev", "far0")
            do(*inside, "link", "set", "far0", "mtu", str(mtu), "txqueuelen", "5000", "up")
            self.prefixes.append(prefix)

    def order(self, line: str) -> None:
        """Cuts or narrows links; distance.py lists the lines."""
        print(line, file=self.process.stdin, flush=True)

    def addresses(self, port):
        return [f"{distance.address_of(number)}:{port}"
                for number in range(1, len(self.names) + 1)]

    def takes_us(self, count=40):
        """What a packet takes indeed, to a host whose processor does not rest."""
        here, there = self._socket(1), self._socket(2)
        took = []
        for _ in range(count):
            began = time.perf_counter()
            here.sendto(b"?", there.getsockname())
            while not self._arrived(there):
                pass
            took.append((time.perf_counter() - began) * 1e6)
        return statistics.median(took)

    def _socket(self, number):
        with distance.inside(self.names[number - 1]):
            opened = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
            opened.bind((distance.address_of(number), 0))
            opened.setblocking(False)
            return opened

    @staticmethod
    def _arrived(end):
        with contextlib.suppress(BlockingIOError):
            return end.recv(1)
        return None
