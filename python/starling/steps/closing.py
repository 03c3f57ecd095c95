"""Tells the node what a run has done when it is stopped, so that a compensation can see it.

The node adds this to the task's steps if the task is cancelled or dead.
It responds to these requests as to any other of a run that is over.

Invariants:
  I1  Only a run that its node has stopped sends late results. The node would record those of any
      other run for all replays, and a function that has seen `stopped` may have returned early.
"""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable
from concurrent.futures import Future
from contextlib import suppress
from typing import Any

from ..errors import Error
from ..records import Document
from ..transport.timeouts import time_limit
from .choices import Choices
from .step_values import as_replayed

CLOSING_LOOK = 0.05  # seconds between two checks for late results
TO_THREAD = getattr(asyncio.to_thread, "__code__", None)


class LateWork:
    """The work of a run's steps that the node may not know of."""

    def __init__(self) -> None:
        self.results: dict[str, Any] = {}  # that the node has not confirmed, by step
        self.jobs: dict[Future[Any], str] = {}  # unfinished in a pool, each with its step
        self.in_thread: set[str] = set()  # the steps whose result is that of asyncio.to_thread

    def note_job(self, step: str, job: Future[Any]) -> None:
        """Thread safe."""
        self.jobs[job] = step
        job.add_done_callback(self.jobs.pop)


class Closing:
    """It begins with the stop notice. `post` sends a request of the run."""

    def __init__(
        self,
        work: LateWork,
        choices: Choices,
        post: Callable[[str, Document], Awaitable[object]],
        grace: float,
        *,
        awaits_jobs: bool,
    ) -> None:
        self._work, self._choices, self._post = work, choices, post
        self._jobs = work.jobs.copy() if awaits_jobs else {}
        self._returned: dict[str, Any] = {}
        self._posted: set[str] = set()
        self._has_ended = asyncio.Event()  # the handler
        self._sender = asyncio.create_task(self._send_until(grace))

    async def finish(self) -> None:
        """The handler has ended. Returns when its pools' jobs have, or after the grace period."""
        self._has_ended.set()
        await self._sender
        await self._send_results()

    def cancel(self) -> None:
        self._sender.cancel()

    async def _send_until(self, grace: float) -> None:
        loop = asyncio.get_running_loop()
        until = loop.time() + grace
        await self._send_choices()
        while loop.time() < until:
            await self._send_results()
            if not self._has_ended.is_set():
                with suppress(TimeoutError):
                    async with time_limit(CLOSING_LOOK):
                        await self._has_ended.wait()
            elif self._jobs:
                await asyncio.sleep(CLOSING_LOOK)
            else:
                return

    async def _send_choices(self) -> None:
        has_more = True
        while has_more:
            fields, mark, has_more = self._choices.batch()
            if fields.get("choices"):
                with suppress(Error):
                    await self._post("begin", fields)
            self._choices.acknowledge(mark)

    async def _send_results(self) -> None:
        for job in [each for each in self._jobs if each.done()]:
            self._take_job(self._jobs.pop(job), job)
        for name, value in (self._returned | self._work.results).items():
            if name not in self._posted:
                self._posted.add(name)
                with suppress(Error):
                    await self._post("step", {"name": name, "value": value})

    def _take_job(self, step: str, job: Future[Any]) -> None:
        if step in self._work.in_thread and not job.cancelled() and job.exception() is None:
            with suppress(Exception):  # the step then counts as interrupted
                self._returned[step] = as_replayed(f"step {step}: result", job.result())
