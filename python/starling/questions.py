"""The human inbox: `await mesh.ask_human("refund o-17?", ["yes", "no"], default="no")`."""

from __future__ import annotations

import asyncio
import secrets
from collections.abc import Iterable, Mapping
from contextlib import aclosing, suppress
from dataclasses import dataclass, field
from datetime import datetime
from typing import Any, Generic, Literal

from .client.generics import UNTYPED, T, TypeOf
from .codec.decoding import decoded, shape_of
from .codec.shapes import Shape
from .codec.values import snapshot
from .durations import Duration
from .errors import Error, Invalid, error_of
from .fences import refuse_fence
from .records import Document, Record, Vote, shown, time_of
from .steps import step_ids
from .transport.session import Session
from .transport.wire import given, milliseconds, path_of
from .workers.runs import current_run

DAY = 86400.0

CALLER = "starling/caller"
"""As the `to` of a task's question, it addresses the A2A caller that has sent the task."""

_STOPPED_WAITING = "the asker stopped waiting"


@dataclass(slots=True, repr=False)
class HumanQuestion(Generic[T]):
    """A question in the human inbox, and its answer once it has ended.

    `answer` is the person's answer, or the default if the question expired. Check `state` to tell
    them apart. `evidence` has the lists `votes`, `keys` and `values`, and `details`.
    """

    id: str
    question: str
    options: list[str]
    state: Literal["open", "answered", "expired", "withdrawn"]
    answer: T | None  # None: it is open or withdrawn, or it expired without a default
    by: str  # who answered or withdrew it
    reason: str
    default: Any
    to: str  # the only person who may answer; "": any person
    agent: str  # who asked
    until: datetime | None
    evidence: Document
    draft: Document | None  # an answer that was given without a quorum
    behind: bool  # this node is missing writes that the asker had seen
    document: Document = field(default_factory=dict, compare=False)
    task: str = ""  # the id of the task that asked; "": none did

    @classmethod
    def of(cls, document: Document) -> HumanQuestion[Any]:
        return cls(
            id=document["id"],
            question=document["question"],
            options=document["options"],
            state=document["state"],
            answer=document["answer"],
            by=document["by"] or "",
            reason=document["reason"],
            default=document["default"],
            to=document["to"] or "",
            agent=document["agent"] or "",
            until=time_of(document["until"]),
            evidence=document["evidence"],
            draft=document["draft"],
            behind=document["behind"],
            document=document,
            task=document.get("task") or "",
        )

    def __repr__(self) -> str:
        by = f" by {self.by}" if self.by else ""
        answer = "" if self.answer is None else f": {shown(self.answer)}"
        return f"<question {self.id} {shown(self.question)}, {self.state}{by}{answer}>"


def _cited(key: str | Record[Any] | Document) -> Document:
    if isinstance(key, dict) and "key" in key:  # a Record, as a step has recorded it
        key = Record.of(key)
    if not isinstance(key, Record):
        return {"key": key}
    return given(key=key.key, version=None if key.version is None else str(key.version))


def _cited_vote(vote: Vote | Mapping[str, Any]) -> Document:
    if not isinstance(vote, Vote):
        if "elector" not in vote:
            return dict(vote)
        vote = Vote.of(dict(vote))  # as a step has recorded it
    return given(
        agent=vote.elector, option=vote.option, reason=vote.reason, confidence=vote.confidence
    )


def question_fields(
    question: str,
    options: Iterable[str],
    default: Any,
    shape: Shape | None,
    keys: Iterable[str | Record[Any]],
    votes: Iterable[Vote | Mapping[str, Any]],
) -> Document:
    """Raises ValueMismatch if the default does not fit the shape of the answer."""
    if shape is not None and default is not None:
        decoded(shape, snapshot("default", default), "default")
    return given(
        question=question,
        options=options if isinstance(options, str) else list(options),
        default=default,
        keys=[_cited(key) for key in ([keys] if isinstance(keys, str | Record) else keys)],
        votes=[_cited_vote(vote) for vote in votes],
    )


class Questions(Session):
    """Questions that agents put to people."""

    async def ask_human(
        self,
        question: str,
        options: Iterable[str] = (),
        *,
        default: Any = None,
        within: Duration = DAY,
        to: str | None = None,
        id: str | None = None,
        keys: Iterable[str | Record[Any]] = (),
        votes: Iterable[Vote | Mapping[str, Any]] = (),
        details: Any = None,
        wait: bool = True,
        returns: TypeOf[T] | None = UNTYPED,
    ) -> HumanQuestion[T]:
        """Puts a question into the human inbox, and waits until it has ended.

        The wait survives restarts of the node. Cancelling it withdraws the question, unless it has
        an `id`.

        Args:
            question: The text that the person reads.
            options: The possible answers. Without them, any value except None is an answer.
            default: The answer that applies if no person answers in time.
            within: How many seconds people have to answer; at most 366 days.
            to: The only person who may answer.
            id: An idempotency key. Asking again, as after a restart, returns the same question.
            keys: Evidence: keys or records. The person sees their versions and small values.
            votes: Evidence: a decision's `ballots`, or dicts with `agent`, `option`, `reason` and
                `confidence`.
            details: Evidence: any other value.
            wait: With False, the call returns once the question is stored.
            returns: A type into which the answer is decoded.

        Returns:
            The question. Its `state` is "answered", "expired" or "withdrawn" after a wait.

        Raises:
            QuestionMalformed: The text, an option or the evidence is invalid or too large.
            NoSuchOption: The default is not one of the options.
            IdDiffers: The id belongs to another question.
            ValueMismatch: The default or the answer does not fit `returns`.
            NoQuorum: Too few voters are reachable.
        """
        shape = None if returns is None else shape_of(returns)
        if id == "":
            raise Invalid("the question id is empty", "pass None to have an id generated")
        fields = question_fields(question, options, default, shape, keys, votes)
        fields |= given(within_ms=milliseconds("within", within), to=to, details=details)
        while True:
            asked = HumanQuestion.of(await self._put_question(fields, id, wait))
            # A repeated step may find the question that its earlier execution has withdrawn.
            is_dropped = (asked.state, asked.reason) == ("withdrawn", _STOPPED_WAITING)
            if id or not is_dropped or not step_ids.is_inside():
                break
        if shape is not None and asked.answer is not None:
            asked.answer = decoded(shape, asked.answer, "answer", f"question {asked.id}", "yes")
        return asked

    async def _put_question(self, fields: Document, id: str | None, wait: bool) -> Any:
        refuse_fence("ask_human()", None if id else fields)
        provisional = step_ids.provisional()
        name = id or provisional or secrets.token_hex(6)
        fields = {**fields, "id": name, "agent": self.agent}
        try:
            document = await self._node.call("POST", "/v1/questions", fields, safe=True)
            name = document["id"]
            is_open = document["state"] == "open"
            return await self._question_end(name) if wait and is_open else document
        except asyncio.CancelledError:
            run = current_run.get()
            resumes = provisional and run and run.stopped not in ("", "cancelled")
            if not id and not resumes:  # nobody could collect the answer
                with suppress(Error):
                    if name == provisional:
                        name = (await self._node.call("POST", "/v1/questions", fields))["id"]
                    await self.withdraw_question(name, reason=_STOPPED_WAITING)
            raise

    async def question(self, id: str, *, wait: bool = False) -> HumanQuestion[Any]:
        """Returns a question from the human inbox.

        Args:
            id: The id of the question.
            wait: Wait until it has ended.

        Raises:
            QuestionMissing: There is no such question.
        """
        if wait:
            return HumanQuestion.of(await self._question_end(id))
        return HumanQuestion.of(await self._node.call("GET", path_of("questions", id)))

    async def questions(
        self, prefix: str = "", *, all: bool = False, to: str = ""
    ) -> list[HumanQuestion[Any]]:
        """Returns the open questions of the human inbox, oldest first.

        Args:
            prefix: The beginning of their ids.
            all: Also the questions that have ended.
            to: Only the questions that this person may answer.
        """
        found: list[HumanQuestion[Any]] = []
        async for page in self._pages("/v1/questions", prefix=prefix, all=all, to=to):
            found += map(HumanQuestion.of, page["items"])
        return found

    async def answer_question(
        self, id: str, answer: Any, *, reason: str | None = None, agent: str | None = None
    ) -> HumanQuestion[Any]:
        """Answers a question. Only the first answer is accepted; repeating it is idempotent.

        Args:
            id: The id of the question.
            answer: One of its options, or any value except None if it has none.
            reason: Why this is the answer.
            agent: The person to record instead of the caller, as for a chat bot.

        Returns:
            The answered question.

        Raises:
            QuestionClosed: It has already ended; see `.state`, `.by` and `.answer`.
            NoSuchOption: The answer is not one of the options.
            NotAddressee: The question is for another person.
            AnswerUndecided: No quorum is reachable. The answer is saved as a draft.
            QuestionMissing: There is no such question.
        """
        fields = {"answer": answer, **given(agent=agent or self.agent, reason=reason)}
        path = path_of("questions", id, "answer")
        return HumanQuestion.of(await self._node.call("POST", path, fields, safe=True))

    async def withdraw_question(self, id: str, *, reason: str | None = None) -> HumanQuestion[Any]:
        """Ends an open question without an answer.

        Args:
            id: The id of the question.
            reason: Why it no longer needs an answer.

        Returns:
            The question as it ended. An earlier answer or expiry remains in effect.

        Raises:
            QuestionMissing: There is no such question.
            NoQuorum: Too few voters are reachable.
        """
        fields = given(agent=self.agent, reason=reason)
        path = path_of("questions", id, "withdraw")
        return HumanQuestion.of(await self._node.call("POST", path, fields, safe=True))

    async def _question_end(self, id: str) -> Document:
        async with aclosing(self._node.events(path_of("questions", id, "end"))) as events:
            while True:
                name, document = await anext(events)
                if name == "ended":
                    return dict(document)
                if name == "error" and document.get("name") not in _PASSING:
                    raise error_of(400, document)


# After these, the stream is opened again.
_PASSING = (
    "node_closed",
    "not_ready",
    "overloaded",
    "calls_waiting",
    "too_many_connections",
    "disk_stalled",
)
