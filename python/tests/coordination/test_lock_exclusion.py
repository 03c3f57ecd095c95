"""The lease under a task's lock, its fencing token, and the slot of a run without a quorum."""

import asyncio
import json
import tempfile
import time
from collections.abc import Awaitable, Callable
from contextlib import AsyncExitStack, ExitStack
from pathlib import Path
from typing import Any

import pytest
from token_mesh import TokenMesh

import starling
from starling import BlockingTask, Mesh, Task
from starling.testing import FakeTask, Simulation, call, simulate

calm = simulate(seeds=0, faults=())

LEASE = "/v1/leases/starling/task-lock/k"


async def until(condition: Callable[[], object]) -> None:
    while not condition():
        await asyncio.sleep(0.05)


async def is_leased(mesh: Mesh) -> bool:
    return bool((await mesh._node.call("GET", LEASE))["held"])


async def workers(sim: Simulation, stack: AsyncExitStack, **options: Any) -> dict[int, Mesh]:
    def connect(node: int) -> Any:
        return starling.connect("worker", node=sim.address(node), **options)

    return {node: await stack.enter_async_context(connect(node)) for node in (2, 3)}


class Ledger:
    """An outside system. The first step that uses it takes 20 seconds."""

    def __init__(self) -> None:
        self.nodes: list[int] = []
        self.writes: list[tuple[str, int]] = []  # the task and the fencing token

    def begin(self, node: int) -> range:
        self.nodes.append(node)
        return range(80 if len(self.nodes) == 1 else 4)

    def async_handler(self, node: int) -> Callable[..., Awaitable[None]]:
        async def handler(name: str, task: Task[str]) -> None:
            async def write() -> None:
                for _ in self.begin(node):
                    self.writes.append((name, lock.fence))
                    await asyncio.sleep(0.25)

            async with task.lock("customer", "customer/acme") as lock:
                await task.step("write", write)

        return handler

    def blocking_handler(self, node: int) -> Callable[..., None]:
        def handler(name: str, task: BlockingTask[str]) -> None:
            def write() -> None:
                for _ in self.begin(node):
                    if task.stopped:
                        return
                    self.writes.append((name, lock.fence))
                    time.sleep(0.25)

            with task.lock("customer", "customer/acme") as lock:
                task.step("write", write)

        return handler


@pytest.mark.parametrize("handler", [Ledger.async_handler, Ledger.blocking_handler])
@pytest.mark.parametrize("fault", [Simulation.cut, Simulation.kill])
@calm
async def test_a_run_that_loses_its_node_stops_before_the_next_one_enters_the_lock(
    sim: Simulation, handler: Any, fault: Any
) -> None:
    ledger = Ledger()
    async with AsyncExitStack() as stack, starling.connect("boss") as boss:
        for node, worker in (await workers(sim, stack)).items():
            worker.skill("sync", slots=2)(handler(ledger, node))
            await worker.ready()
        await boss.offer("sync", "first", id="first", wait=False)
        await until(lambda: ledger.writes)
        fault(sim, ledger.nodes[0])
        await boss.offer("sync", "second", id="second")
        await asyncio.sleep(20)
        sim.heal()
    assert ledger.writes == sorted(ledger.writes)
    assert len(set(ledger.writes)) == 3


@calm
async def test_losing_the_lease_uses_no_attempt(sim: Simulation) -> None:
    attempts: list[int] = []
    async with starling.connect("worker") as mesh:

        @mesh.skill("sync")
        async def sync(_: None, task: Task[None]) -> None:
            async def write() -> None:
                attempts.append(task.attempt)
                if len(attempts) < 3:
                    await mesh._node.call("POST", f"{LEASE}/release", {"fence": lock.fence})
                    await asyncio.sleep(60)

            async with task.lock("lock", "k") as lock:
                await task.step("write", write)

        await mesh.offer("sync", attempts=1, within=30)
    assert attempts == [1, 1, 1]


@calm
async def test_a_suspension_releases_the_lease(sim: Simulation) -> None:
    fences: list[int] = []
    async with starling.connect("worker") as mesh:

        @mesh.skill("sync", suspend_after=0.5)
        async def sync(_: None, task: Task[None]) -> None:
            async with task.lock("lock", "k") as lock:
                await task.step("before", lambda: fences.append(lock.fence))
                await task.sleep("long", 10)
                await task.step("after", lambda: fences.append(lock.fence))

        await mesh.offer("sync", id="t", wait=False)
        await asyncio.sleep(5)
        assert (await mesh.task("t")).state == "waiting"
        assert not await is_leased(mesh)
        await mesh.result("t")
        assert fences[0] < fences[1]


@calm
async def test_the_steps_of_a_failing_handler_keep_the_lease(sim: Simulation) -> None:
    held: list[bool] = []
    async with starling.connect("worker") as mesh:

        @mesh.skill("sync")
        async def sync(_: None, task: Task[None]) -> None:
            async def slow() -> None:
                await asyncio.sleep(2)
                held.append(await is_leased(mesh) and not await mesh.leases())

            async with task.lock("lock", "k"):
                await asyncio.gather(task.step("slow", slow), task.step("bad", lambda: 1 / 0))

        with pytest.raises(starling.DeadLettered):
            await mesh.offer("sync", attempts=1)
    assert held == [True]


@calm
async def test_a_handler_that_ignores_its_cancellation_frees_the_lock_after_the_grace_period(
    sim: Simulation,
) -> None:
    inside: list[str] = []
    async with starling.connect("worker", grace=3) as mesh:

        @mesh.skill("sync", slots=2)
        def sync(name: str, task: BlockingTask[str]) -> None:
            def write() -> None:
                inside.append(name)
                time.sleep(100 if name == "stuck" else 0)

            with task.lock("lock", "k"):
                task.step("write", write)

        await mesh.offer("sync", "stuck", id="stuck", wait=False)
        await until(lambda: inside)
        await mesh.cancel("stuck")
        await mesh.offer("sync", "next", within=20)


@calm
async def test_a_captured_fencing_token_does_not_repeat_an_update(sim: Simulation) -> None:
    fences: list[int] = []
    async with starling.connect("worker") as mesh:

        @mesh.skill("pay")
        async def pay(_: None, task: Task[None]) -> None:
            async def book() -> None:
                fences.append(fence := lock.fence)
                await mesh.update("a", lambda old: [*(old or []), fence])
                await mesh.update("b", lambda old: [*(old or []), lock.fence])
                assert task.attempt > 1

            async with task.lock("lock", "k") as lock:
                await task.step("book", book)

        await mesh.offer("pay")
        assert fences[0] < fences[1]
        assert (await mesh.get("a")).value == (await mesh.get("b")).value == fences[:1]


@calm
async def test_a_call_that_takes_effect_once_refuses_the_fencing_token(sim: Simulation) -> None:
    async with starling.connect("worker") as mesh:

        @mesh.skill("pay")
        async def pay(_: None, task: Task[None]) -> None:
            async def book() -> None:
                data = {"fences": [lock.fence]}
                for refused in (
                    mesh.send("audit", data),
                    mesh.publish("booked", data),
                    mesh.offer("audit", data),
                    task.offer("audit", data),
                    mesh.ask_human("Book?", details=data),
                    mesh.commit([], events=[("booked", data)]),
                    mesh.write([("set", "a", data), ("add", "count", 1)]),
                ):
                    with pytest.raises(starling.Invalid, match="fencing token"):
                        await refused
                await mesh.set("a", data)
                await mesh.publish("booked", int(lock.fence))

            async with task.lock("lock", "k") as lock:
                await task.step("book", book)

        await mesh.offer("pay", attempts=1)


def test_a_fake_task_has_a_fencing_token_only_inside_a_step() -> None:
    async def handler(_: None, task: Task[None]) -> Any:
        async with task.lock("lock", "k") as lock:
            with pytest.raises(starling.Invalid, match="only inside a step"):
                print(lock.fence)
            return await task.step("write", lambda: [lock.fence, json.dumps(lock.fence)])

    fence, text = asyncio.run(call(handler, FakeTask(None)))
    assert fence == int(text) > 0


async def step(task: Task[str], leg: Callable[[], Awaitable[None]]) -> None:
    await task.step("leg", leg)


async def save(task: Task[str], leg: Callable[[], Awaitable[None]]) -> None:
    await leg()
    await task.save(1)


async def first_step_in_lock(task: Task[str], leg: Callable[[], Awaitable[None]]) -> None:
    async with task.lock("lock", "k"):
        await leg()
        await task.step("leg", lambda: None)


async def lost_lease(task: Task[str], leg: Callable[[], Awaitable[None]]) -> None:
    async with task.lock("lock", "k"):
        await task.step("leg", leg)


@pytest.mark.parametrize("drive", [step, save, first_step_in_lock, lost_lease])
@calm
async def test_a_run_that_only_awaits_the_voters_lends_its_slot(
    sim: Simulation, drive: Any
) -> None:
    began: list[str] = []
    async with starling.connect("robot", node=sim.address(3)) as robot:

        @robot.skill("drive")
        async def handler(goal: str, task: Task[str]) -> None:
            async def leg() -> None:
                began.append(goal)
                await asyncio.sleep(2)

            await (drive(task, leg) if goal == "shelf" else leg())

        await robot.offer("drive", "shelf", id="shelf", wait=False)
        await until(lambda: began)
        sim.cut(3)
        for _ in range(3):
            await robot.offer("drive", "charger", quorum=False, within=15)
            await asyncio.sleep(5)
        sim.heal()
        await robot.result("shelf")


@calm
async def test_a_run_goes_on_only_when_the_task_in_its_slot_has_ended(sim: Simulation) -> None:
    driving: list[str] = []
    legs: list[list[str]] = []
    async with starling.connect("robot", node=sim.address(3)) as robot:

        async def leg(goal: str, seconds: float) -> None:
            driving.append(goal)
            legs.append(list(driving))
            await asyncio.sleep(seconds)
            driving.remove(goal)

        @robot.skill("drive")
        async def drive(goal: str, task: Task[str]) -> None:
            if goal == "charger":
                return await leg(goal, 15)
            await task.step("first", lambda: leg(goal, 1))
            await task.step("second", lambda: leg(goal, 1))
            return None

        await robot.offer("drive", "shelf", id="shelf", wait=False)
        await until(lambda: legs)
        sim.cut(3)
        await robot.offer("drive", "charger", quorum=False, wait=False)
        await until(lambda: "charger" in driving)
        sim.heal()
        await robot.result("shelf")
    assert legs[:2] == [["shelf"], ["charger"]]
    assert all(each == ["shelf"] for each in legs[2:])


def test_the_lease_of_a_lock_needs_the_rights_of_the_lock() -> None:
    with ExitStack() as stack:
        mesh = TokenMesh(Path(stack.enter_context(tempfile.TemporaryDirectory())), stack)
        worker, writer = mesh.agent("ann", "work,write:shop/"), mesh.agent("bob", "write:shop/")
        acquire = "POST /v1/leases/starling/task-lock/{}/acquire"
        assert worker.refusal(acquire.format("pay/7"), term_ms=5000) == "scope_missing"
        assert writer.refusal(acquire.format("shop/7"), term_ms=5000) == "scope_missing"
        assert worker(acquire.format("shop/7"), term_ms=5000)["fence"] > 0
