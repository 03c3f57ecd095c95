"""Keeps a superseded run of a served graph from disturbing the run that now has the task.

A worker whose node has restarted is not told that its task has moved. A step finds that out when it
begins, so a served graph makes the same check around each checkpoint.
"""

from __future__ import annotations

import copy
from contextvars import ContextVar
from typing import Any

from langchain_core.runnables import RunnableConfig
from langgraph.checkpoint.base import BaseCheckpointSaver, Checkpoint, CheckpointMetadata

from ..errors import Conflict, Retry
from ..task import Task
from .draining import Handover

served_task = ContextVar[Task[Any]]("served_task")
handover = ContextVar[Handover]("handover")


def fenced(saver: BaseCheckpointSaver[Any]) -> BaseCheckpointSaver[Any]:
    """Returns a view of the saver that stops the run of `served_task` if the task has moved."""

    async def put(
        config: RunnableConfig,
        checkpoint: Checkpoint,
        metadata: CheckpointMetadata,
        *more: Any,
        **keywords: Any,
    ) -> RunnableConfig:
        await _confirm_run()
        try:
            config = await saver.aput(config, checkpoint, metadata, *more, **keywords)
        except Conflict as error:  # the checkpoint of an earlier run was still under way
            raise Retry(error.message) from error
        await _confirm_run()  # the write may have waited for the node to restart
        await handover.get().at_checkpoint(config, metadata)
        return config

    view = copy.copy(saver)
    view.aput = put  # type: ignore[method-assign]
    return view


async def _confirm_run() -> None:
    steps = served_task.get()._log
    if steps.has_choices:
        await steps.link.store("begin", {"steps": ["checkpoint"]})
