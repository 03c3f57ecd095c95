"""The main loop of a client in Python. The clients in other languages speak the same protocol.

A client reads inputs.json from its working directory, and its server's address from its second
argument. For each line "FEATURE ARGUMENT FIRST COUNT" it makes COUNT calls, numbered from FIRST.
It then prints [CPU seconds, elapsed seconds, the last result] as JSON. It exits at the first error.
"""

import asyncio
import dataclasses
import json
import sys
import time
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

from .inputs import Inputs

INPUTS: Inputs = json.loads(Path("inputs.json").read_bytes())
VALUES, COUNTS, VECTOR = INPUTS["values"], INPUTS["counts"], INPUTS["vector"]
SQL_KEY = "select value->>'$.n' from state where key = 'many/0000005'"
SQL_SCAN = "select count(*) from state where key like 'many/%' and value->>'$.n' < 5"

Call = Callable[[str, int], Any]  # takes the argument and the number; a block is entered and left
Table = dict[str, Call | tuple[Call, ...]]


def value(size: str, number: int) -> dict[str, Any]:
    """Differs for each call, because a node does not store an equal large value again."""
    return {**VALUES[size], "n": number}


def plain(result: Any) -> Any:
    """Converts a client's object for the check, after the clocks have stopped."""
    for name in "value", "data", "outcome":
        if hasattr(result, name):
            return getattr(result, name)
    if dataclasses.is_dataclass(result) and not isinstance(result, type):
        return dataclasses.asdict(result)
    if isinstance(result, bytes):
        return result.decode()
    return list(result) if isinstance(result, set) else str(result)


def calls_of(table: Table, line: str) -> Iterator[tuple[Call, str, int]]:
    feature, argument, first, count = line.split()
    entry = table[feature]
    for number in range(int(first), int(first) + int(count)):
        for call in entry if isinstance(entry, tuple) else (entry,):
            yield call, argument, number


def stopwatch(cpu: Callable[[], float]) -> Callable[[Any], None]:
    """Returns a function that stops the clocks and prints the response."""
    began = cpu(), time.perf_counter()

    def respond(result: Any) -> None:
        spent = cpu() - began[0], time.perf_counter() - began[1]
        print(json.dumps([*spent, result], default=plain), flush=True)

    return respond


def serve(table: Table, cpu: Callable[[], float] = time.process_time) -> None:
    for line in sys.stdin:
        respond, result = stopwatch(cpu), None
        for call, argument, number in calls_of(table, line):
            if hasattr(result := call(argument, number), "__enter__"):
                with result:
                    pass
        respond(result)


async def serve_async(table: Table) -> None:
    while line := await asyncio.to_thread(sys.stdin.readline):
        respond, result = stopwatch(time.process_time), None
        for call, argument, number in calls_of(table, line):
            if hasattr(result := call(argument, number), "__aenter__"):
                async with result:
                    pass
            elif hasattr(result, "__await__"):
                result = await result
        respond(result)
