"""The final output of a task has the chunks of its accepted result, and no others."""

from __future__ import annotations

import asyncio
import os
import sys
import threading
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

import pytest

from starling import BlockingTask, Mesh, Task, connect
from starling.testing import FakeTask, PrivateMesh, call


async def say(task: Task[Any], name: str) -> None:
    await task.step(name, lambda: task.emit(name))


async def output_of(mesh: Mesh, handler: Callable[..., Any], rejections: int = 0) -> list[Any]:
    """Runs a task whose check rejects its first results, and applies the markers."""
    id = os.urandom(6).hex()
    mesh.skill(id, suspend_after=0)(handler)
    return await checked_output(mesh, id, rejections)


async def checked_output(mesh: Mesh, id: str, rejections: int) -> list[Any]:
    verdicts = iter([False] * rejections + [True])
    kept: list[Any] = []
    async with connect("editor") as editor:
        editor.skill(f"check-{id}")(lambda _: {"accept": next(verdicts), "reason": "no"})
        await mesh.offer(id, id=id, check=f"check-{id}", attempts=5, wait=False)
        async for chunk in mesh.output(id):
            kept[chunk.index :] = [] if chunk.void else [chunk.data]
    return kept


@pytest.mark.parametrize("suspends", [False, True])
async def test_the_step_of_a_rejected_result_is_cut_between_steps_that_stay(
    dev: PrivateMesh, suspends: bool
) -> None:
    async def write(_: None, task: Task[None]) -> None:
        await task.step("outer", lambda: task.step("silent", lambda: say(task, "intro")))
        await say(task, f"draft-{len(task.feedback)}")
        if suspends:
            await task.sleep(f"rest-{len(task.feedback)}", 0.05)
        await say(task, "outro")
        await task.emit("end")

    async with dev.connect() as mesh:
        assert await output_of(mesh, write, 2) == ["intro", "draft-2", "outro", "end"]


async def test_a_result_without_steps_or_chunks_cuts_the_rejected_one(dev: PrivateMesh) -> None:
    async def write(_: None, task: Task[None]) -> None:
        if not task.feedback:
            await say(task, "draft")

    async with dev.connect() as mesh:
        assert await output_of(mesh, write, 1) == []


async def test_a_step_that_was_cut_returns_with_a_result_that_reaches_it(dev: PrivateMesh) -> None:
    async def write(_: None, task: Task[None]) -> None:
        async def draft() -> None:
            await task.emit(number)
            await say(task, f"inner-{number}")
            await task.emit(number)

        number = len(task.feedback) % 2
        await task.step(f"draft-{number}", draft)
        await say(task, "outro")

    async with dev.connect() as mesh:
        assert await output_of(mesh, write, 2) == [0, "inner-0", 0, "outro"]


async def test_a_rejection_keeps_the_steps_that_a_saved_value_skips(dev: PrivateMesh) -> None:
    async def write(_: None, task: Task[None]) -> None:
        if task.saved is None:
            await say(task, "research")
            await task.save("researched")
        await say(task, f"draft-{len(task.feedback)}")

    async with dev.connect() as mesh:
        assert await output_of(mesh, write, 1) == ["research", "draft-1"]


async def test_a_saved_value_that_is_never_read_keeps_no_step(dev: PrivateMesh) -> None:
    async def write(_: None, task: Task[None]) -> None:
        await say(task, f"draft-{len(task.feedback)}")
        await task.save("written")

    async with dev.connect() as mesh:
        assert await output_of(mesh, write, 1) == ["draft-1"]


async def test_a_step_that_an_earlier_run_of_the_result_reached_stays(dev: PrivateMesh) -> None:
    async def write(_: None, task: Task[None]) -> None:
        if task.saved is None:
            await say(task, "intro")
            await say(task, f"draft-{len(task.feedback)}")
        if task.feedback:
            await task.save("written")
            await task.sleep("rest", 0.05)

    async with dev.connect() as mesh:
        assert await output_of(mesh, write, 1) == ["intro", "draft-1"]


SAY = """
import os, sys, starling
epoch = os.environ["STARLING_STEP_CONTEXT"].split(";")[0]
run = {"task": os.environ["STARLING_TASK_ID"], "epoch": epoch, "chunks": [{"data": sys.argv[1]}]}
with starling.connect_sync() as mesh:
    mesh.request("POST", "/v1/output", {"runs": [run]})
"""


async def test_a_shell_worker_cuts_the_step_of_a_rejected_result(
    dev: PrivateMesh, tmp_path: Path
) -> None:
    (tmp_path / "say.py").write_text(SAY)
    program = os.environ.get("STARLING_PROGRAM", "starling")
    script = """for name in intro "draft-$("$0" task feedback | grep -c no)" outro; do
        "$0" task step "$name" -- "$1" "$2" "$name" < /dev/null || exit; done"""
    command = "sh", "-c", script, program, sys.executable, str(tmp_path / "say.py")
    worker = await asyncio.create_subprocess_exec(
        program, "run", "--skill", "by-shell", "--node", dev.address(), "--", *command
    )
    try:
        async with dev.connect() as mesh:
            assert await checked_output(mesh, "by-shell", 1) == ["intro", "draft-1", "outro"]
    finally:
        worker.terminate()
        await worker.wait()


async def report(_: None, task: Task[None]) -> None:
    """Its loop emits the text of the header too."""
    await task.emit("row")
    await task.emit("title")
    for number in range(task.saved or 0, 3):
        await task.emit("row")
        await task.save(number + 1)
        await task.sleep(f"rest-{number}", 0.05)


async def test_a_run_that_resumes_from_a_save_does_not_repeat_its_header(dev: PrivateMesh) -> None:
    async with dev.connect() as mesh:
        assert await output_of(mesh, report) == ["row", "title", "row", "row", "row"]


async def test_a_fake_task_does_not_repeat_its_header() -> None:
    task = FakeTask(None)
    for _ in range(2):
        await call(report, task)
    assert task.output == ["row", "title", "row", "row", "row"]


async def test_equal_chunks_after_a_save_are_no_header(dev: PrivateMesh) -> None:
    async def count(_: None, task: Task[None]) -> None:
        for number in range(task.saved or 0, 3):
            await task.emit("tick")
            await task.save(number + 1)
            await task.sleep(f"rest-{number}", 0.05)

    async with dev.connect() as mesh:
        assert await output_of(mesh, count) == ["tick"] * 3


def in_pool(function: Callable[[], None]) -> None:
    with ThreadPoolExecutor(1) as pool:
        pool.submit(function).result()


def in_thread(function: Callable[[], None]) -> None:
    thread = threading.Thread(target=function)
    thread.start()
    thread.join()


@pytest.mark.parametrize("is_fake", [False, True])
@pytest.mark.parametrize("run", [in_pool, in_thread])
async def test_the_chunks_of_a_thread_belong_to_the_step_that_started_it(
    dev: PrivateMesh, run: Callable[[Callable[[], None]], None], is_fake: bool
) -> None:
    words = ["right", "wrong"]

    def write(_: None, task: BlockingTask[None]) -> None:
        def speak() -> None:
            run(lambda: task.emit(words.pop()))
            if words:
                raise ConnectionError

        task.step("speak", speak, attempts=2, backoff=0.01)
        task.sleep("rest", 0.05)

    if is_fake:
        await call(write, fake := FakeTask(None))
        assert fake.output == ["right"]
        return
    async with dev.connect() as mesh:
        assert await output_of(mesh, write) == ["right"]


async def test_a_retried_step_offers_the_subtask_of_its_pool_once(dev: PrivateMesh) -> None:
    children: list[None] = []
    tries: list[None] = []

    def parent(_: None, task: BlockingTask[None]) -> None:
        def delegate() -> None:
            in_pool(lambda: task.offer("pooled-child"))
            tries.append(None)
            if len(tries) == 1:
                raise ConnectionError

        task.step("delegate", delegate, attempts=2, backoff=0.01)

    async with dev.connect() as mesh:
        mesh.skill("pooled-child")(lambda _: children.append(None))
        mesh.skill("pooled-parent")(parent)
        await mesh.offer("pooled-parent")
    assert (len(tries), len(children)) == (2, 1)


@pytest.mark.parametrize(
    ("second", "printed", "code"),
    [(["DELETE 1", ";"], "DELETE 1;\n", 0), (["SELECT 1;"], "DELETE \n", 1), ([], "DELETE \n", 1)],
)
async def test_a_pipe_gets_the_final_text_or_an_error(
    dev: PrivateMesh, second: list[str], printed: str, code: int
) -> None:
    id, has_read = os.urandom(6).hex(), asyncio.Event()

    async def query(_: None, task: Task[None]) -> None:
        async def model() -> None:
            if not has_read.is_set():
                await task.emit("DELETE ")
                await has_read.wait()
                raise ConnectionError
            for word in second:
                await task.emit(word)

        await task.step("model", model, attempts=2, backoff=0.01)

    async with dev.connect() as mesh:
        mesh.skill(id)(query)
        await mesh.offer(id, id=id, wait=False)
        program, pipe = os.environ.get("STARLING_PROGRAM", "starling"), asyncio.subprocess.PIPE
        words = ["task", "watch", id, "--chunks", "--node", dev.address()]
        reader = await asyncio.create_subprocess_exec(program, *words, stdout=pipe, stderr=pipe)
        assert reader.stdout is not None
        first = await reader.stdout.readexactly(len("DELETE "))
        has_read.set()
        rest, errors = await reader.communicate()
    assert ((first + rest).decode(), reader.returncode) == (printed, code)
    assert (b"E536" in errors) == bool(code)
