"""The rows that only the handler of a task can do."""

from __future__ import annotations

import asyncio
from collections.abc import Iterator
from contextlib import contextmanager
from typing import TYPE_CHECKING, Any

import starling
from calls import BUDGET, Served, Spending
from operation import Operation, Repeat, Site

if TYPE_CHECKING:
    from column import Column

RIVAL_SECONDS = 4


class OfTask(Operation):
    needs_task, is_stepped = True, False


class Step(OfTask):
    name = "task-step"

    async def do(self, site: Site) -> None:
        await site.task.step(f"count-{site.round}", lambda: self.effects.append(site.round))


class Save(OfTask):
    """It saves unless the saved state says that it has."""

    name = "task-save"

    async def do(self, site: Site) -> None:
        saved, mark = site.task.saved or {}, f"saved-{site.round}"
        if mark not in saved:
            await site.task.save({**saved, mark: True})
            self.effects.append(mark)


class Wait(OfTask):
    """Its effects are the events that it takes, of more than it needs."""

    name = "task-wait"

    async def prepare(self, column: Column) -> None:
        for number in range(4):
            await column.office.publish("awaited", number)

    async def do(self, site: Site) -> None:
        self.effects.append((await site.task.wait_event(f"event-{site.round}", "awaited")).data)

    async def read(self, mesh: starling.Mesh) -> Any:
        return len(set(self.effects))


class Subtask(OfTask, Served):
    name = "task-subtask"

    async def do(self, site: Site) -> None:
        await site.task.offer(self.name, name=f"subtask-{site.round}")


class Lock(OfTask):
    """Whenever it uses the lock, a rival task queues for it. No two may use it at once."""

    name = "task-lock"

    def __init__(self) -> None:
        super().__init__()
        self._users: list[str] = []

    @contextmanager
    def _using(self, user: str) -> Iterator[None]:
        if self._users:
            self.flaws.append(f"{user} used the lock at the same time as {self._users[0]}")
        self._users.append(user)
        try:
            yield
        finally:
            self._users.remove(user)

    def serve(self, office: starling.Mesh) -> None:
        async def use() -> None:
            with self._using("a rival"):
                await asyncio.sleep(RIVAL_SECONDS)

        @office.skill("rival", slots=8)
        async def rival(_: Any, task: Any) -> None:
            async with task.lock("lock", "contested"):
                await task.step("use", use)

    async def do(self, site: Site) -> None:
        async def use() -> None:
            with self._using(f"the run at node {site.node}"):
                site.column.spawn(lambda: site.column.office.offer("rival", wait=False))
                await site.sleep(1)
                await site.in_lock()
            self.effects.append(site.round)

        async with site.task.lock(site.block, "contested"):
            await site.task.step(f"use-{site.round}", use)
            await site.finish()


class Reserve(OfTask, Spending):
    name = "task-reserve"

    async def do(self, site: Site) -> None:
        async with site.task.reserve(site.block, self.name, 10) as held:
            await site.task.step(f"spend-{site.round}", lambda: None)
            held.settle(1)
            await site.finish()


class ReserveInTurn(Reserve):
    """Another agent holds the whole limit when it first asks."""

    name = "task-reserve-in-turn"
    _has_rival = False

    async def do(self, site: Site) -> None:
        async def hold() -> None:
            async with site.column.office.reserve(self.name, BUDGET) as held:
                await asyncio.sleep(RIVAL_SECONDS)
                held.settle(0)

        if not self._has_rival:
            self._has_rival = True
            site.column.spawn(hold)
            await site.sleep(1)
        await super().do(site)


class Charge(Spending):
    name, requests, repeat = "charge", "TaskChargeAsk", Repeat.AGAIN
    needs_task, takes_id = True, False

    async def do(self, site: Site) -> None:
        await site.task.check_limit(self.name)
        await site.task.charge(self.name, 1)


class Emit(Operation):
    name, repeat, needs_task = "task-emit", Repeat.OUTPUT, True

    async def do(self, site: Site) -> None:
        await site.task.emit(f"chunk {self.executions}")
        self.effects.append(site.task.id)

    async def read(self, mesh: starling.Mesh) -> Any:
        chunks: list[str] = []
        for task in dict.fromkeys(self.effects):
            async for chunk in mesh.output(task):
                del chunks[chunk.index :]
                chunks += [] if chunk.void else [chunk.data]
        return chunks

    def count(self, result: Any) -> int:
        """The chunk of the last execution must be the last one."""
        return len(result) if result[-1:] in ([], [f"chunk {self.executions}"]) else -1


class SubtaskOutput(OfTask):
    """Its effects are counted by the chunks of the subtasks, in the stream of their parent."""

    name = "task-subtask-output"

    def __init__(self) -> None:
        super().__init__()
        self._parents: dict[str, None] = {}

    def serve(self, office: starling.Mesh) -> None:
        @office.skill(self.name)
        async def speak(_: Any, task: Any) -> None:
            await task.emit("chunk")

    async def do(self, site: Site) -> None:
        await site.task.offer(self.name, name=f"speaker-{site.round}")
        self._parents[site.task.id] = None

    async def read(self, mesh: starling.Mesh) -> Any:
        seen = starling.OutputCollector()
        for parent in self._parents:
            async for chunk in mesh.output(parent, subtasks=True):
                seen.add(chunk)
        return sum(chunk.skill == self.name for chunk in seen.chunks)


TASK_CALLS: list[Operation] = [
    *(call() for call in (Step, Save, Wait, Subtask, Lock, Reserve, Emit, SubtaskOutput)),
    *(ReserveInTurn(), Charge()),
]
