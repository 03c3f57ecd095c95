"""The clock on which locks expire."""

from __future__ import annotations

import time

# CLOCK_MONOTONIC includes sleep on macOS, and time.monotonic() does on Windows.
_CLOCK: int | None = getattr(time, "CLOCK_BOOTTIME", getattr(time, "CLOCK_MONOTONIC", None))


def since_boot() -> float:
    """Seconds that go on while the machine sleeps. On Linux, a local node uses the same clock."""
    return time.monotonic() if _CLOCK is None else time.clock_gettime(_CLOCK)
