"""Skills: an agent does the tasks that its node wins.

    task ──handler──> result ──report──> accepted | too late
      └── stop ──> the handler is stopped; the report, once it has ended, frees the slot

A task that comes again while its handler still runs, because the node restarted, does not run
twice: the result is reported for the newest attempt.
"""

from __future__ import annotations

import asyncio
import threading
from collections import OrderedDict
from collections.abc import Callable
from contextlib import aclosing
from dataclasses import dataclass, field
from datetime import datetime
from typing import TYPE_CHECKING, Any, ClassVar, Generic, TypeAlias, cast

from .bidding import Bidding
from .bids import Bid
from .errors import Decline, Error, error_of
from .generics import T
from .handlers import arguments_of
from .local_node import LocalNode, log
from .named_errors import FinishUnknown
from .records import Document, seconds, time_of
from .runs import CLOSED, Outcome, Run, reason_of
from .serving import PASSING, Serving
from .session import Session
from .tracing import handle
from .wire import path_of, query_of

REMEMBERED_MAX = 256  # results that came too late, in case their tasks come again
RESULT_MAX = 16 * 1024 * 1024  # bytes; nodes refuse a longer one, too

Report: TypeAlias = tuple[str, Document]  # finish, fail or decline, and the fields of the request


@dataclass(slots=True, eq=False)
class Task(Generic[T]):
    """A task that this agent is running. With `Task[Order]`, its `data` is an Order."""

    _carries: ClassVar[str] = "task"

    id: str  # of the mesh
    skill: str
    data: T  # what it was offered with
    key: str  # the id= that it was offered with
    agent: str  # who offered it; empty: the node does not say
    attempt: int  # 1 for the first
    run_limit: float | None  # seconds that this attempt has
    behind: bool  # the task depends on state that this node lacks
    document: Document = field(repr=False)
    _epoch: str = field(repr=False)  # names the attempt to the node
    _node: LocalNode = field(repr=False)
    stopped: str = ""  # why the handler must stop: cancelled, lost, run_limit, leaving or closed

    @property
    def bid(self) -> Bid | None:
        """The bid with which this worker won, or None if it does not bid."""
        return Bid.of(self.document.get("bid"))

    @property
    def scheduled_at(self) -> datetime | None:
        """The due time, if a schedule made this task."""
        return time_of(self.document.get("scheduled_at"))

    async def progress(self, note: str) -> bool:
        """Reports progress.

        Args:
            note: A text for people, which TaskInfo shows.

        Returns:
            False if this attempt's result is no longer needed.
        """
        path = path_of("tasks", self.id, "progress")
        fields = {"note": note, "epoch": self._epoch}
        return bool((await self._node.call("POST", path, fields, safe=True)).get("counts"))


class BlockingTask(Generic[T]):
    """The equivalent of Task for handlers that are not coroutines."""

    _carries: ClassVar[str] = "task"

    id: str
    skill: str
    data: T
    key: str
    agent: str
    attempt: int
    run_limit: float | None
    behind: bool
    document: Document
    stopped: str
    bid: Bid | None
    scheduled_at: datetime | None

    def __init__(self, task: Task[T], loop: asyncio.AbstractEventLoop) -> None:
        self._task = task
        self._loop = loop
        self._loop_thread = threading.current_thread()

    def progress(self, note: str) -> bool:
        """Reports progress.

        Args:
            note: A text for people, which TaskInfo shows.

        Returns:
            False if this attempt's result is no longer needed.
        """
        if threading.current_thread() is self._loop_thread:  # a coroutine under a plain decorator
            return cast(bool, self._task.progress(note))
        return asyncio.run_coroutine_threadsafe(self._task.progress(note), self._loop).result()

    if not TYPE_CHECKING:  # so that type checkers report a misspelt attribute

        def __getattr__(self, name: str) -> Any:
            return getattr(self._task, name)

    def __repr__(self) -> str:
        return repr(self._task)


class Skill(Serving):
    """A worker: the handler of a skill, and the tasks that it runs."""

    _expected = (Decline,)
    _can_pause = True

    def __init__(
        self, session: Session, name: str, slots: int, handler: Callable[..., Any], bidding: Bidding
    ) -> None:
        super().__init__(session, f"skill {name}", handler, slots)
        self._skill = name
        self._session = session._session
        self._arguments = arguments_of(handler)
        self._path = "/v1/serve" + query_of(
            {"skill": name, "slots": slots, "agent": session.agent, "session": self._session}
            | bidding.query
        )
        self._terms = self._path
        self._bidding = bidding
        self._newest: dict[str, Run] = {}  # by the id of the task
        self._awarded_again: dict[Run, Document] = {}
        self._late: OrderedDict[str, Report] = OrderedDict()

    def adopt(self, other: Serving) -> bool:
        if not isinstance(other, Skill) or not super().adopt(other):
            return False
        self._arguments, self._bidding = other._arguments, other._bidding
        return True

    async def _read(self) -> None:
        try:
            await self._read_events()
        finally:
            self._bidding.cancel()

    async def _read_events(self) -> None:
        async with aclosing(self._node.events(self._path)) as events:
            async for name, document in events:
                if name == "task":
                    self._take(document)
                elif name == "bid":
                    self._bidding.begin(self._node, document)
                elif name == "stop":
                    run = self._newest.get(document["id"])
                    if run is not None and run.item._epoch == document["epoch"]:
                        self._stop(run, document.get("why") or "lost")
                elif name == "opened":
                    self._on_opened()
                elif name == "error":
                    raise error_of(400, document)

    async def _announce_stop(self) -> None:
        fields = {"session": self._session} | ({"skill": self._skill} if self._is_retired else {})
        await self._node.call("POST", "/v1/session/drain", fields, safe=True)

    def _take(self, document: Document) -> None:
        known = self._newest.get(document["id"])
        if known is not None and not known.stopped:
            known.item._epoch = document["epoch"]
            self._awarded_again[known] = document
            self._unknown.discard(known)
            return
        if self._is_closing:
            return
        said = document.get
        task = Task(
            document["id"],
            said("skill") or self._skill,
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
        run = self._newest[task.id] = Run(f"task {task.id}", task, ((self, task.id),))
        self._begin(run, self._do(run, task))

    async def _do(self, run: Run, task: Task) -> None:
        handle(task.document, self._node.path)
        is_overtaken = False
        try:
            if task.id in self._late:
                report = self._late.pop(task.id)
            elif self._is_draining:  # it was assigned before the node knew
                report = _report_of(Outcome("retry", reason="the worker is stopping", after_ms=1))
            else:
                given = task if self._is_async else BlockingTask(task, self._loop)
                outcome = await self._execute(run, self._arguments(task.data, given))
                if outcome.end == "stopped" and outcome.reason == CLOSED:
                    return  # the node hands the task back when the stream ends
                report = _report_of(outcome)
            is_overtaken = await self._report(run, *report)
        except Error as error:
            log.error("%s: %s was not submitted: %s", self.name, run.id, error)
        finally:
            self._runs.discard(run)
            award = self._awarded_again.pop(run, None)
            if self._newest.get(task.id) is run:
                del self._newest[task.id]
                if is_overtaken and award is not None:
                    self._take(award)

    async def _report(self, run: Run, action: str, fields: Document) -> bool:
        """Reports for the newest award. A result that cannot be sent becomes a failure.

        Returns whether the award of the next attempt arrived before the response.
        """
        task: Task = run.item
        while True:
            epoch = fields["epoch"] = task._epoch
            try:
                counts = await self._post(path_of("tasks", task.id, action), fields)
            except FinishUnknown:
                return False  # the node keeps the result and goes on offering it
            except PASSING:
                raise
            except Exception as error:
                if action != "finish" or getattr(error, "changed", "no") == "yes":
                    raise  # with "yes", the node has failed the attempt itself
                log.error("%s: the result of %s cannot be stored: %s", self.name, run.id, error)
                action, fields = _unfit(reason_of(error))
                continue
            if counts or epoch == task._epoch:
                break
        if not counts and action == "finish":
            self._late[task.id] = action, fields
            if len(self._late) > REMEMBERED_MAX:
                self._late.popitem(last=False)
        return action != "finish" and epoch != task._epoch


def _report_of(outcome: Outcome) -> Report:
    if outcome.end == "done":
        if isinstance(outcome.value, str) and len(outcome.value) > RESULT_MAX:
            size = len(outcome.value.encode(errors="replace"))
            return _unfit(f"it has {size} bytes, at most {RESULT_MAX} are allowed")
        return "finish", {"result": outcome.value}
    if outcome.end == "retry":
        later = {"reason": outcome.reason, "retry": True, "retry_after_ms": outcome.after_ms}
        return "fail", later | ({"pause": True} if outcome.pauses else {})
    if outcome.end == "stopped":  # the attempt is over already; this frees the slot
        return "fail", {"reason": f"stopped: {outcome.reason}", "retry": True}
    if isinstance(outcome.error, Decline):
        return "decline", {"reason": reason_of(outcome.error.why)}
    return "fail", {"reason": outcome.reason, "retry": outcome.end == "failed"}


def _unfit(why: str) -> Report:
    return "fail", {"reason": reason_of(f"the result cannot be stored: {why}"), "retry": False}
