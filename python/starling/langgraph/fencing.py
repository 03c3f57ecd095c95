"""Keeps a superseded run of a served graph from disturbing the run that now has the task.

A worker whose node has restarted is not told that its task has moved. A step finds that out when it
begins, so a served graph makes the same check around each checkpoint.
"""

from __future__ import annotations

import copy
import inspect
from collections.abc import Sequence
from contextvars import ContextVar
from typing import Any

from langchain_core.runnables import RunnableConfig
from langgraph.checkpoint.base import BaseCheckpointSaver, Checkpoint, CheckpointMetadata

from ..errors import Conflict, Retry
from ..task import Task
from .draining import Handover
from .metering import Meter
from .ownership import Ownership

served_task = ContextVar[Task[Any]]("served_task")
handover = ContextVar[Handover]("handover")
ownership = ContextVar[Ownership]("ownership")
meter = ContextVar[Meter]("meter")


def fenced(saver: BaseCheckpointSaver[Any]) -> BaseCheckpointSaver[Any]:
    """Returns a view of the saver that stops the run of `served_task` if the task has moved."""

    async def put(
        config: RunnableConfig,
        checkpoint: Checkpoint,
        metadata: CheckpointMetadata,
        *more: Any,
        **keywords: Any,
    ) -> RunnableConfig:
        await meter.get().flush()
        metadata = await ownership.get().before_checkpoint(metadata)
        await confirm_run()
        try:
            config = await saver.aput(config, checkpoint, metadata, *more, **keywords)
        except Conflict as error:  # the checkpoint of an earlier run was still under way
            raise Retry(error.message) from error
        await confirm_run()  # the write may have waited for the node to restart
        await handover.get().at_checkpoint(config, metadata)
        return config

    async def put_writes(
        config: RunnableConfig, writes: Sequence[tuple[str, Any]], task_id: str, task_path: str = ""
    ) -> None:
        await meter.get().flush()
        await ownership.get().before_writes(writes, task_path)
        await saver.aput_writes(config, writes, task_id, *[task_path] * takes_path)

    takes_path = "task_path" in inspect.signature(saver.aput_writes).parameters
    view = copy.copy(saver)
    view.aput, view.aput_writes = put, put_writes  # type: ignore[method-assign]
    return view


async def confirm_run() -> None:
    steps = served_task.get()._log
    if steps.has_choices:
        await steps.link.store("begin", {"steps": ["checkpoint"]})
