"""Reads the result of each operation in every way, after its context has ended."""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable
from contextlib import suppress
from typing import Any

import starling
from column import Column
from operation import Operation
from writes import PREFIX, Transact, Write, abridged

Readings = dict[str, Any]  # by reader

FIRST_READER = "get at node 1"


class ResumedWatch:
    """A watch that loses its node before the operations, and resumes only after them."""

    def __init__(self, column: Column, mesh: starling.Mesh) -> None:
        self._column = column
        self._records = mesh.watch(PREFIX)
        self._view: dict[str, Any] = {}
        self._transactions = [
            each for each in column.operations.values() if isinstance(each, Transact)
        ]

    async def interrupt(self) -> None:
        """A generator reads only while it is awaited, so it notices the restart in resume()."""
        await self._column.office.set(f"{PREFIX}never-empty", 1)
        for _ in await self._column.office.ls(PREFIX, values=False):
            self._take(await anext(self._records))
        await self._column.close_office()
        self._column.sim.kill(1)
        await asyncio.sleep(0.5)
        self._column.sim.heal()
        await asyncio.sleep(5)
        await self._column.open_office()

    async def resume(self) -> dict[str, Any]:
        with suppress(TimeoutError, starling.Error):
            async with asyncio.timeout(15):
                async for record in self._records:
                    self._take(record)
        return self._view

    def _take(self, record: starling.Record[Any]) -> None:
        self._view[record.key] = abridged(record.value)
        for each in () if record.partial else self._transactions:
            one, other = self._view.get(each.key), self._view.get(each.twin)
            if one and other and one != other:
                each.flaws.append("the resumed watch showed half of the transaction")


async def read_everything(column: Column, watch: ResumedWatch) -> dict[str, Readings]:
    """Returns the readings by operation. It ends with a restore, which leaves only node 1."""
    readings: dict[str, Readings] = {name: {} for name in column.operations}

    async def ask(reader: str, read: Callable[[Operation], Awaitable[Readings]]) -> None:
        async def note(operation: Operation) -> None:
            try:
                async with asyncio.timeout(30):
                    results = await read(operation)
            except (starling.Error, TimeoutError) as error:
                results = {"error": f"{error!r:.200}"}
            readings[operation.name] |= {f"{name} {reader}": results[name] for name in results}

        await column.each(note)

    async def read_node(mesh: starling.Mesh, operation: Operation) -> Readings:
        return {"get": await operation.read(mesh), **await operation.read_otherwise(mesh)}

    async def next_task(operation: Operation) -> Readings:
        return {"task": (await last.offer("read", operation.name))["result"]}

    async def restored(operation: Operation) -> Readings:
        if not operation.is_backed_up:
            return {}
        before = readings[operation.name].get(FIRST_READER)
        return {"get": await operation.read_restored(column.office, before)}

    await ask("at node 1", lambda each: read_node(column.office, each))
    async with column.connect(2, "office") as last:
        await ask("at node 2", lambda each: read_node(last, each))
        await ask("offered afterwards", next_task)
    view = await watch.resume()
    for operation in column.operations.values():
        if isinstance(operation, Write):
            readings[operation.name]["resumed watch"] = view.get(operation.key)
    await column.close_office()
    await column.sim.backup()
    await column.sim.restore()
    await column.open_office()
    await asyncio.sleep(3)
    await ask("from a restored backup", restored)
    return readings
