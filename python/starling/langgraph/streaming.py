"""Emits the tokens of a graph's models as the output of its task.

The chunks of one execution of a node are a part of the output. A run that resumes from a checkpoint
keeps the parts of the nodes that it skips, and replaces those of the nodes that it runs again.
"""

from __future__ import annotations

import asyncio
import hashlib
from collections.abc import Mapping
from typing import Any, TypeVar
from uuid import UUID

from langchain_core.callbacks import AsyncCallbackHandler
from langchain_core.outputs import LLMResult
from langgraph.constants import TAG_NOSTREAM

from ..task import Task
from ..workers.runs import in_loop

T = TypeVar("T")


def place_in(metadata: Mapping[str, Any]) -> list[str]:
    """The node that is running, and the checkpoint from which it began.

    The number of the checkpoint stands for its id, which is random in a subgraph that stores none.
    """
    namespace = metadata.get("langgraph_checkpoint_ns", "").rpartition(":")[0]
    parts = namespace, metadata.get("langgraph_step"), metadata.get("langgraph_path")
    return [str(part) for part in parts]


def _part_of(metadata: Mapping[str, Any]) -> str:
    digest = hashlib.sha256(repr(place_in(metadata)).encode()).hexdigest()[:8]
    return f"{metadata.get('langgraph_node', '')[:48]}-{digest}"


class Streamer(AsyncCallbackHandler):
    """Create it in the event loop of the task's worker."""

    raise_error = True

    def __init__(self, task: Task[Any]) -> None:
        self._task, self._loop = task, asyncio.get_running_loop()
        self._parts: dict[UUID, str] = {}  # of the model calls that are running
        self._streamed: set[UUID] = set()
        self._tokens: dict[str, list[tuple[UUID, str]]] = {}  # by part, with their calls

    # LangChain lets a model stream only for a handler that has these two methods.
    def tap_output_aiter(self, run_id: UUID, output: T) -> T:
        return output

    tap_output_iter = tap_output_aiter

    async def on_chain_start(self, *_: Any, **run: Any) -> None:
        part = _part_of(run.get("metadata") or {})
        is_node = any(tag.startswith("graph:step:") for tag in run.get("tags") or ())
        if is_node:  # it may have run before a crash, a retry or an interrupt
            await self._restart(part, [])

    async def on_llm_error(self, error: BaseException, **run: Any) -> None:
        call = run["run_id"]
        if call in self._streamed and isinstance(error, Exception):  # a fallback may follow
            part = self._parts[call]
            await self._restart(part, [each for each in self._tokens[part] if each[0] != call])

    async def _restart(self, part: str, kept: list[tuple[UUID, str]]) -> None:
        self._tokens[part] = kept
        await in_loop(self._loop, self._task._restart_part(part, "".join(x for _, x in kept)))

    async def on_chat_model_start(self, *_: Any, **run: Any) -> None:
        if TAG_NOSTREAM not in (run.get("tags") or ()):
            self._parts[run["run_id"]] = _part_of(run.get("metadata") or {})

    async def on_llm_new_token(self, token: Any, **run: Any) -> None:
        await self._emit(run["run_id"], run["chunk"].text if run.get("chunk") else token)

    async def on_llm_end(self, response: LLMResult, **run: Any) -> None:
        call = run["run_id"]
        if call not in self._streamed:  # the model cannot stream, or its response was cached
            await self._emit(call, "".join(x[0].text for x in response.generations if x))
        if call in self._streamed:  # a quorum must have the chunks before the node's checkpoint
            await in_loop(self._loop, self._task._log.flush())
        self._streamed.discard(call)
        self._parts.pop(call, None)

    async def _emit(self, call: UUID, text: str) -> None:
        part = self._parts.get(call)
        if part is None or not text:
            return
        self._streamed.add(call)
        self._tokens.setdefault(part, []).append((call, text))
        await in_loop(self._loop, self._task._emit_text(text, {"part": part}))
