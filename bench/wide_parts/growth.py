"""Costs at a usual size and at ten times that size. Each scenario has a mesh of its own."""

import json
import re
import time
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from functools import partial
from typing import Any

import mesh

from .servers import PATIENCE, CellError, Cost, Starling, median

SETTLED = 15.0  # seconds after which a new mesh, or a new backlog, causes no extra work
IDLE = 5.0  # seconds for which idle nodes are measured


@dataclass(frozen=True)
class Row:
    title: str
    sizes: tuple[int, int]
    figure: str = "nodes"  # the field of Cost that the goal is about


ROWS = {
    "join-keys": Row("a node joins: bytes written for each key", (100_000, 1_000_000), "written"),
    "join-set": Row("a node joins: each element of a set", (20_000, 200_000)),
    "offer": Row("an offer beside waiting tasks", (3_000, 30_000)),
    "idle": Row("a second of idle nodes with waiting tasks", (300, 3_000)),
    "suspended": Row("a step of a task that is suspended after each", (40, 400)),
    "claim": Row("a claim beside held ones", (50, 500)),
    "lease": Row("a lease beside held ones", (50, 500)),
    "history": Row("the first history after a start: each write in the log", (100_000, 1_000_000)),
}
Figures = Iterator[tuple[str, int, Cost]]  # the row, the size before scaling, the cost of an item


def require(condition: bool, expected: str) -> None:
    if not condition:
        raise CellError(f"expected {expected}")


def read(node: Any, path: str) -> Any:
    connection = mesh.UnixConnection(node.socket, timeout=PATIENCE)
    connection.request("GET", f"/v1/{path}")
    response = connection.getresponse()
    document = json.loads(response.read())
    connection.close()
    require(response.status == 200, f"a response to {path}, but got {document!r:.200}")
    return document


def stopwatch(system: Starling) -> Callable[[], Cost]:
    """A node that starts later counts from its start."""
    cpu, began, written = system.cpu(), time.monotonic(), system.written()
    return lambda: Cost(0, system.cpu() - cpu, time.monotonic() - began, system.written() - written)


def join(system: Starling) -> tuple[Any, Cost]:
    """Returns a fourth node, once it has stored all data, and the cost for all nodes."""
    system.settle(1, PATIENCE)
    node = system.mesh.admit("new", f"127.0.0.1:{mesh.free_ports(1)[0]}", system.first)
    node.log_level = "info"
    spent = stopwatch(system)
    system.pids.append(node.start().pid)
    node.wait_ready(PATIENCE)
    system.settle(1, PATIENCE)
    while re.search(r"^starling_state_values_staged [1-9]", metrics(node), re.MULTILINE):
        system.settle(1, PATIENCE)
    return node, spent()


def metrics(node: Any) -> str:
    return str(mesh.ask(node.socket, "/metrics")[1])


def many_keys(size: int, system: Starling) -> Figures:
    count = system.setup.scaled(size)
    system.ask("helper", "fill-keys", count)
    system.end_client("helper")
    node, cost = join(system)
    for number in [*range(0, count, count // 100 + 1), count - 1]:
        (entry,) = read(node, f"state/key/{number:018}")["items"]
        require(entry["value"] == f"{number:016}", f"the value of key {number} at the new node")
    yield "join-keys", size, cost.per(count)
    system.first.kill()
    system.pids = [system.first.start().wait_ready(PATIENCE).pid]
    spent = stopwatch(system)
    changes = read(system.first, f"history/key/{0:018}")["items"]
    cost = spent()
    require(len(changes) == 1, "one change in the history of the oldest key")
    yield "history", size, cost.per(count)


def large_set(size: int, system: Starling) -> Figures:
    count = system.setup.scaled(size)
    system.ask("helper", "fill-set", count)
    node, cost = join(system)
    (entry,) = read(node, "state?prefix=set")["items"]
    require(len(entry["value"]) == count, f"{count} elements at the new node")
    yield "join-set", size, cost.per(count)


def backlog(system: Starling) -> Figures:
    """The last third of the offers that fill the queue to a size is timed."""
    queued, patience = 0, min(1, 10 * system.setup.scale)
    for size in 0, 300, 3_000, 30_000:
        count, timed = system.setup.scaled(size), system.setup.scaled(size // 3)
        system.ask("helper", "queue", count - timed - queued)
        if size:
            system.settle()
            yield "offer", size, system.cost("helper", "queue", timed, 1)[0].per(timed)
        queued = count
        time.sleep(SETTLED * patience)
        spent = stopwatch(system)
        time.sleep(IDLE * patience)
        idle = spent()
        # A count makes the nodes work, so it follows the measurement.
        counts = system.ask("helper", "task-counts")[2]
        unfinished = counts["waiting"] + counts["open"]
        require(unfinished == count, f"{count} waiting tasks, but got {counts}")
        yield "idle", size, idle.per(idle.elapsed)


def suspended(system: Starling) -> Figures:
    system.prepare("worker")
    system.ask("helper", "naps", 2)
    for size, tasks in zip(ROWS["suspended"].sizes, (5, 1), strict=True):
        steps = system.setup.scaled(size)
        cost, last = system.cost("helper", "naps", steps, tasks)
        require(last.result > steps, f"a run for each of {steps} steps, but got {last.result}")
        yield "suspended", size, cost.per(steps)


def beside_held(kind: str, system: Starling) -> Figures:
    """The renewals of the held locks during the calls count too."""
    held = 0
    for size in ROWS[kind].sizes:
        system.ask("helper", f"hold-{kind}", count=system.setup.scaled(size) - held)
        held = system.setup.scaled(size)
        system.ask("py", kind)
        cost = median(system.cost("py", kind, "-", system.setup.scaled(100))[0] for _ in range(3))
        require(system.ask("helper", "held")[2] == held, f"that {held} are still held")
        yield kind, size, cost


# Each entry has the rows that a scenario yields.
SCENARIOS: list[tuple[str, Callable[[Starling], Figures]]] = [
    *(("join-keys history", partial(many_keys, size)) for size in ROWS["join-keys"].sizes),
    *(("join-set", partial(large_set, size)) for size in ROWS["join-set"].sizes),
    ("offer idle", backlog),
    ("suspended", suspended),
    *((kind, partial(beside_held, kind)) for kind in ("claim", "lease")),
]
