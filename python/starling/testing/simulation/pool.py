"""Forks a process for each run, several at a time, and watches them in real time."""

from __future__ import annotations

import gc
import itertools
import logging
import os
import select
import shutil
import sys
from collections import deque
from collections.abc import Generator, Iterable
from contextlib import closing
from typing import Any

from . import processes
from .api import Test
from .conductor import Conductor
from .outcome import Ending, Job, Outcome
from .processes import Channel
from .real_stage import RealStage
from .served_mesh import Tools
from .watchdog import Pulse

OUTPUT_BYTES = 100_000  # of a run's output, the end is kept
LOOK_MS = 250
AHEAD = 4  # runs per process that may have begun while the oldest one still runs

_numbers = itertools.count(1)


class _Run:
    def __init__(self, test: Test, job: Job, tools: Tools, terminal: tuple[int, int]) -> None:
        self.job = job
        self.outcome: Outcome | None = None
        self._tools = tools._replace(folder=tools.folder / f"run-{next(_numbers)}")
        self._tools.folder.mkdir()
        self._output = self._tools.folder / "output"
        self._output.touch()
        self.pulse = Pulse(self._tools.folder)
        self.results, theirs = Channel.pair()
        self._pid = processes.fork(lambda: self._live(test, theirs, terminal))
        theirs.close()

    def _live(self, test: Test, results: Channel, terminal: tuple[int, int]) -> None:
        self.results.close()
        self._connect_streams(terminal)
        root = logging.getLogger()
        root.handlers = [each for each in root.handlers if "_pytest" not in type(each).__module__]
        # Collections then happen at the same points, whatever the explorer did before the fork.
        gc.freeze()
        gc.collect()
        if self.job.real_nodes:
            RealStage(test, self.job, results).play()
        self.pulse.attach()
        Conductor(test, self.job, results, self._tools, self.pulse).play()

    def _connect_streams(self, terminal: tuple[int, int]) -> None:
        if self.job.is_interactive:
            os.dup2(terminal[0], 1)
            os.dup2(terminal[1], 2)
            if not os.environ.get("PYTHONBREAKPOINT"):
                sys.breakpointhook = _debug
            return
        output = os.open(self._output, os.O_WRONLY | os.O_APPEND)
        os.dup2(output, 1)
        os.dup2(output, 2)
        os.dup2(os.open(os.devnull, os.O_RDONLY), 0)
        sys.breakpointhook = lambda *_, **__: None

    def collect(self) -> None:
        """Call it when `results` is readable."""
        died = Outcome(Ending("error", "the test's process ended abruptly"))
        (outcome,) = self.results.receive() or (died,)
        self.end(outcome)

    def end(self, outcome: Outcome) -> None:
        processes.kill(self._pid)
        self.results.close()
        outcome.output = self._output.read_bytes()[-OUTPUT_BYTES:].decode(errors="replace")
        shutil.rmtree(self._tools.folder, ignore_errors=True)
        self.outcome = outcome


def _debug(*_: Any, **__: Any) -> None:
    """pytest has replaced pdb.set_trace() with one that writes to the explorer's log."""
    import pdb

    pdb.Pdb().set_trace(sys._getframe(1))


class Pool:
    def __init__(
        self, test: Test, tools: Tools, terminal: tuple[int, int], jobs: int, hang: float
    ) -> None:
        """`terminal` has the descriptors for the output and errors of an interactive run."""
        self._test = test
        self._tools = tools
        self._terminal = terminal
        self._jobs = jobs
        self._hang = hang

    def one(self, job: Job) -> Outcome:
        with closing(self.each([job])) as outcomes:
            return next(outcomes)[1]

    def each(self, jobs: Iterable[Job]) -> Generator[tuple[Job, Outcome], None, None]:
        """Yields in the order of the jobs. Closing the generator kills the runs that are left."""
        waiting = iter(jobs)
        runs: deque[_Run] = deque()
        try:
            while True:
                while runs and (outcome := runs[0].outcome) is not None:
                    yield runs.popleft().job, outcome
                active = [run for run in runs if run.outcome is None]
                has_room = len(active) < self._jobs and len(runs) < AHEAD * self._jobs
                if has_room and (job := next(waiting, None)):
                    runs.append(_Run(self._test, job, self._tools, self._terminal))
                elif active:
                    self._watch(active)
                else:
                    return
        finally:
            for run in runs:
                if run.outcome is None:
                    run.end(Outcome(Ending("skipped")))

    def _watch(self, runs: list[_Run]) -> None:
        poll = select.poll()
        for run in runs:
            poll.register(run.results, select.POLLIN)
        ready = {descriptor for descriptor, _ in poll.poll(LOOK_MS)}
        for run in runs:
            is_watched = not run.job.is_interactive and not run.job.real_nodes
            if run.results.fileno() in ready:
                run.collect()
            elif is_watched and run.pulse.still_for() > self._hang:
                message, stack = run.pulse.diagnosis(self._hang)
                run.end(Outcome(Ending("error", message, details=stack)))
