"""Simulated processes draw different numbers from packages that keep a generator of their own."""

import asyncio

import numpy.random
import uuid_utils

import starling
from starling.testing import simulate


async def drawer():
    async with starling.connect() as mesh:
        await mesh.insert("numpy", int(numpy.random.randint(2**53)))
        await mesh.insert("uuid_utils", uuid_utils.uuid4().hex)


@simulate(seeds=0, faults=())
async def test_two_processes_draw_different_numbers(sim):
    for _ in range(2):
        sim.start("test_simulated_generators:drawer", node=1)
    await asyncio.sleep(5)
    async with starling.connect() as mesh:
        assert [len((await mesh.get(key)).value) for key in ("numpy", "uuid_utils")] == [2, 2]
