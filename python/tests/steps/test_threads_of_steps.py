"""Threads of a step keep what release 0.2 allowed them, and find what it has recorded."""

from __future__ import annotations

from concurrent.futures import ThreadPoolExecutor
from typing import Any

from starling import BlockingTask
from starling.steps import step_log
from starling.steps.enclosing import started_by
from starling.testing import PrivateMesh


async def test_a_thread_of_a_step_holds_locks_and_reservations(dev: PrivateMesh) -> None:
    def work(_: None, task: BlockingTask[None]) -> list[int]:
        def job(number: int) -> int:
            with (
                task.lock(f"lock-{number}", f"threads/{number}"),
                task.reserve(f"budget-{number}", "threads", 10) as held,
            ):
                held.settle(1)
                return task.step(f"double-{number}", lambda: 2 * number)

        def in_pool() -> list[int]:
            with ThreadPoolExecutor(2) as pool:
                return list(pool.map(job, [1, 2]))

        return task.step("outer", in_pool)

    async with dev.connect() as mesh:
        await mesh.set_limit("threads", 100)
        mesh.skill("locks-in-threads")(work)
        assert await mesh.offer("locks-in-threads", attempts=1) == [2, 4]


async def test_a_thread_finds_the_subtask_that_it_offered_before_an_upgrade(
    dev: PrivateMesh, monkeypatch: Any
) -> None:
    runs: list[int] = []

    def work(_: None, task: BlockingTask[None]) -> None:
        def in_pool() -> None:
            with ThreadPoolExecutor(1) as pool:
                pool.submit(task.offer, "pay-once", 5).result()
            if step_log.enclosing_step == started_by.get:
                monkeypatch.undo()
                raise ConnectionError

        task.step("outer", in_pool)

    monkeypatch.setattr(step_log, "enclosing_step", started_by.get)  # as in release 0.2
    async with dev.connect() as mesh:
        mesh.skill("pay-once")(lambda amount: runs.append(amount))
        mesh.skill("upgraded")(work)
        await mesh.offer("upgraded")
    assert runs == [5]
