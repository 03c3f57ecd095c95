"""What the benchmarks share: the program, percentiles and the statistics of a process.

Import it before `starling` and the modules of tests/support. It adds both to the import path, and
makes the release build the default of STARLING_PROGRAM.
"""

import ctypes
import os
import sys
import time
from collections.abc import Iterable
from pathlib import Path

ROOT = Path(__file__).resolve().parents[1]
RELEASE = ROOT / "build" / "release"
PROGRAM = os.environ.setdefault("STARLING_PROGRAM", str(RELEASE / "starling"))
sys.dont_write_bytecode = True
sys.path[:0] = [str(ROOT / "python"), str(ROOT / "tests" / "support")]


def percentile(samples: Iterable[float], percent: int) -> float:
    """Returns the sample that follows the lowest `percent` percent, without interpolation."""
    ordered = sorted(samples)
    return ordered[len(ordered) * percent // 100]


def memory_bytes(pid: int, field: str = "VmRSS") -> int:
    """Returns the resident memory of a process, or with "VmHWM" its peak."""
    lines = Path(f"/proc/{pid}/status").read_text().splitlines()
    return 1024 * next(int(line.split()[1]) for line in lines if line.startswith(field))


def cpu_seconds(pid: int) -> float:
    """Returns the CPU time of all threads. Unlike /proc/PID/stat, it is not rounded to ticks."""
    clock = ctypes.c_int()
    if error := ctypes.CDLL(None).clock_getcpuclockid(pid, ctypes.byref(clock)):
        raise OSError(error, os.strerror(error))
    return time.clock_gettime(clock.value)
