"""The clients of all nodes together."""

import asyncio
import contextlib
from collections.abc import Callable
from typing import Self

import starling

from clients import Clients, Run
from cluster import Cluster
from history import NODES

LOAD_AFTER_FAULTS = 2
PATIENCE = 60  # seconds for the mesh to start, and to finish all work after the faults


class Load:
    """Consumers run throughout. Producers run from each start() to the next finish()."""

    def __init__(self, cluster: Cluster, run: Run) -> None:
        self._cluster, self._run = cluster, run
        self._clients = [Clients(run, node, cluster.socket(node)) for node in NODES]
        self._producers: list[asyncio.Task[None]] = []
        self._consumers: list[asyncio.Task[None]] = []

    async def __aenter__(self) -> Self:
        await asyncio.gather(*(each.connect() for each in self._clients))
        self._consumers = [asyncio.create_task(j) for x in self._clients for j in x.consumers()]
        return self

    async def __aexit__(self, *_: object) -> None:
        jobs = self._producers + self._consumers
        for job in jobs:
            job.cancel()
        closing = [asyncio.create_task(each.close()) for each in self._clients]
        await asyncio.wait(jobs + closing, timeout=5)

    def start(self) -> None:
        self._run.is_loading = True
        self._producers = [asyncio.create_task(j) for x in self._clients for j in x.producers()]

    def watch_results(self) -> None:
        async def watch(clients: Clients) -> None:
            while True:
                await asyncio.sleep(1)
                await clients.note_results()

        self._consumers += [asyncio.create_task(watch(each)) for each in self._clients]

    async def finish(self, violations: Callable[[], list[str]]) -> None:
        """Reads the final state until it has no violations or the time is over."""
        await asyncio.sleep(LOAD_AFTER_FAULTS)
        self._run.is_loading = False
        await asyncio.wait(self._producers, timeout=PATIENCE)
        history = self._run.history
        history.replicas = []
        with contextlib.suppress(TimeoutError):
            async with asyncio.timeout(PATIENCE):
                while True:
                    with contextlib.suppress(starling.Error):
                        history.replicas = [await each.survey() for each in self._clients]
                        if not violations():
                            break
                    await asyncio.sleep(0.5)
        exits = self._cluster.exits().items()
        history.incidents += [f"n{node} exited with code {code}" for node, code in exits]
        for job in self._producers + self._consumers:
            if job.done() != (job in self._producers) or (
                job.done() and (job.cancelled() or job.exception())
            ):
                history.incidents.append(f"a client hangs or has failed: {job!r}")
