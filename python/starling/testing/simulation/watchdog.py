"""Finds the line at which a run hangs: where code blocks for real, or loops without waiting."""

from __future__ import annotations

import faulthandler
import mmap
import os
import re
import signal
import struct
import time
from contextlib import suppress
from pathlib import Path

from . import baton, processes, sources

MESH = -1  # instead of a process id

_SIGNAL = signal.SIGRTMAX - 1
_STATE = struct.Struct("qq")
_FRAME = re.compile(r'^  File "(.*)", line (\d+) in ', re.MULTILINE)
_STACKS_WITHIN = 10.0  # seconds


class Pulse:
    """Memory that a run shares with the explorer: its virtual time, and which process runs."""

    def __init__(self, folder: Path) -> None:
        self._memory = mmap.mmap(-1, _STATE.size)
        self._stacks = folder / "stacks"
        self._seen = 0, time.monotonic()  # a virtual time, and the real time when it was first seen

    def attach(self) -> None:
        """In the run's process. Its agents inherit the handler."""
        faulthandler.register(_SIGNAL, os.open(self._stacks, os.O_WRONLY | os.O_CREAT, 0o600))
        self.show(0, os.getpid())

    def show(self, now: int, pid: int) -> None:
        _STATE.pack_into(self._memory, 0, now, pid)

    def still_for(self) -> float:
        """For how many real seconds virtual time has not advanced."""
        now = _STATE.unpack(self._memory)[0]
        if now != self._seen[0]:
            self._seen = now, time.monotonic()
        return time.monotonic() - self._seen[1]

    def diagnosis(self, seconds: float) -> tuple[str, str]:
        """The message, and the stack of the thread that holds the baton."""
        pid = _STATE.unpack(self._memory)[1]
        message = f"virtual time did not advance for {seconds:g} real seconds"
        if pid <= 0:
            return f"{message} in the simulator; on a slow machine, raise --sim-hang", ""
        stack = self._running_stack(pid)
        own = [each for each in _FRAME.findall(stack) if not sources.is_installed(each[0])]
        where = f" at {sources.place(*own[0])}" if own else ""
        return (
            f"{message}{where}: the code loops without waiting, or blocks in a way that is not "
            "simulated; add a sleep, replace the call with sim.fake(), or raise --sim-hang"
        ), stack

    def _running_stack(self, pid: int) -> str:
        with suppress(ProcessLookupError):
            os.kill(pid, _SIGNAL)
        text, end = "", time.monotonic() + _STACKS_WITHIN
        while time.monotonic() < end:
            time.sleep(0.1)
            before, text = text, self._stacks.read_text(errors="replace")
            if text and text == before:
                break
        for stack in text.split("\n\n"):
            innermost = _FRAME.search(stack)
            if innermost and innermost[1] != baton.__file__:
                return stack.partition(f'  File "{processes.__file__}"')[0]
        return text
