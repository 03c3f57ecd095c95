"""Runs the stages of scripts/test side by side, and shows their progress."""

from __future__ import annotations

import os
import re
import signal
import subprocess
import threading
import time
from collections.abc import Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from dataclasses import dataclass, field
from pathlib import Path

LOWEST_PRIORITY = 19
AUTOGROUP_PAUSE = 0.15  # seconds; Linux lets a user change the priority of ten sessions a second
STATUS_PERIOD = 30  # seconds
TYPICAL_START = 60  # seconds at the typical pace, which steady the first estimates
IDLE_PART = 0.05  # a stage that ends within this part of its share had nothing to do
# Ninja's "[3/40] Building", and ctest's "3/40 Test #7".
PROGRESS = re.compile(r"\[(\d+)/(\d+)\] (?:Building|Linking)| *(\d+)/(\d+) Test +#")
FAILED_TEST = re.compile(r" *\d+/\d+ Test +#.*\*\*\*(?!Skipped)")


@dataclass
class Stage:
    name: str
    command: list[str]
    share: float = 0  # the seconds that it typically adds to a run on two fast cores
    needs: Sequence[Stage] = ()  # it runs only if these have passed
    after: Sequence[Stage] = ()  # it waits for these, whatever their result
    started: bool = False
    ended: threading.Event = field(default_factory=threading.Event)
    steps_done: int = 0
    steps: int = 0
    passed: bool = False
    wall: float = 0
    cpu: float = 0

    def note_progress(self, line: str) -> None:
        if found := PROGRESS.match(line):
            self.steps_done, self.steps = map(int, filter(None, found.groups()))

    def seconds_left(self) -> float:
        return self.share * (1 - self.steps_done / self.steps) if self.steps else self.share

    def wait_for_others(self) -> bool:
        """Returns whether this stage can run."""
        for other in (*self.needs, *self.after):
            other.ended.wait()
        return all(other.passed for other in self.needs)


def pace(stages: Sequence[Stage], elapsed: float) -> float:
    """How many seconds this run has needed so far for one typical second."""
    done = 0.0
    for stage in stages:
        if not stage.ended.is_set():
            done += stage.share - stage.seconds_left()
        elif stage.wall > IDLE_PART * stage.share:
            done += stage.share
    return (TYPICAL_START + elapsed) / (TYPICAL_START + done)


def status(stages: Sequence[Stage], elapsed: float) -> str:
    remaining = [stage for stage in stages if not stage.ended.is_set()]
    running = ", ".join(
        stage.name + (f" ({stage.steps_done} of {stage.steps})" if stage.steps else "")
        for stage in remaining
        if stage.started
    )
    left = sum(stage.seconds_left() for stage in remaining) * pace(stages, elapsed)
    minutes = max(1, round(left / 60))
    return f"-- at {elapsed:.0f} s, about {minutes} min left; running {running}"


class Run:
    """The foreground stages run in turn. Those in the background use the time that they leave."""

    def __init__(self, foreground: list[Stage], background: list[Stage], logs: Path) -> None:
        self.foreground, self.background, self.logs = foreground, background, logs
        self.stages = foreground + background
        self.began = time.monotonic()
        self.sessions: set[int] = set()  # of the background stages that are running
        self.session_priority = LOWEST_PRIORITY
        self.stopped = threading.Event()
        self.lock = threading.Lock()

    def elapsed(self) -> float:
        return time.monotonic() - self.began

    def run(self) -> None:
        threading.Thread(target=self._show_status, daemon=True).start()
        pool = ThreadPoolExecutor(2)  # so that one long test does not leave a processor idle
        try:
            outputs = pool.map(self._in_background, self.background)
            for stage in self.foreground:
                self._in_foreground(stage)
            self._prioritize_sessions(0)  # other work on the machine must not starve the rest
            for session in list(self.sessions):
                with suppress(OSError):  # only root may raise the priority of a process
                    os.setpriority(os.PRIO_PGRP, session, 0)
            for stage, output in zip(self.background, outputs, strict=True):
                if stage.started:
                    print(f"\n== {stage.name} (in the background)\n{output}", end="", flush=True)
        finally:
            self._stop()
            pool.shutdown(wait=False, cancel_futures=True)

    def _stop(self) -> None:
        with self.lock:
            self.stopped.set()
            for session in list(self.sessions):
                with suppress(ProcessLookupError):
                    os.killpg(session, signal.SIGINT)
        for stage in self.stages:
            stage.ended.set()  # releases the threads that wait for it

    def _show_status(self) -> None:
        while not self.stopped.wait(STATUS_PERIOD):
            print(status(self.stages, self.elapsed()) + "\n", end="", flush=True)

    def _prioritize_sessions(self, priority: int | None = None) -> None:
        """Linux divides the processors between sessions first, so `nice` alone is not enough."""
        with self.lock:
            if priority is not None:
                self.session_priority = priority
            for session in list(self.sessions):
                with suppress(OSError):
                    Path(f"/proc/{session}/autogroup").write_text(str(self.session_priority))
                time.sleep(AUTOGROUP_PAUSE)

    def _in_foreground(self, stage: Stage) -> None:
        if not all(other.ended.is_set() for other in stage.needs):
            self._prioritize_sessions(0)
            stage.wait_for_others()
            self._prioritize_sessions(LOWEST_PRIORITY)
        if stage.wait_for_others():
            print(f"\n== {stage.name} (at {self.elapsed():.0f} s)", flush=True)
            process = subprocess.Popen(
                stage.command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, errors="replace"
            )
            self._follow(stage, process, is_shown=True)
        stage.ended.set()

    def _in_background(self, stage: Stage) -> str:
        try:
            if not stage.wait_for_others():
                return ""
            is_alone = self.foreground[-1].ended.is_set()
            with self.lock:
                if self.stopped.is_set():
                    return ""
                process = subprocess.Popen(
                    ["nice", f"-n{0 if is_alone else LOWEST_PRIORITY}", *stage.command],
                    stdin=subprocess.DEVNULL,
                    stdout=subprocess.PIPE,
                    stderr=subprocess.STDOUT,
                    errors="replace",
                    start_new_session=True,
                )
                self.sessions.add(process.pid)
            self._prioritize_sessions()
            self._follow(stage, process, is_shown=False)
            self.sessions.remove(process.pid)
            if not stage.passed:
                print(f"-- {stage.name} failed; see {self._log_of(stage)}", flush=True)
            return self._log_of(stage).read_text()
        finally:
            stage.ended.set()

    def _log_of(self, stage: Stage) -> Path:
        return self.logs / f"{stage.name.replace(':', '').replace(' ', '_')}.log"

    def _follow(self, stage: Stage, process: subprocess.Popen[str], is_shown: bool) -> None:
        """Logs the output until the process ends. A failed test is shown at once in any case."""
        stage.started, began = True, time.monotonic()
        assert process.stdout
        with process.stdout, self._log_of(stage).open("w", buffering=1) as log:
            for line in process.stdout:
                log.write(line)
                stage.note_progress(line)
                if is_shown or FAILED_TEST.match(line):
                    print(line if is_shown else f"-- {stage.name}: {line}", end="", flush=True)
        _, code, usage = os.wait4(process.pid, 0)
        process.returncode = os.waitstatus_to_exitcode(code)
        stage.passed = process.returncode == 0
        stage.wall, stage.cpu = time.monotonic() - began, usage.ru_utime + usage.ru_stime
