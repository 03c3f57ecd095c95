"""Reads the usage of a request from the chunks of its stream.

The frameworks lose it when the stream breaks, and two of them add up the totals that some providers
repeat in every chunk. LangChain passes each chunk to a callback. The others show none, so this
module wraps the streams of the `openai` client. Outside `watching`, those are unchanged.
"""

from __future__ import annotations

import functools
import sys
from collections.abc import AsyncIterator, Iterator
from contextlib import aclosing, contextmanager
from contextvars import ContextVar
from dataclasses import dataclass
from typing import Any

from ..steps.call_hooks import setting


@dataclass(slots=True)
class StreamUsage:
    """What the chunks of one response have reported so far."""

    model: str = ""
    input: int = 0
    output: int = 0
    cached: int = 0
    summed_input: int = 0  # with the repetitions

    def add(self, taken: int, made: int, cached: int) -> None:
        """A request has one input, so a chunk that reports it again has the totals."""
        if taken and taken == self.input:
            self.input = self.output = self.cached = 0
        self.input += taken
        self.output += made
        self.cached += cached
        self.summed_input += taken

    def counts(self) -> tuple[int, int, int]:
        return self.input, self.output, self.cached


_watched: ContextVar[list[StreamUsage] | None] = ContextVar("starling_streams", default=None)


def counts_of(taken: Any, made: Any, total: Any, cached: Any) -> tuple[int, int, int]:
    """The input, output and cached tokens. Some providers count reasoning only in the total."""
    taken, made, total, cached = (
        int(x) if isinstance(x, int | float) and x > 0 else 0 for x in (taken, made, total, cached)
    )
    return taken, max(made, total - taken), cached


def counts_in(completion: Any) -> tuple[int, int, int]:
    """Reads a chat completion of the `openai` client or its chunk, which nothing has validated."""
    usage = getattr(completion, "usage", None)
    taken, made, total = (
        getattr(usage, f"{each}_tokens", 0) for each in ("prompt", "completion", "total")
    )
    details = getattr(usage, "prompt_tokens_details", None)
    return counts_of(taken, made, total, getattr(details, "cached_tokens", 0))


@contextmanager
def watching() -> Iterator[list[StreamUsage]]:
    """Lists each stream of the `openai` client that delivers a chunk inside the block."""
    if stream := getattr(sys.modules.get("openai"), "AsyncStream", None):
        _wrap(stream)
    streams: list[StreamUsage] = []
    with setting(_watched, streams):
        yield streams


@functools.cache
def _wrap(kind: Any) -> None:
    original = kind.__stream__

    def chunks(stream: Any) -> Any:
        streams = _watched.get()
        return original(stream) if streams is None else _counted(original(stream), streams)

    kind.__stream__ = chunks


async def _counted(chunks: Any, streams: list[StreamUsage]) -> AsyncIterator[Any]:
    used = None
    async with aclosing(chunks):
        async for chunk in chunks:
            if used is None:
                streams.append(used := StreamUsage())
            model = getattr(getattr(chunk, "response", chunk), "model", None)
            used.model = used.model or str(model or "")
            used.add(*counts_in(chunk))
            yield chunk
