"""Runs generated programs in the simulator of Python agents, and audits their books.

    scripts/python --file tests/programs/test_programs.py --sim-seeds 500

Each seed is another program with its own faults. PROGRAM_SERIES names another series of them.
PROGRAM_FOCUS lists kinds and contexts that every program uses, as in "lock slow" or "late".
"""

import asyncio
import os
import random

import starling
from audit import audit
from books import Books
from faults import Faults
from program import Author
from starling.testing import simulate
from world import ON_DISK

FAULTS = ("kill", "pause-agent", "crash", "pause", "partition", "delay")
ANY_FAULT = (*FAULTS, "crash-all", "partition-all")
POLICY = {
    "records": {
        "ledger/": {"strict": True},
        "file/": {"strict": True},
        "disk/": {"storage": "disk"},
        "volatile/": {"volatile": True, "ttl": "3h"},
    },
    "skills": {"blocking": {"max_running": 2}},
}
SERIES = os.environ.get("PROGRAM_SERIES", "")
FOCUS = os.environ.get("PROGRAM_FOCUS", "").split()
AGENTS = ("first_worker", "second_worker", "staff", "first_client", "second_client")
SETTINGS = {"policy": POLICY, "within": 4300}


async def run_program(sim, nodes, label):
    dice = random.Random(f"{SERIES} {label} {random.random()}")
    program = Author(dice, FOCUS).program(late_share=0.1 if nodes == 3 else 0)
    print(program)
    homes = [dice.randint(1, nodes) for _ in AGENTS]
    books = Books(program, Faults(sim, homes))
    async with starling.connect("author") as mesh:
        for kind in "memory", "disk":
            await mesh.set(f"{kind}/document", {"body": ON_DISK}, copies=nodes)
    await asyncio.sleep(1.5)  # a fault may begin a second before the action that it aims at
    for name, takes in ("note", 0), ("outside", 0.05), ("outside_blocking", 0.05):
        sim.fake(f"world:{name}", books.enter, takes=takes)
    for name, node in zip(AGENTS, homes, strict=True):
        sim.start(f"actors:{name}", node=node)
    await books.has_ended.wait()
    if books.faults.is_rehearsal:
        return
    await sim.settle()
    async with starling.connect("auditor") as mesh:
        flaws = await audit(books, mesh)
    assert not flaws, f"the books differ: {flaws}"


@simulate(seeds=8, faults=FAULTS, **SETTINGS)
async def test_three_nodes_with_a_quorum(sim):
    await run_program(sim, 3, "quorum")


@simulate(seeds=20, faults=ANY_FAULT, **SETTINGS)
async def test_three_nodes(sim):
    await run_program(sim, 3, "")


@simulate(seeds=6, nodes=12, faults=ANY_FAULT, **SETTINGS)
async def test_twelve_nodes(sim):
    await run_program(sim, 12, "twelve")
