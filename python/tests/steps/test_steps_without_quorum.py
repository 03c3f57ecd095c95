"""What a task without a quorum cannot do is refused before it has an effect, and finally."""

from collections.abc import Awaitable, Callable
from typing import Any

import pytest

import starling
from starling import BlockingTask, Task
from starling.testing import Simulation, simulate

calm = simulate(seeds=0, faults=())

CALLS: dict[str, Callable[[Task[None], Callable[[], None]], Awaitable[Any]]] = {
    "step": lambda task, effect: task.step("pump", effect),
    "retried step": lambda task, effect: task.step("pump", effect, attempts=3),
    "save": lambda task, _: task.save(1),
    "emit": lambda task, _: task.emit("text"),
    "sleep": lambda task, _: task.sleep("rest", 1),
    "subtask": lambda task, _: task.offer("other"),
    "lock": lambda task, _: task.lock("lock", "k").__aenter__(),
    "reserve": lambda task, _: task.reserve("budget", "llm", 1).__aenter__(),
    "decide": lambda task, _: task.decide("vote", "go?", ["yes", "no"], electors=["risk"]),
}


@calm
async def test_each_call_is_refused_by_name_and_ends_the_task(sim: Simulation) -> None:
    seen: list[str] = []
    async with starling.connect("robot") as mesh:

        @mesh.skill("async")
        async def in_loop(name: str, task: Task[Any]) -> None:
            seen.append(name)
            await CALLS[name](task, lambda: seen.append("effect"))

        @mesh.skill("blocking")
        def in_thread(name: str, task: BlockingTask[str]) -> None:
            seen.append(name)
            task.step("pump", lambda: seen.append("effect"))

        for skill, name in [*(("async", name) for name in CALLS), ("blocking", "thread")]:
            with pytest.raises(starling.DeadLettered, match=r"NeedsKey: .* without a quorum"):
                await mesh.offer(skill, name, quorum=False)
    assert seen == [*CALLS, "thread"]


@calm
async def test_a_handler_that_goes_past_the_refusal_keeps_its_attempts(sim: Simulation) -> None:
    async with starling.connect("robot") as mesh:

        @mesh.skill("work")
        async def work(_: None, task: Task[None]) -> int:
            with pytest.raises(starling.NeedsKey) as refusal:
                await task.emit("text")
            assert refusal.value.changed == "no"
            assert task.attempt > 1
            return task.attempt

        assert await mesh.offer("work", quorum=False) == 2
