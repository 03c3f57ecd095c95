"""One simulated run: the mesh, its clients, and the operations that one context carries out.

Node 1 has the *office*, which serves what the operations call, and no context harms that node.
The operations happen at the other nodes, in clients with the name `worker`.
"""

from __future__ import annotations

import asyncio
import contextvars
from collections.abc import AsyncIterator, Awaitable, Callable, Iterable
from contextlib import asynccontextmanager, suppress
from typing import Any

import starling
from operation import Operation, Outcome, Site
from starling.testing import Simulation
from writes import Write

PATIENCE = 90  # virtual seconds, after which a cell fails and the others go on
DAY = 86400

Handler = Callable[[Operation, Site], Awaitable[Any]]


class PlannedError(Exception):
    """The failure that a context adds to an operation."""


async def until(condition: Callable[[], object]) -> None:
    """Gives up silently, because the verdict of a cell that is stuck says more."""
    for _ in range(PATIENCE * 4):
        if condition():
            return
        await asyncio.sleep(0.25)


async def perform(operation: Operation, site: Site) -> None:
    """Executes the operation once, and notes how that went."""
    await site.before()
    is_carried = operation.needs_task and site.task is None
    operation.executions += not is_carried
    try:
        if is_carried:
            await site.mesh.offer("carry", operation.name, id=site.id, within=PATIENCE)
            return
        await operation.do(site)
    except starling.Error as error:
        is_done = error.name == operation.done_already and operation.executions > 1
        operation.note_error(error, site.is_cut_off or is_done)
    except asyncio.CancelledError:
        operation.outcomes.append(Outcome("cancelled", "unknown", is_excused=True))
        raise
    except PlannedError:
        raise
    except Exception as error:
        operation.flaws.append(f"it raised {error!r}")  # a retry would hide it
        raise
    else:
        operation.outcomes.append(Outcome("", "yes"))
        if isinstance(operation, Write) and site.event is None and not site.is_cut_off:
            site.column.spawn(lambda: site.column.check_next_task(operation, site.node))
    await site.finish()


async def perform_in_handler(operation: Operation, site: Site) -> None:
    """Does it as the manual advises: a call inside a step, and a wait or block outside."""
    if operation.is_stepped:
        await site.code.step(site.task, f"do-{site.round}", lambda: perform(operation, site))
    else:
        await perform(operation, site)


class Column:
    def __init__(self, sim: Simulation, nodes: int, operations: Iterable[Operation]) -> None:
        self.sim = sim
        self.nodes = range(1, nodes + 1)
        self.operations = {each.name: each for each in operations}
        self.office: starling.Mesh
        self.version: str | None = None  # a deploy changes it, and so the workers' build
        self._loop = asyncio.get_running_loop()
        self._spawned: set[asyncio.Task[None]] = set()

    def connect(self, node: int, agent: str = "worker") -> starling.Mesh:
        address = self.sim.address(node)
        return starling.connect(agent, node=address, timeout=10, version=self.version)

    async def open_office(self) -> None:
        self.office = await self.connect(1, "office").__aenter__()
        self.office.skill("read", slots=len(self.operations))(self._read)
        for operation in self.operations.values():
            operation.serve(self.office)
        await self.office.ready()

    async def close_office(self) -> None:
        await self.finish_spawned()
        await self.office.__aexit__(None, None, None)

    async def each(self, work: Callable[[Operation], Awaitable[Any]]) -> None:
        await asyncio.gather(*map(work, self.operations.values()))

    def spawn(self, work: Callable[[], Awaitable[Any]]) -> None:
        """Runs `work` in the test's loop, outside any step. Any thread may call it."""

        async def run() -> None:
            await work()

        def start() -> None:
            self._spawned.add(self._loop.create_task(run()))

        self._loop.call_soon_threadsafe(start, context=contextvars.Context())

    async def finish_spawned(self) -> None:
        await asyncio.sleep(0)
        while self._spawned:
            await self._spawned.pop()

    # ---- workers and their tasks

    @asynccontextmanager
    async def worker(
        self, node: int, handler: Handler = perform_in_handler, skill: str = "work", **options: Any
    ) -> AsyncIterator[starling.Mesh]:
        """Serves the skill whose payload is the name of an operation."""
        options["revision"] = self.version or "first"  # each handler makes another build
        async with self.connect(node, options.pop("agent", "worker")) as mesh:

            @mesh.skill(skill, slots=len(self.operations), **options)
            async def work(name: str, task: Any) -> Any:
                return await handler(self.operations[name], Site(self, mesh, node, task))

            await mesh.ready()
            yield mesh

    async def offer(self, operation: Operation, **options: Any) -> None:
        name = operation.name
        await self.office.offer("work", name, id=f"work-{name}", wait=False, within=DAY, **options)

    async def await_result(self, operation: Operation) -> None:
        try:
            await self.office.result(f"work-{operation.name}", timeout=PATIENCE)
        except starling.DeadLettered as error:
            # The node ends a task for some refusals, even if the handler has caught them.
            messages = [each.message for each in operation.outcomes if each.error]
            if not any(message in error.message for message in messages):
                operation.note_error(error)
        except starling.Error as error:
            # The node also stops a task for a refusal that its handler has caught.
            stop = (await self.office.task(f"work-{operation.name}")).diverged
            if not any(each.error and each.message in stop for each in operation.outcomes):
                operation.note_error(error)

    # ---- the next task

    async def _read(self, name: str, task: Any) -> Any:
        try:
            result = await self.operations[name].read(self.office)
        except starling.Error as error:
            result = error.name
        return {"result": result, "behind": task.behind}

    async def check_next_task(self, write: Write, node: int) -> None:
        """A task that is offered after a write sees it, unless the task says that it is behind."""
        with suppress(starling.Error):  # the context may have ended the node by now
            async with self.connect(node, "planner") as planner:
                seen = await planner.offer("read", write.name, within=10)
            if write.count(seen["result"]) == 0 and not seen["behind"]:
                write.flaws.append("the next task did not see the write")
