#!/usr/bin/env python3
"""Runs five real nodes under network and process faults, and checks what their clients saw.

    sudo tests/nemesis/run.py --program build/release/starling --seed 7
    sudo tests/nemesis/run.py --program build/release/starling --graph line
    sudo tests/nemesis/run.py --program build/release/starling --lifecycle
    sudo tests/nemesis/run.py --upgrade-to build/release/tests/starling_next
    sudo tests/nemesis/run.py --program build/release/starling --stall 60

With --graph, only the links of a line or of two sites remain, and the faults come on top.
With --lifecycle, the operator's procedures take the place of the faults: all five machines are
replaced one after another, a node is removed, and the mesh recovers from the loss of three at once.
With --upgrade-to, a rolling restart and then a rolling upgrade take their place.
With --stall, each disk hangs in turn, and it prints how long the work of the other nodes pauses.

The seed fixes the faults and each client's choices, but not their interleaving. After a failure,
the logs, the journals and history.json stay in the folder that is printed.
Exit code: 0 passed, 1 failed, 77 this machine lacks root, nftables or network namespaces.
"""

import argparse
import asyncio
import contextlib
import dataclasses
import json
import logging
import os
import shutil
import signal
import sys
import tempfile
import time
from collections import Counter
from pathlib import Path
from typing import Any

sys.dont_write_bytecode = True
sys.path.insert(0, str(Path(__file__).resolve().parents[2] / "python"))

import checks
import faults
import graphs
import lifecycle
import stalls
import upgrade
from clients import POLICY, Run
from cluster import Cluster
from history import NODES, History
from load import PATIENCE, Load
from network import Unsupported

SKIPPED = 77


def start_mesh(cluster: Cluster, policy: dict[str, Any]) -> None:
    cluster.create_mesh()
    deadline = time.monotonic() + PATIENCE
    for node in NODES:
        while not cluster.socket(node).exists() and time.monotonic() < deadline:
            time.sleep(0.05)
        where = f"--node=unix:{cluster.socket(node)}"
        cluster.starling("status", "--wait", f"--timeout={PATIENCE}s", where)
    cluster.starling("apply", where, f"--timeout={PATIENCE}s", given=json.dumps(policy))


async def inject_faults(cluster: Cluster, run: Run, schedule: list[faults.Fault]) -> None:
    for fault in schedule:
        await asyncio.sleep(fault.calm)
        print(f"{fault.kind} for {fault.lasts:.1f} s, nodes {fault.order}", flush=True)
        run.history.faults.append(f"{time.monotonic():.3f} {fault}")
        run.struck = fault.struck
        async with faults.injected(cluster, fault):
            await asyncio.sleep(fault.lasts)
        run.struck = []


async def exercise(
    cluster: Cluster, run: Run, schedule: list[faults.Fault], program: Path, graph: str | None
) -> list[str]:
    async with Load(cluster, run) as load:
        load.start()
        if graph:
            await graphs.cut(cluster, run, graph)
        await inject_faults(cluster, run, schedule)
        await load.finish(lambda: checks.quick_violations(run.history))
    return checks.violations(run.history, program)


def run_mode(options: argparse.Namespace, run: Run, folder: Path) -> list[str]:
    """Returns the violations."""
    program = options.program.resolve()
    kind = upgrade.Releases if options.upgrade_to else stalls.Disks if options.stall else Cluster
    cluster = (lifecycle.Fleet if options.lifecycle else kind)(program, folder)
    with contextlib.closing(cluster):
        cluster.create_network()
        print(f"seed {options.seed}, files in {folder}", flush=True)
        start_mesh(cluster, POLICY | lifecycle.POLICY if options.lifecycle else POLICY)
        if isinstance(cluster, lifecycle.Fleet):
            return asyncio.run(lifecycle.exercise(cluster, run, program))
        if isinstance(cluster, upgrade.Releases):
            newer = options.upgrade_to.resolve()
            return asyncio.run(upgrade.exercise(cluster, run, program, newer, options.pause))
        if isinstance(cluster, stalls.Disks):
            return asyncio.run(stalls.exercise(cluster, run, program, options.stall))
        schedule = faults.schedule(options.seed, options.duration, options.longest, options.faults)
        return asyncio.run(exercise(cluster, run, schedule, program, options.graph))


def report(history: History, violations: list[str]) -> None:
    lengths = {name: len(items) for name, items in vars(history).items()}
    print(", ".join(f"{count} {name}" for name, count in lengths.items()))
    shown: Counter[str] = Counter()
    for violation in violations:
        shown[rule := violation.partition(":")[0]] += 1
        if shown[rule] <= 3:
            print("violated", violation)


def parse_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(
        description=__doc__,
        epilog="faults:\n" + "".join(f"  {k:<12}{text}\n" for k, text in faults.KINDS.items()),
        formatter_class=argparse.RawDescriptionHelpFormatter,
    )
    add = parser.add_argument
    program = os.environ.get("STARLING_PROGRAM", "build/release/starling")
    add("--program", type=Path, default=program, help="the starling program (%(default)s)")
    add("--seed", type=int, default=1)
    add("--duration", type=float, default=55, help="seconds with faults (%(default)s)")
    add("--longest", type=float, default=12, help="seconds that a fault may last (%(default)s)")
    add("--faults", nargs="+", choices=faults.KINDS, default=list(faults.KINDS), metavar="KIND")
    add("--graph", choices=faults.GRAPHS, help="the links that remain before the first fault")
    add("--lifecycle", action="store_true", help="replace, remove and recover instead of faults")
    add("--upgrade-to", type=Path, metavar="PROGRAM", help="upgrade to it instead of faults")
    add("--stall", type=float, metavar="SECONDS", help="hang each disk so long instead of faults")
    add("--slowdown", type=float, default=1, help="divides the request rate of the clients")
    add("--pause", type=float, default=1, help="seconds after each restart of --upgrade-to")
    options = parser.parse_args()
    modes = [each for each in (options.upgrade_to, options.lifecycle, options.stall) if each]
    if len(modes) > 1:
        parser.error("--upgrade-to, --lifecycle and --stall exclude each other")
    if not options.upgrade_to and options.pause != parser.get_default("pause"):
        parser.error("--pause has an effect only with --upgrade-to")
    scheduling = ("duration", "longest", "faults", "graph")
    has_schedule = any(vars(options)[x] != parser.get_default(x) for x in scheduling)
    if modes and has_schedule:
        parser.error("--duration, --longest, --faults and --graph have no effect without faults")
    if options.longest <= 0 or options.duration <= options.longest / 2 + 1:
        parser.error("--longest must be positive, and --duration must leave time for a fault")
    return options


def main() -> int:
    options = parse_options()
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(1))
    folder = Path(tempfile.mkdtemp(prefix="nemesis-"))
    logging.basicConfig(filename=folder / "clients.log")
    run = Run(options.seed, slowdown=options.slowdown)
    try:
        violations = run_mode(options, run, folder)
    except Unsupported as reason:
        shutil.rmtree(folder)
        print(f"skipped: {reason}")
        return SKIPPED
    (folder / "history.json").write_text(json.dumps(dataclasses.asdict(run.history)))
    report(run.history, violations)
    if violations:
        print(f"seed {options.seed} failed; see {folder}")
        return 1
    shutil.rmtree(folder)
    print(f"seed {options.seed} passed")
    return 0


if __name__ == "__main__":
    sys.exit(main())
