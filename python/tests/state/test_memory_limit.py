"""Values that can never fit into a node's memory limit."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager, closing

import pytest

import starling
from starling.testing import PrivateMesh

TOO_MANY = 1_500_000  # items, which cost 300 MB


@asynccontextmanager
async def limited_mesh() -> AsyncIterator[starling.Mesh]:
    with closing(PrivateMesh(1)) as alone:
        async with starling.connect("ann", node=alone.nodes()[0]["socket"]) as mesh:
            await mesh.merge_policy({"storage": {"memory": "256M"}})
            while True:  # the limit applies from the node's next measurement
                try:
                    await mesh.set("probe", [0] * TOO_MANY)
                except starling.ValueTooLong:
                    break
                await asyncio.sleep(0.1)
            yield mesh


async def test_a_write_that_never_fits_is_refused_for_good() -> None:
    async with limited_mesh() as mesh:
        for _ in range(3):
            with pytest.raises(starling.ValueTooLong, match="can never spare"):
                await mesh.set("list", [0] * TOO_MANY)
        await mesh.set("small", 1)


async def test_a_connection_that_the_node_closes_is_not_used_again(dev: PrivateMesh) -> None:
    async with starling.connect("ann") as mesh:
        for _ in range(3):
            with pytest.raises(starling.ValueTooLong):
                await mesh.set("too-large", b"x" * (17 << 20))


@pytest.mark.parametrize("kind", ["result", "step", "save"])
async def test_a_task_whose_value_never_fits_fails_and_frees_its_slot(kind: str) -> None:
    async with limited_mesh() as mesh:

        @mesh.skill("zeros", slots=1, attempts=1)
        async def zeros(count: int, task: starling.Task) -> list[int]:
            if kind == "result":
                return [0] * count
            if kind == "step":
                await task.step("make", lambda: [0] * count)
            else:
                await task.save([0] * count)
            return [0]

        with pytest.raises(starling.DeadLettered) as dead:
            await mesh.offer("zeros", TOO_MANY)
        assert "can never spare" in str((await mesh.dead_letter(dead.value.id)).document)
        assert await mesh.offer("zeros", 1) == [0]
