"""What a test itself does to the simulated nodes, as opposed to the faults that its seed draws."""

from __future__ import annotations

import asyncio
from collections.abc import Callable
from typing import Any

from ...errors import Error, Invalid
from ...mesh import connect
from .served_mesh import ServedMesh, address_of

LEAVE_SECONDS = 120  # as `starling leave --forever`
PATIENCE_SECONDS = 180.0
READY_POLL_SECONDS = 0.1


class Machines:
    def __init__(self, mesh: ServedMesh, nodes: int, note: Callable[[int, str], None]) -> None:
        """`note` adds what happens to a node to the story of the run."""
        self._mesh = mesh
        self._nodes = range(1, nodes + 1)
        self._note = note
        self._faults: list[int] = []  # since the last heal()
        self._backed_up: set[int] = set()

    def kill(self, node: int) -> None:
        self._note(node, "is killed")
        self._faults.append(self._mesh.inject(f"crash node {node}"))

    def cut(self, node: int, other: int | None) -> None:
        self._note(node, "is partitioned" + (f" from node {other}" if other else ""))
        self._faults.append(self._mesh.inject(f"partition {self._sides(node, other)}"))

    def slow(self, node: int, other: int, seconds: float) -> None:
        self._note(node, f"is delayed by {seconds:g} s from node {other}")
        delay = f"delay {self._sides(node, other)} {max(1, round(seconds * 1000))}ms"
        self._faults.append(self._mesh.inject(delay))

    def narrow(self, node: int, other: int | None, rate: int) -> None:
        self._note(node, f"is limited to {rate} B/s" + (f" with node {other}" if other else ""))
        self._faults.append(self._mesh.inject(f"narrow {self._sides(node, other)} {rate}B/s"))

    def stall(self, node: int) -> None:
        self._note(node, "has a stalled disk")
        self._faults.append(self._mesh.inject(f"stall node {node}"))

    def heal(self) -> None:
        while self._faults:
            self._mesh.lift(self._faults.pop())

    async def pause_all(self, seconds: float) -> None:
        pauses = [self._mesh.inject(f"pause node {node}") for node in self._nodes]
        try:
            await asyncio.sleep(seconds)
        finally:
            for pause in pauses:
                self._mesh.lift(pause)

    async def leave(self, node: int) -> None:
        await self._post(node, "/v1/leave/forever", timeout_ms=LEAVE_SECONDS * 1000)
        self._note(node, "has left for ever")
        self._mesh.lift(self._mesh.inject(f"remove node {node}"))

    async def backup(self, node: int) -> bool:
        is_complete = bool((await self._post(node, "/simulation/backup"))["complete"])
        self._backed_up.add(node)
        return is_complete

    async def restore(self, node: int) -> None:
        if node not in self._backed_up:
            raise Invalid(f"node {node} has no backup", f"call sim.backup({node}) first")
        self._note(node, "is restored from its backup, and the other nodes are lost")
        self._mesh.restore(node)
        self.heal()
        while not await self._has_recovered(node):
            await asyncio.sleep(READY_POLL_SECONDS)

    def _sides(self, node: int, other: int | None) -> str:
        others = [other] if other else [each for each in self._nodes if each != node]
        return f"{{{node}}} | {{{','.join(map(str, others))}}}"

    @staticmethod
    async def _post(node: int, path: str, **fields: int) -> Any:
        async with connect("test", node=address_of(node), timeout=PATIENCE_SECONDS) as mesh:
            return await mesh.request("POST", path, fields)

    @staticmethod
    async def _has_recovered(node: int) -> bool:
        await asyncio.sleep(READY_POLL_SECONDS)  # the old process ends when time advances
        try:
            async with connect("test", node=address_of(node)) as mesh:
                status = await mesh.request("GET", "/v1/ready")
        except Error:
            return False
        return bool(status["voters"] == 1)
