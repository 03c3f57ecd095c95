"""Readers of a task's output together with that of its subtasks."""

import asyncio
import json
import socket
from contextlib import aclosing, closing
from typing import Any

import pytest

import starling


async def collected(mesh: starling.Mesh, id: str) -> starling.OutputCollector:
    seen = starling.OutputCollector()
    async for chunk in mesh.output(id, subtasks=True):
        seen.add(chunk)
    return seen


def events_after(dev: Any, task: str, last_id: str) -> list[Any]:
    with closing(socket.socket(socket.AF_UNIX)) as client:
        client.settimeout(60)
        client.connect(dev.address(3).removeprefix("unix:"))
        head = f"Host: node\r\nConnection: close\r\nLast-Event-ID: {last_id}\r\n\r\n"
        client.sendall(f"GET /v1/watch/output/{task}?subtasks=true HTTP/1.1\r\n{head}".encode())
        with client.makefile() as lines:
            return [json.loads(line[5:]) for line in lines if line.startswith("data:")]


async def test_a_reader_moves_between_nodes_while_subtasks_emit_side_by_side(dev: Any) -> None:
    async with dev.connect("desk") as mesh, dev.connect(node=2) as two, dev.connect(node=3) as far:

        @mesh.skill("count", slots=4)
        async def count(letter: str, task: Any) -> None:
            for number in range(10):
                await task.emit(f"{letter}{number}")
                await asyncio.sleep(0.01)

        @mesh.skill("fan")
        async def fan(_: Any, task: Any) -> None:
            await task.emit("<")
            await asyncio.gather(*(task.offer("count", each, name=each) for each in "abcdefgh"))
            await task.emit(">")

        await mesh.offer("fan", id="fan", wait=False)
        items: list[starling.Chunk] = []
        while not items or items[-1].data != ">":
            after = items[-1].cursor if items else None
            reader = (two, far)[len(items) % 2]
            async with aclosing(reader.output("fan", after=after, subtasks=True)) as chunks:
                items.append(await anext(chunks))
        await mesh.result("fan")
    assert items[0].data == "<"
    assert [each.data for each in sorted(items[1:-1], key=lambda each: each.data[0])] == [
        f"{letter}{number}" for letter in "abcdefgh" for number in range(10)
    ]
    assert {(each.skill, each.agent) for each in items} == {("fan", "desk"), ("count", "desk")}
    assert len({(each.task, each.data[0]) for each in items[1:-1]}) == 8

    *rest, end = await asyncio.to_thread(events_after, dev, "fan", items[40].cursor)
    assert (sorted(each["data"] for each in rest), end) == (sorted(c.data for c in items[41:]), {})
    with starling.connect_sync("reader", node=dev.address(2)) as blocking:
        assert len(list(blocking.output("fan", subtasks=True))) == len(items)


async def test_a_reader_answers_the_question_of_a_subtask(dev: Any) -> None:
    async with dev.connect("desk") as mesh:

        @mesh.skill("approve", suspend_after=0)
        async def approve(_: Any, task: Any) -> None:
            await task.emit("asking ")
            await task.emit((await task.ask_human("ask", "Pay?", ["yes", "no"])).answer)

        @mesh.skill("refund", suspend_after=0)
        async def refund(_: Any, task: Any) -> None:
            await task.offer("approve", name="approval")
            await task.emit(".")

        await mesh.offer("refund", id="refund", wait=False)
        seen, story = starling.OutputCollector(), []
        async for chunk in mesh.output("refund", subtasks=True):
            seen.add(chunk)
            story.append(chunk.data or [each.text for each in seen.questions.values()])
            if chunk.question and chunk.question.open:
                await mesh.answer_question(chunk.question.id, chunk.question.options[0])
    assert story == ["asking ", ["Pay?"], [], "yes", "."]
    lines = dev.run("task", "watch", "refund", "--subtasks").stdout.splitlines()
    assert [each for each in lines if not each.startswith("[")] == ["asking ", "yes", "."]
    assert lines[0].startswith("[approve by desk ")
    assert ": no longer waits for task-" in lines[2]


async def test_a_requeue_voids_the_subtasks_that_it_abandons(dev: Any) -> None:
    heard, broken = asyncio.Event(), True
    async with dev.connect("desk") as mesh:

        @mesh.skill("say")
        async def say(word: str, task: Any) -> None:
            await task.emit(word)

        @mesh.skill("redo")
        async def redo(_: Any, task: Any) -> None:
            await task.offer("say", "kept ", name="first")
            await task.offer("say", "old" if broken else "new", name="second")
            if broken:
                await heard.wait()
                raise starling.Reject("no")

        await mesh.offer("redo", id="redo", wait=False)
        seen, after = starling.OutputCollector(), None
        with pytest.raises(starling.DeadLettered):
            async for chunk in mesh.output("redo", subtasks=True):
                seen.add(chunk)
                after = chunk.cursor
                if chunk.data == "old":
                    heard.set()
        broken = False
        await mesh.requeue_dead_letter("redo", from_step="second")
        markers = []
        async for chunk in mesh.output("redo", after=after, subtasks=True):
            seen.add(chunk)
            markers += [chunk.skill] if chunk.void else []
        assert (markers, seen.text()) == (["say"], "kept new")
        assert (await collected(mesh, "redo")).text() == "kept new"


async def test_too_many_unfinished_subtasks_with_output_are_refused(dev: Any) -> None:
    count, begun, all_begun = 400, [], asyncio.Event()
    async with dev.connect() as mesh, dev.connect(node=2) as other:

        async def dwell(_: Any, task: Any) -> None:
            await task.emit("word")
            begun.append(task.id)
            if len(begun) == count:
                all_begun.set()
            await asyncio.Event().wait()

        for worker in (mesh, other):
            worker.skill("dwell", slots=count // 2)(dwell)

        @mesh.skill("crowd")
        async def crowd(_: Any, task: Any) -> None:
            await asyncio.gather(*(task.offer("dwell", name=str(each)) for each in range(count)))

        await mesh.offer("crowd", id="crowd", wait=False)
        await all_begun.wait()
        cursors = []
        with pytest.raises(starling.TreeTooLarge, match="about 200 unfinished"):
            async for chunk in mesh.output("crowd", subtasks=True):
                cursors.append(chunk.cursor)
        await mesh.cancel("crowd")
    assert len(cursors) >= 200
    assert max(map(len, cursors)) <= 4096
