"""Asking: a request with a time budget, to one agent or to several different ones."""

from __future__ import annotations

import asyncio
import inspect
from collections.abc import Callable, Iterable, Mapping
from contextlib import suppress
from dataclasses import dataclass, field
from typing import Any, Generic, Literal, TypeAlias

from .client.generics import UNTYPED, T, TypeOf
from .client.offers import Prefer
from .codec.decoding import decoded, shape_of
from .codec.shapes import Shape
from .durations import Duration, in_seconds
from .errors import Invalid, error_of
from .named_errors import AskMalformed, ConnectionLost, NodeUnreachable, NotMergeable, TimedOut
from .records import Document
from .steps import step_ids
from .tracing import parent_task
from .transport.session import Session
from .transport.timeouts import time_limit
from .transport.wire import given, milliseconds
from .workers.runs import current_run, reason_of

FALLBACK_AFTER = 1.0  # seconds past the budget at which the client stops waiting for a slow node

Source: TypeAlias = Literal["live", "cached", "fallback"]
Merge: TypeAlias = Literal["first", "majority", "median", "best", "union", "weighted"]


class _Absent:
    def __repr__(self) -> str:
        return "ABSENT"


ABSENT: Any = _Absent()  # None is a valid fallback


@dataclass(frozen=True, slots=True)
class Answer(Generic[T]):
    """The result of ask(): a value, and where it comes from."""

    value: T
    source: Source  # live, cached or fallback
    age: float | None  # seconds since the node received it; None for a fallback
    agent: str  # who answered; empty for a fallback
    reason: str  # why the value is not live
    behind: bool  # the answer depends on state that this node lacks


@dataclass(slots=True)
class Answers(Generic[T]):
    """The result of ask_all(). Check `partial` before you rely on it."""

    answers: dict[str, T]  # by agent
    missing: dict[str, str]  # by agent: why it did not answer, even if another one stood in
    wanted: int  # the number of answers in a complete result
    partial: bool  # there are fewer answers than that
    reason: str  # why it is partial
    behind: bool  # an answer depends on state that this node lacks
    source: Source = "live"  # of `value`: live or fallback
    merge_error: NotMergeable | None = None  # why merging gave no value
    _value: Any = field(default=ABSENT, repr=False)

    @property
    def value(self) -> Any:
        """The merged answers, or the fallback. Raises NotMergeable if there is neither."""
        if self._value is ABSENT:
            raise self.merge_error or AskMalformed("the ask had no merge=", "read .answers")
        return self._value

    def _starling_plain(self) -> Document:
        found = {name: getattr(self, name) for name in self.__dataclass_fields__}
        if error := self.merge_error:
            found["merge_error"] = {**error.document, "message": error.message, "hint": error.hint}
        return {name: value for name, value in found.items() if value is not ABSENT}

    @classmethod
    def _starling_decode(
        cls, value: Document, typed: Callable[[Any], Any] = lambda answer: answer
    ) -> Answers[Any]:
        result: Answers[Any] = cls(**value)
        if result._value in result.answers.values():
            result._value = typed(result._value)
        result.answers = {agent: typed(answer) for agent, answer in result.answers.items()}
        if error := value.get("merge_error"):
            result.merge_error = NotMergeable(**error)
        return result


class Asking(Session):
    """Asks. Workers see them as tasks, which are cancelled instead of dead-lettered."""

    async def ask(
        self,
        skill: str,
        data: Any = None,
        *,
        within: Duration = 60.0,
        max_age: Duration | None = None,
        fallback: Any = ABSENT,
        returns: TypeOf[T] | None = UNTYPED,
        require: str | None = None,
        prefer: Prefer = None,
        id: str | None = None,
    ) -> Answer[T]:
        """Asks one agent that has a skill. If its handler fails, another agent is asked.

        Args:
            skill: The skill that an agent needs.
            data: The payload: a JSON value, bytes, or a typed value such as a dataclass.
            within: The time budget in seconds. Inside a handler, the ask gets less than the
                handler's own task has left.
            max_age: Without a live answer, use this node's last answer to the same ask if it is at
                most this many seconds old.
            fallback: The value if there is neither a live nor a cached answer.
            returns: A class such as a dataclass, into which the answer is decoded.
            require, prefer: As for offer().
            id: An idempotency key. For a day, no agent answers this ask twice.

        Returns:
            The value with its `source`, its `age`, and the `reason` why it is not live.

        Raises:
            NoAnswer: There is no live, cached or fallback value.
            AskMalformed: An option is out of range.
            ValueMismatch: The answer does not fit `returns`.
        """
        within, max_age = in_seconds(within), in_seconds(max_age)
        shape = None if returns is None else shape_of(returns)
        fields = given(skill=skill, payload=data, require=require, prefer=_plain(prefer), id=id)
        if max_age is not None:
            fields["max_age_ms"] = milliseconds("max_age", max_age)
        if fallback is not ABSENT:
            fields["fallback"] = None  # the object itself stays here, so it can be of any type
        try:
            result = await self._ask("/v1/ask", fields, within, fallback is not ABSENT)
        except (ConnectionLost, NodeUnreachable, TimedOut) as error:
            if fallback is ABSENT:
                raise
            return Answer(fallback, "fallback", None, "", error.message, False)
        if result["source"] == "fallback":
            return Answer(fallback, "fallback", None, "", result["reason"], False)
        value = _typed(shape, result["value"], result["agent"], skill)
        age = result["age_ms"] / 1000
        return Answer(
            value, result["source"], age, result["agent"], result["reason"], result["behind"]
        )

    async def ask_all(
        self,
        skill: str,
        data: Any = None,
        *,
        n: int | None = None,
        agents: Iterable[str] | None = None,
        within: Duration = 60.0,
        merge: Merge | Callable[[dict[str, Any]], Any] | None = None,
        field: str | None = None,
        weights: Mapping[str, float] | None = None,
        fallback: Any = ABSENT,
        returns: TypeOf[T] | None = UNTYPED,
        require: str | None = None,
        prefer: Prefer = None,
        id: str | None = None,
    ) -> Answers[T]:
        """Asks several different agents at once. Without `n` and `agents`, it asks all.

        Args:
            skill, data, within, require, prefer, id: As for ask().
            n: How many agents to ask. If one fails, another one stands in.
            agents: The names of the agents to ask.
            merge: "first", "majority", "median", "best", "union", "weighted", or a function that
                receives the answers by agent. The result is in `value`.
            field: Merge this field of each answer. For "best", rank by it instead of "confidence".
            weights: For "weighted": the agents' weights, instead of each answer's "confidence".
            fallback: The `value` if merging gives none.
            returns: A class such as a dataclass, into which each answer is decoded.

        Returns:
            The answers and the missing ones by agent. A missing answer is no error.

        Raises:
            AskMalformed: An option is out of range, or does not fit the others.
            ValueMismatch: An answer does not fit `returns`.
        """
        within = in_seconds(within)
        if isinstance(agents, str):
            raise Invalid(f"agents={agents!r} is a string", "pass a list of names")
        shape = None if returns is None else shape_of(returns)
        fields = given(skill=skill, payload=data, require=require, prefer=_plain(prefer), id=id)
        fields |= given(n=n, agents=None if agents is None else list(agents))
        fields |= given(field=field, weights=_plain(weights))
        if not callable(merge):
            fields |= given(merge=merge) | ({} if fallback is ABSENT else {"fallback": None})
        document = await self._ask("/v1/ask-all", fields, within)
        result: Answers[T] = Answers(
            {name: _typed(shape, each, name, skill) for name, each in document["answers"].items()},
            *(document[name] for name in ("missing", "wanted", "partial", "reason", "behind")),
        )
        if callable(merge):
            await _merge_with(merge, result)
        elif "merge_error" in document:
            error = error_of(400, document["merge_error"])
            assert isinstance(error, NotMergeable)
            result.merge_error = error
        elif merge is not None:
            is_an_answer = merge == "best" or (merge in ("first", "majority") and not field)
            result._value = _typed(shape if is_an_answer else None, document["value"], "", skill)
        if result.merge_error and fallback is not ABSENT:
            result._value, result.source = fallback, "fallback"
        return result

    async def _ask(
        self, path: str, fields: Document, within: float, hurries: bool = False
    ) -> Document:
        """If the node restarts, it asks again with what is left of the budget."""
        node, clock = self._node, asyncio.get_running_loop().time
        budget_ms = milliseconds("within", within)
        if within <= 0:
            raise AskMalformed(f"invalid within={within!r}", "use a budget above 0")
        self._signed(None, fields).pop("reason", None)
        fields |= given(parent=parent_task(node.path))
        fields |= given(id=fields.get("id") or step_ids.provisional())
        until = clock() + within
        patience = FALLBACK_AFTER if hurries else node.timeout
        if run := current_run.get():
            run.waits += 1  # its slot may serve the ask meanwhile
        limit = asyncio.timeout_at(until + patience)

        def end_if_down() -> None:
            if node.is_down and not limit.expired():
                limit.reschedule(until)

        check = asyncio.get_running_loop().call_at(until, end_if_down)
        try:
            async with time_limit(limit):
                while True:
                    fields["within_ms"] = max(1, budget_ms)
                    try:
                        return dict(await node.call("POST", path, fields, waits=within + patience))
                    except (ConnectionLost, NodeUnreachable):
                        if clock() >= until or node.is_closed:
                            raise
                    with suppress(ConnectionLost, NodeUnreachable):
                        await node.call("GET", "/v1/status")  # returns when the node is back
                    budget_ms = round(1000 * (until - clock()))
        except TimeoutError:
            raise TimedOut(
                f"the node at {node.path} did not respond within the budget of {within} s",
                "check starling status",
                code="E203",
                changed="unknown",
            ) from None
        finally:
            check.cancel()
            if run:
                run.waits -= 1


def _plain(value: Any) -> Any:
    return dict(value) if isinstance(value, Mapping) else value


def _typed(shape: Shape | None, value: Any, agent: str, skill: str) -> Any:
    if shape is None:
        return value
    return decoded(shape, value, "answer", f"{agent} ({skill})".lstrip(), changed="yes")


async def _merge_with(function: Callable[[dict[str, Any]], Any], result: Answers[Any]) -> None:
    """An exception of the function must not lose the answers, so it becomes the merge error."""
    hint = "read the answers one by one, or give a fallback"
    if not result.answers:
        message = "cannot merge the answers: no agent answered"
        result.merge_error = NotMergeable(message, hint, code="E542")
        return
    try:
        value = function(dict(result.answers))
        result._value = await value if inspect.isawaitable(value) else value
    except Exception as error:
        message = f"cannot merge the answers: {type(error).__name__}: {reason_of(error)}"
        result.merge_error = NotMergeable(message, hint, code="E542")
        result.merge_error.__cause__ = error
