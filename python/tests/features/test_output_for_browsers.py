"""Long outputs, and the output stream as a browser's EventSource and a web server use it."""

import asyncio
import json
import socket
import subprocess
import threading
from contextlib import ExitStack, closing, suppress

import pytest

import starling


def request(dev, task, last_id=None):
    client = socket.socket(socket.AF_UNIX)
    client.settimeout(60)
    client.connect(dev.address(1).removeprefix("unix:"))
    resumed = f"Last-Event-ID: {last_id}\r\n" if last_id else ""
    head = f"Host: node\r\nConnection: close\r\n{resumed}\r\n"
    client.sendall(f"GET /v1/watch/output/{task} HTTP/1.1\r\n{head}".encode())
    return client


async def response(dev, task, last_id=None):
    with closing(request(dev, task, last_id)) as client, client.makefile() as lines:
        return await asyncio.to_thread(lines.read)


async def test_an_unknown_task_is_a_404(dev):
    async with dev.connect() as mesh:
        with pytest.raises(starling.NotFound):
            await anext(mesh.output("never-offered"))
    assert (await response(dev, "never-offered")).startswith("HTTP/1.1 404")


@pytest.mark.parametrize("last_event", ["end", "error"])
async def test_an_event_source_is_told_to_stop_after_the_last_event(dev, last_event):
    async with dev.connect() as mesh:

        @mesh.skill(f"ends-with-{last_event}")
        async def speak(_, task):
            await task.emit("word")
            if last_event == "error":
                raise starling.Reject("no")

        with suppress(starling.DeadLettered):
            await mesh.offer(f"ends-with-{last_event}", id=last_event)
    lines = (await response(dev, last_event)).splitlines()
    assert [each for each in lines if each.startswith("event:")][-1] == f"event: {last_event}"
    last_id = [each for each in lines if each.startswith("id:")][-1].removeprefix("id: ")
    head, _, body = (await response(dev, last_event, last_id)).partition("\n\n")
    assert head.startswith("HTTP/1.1 204")
    assert (body, "content-" in head.lower()) == ("", False)


def test_openapi_lists_the_statuses_that_stop_an_event_source(dev):
    paths = json.loads(subprocess.check_output([dev.program, "openapi"]))["paths"]
    responses = paths["/v1/watch/output/{task}"]["get"]["responses"]
    assert "content" not in responses["204"]
    assert list(responses["404"]["content"]) == ["application/problem+json"]


async def test_the_name_of_a_step_does_not_count_towards_the_output(dev):
    name, count = "s" * 200, 25_000
    async with dev.connect() as mesh, dev.connect(node=2) as other:

        @mesh.skill("long", suspend_after=0)
        async def long(_, task):
            async def speak():
                for number in range(count):
                    await task.emit(number)

            await task.step(name, speak)
            await task.sleep("replay", 0.05)

        await mesh.offer("long", id="long", attempts=1)
        chunks = [(each.step, each.data) async for each in other.output("long")]
    assert chunks == [(name, number) for number in range(count)]


def test_chunks_leave_while_an_async_handler_blocks(dev):
    heard = threading.Event()

    async def work():
        async with dev.connect() as mesh:

            @mesh.skill("blocks")
            async def blocks(_, task):
                for _ in range(600):
                    await task.emit("token")
                    if heard.wait(0.05):
                        return "heard"
                return "unheard"

            await mesh.result("blocks")

    with starling.connect_sync("reader", node=dev.address(1)) as reader:
        reader.offer("blocks", id="blocks", wait=False)
        worker = threading.Thread(target=asyncio.run, args=[work()])
        worker.start()
        with closing(reader.output("blocks")) as chunks:
            next(chunks)
        heard.set()
        worker.join()
        assert reader.result("blocks") == "heard"


async def test_readers_leave_room_for_a_worker(dev):
    async with dev.connect() as mesh:
        await mesh.offer("unserved", id="unserved", wait=False)
        with ExitStack() as readers:
            status = b""
            while b"503" not in status:
                status = readers.enter_context(request(dev, "unserved")).recv(12)
            mesh.skill("shout")(str.upper)
            assert await mesh.offer("shout", "hi") == "HI"
