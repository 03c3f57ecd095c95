"""Ties the thread of a served graph to its task's record, which decides who may continue the task.

The checkpoints are outside that record, so two steps stand for them. The first is repeatable, and
says that the thread belongs to this record. The second precedes the first result of a graph node.
"""

from __future__ import annotations

import asyncio
from collections.abc import Sequence
from typing import Any

from langgraph.checkpoint.base import CheckpointMetadata, CheckpointTuple
from langgraph.checkpoint.serde.types import ERROR
from langgraph.constants import START

from ..task import Task
from ..transport.wire import given

THREAD, CHECKPOINT = OWN_STEPS = "starling/thread", "starling/checkpoint"
_STAMP = "starling_recorded"  # the threads of release 0.3 have neither this nor the steps


class Ownership:
    """It belongs to one run of a task."""

    def __init__(self, task: Task[Any]) -> None:
        self._log = task._log
        self._is_stored = task._log.has_choices and bool(task.key)
        self._binding: asyncio.Task[None] | None = None
        task._log.path.pass_over(OWN_STEPS)

    def is_discarded(self, saved: CheckpointTuple) -> bool:
        """Whether the thread is that of a run whose record a fresh start has discarded."""
        return _STAMP in saved.metadata and THREAD not in self._log.recorded

    async def claim(self, saved: CheckpointTuple | None) -> None:
        if saved and _STAMP not in saved.metadata:
            await self._bind()
        await self._record(THREAD, repeatable=True)

    async def before_checkpoint(self, metadata: CheckpointMetadata) -> Any:
        """Returns the metadata to store. The steps below 1 have only the input."""
        if self._binding or metadata.get("step", 0) >= 1:
            await self._bind()
        return {**metadata, _STAMP: True} if self._is_stored else metadata

    async def before_writes(self, writes: Sequence[tuple[str, Any]], path: str) -> None:
        if not path.endswith(START) and all(channel != ERROR for channel, _ in writes):
            await self._bind()

    async def _bind(self) -> None:
        if self._binding is None:
            self._binding = self._log.link.delivery.spawn(self._record(CHECKPOINT, None))
        await asyncio.shield(self._binding)

    async def _record(self, name: str, repeatable: bool | None) -> None:
        """A draining worker would hand the task over at Task.step, and lose the node's result."""
        if self._is_stored and name not in self._log.recorded:
            self._log.note("began", name, value=given(repeatable=repeatable))
            await self._log._executor._store({"name": name, "value": None, "took_ms": 0}, None)
