"""Tells the copies of one SIGTERM from a second one, which ends a drain.

A signal for a process group also comes through each parent that forwards it, such as an init,
`timeout` or `uv run`.
"""

from __future__ import annotations

import math
import signal
import time

COPIES_WITHIN = 0.25  # seconds


class SigtermCopies:
    def __init__(self) -> None:
        self._last = -math.inf

    def is_copy(self, number: int) -> bool:
        if number != signal.SIGTERM:
            return False
        if time.monotonic() - self._last < COPIES_WITHIN:
            return True
        self._last = time.monotonic()
        return False
