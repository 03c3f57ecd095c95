"""`python -m starling run --reload`: runs the agent in a child, and replaces it after each edit.

    running ──a file changes and compiles──> draining ──the child exits──> running
       └── the child exits ──> waiting ──a file changes and compiles──> running

Invariants:
  I1  At most one child exists, so two versions of an agent never run at once.
  I2  The child leads a process group, which is killed when the child exits. The child kills it if
      this process dies (watched_imports.py).
  I3  An edit that does not compile never stops the running child.
"""

from __future__ import annotations

import json
import os
import select
import signal
import socket
import subprocess
import sys
import time
import traceback
import warnings
from contextlib import suppress

from ..transport.session import GRACE
from .sigterm import SigtermCopies
from .watched_imports import stamp_of

CHANNEL_OPTION = "--reloader-channel"
POLL = 0.1  # seconds between two checks of the files
SHUTDOWN = 15.0  # seconds that the child gets after its grace period, as for its shutdown hooks


def _say(text: str) -> None:
    with suppress(OSError):  # the terminal may be gone
        print(f"reload: {text}", file=sys.stderr, flush=True)


def _shown(path: str) -> str:
    return path.removeprefix(os.getcwd() + os.sep)


class _Child:
    """One process of the agent, and what it reports."""

    def __init__(self, command: list[str]) -> None:
        self._channel, theirs = socket.socketpair()
        with theirs:
            # Without a controlling terminal, it gets each Ctrl-C once, and can still read input.
            self._process = subprocess.Popen(
                [*command, f"{CHANNEL_OPTION}={theirs.fileno()}"],
                pass_fds=[theirs.fileno()],
                start_new_session=True,
            )
        self._unread = b""
        self._grace = GRACE
        self._kill_at: float | None = None
        self.files: dict[str, list[int]] = {}  # with the stamps that the child has read
        self.exit_code: int | None = None

    def poll(self, seconds: float) -> None:
        """Waits this long, reads the reports and notices the child's exit."""
        if self.exit_code is not None:
            time.sleep(seconds)
            return
        end = time.monotonic() + seconds
        while self._read(end - time.monotonic()) and time.monotonic() < end:
            pass
        # Until it is reaped, no other process can get its id.
        if os.waitid(os.P_PID, self._process.pid, os.WEXITED | os.WNOHANG | os.WNOWAIT):
            self.kill()
        elif self._kill_at is not None and time.monotonic() > self._kill_at:
            _say(f"the agent has not exited within {self._grace + SHUTDOWN:g} s; killing it")
            self.kill()
        elif time.monotonic() < end:  # it has closed the channel, and is about to exit
            time.sleep(seconds / 10)

    def _read(self, seconds: float) -> bool:
        if not select.select([self._channel], [], [], max(seconds, 0))[0]:
            return False
        received = self._channel.recv(1 << 16)
        *lines, self._unread = (self._unread + received).split(b"\n")
        for report in map(json.loads, lines):
            if "file" in report:
                self.files.setdefault(report["file"], report["stamp"])
            self._grace = report.get("grace", self._grace)
        return bool(received)

    def stop(self, number: int) -> None:
        """Passes a signal on. The first one starts the time that the child has to exit."""
        if self.exit_code is None:
            os.kill(self._process.pid, number)
            self._kill_at = self._kill_at or time.monotonic() + self._grace + SHUTDOWN

    def kill(self) -> None:
        if self.exit_code is not None:
            return
        with suppress(ProcessLookupError, PermissionError):
            os.killpg(self._process.pid, signal.SIGKILL)
        self.exit_code = self._process.wait()
        while self._read(0):
            pass
        self._channel.close()


class Reloader:
    """Runs `command` until a signal stops it. It must run in the main thread."""

    def __init__(self, command: list[str]) -> None:
        self._command = command
        self._signals: list[int] = []
        self._copies = SigtermCopies()

    def _on_signal(self, number: int, _: object) -> None:
        if not self._copies.is_copy(number):
            self._signals.append(number)

    def run(self) -> int:
        """Returns the exit code of the last child if a signal ended its run, and otherwise 0."""
        for number in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP):
            if number != signal.SIGHUP or signal.getsignal(number) != signal.SIG_IGN:  # nohup
                signal.signal(number, self._on_signal)
        while True:
            child = _Child(self._command)
            try:
                self._wait_for_edit(child)
                was_running = child.exit_code is None
                self._drain(child)
            finally:
                child.kill()
            if self._signals:
                return max(child.exit_code or 0, 0) if was_running else 0

    def _wait_for_edit(self, child: _Child) -> None:
        """Returns after an edit that compiles, or after a signal."""
        previous: dict[str, list[int]] = {}
        while not self._signals:
            was_running = child.exit_code is None
            child.poll(POLL)
            if was_running and child.exit_code is not None:
                _say(f"the agent {_ending(child.exit_code)}; it restarts after the next edit")
            stamps = {path: stamp_of(path) for path in child.files}
            changed = {path: now for path, now in stamps.items() if now != child.files[path]}
            # An editor or git may still be writing, so the files must be unchanged for one poll.
            if changed and changed == previous:
                if _all_compile(list(changed), is_running=child.exit_code is None):
                    _say(f"{', '.join(map(_shown, changed))} changed; restarting the agent")
                    return
                child.files.update(changed)
            previous = changed

    def _drain(self, child: _Child) -> None:
        is_reloading = not self._signals
        if is_reloading:
            child.stop(signal.SIGTERM)
        passed = 0
        while child.exit_code is None:
            for number in self._signals[passed:]:
                passed += 1
                if number == signal.SIGINT:
                    child.stop(signal.SIGINT)
                elif passed > 1 or not is_reloading:  # else the child would see a second signal
                    child.stop(signal.SIGTERM)
            child.poll(POLL / 5)


def _ending(code: int) -> str:
    return f"exited with code {code}" if code >= 0 else f"was killed by signal {-code}"


def _all_compile(paths: list[str], is_running: bool) -> bool:
    """Prints the first syntax error, if there is one."""
    for path in paths:
        try:
            with open(path, "rb") as file, warnings.catch_warnings(action="ignore"):
                compile(file.read(), path, "exec", dont_inherit=True)
        except OSError:
            continue  # the child reports it if the file is still needed
        except (SyntaxError, ValueError, RecursionError, MemoryError) as error:
            then = "the previous version keeps running" if is_running else "waiting for an edit"
            details = "".join(traceback.format_exception_only(error)).rstrip()
            _say(f"{_shown(path)} has a syntax error; {then}\n{details}")
            return False
    return True
