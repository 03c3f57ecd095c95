"""A draining worker hands a task over at a save."""

import asyncio
import secrets
import time
from typing import Any

import pytest
from conftest import PATIENCE

import starling
from starling.testing import PrivateMesh


async def until_draining(task: Any) -> None:
    while not task._log.link.is_draining:
        await asyncio.sleep(0.01)


async def across_a_drain(dev: PrivateMesh, register: Any, started: asyncio.Event, data: Any) -> Any:
    """The agent "old" drains once the task has started, and then the agent "new" connects."""
    skill, old = f"drain-{secrets.token_hex(4)}", starling.Agent("old", timeout=PATIENCE, grace=600)
    async with dev.connect("new", timeout=PATIENCE) as new:
        async with old.running() as mesh:
            register(mesh, skill)
            id = (await new.offer(skill, data, attempts=1, wait=False)).id
            await started.wait()
        register(new, skill)
        return await new.result(id)


@pytest.mark.parametrize("form", ["async", "blocking", "unread", "in a step", "beside a step"])
async def test_a_loop_moves_at_its_save_if_it_can_resume_there(dev: PrivateMesh, form: str) -> None:
    started, loop, slow_runs = asyncio.Event(), asyncio.get_running_loop(), []

    async def pages(task: Any) -> list[str]:
        done = [] if form == "unread" else task.saved or []
        while len(done) < 3:
            started.set()
            if task._log.agent == "old":
                await until_draining(task)
            await task.save(done := [*done, task._log.agent])
        return done

    def blocking(task: Any) -> list[str]:
        done = task.saved or []
        while len(done) < 3:
            loop.call_soon_threadsafe(started.set)
            while task._log.agent == "old" and not task._log.link.is_draining:
                time.sleep(0.01)
            task.save(done := [*done, task._log.agent])
        return done

    async def in_a_step(task: Any) -> Any:
        return await task.step("all", lambda: pages(task))

    async def beside_a_step(task: Any) -> Any:
        async def slow() -> None:
            slow_runs.append(task._log.agent)
            is_slow.set()
            while not task.saved:
                await asyncio.sleep(0.01)
            await asyncio.sleep(0.1)

        is_slow = asyncio.Event()
        step = asyncio.create_task(task.step("slow", slow))
        await (step if task.saved else is_slow.wait())
        return (await asyncio.gather(pages(task), step))[0]

    others = {"blocking": blocking, "in a step": in_a_step, "beside a step": beside_a_step}
    handler = others.get(form, pages)
    done = await across_a_drain(dev, lambda mesh, x: mesh.skill(x)(handler), started, None)
    assert done == (["old"] * 3 if form in ("unread", "in a step") else ["old", "new", "new"])
    assert slow_runs in ([], ["old"])
