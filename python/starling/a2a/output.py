"""Streams the output of a task as its artifact "output". After void chunks, it is replaced."""

from __future__ import annotations

import asyncio
import itertools
from collections.abc import AsyncGenerator
from typing import Any

from ..adapters.extras import needs
from ..errors import Error
from ..mesh import Mesh
from ..transport.wire import path_of, query_of
from .parts import part_of

with needs("a2a"):
    from a2a import types

WAIT = 20  # seconds for one page
PAUSE = 0.5  # after an error, which the status of the task reports if it matters


def _parts_of(chunks: list[Any]) -> list[types.Part]:
    parts = []
    for is_text, group in itertools.groupby(chunks or [""], lambda x: isinstance(x, str)):
        values = list(group)
        parts += [part_of(each) for each in (["".join(values)] if is_text else values)]
    return parts


class OutputArtifact:
    def __init__(self, mesh: Mesh, task: types.Task) -> None:
        self._mesh, self._task = mesh, task
        self._chunks: list[Any] = []
        self._cursor = ""
        self._has_begun = False

    async def updates_until(
        self, other: asyncio.Future[Any]
    ) -> AsyncGenerator[types.TaskArtifactUpdateEvent, None]:
        while not other.done():
            page = asyncio.create_task(self.next_update(WAIT))
            try:
                await asyncio.wait([page, other], return_when=asyncio.FIRST_COMPLETED)
            finally:
                is_abandoned = page.cancel()
            if not is_abandoned and (update := page.result()):
                yield update
            else:
                await asyncio.wait([other], timeout=PAUSE)

    async def next_update(self, wait: int = 0) -> types.TaskArtifactUpdateEvent | None:
        query = query_of({"after": self._cursor, "wait_ms": 1000 * wait})
        try:
            page = await self._mesh._node.call(
                "GET", path_of("output", self._task.id) + query, waits=wait
            )
        except Error:
            return None
        self._cursor, items = page["last"], page["items"]
        if not items:
            return None
        first = items[0]["index"]
        appends = first > 0 and not items[0]["void"]
        self._chunks[first:] = [item["data"] for item in items if not item["void"]]
        self._has_begun = True
        return self._update(self._chunks[first if appends else 0 :], appends)

    def last_update(self) -> types.TaskArtifactUpdateEvent | None:
        """Ends the artifact with an empty text, because no chunk is known to be the last one."""
        return self._update([], True, is_last=True) if self._has_begun else None

    def _update(
        self, chunks: list[Any], appends: bool, is_last: bool = False
    ) -> types.TaskArtifactUpdateEvent:
        return types.TaskArtifactUpdateEvent(
            task_id=self._task.id,
            context_id=self._task.context_id,
            artifact=types.Artifact(artifact_id="output", parts=_parts_of(chunks)),
            last_chunk=is_last,
            append=appends,
        )
