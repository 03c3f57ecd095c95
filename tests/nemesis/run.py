#!/usr/bin/env python3
"""Runs five real nodes under network and process faults, and checks what their clients saw.

    sudo tests/nemesis/run.py --program build/release/starling --seed 7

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

sys.dont_write_bytecode = True
sys.path.insert(0, str(Path(__file__).resolve().parents[2] / "python"))

import starling

import checks
import faults
from clients import POLICY, Clients, Run
from cluster import Cluster, Unsupported
from history import NODES, History

SKIPPED = 77
LOAD_AFTER_FAULTS = 2
PATIENCE = 60  # seconds for the mesh to start, and to finish all work after the faults


def start_mesh(cluster: Cluster) -> None:
    cluster.create_mesh()
    deadline = time.monotonic() + PATIENCE
    for node in NODES:
        while not cluster.socket(node).exists() and time.monotonic() < deadline:
            time.sleep(0.05)
        where = f"--node=unix:{cluster.socket(node)}"
        cluster.starling("status", "--wait", f"--timeout={PATIENCE}s", where)
    cluster.starling("apply", where, f"--timeout={PATIENCE}s", given=json.dumps(POLICY))


async def inject_faults(cluster: Cluster, run: Run, schedule: list[faults.Fault]) -> None:
    for fault in schedule:
        await asyncio.sleep(fault.calm)
        print(f"{fault.kind} for {fault.lasts:.1f} s, nodes {fault.order}", flush=True)
        run.history.faults.append(f"{time.monotonic():.3f} {fault}")
        run.struck = fault.struck
        async with faults.injected(cluster, fault):
            await asyncio.sleep(fault.lasts)
        run.struck = []


async def await_convergence(history: History, all_clients: list[Clients]) -> None:
    """Reads the final state until it passes the checks or the time is over."""
    with contextlib.suppress(TimeoutError):
        async with asyncio.timeout(PATIENCE):
            while True:
                with contextlib.suppress(starling.Error):
                    history.replicas = [await each.survey() for each in all_clients]
                    if not checks.quick_violations(history):
                        return
                await asyncio.sleep(0.5)


async def exercise(cluster: Cluster, run: Run, schedule: list[faults.Fault]) -> None:
    all_clients = [Clients(run, node, cluster.socket(node)) for node in NODES]
    await asyncio.gather(*(each.connect() for each in all_clients))
    producers = [asyncio.create_task(job) for each in all_clients for job in each.producers()]
    consumers = [asyncio.create_task(job) for each in all_clients for job in each.consumers()]
    await inject_faults(cluster, run, schedule)
    await asyncio.sleep(LOAD_AFTER_FAULTS)
    run.is_loading = False
    await asyncio.wait(producers, timeout=PATIENCE)
    await await_convergence(run.history, all_clients)

    incidents = run.history.incidents
    incidents += [f"n{node} exited with code {code}" for node, code in cluster.exits().items()]
    for job in producers + consumers:
        if job.done() != (job in producers) or (
            job.done() and (job.cancelled() or job.exception())
        ):
            incidents.append(f"a client hangs or has failed: {job!r}")
        job.cancel()
    closing = [asyncio.create_task(each.close()) for each in all_clients]
    await asyncio.wait([*producers, *consumers, *closing], timeout=5)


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
    options = parser.parse_args()
    if options.longest <= 0 or options.duration <= options.longest / 2 + 1:
        parser.error("--longest must be positive, and --duration must leave time for a fault")
    return options


def main() -> int:
    options = parse_options()
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(1))
    folder = Path(tempfile.mkdtemp(prefix="nemesis-"))
    logging.basicConfig(filename=folder / "clients.log")
    program, run = options.program.resolve(), Run(options.seed)
    schedule = faults.schedule(options.seed, options.duration, options.longest, options.faults)
    try:
        with contextlib.closing(Cluster(program, folder)) as cluster:
            cluster.create_network()
            print(f"seed {options.seed}, files in {folder}", flush=True)
            start_mesh(cluster)
            asyncio.run(exercise(cluster, run, schedule))
    except Unsupported as reason:
        shutil.rmtree(folder)
        print(f"skipped: {reason}")
        return SKIPPED
    (folder / "history.json").write_text(json.dumps(dataclasses.asdict(run.history)))
    violations = checks.violations(run.history, program)
    report(run.history, violations)
    if violations:
        print(f"seed {options.seed} failed; see {folder}")
        return 1
    shutil.rmtree(folder)
    print(f"seed {options.seed} passed")
    return 0


if __name__ == "__main__":
    sys.exit(main())
