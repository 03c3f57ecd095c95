"""The methods of A2A for one skill. Every request is answered from the mesh.

Invariants:
  I1  A caller sees only the tasks whose keys begin with the digest of this skill and its name.
  I2  A repeated message is idempotent: its id is in the key of the task that it made, or in
      the reason of the answer that it gave. The same id with other content is refused.
  I3  A gateway that cannot know the state of a task returns a retryable error, and a stream waits.
  I4  A caller sees and answers only the questions that are addressed to it.
  I5  An answer counts only if it cannot be meant for an earlier question.
"""

from __future__ import annotations

import asyncio
import hashlib
import json
import math
import re
import time
from collections.abc import AsyncGenerator
from contextlib import aclosing, suppress
from datetime import UTC, datetime
from typing import Any, NoReturn

from ..adapters.extras import needs
from ..client.task_calls import ENDED
from ..codec.stored import is_identical
from ..errors import NoQuorum, NotFound
from ..mesh import Mesh
from ..named_errors import DeadLettered, TaskCancelled, TimedOut
from ..questions import CALLER, HumanQuestion
from ..records import TaskInfo, time_of
from ..steps.step_values import as_replayed
from ..transport.backoff import Backoff
from ..transport.wire import given
from . import context_id
from .failures import REUSED, TRANSIENT, as_a2a_errors, public_reason
from .output import OutputArtifact
from .parts import part_of, value_of
from .reads import read_task, read_tasks

with needs("a2a"):
    from a2a import types
    from a2a.server.context import ServerCallContext
    from a2a.server.events import Event
    from a2a.server.request_handlers.request_handler import RequestHandler, validate_request_params
    from a2a.types import TaskState
    from a2a.utils import errors
    from a2a.utils.constants import DEFAULT_LIST_TASKS_PAGE_SIZE, TERMINAL_TASK_STATES
    from a2a.utils.task import validate_page_size

CONTEXT_BYTES = 128
LISTED_MAX = 1000  # the newest tasks of a caller
LOOK_FIRST, LOOK_LAST = 0.05, 0.5  # seconds between two reads of a task that does not change

_REASON = "A2A message "  # and the digest of its id

_ENDS = {
    "done": TaskState.TASK_STATE_COMPLETED,
    "dead": TaskState.TASK_STATE_FAILED,
    "cancelled": TaskState.TASK_STATE_CANCELED,
}
_FOR_THE_CALLER = {*TERMINAL_TASK_STATES, TaskState.TASK_STATE_INPUT_REQUIRED}


def _digest(*texts: str) -> str:
    return hashlib.sha256(json.dumps(texts).encode()).hexdigest()[:24]


def _check_repetition(stored: Any, value: Any) -> None:
    if not is_identical(stored, as_replayed("message", value)):  # I2
        raise errors.InvalidParamsError(REUSED)


def _is_open(question: HumanQuestion[Any]) -> bool:
    return question.state == "open"


def _check_target(
    question: HumanQuestion[Any], asked: list[HumanQuestion[Any]], named: Any, gateway: str
) -> None:
    """I5. A caller that has not answered the question before this one may still see that."""
    ended = [each for each in asked if not _is_open(each)]
    last = max(ended, key=lambda each: each.document["ended_at"], default=None)
    is_plain = last is None or (last.state, last.by) == ("answered", gateway)
    if named != question.id and (named is not None or not is_plain):
        raise errors.InvalidParamsError(
            "this may be an answer to an earlier question; get the task, and copy the metadata "
            "'question' of its status message into the answer"
        )


def _position(task: types.Task) -> str:
    """Orders a listing. As a page token, it stays valid when its task moves to the front."""
    suffix = "-ended" if task.status.state in TERMINAL_TASK_STATES else ""
    return f"{task.status.timestamp.ToMilliseconds():015}-{task.id}{suffix}"


def _status_time(info: TaskInfo, questions: list[HumanQuestion[Any]]) -> datetime | None:
    """When the task last changed its A2A state. `questions` are those that it waits for."""
    said = info.document
    if said.get("finished_at"):
        return time_of(said["finished_at"])
    starts = [each["awarded_at"] for each in said["attempts"] if each["executed"]]
    times = [said["offered_at"], *starts[:1]]
    times += [each["recorded_at"] for each in said["steps"] if each["kind"] == "human"]
    times += [each.document["ended_at"] or each.document["asked_at"] for each in questions]
    return max(filter(None, map(time_of, times)), default=None)


class SkillHandler(RequestHandler):
    """The name of the caller is the user name of a request's context.

    With `asks_caller`, a question that names nobody is addressed to the caller.
    """

    def __init__(self, mesh: Mesh, skill: str, asks_caller: bool) -> None:
        self._mesh = mesh
        self._skill = skill
        self._addressees = (CALLER, "") if asks_caller else (CALLER,)

    # ---- the methods of A2A

    @validate_request_params
    async def on_message_send(
        self, params: types.SendMessageRequest, context: ServerCallContext
    ) -> types.Task:
        with as_a2a_errors():
            id = await self._accept(params, context)
            async with aclosing(self._follow(id)) as versions:
                task = await anext(versions)
                if not params.configuration.return_immediately:
                    while task.status.state not in _FOR_THE_CALLER:
                        task = await anext(versions)
            return task

    @validate_request_params
    async def on_message_send_stream(
        self, params: types.SendMessageRequest, context: ServerCallContext
    ) -> AsyncGenerator[Event, None]:
        with as_a2a_errors():
            id = await self._accept(params, context)
            async with aclosing(self._events(id, _FOR_THE_CALLER)) as events:
                async for event in events:
                    yield event

    @validate_request_params
    async def on_subscribe_to_task(
        self, params: types.SubscribeToTaskRequest, context: ServerCallContext
    ) -> AsyncGenerator[Event, None]:
        with as_a2a_errors():
            info = await self._own(params.id, context)
            if info.state in ENDED:
                raise errors.UnsupportedOperationError(f"task {info.id} has ended; use GetTask")
            async with aclosing(self._events(info.id, {*TERMINAL_TASK_STATES})) as events:
                async for event in events:
                    yield event

    @validate_request_params
    async def on_get_task(
        self, params: types.GetTaskRequest, context: ServerCallContext
    ) -> types.Task:
        with as_a2a_errors():
            return await self._task_of(await self._own(params.id, context))

    @validate_request_params
    async def on_cancel_task(
        self, params: types.CancelTaskRequest, context: ServerCallContext
    ) -> types.Task:
        with as_a2a_errors():
            info = await self._own(params.id, context)
            ended = await self._mesh.cancel(info.id, "cancelled by the A2A caller")
            if ended.state != "cancelled":
                raise errors.TaskNotCancelableError(f"task {info.id} has already ended")
            ended.key = info.key
            with suppress(*TRANSIENT):  # the response to a cancellation lacks its time
                ended.document["finished_at"] = (await self._read(info.id)).document["finished_at"]
            return await self._task_of(ended)

    @validate_request_params
    async def on_list_tasks(
        self, params: types.ListTasksRequest, context: ServerCallContext
    ) -> types.ListTasksResponse:
        size = params.page_size if params.HasField("page_size") else DEFAULT_LIST_TASKS_PAGE_SIZE
        validate_page_size(size)
        token = params.page_token
        if token and not re.fullmatch("[0-9]{15}-[0-9a-f]{32}(-ended)?", token):
            raise errors.InvalidParamsError("the page token is invalid; list from the start")
        with as_a2a_errors():
            listed = await self._listed(params, context)
            # Each replica has its own time for the end of a task, so this listing's time counts.
            same = (_position(each) for each in listed if token.endswith(f"{each.id}-ended"))
            token = next(same, token)
            rest = [each for each in listed if not token or _position(each) < token]
            page = rest[:size]
            following = _position(page[-1]) if len(rest) > size else ""
            if params.include_artifacts:
                page = [await self._task_of(await self._read(each.id)) for each in page]
        return types.ListTasksResponse(
            tasks=page, next_page_token=following, page_size=size, total_size=len(listed)
        )

    async def _refuse_push(self, params: object, context: ServerCallContext) -> NoReturn:
        raise errors.PushNotificationNotSupportedError

    on_create_task_push_notification_config = _refuse_push
    on_get_task_push_notification_config = _refuse_push
    on_list_task_push_notification_configs = _refuse_push
    on_delete_task_push_notification_config = _refuse_push

    async def on_get_extended_agent_card(
        self, params: object, context: ServerCallContext
    ) -> NoReturn:
        raise errors.UnsupportedOperationError("this agent has no extended card")

    # ---- messages

    def _prefix(self, context: ServerCallContext) -> str:
        return f"a2a:{_digest(self._skill, context.user.user_name)}:"

    async def _read(self, id: str) -> TaskInfo:
        return await read_task(self._mesh, id)  # I3

    async def _own(self, id: str, context: ServerCallContext) -> TaskInfo:
        if re.fullmatch("[0-9a-fA-F]{32}", id):
            with suppress(NotFound):
                info = await self._read(id)
                if info.key.startswith(self._prefix(context)):  # I1
                    return info
        raise errors.TaskNotFoundError

    async def _accept(self, params: types.SendMessageRequest, context: ServerCallContext) -> str:
        """Offers a task or answers its question, and returns the id of the task."""
        if params.configuration.HasField("task_push_notification_config"):
            raise errors.PushNotificationNotSupportedError
        message = params.message
        value, digest = value_of(message.parts), _digest(message.message_id)
        if message.task_id:
            info = await self._own(message.task_id, context)
            if message.context_id not in ("", context_id(info)):
                raise errors.InvalidParamsError(f"task {info.id} belongs to another context")
            named = dict(message.metadata.items()).get("question")
            await self._answer(info, value, _REASON + digest, named)
            return info.id
        if (size := len(message.context_id.encode())) > CONTEXT_BYTES:
            raise errors.InvalidParamsError(
                f"the context id has {size} bytes, and the limit is {CONTEXT_BYTES}"
            )
        prefix = self._prefix(context)
        key = f"{prefix}{digest}:{message.context_id or _digest(prefix, digest)}"
        with suppress(NotFound):
            info = await self._mesh.task(key)
            if "offer" in info.document and not info.document.get("payload_gone"):
                _check_repetition(info.document["offer"].get("payload"), value)
                return info.id
            if info.state != "done":  # an offer compares too, but may start the task again
                return info.id
        return (await self._mesh.offer(self._skill, value, id=key, wait=False)).id

    async def _answer(self, info: TaskInfo, answer: Any, reason: str, named: Any) -> None:
        question = next(filter(_is_open, await self._awaited_questions(info)), None)
        # The listing may be stale, and an earlier try of this message may just have taken effect.
        asked = [
            await self._mesh.question(each.id) if _is_open(each) else each
            for each in await self._mesh.questions(f"task-{info.id}", all=True)
            if each.to in self._addressees  # I4
        ]
        for each in asked:
            if each.reason == reason:
                _check_repetition(each.answer, answer)
                return
        if info.state in ENDED:
            raise errors.UnsupportedOperationError(
                f"task {info.id} has ended; send a message without a task id to start another task"
            )
        if question is None:
            if not info.waits and any(map(_is_open, asked)):
                raise NoQuorum(f"task {info.id} has not suspended for its question yet")  # I3
            raise errors.UnsupportedOperationError(
                f"task {info.id} does not wait for input now; follow it with GetTask"
            )
        _check_target(question, asked, named, self._mesh.agent)
        await self._mesh.answer_question(question.id, answer, reason=reason)

    # ---- tasks

    async def _awaited_questions(self, info: TaskInfo) -> list[HumanQuestion[Any]]:
        found = []
        for wait in info.waits if info.state not in ENDED else ():
            if wait.kind == "human" and wait.subject:
                with suppress(NotFound):  # it is being stored
                    found.append(await self._mesh.question(wait.subject))
        return [each for each in found if each.to in self._addressees]  # I4

    async def _task_of(self, info: TaskInfo) -> types.Task:
        task = types.Task(id=info.id, context_id=context_id(info))
        status, said = task.status, info.document.get
        text, parts, about = info.note, [], ""
        questions = await self._awaited_questions(info)
        if info.state in ENDED:
            status.state, text = _ENDS[info.state], public_reason(info)
            if info.state == "done" and "result" in info.document:
                task.artifacts.add(artifact_id="result", parts=[part_of(info.result)])
        elif question := next(filter(_is_open, questions), None):
            status.state = TaskState.TASK_STATE_INPUT_REQUIRED
            text, about = question.question, question.id
            shown = given(options=question.options or None, details=question.evidence["details"])
            parts = [part_of(shown)] if shown else []
        elif info.state == "running" or said("executions") or info.step_count or info.waits:
            status.state = TaskState.TASK_STATE_WORKING
        else:
            status.state = TaskState.TASK_STATE_SUBMITTED
        if text:
            status.message.CopyFrom(
                types.Message(
                    message_id=_digest(info.id, about, text),
                    task_id=info.id,
                    context_id=task.context_id,
                    role=types.Role.ROLE_AGENT,
                    parts=[part_of(text), *parts],
                    metadata={"question": about} if about else None,
                )
            )
        if at := _status_time(info, questions):
            status.timestamp.FromDatetime(at)
        return task

    async def _listed(
        self, params: types.ListTasksRequest, context: ServerCallContext
    ) -> list[types.Task]:
        prefix, found = self._prefix(context), []
        after = params.status_timestamp_after.ToDatetime(UTC)
        for info in await read_tasks(self._mesh, self._skill, prefix, LISTED_MAX):
            if info.key.startswith(prefix) and params.context_id in ("", context_id(info)):
                # A listing omits the waits of a task.
                whole = info if info.state in ENDED else await self._read(info.id)
                task = await self._task_of(whole)
                is_recent = task.status.timestamp.ToDatetime(UTC) >= after
                if is_recent and params.status in (0, task.status.state):
                    found.append(task)
        return sorted(found, key=_position, reverse=True)

    async def _follow(self, id: str) -> AsyncGenerator[types.Task, None]:
        """Yields the task whenever its status changes.

        It polls, because Mesh.watch_task does not report that a running handler asks a question.
        Only the first read has a timeout.
        """
        backoff = Backoff(LOOK_FIRST, LOOK_LAST)
        last, give_up = None, time.monotonic() + self._mesh._node.timeout
        while True:
            try:
                task = await self._task_of(await self._read(id))
                if task.status != last:
                    last, give_up = task.status, math.inf
                    backoff.reset()
                    yield task
                with suppress(TimedOut, DeadLettered, TaskCancelled):
                    await self._mesh.result(id, timeout=backoff.take())  # or until the task ends
            except TRANSIENT:  # the mesh keeps the task meanwhile
                if time.monotonic() > give_up:
                    raise
                await asyncio.sleep(backoff.take())

    async def _events(self, id: str, until: set[Any]) -> AsyncGenerator[Event, None]:
        async with aclosing(self._follow(id)) as versions:
            task = await anext(versions)
            yield task
            output = OutputArtifact(self._mesh, task)
            while task.status.state not in until:
                change = asyncio.ensure_future(anext(versions))
                try:
                    async for update in output.updates_until(change):
                        yield update
                finally:
                    if change.cancel():
                        await asyncio.wait([change])
                task = change.result()
                while task.status.state in until and (last := await output.next_update()):
                    yield last
                if task.status.state in until and (end := output.last_update()):
                    yield end
                for artifact in task.artifacts:
                    yield types.TaskArtifactUpdateEvent(
                        task_id=id, context_id=task.context_id, artifact=artifact, last_chunk=True
                    )
                yield types.TaskStatusUpdateEvent(
                    task_id=id, context_id=task.context_id, status=task.status
                )
