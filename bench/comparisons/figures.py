"""The stored result of a comparison, and the medians and ratios that follow from it.

A result contains no path of the machine. `rows_of` raises ComparisonError if a figure is missing.
"""

import json
import re
import statistics
from dataclasses import dataclass
from pathlib import Path
from typing import Any, TypedDict

from .catalogue import RATE, Comparison, Measurement, System


class ComparisonError(Exception):
    """A comparison could not be measured or shown. The message names the cause."""


class Result(TypedDict):
    commit: str
    build: str
    date: str
    machine: str
    other_load_percent: int  # of all cores, just before the comparison
    seconds: int
    peer_version: str
    commands: list[str]
    lines: list[dict[str, Any]]  # everything that the benchmarks printed


@dataclass(frozen=True)
class Row:
    measurement: Measurement
    rounds: list[list[float]]  # for each system; empty if it has no equivalent

    def median(self, system: int) -> float:
        return statistics.median(self.rounds[system])

    def text(self, system: int) -> str:
        if not self.rounds[system]:
            return "no equivalent"
        value, unit = self.median(system), self.measurement.unit
        if unit == "ms" and value >= 1000:
            value, unit = value / 1000, "s"
        return rounded(value) + (unit if unit == RATE else f" {unit}")

    def ratio(self, peer: int) -> float:
        """Returns a factor that is above 1 if Starling is better than the peer."""
        quotient = self.median(0) / self.median(peer)
        return quotient if self.measurement.unit == RATE else 1 / quotient


def rounded(value: float) -> str:
    """Formats a number with three significant digits and without an exponent."""
    if value == 0:
        return "0"
    scientific = f"{value:.2e}"
    decimals = max(0, 2 - int(scientific.partition("e")[2]))
    return f"{float(scientific):,.{decimals}f}"


def ratio_text(ratio: float) -> str:
    return f"{ratio:.2f}" if 0.1 <= ratio < 1 else rounded(ratio)


def rounds_of(result: Result, measurement: Measurement, system: System) -> list[float]:
    where = (measurement.where | system.where).items()
    key = measurement.key
    values = [line[key] for line in result["lines"] if key in line and where <= line.items()]
    if measurement.comparable and not (values and statistics.median(values) > 0):
        raise ComparisonError(f'{system.name} has no positive figure for "{measurement.name}"')
    return values


def rows_of(comparison: Comparison, result: Result) -> list[Row]:
    return [
        Row(measurement, [rounds_of(result, measurement, each) for each in comparison.systems])
        for measurement in comparison.measurements
    ]


def load(path: Path) -> dict[str, Result]:
    """Returns the stored results by comparison, or none if the file does not exist."""
    try:
        return dict(json.loads(path.read_text(encoding="utf-8"))) if path.exists() else {}
    except ValueError as error:
        raise ComparisonError(f"{path} is not valid JSON: {error}") from error


def store(path: Path, results: dict[str, Result]) -> None:
    """Writes each line of a benchmark on one line of the file."""
    text = json.dumps(results, indent=2)
    text = re.sub(r"\{\n {8}[^{}]*\}", lambda line: json.dumps(json.loads(line[0])), text)
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text(text + "\n", encoding="utf-8")
