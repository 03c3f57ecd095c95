"""Hunts mutants with the unit tests, for scripts/measure/mutants.

Each test case of a program first runs without a mutant, and reports which mutants it reaches
(tests/chosen_mutant.cpp). A mutant then runs only those cases, the quickest first.
"""

import concurrent.futures
import dataclasses
import os
import pathlib
import re
import subprocess
import sys
import time
from collections.abc import Iterable

ROOT = pathlib.Path(__file__).resolve().parents[2]
PROGRAMS = (
    "auction",
    "crdt_test",
    "gossip_test",
    "journal",
    "quorum_test",
    "node_test",
)
REACHED = re.compile(r"^reached mutants:(.*)$", re.MULTILINE)
TIMEOUT_SECONDS = 600


@dataclasses.dataclass(frozen=True)
class Case:
    name: str
    seconds: float
    reached: frozenset[int]


def run(
    program: str, argument: str, mutant: int = 0, timeout: float = TIMEOUT_SECONDS
) -> subprocess.CompletedProcess[str]:
    environment = {**os.environ, "STARLING_MUTANT": str(mutant), "STARLING_SOURCE_DIR": str(ROOT)}
    return subprocess.run(
        [ROOT / "build" / "mutants" / "tests" / program, "--abort", argument],
        env=environment,
        capture_output=True,
        text=True,
        errors="replace",
        timeout=timeout,
        check=False,
    )


def pattern_of(name: str) -> str:
    return re.sub(r'([\\,"\[\]~])', r"\\\1", name)


def measure(program: str, name: str) -> Case:
    start = time.monotonic()
    done = run(program, pattern_of(name))
    reached = REACHED.search(done.stdout)
    if done.returncode != 0 or reached is None or "No tests ran" in done.stdout:
        sys.exit(f"mutants: {program} fails '{name}' without a mutant:\n{done.stdout}")
    return Case(name, time.monotonic() - start, frozenset(map(int, reached[1].split())))


def fails(program: str, case: Case, mutant: int) -> bool:
    try:
        return run(program, pattern_of(case.name), mutant, 60 + 20 * case.seconds).returncode != 0
    except subprocess.TimeoutExpired:
        print(f"mutants: '{case.name}' hangs with mutant {mutant}", file=sys.stderr)
        return True


class TestHunt:
    def __init__(self, jobs: int) -> None:
        self.jobs = jobs
        self.cases: dict[str, list[Case]] = {}

    def cases_of(self, program: str) -> list[Case]:
        if program not in self.cases:
            lines = run(program, "--list-test-names-only").stdout.splitlines()
            names = [line for line in lines if not REACHED.match(line)]
            with concurrent.futures.ThreadPoolExecutor(self.jobs) as pool:
                cases = pool.map(lambda name: measure(program, name), names)
                self.cases[program] = sorted(cases, key=lambda case: case.seconds)
        return self.cases[program]

    def hunt(self, mutant: int, programs: Iterable[str]) -> dict[str, str]:
        """The program and the name of the first test that fails with this mutant, if any."""
        for program in programs:
            for case in self.cases_of(program):
                if mutant in case.reached and fails(program, case, mutant):
                    return {"invariant": program, "test": case.name}
        return {}
