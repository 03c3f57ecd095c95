"""The columns of the table. To add one, write a function with @context, and give it verdicts."""

from __future__ import annotations

import asyncio
import importlib.util
import tempfile
from collections.abc import Awaitable, Callable
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from dataclasses import replace
from pathlib import Path
from types import ModuleType
from typing import Any, NamedTuple

import deployed
import starling
from awaited import Awaited, blocking_sleep, run_blocking
from column import PATIENCE, Column, Handler, PlannedError, perform, perform_in_handler, until
from operation import Operation, Outcome, Site
from writes import BALLAST, PREFIX, Write

Wrapper = Callable[[Column], Awaitable[None]]

EPHEMERAL_SECONDS = 3
FAR_SECONDS = 0.1  # the delay of a slow link


class Context(NamedTuple):
    name: str
    run: Wrapper
    place: str  # the Place in node/calls/call.hpp at which it makes its calls
    executions: int  # of each call
    intents: int = 1  # how many effects the program means to have
    drafts: int = 1  # only the last one's output remains
    has_id: bool = False  # all executions pass the same explicit id
    is_crash: bool = False  # the step did not fail, so a node may recognize any repeated call
    loses_receipts: bool = False
    needs_spare: bool = False  # the last node must not be a voter
    ephemeral: int | None = None


CONTEXTS: list[Context] = []


def context(place: str, executions: int, **facts: Any) -> Callable[[Wrapper], Wrapper]:
    def add(wrapper: Wrapper) -> Wrapper:
        name = wrapper.__name__.replace("_", "-")
        CONTEXTS.append(Context(name, wrapper, place, executions, **facts))
        return wrapper

    return add


async def fail() -> None:
    raise PlannedError


def failing(failed: set[str]) -> Handler:
    """Returns a handler that fails after the effect, and adds the operation to `failed`."""

    async def handler(operation: Operation, site: Site) -> None:
        try:
            await perform_in_handler(operation, replace(site, after=fail))
        finally:
            failed.add(operation.name)

    return handler


def slow_down(column: Column, node: int) -> None:
    for other in column.nodes:
        if other != node:
            column.sim.slow(node, other, FAR_SECONDS)


async def run_tasks(column: Column, **options: Any) -> None:
    await column.each(lambda operation: column.offer(operation, **options))
    await column.each(column.await_result)


@context("client", 2, has_id=True)
async def resent_at_another_node(column: Column) -> None:
    """The first node is far away, and busy with volatile keys, when the next task is offered."""

    async def send(mesh: starling.Mesh, node: int) -> None:
        await column.each(lambda each: perform(each, Site(column, mesh, node, id=each.name)))
        await column.finish_spawned()

    slow_down(column, 2)
    async with column.worker(2, skill="carry") as mesh:
        for batch in range(5):
            await mesh.write([("set", f"{PREFIX}volatile/{batch}-{n}", n) for n in range(200)])
        await send(mesh, 2)
    column.sim.heal()
    await asyncio.sleep(3)
    async with column.worker(3, skill="carry") as mesh:
        await send(mesh, 3)


@context("step", 2)
async def step(column: Column) -> None:
    """Even a wait or block is inside the step. It retries once, and is later replayed."""

    async def handler(operation: Operation, site: Site) -> None:
        async def work() -> None:
            is_first = operation.executions == 0
            await perform(operation, replace(site, after=fail) if is_first else replace(site))

        await deployed.step(site.task, "outer", work, attempts=2, backoff=0.1)
        await site.task.sleep("suspension", 1)

    async with column.worker(2, handler, suspend_after=0):
        await run_tasks(column)


@context("step", 2)
async def step_retried_elsewhere(column: Column) -> None:
    failed: set[str] = set()
    async with column.worker(2, failing(failed)):
        await column.each(lambda each: column.offer(each, backoff_min=10, backoff_max=10))
        await until(lambda: len(failed) == len(column.operations))
        await asyncio.sleep(1)
    async with column.worker(3):
        await column.each(column.await_result)


@context("step", 2)
async def renamed_in_an_accepted_build(column: Column) -> None:
    """The step fails after the effect, and a deploy renames it before its next try."""
    renaming = ModuleType("deployed")
    vars(renaming).update(
        vars(deployed), step=lambda task, name, work: deployed.step(task, f"new-{name}", work)
    )

    async def handler(operation: Operation, site: Site) -> None:
        await perform_in_handler(operation, replace(site, code=renaming))

    failed: set[str] = set()
    async with column.worker(2, failing(failed)):
        await column.each(lambda each: column.offer(each, backoff_min=10, backoff_max=10))
        await until(lambda: len(failed) == len(column.operations))
        await asyncio.sleep(1)
    column.version = "next"
    async with column.worker(2, handler):
        await column.office.accept_tasks(skill="work", rename={"do-*": "new-do-*"})
        await column.each(column.await_result)


def edited_code(folder: str) -> ModuleType:
    path = Path(folder, "deployed.py")
    path.write_text(Path(deployed.__file__).read_text().replace(*deployed.EDIT))
    specification = importlib.util.spec_from_file_location("deployed", path)
    assert specification is not None
    assert specification.loader is not None
    module = importlib.util.module_from_spec(specification)
    specification.loader.exec_module(module)
    return module


async def skip_two_hours(column: Column) -> None:
    await column.close_office()
    await column.sim.skip(2 * 3600)
    await asyncio.sleep(10)
    await column.open_office()
    await make_other_calls(column)


async def requeue_after_two_hours(column: Column, node: int, code: ModuleType) -> None:
    async def handler(operation: Operation, site: Site) -> None:
        await perform_in_handler(operation, replace(site, code=code))

    failed: set[str] = set()
    async with column.worker(2, failing(failed)):
        await column.each(lambda each: column.offer(each, attempts=1))
        await until(lambda: len(failed) == len(column.operations))
        await asyncio.sleep(10)
    await skip_two_hours(column)
    async with column.worker(node, handler):
        await column.each(lambda each: column.office.requeue_dead_letter(f"work-{each.name}"))
        await column.each(column.await_result)


@context("step", 2)
async def requeued_elsewhere_after_two_hours(column: Column) -> None:
    await requeue_after_two_hours(column, 3, deployed)


@context("step", 2)
async def requeued_after_two_hours_with_edited_code(column: Column) -> None:
    with tempfile.TemporaryDirectory() as folder:
        await requeue_after_two_hours(column, 2, edited_code(folder))


@context("step", 2, is_crash=True)
async def resumed_two_hours_after_a_crash(column: Column) -> None:
    """The worker's node dies some seconds after the effect, while the step is still running."""
    waiting: set[str] = set()

    async def handler(operation: Operation, site: Site) -> None:
        async def hang() -> None:
            waiting.add(operation.name)
            await asyncio.sleep(PATIENCE)

        await perform_in_handler(operation, replace(site, after=hang))

    async with column.worker(2, handler):
        await column.each(column.offer)
        await until(lambda: len(waiting) == len(column.operations))
        await asyncio.sleep(5)
        column.sim.kill(2)
        await asyncio.sleep(10)
    column.sim.heal()
    await asyncio.sleep(5)
    await skip_two_hours(column)
    async with column.worker(3):
        await column.each(column.await_result)


async def make_other_calls(column: Column) -> None:
    """A node forgets old ids only when it gets new ones."""
    async with column.connect(2) as mesh:
        for key in "other", f"{PREFIX}strict/other", f"{PREFIX}volatile/other":
            await mesh.set(key, 1, id="other")
        await mesh.publish("other", id="other")
        await mesh.send("other", 1, id="other")
        await mesh.mark("other", id="other")
    await asyncio.sleep(1)


@context("step", 2)
async def pool_thread(column: Column) -> None:
    """A step of a blocking handler gives the operation to a thread pool, and is retried once."""
    with starling.connect_sync("worker", node=column.sim.address(2), timeout=10) as mesh:

        @mesh.skill("work", slots=len(column.operations))
        def work(name: str, task: Any) -> None:
            operation = column.operations[name]

            def job() -> None:
                site = Site(column, Awaited(mesh), 2, Awaited(task), sleep=blocking_sleep)
                is_first = operation.executions == 0
                run_blocking(perform(operation, replace(site, after=fail) if is_first else site))

            def in_pool() -> None:
                with ThreadPoolExecutor(1) as pool:
                    pool.submit(job).result()

            task.step("outer", in_pool, attempts=2, backoff=0)  # a pause could end the run

        await run_tasks(column)


@context("client", 2, has_id=True)
async def redelivered_event(column: Column) -> None:
    """A consumer passes an id that it makes from the event, and fails once."""
    seen: list[str] = []
    async with column.worker(2, skill="carry") as mesh:

        @mesh.on("wanted", group="wanted", since="start", attempts=2, backoff=0.1, slots=64)
        async def handle(event: Any) -> None:
            operation = column.operations[event.subject]
            await perform(operation, Site(column, mesh, 2, event=event, id=event.id))
            seen.append(operation.name)
            if event.attempt == 1:
                raise PlannedError

        await column.each(lambda each: column.office.publish("wanted", subject=each.name))
        await until(lambda: len(seen) == 2 * len(column.operations))
        await asyncio.sleep(3)
    for dead in await column.office.dead_events():
        error = dead.reason.rpartition("(")[2].removesuffix(")")
        outcome = Outcome(error, "no", message=dead.reason)
        column.operations[dead.event.subject].outcomes[:] = [outcome]


@context("client", 1)
async def task_without_a_quorum(column: Column) -> None:
    async with column.worker(2, perform) as mesh:

        async def offer(operation: Operation) -> None:
            try:
                await mesh.offer("work", operation.name, quorum=False, within=PATIENCE)
            except starling.Error as error:
                operation.note_error(error)

        await column.each(offer)


@context("step", 2, intents=2, drafts=2)
async def second_draft(column: Column) -> None:
    """A check rejects the first result. Steps have the draft in their names, and blocks do not."""

    async def handler(operation: Operation, site: Site) -> int:
        draft = len(site.task.feedback)
        await perform_in_handler(operation, replace(site, round=draft))
        return draft

    @column.office.skill("review", slots=len(column.operations))
    async def review(work: Any) -> Any:
        return {"accept": work["result"] > 0, "reason": "once more"}

    async with column.worker(2, handler):
        await run_tasks(column, check="review")


@context("step", 2, intents=2)
async def resumed_after_a_save(column: Column) -> None:
    """A loop of two rounds saves after each, and is suspended."""

    async def handler(operation: Operation, site: Site) -> None:
        task = site.task
        for turn in range((task.saved or {}).get("turn", 0), 2):
            await perform_in_handler(operation, replace(site, round=turn, block=f"block-{turn}"))
            await task.save({**(task.saved or {}), "turn": turn + 1})
            await task.sleep(f"suspension-{turn}", 1)

    async with column.worker(2, handler, suspend_after=0):
        await run_tasks(column)


async def lose_node(column: Column, fault: Callable[[int], None], pause: float = 0) -> None:
    """A call is made just after the fault. A wait or block is before it. Then the task moves."""
    waiting: set[str] = set()
    is_cut = asyncio.Event()

    async def handler(operation: Operation, site: Site) -> None:
        async def await_cut() -> None:
            waiting.add(operation.name)
            await is_cut.wait()

        async def hang() -> None:
            await await_cut()
            await asyncio.sleep(PATIENCE)
            raise PlannedError

        site = replace(site, in_lock=hang, after=hang, is_cut_off=True)
        if operation.is_stepped:
            site.before = await_cut
        await perform_in_handler(operation, site)

    async with column.worker(2, handler):
        await column.each(column.offer)
        await until(lambda: len(waiting) == len(column.operations))
        fault(2)
        is_cut.set()
        await asyncio.sleep(pause)
        async with column.worker(3):
            await asyncio.sleep(25)
            column.sim.heal()
            await column.each(column.await_result)
            await asyncio.sleep(10)


@context("step", 2, loses_receipts=True)
async def node_cut_off(column: Column) -> None:
    await lose_node(column, column.sim.cut)


@context("step", 2, loses_receipts=True)
async def disk_stalls(column: Column) -> None:
    """The other voters may still grant the node a lock, which the next run waits out."""
    await lose_node(column, column.sim.stall, pause=40)


@context("client", 1)
async def disk_has_stalled(column: Column) -> None:
    """The node has already paused itself when the call arrives."""
    async with column.connect(2) as mesh:
        column.sim.stall(2)
        with suppress(starling.CommitStalled):
            await mesh.set("other", 1)
        with suppress(TimeoutError):
            async with asyncio.timeout(PATIENCE):
                await column.each(lambda each: perform(each, Site(column, mesh, 2)))
        column.sim.heal()
        await asyncio.sleep(10)


async def suspend_at(column: Column, node: int, operations: list[Operation]) -> None:
    """Carries the operations out there in tasks, which then wait for resume(), blocks open."""
    waiting: set[str] = set()
    async with column.worker(node, suspending(waiting), suspend_after=0):
        await asyncio.gather(*map(column.offer, operations))
        await until(lambda: len(waiting) == len(operations))
        await asyncio.sleep(3)


def suspending(waiting: set[str]) -> Handler:
    async def handler(operation: Operation, site: Site) -> None:
        async def wait() -> None:
            waiting.add(operation.name)
            await site.task.wait_event("resumption", "resume")

        if operation.is_stepped:
            await perform_in_handler(operation, site)
            await wait()
        else:
            await perform(operation, replace(site, after=wait))

    return handler


async def resume(column: Column, operations: list[Operation]) -> None:
    async with column.worker(2, suspending(set())):
        await column.office.publish("resume")
        await asyncio.gather(*map(column.await_result, operations))


async def leave_after_writing_offline(column: Column, node: int) -> None:
    """What needs no peer is written offline. The node leaves as soon as a slow link is back."""
    operations = list(column.operations.values())
    online = [each for each in operations if each.needs_peers]
    await suspend_at(column, node, online)
    column.sim.cut(node)
    await asyncio.sleep(5)
    async with column.connect(node) as mesh:
        ballast = [f"{BALLAST}{number}" for number in range(200)]
        await asyncio.gather(*(mesh.set(key, key.ljust(1500)) for key in ballast))
        offline = [each for each in operations if each not in online]
        await asyncio.gather(*(perform(each, Site(column, mesh, node)) for each in offline))
    column.sim.heal()
    slow_down(column, node)
    while not await column.office.ls(ballast[0], values=False):
        await asyncio.sleep(0.05)
    await column.sim.leave(node)
    await resume(column, online)
    records = await asyncio.gather(*map(column.office.get, ballast), return_exceptions=True)
    if lost := sum(isinstance(record, Exception) or not record for record in records):
        for each in offline:
            if isinstance(each, Write) and each.kind.storage == "disk":
                each.flaws.append(f"{lost} values that were written beside it are lost")


@context("step", 1)
async def voter_leaves(column: Column) -> None:
    await leave_after_writing_offline(column, 3)


@context("step", 1, needs_spare=True)
async def spare_leaves(column: Column) -> None:
    await leave_after_writing_offline(column, column.nodes[-1])


@context("step", 1, needs_spare=True, ephemeral=EPHEMERAL_SECONDS)
async def ephemeral_node_vanishes(column: Column) -> None:
    operations = list(column.operations.values())
    await suspend_at(column, column.nodes[-1], operations)
    column.sim.kill(column.nodes[-1])
    while len(await column.office.members()) == len(column.nodes):
        await asyncio.sleep(1)
    await resume(column, operations)


@context("leaving_node", 1, needs_spare=True)
async def node_is_leaving(column: Column) -> None:
    """The node has sent its farewell, but it is cut off, and gets no confirmation."""
    node = column.nodes[-1]
    slow_down(column, node)
    async with column.connect(node) as mesh:
        leaving = asyncio.create_task(column.sim.leave(node))
        with suppress(starling.NodeClosed):
            while True:
                await mesh.get("other")
                await asyncio.sleep(FAR_SECONDS / 4)
        column.sim.cut(node)
        with suppress(starling.Error):
            await leaving
        await column.each(lambda each: perform(each, Site(column, mesh, node)))
    column.sim.heal()
    await asyncio.sleep(10)
