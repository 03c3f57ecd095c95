"""A step that is recorded while its handler fails keeps its chunks."""

import asyncio

import pytest

import starling
from starling.testing import simulate


async def final_output(mesh, task):
    chunks = []
    async for chunk in mesh.output(task):
        del chunks[chunk.index :]
        chunks += [] if chunk.void else [chunk.data]
    return chunks


@simulate(seeds=0, faults=())
async def test_a_step_that_ends_in_the_grace_period_keeps_its_chunks(sim):
    async with starling.connect("writer") as mesh:

        @mesh.skill("write")
        async def write(_, task):
            async def model():
                await task.emit("before")
                await asyncio.sleep(1)
                await task.emit("after")

            async def tool():
                await asyncio.sleep(0.5)
                if task.attempt == 1:
                    raise ConnectionError

            await asyncio.gather(task.step("model", model), task.step("tool", tool))

        await mesh.offer("write", None, id="text", wait=False)
        assert await final_output(mesh, "text") == ["before", "after"]


@pytest.mark.parametrize("delay", [0, 0.002, 0.05])
@simulate(seeds=0, faults=())
async def test_a_step_that_is_cancelled_while_it_is_stored_keeps_its_chunks(sim, delay):
    async with starling.connect("writer") as mesh:

        @mesh.skill("write")
        async def write(_, task):
            has_returned = asyncio.Event()

            async def model():
                await task.emit("first")
                await asyncio.sleep(0.001)
                await task.emit("last")
                has_returned.set()

            async def fail():
                await has_returned.wait()
                await asyncio.sleep(delay)
                raise ConnectionError

            async with asyncio.TaskGroup() as group:
                group.create_task(task.step("model", model))
                if task.attempt == 1:
                    group.create_task(fail())

        for node in 2, 3:
            sim.slow(1, node, 0.1)
        await mesh.offer("write", None, id="text", wait=False)
        assert await final_output(mesh, "text") == ["first", "last"]
