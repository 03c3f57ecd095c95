#!/usr/bin/env python3
"""A node with 256 MiB of memory and 120 MiB of keys survives all heavy loads at once.

It catches up by snapshot while clients upload and read large values, send oversized lists, and
watch slowly. The limit is that of a control group below the test's own. If the test cannot make
one, or with --resident, the policy sets the limit and the peak resident size is checked. The node
then also has a small disk, which a control group would count as its memory.
"""

import argparse
import collections
import contextlib
import http.client
import json
import os
import re
import sys
import threading
import time
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

sys.path.insert(0, os.path.join(os.path.dirname(__file__), "../support"))
import sandbox
from mesh import Mesh, Node, UnixConnection, await_true, must, say

MIB = 1 << 20
LIMIT = 256 * MIB
KEYS, KEY_BYTES = 2280, 55_000
DISK = 800 * MIB
PATIENCE = 300


@contextlib.contextmanager
def own_group() -> Iterator[Path | None]:
    """Makes a control group with the limit, without changing any group that exists."""
    lines = [line.split(":", 2) for line in Path("/proc/self/cgroup").read_text().splitlines()]
    paths = {controllers: path for _, controllers, path in lines}
    if "memory" in paths:
        parent, file = "/memory" + paths["memory"], "memory.limit_in_bytes"
    else:
        parent, file = paths.get("", "/"), "memory.max"
    group = Path(f"/sys/fs/cgroup{parent}") / f"starling-test-{os.getpid()}"
    with contextlib.ExitStack() as cleanup:
        try:
            group.mkdir()
            cleanup.callback(group.rmdir)
            with (group / file).open("r+") as limit:
                limit.write(str(LIMIT))
        except OSError:
            is_made = False
        else:
            is_made = True
        yield group if is_made else None


def resident(node: Node, field: str) -> int:
    status = Path(f"/proc/{node.pid}/status").read_text()
    return int(re.findall(field + r":\s*(\d+)", status)[0]) * 1024


def request(node: Node, method: str, target: str, body: bytes | None = None) -> str:
    """Returns "ok", the name of the node's error, or that of the connection's."""
    with contextlib.closing(UnixConnection(node.socket, 60)) as connection:
        try:
            connection.request(method, target, body)
            response = connection.getresponse()
            text = response.read()
        except (OSError, http.client.HTTPException) as error:
            return type(error).__name__
    return "ok" if response.status == 200 else str(json.loads(text)["name"])


def put(node: Node, key: str, value: Any) -> str:
    return request(node, "PUT", f"/v1/state/{key}", json.dumps({"value": value}).encode())


def must_put(node: Node, key: str, value: Any) -> None:
    await_true(lambda: put(node, key, value) == "ok", f"a write of {key}", PATIENCE)


def write_keys(node: Node, letter: str) -> None:
    for number in range(KEYS):
        must_put(node, f"page/{number}", letter * KEY_BYTES)
    must_put(node, f"written/{letter}", True)


def await_keys(node: Node, letter: str) -> None:
    def has_all() -> bool:
        assert node.process.poll() is None, f"the node ended: {node.output()}"
        if request(node, "GET", f"/v1/state/written/{letter}") != "ok":
            return False
        with contextlib.closing(UnixConnection(node.socket, 60)) as connection:
            connection.request("GET", "/metrics")
            return b"starling_state_values_staged 0\n" in connection.getresponse().read()

    await_true(has_all, f"the keys of round {letter}", PATIENCE)
    for number in (0, KEYS // 2, KEYS - 1):
        assert node.get(f"/v1/state/page/{number}")["items"][0]["value"] == letter * KEY_BYTES


def fall_behind(node: Node, writer: Node, letter: str) -> None:
    node.leave()
    write_keys(writer, letter)
    node.start()
    await_true(lambda: request(node, "GET", "/healthz") == "ok", "the node's start", PATIENCE)


class Loads:
    """Threads that each repeat one request, and count how those ended."""

    def __init__(self, node: Node) -> None:
        self.node = node
        self.ends: dict[str, collections.Counter[str]] = {}
        self.stopping = threading.Event()
        self.threads: list[threading.Thread] = []

    def repeat(self, name: str, clients: int, step: Callable[[], str]) -> None:
        ends = self.ends[name] = collections.Counter()

        def run() -> None:
            while not self.stopping.wait(0.1):
                ends[step()] += 1

        for _ in range(clients):
            self.threads.append(threading.Thread(target=run, daemon=True))
            self.threads[-1].start()

    def watch_slowly(self) -> str:
        with contextlib.closing(UnixConnection(self.node.socket, 60)) as connection:
            try:
                connection.request("GET", "/v1/watch?prefix=doc/")
                response = connection.getresponse()
                while response.read1(100_000) and not self.stopping.wait(0.2):
                    pass
            except (OSError, http.client.HTTPException) as error:
                return type(error).__name__
        return "ended"

    def begin(self) -> None:
        node = self.node
        oversized = b'{"value":[' + b"7," * 10_000_000 + b"7]}"
        many_items = b'{"value":[' + b"7," * 2_000_000 + b"7]}"

        def upload(key: str, size: int) -> str:
            body = b'{"value":"%d%s"}' % (time.time_ns(), b"x" * size)
            return request(node, "PUT", f"/v1/state/{key}", body)

        self.repeat("largest upload", 8, lambda: upload("file", 16_000_000))
        self.repeat("upload", 8, lambda: upload("file", 8_000_000))
        self.repeat("rewrite", 1, lambda: upload("doc/report", 4_000_000))
        self.repeat("oversized", 2, lambda: request(node, "PUT", "/v1/state/a", oversized))
        self.repeat("many items", 1, lambda: request(node, "PUT", "/v1/state/b", many_items))
        self.repeat("read", 16, lambda: request(node, "GET", "/v1/state/archive"))
        self.repeat("watch", 16, self.watch_slowly)
        self.repeat("small", 1, lambda: put(node, "counter", 1))

    def end(self) -> None:
        self.stopping.set()
        for thread in self.threads:
            thread.join()


def check(mesh: Mesh, is_limited: bool, seconds: float) -> None:
    writer, node = mesh.nodes
    for each in mesh.nodes:
        each.words, each.log_level = ["--history-size", "8M"], "info"
    mesh.start(mesh.nodes)
    if not is_limited:
        policy = Path(mesh.root, "policy.json")
        policy.write_text('{"storage": {"memory": "256M"}}')
        must("apply", str(policy), "--node", f"unix:{writer.socket}")
    must_put(writer, "archive", "x" * 8_000_000)
    write_keys(writer, "a")
    await_keys(node, "a")

    fall_behind(node, writer, "b")
    await_keys(node, "b")
    time.sleep(3)
    steady, peak = resident(node, "VmRSS"), resident(node, "VmHWM")
    say(check="snapshot", steady_mib=steady // MIB, peak_mib=peak // MIB)
    assert node.events()["crdt.snapshot_came"] > 0
    assert peak <= 1.3 * steady

    fall_behind(node, writer, "c")
    loads = Loads(node)
    loads.begin()
    time.sleep(seconds)
    loads.end()
    say(check="loads", **loads.ends)
    await_keys(node, "c")
    peak = resident(node, "VmHWM")
    say(check="all loads", has_cgroup=is_limited, peak_mib=peak // MIB)
    assert is_limited or peak <= LIMIT
    refusals = {"ok", "memory_low", "disk_low"}
    for name in ("largest upload", "upload", "rewrite", "read", "small"):
        assert set(loads.ends[name]) <= refusals, name
    for name in ("many items", "oversized"):
        assert set(loads.ends[name]) == {"value_too_long"}, name
    assert loads.ends["small"]["ok"] > 0
    assert loads.ends["read"]["ok"] > 0

    node.kill()
    node.start().wait_ready(PATIENCE)
    assert request(node, "DELETE", "/v1/state/page/0") == "ok"


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--resident", action="store_true", help="make no control group")
    parser.add_argument("--seconds", type=float, default=30, help="of the loads (default 30)")
    options = parser.parse_args()
    sandbox.enter("--mount")
    with contextlib.ExitStack() as stack:
        group = None if options.resident else stack.enter_context(own_group())
        mesh = stack.enter_context(Mesh(2, started=False))
        node = mesh.nodes[1]
        if group:
            node.prefix = ["sh", "-c", 'echo $$ > "$0" && exec "$@"', f"{group}/cgroup.procs"]
        else:
            disk = stack.enter_context(sandbox.small_disk(f"{mesh.root}/disk", DISK))
            sandbox.do("cp", "-a", node.directory, disk)
            node.directory = f"{disk}/{node.name}"
        check(mesh, group is not None, options.seconds)


if __name__ == "__main__":
    main()
