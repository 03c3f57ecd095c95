"""Reading what the handler of a task emits."""

from __future__ import annotations

from collections.abc import AsyncGenerator
from contextlib import aclosing
from dataclasses import dataclass
from typing import Any

from .errors import error_of
from .transport.session import Session
from .transport.wire import path_of, query_of


@dataclass(slots=True)
class Chunk:
    """A chunk of a task's output, or a marker that takes back the chunks from `index` on."""

    data: Any  # what the handler emitted; "" in a marker
    index: int  # the number of valid chunks before it
    void: bool  # it is a marker
    step: str  # that emitted it; "" outside steps
    cursor: str  # pass it as `after` to resume, at any node


class Outputs(Session):
    """The output of tasks."""

    async def output(self, id: str, *, after: str | None = None) -> AsyncGenerator[Chunk, None]:
        """Yields the chunks of a task in order, until the task is done.

        If a step or an attempt runs again and emits something else, a chunk with `void` follows.
        Keep only the first `chunk.index` chunks then. The loop continues when the node restarts.

        Args:
            id: The id of the task, or the `id` that it was offered with.
            after: The `cursor` of the last chunk that the reader has. The default is the start.

        Raises:
            NotFound: The mesh has no such task.
            DeadLettered: The task failed permanently. Its chunks are yielded first.
            TaskCancelled: The task was cancelled.
            OutputGone: The task is done, but no voter has its output any more.
        """
        path = path_of("watch", "output", id)
        async with aclosing(self._node.events(lambda: path + query_of({"after": after}))) as events:
            async for name, item in events:
                if name == "chunk":
                    after = cursor = item["cursor"]
                    yield Chunk(item["data"], item["index"], item["void"], item["step"], cursor)
                elif name == "end":
                    return
                elif name == "error":
                    raise error_of(400, item)
