"""One disk after another hangs and returns, and then all disks are slow.

It measures how long each kind of work pauses on the healthy nodes.
"""

import asyncio
import time
from collections import defaultdict
from collections.abc import Iterator
from itertools import pairwise
from pathlib import Path

import checks
from clients import Run
from cluster import Cluster
from history import NODES
from load import Load
from stalled_disks import SLOW_SYNC_MS, disk_variables

PAUSE_MAX = 15  # seconds
CALM = 30  # seconds after each fault, in which the node rejoins


class Disks(Cluster):
    def switch(self, node: int, name: str) -> Path:
        return self._folder / f"n{node}.{name}"

    def stalls(self) -> list[int]:
        """How often each node has paused itself."""
        logs = (self._folder / f"n{node}.log" for node in NODES)
        return [log.read_text().count("node.disk_stalled") for log in logs]

    def _variables(self, node: int) -> dict[str, str]:
        return disk_variables(self._folder, f"n{node}")


def longest_gap(times: Iterator[float], began: float, ended: float) -> float:
    inside = sorted([began, ended, *(each for each in times if began < each < ended)])
    return max(later - earlier for earlier, later in pairwise(inside))


def pauses(run: Run, struck: int, began: float, ended: float) -> dict[str, float]:
    """For a lock or a strict write, the longest time without a success; else the slowest item."""
    longest: dict[str, float] = defaultdict(float)
    for node in set(NODES) - {struck}:
        calls = (x for x in run.history.strict if x.node == node and x.kind != "read")
        successes = (x.ended for x in calls if x.outcome == "applied" and x.ended)
        longest["strict write"] = max(longest["strict write"], longest_gap(successes, began, ended))
    for kind in "lease", "act", "claim":
        holds = (x.began for x in run.history.holds if x.kind == kind and x.node != struck)
        longest[kind] = longest_gap(holds, began, ended)
    for (kind, _), work in run.work.items():
        done = work.ended or work.ended_at_struck_node or time.monotonic()
        if work.node != struck and began - CALM / 3 < work.began < ended:
            longest[kind] = max(longest[kind], done - work.began)
    return longest


async def exercise(cluster: Disks, run: Run, program: Path, seconds: float) -> list[str]:
    periods: list[tuple[float, float]] = []
    async with Load(cluster, run) as load:
        load.start()
        load.watch_results()
        await asyncio.sleep(CALM / 3)
        for node in NODES:
            print(f"the disk of n{node} hangs for {seconds:g} s", flush=True)
            began, run.struck = time.monotonic(), [node]
            run.history.faults.append(f"{began:.3f} the disk of n{node} hangs")
            cluster.switch(node, "hangs").touch()
            await asyncio.sleep(seconds)
            cluster.switch(node, "hangs").unlink()
            run.struck = []
            await asyncio.sleep(CALM * 2 / 3)
            periods.append((began, time.monotonic()))
            await asyncio.sleep(CALM / 3)
        print(f"every sync takes {SLOW_SYNC_MS} ms for {seconds:g} s", flush=True)
        for node in NODES:
            cluster.switch(node, "slow").touch()
        await asyncio.sleep(seconds)
        for node in NODES:
            cluster.switch(node, "slow").unlink()
        await load.finish(lambda: checks.quick_violations(run.history))
    violations = checks.violations(run.history, program)
    if (stalls := cluster.stalls()) != [1] * len(NODES):
        violations.append(f"stalls.count: the nodes paused {stalls} times, instead of once each")
    measured = [pauses(run, node, *periods[node]) for node in NODES]
    print("longest pause on the healthy nodes in seconds, for each stalled node")
    for kind in measured[0]:
        print(f"  {kind:<14}" + "".join(f"{each[kind]:6.1f}" for each in measured))
        if (longest := max(each[kind] for each in measured)) > PAUSE_MAX:
            violations.append(f"stalls.pause: {kind} paused for {longest:.1f} s")
    return violations
