"""The server of a feature: it runs the function for each computation that its node assigns.

    `compute` event ──function──> value | any other end: a failure with its reason
          └── `cancel`: the function is stopped; the report, once it has ended, frees the slot

A subject that comes again while its function still runs, because the node restarted, is not
computed twice: the value is reported for the new computation.
"""

from __future__ import annotations

from collections.abc import Callable
from contextlib import aclosing
from contextvars import ContextVar
from dataclasses import dataclass
from typing import Any

from ..errors import Error, error_of
from ..feature_errors import FeatureMissing, FeatureOutdated
from ..records import Document
from ..tracing import follow
from ..transport.local_node import log
from ..transport.session import Session
from ..transport.wire import path_of, query_of
from .runs import CLOSED, Outcome, Run, reason_of
from .serving import PASSING, Serving


@dataclass(slots=True, eq=False)
class Computation:
    id: str
    subject: str
    stopped: str = ""


current_computation: ContextVar[Computation | None] = ContextVar("starling_feature", default=None)


class FeatureServer(Serving):
    def __init__(
        self, session: Session, name: str, handler: Callable[..., Any], terms: Document
    ) -> None:
        super().__init__(session, f"feature {name}", handler, terms["slots"])
        self._feature = name
        self._session = session._session
        self._path = path_of("features", name, "serve") + query_of(
            {**terms, "agent": session.agent, "session": self._session}
        )
        self._terms = self._path

    async def _read(self) -> None:
        try:
            await self._read_events()
        except (FeatureOutdated, FeatureMissing) as ended:
            if not self.was_accepted:
                raise
            # This is normal during a rolling upgrade, so the client's other handlers go on.
            log.warning("%s is no longer served here: %s", self.name, ended.message)
            for run in self._runs:
                self._stop(run, "lost")

    async def _read_events(self) -> None:
        async with aclosing(self._node.events(self._path)) as events:
            async for name, document in events:
                if name == "compute":
                    self._take(document)
                elif name == "cancel":
                    for run in self._runs:
                        if run.item.id == document["id"]:
                            self._stop(run, "cancelled")
                elif name == "ready":
                    self._on_opened()
                elif name == "error":
                    raise error_of(400, document)

    async def _announce_stop(self) -> None:
        path = path_of("features", self._feature, "drain")
        await self._node.call("POST", path, {"session": self._session}, safe=True)

    def _take(self, document: Document) -> None:
        for run in self._unknown & self._runs:
            if run.item.subject == document["subject"] and run.has_slot and not run.stopped:
                run.item.id = document["id"]
                self._unknown.discard(run)
                return
        if not self._is_closing:  # else the end of the stream releases it
            run = Run(repr(document["subject"]), Computation(document["id"], document["subject"]))
            self._begin(run, self._do(run, document))

    async def _do(self, run: Run, document: Document) -> None:
        follow(document)
        current_computation.set(run.item)
        try:
            outcome = await self._execute(run, (run.item.subject,))
            if outcome.end != "stopped" or outcome.reason != CLOSED:
                await self._report(run.item, outcome)
        except Error as error:
            log.error("%s: the computation of %s was not reported: %s", self.name, run.id, error)
        finally:
            self._runs.discard(run)

    async def _report(self, computation: Computation, outcome: Outcome) -> None:
        """A value that cannot be sent becomes a failure."""
        reason = outcome.reason
        if outcome.end == "done":
            try:
                path = path_of("computations", computation.id, "finish")
                await self._post(path, {"value": outcome.value})
                return
            except PASSING:
                raise
            except Exception as error:
                why = error.message if isinstance(error, Error) else reason_of(error)
                reason = reason_of(f"the value cannot be stored: {why}")
                log.error("%s of %r: %s", self.name, computation.subject, reason)
        await self._post(path_of("computations", computation.id, "fail"), {"reason": reason})
