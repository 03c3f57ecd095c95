"""The task that a skill's handler receives, with its steps, waits and subtasks."""

from __future__ import annotations

from collections.abc import Callable, Iterable
from dataclasses import dataclass, field
from datetime import datetime
from typing import Any, ClassVar, Generic, TypeAlias, Unpack, overload

from .bids import Bid
from .client.generics import UNTYPED, R, T, TypeOf
from .client.handler_types import D, DataFirst, NoData, Payload, Returned, Unsolved, V
from .client.offers import SubtaskOptions
from .client.skill_names import result_type_of, skill_of
from .codec.values import well_formed
from .deploys.asked import asked_question, warn_if_unmarked
from .durations import Duration
from .errors import Invalid
from .events import Event, moment
from .human_answers import HumanAnswer, QuestionOptions, answer_of
from .questions import DAY, question_fields
from .records import Decision, Document, seconds, time_of
from .steps.awaited_events import event_of
from .steps.enclosing import enclosing_step
from .steps.handover import hand_over
from .steps.quick_replay import replay_quickly
from .steps.sections import in_section, name_of_wait
from .steps.step_ids import mesh_of
from .steps.step_log import StepLog
from .steps.step_retries import check_function, run_step
from .steps.step_values import as_replayed
from .steps.subtasks import run_subtask
from .task_blocks import Block, HeldLock, LockBlock
from .task_budgets import TaskBudgets
from .transport.wire import given, milliseconds
from .votes import VoteOptions, motion_fields
from .workers.emitting import CHUNK_BYTES, chunk_size
from .workers.runs import current_run


@dataclass(slots=True, eq=False)
class Task(TaskBudgets, Generic[T]):
    """A task that this agent is running. With `Task[Order]`, its `data` is an Order.

    Every run starts the handler from the top. Steps, waits and subtasks that an earlier run has
    recorded return their results at once. They are found by name, so they may run concurrently.
    Failures and cancellations are replayed too, and outcomes arrive in the same order in every run.

    A handler that has an open wait and runs no step gives up its slot. After the skill's
    `suspend_after` it is cancelled, with "suspended" in `stopped`, and any worker resumes the task
    when a wait has ended. In a stopped handler, steps and waits raise asyncio.CancelledError.
    """

    _carries: ClassVar[str] = "task"

    id: str  # of the mesh
    skill: str
    data: T  # what it was offered with
    key: str  # the id= that it was offered with
    agent: str  # who offered it; empty: the node does not say
    attempt: int  # 1 for the first; suspensions do not count
    run_limit: float | None  # seconds that this attempt has
    behind: bool  # the task depends on state that this node lacks
    document: Document = field(repr=False)
    _log: StepLog = field(repr=False)
    stopped: str = ""  # why it must stop: cancelled, lost, run_limit, leaving, closed or suspended
    _locks: dict[str, object] = field(default_factory=dict, repr=False)  # branches, by key
    _halves: dict[object, str] = field(default_factory=dict, repr=False)  # of surrogate pairs

    @staticmethod
    def _of(assignment: Document, skill: str, log: StepLog) -> Task[Any]:
        said = assignment.get
        return Task(
            assignment["id"],
            said("skill") or skill,
            said("payload"),
            said("key") or "",
            said("agent") or "",
            said("attempt") or 1,
            seconds(said("run_limit_ms") or None),
            bool(said("behind")),
            assignment,
            log,
        )

    @property
    def bid(self) -> Bid | None:
        """The bid with which this worker won, or None if it does not bid."""
        return Bid.of(self.document.get("bid"))

    @property
    def scheduled_at(self) -> datetime | None:
        """The due time, if a schedule made this task."""
        return time_of(self.document.get("scheduled_at"))

    @property
    def saved(self) -> Any:
        """The latest value of save(), from this run or an earlier one. At first it is None."""
        self._log.path.note_saved_read()
        return self._log.saved

    @property
    def inputs(self) -> dict[str, Any]:
        """The results of the tasks in `after=` that are done, by the ids that the offer used."""
        return dict(self.document.get("inputs", ()))

    @property
    def feedback(self) -> list[str]:
        """The reasons for which the acceptance check has rejected results, oldest first."""
        return list(self.document.get("feedback", ()))

    async def progress(self, note: str) -> bool:
        """Reports progress.

        Args:
            note: A text for people, which TaskInfo shows.

        Returns:
            False if this attempt's result is no longer needed.
        """
        return await self._log.link.progress(well_formed(note))

    async def emit(self, data: Any) -> None:
        """Adds a chunk to the task's output, which Mesh.output reads. It does not wait for a disk.

        The chunks of a step are stored with its result, and are void if it fails. A replay that
        emits the same chunks again adds nothing.

        Args:
            data: A text such as a model's token, or any other value of up to 64 KiB.

        Raises:
            OutputFull: An earlier chunk was refused, because the output would exceed 4 MiB.
            NeedsKey: The task has no key or no quorum. If this escapes, the task is dead-lettered.
        """
        await self._emit(data, {})

    async def _emit_text(self, text: str, scope: Document) -> None:
        """For frameworks, whose models may return more than one chunk holds."""
        for start in range(0, len(text), CHUNK_BYTES // 4):
            await self._emit(text[start : start + CHUNK_BYTES // 4], scope)

    async def _restart_part(self, part: str, kept: str) -> None:
        """Replaces the chunks of a part. Inside a step, chunks belong to the step instead."""
        inside = enclosing_step()
        if not (inside and inside[0] is self._log):
            await self._emit(None, {"part": part, "restarts": True})
            await self._emit_text(kept, {"part": part})
            await self._log.flush()

    async def _emit(self, data: Any, scope: Document) -> None:
        """`scope` has the fields of a chunk outside steps."""
        log = self._log
        await log.link.check()
        log._refuse_if_ended()
        log.require_key("task.emit")
        inside = enclosing_step()
        step = inside[1] if inside and inside[0] is log else None
        while step is not None and isinstance(step.outcome, dict):  # this code has outlived it
            step = step.inside
        if type(data) is str and (self._halves or not data.isascii()):
            data = self._whole(data, step or scope.get("part"))
        value = as_replayed("chunk", data)
        fields = {"data": value, **({"step": step.name} if step else scope)}
        await log.link.emit(fields, step, chunk_size(value))

    def _whole(self, piece: str, source: object) -> str:
        """A text that ends inside a character leaves that to the next text of its step or part."""
        half = self._halves.pop(source, "")
        text = half + piece
        if "\ud800" <= text[-1:] <= "\udbff":
            text, self._halves[source] = text[:-1], text[-1]
        return well_formed(text) if half else text

    async def step(
        self,
        name: str,
        function: Callable[[], Any],
        *,
        returns: TypeOf[R] | None = UNTYPED,
        attempts: int | None = None,
        backoff: Duration | None = None,
        run_limit: Duration | None = None,
        repeatable: bool | None = None,
    ) -> R:
        """Runs a function and records its result, or returns the result of an earlier run.

        The function runs again if the worker dies before the result is recorded, so give outside
        systems step_key() as an idempotency key. An exception leaves the name free for another
        try. If the handler catches it and goes on, later runs get a copy of it.

        Args:
            name: A name of 1 to 256 bytes, which no other step or wait of the task has.
            function: A function without parameters. It runs in the event loop, and an awaitable
                that it returns is awaited. For blocking code, use `lambda: asyncio.to_thread(f)`.
            returns: A class such as a dataclass, into which the result is decoded.
            attempts: How often the step is tried, in all runs together, before it raises
                StepFailed. Retry, Reject and Decline pass through. The name may have 240 bytes.
            backoff: The seconds before the second try, by default 1. Each pause is a sleep() of the
                task, and they double up to a minute.
            run_limit: The seconds after which a try is cancelled, and fails with TimeoutError.
            repeatable: The step may run again, as a model request may. Another agent can start a
                task afresh while it has only such steps. The default is that of the skill.

        Returns:
            The result as it is stored, on the first run too: a tuple becomes a list, a dataclass
            becomes a dict, and the keys of a dict are sorted.

        Raises:
            StepFailed: The step has used its `attempts`.
            StepRepeated: This run has already used the name.
            TypeError: The result has a type that cannot be encoded.
            ValueMismatch: The result does not fit `returns`.
            ValueTooLong: The result has more than 16 MiB.
            StepsFull: The task has 10,000 steps, or 64 MiB of them.
            NeedsKey: As for emit(). The function has not run.
        """
        check_function(name, function)
        name = in_section(self._log, name)
        options = returns, attempts, backoff, run_limit
        step = run_step(self._log, name, function, *options, repeatable=repeatable, is_awaited=True)
        result: R = await step
        return result

    def step_key(self, name: str, *, with_mesh: bool = False) -> str:
        """Returns the idempotency key of a step, which is the same in all its tries and runs.

        It consists of the task's id, the name and the start of the mesh's id. Only a deliberate
        restart changes it: a requeue with `from_step`, or an offer with `if_dead="restart"`.

        Args:
            name: The name of the step.
            with_mesh: Begin the key with the mesh's id and a slash. Only the tasks that a mesh of
                0.3.0 has stored lack the mesh in their keys.
        """
        self._log.path.keys_read.add(name := in_section(self._log, name))
        key = self._log.choices.key_of(self._log.path.name_of(name))
        return f"{mesh_of(self.document)}/{key}" if with_mesh else key

    async def save(self, state: Any) -> None:
        """Replaces `saved`, and returns when a quorum has stored the value.

        If the handler has read `saved`, a draining worker then hands the task over.

        Args:
            state: Any value of up to 16 MiB. Use starling.decode() to get a typed value back.
        """
        await self._log.save(state)
        if self._log.choices.has_read_saved:  # otherwise the next run would start from the top
            await hand_over(self._log)

    async def sleep(self, name: str, seconds: Duration) -> None:
        """Waits for some time. The first run that gets here fixes the time to wake up.

        Args:
            name: The name of the wait, as for step().
            seconds: The duration, at most 366 days.
        """
        name = name_of_wait(self._log, name)
        duration_ms = max(0, milliseconds("seconds", seconds))
        if replay_quickly(self._log, name, "sleep"):
            await self._log.link.check()
        else:
            await self._log.wait(name, "sleep", {"duration_ms": duration_ms})

    async def wait_event(
        self,
        name: str,
        type: str | Iterable[str],
        *,
        subject: str | None = None,
        timeout: Duration | None = None,
        since: datetime | Duration | None = None,
        returns: TypeOf[R] | None = UNTYPED,
    ) -> Event[R] | None:
        """Returns the oldest stored event that this task has not taken yet, or waits for one.

        An event that was published before the wait began counts too.

        Args:
            name: The name of the wait, as for step().
            type: An event type, or up to 16 of them, without wildcards.
            subject: Only events with this subject. None means any subject.
            timeout: How many seconds to wait, at most 366 days. The default is no limit.
            since: Ignore the events before this datetime, or these seconds since 1970. The first
                run that gets here fixes the value.
            returns: A class such as a dataclass, into which the event's data is decoded.

        Returns:
            The event, or None if `timeout` has passed.

        Raises:
            Invalid: The subject is empty.
            ValueMismatch: The data does not fit `returns`.
        """
        if subject == "":
            raise Invalid(
                f"the wait {name!r} has an empty subject",
                "pass the subject of the event, or subject=None for any subject",
            )
        name = name_of_wait(self._log, name)
        shape = self._log.shape_of(name, returns)
        fields = given(
            types=[type] if isinstance(type, str) else list(type),
            subject=subject,
            duration_ms=None if timeout is None else max(0, milliseconds("timeout", timeout)),
            since_ms=None if since is None else moment(since),
        )
        event: Event[R] | None
        event = await self._log.wait(name, "event", fields, lambda x: event_of(x, shape), shape)
        return event

    async def ask_human(
        self,
        name: str,
        question: str,
        options: Iterable[str] = (),
        *,
        returns: TypeOf[R] | None = UNTYPED,
        **more: Unpack[QuestionOptions],
    ) -> HumanAnswer[R]:
        """Puts a question into the human inbox, once for all runs, and waits until it has ended.

        The question is withdrawn when the task ends. The keywords `default`, `within`, `to`,
        `keys`, `votes` and `details` are those of Mesh.ask_human.

        Args:
            name: The name of the wait, as for step().
            question, options, returns: As for Mesh.ask_human.

        Returns:
            The answer. Its `state` is "answered", "expired" or "withdrawn".
        """
        name = name_of_wait(self._log, name)
        shape = self._log.shape_of(name, returns)
        for unknown in sorted(more.keys() - QuestionOptions.__annotations__.keys()):
            raise TypeError(f"task.ask_human() got an unexpected keyword argument {unknown!r}")
        cited = more.get("keys", ()), more.get("votes", ())
        fields = question_fields(question, options, more.get("default"), shape, *cited)
        within_ms = milliseconds("within", more.get("within", DAY))
        fields |= given(within_ms=within_ms, to=more.get("to"), details=more.get("details"))
        asked = {"question": fields | {"agent": self._log.agent}}
        answer: HumanAnswer[R]
        answer = await self._log.wait(name, "human", asked, lambda x: answer_of(x, shape), shape)
        answer.question, answer.options = await asked_question(self._log, name, fields, answer.id)
        return answer

    def lock(self, name: str, key: str, *, timeout: Duration | None = None) -> Block[HeldLock]:
        """Holds a lock for a block: `async with task.lock("customer", key) as lock:`.

        The task keeps the lock while it is suspended, and when an attempt fails inside the block.
        Other tasks wait in the order of their requests. The lock is released when the task ends.
        Steps run under a lease, whose fencing token is `lock.fence`. Losing it stops the run.

        Args:
            name: The name of the wait, as for step().
            key: What to lock, in 1 to 200 bytes. It is independent of keys and leases.
            timeout: How many seconds to wait, at least 1. The default is no limit.

        Raises:
            TimeoutError: `timeout` has passed. Later runs get the same error.
            Deadlock: This is a subtask, and a task above it holds the lock.
            LockQueueFull: 1,000 tasks already hold or wait for the lock.
            Invalid: The block is inside a step, or inside another block with this key.
        """
        return LockBlock(self, name, key, timeout)

    async def decide(
        self,
        name: str,
        question: str,
        options: Iterable[str],
        *,
        electors: Iterable[str],
        **more: Unpack[VoteOptions],
    ) -> Decision:
        """Holds a vote, once for all runs, and waits until it has closed.

        The vote closes when the task ends. The other keywords are those of Mesh.decide, from `rule`
        to `data`.

        Args:
            name: The name of the wait, as for step().
            question, options, electors: As for Mesh.decide.

        Returns:
            The closed decision. Its `outcome` is None if it is undecided.
        """
        self._log.require_key("task.decide")
        vote = motion_fields(question, options, electors, **more) | {"agent": self._log.agent}
        name = name_of_wait(self._log, name)
        decision = (await self._log.wait(name, "vote", {"vote": vote}))["value"]
        warn_if_unmarked(self._log, name, "vote", {"vote": vote}, decision)
        return Decision.of(decision)

    @overload
    async def offer(
        self,
        skill: str,
        data: Any = None,
        *,
        name: str | None = None,
        returns: TypeOf[R] | None = UNTYPED,
        **options: Unpack[SubtaskOptions],
    ) -> R: ...

    @overload
    async def offer(
        self,
        skill: AsyncTaskFirst[D, R],
        data: Payload[D, Unsolved],
        *,
        name: str | None = None,
        returns: TypeOf[R] | None = UNTYPED,
        **options: Unpack[SubtaskOptions],
    ) -> R: ...

    @overload
    async def offer(
        self,
        skill: DataFirst[D, R],
        data: Payload[D, Unsolved],
        *,
        name: str | None = None,
        returns: TypeOf[R] | None = UNTYPED,
        **options: Unpack[SubtaskOptions],
    ) -> R: ...

    @overload
    async def offer(
        self,
        skill: NoData[R] | AsyncTaskFirst[None, R],
        data: None = None,
        *,
        name: str | None = None,
        returns: TypeOf[R] | None = UNTYPED,
        **options: Unpack[SubtaskOptions],
    ) -> R: ...

    async def offer(
        self,
        skill: str | Callable[..., Any],
        data: Any = None,
        *,
        name: str | None = None,
        returns: TypeOf[R] | None = UNTYPED,
        **options: Unpack[SubtaskOptions],
    ) -> R:
        """Offers a subtask, once for all runs, and returns its result.

        The subtask is cancelled when this call is, or when this task ends. For work that should
        outlive this task, use Mesh.offer. The other keywords are those of Mesh.offer, from `within`
        to `estimate`, without `id`, `timeout`, `if_dead` and `quorum`.

        Args:
            skill: The skill that a worker needs, or its handler, as for Mesh.offer.
            data: The payload.
            name: The name of the wait, as for step(). The default is made of the skill, a hash of
                the payload and the enclosing step, and the number of equal calls in this run. Pass
                a name if the payload, or the order of equal calls, can differ between runs, or if
                an equal call came before a save() of a handler that reads `saved`.
            returns: A class such as a dataclass, into which the result is decoded.

        Raises:
            DeadLettered: The subtask failed permanently. Later runs get the same error, until this
                task is requeued.
            TaskCancelled: The subtask was cancelled.
            ValueMismatch: The result does not fit `returns`.
        """
        if not isinstance(skill, str):
            handler, skill = skill, self._skill_of(skill)
            returns = result_type_of(handler) if returns is None else returns
        result: R = await run_subtask(self._log, skill, data, name, returns, options)
        return result

    def _skill_of(self, handler: Callable[..., Any]) -> str:
        return skill_of(handler)


AsyncTaskFirst: TypeAlias = (
    "Callable[[Task[D]], Returned[V]] | Callable[[Task[Any], D], Returned[V]]"
)


def current_task() -> Task[Any] | None:
    """Returns the task whose handler runs this code, or None outside the handler of a skill.

    It is for libraries that a handler calls. The methods of the task must be awaited in the event
    loop of its worker, also if the handler is not a coroutine.
    """
    run = current_run.get()
    return run.item if run is not None and isinstance(run.item, Task) else None
