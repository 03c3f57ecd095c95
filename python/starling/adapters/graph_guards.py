"""Watches the models and tools of a served graph through LangChain's callbacks."""

from __future__ import annotations

import asyncio
from dataclasses import dataclass
from typing import Any
from uuid import UUID

from langchain_core.callbacks import BaseCallbackHandler
from langgraph.errors import GraphInterrupt

from ..errors import Reject
from .outages import note_failure


@dataclass(slots=True)
class _ToolCall:
    name: str
    node: UUID | None  # the execution of the graph node that has called it
    job: asyncio.Task[Any] | None  # while it runs in an event loop
    asks: bool = False


class Guards(BaseCallbackHandler):
    """Notes the outages of models, and refuses interrupts of parallel tools in one graph node.

    LangGraph gives a graph node its answers in the order of its calls of interrupt(), which for
    parallel tools differs between runs. One tool could therefore get the approval of another.
    """

    run_inline = True

    def __init__(self) -> None:
        self._calls: dict[UUID, _ToolCall] = {}

    def on_llm_error(self, error: BaseException, **run: Any) -> None:
        note_failure(error)

    def on_tool_start(self, serialized: Any, *_: Any, **run: Any) -> None:
        job = asyncio.current_task() if asyncio._get_running_loop() else None
        name = (serialized or {}).get("name", "")
        self._calls[run["run_id"]] = _ToolCall(name, run.get("parent_run_id"), job)

    def on_tool_end(self, output: Any, **run: Any) -> None:
        self._calls.pop(run["run_id"], None)

    def on_tool_error(self, error: BaseException, **run: Any) -> None:
        if call := self._calls.get(run["run_id"]):
            call.asks, call.job = isinstance(error, GraphInterrupt), None

    async def check_interrupts(self) -> None:
        """Raises Reject before a person is asked. The other tools of a node may still ask."""
        calls, loop = list(self._calls.values()), asyncio.get_running_loop()
        for node in {call.node for call in calls if call.asks}:
            own = [call for call in calls if call.node == node]
            jobs = {call.job for call in own if call.job and call.job.get_loop() is loop}
            if jobs := jobs - {asyncio.current_task()}:
                await asyncio.wait(jobs)
            if len(names := sorted(call.name for call in own if call.asks)) > 1:
                raise Reject(
                    f"parallel_interrupts: the tools {names} call interrupt() in one ToolNode, so "
                    "one could get another's answer; route each call with its own "
                    'Send("tools", [call])'
                )
        self._calls.clear()
