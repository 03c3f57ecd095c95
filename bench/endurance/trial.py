"""What the programs here share: five nodes, agents in processes of their own, and their deaths."""

from __future__ import annotations

import asyncio
import json
import os
import random
import subprocess
import sys
import time
from collections.abc import Awaitable, Callable
from pathlib import Path
from typing import Any

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))

import common
import starling as starling
from starling.testing import PrivateMesh as PrivateMesh

NODES = 5


def say(**fields: Any) -> None:
    """One JSON object per line: what was measured."""
    print(json.dumps(fields), flush=True)


class Agents:
    """Agents that are killed one after the other, each in its turn, and started again."""

    def __init__(self, mesh: PrivateMesh, commands: list[list[str]], seed: int) -> None:
        package = str(common.ROOT / "python")
        self._environment = {**os.environ, **mesh.environment, "PYTHONPATH": package}
        self._mesh = mesh
        self._random = random.Random(seed)
        self._commands = commands
        self._errors = open(mesh.directory / "agents.log", "a")  # noqa: SIM115 - closed by close()
        self._processes = [self._start(command, i) for i, command in enumerate(commands)]
        self.killed = self.nodes_killed = 0

    def _start(self, command: list[str], number: int) -> subprocess.Popen[bytes]:
        """The agents are spread over the nodes."""
        environment = {**self._environment, "STARLING_NODE": f"dev-{1 + number % NODES}"}
        return subprocess.Popen(
            [sys.executable, *command], env=environment, stderr=self._errors, stdout=self._errors
        )

    async def harm(self, every: float, node_every: float, away: float = 0.0) -> None:
        """kill -9 of an agent and of a node, as often as this, until it is cancelled. An agent
        stays away for up to so many seconds."""
        began = time.monotonic()
        back: dict[int, float] = {}
        while True:
            await asyncio.sleep(every)
            number = self._random.choice([n for n in range(len(self._processes)) if n not in back])
            self._processes[number].kill()
            self._processes[number].wait()
            self.killed += 1
            back[number] = time.monotonic() + self._random.uniform(0, away)
            for number in [n for n, moment in back.items() if moment <= time.monotonic()]:
                self._processes[number] = self._start(self._commands[number], number + self.killed)
                del back[number]
            if (time.monotonic() - began) / node_every >= self.nodes_killed + 1:
                node = self._random.randrange(NODES) + 1
                await asyncio.to_thread(self._mesh.kill, node, restart_after=0)
                self.nodes_killed += 1

    def errors(self) -> str:
        """The last that they wrote."""
        return (self._mesh.directory / "agents.log").read_text()[-2000:]

    def close(self) -> None:
        for process in self._processes:
            process.kill()
            process.wait()
        self._errors.close()


async def persist(call: Callable[[], Awaitable[Any]]) -> Any:
    """Repeats a call that has an id until the mesh took it."""
    while True:
        try:
            return await call()
        except starling.IdDiffers:
            raise
        except starling.Error:
            await asyncio.sleep(0.1)
