"""Runs generated programs in the simulator of Python agents, and audits their books.

    scripts/python --file tests/programs/test_programs.py --sim-seeds 500

Each seed is another program with its own faults. PROGRAM_SERIES names another series of them.
"""

import os
import random

import starling
from books import Books, audit
from program import Author
from starling.testing import simulate

FAULTS = ("kill", "pause-agent", "crash", "pause", "partition", "delay")
ANY_FAULT = (*FAULTS, "crash-all", "partition-all")
POLICY = {
    "records": {"ledger/": {"strict": True}, "file/": {"strict": True}},
    "skills": {"blocking": {"max_running": 2}},
}
SERIES = os.environ.get("PROGRAM_SERIES", "")
AGENTS = ("worker", "worker", "staff", "first_client", "second_client")


async def run_program(sim, nodes, label):
    dice = random.Random(f"{SERIES} {label} {random.random()}")
    books = Books(Author(dice).program())
    print(books.program)
    for name, takes in ("note", 0), ("outside", 0.05), ("outside_blocking", 0.05):
        sim.fake(f"actors:{name}", books.enter, takes=takes)
    for name in AGENTS:
        sim.start(f"actors:{name}", node=dice.randint(1, nodes))
    await books.has_ended.wait()
    await sim.settle()
    async with starling.connect("auditor") as mesh:
        flaws = await audit(books, mesh)
    assert not flaws, f"the books differ: {flaws}"


@simulate(seeds=15, faults=FAULTS, policy=POLICY)
async def test_three_nodes_with_a_quorum(sim):
    await run_program(sim, 3, "quorum")


@simulate(seeds=40, faults=ANY_FAULT, policy=POLICY)
async def test_three_nodes(sim):
    await run_program(sim, 3, "")


@simulate(seeds=15, nodes=12, faults=ANY_FAULT, policy=POLICY)
async def test_twelve_nodes(sim):
    await run_program(sim, 12, "twelve")
