"""Runs the cells of one column, and judges each."""

from __future__ import annotations

import asyncio
from collections.abc import Iterator
from typing import NamedTuple

from calls import CALLS
from column import Column
from contexts import Context
from operation import Operation, Repeat
from readers import FIRST_READER, Readings, ResumedWatch, read_everything
from starling.testing import Simulation
from task_calls import TASK_CALLS
from verdicts import Kept, Refused, verdict_of
from writes import WRITES

OPERATIONS = [*WRITES, *CALLS, *TASK_CALLS]


class Cell(NamedTuple):
    name: str  # of the context and the operation
    verdict: str  # passes, refused, kept or fails
    flaws: list[str]


async def run_column(
    sim: Simulation, nodes: int, context: Context, operations: list[Operation]
) -> list[Cell]:
    column = Column(sim, nodes, operations)
    await column.open_office()
    async with column.connect(1, "watcher") as watcher:
        await column.each(lambda operation: operation.prepare(column))
        await asyncio.sleep(1)
        watch = ResumedWatch(column, watcher)
        await watch.interrupt()
        await context.run(column)
        await column.finish_spawned()
        await asyncio.sleep(10)
        readings = await read_everything(column, watch)
    return [judge(context, each, readings[each.name]) for each in operations]


def expected_counts(context: Context, operation: Operation) -> range:
    """An execution that failed at a node that was cut off may or may not have had its effect."""
    repeat = operation.repeat
    if repeat is Repeat.OVERWRITES:
        repeat = Repeat.AGAIN if context.loses_receipts else Repeat.ONCE
    if context.has_id and repeat in (Repeat.ONCE, Repeat.AGAIN):
        repeat = Repeat.ONCE if operation.takes_id else Repeat.AGAIN
    if repeat is Repeat.AGAIN:
        changes = [outcome.changed for outcome in operation.outcomes]
        least = 1 if context.is_crash else changes.count("yes")
        return range(least, len(changes) - changes.count("no") + 1)
    count = {
        Repeat.ONCE: context.intents,
        Repeat.SETTLES: 1,
        Repeat.OUTPUT: context.intents // context.drafts,
    }[repeat]
    return range(count, count + 1)


def flaws_of_outcomes(
    context: Context, operation: Operation, refusal: Refused | None
) -> Iterator[str]:
    outcomes = [each for each in operation.outcomes if not each.is_excused]
    errors = [each for each in outcomes if each.error]
    if not operation.needs_task and operation.executions != context.executions:
        yield f"it executed {operation.executions} times instead of {context.executions}"
    if not operation.outcomes:
        yield "no execution has ended"
    if refusal and (not errors or len(outcomes) - len(errors) > refusal.effects):
        yield f"it was not refused with {refusal.error}"
    for each in errors:
        if refusal is None or each.error not in refusal.error.split() or each.changed != "no":
            yield f"it raised {each.error} (changed: {each.changed}): {each.message}"


def flaws_of_readings(operation: Operation, readings: Readings, counts: range) -> Iterator[str]:
    result = readings.get(FIRST_READER)
    if FIRST_READER not in readings or any(each != result for each in readings.values()):
        others = {name: each for name, each in readings.items() if each != result}
        yield f"{FIRST_READER} has {result}, but other readers have {others}"
    if FIRST_READER in readings and operation.count(result) not in counts:
        expected = " or ".join(map(str, counts))
        yield f"it has {operation.count(result)} effects instead of {expected}: {result}"


def judge(context: Context, operation: Operation, readings: Readings) -> Cell:
    verdict = verdict_of(context.name, operation.name)
    counts = expected_counts(context, operation)
    if verdict is not None:
        counts = range(verdict.effects, verdict.effects + 1)
    flaws = [
        *operation.flaws,
        *flaws_of_outcomes(context, operation, verdict if isinstance(verdict, Refused) else None),
        *flaws_of_readings(operation, readings, counts),
    ]
    word = "passes" if verdict is None else "kept" if isinstance(verdict, Kept) else "refused"
    return Cell(
        f"{context.name} {operation.name}", "fails" if flaws else word, [*dict.fromkeys(flaws)]
    )
