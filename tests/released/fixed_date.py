"""Runs a node on a fixed date, so that the stored data of a release never expires in a test."""
import os
import subprocess
import time
from datetime import UTC, datetime

DATE = datetime(2027, 1, 12, 0, 1, tzinfo=UTC)  # after the newest stored data was written

# This library shifts only the wall clock. It allocates nothing, so sanitized programs can load it.
SOURCE = """
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

int clock_gettime(clockid_t clock, struct timespec* now) {
    const int failed = syscall(SYS_clock_gettime, clock, now);
    if (!failed && clock == CLOCK_REALTIME) now->tv_sec += SHIFT;
    return failed;
}
"""


def on_fixed_date(folder, date=DATE):
    """Returns a command prefix. All processes that use it share a clock that starts at `date`."""
    library = os.path.join(folder, "fixed_date.so")
    shift = round(date.timestamp() - time.time())
    subprocess.run(["cc", "-shared", "-fPIC", f"-DSHIFT={shift}", "-o", library, "-xc", "-"],
                   input=SOURCE, text=True, check=True)
    asan = os.environ.get("ASAN_OPTIONS", "") + ":verify_asan_link_order=0"
    return ["env", f"LD_PRELOAD={library}", f"ASAN_OPTIONS={asan}"]
