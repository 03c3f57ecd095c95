"""The recipes of the guide to patterns, run as they are written, under random faults."""

import asyncio
import re
import textwrap
from pathlib import Path

import starling
from starling.testing import simulate

GUIDE = (Path(__file__).resolve().parents[3] / "docs/guides/patterns.md").read_text()

under_faults = simulate(seeds=8, within=3000, policy={"records": {"jobs/": {"strict": True}}})


def recipe(heading, mesh):
    """The definitions of a section, without the lines that demonstrate them."""
    code = re.search(rf"## {heading}\n.*?```python\n(.*?)```", GUIDE, re.S)[1]
    names = {"mesh": mesh}
    exec(textwrap.dedent(code.rpartition("\n\n")[0]), names)
    return names


def saved(text):
    """The tests replace it."""


async def worker():
    async with starling.connect("worker") as mesh:
        flush = recipe("Debounce", mesh)["flush"]

        @mesh.skill("flush", slots=4)
        async def save(name, task):
            saved([task.key, await flush(name, task)])

        @mesh.skill("index", slots=4)
        async def index(name, task):
            await asyncio.sleep(2)

        await mesh.run()


def start(sim):
    for node in 2, 3:
        sim.start(f"{__name__}:worker", node=node)


async def repeated(call):
    while True:
        try:
            return await call()
        except (starling.NoQuorum, starling.Unknown):
            await asyncio.sleep(1)


@under_faults
async def test_a_name_has_at_most_one_unfinished_task(sim):
    async with starling.connect("client", timeout=120) as mesh:
        start(sim)
        offer_unique = recipe("One unfinished task for each name", mesh)["offer_unique"]
        ids = []
        for _ in range(8):
            offers = [repeated(lambda: offer_unique("index", "docs")) for _ in range(3)]
            for task in sorted(await asyncio.gather(*offers), key=lambda each: each.key):
                if task.id not in ids:
                    for earlier in ids:
                        assert (await mesh.task(earlier)).state in ("done", "dead")
                    ids.append(task.id)
            await asyncio.sleep(1.5)
        await mesh.result(ids[-1])
        assert (await repeated(lambda: offer_unique("index", "docs"))).id not in ids


@under_faults
async def test_debouncing_saves_the_last_edit_and_no_edit_twice(sim):
    taken = set()
    sim.fake(f"{__name__}:saved", lambda pair: taken.add(tuple(pair)))
    async with starling.connect("client", timeout=120) as mesh:
        start(sim)
        debounce, tasks = recipe("Debounce", mesh)["debounce"], set()
        for edit, pause in enumerate([0.2, 0.2, 2, 0.1, 5, 1.9, 2.1, 0]):
            tasks.add((await debounce("draft", edit, 2)).id)
            await asyncio.sleep(pause)
        for id in tasks:
            await mesh.result(id)
    edits = [edit for _, edit in sorted(taken)]
    assert len(edits) == len(tasks)
    assert edits == sorted(set(edits))
    assert edits[-1] == 7


@simulate(seeds=1, policy={"records": {"jobs/": {"strict": True}}})
async def test_an_edit_after_a_cancelled_save_is_saved(sim):
    taken = []
    sim.fake(f"{__name__}:saved", lambda pair: taken.append(pair[1]))
    async with starling.connect("client", timeout=120) as mesh:
        start(sim)
        debounce = recipe("Debounce", mesh)["debounce"]
        await mesh.cancel((await debounce("draft", "dropped", 600)).id)
        await mesh.result((await debounce("draft", "kept", 2)).id)
    assert set(taken) == {"kept"}
