"""Carries the judged cells from the simulated runs to the summary, through files."""

from __future__ import annotations

import json
import os
from collections import Counter, defaultdict
from collections.abc import Iterator
from pathlib import Path

from table import Cell

FOLDER = "COMBINATIONS_RESULTS"  # an environment variable; set it to keep the files


def save(nodes: int, cells: list[Cell]) -> None:
    path = Path(os.environ[FOLDER], f"{nodes}-{cells[0].name}.json")
    path.write_text(json.dumps({"nodes": nodes, "cells": cells}))


def summary() -> Iterator[str]:
    counts: dict[int, Counter[str]] = defaultdict(Counter)
    for path in Path(os.environ[FOLDER]).glob("*.json"):
        run = json.loads(path.read_text())
        counts[run["nodes"]].update(Cell(*cell).verdict for cell in run["cells"])
    for nodes, count in sorted(counts.items()):
        yield (
            f"{count.total()} cells on {nodes} nodes: {count['passes']} pass, "
            f"{count['refused']} are refused by name, {count['kept']} have the count of a "
            f"documented limit, {count['fails']} fail"
        )
