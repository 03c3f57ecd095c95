"""Blocking code keeps its thread, and code that hangs harms only itself."""

import asyncio
import logging
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from typing import Any

import pytest

import starling
from starling.testing import Simulation, simulate
from starling.workers.worker_threads import JOBS_MAX

scripted = simulate(seeds=0, faults=())


def logged() -> list[str]:
    lines: list[str] = []
    handler = logging.Handler()
    handler.emit = lambda record: lines.append(record.getMessage())
    logging.getLogger("starling").addHandler(handler)
    return lines


def download(seconds: float) -> float:
    time.sleep(seconds)  # the log shows this line
    return seconds


@scripted
async def test_hung_calls_starve_neither_tasks_nor_the_application(sim: Simulation) -> None:
    async def fetch(seconds: float, task: starling.Task) -> float:
        return await task.step("download", lambda: asyncio.to_thread(download, seconds))

    lines = logged()
    async with starling.connect("worker", grace=2) as mesh:
        mesh.skill("fetch", slots=4)(fetch)
        bad = [mesh.offer("fetch", 9000, run_limit=0.5, attempts=1) for _ in range(JOBS_MAX + 1)]
        await asyncio.gather(*bad, return_exceptions=True)
        assert await mesh.offer("fetch", 0, run_limit=2, attempts=1) == 0
        assert await asyncio.to_thread(download, 0) == 0
        await asyncio.sleep(3)
    assert sum("the log shows this line" in each for each in lines) == JOBS_MAX + 1


@scripted
async def test_each_slot_has_a_thread_and_one_run_has_a_bounded_number(sim: Simulation) -> None:
    meeting = threading.Barrier(40)

    async def meet(_: None) -> None:
        await asyncio.to_thread(meeting.wait)

    def name() -> int:
        time.sleep(1)
        return id(threading.current_thread())

    async def many(_: None) -> int:
        return len(set(await asyncio.gather(*(asyncio.to_thread(name) for _ in range(100)))))

    async with starling.connect("worker") as mesh:
        mesh.skill("meet", slots=40)(meet)
        mesh.skill("many")(many)
        await asyncio.gather(*(mesh.offer("meet") for _ in range(40)))
        assert await mesh.offer("many") == JOBS_MAX


@scripted
async def test_a_default_pool_of_the_application_stays_in_use(sim: Simulation) -> None:
    async def where(_: None) -> str:
        return (await asyncio.to_thread(threading.current_thread)).name

    asyncio.get_running_loop().set_default_executor(ThreadPoolExecutor(1, "own"))
    async with starling.connect("worker") as mesh:
        mesh.skill("where")(where)
        assert await mesh.offer("where") == "own_0"


@pytest.mark.parametrize("kind", ["task", "step", "group", "subscriber", "mail"])
@scripted
async def test_a_slot_keeps_its_thread(sim: Simulation, kind: str) -> None:
    threads: list[threading.Thread] = []

    def handle(_: object) -> None:
        threads.append(threading.current_thread())

    async with starling.connect("worker") as mesh:
        mesh.skill("task")(handle)
        mesh.skill("step")(lambda _, task: task.step("one", lambda: handle(_), run_limit=5))
        mesh.on("group", group="group", slots=1)(handle)
        mesh.on("subscriber")(handle)
        mesh.on_mail(handle)
        await mesh.ready()
        for number in range(3):
            if kind in ("task", "step"):
                await mesh.offer(kind)
            else:
                await (mesh.send("worker", 1) if kind == "mail" else mesh.publish(kind, 1))
            while len(threads) <= number:
                await asyncio.sleep(0.1)
    assert len(set(threads)) == 1
    threads[0].join()


@pytest.mark.parametrize("kind", ["task", "event"])
@scripted
async def test_an_application_outlives_a_handler_that_blocks_all_slots(
    sim: Simulation, kind: str
) -> None:
    agent, lines, ended = starling.Agent("site", grace=2), logged(), []
    agent.skill("report")(download)
    agent.skill("other")(download)

    @agent.on("report", group="reports", slots=1, run_limit=1, attempts=1)
    def report(event: starling.Event) -> None:
        ended.append(download(event.data))

    async with agent.running() as mesh:
        if kind == "task":
            await mesh.offer("report", 60, run_limit=1, attempts=1, wait=False)
        else:
            await mesh.publish("report", 60)
        await asyncio.sleep(30)
        assert any("the log shows this line" in each for each in lines)
        assert await mesh.offer("other", 0, within=5) == 0
        assert await mesh.offer("report", 0, within=60) == 0
        await mesh.publish("report", 0)
        while 0 not in ended:
            await asyncio.sleep(1)


@pytest.mark.parametrize("grace", [2, 30])
@pytest.mark.parametrize("id", [None, "durable"])
@scripted
async def test_an_attempt_and_its_run_limit_begin_when_its_handler_does(
    sim: Simulation, grace: int, id: str | None
) -> None:
    durations = [20, 1.8]

    def work(_: Any) -> float:
        return download(durations.pop(0))

    async with starling.connect("worker", grace=grace) as mesh:
        mesh.skill("work", slots=2)(work)
        assert await mesh.offer("work", id=id, run_limit=2, attempts=2) == 1.8
