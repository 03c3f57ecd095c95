"""A rolling upgrade under load, beside a rolling restart of the same nodes with the same program.

All checks of the fault test must pass, and the upgrade must cause no kind of error that a restart
does not cause. The upgrade is from the last release, or to starling_next (next_levels.cpp).
"""

import asyncio
import json
import random
import time
from collections import Counter
from pathlib import Path
from typing import Any

import checks
from clients import Run
from cluster import Cluster
from history import NODES
from lifecycle import NOT_PERMITTED, Stuck
from load import PATIENCE, Load

# The clients compete for keys and locks, so they get these errors without any restart.
CONTENTION = {"conflict", "claimed", "not_applied"}
# A client whose own node restarts can get these, although one short run may not show each of them.
OF_A_RESTART = {f"{x} at the restarted node" for x in ("connection_lost", "timed_out")}


class Releases(Cluster):
    """A mesh whose nodes may run different programs."""

    def replace(self, node: int, program: Path) -> None:
        """Stops the node as a service manager does. The next start() runs this program."""
        process = self._nodes[node]
        if process.poll() is None:
            process.terminate()
            if (code := process.wait(PATIENCE)) != 0:
                raise Stuck(f"n{node} exited with code {code} after SIGTERM")
        self._program = program

    def exit_code(self, node: int) -> int:
        return self._nodes[node].wait(PATIENCE)

    async def ask(self, node: int, *command: str) -> Any:
        options = (f"--node=unix:{self.socket(node)}", "--timeout=30s", "--json")
        return json.loads(await asyncio.to_thread(self.starling, *command, *options))

    def calls_that_need(self, new: Path) -> list[list[str]]:
        """Commands that the mesh refuses until the upgrade to this program has finished."""
        return [["mark", "trail"]] if new.name == "starling_next" else []


class Rollout:
    def __init__(self, cluster: Releases, run: Run, pause: float) -> None:
        self._cluster, self._run, self._pause = cluster, run, pause
        self._errors_seen = 0
        self._errors: Counter[str] = Counter()
        self._restarted = ""  # the name of the node that restarted last

    async def restart(self, node: int, program: Path) -> None:
        """Returns when the node is ready, reaches all voters, and has served load for a while."""
        self._count_errors()
        self._restarted = f"n{node}"
        self._run.history.faults.append(f"{time.monotonic():.3f} n{node} runs {program.name}")
        await asyncio.to_thread(self._cluster.replace, node, program)
        self._cluster.start(node)  # on this thread, because a node dies with its parent thread
        deadline = time.monotonic() + PATIENCE
        while not await self._is_back(node):
            if time.monotonic() > deadline or self._cluster.exits():
                raise Stuck(f"n{node} did not come back with {program.name}")
            await asyncio.sleep(0.1)
        await asyncio.sleep(self._pause)

    async def expect_refusal(self, node: int, error: str, *command: str) -> None:
        try:
            await self._cluster.ask(node, *command)
        except RuntimeError as refusal:
            if error in str(refusal):
                return
            raise
        raise Stuck(f"{' '.join(command)} succeeded at n{node}, expected {error}")

    def errors_of(self, phase: str) -> Counter[str]:
        """Prints and returns the errors of the clients since the last call, but for contention."""
        self._count_errors()
        found, self._errors = self._errors, Counter()
        print(f"{phase}: {found.total()} calls failed {dict(found)}", flush=True)
        return found

    def _count_errors(self) -> None:
        for error in self._run.history.errors[self._errors_seen :]:
            _, node, name = error.partition(":")[0].split()
            if name not in CONTENTION:
                where = "the restarted node" if node == self._restarted else "another node"
                self._errors[f"{name} at {where}"] += 1
        self._errors_seen = len(self._run.history.errors)

    async def _is_back(self, node: int) -> bool:
        try:
            status = await self._cluster.ask(node, "status")
        except RuntimeError:
            return False
        return bool(status["ready"]) and status["voters_available"] == len(NODES)


async def upgrade(cluster: Releases, rollout: Rollout, order: list[int], *programs: Path) -> None:
    old, new = programs
    for node in order[:-1]:
        await rollout.restart(node, new)
    for call in cluster.calls_that_need(new):
        await rollout.expect_refusal(order[0], "upgrade_needed", *call)
    await rollout.expect_refusal(order[0], "upgrade_blocked", "upgrade", "finish")
    await rollout.restart(order[-1], new)
    await rollout.restart(order[0], old)
    await rollout.restart(order[0], new)
    before = await cluster.ask(order[1], "upgrade")
    after = await cluster.ask(order[1], "upgrade", "finish")
    if after["level"] != before["level"] + 1:
        raise Stuck(f"the level went from {before['level']} to {after['level']}")


async def exercise(cluster: Releases, run: Run, old: Path, new: Path, pause: float) -> list[str]:
    """Returns the violations."""
    rollout = Rollout(cluster, run, pause)
    order = random.Random(f"{run.seed}/upgrade").sample(NODES, len(NODES))
    try:
        async with Load(cluster, run) as load:
            load.start()
            for node in [*order, order[0], order[0]]:
                await rollout.restart(node, old)
            of_restart = rollout.errors_of("7 restarts")
            await upgrade(cluster, rollout, order, old, new)
            await load.finish(lambda: checks.quick_violations(run.history))
            of_upgrade = rollout.errors_of("5 upgrades, a rollback, its upgrade and the finish")
        for node in NODES:
            for call in cluster.calls_that_need(new):
                await cluster.ask(node, *call)
        cluster.replace(order[0], old)
        cluster.start(order[0])
        if (code := cluster.exit_code(order[0])) != NOT_PERMITTED:
            raise Stuck(f"the old program exited with code {code} after the finish")
        await rollout.restart(order[0], new)
    except (Stuck, RuntimeError) as error:
        return [f"procedure: {error}"]
    further = sorted(of_upgrade.keys() - of_restart.keys() - OF_A_RESTART)
    errors = [f"upgrade.errors: a restart does not cause {name}" for name in further]
    return [*errors, *checks.violations(run.history, old)]
