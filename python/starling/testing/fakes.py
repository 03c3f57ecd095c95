"""Tasks, events and messages that need no node, and a call of a handler as a worker makes it."""

from __future__ import annotations

import asyncio
import secrets
from collections.abc import Awaitable, Callable, Iterable, Mapping, Sequence
from dataclasses import asdict
from datetime import UTC, datetime
from decimal import Decimal
from typing import Any, TypeAlias, TypeVar, overload

from ..bids import Bid, BidRequest
from ..blocking_task import BlockingTask
from ..client.generics import T
from ..codec.stored import as_stored
from ..codec.values import to_json
from ..durations import Duration, in_seconds
from ..errors import Invalid, Reject
from ..events import Event
from ..limits import Amount
from ..mail import Message
from ..named_errors import NoSuchOption
from ..records import Document
from ..steps.delivery import Call
from ..steps.misled import end_if_misled
from ..steps.sections import given_name
from ..steps.step_values import as_replayed
from ..task import Task
from ..workers.handlers import arguments_of, check_handler, is_async
from ..workers.inputs import Kind, decoding
from ..workers.mail_handler import _HandledMessage, _Noted
from ..workers.runs import Run, current_run
from .fake_link import FakeLink
from .fake_owned import FakeOwned

GRACE = 30.0  # seconds for the running steps of a handler that has raised

R = TypeVar("R")

Item: TypeAlias = Task[Any] | BidRequest[Any] | Event[Any] | Sequence[Event[Any]] | Message[Any]


class FakeTask(Task[T]):
    """A task for calling the handler of a skill: `FakeTask({"sku": "tea"}, attempt=2)`.

    Its waits end at once, and in a race, events and answers win against sleeps and timeouts. It
    keeps its steps and caught failures, so a second call() with it replays them. That raises
    Reject where a worker would stop the task, because the handler leaves a recorded call out.

    Args:
        data: The payload.
        steps: The results of steps that an earlier run has recorded, by name.
        events: The events that wait_event() can take, oldest first. Without a matching event, a
            wait times out, or raises Invalid if it has no `within`.
        answers: The answers to ask_human() and the outcomes of decide(), by the name of the wait.
            Other questions expire, and other votes close undecided.
        limits: How much is free of each limit. Other limits grant any amount.
        skills: The handlers of subtasks, by skill. One that raises Reject makes a dead letter. The
            other arguments set the attributes of Task with the same names.
    """

    def __init__(
        self,
        data: T,
        *,
        skill: str = "test",
        id: str = "",
        key: str = "",
        agent: str = "test",
        attempt: int = 1,
        run_limit: Duration | None = None,
        behind: bool = False,
        bid: Bid | None = None,
        scheduled_at: datetime | None = None,
        stopped: str = "",
        saved: Any = None,
        inputs: Mapping[str, Any] | None = None,
        feedback: Iterable[str] = (),
        steps: Mapping[str, Any] | None = None,
        events: Iterable[Event[Any]] = (),
        answers: Mapping[str, Any] | None = None,
        limits: Mapping[str, Amount] | None = None,
        skills: Mapping[str, Callable[..., Any]] | None = None,
    ) -> None:
        run_limit = in_seconds(run_limit)
        id = id or secrets.token_hex(16)
        document: Document = {"id": id, "skill": skill, "bid": bid and asdict(bid)}
        document["scheduled_at"] = scheduled_at and scheduled_at.isoformat()
        document["inputs"] = as_replayed("inputs", dict(inputs or {}))
        document["feedback"] = list(feedback)
        self._owned = FakeOwned(limits or {}, answers or {})
        self._mesh = _FakeMesh(self, list(events), answers or {}, skills or {})
        self._mesh.saved = as_replayed("saved", saved)
        for name, value in (steps or {}).items():
            self._mesh.record(name, "step", value)
        given = (id, skill, data, key or id, agent, attempt, run_limit, behind, document)
        super().__init__(*given, _log=self._mesh.new_log(id), stopped=stopped)
        self.notes: list[str] = []  # what the handler has passed to progress()
        self.usage: list[Document] = []  # the model and the tokens of each report_usage()
        self.sleeps: dict[str, float] = {}  # the seconds of each sleep(), by name

    @property
    def output(self) -> list[Any]:
        """What the handler has passed to emit(), without the chunks that are void."""
        return [
            data
            for step, data, _ in self._mesh.chunks
            if isinstance(step, str) or step.is_in_function or isinstance(step.outcome, dict)
        ]

    @property
    def steps(self) -> dict[str, Any]:
        """The values of the recorded steps and waits, by name."""
        return {name: step["value"] for name, step in self._mesh.steps.items()}

    @property
    def spent(self) -> dict[str, Decimal]:
        """What the charges and reservations count, by limit. An unsettled one counts in full."""
        return self._owned.spent(self._mesh)

    def _skill_of(self, handler: Callable[..., Any]) -> str:
        """A program may register its handlers only when it connects, which this test does not."""
        names = [name for name, each in self._mesh._skills.items() if each == handler]
        return names[0] if len(names) == 1 else super()._skill_of(handler)


class _FakeMesh(FakeLink):
    """The events, answers and skills of a FakeTask."""

    def __init__(
        self,
        task: FakeTask[Any],
        events: list[Event[Any]],
        answers: Mapping[str, Any],
        skills: Mapping[str, Callable[..., Any]],
    ) -> None:
        self._task, self._events, self._answers, self._skills = task, events, answers, skills
        self._taken: dict[int, str] = {}  # the name of the wait, by the index of the event
        super().__init__()

    async def check(self) -> None:
        if self._task.stopped or self.locks.report:
            raise asyncio.CancelledError

    async def progress(self, note: str) -> bool:
        self._task.notes.append(note)
        return not self._task.stopped

    async def spend(self, action: str, fields: Document) -> None:
        if action == "usage":
            self._task.usage.append({k: v for k, v in fields.items() if k != "id"})
        else:
            self._task._owned.spend(self, fields)

    def forget(self, call: Call) -> None:
        super().forget(call)
        if call.kind == "event" and call.name not in self.steps:
            self._taken = {index: name for index, name in self._taken.items() if name != call.name}

    def time_of(self, wait: Document, step: Document, now_ms: float) -> float:
        if wait["kind"] == "event" and step["details"]:  # the events are given oldest first
            return 1 + next(reversed(self._taken))
        return super().time_of(wait, step, now_ms)

    async def wait(self, fields: Document) -> Document:
        name, kind = fields["name"], fields["kind"]
        if kind == "event":
            return self.record(name, kind, *self._take_event(fields))
        if kind == "human":
            return self.record(name, kind, *self._answer(name, fields["question"]))
        if kind == "subtask":
            return self.record(name, kind, *await self._run_subtask(fields["task"]))
        if kind != "sleep":
            return self.record(name, kind, *self._task._owned.outcome(self, fields))
        self._task.sleeps[name] = fields["duration_ms"] / 1000
        return self.record(name, kind, None)

    def _take_event(self, wait: Document) -> tuple[Any, Document | None]:
        since = wait.get("since_ms")
        for index, event in enumerate(self._events):
            time = event.time or datetime.now(UTC)
            is_wanted = event.type in wait["types"] and wait.get("subject") in (None, event.subject)
            is_wanted = is_wanted and index not in self._taken
            if is_wanted and (not since or time >= datetime.fromisoformat(since)):
                self._taken[index] = wait["name"]
                names = ("id", "type", "subject", "agent", "reason")
                details = {name: getattr(event, name) for name in names}
                details["published_ms"] = round(time.timestamp() * 1000)
                return event.data, details | {"attributes": {"source": event.source}}
        if "duration_ms" not in wait:
            raise Invalid(
                f"the wait {wait['name']!r} would never end: the fake task has no such event",
                "pass a FakeEvent in events=",
            )
        return None, None

    def _answer(self, name: str, question: Document) -> tuple[Any, Document]:
        details = {"id": f"task-{self._task.id}-{name}", "state": "expired"}
        name = name if name in self._answers else given_name(name)
        if name not in self._answers:
            return question.get("default"), details
        if question["options"] and self._answers[name] not in question["options"]:
            raise NoSuchOption(
                f"the answer {self._answers[name]!r} to {name!r} is not one of its options",
                f"use one of {question['options']}",
            )
        return self._answers[name], details | {"state": "answered", "by": "test"}

    async def _run_subtask(self, offer: Document) -> tuple[Any, Document]:
        skill = offer["skill"]
        if skill not in self._skills:
            raise Invalid(
                f"the fake task has no handler for the subtask's skill {skill!r}",
                f"pass skills={{{skill!r}: function}}",
            )
        payload = as_replayed("payload", offer["payload"])
        subtask = FakeTask(payload, skill=skill, skills=self._skills)
        details = {"id": subtask.id, "state": "done", "worker": "test"}
        try:
            return await call(self._skills[skill], subtask), details
        except Reject as rejection:
            return None, details | {"state": "dead", "why": rejection.why}


class FakeBidRequest(BidRequest[T]):
    """A request for calling a bid function.

    Args:
        data: The payload. The other arguments set the attributes of BidRequest with the same names.
    """

    def __init__(
        self,
        data: T,
        *,
        skill: str = "test",
        id: str = "",
        key: str = "",
        agent: str = "test",
        within: Duration = 1.0,
    ) -> None:
        super().__init__(skill, data, id, key, agent, in_seconds(within))


class FakeEvent(Event[T]):
    """An event for calling a handler: `FakeEvent("order.paid", order, subject="o-17")`.

    Args:
        type: The event type.
        data: The data. The other arguments set the attributes of Event with the same names; `time`
            defaults to now.
    """

    def __init__(
        self,
        type: str,
        data: T,
        *,
        subject: str = "",
        id: str = "",
        source: str = "test",
        time: datetime | None = None,
        agent: str = "test",
        reason: str = "",
        attempt: int = 1,
        late: bool = False,
        behind: bool = False,
        stopped: str = "",
    ) -> None:
        id = id or secrets.token_hex(16)
        document = {"id": id, "type": type, "subject": subject, "source": source}
        self.writes: dict[str, Any] = {}  # what the handler has passed to set(), by key
        given = (id, type, subject, data, time or datetime.now(UTC), agent, reason, attempt, late)
        super().__init__(*given, behind, document, _sets=self.writes, stopped=stopped)


class FakeMessage(_HandledMessage, Message[T]):
    """A message for calling a mail handler: `FakeMessage("hello", sender="ann")`.

    Args:
        data: The data. The other arguments set the attributes of Message with the same names.
    """

    data: T

    def __init__(
        self, data: T, *, sender: str = "test", id: str = "", reply_to: str = "", attempt: int = 1
    ) -> None:
        text = data if isinstance(data, str) else to_json(data).decode()
        document = {"id": id or secrets.token_hex(5), "sender": sender, "reply_to": reply_to}
        super().__init__({**document, "data": data, "text": text, "attempt": attempt, "work": ""})
        self.replies: list[Any] = []  # from reply(), or the result of the handler in call()

    def _note(self, said: Document) -> _Noted:
        noted = super()._note(said)
        self.is_confirmed = True
        self.replies += said.values()
        return noted


@overload
async def call(
    handler: Callable[..., Awaitable[R]], item: Item, *, validate: bool = False
) -> R: ...


@overload
async def call(handler: Callable[..., R], item: Item, *, validate: bool = False) -> R: ...


async def call(handler: Callable[..., Any], item: Item, *, validate: bool = False) -> Any:
    """Calls a handler or a bid function once, as a worker would, but without a node.

    The item's data is encoded, and then decoded by the handler's annotations. A function that is
    not a coroutine runs in a thread. Sizes, names and contracts are checked only by a node.

    Args:
        handler: The function.
        item: A fake task, bid request, event or message, or a list of events for a batch.
        validate: The `validate` option with which the handler is registered.

    Returns:
        What the handler returned.

    Raises:
        Reject: The data does not fit the handler's annotation. An exception from the handler, such
            as Retry or Decline, is raised as it is.
        TypeError: The data or the result has a type that cannot be encoded.
        Invalid: `item` is not one of the above, or a value cannot be encoded, such as 2**70.
    """
    check_handler(handler)
    items: list[Any] = list(item) if isinstance(item, list | tuple) else [item]
    kind = _kind_of(item, items)
    for each in items:
        each.data = as_stored(each.data)
    function = decoding(handler, kind, validate)
    given: Any = items if isinstance(item, list | tuple) else item
    run = Run("a test", item)
    if isinstance(item, FakeTask):
        item._log = item._mesh.new_log(item.id, run)
    if isinstance(item, Task) and not is_async(function):
        given = BlockingTask(item, asyncio.get_running_loop(), run)
    arguments = arguments_of(function)(items[0].data, given) if kind == "task" else (given,)
    run.job, outer = asyncio.current_task(), current_run.set(run)
    try:
        running = run.call(function, is_async(function), arguments)
        result = await (_with_steps(item, running) if isinstance(item, FakeTask) else running)
    finally:
        current_run.reset(outer)
    if isinstance(item, BidRequest) and not isinstance(result, Bid):
        raise TypeError(f"the bid function returned {result!r:.60}; return starling.Bid")
    if isinstance(item, FakeMessage):
        if result is not None and not item.is_confirmed:
            item.reply(result)
        item.done()
    elif kind == "task":
        as_stored(result)
    return result


@overload
def call_sync(handler: Callable[..., Awaitable[R]], item: Item, *, validate: bool = False) -> R: ...


@overload
def call_sync(handler: Callable[..., R], item: Item, *, validate: bool = False) -> R: ...


def call_sync(handler: Callable[..., Any], item: Item, *, validate: bool = False) -> Any:
    """The same as call(), for a test that has no running event loop."""
    return asyncio.run(call(handler, item, validate=validate))


async def _with_steps(task: FakeTask[Any], handler: Awaitable[Any]) -> Any:
    log, escaped, grace = task._log, None, None
    try:
        result = await handler
        if log.path.left:
            await log.holding.follow_end()
        return result
    except Exception as error:
        escaped, grace = [name for each in log.failures.behind(error) for name in each.names], GRACE
        end_if_misled(log, error)
        raise
    except asyncio.CancelledError:
        grace = 0.0
        raise
    finally:
        await log.close(grace)
        task._mesh.end_run(None if task._mesh.locks.report else escaped)
        task._mesh.locks.raise_if_ended()


def _kind_of(item: object, items: list[Any]) -> Kind:
    if isinstance(item, Task | BidRequest):
        return "task"
    if isinstance(item, Message):
        return "message"
    if items and all(isinstance(each, Event) for each in items):
        return "event"
    raise Invalid(
        f"cannot call a handler with {item!r:.60}",
        "wrap the data in FakeTask, FakeBidRequest, FakeEvent or FakeMessage",
    )
