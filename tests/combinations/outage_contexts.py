"""The columns in which a run outlasts an outage of its node, and then makes its calls."""

from __future__ import annotations

import asyncio

from column import PATIENCE, Column, perform_in_handler, until
from contexts import context
from operation import Operation, Site


async def outlast_an_outage(column: Column, has_step: bool) -> None:
    """Node 2 is cut off for 10 s. A second run at node 3 would never end."""
    waiting: set[str] = set()
    is_healed = asyncio.Event()

    async def handler(operation: Operation, site: Site) -> None:
        if has_step:
            await site.task.step("before", lambda: "done")
        waiting.add(operation.name)
        await is_healed.wait()
        await perform_in_handler(operation, site)

    async def stand_in(operation: Operation, _: Site) -> None:
        if has_step:
            operation.flaws.append("the task was taken from its silent worker")
        await asyncio.sleep(2 * PATIENCE)
        operation.flaws.append("the newer run was not stopped")

    async with column.worker(2, handler):
        await column.each(column.offer)
        await until(lambda: len(waiting) == len(column.operations))
        async with column.worker(3, stand_in):
            await asyncio.sleep(1)
            column.sim.cut(2)
            await asyncio.sleep(10)
            column.sim.heal()
            await asyncio.sleep(15)
            is_healed.set()
            await column.each(column.await_result)


@context("step", 1)
async def returned_after_an_outage(column: Column) -> None:
    """The run goes on under a later epoch than that of its award."""
    await outlast_an_outage(column, has_step=False)


@context("step", 1)
async def kept_through_an_outage(column: Column) -> None:
    await column.office.merge_policy({"skills": {"work": {"keep_worker": "60s"}}})
    await outlast_an_outage(column, has_step=True)
