"""A new call in the block of a lock or a reservation that an earlier run has ended."""

import asyncio
import time
from concurrent.futures import ThreadPoolExecutor
from typing import Any

import pytest

import starling
from starling import BlockingTask, Mesh, Task
from starling.testing import FakeTask, Simulation, call, simulate

calm = simulate(seeds=0, faults=())


def review(mesh: Mesh, rejections: int = 1, seconds: float = 0) -> None:
    """The result of a handler is the number of its draft."""

    @mesh.skill("review", slots=3)
    async def _(work: dict[str, Any]) -> dict[str, Any]:
        await asyncio.sleep(seconds)
        return {"accept": work["result"] >= rejections, "reason": "once more"}


class Document:
    def __init__(self) -> None:
        self.editors = 0
        self.seen: list[int] = []

    def edit(self) -> None:
        self.editors += 1
        self.seen.append(self.editors)
        time.sleep(1)
        self.editors -= 1

    async def in_step(self, _: None, task: Task[None]) -> int:
        draft = len(task.feedback)
        async with task.lock("document", "d", timeout=60):
            await task.step(f"edit-{draft}", lambda: asyncio.to_thread(self.edit))
            await task.sleep(f"rest-{draft}", 1)
            await task.step(f"check-{draft}", lambda: None)
        return draft

    async def in_subtask(self, _: None, task: Task[None]) -> int:
        async with task.lock("document", "d"):
            await task.offer("change", len(task.feedback))
        return len(task.feedback)

    def in_thread(self, _: None, task: BlockingTask[None]) -> int:
        with task.lock("document", "d"):
            task.step(f"edit-{len(task.feedback)}", self.edit)
        return len(task.feedback)

    def in_pool(self, _: None, task: BlockingTask[None]) -> int:
        with task.lock("document", "d"), ThreadPoolExecutor() as pool:
            pool.submit(task.step, f"edit-{len(task.feedback)}", self.edit).result()
        return len(task.feedback)


@pytest.mark.parametrize("suspend_after", [0, 10])
@pytest.mark.parametrize("handler", ["in_step", "in_subtask", "in_thread", "in_pool"])
@calm
async def test_each_draft_takes_the_lock_again(
    sim: Simulation, handler: str, suspend_after: float
) -> None:
    document = Document()
    async with starling.connect("writer") as writer, starling.connect("editor") as editor:
        writer.skill("edit", slots=3, suspend_after=suspend_after)(getattr(document, handler))
        writer.skill("change", slots=3)(lambda _: document.edit())
        review(editor, rejections=2)
        drafts = await asyncio.gather(*(editor.offer("edit", check="review") for _ in range(3)))
        assert await editor.task_locks() == []
    assert drafts == [2] * 3
    assert document.seen == [1] * 9


@pytest.mark.parametrize("has_rival", [False, True])
@calm
async def test_a_new_step_after_a_replayed_one_fails_if_another_task_has_held_the_lock(
    sim: Simulation, has_rival: bool
) -> None:
    ran: list[str] = []
    async with starling.connect("writer") as writer, starling.connect("editor") as editor:

        @writer.skill("edit")
        async def edit(name: str, task: Task[str]) -> int:
            draft = len(task.feedback)
            async with task.lock("document", "d"):
                await task.step("read", lambda: ran.append(f"{name} reads"))
                try:
                    await task.step(f"edit-{draft}", lambda: ran.append(f"{name} edits"))
                except Exception:
                    ran.append("caught")
            return draft

        review(editor, seconds=5)
        await editor.offer("edit", "a", id="a", check="review", wait=False)
        await asyncio.sleep(2)
        if not has_rival:
            assert await editor.result("a") == 1
            assert ran == ["a reads", "a edits", "a edits"]
            return
        await editor.offer("edit", "b")
        for from_step in None, "document":
            with pytest.raises(starling.DeadLettered, match=r"lock_interrupted.*-step document"):
                await editor.result("a")
            assert ran[4:] == []
            await asyncio.sleep(2)
            assert await editor.task_locks() == []
            await editor.requeue_dead_letter("a", from_step=from_step)
        await editor.result("a")
        assert ran[4:6] == ["a reads", "a edits"]


@calm
async def test_a_wait_that_outlives_its_block_does_not_open_it_again(sim: Simulation) -> None:
    async with starling.connect("worker") as mesh:

        @mesh.skill("work", suspend_after=0)
        async def work(_: None, task: Task[None]) -> None:
            async with task.lock("lock", "k"):
                timer = asyncio.create_task(task.sleep("timer", 20))
                await task.step("write", lambda: asyncio.sleep(1))
            await task.sleep("short", 2)
            await timer

        await mesh.offer("work", id="t")
        assert not [each for each in (await mesh.task("t")).steps if "again" in each.name]


@pytest.mark.parametrize("owner", ["task", "mesh"])
@calm
async def test_each_draft_reserves_again_and_a_replay_does_not(sim: Simulation, owner: str) -> None:
    async with starling.connect("writer") as writer, starling.connect("editor") as editor:
        await writer.set_limit("llm", 1000)

        @writer.skill("edit", suspend_after=0)
        async def edit(_: None, task: Task[None]) -> int:
            draft = len(task.feedback)
            block: Any = task.reserve("budget", "llm", 100)
            async with block if owner == "task" else writer.reserve("llm", 100) as held:
                await task.step("outline", lambda: None)
                await task.step(f"write-{draft}", lambda: None)
                await task.sleep(f"inside-{draft}", 1)
                held.settle(30)
            await task.sleep(f"after-{draft}", 1)
            return draft

        review(editor, rejections=2)
        await editor.offer("edit", check="review")
        await asyncio.sleep(2)
        limit = await editor.limit("llm")
    assert limit.spent == 90
    assert not limit.held


def test_a_fake_task_reserves_again_for_a_step_that_a_deploy_adds() -> None:
    names = ["old"]

    async def handler(_: None, task: Task[None]) -> None:
        async with task.lock("lock", "k") as lock, task.reserve("budget", "llm", 100):
            for name in names:
                await task.step(name, lambda: lock.fence)

    task = FakeTask(None)
    asyncio.run(call(handler, task))
    names.append("new")
    for _ in range(2):
        asyncio.run(call(handler, task))
        assert task.spent == {"llm": 200}
    assert task.steps["old"] < task.steps["new"]


@calm
async def test_a_step_that_outlasts_its_block_keeps_other_tasks_out(sim: Simulation) -> None:
    document = Document()
    async with starling.connect("writer") as writer:

        @writer.skill("edit", slots=2)
        async def edit(_: None, task: Task[None]) -> None:
            async with task.lock("document", "d"):
                slow = task.step("edit", lambda: asyncio.to_thread(document.edit))
                failing = task.step("divide", lambda: 1 / 0)
                await asyncio.wait(
                    [asyncio.ensure_future(slow), asyncio.ensure_future(failing)],
                    return_when=asyncio.FIRST_EXCEPTION,
                )
            await task.step("later", lambda: asyncio.sleep(3))

        await asyncio.gather(writer.offer("edit"), writer.offer("edit"))
    assert document.seen == [1, 1]


@calm
async def test_no_new_step_runs_after_a_deploy_has_changed_the_key(sim: Simulation) -> None:
    keys, ran = ["customer/1", "cust/1"], []
    async with starling.connect("writer") as writer:

        @writer.skill("edit", suspend_after=0)
        async def edit(_: None, task: Task[None]) -> None:
            async with task.lock("customer", keys[-1]):
                del keys[1:]
                await task.sleep("rest", 1)
                await task.step("write", lambda: ran.append(1))

        await writer.offer("edit", id="a", wait=False)
        await asyncio.sleep(10)
        assert "now has the key 'customer/1'" in (await writer.task("a")).diverged
        assert ran == []
        await writer.accept_tasks("a", drop=["customer"])
        await writer.result("a")
    assert ran == [1]
