"""The columns in which another agent competes for the task."""

from __future__ import annotations

import asyncio

import starling
from column import Column, perform_in_handler, until
from contexts import context
from operation import Operation, Site


@context("step", 1)
async def started_afresh(column: Column) -> None:
    """Another agent has reserved and answered under the same names, and has then declined."""

    async def rival(_: Operation, site: Site) -> None:
        async with site.task.reserve(site.block, "answers", 1):
            await site.task.step("do-0", lambda: "an answer", repeatable=True)
            raise starling.Decline

    async def handler(operation: Operation, site: Site) -> None:
        await perform_in_handler(operation, site)
        await site.task.sleep("suspension", 1)

    await column.office.set_limit("answers", 10_000)
    async with column.worker(3, rival, agent="rival"):
        await column.each(column.offer)
        await asyncio.sleep(10)
    async with column.worker(2, handler, suspend_after=0):
        await column.each(column.await_result)


@context("step", 1)
async def outage_beside_a_rival(column: Column) -> None:
    """The task has an effect, so it must not start afresh at the idle worker of another build."""
    postponed: set[str] = set()

    async def handler(operation: Operation, site: Site) -> None:
        await site.task.step("model", lambda: "an answer", repeatable=True)
        await perform_in_handler(operation, site)
        if operation.name not in postponed:
            postponed.add(operation.name)
            raise starling.Retry(after=10)

    async with column.worker(2, handler):
        await column.each(column.offer)
        await until(lambda: len(postponed) == len(column.operations))
        column.version = "rival"
        async with column.worker(3, agent="rival"):
            await column.each(column.await_result)
