"""Twenty agents in one program for each node, and a cluster of etcd to compare with."""

import asyncio
import json
import socket
import subprocess
import sys
import tempfile
import time
import urllib.request
from collections.abc import Awaitable, Callable, Iterator
from contextlib import contextmanager
from typing import Any

AGENTS = 20
WARM_UP = 1.0  # seconds before each measurement


async def measured(
    agents: int,
    begin: float,
    seconds: float,
    update: Callable[[int, int], Awaitable[object]],
) -> list[float]:
    """How long each update lasted that ended after `begin`, however long it had been starved.

    The last update of each agent ends after the measured time.
    """
    lasted: list[float] = []

    async def work(agent: int) -> None:
        number = 0
        since = time.perf_counter()
        while number == 0 or since < begin + seconds:
            number += 1
            await update(agent, number)
            ended = time.perf_counter()
            if ended >= begin:
                lasted.append(ended - since)
            since = ended

    await asyncio.gather(*(work(agent) for agent in range(agents)))
    return lasted


def in_programs(
    words: list[tuple[int, int]], seconds: float, how: str, env: dict[str, str]
) -> list[float]:
    """Runs a program for each place with its agents; how long their updates lasted."""
    programs = [
        subprocess.Popen(
            [sys.executable, sys.argv[0], "--work", how, str(place), str(agents), str(seconds)],
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            text=True,
            env=env,
        )
        for place, agents in words
    ]
    for each in programs:
        assert each.stdout is not None
        assert each.stdout.readline() == "ready\n"
    begin = time.perf_counter() + WARM_UP
    for each in programs:
        print(begin, file=each.stdin, flush=True)
    outputs = [each.communicate(timeout=seconds + 120)[0] for each in programs]
    return [value for output in outputs for value in json.loads(output)]


def spread(places: list[int], where: str) -> list[tuple[int, int]]:
    places = places[:1] if where == "one" else places
    return [(place, len(range(i, AGENTS, len(places)))) for i, place in enumerate(places)]


def free_ports(count: int) -> list[int]:
    probes = [socket.create_server(("127.0.0.1", 0)) for _ in range(count)]
    ports = [probe.getsockname()[1] for probe in probes]
    for probe in probes:
        probe.close()
    return ports


def wait_healthy(port: int) -> None:
    """Waits until the member serves linearizable reads."""
    direct = urllib.request.build_opener(urllib.request.ProxyHandler({}))
    give_up = time.monotonic() + 60
    while True:
        try:
            with direct.open(f"http://127.0.0.1:{port}/health", timeout=10):
                return
        except OSError:
            if time.monotonic() > give_up:
                raise
            time.sleep(0.1)


@contextmanager
def etcd_cluster(program: str, members: int) -> Iterator[list[int]]:
    """Yields the client ports."""
    ports = free_ports(2 * members)
    peers = [f"http://127.0.0.1:{port}" for port in ports[members:]]
    names = ",".join(f"m{i}={peer}" for i, peer in enumerate(peers))
    with tempfile.TemporaryDirectory() as data:
        running = []
        for i, peer in enumerate(peers):
            client = f"http://127.0.0.1:{ports[i]}"
            words = [
                "--name",
                f"m{i}",
                "--data-dir",
                f"{data}/m{i}",
                "--initial-cluster",
                names,
            ]
            words += ["--listen-peer-urls", peer, "--initial-advertise-peer-urls", peer]
            words += ["--listen-client-urls", client, "--advertise-client-urls", client]
            running.append(
                subprocess.Popen(
                    [program, *words, "--log-level", "error"], stderr=subprocess.DEVNULL
                )
            )
        try:
            for port in ports[:members]:
                wait_healthy(port)
            yield ports[:members]
        finally:
            for member in running:
                member.kill()  # on SIGTERM, the leader waits for a successor
            for member in running:
                member.wait()


class EtcdClient:
    """A connection to one member."""

    def __init__(self, port: int) -> None:
        self.port = port

    async def call(self, path: str, document: dict[str, Any]) -> Any:
        if not hasattr(self, "streams"):
            self.streams = await asyncio.open_connection("127.0.0.1", self.port)
        reader, writer = self.streams
        body = json.dumps(document).encode()
        head = f"POST /v3/{path} HTTP/1.1\r\nHost: etcd\r\nContent-Length: {len(body)}\r\n\r\n"
        writer.write(head.encode() + body)
        answer = await reader.readuntil(b"\r\n\r\n")
        assert answer.startswith(b"HTTP/1.1 200"), f"{path}: {answer!r}"
        length = next(
            int(line.split(b":")[1])
            for line in answer.split(b"\r\n")
            if line.lower().startswith(b"content-length")
        )
        return json.loads(await reader.readexactly(length))
