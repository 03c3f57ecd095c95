"""The life of a cluster under load: machines are replaced, removed and lost.

The clients of a node stay, and follow it to each new machine. All checks must pass after the
replacements and the removal. After the forced recovery, those that allow for lost data must pass.
"""

import asyncio
import dataclasses
import json
import random
import shutil
import time
from collections.abc import Callable
from pathlib import Path
from typing import Any

import checks
from clients import Run
from cluster import PORT, Cluster, address
from history import NODES, History
from load import Load

POLICY: dict[str, Any] = {"voters": {"count": "auto", "replace_after": "5s"}}
STEP_PATIENCE = 180  # seconds for one step of a procedure
NOT_PERMITTED = 8  # the exit code of a node that was removed


class Stuck(Exception):
    """A procedure did not complete."""


class Fleet(Cluster):
    """A mesh that is founded with a secret. Its methods take the number of a machine."""

    def create_mesh(self) -> None:
        self.starling("cluster", "secret", f"--out={self.secret}")
        self._peers = list(NODES)
        for machine in NODES:
            self.start(machine)
        deadline = time.monotonic() + STEP_PATIENCE
        for machine in NODES:
            while not self.own_socket(machine).exists() and time.monotonic() < deadline:
                time.sleep(0.05)
            self.attach(machine, machine)

    @property
    def secret(self) -> Path:
        return self._folder / "cluster.secret"

    def own_socket(self, machine: int) -> Path:
        return self._folder / f"machine{machine}.sock"

    def attach(self, node: int, machine: int) -> None:
        """Leads the next connections of the node's clients to the machine."""
        link = self._folder / "link.sock"
        link.hardlink_to(self.own_socket(machine))
        link.replace(self.socket(node))

    def add(self, peers: list[int]) -> int:
        self._peers = peers
        self.start(machine := self._add_machine())
        return machine

    def exit_code(self, machine: int) -> int | None:
        return self._nodes[machine].poll()

    def destroy(self, *machines: int) -> None:
        """Kills the nodes at once, and deletes their disks."""
        for machine in machines:
            self._nodes[machine].kill()
        for machine in machines:
            self._nodes.pop(machine).wait()
            shutil.rmtree(self._folder / f"n{machine}")

    async def ask(self, machine: int, *command: str) -> Any:
        options = (f"--node=unix:{self.own_socket(machine)}", "--timeout=80s", "--json")
        return json.loads(await asyncio.to_thread(self.starling, *command, *options))

    def _options(self, node: int) -> dict[str, str]:
        return {
            "secret-file": str(self.secret),
            "peers": ",".join(f"{address(each)}:{PORT}" for each in self._peers),
            "http": f"unix:{self.own_socket(node)}",
        }


class Operator:
    """Each procedure returns when the mesh has five voters again."""

    def __init__(self, fleet: Fleet, run: Run) -> None:
        self._fleet, self._run, self._machines = fleet, run, run.machines
        self.pauses: dict[str, list[tuple[float, float]]] = {"planned": [], "after a crash": []}

    def note(self, text: str) -> None:
        print(text, flush=True)
        self._run.history.faults.append(f"{time.monotonic():.3f} {text}")

    async def await_voters(self) -> None:
        for machine in self._machines:
            await self._await_status(machine, lambda s: s["voters_available"] == len(NODES))

    async def replace(self, node: int, *, planned: bool) -> None:
        old, new = self._machines[node], await self._join(self._machines)
        await self._await_status(new, lambda status: status["spares"] > 0)
        began = time.monotonic()
        if planned:
            await self._fleet.ask(old, "leave", "--forever")
            await self._await_exit(old, 0)
        await self._lose([node])
        self._move(node, new)
        await self.await_voters()
        kind, ended = "planned" if planned else "after a crash", time.monotonic()
        self.pauses[kind].append(checks.strict_pauses(self._run.history, began, ended, node))
        self.note(f"replaced n{old} by n{new} ({kind}) in {ended - began:.1f} s")

    async def remove(self, node: int) -> None:
        """Revokes a node that still runs, and then adds another."""
        old = self._machines[node]
        others = [each for each in self._machines if each != old]
        secret = f"--secret-file={self._fleet.secret}"
        await self._fleet.ask(others[0], "member", "remove", f"n{old}", secret)
        await self._await_exit(old, NOT_PERMITTED)
        await self._lose([node])
        self._move(node, await self._join(others))
        await self.await_voters()
        self.note(f"removed n{old}, and added n{self._machines[node]}")

    async def recover(self, lost: list[int]) -> float:
        """Returns a time between the loss and the recovery."""
        survivors = [self._machines[node] for node in NODES if node not in lost]
        await self._lose(lost)
        await self._await_status(survivors[0], lambda s: s["voters_available"] < s["voters_needed"])
        began = time.monotonic()
        await self._fleet.ask(survivors[0], "mesh", "recover", "--force")
        self.note(
            f"lost three, and recovered at n{survivors[0]} in {time.monotonic() - began:.1f} s"
        )
        for node in lost:
            self._move(node, await self._join(survivors))
        await self.await_voters()
        return began

    async def _join(self, peers: list[int]) -> int:
        machine = self._fleet.add(list(peers))
        await self._await_status(machine, lambda status: status["ready"])
        return machine

    async def _lose(self, nodes: list[int]) -> None:
        self._run.struck = nodes
        await asyncio.sleep(0.2)  # so that their clients often hold a lock
        self._fleet.destroy(*(self._machines[node] for node in nodes))
        await asyncio.sleep(0.2)
        self._run.struck = []

    def _move(self, node: int, machine: int) -> None:
        self._machines[node] = machine
        self._fleet.attach(node, machine)

    async def _await_exit(self, machine: int, expected: int) -> None:
        deadline = time.monotonic() + STEP_PATIENCE
        while (code := self._fleet.exit_code(machine)) is None and time.monotonic() < deadline:
            await asyncio.sleep(0.1)
        if code != expected:
            raise Stuck(f"the exit code of n{machine} is {code}, expected {expected}")

    async def _await_status(self, machine: int, holds: Callable[[Any], bool]) -> None:
        deadline = time.monotonic() + STEP_PATIENCE
        while True:
            try:
                if holds(status := await self._fleet.ask(machine, "status")):
                    return
            except RuntimeError as error:
                status = error
            if time.monotonic() > deadline or self._fleet.exit_code(machine) is not None:
                raise Stuck(f"n{machine} did not reach the expected state: {status}")
            await asyncio.sleep(0.5)


def since(history: History, lengths: dict[str, int]) -> History:
    """The operations that were recorded after the history had these lengths."""
    later = {name: items[lengths[name] :] for name, items in vars(history).items()}
    keys = {offer.key for offer in history.offers[: lengths["offers"]]}
    later["offers"] = [offer for offer in later["offers"] if offer.key not in keys]
    later["executions"] = [each for each in history.executions if each.key not in keys]
    return dataclasses.replace(
        History(**later), replicas=history.replicas, incidents=history.incidents
    )


async def before_recovery(operator: Operator, load: Load, run: Run, rng: random.Random) -> None:
    load.start()
    await operator.await_voters()
    for turn, node in enumerate(rng.sample(NODES, len(NODES))):
        await operator.replace(node, planned=(turn + run.seed) % 2 == 0)
    for kind, pauses in operator.pauses.items():
        gap, slowest = (max(each) for each in zip(*pauses, strict=True))
        operator.note(
            f"replacement ({kind}): strict writes paused for at most {gap:.3f} s, "
            f"and the slowest one took {slowest:.3f} s"
        )
    await operator.remove(rng.choice(NODES))
    await load.finish(lambda: checks.quick_violations(run.history))


async def through_recovery(operator: Operator, load: Load, run: Run, lost: list[int]) -> list[str]:
    load.start()
    await asyncio.sleep(3)
    recovered = await operator.recover(lost)
    lengths = {name: len(items) for name, items in vars(run.history).items()}
    await asyncio.sleep(5)

    def violations() -> list[str]:
        return checks.recovery_violations(run.history, since(run.history, lengths), recovered)

    await load.finish(violations)
    return violations()


async def exercise(fleet: Fleet, run: Run, program: Path) -> list[str]:
    """Returns the violations."""
    run.copies = 2
    operator, rng = Operator(fleet, run), random.Random(f"{run.seed}/lifecycle")
    try:
        async with Load(fleet, run) as load:
            await before_recovery(operator, load, run, rng)
            if violations := await asyncio.to_thread(checks.violations, run.history, program):
                return violations
            operator.note("all checks passed before the forced recovery")
            return await through_recovery(operator, load, run, rng.sample(NODES, 3))
    except (Stuck, RuntimeError) as error:
        return [f"procedure: {error}"]
