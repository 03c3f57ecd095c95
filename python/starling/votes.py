"""Votes whose electors are asked: `mesh.decide(..)` for the asker, `@mesh.vote` for an elector."""

from __future__ import annotations

import asyncio
import math
import secrets
from collections.abc import Callable, Iterable, Mapping
from dataclasses import dataclass, field
from typing import Any, ClassVar, Generic, Literal, TypedDict, TypeVar, Unpack, overload

from .agreement import Agreement
from .client.generics import T
from .codec.decoding import decoded
from .durations import Duration
from .errors import Invalid, NoQuorum
from .named_errors import ConnectionLost, NodeUnreachable, NotReady
from .records import Decision, Vote
from .steps import step_ids
from .tracing import current_trace
from .transport.local_node import LAST_PAUSE
from .transport.wire import given, milliseconds, path_of
from .workers.consults import SLOTS, Consultation, Consulted, check_consulted
from .workers.inputs import vote_shape

_REASON_CHARACTERS = 4097  # more than the node keeps, so the node still sees that it is too long


@dataclass(slots=True)
class VoteRequest(Generic[T]):
    """What an elector is asked. `VoteRequest[Order]` decodes its `data` into that class."""

    question: str
    options: list[str]
    data: T  # what the asker passed
    previous: list[Vote] = field(default_factory=list)  # the votes of the round before
    round: int = 1
    rounds: int = 1
    decision: str = ""  # the id of the vote
    asker: str = ""
    within: float = math.inf  # seconds that were left when the request arrived
    behind: bool = False  # this node lacks state that the asker had seen

    _carries: ClassVar[str] = "vote"

    def __str__(self) -> str:
        return self.question


class HumanOptions(TypedDict, total=False):
    """The `human` argument of Mesh.decide."""

    default: str | None
    within: Duration
    to: str


class VoteOptions(TypedDict, total=False):
    """The keywords that Task.decide shares with Mesh.decide."""

    rule: str
    weight: Literal["equal", "confidence"]
    roles: Mapping[str, float] | None
    margin: float
    min_confidence: float
    sealed: bool
    rounds: int
    within: Duration
    human: bool | HumanOptions | None
    data: Any


Elector = TypeVar("Elector", bound=Callable[[VoteRequest[Any]], Any])


def _human_of(human: bool | HumanOptions | None) -> dict[str, Any] | None:
    if human is None or isinstance(human, bool):
        return {} if human else None
    if not isinstance(human, Mapping) or not human.keys() <= {"default", "within", "to"}:
        raise Invalid(
            f"invalid human={human!r}", "pass True, or a dict with any of default, within and to"
        )
    within = milliseconds("within", human["within"]) if "within" in human else None
    return given(default=human.get("default"), within_ms=within, to=human.get("to"))


def _listed(keyword: str, names: Iterable[str]) -> list[str]:
    if isinstance(names, str):
        raise Invalid(f"invalid {keyword}={names!r}", "pass a list of strings")
    # The order is part of a vote's identity, and that of a set differs between processes.
    return sorted(names) if isinstance(names, set | frozenset) else list(names)


def motion_fields(
    question: str, options: Iterable[str], electors: Iterable[str], **more: Unpack[VoteOptions]
) -> dict[str, Any]:
    for unknown in sorted(more.keys() - VoteOptions.__annotations__.keys()):
        raise TypeError(f"decide() got an unexpected keyword argument {unknown!r}")
    roles, trace = more.pop("roles", None), current_trace()
    within, human = more.pop("within", 300.0), more.pop("human", None)
    return given(**more) | given(
        question=question,
        options=_listed("options", options),
        electors=_listed("electors", electors),
        roles=dict(roles) if isinstance(roles, Mapping) else roles,
        within_ms=milliseconds("within", within),
        human=_human_of(human),
        trace=trace.id if trace else None,
    )


def _answer_of(returned: Any) -> Any:
    if isinstance(returned, Vote):
        vote = returned
        returned = given(option=vote.option, confidence=vote.confidence, reason=vote.reason)
    if isinstance(returned, dict) and isinstance(returned.get("reason"), str):
        return returned | {"reason": returned["reason"][:_REASON_CHARACTERS]}
    return returned


def check_elector(handler: Callable[..., Any], slots: int) -> None:
    """Raises Invalid or TypeError if the function cannot be an elector."""
    check_consulted(handler, slots)
    vote_shape(handler)


class Votes(Agreement, Consulted):
    """Asks electors, and registers them."""

    async def decide(
        self,
        question: str,
        options: Iterable[str],
        *,
        electors: Iterable[str],
        rule: str = "majority",
        weight: Literal["equal", "confidence"] = "equal",
        roles: Mapping[str, float] | None = None,
        margin: float = 0.0,
        min_confidence: float = 0.0,
        sealed: bool = False,
        rounds: int = 1,
        within: Duration = 300.0,
        human: bool | HumanOptions | None = None,
        data: Any = None,
        id: str | None = None,
    ) -> Decision:
        """Asks agents to vote, and waits for the outcome.

        The vote continues if this call is cancelled, or if the program or its node dies. The call
        itself waits across a restart of the node. Shares are parts of the total weight, in which a
        missing elector counts in full.

        Args:
            question: The question, for the electors and for people.
            options: The options to vote on.
            electors: The names of the agents to ask. Each has a `@mesh.vote` function.
            rule: "majority", "unanimous", or the least share as a fraction, such as "2/3".
            weight: With "confidence", each vote is weighted by its confidence.
            roles: The weights of electors, from 0 to 1000. The others have the weight 1.
            margin: The least share by which the winner leads, from 0 to 1.
            min_confidence: The least mean confidence of the winner's electors, from 0 to 1.
            sealed: Whether decision() hides the votes until the electors have finished.
            rounds: How often electors that disagree are asked. They see the round before.
            within: How many seconds the electors have in each round.
            human: Ask a person in the inbox if no option wins: True, or a dict with any of
                `default`, `within` (seconds, 24 hours by default) and `to`.
            data: Details for the electors and the person.
            id: The name of the vote, and an idempotency key: repeating the call returns the same
                vote without asking the electors again.

        Returns:
            The closed decision. Its `outcome` is None if it is undecided.

        Raises:
            Invalid: An argument is out of range, or an elector is listed twice.
            NoSuchOption: The human's default is not one of the options.
            IdDiffers: The id belongs to a vote with other arguments.
            NoQuorum: Too few voters are reachable to open the vote.
        """
        if id == "":
            raise Invalid("the id of the vote is empty", "pass None to have an id generated")
        fields = motion_fields(
            question,
            options,
            electors,
            rule=rule,
            weight=weight,
            roles=roles,
            margin=margin,
            min_confidence=min_confidence,
            sealed=sealed,
            rounds=rounds,
            within=within,
            human=human,
            data=data,
        )
        id = id or step_ids.provisional() or secrets.token_hex(8)
        fields |= given(id=id, agent=self.agent, timeout_ms=self._timeout_ms)
        may_be_open = False
        while True:
            try:
                return Decision.of(
                    await self._node.call("POST", "/v1/votes", fields, waits=math.inf)
                )
            except (ConnectionLost, NodeUnreachable, NotReady, NoQuorum) as error:
                may_be_open = may_be_open or isinstance(error, ConnectionLost)
                if self._node.is_closed or not may_be_open:
                    raise
            await asyncio.sleep(LAST_PAUSE)

    @overload
    async def vote(self, name: str, option: str, *, reason: str | None = None) -> Decision: ...

    @overload
    def vote(self, name: Elector, *, slots: int = SLOTS) -> Elector: ...

    @overload
    def vote(self, *, slots: int = SLOTS) -> Callable[[Elector], Elector]: ...

    def vote(
        self,
        name: Any = None,
        option: str | None = None,
        *,
        reason: str | None = None,
        slots: int | None = None,
    ) -> Any:
        """Makes this agent an elector (`@mesh.vote`), or votes on a proposed decision.

        As a decorator, it registers the function that decide() asks, in place of an earlier one.
        The function receives a VoteRequest. It returns an option, a Vote, or a dict with `option`,
        `confidence` and `reason`. If it raises Retry, or meets an outage of its model, it is asked
        again until the round ends. If it raises or returns anything else, the elector is missing,
        and the decision says why. A function that is not a coroutine runs in a thread.

        `await mesh.vote(name, option)` casts a vote on a decision from propose(): this agent's if
        it is an elector, and otherwise this node's.

        Args:
            name: The function, or the name of the decision.
            option: One of the decision's options.
            reason: Why the elector chooses this option.
            slots: How many requests the function handles at a time. The default is 16.

        Returns:
            The function, or the decision with this vote.

        Raises:
            Invalid: The client has no agent name, or `slots` is out of range.
            NotApplied: The elector has already voted, or the decision is closed.
            NoQuorum: Too few voters are reachable.
        """
        if option is None and reason is None and (name is None or callable(name)):

            def register(handler: Elector) -> Elector:
                self._elect(handler, SLOTS if slots is None else slots)
                return handler

            return register if name is None else register(name)
        if option is None or slots is not None or callable(name):
            raise TypeError("vote() takes a function, or the name of a decision and an option")
        return self._cast(name, option, reason)

    async def _cast(self, name: str, option: str, reason: str | None) -> Decision:
        fields = {"option": option, "agent": self.agent, "reason": reason or ""}
        return Decision.of(
            await self._agree(path_of("decisions", name, "votes"), fields, safe=False)
        )

    def _elect(self, handler: Callable[..., Any], slots: int) -> None:
        check_consulted(handler, slots)
        shape = vote_shape(handler)

        def request_of(asked: Consultation) -> VoteRequest[Any]:
            said = asked.data
            earlier = {"round": said["round"] - 1}
            return VoteRequest(
                question=said["question"],
                options=said["options"],
                data=said["data"] if shape is None else decoded(shape, said["data"], "data"),
                previous=[Vote.of(each | earlier) for each in said["previous"]],
                round=said["round"],
                rounds=said["rounds"],
                decision=said["decision"],
                asker=said["asker"],
                within=asked.within,
                behind=asked.behind,
            )

        self._consult("vote", handler, argument=request_of, answer=_answer_of, slots=slots)
