"""The steps and waits of a task, as one run of its handler calls them.

Invariants:
  I1  The handler gets a result only after it is recorded, and in the form that a later run gets.
  I2  A run uses a name once. It may reuse the name if the handler got no result under it, or if
      the enclosing step has failed.
  I3  A choice is made by the code that gets the outcome or the cancellation, and never in a stopped
      run.
"""

from __future__ import annotations

import asyncio
import copy
import functools
import time
from collections.abc import Callable
from contextlib import AbstractContextManager
from contextvars import ContextVar, copy_context
from typing import Any, cast

from ..codec.decoding import shape_of
from ..codec.stable_values import Stable, defaults_in, parts_of
from ..codec.stored import is_identical
from ..codec.values import from_json, to_json
from ..deploys.holding import Holding
from ..deploys.path import Path, Wanted, aliases_in
from ..deploys.work_digests import asked_in, work_of_wait
from ..errors import Decline, Reject, Retry, ValueMismatch
from ..failures import Failure, Failures, raise_unchanged
from ..named_errors import CallChanged, NeedsKey, StepRepeated, TaskEnded
from ..records import Document
from .call_hooks import Guard, hooks, pass_guards, setting
from .call_names import Numbering, has_exact_names
from .delivery import Call, Link
from .enclosing import enclosing_step, is_thread_of_step
from .misled import check_next_try, end_if_misled, refusal
from .step_execution import StepExecutor
from .step_values import check_name, pending_ms, replayed_and_sent, steps_in, typed_result
from .stored_errors import replayed_error, stored_error

SIGNALS = (Retry, Reject, Decline)  # they are meant for the task, so a step does not retry them

_AGAIN = object()  # the record is dropped, and the call has a new name
_outlives = ContextVar("starling_outlives", default=False)


class _UnfitError(Exception):
    pass


def current_step() -> Call | None:
    """The innermost step whose function is running."""
    inside = enclosing_step()
    return inside[1] if inside and inside[1].is_in_function else None


class StepLog:
    """It starts from the task's assignment."""

    is_dry = False  # `python -m starling replay` compares each call with its record

    def __init__(self, assignment: Document, link: Link, agent: str) -> None:
        self.link = link
        self.agent = agent  # that runs the handler
        self.choices = link.delivery.choices
        self.has_choices = self.choices.are_stored
        self.failures = Failures()
        self.has_exact_names = has_exact_names(assignment)
        self.recorded = steps_in(assignment)
        self.saved: Any = assignment.get("saved")
        self.path = Path(assignment, self.recorded, self.choices)
        self.guards: list[Guard] = []  # of a blocking handler, for the threads that it starts too
        self.task = assignment.get("id")
        self._has_key = bool(assignment.get("key", True))  # if it does not say, the node decides
        self._delivery = link.delivery
        self._began = time.monotonic()
        self._has_ended = False  # the handler
        self._rejections = len(assignment.get("feedback", ()))
        self._used: set[str] = set()
        self._opened: set[str] = set()  # the names of waits
        self._executor = StepExecutor(link, self.recorded)
        self.late_work = self._executor.late
        # What the mesh may have as the saved value. It is JSON, as the handler may change `saved`.
        self._saves = [b"null" if self.saved is None else to_json(self.saved)]
        self._saving: asyncio.Lock | None = None  # the last call must win
        self._offers: dict[str, int] = {}
        self._numbering = Numbering(assignment, self.choices)

    @functools.cached_property
    def holding(self) -> Holding:
        return Holding(self.path, self.link)

    def continues_as(self, assignment: Document) -> bool:
        """Whether another award of the task has exactly the history that this run has made."""
        steps, saved = steps_in(assignment), assignment.get("saved")

        def is_own(name: str, step: Document) -> bool:
            if step["kind"] != "step":
                return name in self._opened
            sent = self._executor.sent
            return name in sent and is_identical(sent[name], step.get("value"))

        return (
            self.recorded.keys() <= steps.keys()
            and all(name in self.recorded or is_own(name, step) for name, step in steps.items())
            and any(is_identical(from_json(each), saved) for each in self._saves)
            and self._rejections == len(assignment.get("feedback", ()))
            and self.path.aliases == aliases_in(assignment)
            and self.choices.continue_as(assignment)
        )

    # ---- calls

    def shape_of(self, name: str, returns: Any) -> Stable | None:
        """The shape that decodes the result of a call. Pass it on to step() or wait()."""
        if returns is None:
            return None
        parts = self.choices.defaults.get(name, ()) if isinstance(name, str) else ()
        return Stable(shape_of(returns), defaults_in(parts))

    async def step(
        self,
        name: str,
        function: Callable[[], Any],
        shape: Stable | None,
        *,
        retries: bool = False,
        in_thread: bool = False,
        work: str = "",
        repeatable: bool | None = None,
    ) -> Any:
        """One try of a step. A function that runs `in_thread` cannot be cancelled."""
        call = await self._admit(name, "step", work, shape)
        given, name, call.retries, typed = name, call.name, retries, None
        if repeatable is not None:
            call.mark = (call.mark or {}) | {"repeatable": repeatable}
        try:
            if not self._open(call):
                is_replay = call.choice is not None
                await self._delivery.park(call)
                if is_replay and call.outcome is None and call.inside is None:
                    await self._begin_revived(call)
            if call.outcome is None:
                self._delivery.running[call] = None if in_thread else call.task
                try:
                    typed = await self._executor.execute(self, call, function, shape)
                finally:
                    del self._delivery.running[call]
                if isinstance(call.outcome, CallChanged):
                    stop = {"reason": call.outcome.message, "call": name, "recorded": [name]}
                    await self.holding.stop(stop, call.inside)  # the node adds the commands
                if not self._delivery.take_turn(call):
                    await self._delivery.park(call)
            elif isinstance(call.outcome, dict):
                self.link.replayed(name)
        except BaseException as error:
            await self._abandon(call, error)
            raise

        def read(step: Document) -> Any:
            return typed_result(name, step.get("value"), shape) if typed is None else typed

        if (result := await self._result(given, call, read, shape)) is not _AGAIN:
            return result
        options: Document = {"retries": retries, "in_thread": in_thread, "work": work}
        return await self.step(given, function, shape, repeatable=repeatable, **options)

    async def wait(
        self,
        name: str,
        kind: str,
        fields: Document,
        read: Callable[[Document], Any] | None = None,
        shape: Stable | None = None,
    ) -> Any:
        """Returns the step of the wait, or `read` of it. If that raises, the wait has failed."""
        call = await self._admit(name, kind, work_of_wait(kind, fields), shape, fields)
        given, name = name, call.name
        call.fields, call.context = {"name": name, "kind": kind, **fields}, copy_context()
        call.outlives = _outlives.get()
        if read is not None and name in self.choices.unfit:
            call.fits = functools.partial(self._fits, read)
        self._opened.add(name)
        try:
            if not self._open(call):
                await self._delivery.park(call)
        except BaseException as error:
            await self._abandon(call, error)
            raise
        result = await self._result(given, call, read or (lambda step: step), shape)
        return await self.wait(given, kind, fields, read, shape) if result is _AGAIN else result

    async def save(self, state: Any) -> None:
        value, sent = replayed_and_sent("state", state)
        await self.link.check()
        self._refuse_if_ended()
        self.require_key("task.save")
        self._numbering.note_save()
        work = Call("", "save", 0.0, None)
        await self.link.resume()
        self._delivery.running[work] = asyncio.current_task()
        try:
            self._saving = self._saving or asyncio.Lock()
            async with self._saving:
                await self._delivery.let_cancellations_act()
                self._saves.append(to_json(sent))
                await self.link.store("save", {"value": sent})
                self.saved, self._saves = value, self._saves[-1:]
        finally:
            del self._delivery.running[work]
            self._delivery.poke()
        await self.link.resume()

    def name_of_call(self, skill: str, payload: Any) -> str:
        """Names a subtask, or a step of a framework. Equal calls are numbered in their order.

        The payload must come from step_values.py. Stored tasks depend on the form of the name.
        """
        inside = enclosing_step()
        numbered = self._numbering.name
        if not (inside and inside[0] is self):
            return numbered([skill, payload], self._offers)
        # A replay skips the failed tries, so each try counts from one.
        name = numbered([skill, payload, inside[1].name], inside[2])
        if not is_thread_of_step() or self.has_begun(name):
            return name
        # Release 0.2 named the calls of a step's threads as if they were outside the step.
        was_made = self.has_begun(numbered([skill, payload], dict(self._offers)))
        return numbered([skill, payload], self._offers) if was_made else name

    def has_begun(self, name: str) -> bool:
        return name in self.recorded or bool(self.noted("began", name))

    def has_used(self, name: str) -> bool:
        return name in self._used

    def _is_taken(self, name: str, step: Call | None) -> bool:
        """A replay does not enter a recorded step, but the names of its calls are still used.

        A task that has got past such a name under an earlier release goes on.
        """
        if name in self._used or not (began := self.noted("began", name)):
            return name in self._used
        owner = began.get("inside")
        is_of_other = owner in self._used and owner in self.recorded
        return is_of_other and (step.name != owner if step else not self.path.left)

    async def close(self, grace: float | None) -> None:
        """Returns when no step runs. If the handler has raised, they get `grace` seconds."""
        self._has_ended = True
        delivery = self._delivery
        if grace is not None:
            self.choices.drop_unsent()
        if delivery.open or delivery.running:
            await delivery.leave(grace or 0.0)
        delivery.end()
        if grace is not None:
            self.choices.drop_unsent()
            for call in delivery.left:  # otherwise it would look like a step that succeeded
                if call.kind == "step" and isinstance(call.outcome, Exception):
                    self._fail(call, call.outcome, is_raised=False)

    # ---- for locks, reservations and adapters

    def require_key(self, feature: str) -> None:
        if not self._has_key:
            error = NeedsKey(
                f"{feature} is refused: task {self.task} was offered without a quorum or a key",
                "offer the task with an id, and without quorum=False",
                code="E527",
            )
            self.failures.add(Failure(error, [], is_final=True))
            raise error

    def note(self, how: str, name: str, **fields: Any) -> None:
        """Makes a choice, which the next request carries. See Choices.note."""
        run = self._delivery.run
        if not (run and run.stopped):
            self.choices.note(how, name, **fields)
            if how != "got":
                self._delivery.poke()

    def noted(self, how: str, name: str) -> Document | None:
        return self.choices.latest(how, name)

    def notes(self, how: str) -> list[Document]:
        return [each for each in self.choices.all if each["how"] == how]

    async def flush(self) -> None:
        """Stores the choices now. Meanwhile no outcome is delivered."""
        with self._delivery.blocked():
            await self._delivery.let_cancellations_act()
            await self.link.store("begin", {})
        await self.link.resume()

    async def end_if_dry(self) -> None:
        """`python -m starling replay` ends here: the next code has effects outside steps."""

    def outliving(self) -> AbstractContextManager[None]:
        """A cancellation does not give up the waits that begin in the block."""
        return setting(_outlives, True)

    # ---- the stages of a call

    def _refuse_if_ended(self) -> None:
        if self._has_ended and (self._delivery.is_over or current_step() is None):
            raise TaskEnded(
                f"the handler of task {self.task} has ended, so it has no further steps",
                "await each step before the handler returns",
            )

    async def _admit(
        self, name: str, kind: str, work: str, shape: Stable | None, fields: Document | None = None
    ) -> Call:
        if skill := self._numbering.ambiguous:
            reason = (
                f"the unnamed call of {skill!r:.60} equals one from before the last save, so a "
                "resumed run cannot tell them apart; pass name=, or put the call into a step"
            )
            self.link.locks.end_run("fail", refusal(reason))
        await self.link.check()
        self._refuse_if_ended()
        check_name(name)
        if not self._has_key:
            self.require_key(f"the {'step' if kind == 'step' else 'wait'} {name!r}")
        inside = enclosing_step()
        step = inside[1] if inside and inside[0] is self else None
        wanted = self.path.wanted(name, kind, work, asked_in(kind, fields) if fields else None)
        if self.path.records or self.path.left or self.path.stop:
            await self.holding.follow(wanted, step)
        if shape is not None and wanted.name != name:
            shape.apply(defaults_in(self.choices.defaults.get(wanted.name, ())))
        name = wanted.name
        if self.choices.has_setback(name):
            await check_next_try(self, name)
        if step is not None:
            self.choices.nest(name, step.name)
        else:
            for hook in hooks.get():
                with self._delivery.blocked():
                    await hook(name, self.has_begun(name))
            if name not in self._used:
                await pass_guards(self.guards, name, kind)
        recorded = self.recorded.get(name)
        if self._is_taken(name, step):
            if self.path.aliases:
                await self.holding.stop_if_shared(wanted, step)
            problem = "this run has already used the name"
        elif recorded and recorded["kind"] != kind and not self.choices.will_fail(name):
            earlier = recorded["kind"]
            problem = f"an earlier run recorded the kind {earlier}, not {kind}, under the name"
        else:
            self._used.add(name)
            self.choices.has_replayed |= name in self.choices.earlier
            mark = wanted.mark
            return Call(name, kind, time.monotonic(), step, asyncio.current_task(), mark=mark)
        raise StepRepeated(
            f"{problem} {name!r}",
            'give each step and wait its own name, such as f"turn-{n}"',
            code="E529",
        )

    def _open(self, call: Call) -> bool:
        """Returns whether the call is delivered, or the function of a step may start, at once."""
        delivery, step = self._delivery, self.recorded.get(call.name)
        delivery.add(call)
        if (index := self.choices.next_try(call.name)) is not None:
            choice = self.choices.all[index]
            if choice["how"] == "gave_up":
                call.choice, call.outcome = choice, step if call.kind == "step" else None
                delivery.keep_pending(call, pending_ms(choice) / 1000)
                return False
            error = choice.get("value")
            call.outcome = replayed_error(error) if choice["how"] == "failed" else step
            if call.outcome is not None:  # a requeue may have removed the result
                call.choice, call.is_unfit = choice, isinstance(error, dict) and "unfit" in error
                delivery.replay(call, index)
                return delivery.take_turn(call)
        # Only the node knows whether the result of a wait belongs to an earlier try.
        if step is None or (call.kind != "step" and self.choices.was_tried(call.name)):
            self.recorded.pop(call.name, None)
            return delivery.begin(call)
        delivery.ended(call, step)
        return False

    async def _begin_revived(self, call: Call) -> None:
        """The guards took the step for a replay, but this run has not cancelled it."""
        await pass_guards(self.guards, call.name, call.kind)
        self._delivery.reopen(call)
        await self._delivery.park(call)

    def _fits(self, read: Callable[[Document], Any], step: Document) -> bool:
        try:
            read(step)
        except ValueMismatch:
            self.recorded.pop(step["name"], None)
            return False
        except Exception:
            pass  # the handler gets this when the step is read again
        return True

    def _take(self, call: Call, read: Callable[[Document], Any]) -> Any:
        """Gives the handler the outcome."""
        name, step, delivery = call.name, call.outcome, self._delivery
        delivery.remove(call)
        if call.choice is not None:
            self.choices.pass_try(name)
        if isinstance(step, Exception):
            self._used.discard(name)
            self._fail(call, step)
            raise_unchanged(step)
        assert step is not None
        # The handler may change the value, and another try of the enclosing step gets it again.
        self.recorded[name] = copy.deepcopy(step) if call.inside else step
        try:
            result = read(step)
        except Exception as error:
            is_taken = call.kind == "step" or (call.choice or {}).get("how") == "got"
            if not (isinstance(error, ValueMismatch) and is_taken and name in self.path.records):
                self._fail_to_read(call, error)
                raise
            raise _UnfitError from error
        if call.choice is None and delivery.open and len(delivery.open) > call.depth:
            self.note("got", name, concurrent=True)
        elif call.choice is None:
            self.note("got", name)
        return result

    async def _result(
        self, given: str, call: Call, read: Callable[[Document], Any], shape: Stable | None
    ) -> Any:
        """An outcome that an earlier run has used must still fit its type."""
        try:
            result = self._take(call, read)
        except _UnfitError as unfit:
            error = cast(ValueMismatch, unfit.__cause__)
            why = f"type: the recorded {call.name!r:.60} does not fit: {error.message:.120}"
            wanted = Wanted(given, call.name, call.kind, {})
            if await self.holding.resolve(wanted, why, call.inside):
                return _AGAIN
            self._fail_to_read(call, error)
            raise error from None
        if shape and shape.new:  # I1: the choices say that the handler got it, so it must get it
            for part in parts_of(shape.new):
                self.note("got", call.name, concurrent=True, value=part)  # that makes it urgent
            await self._delivery.uninterrupted(self.flush())
        return result

    def _fail_to_read(self, call: Call, error: Exception) -> None:
        call.is_unfit = call.kind == "step"
        if not (call.is_unfit or call.choice):
            self._used.discard(call.name)
        self._fail(call, error)

    def _fail(self, call: Call, error: Exception, is_raised: bool = True) -> None:
        self._delivery.may_be_failing = True
        failure = Failure(error, [call.name], call.is_unfit, call.is_unfit)
        if is_raised and call.choice is None:
            end_if_misled(self, error)
        if is_raised:
            self.failures.add(failure, self._rewind(call))
        if call.choice is None:
            fields: Document = {"open_ms": call.open_ms, "value": stored_error(error)}
            if escaped := failure.escaped:
                fields["value"]["escaped"] = escaped
            if call.is_unfit:
                fields["value"]["unfit"] = True
            elif call.retries and not isinstance(error, SIGNALS):
                fields["retries"] = True
            self.note("failed", call.name, **fields)
        failure.number = (call.choice or {}).get("failures") or self.choices.failures_of(call.name)

    async def _abandon(self, call: Call, error: BaseException) -> None:
        """The handler has cancelled the call, or the run has ended."""
        if isinstance(error, GeneratorExit) or not self._delivery.remove(call):
            return
        self._used.discard(call.name)
        self.link.forget(call)
        if self._delivery.is_over or not isinstance(error, asyncio.CancelledError):
            return
        if call.kind == "step":  # asyncio.timeout makes this the cause of its error
            self.failures.add(Failure(error, [call.name]), self._rewind(call))
        age = {"run_ms": int(1000 * (time.monotonic() - self._began))}
        if call.choice is not None:
            if call.choice["how"] == "gave_up":
                self.choices.pass_try(call.name)
        elif call.kind == "step":
            self.note("gave_up", call.name, open_ms=call.open_ms, value=age)
        elif not call.outlives:
            self.recorded.pop(call.name, None)  # the node frees an event
            self.note("gave_up", call.name, open_ms=call.open_ms, value=age, kind=call.kind)
        await self.link.resume()

    def _rewind(self, call: Call) -> set[str]:
        if call.choice is not None:  # its nested calls belong to a later try
            return set()
        self.path.pass_over(nested := self.choices.rewind(call.name))
        self._used -= {name for name in nested if name not in self._delivery.open}
        return nested
