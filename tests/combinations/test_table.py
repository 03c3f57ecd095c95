"""Runs every operation in every context, in the simulator of Python agents.

    scripts/python --file tests/combinations/test_table.py [--alone] [-k CONTEXT]

One run has a context with all operations, or with --alone a single one. The summary counts cells.
"""

from __future__ import annotations

from collections.abc import Callable

import outage_contexts  # noqa: F401  # it adds its contexts
import results
import rival_contexts  # noqa: F401  # it adds its contexts
from contexts import CONTEXTS, Context
from operation import Operation
from starling.testing import Simulation, simulate
from table import run_column
from verdicts import KNOWN_FAILURES
from writes import POLICY

SIZES = (3, 12)


def make_test(context: Context, size: int) -> Callable[..., None]:
    """Three nodes all vote, so a context that needs a spare gets a fourth."""
    nodes = max(size, 4) if context.needs_spare else size

    @simulate(seeds=0, faults=(), nodes=nodes, policy=POLICY, ephemeral=context.ephemeral)
    async def test(sim: Simulation, rows: list[Operation]) -> None:
        cells = await run_column(sim, nodes, context, rows)
        results.save(size, cells)
        surprises = [
            f"{cell.name}: {'; '.join(cell.flaws) or 'it passes, but is in KNOWN_FAILURES'}"
            for cell in cells
            if bool(cell.flaws) != (cell.name in KNOWN_FAILURES)
        ]
        if surprises:
            raise AssertionError("\n".join([f"{len(surprises)} cells differ", *surprises]))

    return test


for size in SIZES:
    for each in CONTEXTS:
        globals()[f"test_{each.name.replace('-', '_')}_on_{size}_nodes"] = make_test(each, size)
