#!/usr/bin/env python3
"""Holds every kind of worker to the replay rules in rules.json, writes.toml and changes.toml.

    tests/replay/rules.py --cpp build/release/tests/replay.dir/rules_worker
    tests/replay/rules.py --workers shell fake --only "a crash"
    tests/replay/rules.py --workers typescript    only on request, as it needs typescript/dist
    tests/replay/rules.py --random 0..499    compares FakeTask with a node on random handlers

All cases run on one node, several at a time. When each task of a worker has ended or waits for its
crash, the worker is killed and started again. STARLING_PROGRAM names the program, else it is the
release build.
"""

from __future__ import annotations

import argparse
import asyncio
import importlib
import json
import logging
import os
import re
import sys
from collections import Counter
from pathlib import Path
from typing import Any

ROOT = Path(__file__).resolve().parents[2]
sys.dont_write_bytecode = True
sys.path.insert(1, str(ROOT / "python"))
os.environ.setdefault("STARLING_PROGRAM", str(ROOT / "build/release/starling"))

import starling  # noqa: E402 - the path above
from rules_deploys import deploy_all, deploy_cases  # noqa: E402
from rules_python import child, write_module  # noqa: E402
from rules_random import random_case  # noqa: E402
from rules_table import TABLE, Case, calls_in, cases, count, lines_of, text_of  # noqa: E402
from rules_workers import Workers, starling_says  # noqa: E402
from starling.testing import FakeTask, PrivateMesh, call  # noqa: E402

PATIENCE = 240.0  # seconds for all cases together
AT_ONCE = 12  # cases for each process, because a request that times out adds a try
LOOK = 0.1
STOP_LOOK = 3.0  # seconds between two looks for a stop


class Trial:
    """One case with one kind of worker."""

    def __init__(self, case: Case, worker: str, directory: Path) -> None:
        self.case, self.worker = case, worker
        self.id = f"{worker}-{case.number}"
        self.ledger = directory / self.id
        self.ledger.touch()
        self.requeues = list(case.requeues)
        self.crashes = self.stops = 0
        self.stopped_in = ""  # the epoch of the run that has stopped last
        self.ends: dict[str, str] = {}
        self.has_ended = False
        self.result: str | None = None
        self.why = ""

    @property
    def awaits_crash(self) -> bool:
        return lines_of(self.ledger).count("#crash") > self.crashes

    def is_new_stop(self, task: starling.TaskInfo) -> bool:
        """An accepted task shows its old stop until a worker has recorded for it."""
        runs = [each for each in task.document["attempts"] if each["executed"]]
        if task.why != "diverged" or runs[-1]["outcome"] != "suspended":
            return False
        earlier, self.stopped_in = self.stopped_in, runs[-1]["epoch"]
        return earlier != self.stopped_in

    async def play_in_turn(
        self, mesh: PrivateMesh, client: starling.Mesh, turns: asyncio.Semaphore
    ) -> None:
        async with turns:
            playing = asyncio.create_task(self.play(mesh, client))
            while not (playing.done() or self.awaits_crash):
                await asyncio.wait([playing], timeout=LOOK)
        await playing

    async def play(self, mesh: PrivateMesh, client: starling.Mesh) -> None:
        case = self.case
        # A task that crashes must not move to the second worker just before that is killed too.
        require = None if "decline" in json.dumps(case.handler) else '.agent == "first"'
        await client.offer(
            self.worker, case.payload(self.ledger), id=self.id, wait=False, attempts=case.attempts,
            backoff_min=0.001, backoff_max=0.001, require=require,
            check="review" if case.rejections else None)
        while not self.has_ended:
            try:
                self.result = (await client.result(self.id, timeout=STOP_LOOK)).strip()
            except TimeoutError:
                if not self.is_new_stop(await client.task(self.id)):
                    continue
                self.stops += 1
                self.why = await starling_says(mesh, "task", "show", self.id)
                if case.stops and self.stops == 1:
                    await starling_says(mesh, "task", "accept", self.id, case.stops, "s")
                    continue
            except starling.DeadLettered as dead:
                self.why = dead.message
                if self.requeues:
                    await client.requeue_dead_letter(
                        self.id, from_step=self.requeues.pop(0) or None)
                    continue
            self.ends = {key: await self.end_of(client, key) for key in case.ends}
            self.has_ended = True

    async def end_of(self, client: starling.Mesh, key: str) -> str:
        name = f"{key}/{self.id}"
        if f'["publish", "{key}"' not in json.dumps(self.case.handler):
            record = await client.get(name)
            return text_of(record.value if record else None)
        events = await client.request("GET", f"/v1/events/list?type={name}&from=start")
        return str(len(events["items"]))

    async def play_fake(self, module: Any) -> None:
        """Calls the handler until a node would end the task."""
        task = FakeTask(self.case.payload(self.ledger), skills={"child": child})
        handler, failures = getattr(module, f"asyncio_{self.case.number}"), 0
        while failures < self.case.attempts and self.result is None:
            steps = len(task.steps)
            run = asyncio.create_task(call(handler, task))
            await asyncio.wait([run])
            failures *= len(task.steps) == steps
            if run.cancelled() or isinstance(error := run.exception(), starling.Decline):
                continue
            self.why = repr(error)
            escaped = task._log.failures.behind(error) if error else []
            if isinstance(error, starling.Reject) or any(each.is_final for each in escaped):
                break
            failures += 1
            self.result = None if error else run.result().strip()
        self.has_ended = True

    @property
    def calls(self) -> str:
        return calls_in(self.ledger)

    def difference(self) -> str:
        case = self.case
        expected = [case.calls, case.result, case.ends, int(bool(case.stops))]
        found = [self.calls, self.result if self.has_ended else "no end", self.ends, self.stops]
        if case.stops and self.has_ended and self.result:
            found[:2] = expected[:2]
        if found == expected and not self.requeues:
            return ""
        return (f"{self.worker}: {case.case}\n  expected {expected}\n  got {found},"
                f" {len(self.requeues)} requeues unused; {self.why}")


async def supervise(workers: Workers, trials: list[Trial]) -> None:
    names = ["first", "second"]  # a decline needs another one
    while not all(each.has_ended for each in trials):
        with workers.running(*({"agent": name} for name in names)) as check:
            while not all(each.has_ended or each.awaits_crash for each in trials):
                check()
                await asyncio.sleep(LOOK)
            for each in trials:
                each.crashes += each.awaits_crash
        names = ["first"]


def review(work: dict[str, Any]) -> dict[str, Any]:
    data = work["data"]
    return {"accept": count(data["ledger"], "#review") > data["rejections"], "reason": "again"}


async def play_all(mesh: PrivateMesh, chosen: list[Case], trials: list[Trial], cpp: str) -> None:
    write_module(mesh.directory / "faked.py", chosen, 0)
    sys.path.append(str(mesh.directory))
    module = importlib.import_module("faked")
    async with mesh.connect("table", timeout=PATIENCE) as client:
        await client.apply_policy({"records": {"books/": {"strict": True}}})
        client.skill("child", slots=8)(child)
        client.skill("review", slots=8)(review)
        jobs = [each.play_fake(module) for each in trials if each.worker == "fake"]
        for kinds in Workers.KINDS:
            own = [each for each in trials if each.worker in kinds]
            turns = asyncio.Semaphore(AT_ONCE)
            jobs += [each.play_in_turn(mesh, client, turns) for each in own]
            jobs.append(supervise(Workers(mesh, kinds[0], chosen, cpp), own))
        try:
            await asyncio.wait_for(asyncio.gather(*jobs), PATIENCE)
        except TimeoutError:
            print("some tasks have not ended")


def uncovered_rows() -> list[str]:
    """The occasions in the design's table of strikes that have no case."""
    page = (ROOT / "docs/internals/design/choices.md").read_text()
    table = page.partition("| Occasion |")[2].partition("\n\n")[0]
    rows = re.findall(r"^\| (.*?\.) \|", table, re.MULTILINE)
    assert rows
    covered = {rule["rule"] for rule in TABLE["rules"] if rule["cases"]}
    return [f"no case covers: {row}" for row in rows if row not in covered]


def main() -> int:
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--workers", nargs="+", choices=TABLE["lacks"],
                        default=[each for each in TABLE["lacks"] if each != "typescript"])
    parser.add_argument("--only", default="", help="the cases whose names contain this")
    parser.add_argument("--cpp", help="the program that rules_worker.cpp builds",
                        default=str(ROOT / "build/release/tests/replay.dir/rules_worker"))
    parser.add_argument("--random", metavar="FIRST..LAST", help="these seeds replace the table")
    options = parser.parse_args()
    logging.getLogger("starling").setLevel(logging.CRITICAL)  # handlers fail on purpose
    chosen = [case for case in cases() if options.only in case.case]
    deploys = [case for case in deploy_cases() if options.only in case.case and not options.random]
    if options.random:
        first, _, last = options.random.partition("..")
        chosen = [random_case(seed) for seed in range(int(first), int(last or first) + 1)]
        options.workers = ["fake", "asyncio"]
    with PrivateMesh(1) as mesh:
        trials = [Trial(case, worker, mesh.directory)
                  for worker in options.workers for case in chosen if not case.lacking(worker)]
        asyncio.run(play_all(mesh, chosen, trials, options.cpp))
        for each in (each for each in trials if options.random and each.worker == "fake"):
            each.case.calls, each.case.result = each.calls, each.result
        differences = {each: text for each in trials if (text := each.difference())}
        flaws = asyncio.run(deploy_all(mesh, deploys, options.workers, options.cpp))
    faults = [*differences.values(), *flaws, *uncovered_rows()]
    print(*faults, f"{len(chosen)} cases and {len(deploys)} deploys", sep="\n")
    for worker in options.workers:
        passed = sum(each.worker == worker and each not in differences for each in trials)
        lacks = Counter(case.lacking(worker)[0] for case in chosen if case.lacking(worker))
        print(f"{worker}: {passed} pass", *(f"{n} need {x}" for x, n in lacks.items()), sep=", ")
    return 1 if faults or not (trials or deploys) else 0


if __name__ == "__main__":
    sys.exit(main())
