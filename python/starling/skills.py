"""Skills: an agent does the tasks that its node wins.

    task ──handler──> result ──report──> accepted | too late
      │
      stop: nobody waits for this attempt any more; the handler is cancelled

A task that comes again while its handler still runs, because the node restarted, does not run
twice: the result is reported for the newest attempt.
"""

from __future__ import annotations

import asyncio
from collections import OrderedDict
from collections.abc import Callable
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Any, TypeAlias

from .errors import Error, Reject, Retry, error_of
from .handlers import arguments_of, in_thread, is_async
from .local_node import LAST_PAUSE, LocalNode, log
from .named_errors import (
    ConnectionLost,
    FinishUnknown,
    NodeUnreachable,
    NotReady,
    QueryMalformed,
)
from .records import Document, seconds
from .tracing import handle
from .values import UNFIT
from .wire import path_of, query_of

if TYPE_CHECKING:
    from .session import Session

REMEMBERED_MAX = 256  # results that came too late, in case their tasks come again
REASON_BYTES = 256
RESULT_MAX = 16 * 1024 * 1024  # bytes; nodes refuse a longer one, too
RETRY_AFTER = "retry_after_ms"

Report: TypeAlias = tuple[str, Document]  # finish or fail, and the fields of the request


@dataclass(slots=True, eq=False)
class Task:
    """A task that this agent is running."""

    id: str  # of the mesh
    skill: str
    data: Any  # what it was offered with
    key: str  # the id= that it was offered with
    agent: str  # who offered it; empty: the node does not say
    attempt: int  # 1 for the first
    run_limit: float | None  # seconds that this attempt has
    behind: bool  # the offer rests on state that this node does not have yet
    document: Document = field(repr=False)
    _epoch: str = field(repr=False)  # names the attempt to the node
    _node: LocalNode = field(repr=False)
    _has_ended: bool = field(default=False, repr=False)  # its result is on its way
    stopped: str = ""  # why nobody waits for the result any more: cancelled, lost, run_limit, ..

    async def progress(self, note: str) -> bool:
        """Reports progress. Returns False if this attempt's result is no longer needed."""
        return await self._report("progress", {"note": note})

    async def _report(self, action: str, fields: Document) -> bool:
        fields["epoch"] = self._epoch
        path = path_of("tasks", self.id, action)
        answer = await self._node.call("POST", path, fields, safe=True)
        return bool(answer.get("counts"))


class BlockingTask:
    """The equivalent of Task for handlers that are not coroutines."""

    def __init__(self, task: Task, loop: asyncio.AbstractEventLoop) -> None:
        self._task = task
        self._loop = loop

    def progress(self, note: str) -> bool:
        """Reports progress. Returns False if this attempt's result is no longer needed."""
        return asyncio.run_coroutine_threadsafe(self._task.progress(note), self._loop).result()

    def __getattr__(self, name: str) -> Any:
        return getattr(self._task, name)

    def __repr__(self) -> str:
        return repr(self._task)


class Skill:
    """A handler and the tasks that it does now."""

    def __init__(
        self, session: Session, name: str, slots: int, handler: Callable[..., Any]
    ) -> None:
        self.name = name
        self._loop = asyncio.get_running_loop()
        self.ready: asyncio.Future[None] = self._loop.create_future()  # or the node's refusal
        self._node = session._node
        self._is_closing = False
        self._handler = handler
        self._arguments = arguments_of(handler)
        self._is_async = is_async(handler)
        self._path = "/v1/serve" + query_of(
            {
                "skill": name,
                "slots": slots,
                "agent": session.agent,
                "session": session._session,
            }
        )
        self._running: dict[str, tuple[Task, asyncio.Task[None]]] = {}
        self._late: OrderedDict[str, Report] = OrderedDict()

    async def serve(self) -> None:
        """Takes tasks until it is cancelled, over restarts of the node."""
        events = self._node.events(self._path)
        try:
            async for name, document in events:
                if name == "task":
                    self._take(document)
                elif name == "stop":
                    self._stop(document)
                elif name == "opened" and not self.ready.done():
                    self.ready.set_result(None)
                elif name == "error":
                    raise error_of(400, document)
        except Error as refusal:
            if self._is_closing:
                return
            log.error("skill %s is not served: %s", self.name, refusal)
            if self.ready.done():
                self.ready = self._loop.create_future()
            self.ready.set_exception(refusal)
            self.ready.exception()  # told in the log: nobody has to wait for it
        finally:
            await events.aclose()

    async def close(self) -> None:
        """Cancels what runs: the node gives it to other workers. Results on their way still go."""
        self._is_closing = True
        for task, job in self._running.values():
            if not task._has_ended:
                job.cancel()
        await asyncio.gather(*(job for _, job in self._running.values()), return_exceptions=True)

    def _take(self, document: Document) -> None:
        if self._is_closing:
            return
        known = self._running.get(document["id"])
        if known is not None and not known[0].stopped:
            known[0]._epoch = document["epoch"]
            return
        said = document.get
        task = Task(
            document["id"],
            said("skill") or self.name,
            said("payload"),
            said("key") or "",
            said("agent") or "",
            said("attempt") or 1,
            seconds(said("run_limit_ms") or None),
            bool(said("behind")),
            document,
            document["epoch"],
            self._node,
        )
        self._running[task.id] = task, self._loop.create_task(self._do(task))

    def _stop(self, document: Document) -> None:
        task, job = self._running.get(document["id"], (None, None))
        if task is None or job is None or task._epoch != document["epoch"]:
            return
        task.stopped = document.get("why") or "lost"
        if not task._has_ended:
            job.cancel()

    async def _do(self, task: Task) -> None:
        handle(task.id, self._node, task.document.get("trace") or "")
        try:
            late = self._late.pop(task.id) if task.id in self._late else None
            action, fields = late or await self._outcome(task)
            task._has_ended = True
            await self._report(task, action, fields)
        except Error as error:
            log.error("task %s (%s) was not reported: %s", task.id, self.name, error)
        finally:
            if self._running.get(task.id, (None,))[0] is task:
                del self._running[task.id]

    async def _outcome(self, task: Task) -> Report:
        """Runs the handler. Its return value or its error makes the report."""
        try:
            return await self._result(task)
        except Reject as never:
            return _failure(never.why or "rejected", retry=False)
        except asyncio.CancelledError:
            if not task.stopped:
                raise
            return _failure(f"stopped: {task.stopped}")  # does not count, but frees the worker
        except Exception as error:
            log.exception("skill %s failed on task %s", self.name, task.id)
            return _failure(f"{type(error).__name__}: {error}")

    async def _result(self, task: Task) -> Report:
        try:
            if self._is_async:
                result = await self._handler(*self._arguments(task.data, task))
            else:
                arguments = self._arguments(task.data, BlockingTask(task, self._loop))
                result = await in_thread(self._handler, *arguments)
            if isinstance(result, str) and len(result) > RESULT_MAX:
                size = len(result.encode(errors="replace"))
                said = f"{size} bytes, at most {RESULT_MAX} are allowed"
                return _failure(f"the result is unfit: it has {said}", retry=False)
            return "finish", {"result": result}
        except Retry as later:
            action, fields = _failure(later.why or "not now")
            return action, {**fields, RETRY_AFTER: round(later.after * 1000)}

    async def _report(self, task: Task, action: str, fields: Document) -> None:
        """Until the node has it, however long it is gone."""
        while True:
            epoch = task._epoch
            try:
                counts = await task._report(action, fields)
            except (NodeUnreachable, ConnectionLost, NotReady):
                if self._is_closing:
                    raise
                await asyncio.sleep(LAST_PAUSE)
                continue
            except FinishUnknown:
                return  # the node keeps the result and goes on offering it
            except UNFIT as unfit:
                log.error("skill %s: the result of task %s: %s", self.name, task.id, unfit)
                action, fields = _failure(f"the result is unfit: {unfit}", retry=False)
                continue
            except QueryMalformed:
                after = fields.pop(RETRY_AFTER, None)
                if after is None:
                    raise
                await self._wait_here(task, after / 1000)  # the node is older
                continue
            if counts or epoch == task._epoch:
                break
        if not counts and action == "finish":
            self._late[task.id] = action, fields
            if len(self._late) > REMEMBERED_MAX:
                self._late.popitem(last=False)

    async def _wait_here(self, task: Task, after: float) -> None:
        """Keeps the worker busy meanwhile. Nobody is kept from ending it."""
        task._has_ended = False
        try:
            await asyncio.sleep(after)
        except asyncio.CancelledError:
            if not task.stopped:
                raise
        task._has_ended = True


def _failure(reason: str, retry: bool = True) -> Report:
    return "fail", {
        "reason": reason.encode(errors="backslashreplace")[:REASON_BYTES].decode(errors="ignore"),
        "retry": retry,
    }
