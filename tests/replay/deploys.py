#!/usr/bin/env python3
"""Deploys kinds of change to Python workers while a task is unfinished, on a real node.

    build/python/bin/python tests/replay/deploys.py               all kinds
    build/python/bin/python tests/replay/deploys.py --every 9     a sample
    build/python/bin/python tests/replay/deploys.py --only step-renamed

harmless_changes.txt and harmful_changes.txt have the kinds, each as a diff of a handler's body
under the line `== NAME: HARM, OUTCOME`. HARM is what a plain replay would do: `harmless`, `repeats`
an effect, `skips` one or hangs, or `fails`. No kind may do anything without an acceptance. Then
`replay --accept` runs, and the OUTCOME is one of these:

  accepted  It exits with 0. A harmless change finishes its task, and a harmful one has no effect.
  refused   It refuses a harmless change, and the command that it prints finishes the task.
  stops     It refuses a harmful change. After a careless `task accept` without differences, the
            worker stops the task before any effect, and a rollback finishes it.
  runs      The same, but the careless acceptance lets the change run.

Beside these, ten deploys in a row must need one command each.
"""

import argparse
import asyncio
import contextlib
import importlib.util
import logging
import os
import re
import shlex
import shutil
import subprocess
import sys
import tempfile
import textwrap
from collections import Counter
from dataclasses import dataclass
from pathlib import Path

HERE = Path(__file__).resolve().parent
ROOT = HERE.parents[1]
sys.dont_write_bytecode = True
sys.path.insert(1, str(ROOT / "python"))
os.environ.setdefault("STARLING_PROGRAM", str(ROOT / "build/release/starling"))

import shop  # noqa: E402 - the path above
from starling.testing import PrivateMesh  # noqa: E402

LOOK = 0.2  # seconds between two polls
PATIENCE = 120  # seconds for one kind, or one of the ten deploys
LANES = 4
# Their runs differ, so even the old code stops them, and each stop needs its printed --drop.
UNSTEADY = ("loop-over-outside-state", "handed-names-by-attempt")
# The target of `replay`. It has the state of the application, and no effect may happen in it.
AGENT = """
import os, shop, starling
from orders import order
if {has_bot}:
    shop.bot()
os.environ["EFFECT_TRAP"] = {trap!r}
shop.ledger.update({ledger})
shop.deployed.add({name!r})
agent = starling.Agent("shop")
agent.skill({name!r})(order)
"""


@dataclass
class Kind:
    name: str
    harm: str
    outcome: str
    diff: list

    def body(self, is_new):
        return "".join(line[2:] for line in self.diff if line[:1] in (" ", "-+"[is_new]))


def read_kinds():
    for table in ("harmless_changes.txt", "harmful_changes.txt"):
        for entry in (HERE / table).read_text().split("\n== ")[1:]:
            title, *diff = entry.splitlines(keepends=True)
            yield Kind(*re.split("[:,] ", title.strip()), diff)


class Release:
    """A handler in a script of its own, beside a copy of the application."""

    def __init__(self, mesh, skill, body):
        self.mesh, self.skill = mesh, skill
        self.folder = Path(tempfile.mkdtemp(dir=mesh.directory))
        shutil.copy(HERE / "shop.py", self.folder)
        path, start = self.folder / "orders.py", "async def"[6 * skill.startswith("blocking"):]
        head = f"from shop import *\nPROCESS = uuid.uuid4()\n{start} order(o, task):\n"
        path.write_text(head + textwrap.indent(body, "    "))
        spec = importlib.util.spec_from_file_location(f"orders_{self.folder.name}", path)
        module = sys.modules[spec.name] = importlib.util.module_from_spec(spec)
        spec.loader.exec_module(module)
        self.handler = module.order

    @contextlib.asynccontextmanager
    async def serving(self):
        async with self.mesh.connect("shop", timeout=PATIENCE) as worker:
            worker.skill(self.skill, suspend_after=0)(self.handler)
            await worker.ready()
            yield

    async def replay(self):
        target, trap = self.folder / "release.py", self.folder / "effect"
        target.write_text(AGENT.format(name=self.skill, has_bot=self.skill.startswith("agent"),
                                       ledger=dict(shop.ledger), trap=str(trap)))
        words = ["-m", "starling", "replay", target, "--skill", self.skill, "--accept"]
        done = await asyncio.to_thread(
            subprocess.run, [sys.executable, "-B", *words, "--timeout=60"], capture_output=True,
            text=True, env=self.mesh.environment | {"PYTHONPATH": f"{ROOT}/python:{self.folder}"})
        assert done.returncode in (0, 1), done
        assert not trap.exists(), "a replay has had an effect"
        return done


class Order:
    def __init__(self, mesh, client, skill, id):
        self.mesh, self.client, self.skill, self.id = mesh, client, skill, id
        self.effects, self.stage, self.said = shop.ledger[id], "", ""

    async def begin(self):
        order = {"id": self.id, "kind": self.skill, "euros": 50}
        await self.client.offer(self.skill, order, id=self.id, wait=False)
        await self.client.publish("early", subject=self.id)
        return await self.until("the old code", self.rests)

    def rests(self, task):
        if self.skill == "open-subtask-field":
            return task.why == "subtask" and self.effects
        if self.skill in UNSTEADY:
            return task.why == "diverged"
        waits = [each.name for each in task.waits]
        return task.state == "waiting" and (self.id in shop.drained or waits == ["gate"])

    async def until(self, stage, condition):
        self.stage = stage
        while not condition(task := await self.client.task(self.id)):
            await asyncio.sleep(LOOK)
        return task

    async def accept(self, *words):
        done = await asyncio.to_thread(self.mesh.run, *words, "--timeout=60s")
        assert done.returncode == 0, done.stderr

    async def finishes(self, stage, runs=0):
        task = await self.until(stage, lambda now: has_halted(now, runs))
        assert task.state == "done", (task.state, task.why, task.document.get("diverged"))
        assert len(set(self.effects)) == len(self.effects), "an effect has repeated"

    async def deploy(self, kind):
        old, new = (Release(self.mesh, kind.name, kind.body(is_new)) for is_new in (False, True))
        async with old.serving():
            await self.begin()
        shop.deployed.add(self.id)
        before = list(self.effects)
        async with new.serving():
            await self.client.publish("go", subject=self.id)
            task = await self.until("the new code", lambda now: now.why == "diverged")
            runs = task.document["executions"]
            assert self.effects == before, "it has run without an acceptance"
            replay = await new.replay()
            self.said = replay.stdout
            if kind.harm == "harmless":
                if replay.returncode:
                    commands = re.findall(r"starling (task accept .*)", replay.stdout)
                    assert commands, "no command was printed"
                    await self.accept(*shlex.split(commands[0], comments=True))
                while kind.name in UNSTEADY:
                    task = await self.until("a drop", lambda now, runs=runs: has_halted(now, runs))
                    if task.why != "diverged":
                        break
                    runs, printed = task.document["executions"], task.document["diverged"]["next"]
                    command = re.search(r"starling (task accept .* --drop .*)", printed)
                    await self.accept(*shlex.split(command[1], comments=True))
                await self.finishes("the acceptance", runs)
                return "refused" if replay.returncode else "accepted"
            if replay.returncode:
                assert (await self.client.task(self.id)).document["executions"] == runs
                await self.accept("task", "accept", self.id)
            task = await self.until("the acceptance", lambda now: has_halted(now, runs, "event"))
        if not replay.returncode:
            assert task.state != "done", "a harmful change was accepted"
            assert self.effects == before, "a harmful change has had an effect"
            return "accepted"
        if task.why != "diverged" or self.effects != before:
            return "runs"
        async with old.serving():
            await self.finishes("the rollback", task.document["executions"])
        return "stops"


def has_halted(task, runs, *whys):
    has_run = task.document["executions"] > runs
    return task.state in ("done", "dead") or (has_run and task.why in ("diverged", *whys))


async def outcome_of(kind, mesh, client, lanes):
    order = Order(mesh, client, kind.name, kind.name)
    try:
        async with lanes, asyncio.timeout(PATIENCE):
            return await order.deploy(kind)
    except (AssertionError, TimeoutError) as error:
        return f"{error!r} at {order.stage}, with {order.effects}\n{order.said}"


async def deploy_ten_times(mesh, client):
    """Each release adds a first step, begins a task, and wakes the one from four releases ago."""
    body = ('await task.step("charge", lambda: charge(o))\nawait gate(task)\n'
            'await task.step("ship", lambda: ship(o))\n')
    orders = []
    for number in range(11):
        body = f'await task.step("check-{number}", lambda: effect(o, "check-{number}"))\n' + body
        release = Release(mesh, "ten", body)
        async with asyncio.timeout(PATIENCE):
            replay = await release.replay()
            assert replay.returncode == 0, replay.stdout
            async with release.serving():
                orders.append(Order(mesh, client, "ten", f"ten-{number}"))
                await orders[-1].begin()
                for order in orders[:-4] if number < 10 else list(orders):
                    await client.publish("go", subject=order.id)
                    await order.finishes(f"release {number}")
                    assert len(order.effects) == number + 3, order.effects
                    orders.remove(order)


async def play(mesh, kinds):
    lanes = asyncio.Semaphore(LANES)
    async with mesh.connect("test", timeout=PATIENCE) as client:
        shop.serve_subtasks(client)
        found = await asyncio.gather(
            deploy_ten_times(mesh, client), *(outcome_of(x, mesh, client, lanes) for x in kinds))
    return found[1:]


def main():
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--every", type=int, default=1, metavar="N", help="only each Nth kind")
    parser.add_argument("--only", nargs="+", metavar="NAME")
    options = parser.parse_args()
    logging.disable(logging.CRITICAL)  # handlers fail and stop on purpose
    table = list(read_kinds())
    harmless = [each.outcome for each in table if each.harm == "harmless"]
    assert len(table) >= 112
    assert 2 * harmless.count("accepted") >= len(harmless)
    kinds = [x for x in table[::options.every] if not options.only or x.name in options.only]
    with PrivateMesh(1) as mesh:
        found = list(zip(kinds, asyncio.run(play(mesh, kinds)), strict=True))
    faults = [f"{kind.name}: {x}, not {kind.outcome}" for kind, x in found if x != kind.outcome]
    counts = Counter(("harmless" if kind.harm == "harmless" else "harmful", x)
                     for kind, x in found if x.isalpha())
    print(*faults, *(f"{harm}, {x}: {n}" for (harm, x), n in sorted(counts.items())), sep="\n")
    return int(bool(faults))


if __name__ == "__main__":
    sys.exit(main())
