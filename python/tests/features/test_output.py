"""Readers of the chunks that handlers emit."""

import asyncio
import os
import subprocess
from contextlib import aclosing, closing

import pytest

import starling
from starling.testing import FakeTask, call


async def applied(chunks, kept=()):
    kept = list(kept)
    async for chunk in chunks:
        assert chunk.index < len(kept) if chunk.void else chunk.index == len(kept)
        kept[chunk.index :] = [] if chunk.void else [chunk.data]
    return kept


async def test_a_reader_follows_a_running_task_and_resumes_elsewhere(dev):
    rest, heard = ["", "a\n\ndata: 😀", b"\0", {"n": 1.5}, None, *range(3000)], asyncio.Event()
    async with dev.connect() as mesh, dev.connect(node=2) as two, dev.connect(node=3) as three:

        @mesh.skill("live")
        async def live(_, task):
            await task.emit("first")
            await heard.wait()
            for each in rest:
                await task.emit(each)

        await mesh.offer("live", id="live/1", wait=False)
        async with aclosing(two.output("live/1")) as chunks:
            first = await anext(chunks)
        heard.set()
        resumed = three.output("live/1", after=first.cursor)
        assert await applied(resumed, [first.data]) == ["first", *rest]
    reader, writer = await asyncio.open_unix_connection(dev.address(1).removeprefix("unix:"))
    with closing(writer):
        head = f"Host: node\r\nLast-Event-ID: {first.cursor}\r\n\r\n"
        writer.write(f"GET /v1/watch/output/live%2F1 HTTP/1.1\r\n{head}".encode())
        assert b"first" not in await reader.readuntil("😀".encode())


async def test_a_replay_repeats_nothing_and_a_failed_step_is_void(dev):
    heard, words = asyncio.Event(), iter(["wrong", "right"])
    async with dev.connect() as mesh:

        @mesh.skill("voided", suspend_after=0)
        async def replayed(_, task):
            async def speak():
                await task.emit(word := next(words))
                await heard.wait()
                assert word == "right"

            await task.emit("start")
            await task.step("speak", speak, attempts=2, backoff=0.01)
            await task.sleep("rest", 0.3)
            await task.emit("end")

        await mesh.offer("voided", id="voided", wait=False)
        seen = []
        async for chunk in mesh.output("voided"):
            seen.append(chunk.index if chunk.void else chunk.data)
            if chunk.step == "speak":
                heard.set()
        assert seen == ["start", "wrong", 1, "right", "end"]
    assert dev.run("task", "watch", "voided", "--chunks").stdout.strip() == "startrightend"


def test_watching_chunks_fails_at_once_without_a_node(tmp_path):
    program = os.environ.get("STARLING_PROGRAM", "starling")
    command = [program, "task", "watch", "t", "--chunks", "--timeout", "9s"]
    command += ["--node", f"unix:{tmp_path}/none"]
    assert "E202" in subprocess.run(command, capture_output=True, text=True, check=False).stderr


async def test_a_full_output_fails_the_task_and_keeps_its_chunks(dev):
    async with dev.connect() as mesh:

        @mesh.skill("flood")
        async def flood(_, task):
            for _ in range(80):
                await task.emit("x" * 60_000)

        await mesh.offer("flood", id="flood", attempts=1, wait=False)
        chunks = mesh.output("flood")
        for index in range(4 * 2**20 // 60_020):
            assert (await anext(chunks)).index == index
        with pytest.raises(starling.DeadLettered, match="4 MiB"):
            await anext(chunks)
    assert dev.run("task", "watch", "flood", "--chunks").returncode == 7


async def test_a_reader_learns_why_there_is_no_output(dev):
    async with dev.connect() as mesh:
        with pytest.raises(starling.NotFound):
            await applied(mesh.output("never-offered"))
        await mesh.offer("unserved", id="unserved", wait=False)
        with pytest.raises(starling.Invalid, match="cursor"):
            await applied(mesh.output("unserved", after="17"))
        reader = asyncio.create_task(applied(mesh.output("unserved")))
        await mesh.cancel("unserved")
        with pytest.raises(starling.TaskCancelled):
            await reader


def test_a_blocking_handler_emits(dev):
    with dev.connect_sync() as mesh:
        mesh.skill("blocking-output")(lambda word, task: task.step("s", lambda: task.emit(word)))
        mesh.offer("blocking-output", "tea", id="blocking-output")
        assert [(x.data, x.step) for x in mesh.output("blocking-output")] == [("tea", "s")]


async def test_a_fake_task_lists_its_output():
    async def echo(word, task):
        await task.emit(word)

    await call(echo, task := FakeTask("tea"))
    assert task.output == ["tea"]


async def footer(task):
    async def body():
        assert task.attempt > 1
        await task.emit("b")

    await task.emit("a")
    try:
        await task.step("body", body)
    finally:
        await task.emit("c")


async def header(task):
    await task.emit("a" if task.attempt > 1 else "x")
    await task.step("outer", lambda: task.step("inner", lambda: task.emit("b")))
    await task.emit("c")
    assert task.attempt > 1


async def nested(task):
    tries = iter([False, True])

    async def outer():
        await task.emit("a")
        await task.step("inner", lambda: task.emit("b"))
        await task.emit("c")
        assert next(tries)

    await task.step("outer", outer, attempts=2, backoff=0.01)


@pytest.mark.parametrize("handler", [footer, header, nested])
async def test_the_output_has_the_order_of_the_last_run(dev, handler):
    async def run(_, task):
        await handler(task)

    async with dev.connect() as mesh:
        mesh.skill(name := handler.__name__)(run)
        await mesh.offer(name, id=name, wait=False)
        assert await applied(mesh.output(name)) == ["a", "b", "c"]
    fake = FakeTask(None)
    try:
        await call(run, fake)
    except AssertionError:
        fake.attempt += 1
        await call(run, fake)
    assert fake.output == ["a", "b", "c"]
