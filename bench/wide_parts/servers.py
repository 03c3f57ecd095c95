"""Starts the systems with their clients, and measures the CPU time of both."""

import functools
import itertools
import json
import os
import select
import shlex
import statistics
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterable
from contextlib import ExitStack
from dataclasses import dataclass
from pathlib import Path
from typing import Any, NamedTuple

import common
import mesh
from peer_servers import nats_cluster, synced_redis

from .catalogue import PYTHON, Cell, Outcome
from .inputs import Inputs

HERE = Path(__file__).resolve().parent
PATIENCE = 600.0  # seconds for one response of a client
NUMBERS = itertools.count(1_000_000, 1_000_000)  # the first number of each sample


class CellError(Exception):
    """A cell has no figure, because a client has ended or a result was wrong."""


class Cost(NamedTuple):
    """Seconds of CPU time and elapsed time, and the bytes that the servers wrote to files."""

    client: float
    nodes: float
    elapsed: float
    written: float

    def per(self, count: float) -> "Cost":
        return Cost(*(each / count for each in self))


def median(costs: Iterable[Cost]) -> Cost:
    return Cost(*map(statistics.median, zip(*costs, strict=True)))


@dataclass(frozen=True)
class Version:
    """The program and the checkout with the clients that are measured together."""

    program: Path
    clients: Path


@dataclass(frozen=True)
class Setup:
    """The working directory has the inputs as inputs.json."""

    inputs: Inputs
    peers: Path
    scale: float

    def scaled(self, size: int) -> int:
        return size and max(1, round(size * self.scale))


def built(*command: str | Path) -> str:
    done = subprocess.run(command, capture_output=True, text=True, check=False)
    if done.returncode:
        raise CellError(f"{command[0]} failed: {(done.stdout + done.stderr)[-1000:]}")
    return done.stdout


@functools.cache
def typescript_package(checkout: Path) -> Path:
    """Compiles the sources, because a checkout's own build can be stale or missing."""
    tools = [root / "typescript/node_modules" for root in (checkout, common.ROOT)]
    if not (modules := next(filter(Path.exists, tools), None)):
        raise CellError("there is no TypeScript compiler; run scripts/typescript install")
    folder = Path(tempfile.mkdtemp(dir=Path.cwd()))
    options = "--noCheck", "--declaration", "false", "--typeRoots", modules / "@types"
    built(modules / ".bin/tsc", "-p", checkout / "typescript", "--outDir", folder, *options)
    (folder / "package.json").write_text('{"type": "module"}')
    return folder


@functools.cache
def cpp_client(folder: Path) -> Path:
    """Takes the client from a build folder, or compiles it with an installed release."""
    if (folder / "bench/wide").exists():
        return folder / "bench/wide"
    if not (package := next(folder.glob("lib*/pkgconfig/starling.pc"), None)):
        raise CellError(f"there is no {folder}/bench/wide; run scripts/build release bench_wide")
    flags = shlex.split(built("pkg-config", "--cflags", "--libs", package))
    flags.append(f"-Wl,-rpath,{package.parents[1]}")
    program = Path(tempfile.mkdtemp(dir=Path.cwd()), "wide")
    built("c++", "-std=c++20", "-O2", HERE / "cpp_client.cpp", *flags, "-o", program)
    return program


class System(ExitStack):
    """Servers and their clients. Leaving it ends them, and deletes their files."""

    def __init__(self, setup: Setup) -> None:
        super().__init__()
        self.setup = setup
        self.pids: list[int] = []
        self.address = ""
        self.environment = {"PYTHONPATH": str(HERE.parent)}
        self.environment["PATH"] = f"{setup.peers}/bin:{os.environ['PATH']}"
        self.clients: dict[str, subprocess.Popen[bytes]] = {}

    def command(self, name: str) -> list[str | Path]:
        raise NotImplementedError

    def prepare(self, needs: str) -> None:
        """Stores the data that a cell reads, unless an earlier cell needed it."""

    def reader(self, interface: str) -> str:
        """Names the client that reads back what another one has written."""
        return interface

    def python(self, module: str, name: str, address: str) -> list[str | Path]:
        # All clients use one interpreter, because builds of Python differ much in speed.
        python = self.setup.peers / "bin/python"
        interpreter = python if python.exists() else sys.executable
        return [interpreter, "-B", "-m", f"{__package__}.{module}", name, address]

    def end_client(self, name: str) -> None:
        if client := self.clients.pop(name, None):
            with client:
                mesh.end(client)

    def ask(self, name: str, feature: str, argument: object = "-", count: int = 1) -> Any:
        """Returns the client's CPU time, the elapsed time, the last result and its number."""
        if name not in self.clients:
            pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE}
            environment = os.environ | self.environment
            self.clients[name] = mesh.start(self.command(name), env=environment, **pipes)
            self.callback(self.end_client, name)
        client, first = self.clients[name], next(NUMBERS)
        assert client.stdin
        assert client.stdout
        os.write(client.stdin.fileno(), f"{feature} {argument} {first} {count}\n".encode())
        is_ready = select.select([client.stdout], [], [], PATIENCE)[0]
        if not (line := is_ready and client.stdout.readline()):
            self.end_client(name)
            raise CellError(f"the client {name} did not respond to {feature} {argument}")
        return *json.loads(line), first + count - 1

    def cpu(self) -> float:
        return sum(map(common.cpu_seconds, self.pids))

    def written(self) -> int:
        return sum(int(Path(f"/proc/{pid}/io").read_text().split()[3]) for pid in self.pids)

    def settle(self, window: float = 0.02, patience: float = 2.0) -> None:
        """Waits until the servers use less than a tenth of a core, so that replication counts."""
        give_up = time.monotonic() + patience
        while time.monotonic() < give_up:
            before = self.cpu()
            time.sleep(window)
            if self.cpu() - before < window / 10:
                return

    def cost(self, name: str, feature: str, argument: object, count: int) -> tuple[Cost, Outcome]:
        """The cost of one of `count` calls. The helper's time as a worker counts as a client's."""
        workers = [each.pid for key, each in self.clients.items() if key == "helper" != name]
        worked, cpu, written = sum(map(common.cpu_seconds, workers)), self.cpu(), self.written()
        client, elapsed, result, number = self.ask(name, feature, argument, count)
        self.settle()
        client += sum(map(common.cpu_seconds, workers)) - worked
        total = Cost(client, self.cpu() - cpu, elapsed, self.written() - written)
        return total.per(count), Outcome(result, str(argument), number, self.setup.inputs)

    def sample(self, cell: Cell, count: int) -> Cost:
        feature = cell.feature
        cost, last = self.cost(cell.interface, feature.name, cell.argument, count)
        if feature.read_back:
            stored = self.ask(self.reader(cell.interface), "get", cell.argument)[2]
            last = last._replace(result=stored)
        try:
            is_right = feature.check(last)
        except (KeyError, TypeError):
            is_right = False
        if not is_right:
            raise CellError(f"wrong result of call {last.number}: {last.result!r:.200}")
        return cost

    def warm_up(self, cell: Cell, seconds: float) -> int:
        """Returns how many calls take about that long."""
        # The C++ client reads its inputs from the mesh.
        self.prepare(cell.feature.needs + " values" * (cell.interface == "cpp"))
        self.settle()
        count, left = 1, seconds * (3 if cell.interface in ("ts", "ioredis") else 0.3)  # for V8
        self.sample(cell, count)
        while left > 0:
            each = self.sample(cell, count).elapsed
            left -= each * count
            count = min(10 * count, max(1, round(seconds / each)))
        return max(1, round(seconds / each)) if seconds else 1


class Starling(System):
    """Three nodes with the default settings. All clients use the first."""

    def __init__(self, setup: Setup, version: Version) -> None:
        super().__init__(setup)
        self.version, self.prepared = version, set[str]()
        os.environ["STARLING_PROGRAM"] = str(version.program)  # the harness starts this one
        self.mesh = self.enter_context(mesh.Mesh(3, started=False))
        self.first = self.mesh.nodes[0]
        for node in self.mesh.nodes:
            node.log_level = "info"
        self.first.words = ["--api", f"127.0.0.1:{mesh.free_ports(1)[0]}"]
        self.mesh.start(self.mesh.nodes)
        self.pids = [node.pid for node in self.mesh.nodes]
        self.address = f"unix:{self.first.socket}"
        self.environment |= {
            "PYTHONPATH": f"{version.clients / 'python'}:{HERE.parent}",
            "STARLING_PROGRAM": str(version.program),
        }
        self.run("status", "--wait", "--timeout", "60s")

    def run(self, *words: str) -> str:
        return built(self.version.program, *words, "--node", self.address).strip()

    def command(self, name: str) -> list[str | Path]:
        if name == "ts":
            package = typescript_package(self.version.clients)
            return ["node", HERE / "node_clients.mjs", name, self.address, package]
        if name == "cpp":
            return ["env", f"STARLING_NODE={self.address}", cpp_client(self.version.program.parent)]
        if name == "tls":
            url = self.run("token", "create", "--agent", name, "--allow", "read,write,work,events")
            return self.python("starling_clients", name, url)
        is_python = name in (*PYTHON.split(), "helper")
        return self.python("starling_clients" if is_python else "plain_clients", name, self.address)

    def prepare(self, needs: str) -> None:
        if "helper" not in self.clients:
            self.prepared.discard("worker")
        for name in needs.split():
            if name not in self.prepared:
                self.ask("helper", "prepare", name)
                self.prepared.add(name)
                self.settle(1, 10)  # so that later work on this data counts for no cell

    def reader(self, interface: str) -> str:
        return "helper"


class Redis(System):
    """One server on a Unix socket, which syncs each write."""

    def __init__(self, setup: Setup) -> None:
        super().__init__(setup)
        others = mesh.group_of(os.getpid())
        self.address = str(self.enter_context(synced_redis(setup.peers / "bin/redis-server"))[1])
        self.pids = list(mesh.group_of(os.getpid()) - others)
        self.prepare_once = functools.cache(lambda: self.ask("redis-py", "prepare"))

    def command(self, name: str) -> list[str | Path]:
        if name == "ioredis":
            return ["node", HERE / "node_clients.mjs", name, self.address, self.setup.peers]
        module = "plain_clients" if name == "redis-cli" else "peer_clients"
        return self.python(module, name, self.address)

    def prepare(self, needs: str) -> None:
        self.prepare_once()


class Nats(System):
    """Three servers with JetStream, which sync each write."""

    def __init__(self, setup: Setup) -> None:
        super().__init__(setup)
        others = mesh.group_of(os.getpid())
        ports = self.enter_context(nats_cluster(setup.peers / "bin/nats-server", "always"))
        self.pids = list(mesh.group_of(os.getpid()) - others)
        self.address = f"nats://127.0.0.1:{ports[0]}"

    def command(self, name: str) -> list[str | Path]:
        return self.python("peer_clients", name, self.address)
