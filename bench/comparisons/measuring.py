"""Runs the benchmarks of a comparison, and records the conditions.

Every failure is a ComparisonError. A benchmark's process group ends with the call that started it.
"""

import json
import os
import re
import signal
import subprocess
import sys
import tempfile
import time
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path

from .catalogue import Comparison
from .figures import ComparisonError, Result

ROOT = Path(__file__).resolve().parents[2]
BENCHMARK_TIMEOUT = 600.0  # seconds
CLEANUP_TIMEOUT = 15.0  # seconds for an interrupted benchmark to delete its data
DEFAULT_FOLDERS = {"peers": "build/peers", "build": "build/release"}


@dataclass(frozen=True)
class Setup:
    program: Path
    peers: Path
    quick: bool

    def words(self, command: str) -> list[str]:
        folders = {"peers": self.peers, "build": self.program.parent}
        return [word.format_map(folders) for word in command.split()]


def output_of(words: list[str], environment: dict[str, str] | None = None) -> str:
    command = " ".join(words)
    try:
        process = subprocess.Popen(
            words,
            cwd=ROOT,
            env=environment,
            stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE,
            text=True,
            start_new_session=True,
        )
    except OSError as error:
        raise ComparisonError(f"could not start `{command}`: {error.strerror}") from error
    try:
        output = process.communicate(timeout=BENCHMARK_TIMEOUT)[0]
    except subprocess.TimeoutExpired:
        raise ComparisonError(f"`{command}` took more than {BENCHMARK_TIMEOUT:.0f} s") from None
    finally:
        process.send_signal(signal.SIGINT)
        with suppress(subprocess.TimeoutExpired):
            process.wait(CLEANUP_TIMEOUT)
        with suppress(ProcessLookupError):
            os.killpg(process.pid, signal.SIGKILL)
    if process.returncode:
        raise ComparisonError(f"`{command}` exited with code {process.returncode}")
    return output.strip()


def file_system() -> str:
    # If mounts are stacked on one directory, the last line is the visible one.
    mounts = output_of(["findmnt", "-n", "-o", "FSTYPE", "--target", tempfile.gettempdir()])
    return mounts.split()[-1]


def prepare(comparisons: list[Comparison], setup: Setup) -> None:
    """Checks Starling's programs and the disk, and installs the peers that are missing."""
    benches = setup.program.parent / "bench"
    for program in setup.program, benches / "durable_sets", benches / "events":
        if not os.access(program, os.X_OK):
            raise ComparisonError(f"there is no program {program}; run scripts/build release")
    if not setup.quick and file_system() in ("tmpfs", "ramfs"):
        raise ComparisonError(
            f"{tempfile.gettempdir()} is in memory, where a sync costs nothing;"
            " set TMPDIR to a folder on a disk"
        )
    for each in comparisons:
        if not all((setup.peers / "bin" / name).exists() for name in each.programs):
            print(f"compare: installing {each.name} into {setup.peers}", file=sys.stderr)
            if subprocess.call([ROOT / "scripts" / "bench_peers", setup.peers, each.name]):
                raise ComparisonError(f"could not install {each.name}")


def machine() -> str:
    model = re.search(r"model name\s*: (.*)", Path("/proc/cpuinfo").read_text())
    processor = model[1] if model else os.uname().machine
    return f"{len(os.sched_getaffinity(0))} cores ({processor}) with {file_system()}"


def commit() -> str:
    """Names the checkout. Changes to the manual do not count, because each run makes some."""
    name = output_of(["git", "rev-parse", "--short=8", "HEAD"])
    manual = [":!docs", ":!*.md", ":!mkdocs.yml"]
    changed = output_of(["git", "diff", "--name-only", "HEAD", "--", *manual])
    return f"{name} with local changes" if changed else name


def build(comparison: Comparison, setup: Setup) -> str:
    if comparison.is_embedded:
        return "the library"
    # llvm-bolt leaves the original code in a section of this name.
    is_reordered = ".bolt.org.text" in output_of(["readelf", "-SW", str(setup.program)])
    return "the reordered program" if is_reordered else "the ordinary program"


def other_load_percent() -> int:
    """Samples the use of all cores for a second, while no benchmark runs."""

    def ticks() -> list[int]:
        return [int(count) for count in Path("/proc/stat").read_text().split()[1:9]]

    before = ticks()
    time.sleep(1)
    spent = [after - earlier for after, earlier in zip(ticks(), before, strict=True)]
    idle, waiting_for_disk = spent[3:5]
    return round(100 * (1 - (idle + waiting_for_disk) / sum(spent)))


def peer_version(comparison: Comparison, setup: Setup) -> str:
    output = output_of(setup.words(comparison.version_command))
    if not (version := re.search(r"\d+\.\d+\.\d+", output)):
        raise ComparisonError(f"found no version of {comparison.name} in {output!r}")
    return version[0]


def measure(comparison: Comparison, setup: Setup) -> Result:
    environment = os.environ | {
        "STARLING_PROGRAM": str(setup.program),
        "STARLING_EVENTS": str(setup.program.parent / "bench" / "events"),
    }
    began = time.monotonic()
    os.sync()  # so that the writes of earlier work do not delay the first system's syncs
    result = Result(
        commit=commit(),
        build=build(comparison, setup),
        date=time.strftime("%Y-%m-%d"),
        machine=machine(),
        other_load_percent=other_load_percent(),
        seconds=0,
        peer_version=peer_version(comparison, setup),
        commands=[],
        lines=[],
    )
    for benchmark in comparison.benchmarks:
        command = f"{benchmark.command} {benchmark.quick if setup.quick else benchmark.full}"
        repeats = 1 if setup.quick else benchmark.repeats
        shown = command.format_map(DEFAULT_FOLDERS)
        result["commands"].append(shown + (f"  # {repeats} times" if repeats > 1 else ""))
        for number in range(1, repeats + 1):
            print(f"compare: {shown} ({number} of {repeats})", file=sys.stderr)
            output = output_of([sys.executable, *setup.words(command)], environment)
            result["lines"] += map(json.loads, output.splitlines())
    result["seconds"] = round(time.monotonic() - began)
    return result
