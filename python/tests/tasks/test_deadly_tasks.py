"""A task that kills its worker harms only itself."""

import asyncio
import os
import time
from collections.abc import Callable
from typing import Any

import pytest

import starling
from starling.testing import Simulation, simulate

scripted = simulate(seeds=0, faults=(), within=3000)


def note(name: str, what: str) -> None:
    """The tests replace it."""


def worker() -> None:
    """Both skills share the process."""
    agent = starling.Agent("worker")

    async def work(job: dict[str, Any], task: starling.Task) -> int:
        note(task.key, "begin")
        if job.get("kills"):
            await asyncio.sleep(0.7)
            note(task.key, "crash")
            os._exit(137)
        if job.get("subtask") and task.attempt > 2:
            await agent.mesh.offer("other", {"takes": 1}, id="subtask")
        await asyncio.sleep(job["takes"])
        note(task.key, "end")
        return task.attempt

    agent.skill("convert", slots=4)(work)
    agent.skill("other", slots=4)(work)
    agent.run()


def supervise(sim: Simulation) -> list[tuple[str, str, float]]:
    notes: list[tuple[str, str, float]] = []
    sim.fake(f"{__name__}:note", lambda name, what: notes.append((name, what, time.time())))
    sim.start(f"{__name__}:worker", node=2)
    return notes


def count(notes: list[tuple[str, str, float]], name: str, what: str) -> int:
    return sum(each[:2] == (name, what) for each in notes)


async def until(condition: Callable[[], object]) -> None:
    while not condition():
        await asyncio.sleep(0.1)


async def offer_beside_deadly(mesh: starling.Mesh, jobs: dict[str, Any], **options: Any) -> None:
    await mesh.offer("convert", {"kills": True}, id="deadly", wait=False)
    for name, job in jobs.items():
        skill = "other" if name == "c" else "convert"
        await mesh.offer(skill, job, id=name, wait=False, **options)


@scripted
async def test_only_the_deadly_task_is_dead_lettered(sim: Simulation) -> None:
    notes = supervise(sim)
    async with starling.connect("boss") as mesh:
        # Together they outlast the limit of each, which begins when its handler does.
        await offer_beside_deadly(mesh, {name: {"takes": 20} for name in "abc"}, run_limit=21)
        for name in "abc":
            await mesh.result(name)
        with pytest.raises(starling.DeadLettered):
            await mesh.result("deadly")
    assert [count(notes, name, "begin") for name in "abc"] == [3, 3, 3]


@scripted
async def test_a_suspect_waits_for_running_tasks_with_its_whole_run_limit(sim: Simulation) -> None:
    notes = supervise(sim)
    async with starling.connect("boss") as mesh:
        await mesh.offer("convert", {"kills": True}, id="deadly", run_limit=2, wait=False)
        await until(lambda: count(notes, "deadly", "crash") == 1)
        await until(lambda: count(notes, "deadly", "begin") == 2)
        await mesh.pause("convert")
        await until(lambda: count(notes, "deadly", "crash") == 2)
        await mesh.offer("other", {"takes": 20}, id="healthy", wait=False)
        await until(lambda: count(notes, "healthy", "begin") == 1)
        await mesh.resume("convert")
        await mesh.result("healthy")
        await until(lambda: count(notes, "deadly", "crash") == 3)
        ends = [each["outcome"] for each in (await mesh.task("deadly")).document["attempts"]]
    assert (count(notes, "healthy", "begin"), "run_limit" in ends) == (1, False)


@scripted
async def test_a_suspect_runs_its_subtask_in_the_same_process(sim: Simulation) -> None:
    notes = supervise(sim)
    async with starling.connect("boss") as mesh:
        await offer_beside_deadly(mesh, {"a": {"takes": 3, "subtask": True}})
        await until(lambda: count(notes, "deadly", "crash") == 2)
        await mesh.cancel("deadly")
        await mesh.result("a", timeout=30)
    assert count(notes, "subtask", "end") == 1


@scripted
async def test_a_suspect_that_runs_for_long_makes_room_again(sim: Simulation) -> None:
    notes = supervise(sim)
    async with starling.connect("boss") as mesh:
        await offer_beside_deadly(mesh, {"a": {"takes": 2000}})
        await until(lambda: count(notes, "deadly", "crash") == 2)
        await mesh.cancel("deadly")
        await until(lambda: count(notes, "a", "begin") == 3)
        await mesh.offer("convert", {"takes": 1}, within=100)
    assert count(notes, "a", "end") == 0
