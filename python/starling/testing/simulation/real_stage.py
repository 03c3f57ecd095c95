"""A run on a real mesh and in real time, without faults: `--sim-real` and `--sim-record`."""

from __future__ import annotations

import asyncio
import threading
import time
from contextlib import suppress
from typing import NoReturn

from .api import Test
from .baton import NEVER, SECOND
from .outcome import Ending, Job
from .processes import Channel
from .stage import Described, Process, Stage, StartedAgent


class RealStage(Stage):
    def __init__(self, test: Test, job: Job, results: Channel) -> None:
        super().__init__(test, job, results)
        self._began = time.monotonic_ns()
        self._loop: asyncio.AbstractEventLoop | None = None

    def elapsed(self) -> int:
        return time.monotonic_ns() - self._began

    def address(self, node: int) -> str:
        return self._job.real_nodes[node - 1]

    def machines(self) -> NoReturn:
        self.finish(Ending("skipped", "the test controls simulated nodes, and this mesh is real"))

    async def skip(self, seconds: float) -> None:
        self.machines()

    def _begin(self) -> None:
        if self.settings.ephemeral or self.settings.graph:
            self.machines()
        asyncio.run(self._apply_policy())
        if self.settings.policy is not None:
            time.sleep(1)  # as in a simulated run, the other nodes get a second to learn it
        self._began = time.monotonic_ns()
        timer = threading.Timer(
            min(self.settings.within, threading.TIMEOUT_MAX),
            lambda: self.finish(self._out_of_time()),
        )
        timer.daemon = True
        timer.start()

    def _close_mesh(self) -> str:
        return ""

    def start(self, target: str, node: int) -> StartedAgent:
        with suppress(RuntimeError):
            self._loop = asyncio.get_running_loop()
        agent = super().start(target, node)
        threading.Thread(target=self._supervise, args=(agent,), daemon=True).start()
        return agent

    def _supervise(self, agent: StartedAgent) -> None:
        while True:
            with self._turns:
                process = self._spawn(agent, None)
            if (restart_after := self._serve(agent, process)) == NEVER:
                return
            time.sleep(restart_after / SECOND)

    def _serve(self, agent: StartedAgent, process: Process) -> int:
        while True:
            name, reply = self._receive(agent, process)
            if name == "exit":
                return int(reply)
            process.channel.send(None, reply)

    def _end_process(self, agent: StartedAgent) -> None:
        with self._turns:
            super()._end_process(agent)

    def on_fake(self, agent: StartedAgent, target: str, data: bytes, call: Described) -> bytes:
        with self._turns:
            reply = super().on_fake(agent, target, data, call)
        if self._loop is not None:
            with suppress(RuntimeError):  # the loop was closed
                self._loop.call_soon_threadsafe(bool)  # the fake may have set an asyncio.Event
        return reply

    def on_record(self, agent: StartedAgent, entry: dict[str, object]) -> None:
        with self._turns:
            super().on_record(agent, entry)
