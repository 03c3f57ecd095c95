#!/usr/bin/env python3
"""Runs random handlers on three real nodes, disturbs them, and compares them with a reference.

    tests/replay/generated.py --seeds 0..99 --at each        one trial for each fault and point
    tests/replay/generated.py --seeds 0..99 --at all         each fault at all points of one trial
    tests/replay/generated.py --seeds 100..2099 --at random  one fault at one point
    tests/replay/generated.py --seeds 7 --fault deploy --at 3

`each` includes `all`, and both include an undisturbed trial and one with all suspensions. A failed
trial prints its handler, its history and the options that repeat it. STARLING_PROGRAM names the
program, else it is the release build.
"""

import argparse
import asyncio
import logging
import os
import random
import sys
from collections import Counter
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
sys.dont_write_bytecode = True
sys.path.insert(1, str(ROOT / "python"))
os.environ.setdefault("STARLING_PROGRAM", str(ROOT / "build/release/starling"))

from script import script_of  # noqa: E402 - the path above
from starling.deploys import holding  # noqa: E402
from starling.testing import PrivateMesh  # noqa: E402
from trial import FAULTS, SUSPEND, Trial, points_of  # noqa: E402

ALL_FAULTS = ["none", SUSPEND, *FAULTS]


def plans_of(script, faults, at):
    """Returns the fault and the points of each trial."""
    points = {fault: points_of(script, fault) for fault in faults if fault in FAULTS}
    single = [(fault, [n]) for fault in points for n in points[fault]]
    whole = [(fault, points.get(fault, [])) for fault in faults if points.get(fault, True)]
    if at == "random":
        return [random.Random(script.seed).choice(single)] if single else whole
    if at == "each":
        return single + [plan for plan in whole if plan not in single]
    return whole if at == "all" else [plan for plan in single if plan[1] == [int(at)]]


def report(trial, in_full):
    at = trial.points[0] if len(trial.points) == 1 else "all"
    print(f"--seeds {trial.script.seed} --fault {trial.fault} --at {at}: {trial.difference}")
    if in_full:
        print(f"{trial.script}history:", *trial.history, sep="\n  ", flush=True)


async def play_all(mesh, options):
    first, _, last = options.seeds.partition("..")
    scripts = [await script_of(seed) for seed in range(int(first), int(last or first) + 1)]
    trials = (Trial(script, *plan)
              for script in scripts for plan in plans_of(script, options.fault, options.at))
    counts = Counter(handlers=len(scripts))

    async def play(lane):
        async with mesh.connect("test", node=1 + lane % 3, timeout=options.patience) as client:
            for trial in trials:
                await trial.play(mesh, client, f"lane-{lane}", options.patience)
                if trial.difference:
                    report(trial, counts["differences"] < options.show)
                counts.update(trials=1, faults=trial.faults, runs=trial.runs, stops=trial.stops,
                              reordered=int(trial.is_reordered),
                              differences=int(bool(trial.difference)))

    await asyncio.gather(*map(play, range(options.lanes)))
    print(", ".join(f"{count} {name}" for name, count in counts.items()))
    return counts["trials"] > 0 and not counts["differences"]


def main():
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--seeds", required=True, help="a seed, or FIRST..LAST")
    parser.add_argument("--at", default="all", help="each, all, random or the number of a move")
    parser.add_argument("--fault", nargs="+", choices=ALL_FAULTS, default=ALL_FAULTS)
    parser.add_argument("--lanes", type=int, default=16, help="concurrent trials")
    parser.add_argument("--patience", type=float, default=60, help="seconds for one move")
    parser.add_argument("--show", type=int, default=3, help="failed trials to print in full")
    options = parser.parse_args()
    logging.getLogger("starling").setLevel(logging.CRITICAL)  # handlers fail on purpose
    holding.STEPS_WITHIN = 0.3  # a stop waits for running steps, and these wait for their moves
    with PrivateMesh() as mesh:
        return 0 if asyncio.run(play_all(mesh, options)) else 1


if __name__ == "__main__":
    sys.exit(main())
