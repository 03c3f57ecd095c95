"""Handlers that the mesh asks by the agent's name: electors, writers in a conflict, arbiters.

    `asked` event ──handler──> answer | Retry or an outage: it is asked again | a failure
          └── withdrawn, or its time is over: the handler is stopped, and nothing is sent

A request that comes again while its handler runs, because the node restarted, does not run twice.
"""

from __future__ import annotations

from collections.abc import Callable
from contextlib import aclosing, suppress
from dataclasses import dataclass
from typing import Any, NamedTuple

from ..adapters.outages import is_outage, retry_after
from ..errors import Error, Invalid, Retry, error_of
from ..named_errors import ConsultationAnswered, ConsultationOver
from ..records import Document
from ..tracing import follow
from ..transport.local_node import log
from ..transport.session import Session
from ..transport.wire import path_of, query_of
from .handlers import SLOTS_MAX, check_handler, name_of, parameters_of
from .runs import Outcome, Run, outcome_of, reason_of
from .serving import PASSING, Serving
from .supervisor import Registration, Supervisor

SLOTS = 16


@dataclass(slots=True, eq=False)
class Consultation:
    """A request to this agent."""

    id: str
    data: Any
    within: float  # seconds that were left for the answer when it arrived
    trace: str
    behind: bool  # this node lacks state that the requester had seen
    stopped: str = ""  # why the handler must stop: withdrawn, timed_out or closed


class _Conversions(NamedTuple):
    argument: Callable[[Consultation], Any]
    answer: Callable[[Any], Any]


class _Consultant(Serving):
    def __init__(
        self,
        session: Session,
        topic: str,
        handler: Callable[..., Any],
        conversions: _Conversions,
        slots: int,
    ) -> None:
        super().__init__(session, f"{topic} handler of {session.agent}", handler, slots)
        self._names = {"session": session._session, "topic": topic}
        self._path = "/v1/consultations" + query_of(
            {"agent": session.agent, "slots": slots, **self._names}
        )
        self._terms = self._path
        self._conversions = conversions
        self._open: dict[str, Run] = {}  # by the id of the request

    def adopt(self, other: Serving) -> bool:
        if not isinstance(other, _Consultant) or not super().adopt(other):
            return False
        self._conversions = other._conversions
        return True

    async def _call(
        self, run: Run, handler: Callable[..., Any], is_coroutine: bool, arguments: Any
    ) -> Any:
        """No adapter is needed to recognize an outage, as such a handler may run twice anyway."""
        try:
            return await super()._call(run, handler, is_coroutine, arguments)
        except Exception as error:
            if not is_outage(error):
                raise
            log.warning("%s: %s meets an outage: %s", self.name, run.id, reason_of(error))
            raise Retry(f"{type(error).__name__}: {error}", after=retry_after(error)) from error

    async def _read(self) -> None:
        async with aclosing(self._node.events(self._path)) as events:
            async for name, document in events:
                if name == "asked":
                    self._take(document)
                elif name == "withdrawn" and document["id"] in self._open:
                    self._abandon(self._open[document["id"]], "withdrawn")
                elif name == "ready":
                    self._on_opened()
                elif name == "error":
                    raise error_of(400, document)

    async def _announce_stop(self) -> None:
        await self._node.call("POST", "/v1/session/drain-consultations", self._names, safe=True)

    def _take(self, document: Document) -> None:
        known = self._open.get(document["id"])
        if known is not None and not known.stopped:
            self._unknown.discard(known)
        elif not self._is_closing:  # else the end of the stream releases it
            within = document["within_ms"] / 1000
            request = Consultation(
                document["id"], document["data"], within, document["trace"], document["behind"]
            )
            run = self._open[request.id] = Run(f"request {request.id}", request)
            self._begin(run, self._do(run, request, document))

    def _abandon(self, run: Run, why: str) -> None:
        """The node has freed the slot already, so the client counts it until the code has ended."""
        self._stop(run, why)
        self._unknown.add(run)

    async def _do(self, run: Run, request: Consultation, document: Document) -> None:
        follow(document)
        # A node that has restarted does not withdraw the requests that it has forgotten.
        timer = self._loop.call_later(request.within, self._abandon, run, "timed_out")
        try:
            try:
                outcome = await self._outcome(run, request)
            finally:
                timer.cancel()
                self._unknown.discard(run)
                if self._open.get(request.id) is run:
                    del self._open[request.id]
            with suppress(ConsultationAnswered, ConsultationOver):
                await self._report(request, outcome)
        except Error as error:
            log.error("%s: %s was not answered: %s", self.name, run.id, error)
        finally:
            self._runs.discard(run)

    async def _outcome(self, run: Run, request: Consultation) -> Outcome:
        argument, answer = self._conversions
        try:
            outcome = await self._execute(run, (argument(request),))
            return Outcome("done", answer(outcome.value)) if outcome.end == "done" else outcome
        except Exception as error:
            log.error("%s: the handler failed on %s: %s", self.name, run.id, error)
            return outcome_of(error)

    async def _report(self, request: Consultation, outcome: Outcome) -> None:
        """An answer that cannot be sent becomes a failure."""
        if outcome.end == "done":
            try:
                await self._post(path_of("consultations", request.id), {"value": outcome.value})
                return
            except (*PASSING, ConsultationAnswered, ConsultationOver):
                raise
            except Exception as error:
                log.error("%s: the answer to %s cannot be sent: %s", self.name, request.id, error)
                outcome = outcome_of(error)
        if outcome.end != "stopped":
            path = path_of("consultations", request.id, "fail")
            retry = {"retry_after_ms": outcome.after_ms} if outcome.end == "retry" else {}
            await self._post(path, {"reason": outcome.reason, **retry})


def check_consulted(handler: Callable[..., Any], slots: int = SLOTS) -> None:
    """Raises Invalid or TypeError unless the handler can be called with one argument."""
    check_handler(handler)
    if not isinstance(slots, int) or not 1 <= slots <= SLOTS_MAX:
        raise Invalid(f"invalid slots={slots!r}", f"slots must be 1 to {SLOTS_MAX}")
    needed = [each.name for each in parameters_of(handler) or () if each.default is each.empty]
    if len(needed) > 1:
        raise TypeError(
            f"{name_of(handler)}({', '.join(needed)}) takes too many values: it gets one argument"
        )


class Consulted(Supervisor):
    """Registers the handlers that are asked by the agent's name."""

    def _consult(
        self,
        topic: str,
        handler: Callable[..., Any],
        *,
        argument: Callable[[Consultation], Any],
        answer: Callable[[Any], Any],
        slots: int = SLOTS,
    ) -> None:
        """Makes `handler` this connection's handler of a topic, in place of an earlier one.

        `argument` makes its argument from a request, and `answer` makes JSON from what it returns.
        """
        if not self.agent:
            raise Invalid("the client has no agent name", 'connect with a name: connect("ann")')
        check_consulted(handler, slots)

        def make() -> _Consultant:
            return _Consultant(self, topic, handler, _Conversions(argument, answer), slots)

        self._begin(Registration(("consulted", topic), handler, make), replace=True)
