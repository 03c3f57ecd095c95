"""Task.offer: a subtask is a wait, which is named after its skill and payload by default."""

from __future__ import annotations

from typing import Any

from ..client.offers import SubtaskOptions, result_of, subtask_fields
from ..codec.encoding import sorting_sets
from ..fences import refuse_fence
from ..records import Document, TaskInfo
from ..tracing import current_trace
from ..transport.wire import given
from .sections import name_of_wait
from .step_log import StepLog
from .step_values import replayed_and_sent


async def run_subtask(
    log: StepLog, skill: str, data: Any, name: str | None, returns: Any, options: SubtaskOptions
) -> Any:
    refuse_fence("task.offer()", None if name else data)
    with sorting_sets(log.has_exact_names):
        payload, trace = replayed_and_sent("payload", data)[1], current_trace()
    fields = {"skill": skill, "payload": payload, **subtask_fields(options)}
    fields |= given(agent=log.agent or None, trace=trace and trace.id)
    name = log.name_of_call(skill, payload) if name is None else name_of_wait(log, name)
    shape = log.shape_of(name, returns)

    def read(step: Document) -> Any:
        ended = TaskInfo.of({**step["details"], "skill": skill, "result": step.get("value")})
        return result_of(ended, shape)

    return await log.wait(name, "subtask", {"task": fields}, read, shape)
