"""Starts the Redis and NATS servers that benchmarks compare with, on the loopback interface."""

import contextlib
import socket
import subprocess
import tempfile
import time
from collections.abc import Iterator
from pathlib import Path

SERVER = """
server_name: {name}
listen: "127.0.0.1:{port}"
jetstream {{ store_dir: "{store}", sync_interval: {sync} }}
cluster {{ name: events, listen: "127.0.0.1:{own}", routes: [{routes}] }}
"""


def free_ports(count: int) -> list[int]:
    probes = [socket.create_server(("127.0.0.1", 0)) for _ in range(count)]
    ports = [probe.getsockname()[1] for probe in probes]
    for probe in probes:
        probe.close()
    return ports


@contextlib.contextmanager
def nats_cluster(server: Path, sync: str) -> Iterator[list[int]]:
    """Yields the ports of three servers with JetStream, and `sync` as their sync_interval."""
    with tempfile.TemporaryDirectory() as data, contextlib.ExitStack() as stack:
        free = free_ports(6)
        ports, own = free[:3], free[3:]
        routes = ", ".join(f'"nats://127.0.0.1:{port}"' for port in own)
        for i in range(3):
            settings = Path(data, f"{i}.conf")
            settings.write_text(
                SERVER.format(
                    name=f"n{i}",
                    port=ports[i],
                    own=own[i],
                    store=f"{data}/{i}",
                    sync=sync,
                    routes=routes,
                )
            )
            started = subprocess.Popen([server, "-c", settings], stderr=subprocess.DEVNULL)
            stack.callback(started.wait)
            stack.callback(started.kill)
        time.sleep(2)  # until they listen
        yield ports


@contextlib.contextmanager
def synced_redis(program: Path) -> Iterator[tuple[str, Path]]:
    """Yields the port and the Unix socket of a server that syncs each write."""
    with tempfile.TemporaryDirectory() as data:
        port, path = str(free_ports(1)[0]), Path(data, "socket")
        words = ["--port", port, "--bind", "127.0.0.1", "--dir", data, "--unixsocket", str(path)]
        words += ["--appendonly", "yes", "--appendfsync", "always", "--save", ""]
        with subprocess.Popen([program, *words], stdout=subprocess.DEVNULL) as server:
            try:
                give_up = time.monotonic() + 30
                while not path.exists():
                    assert server.poll() is None, "redis-server exited"
                    assert time.monotonic() < give_up, "redis-server does not listen"
                    time.sleep(0.05)
                yield port, path
            finally:
                server.terminate()
