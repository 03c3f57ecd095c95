"""A function as the handler of an agent's messages: `@mesh.on_mail`.

This module only reports how each run ended. The node counts attempts, backs off and gives up.
"""

from __future__ import annotations

import secrets
from collections.abc import Callable, Generator
from contextlib import aclosing
from typing import Any, Unpack, overload

from ..client.signatures import MailHandler, MailOptions
from ..codec.values import snapshot
from ..durations import Duration, in_seconds
from ..errors import Error, Invalid, error_of
from ..mail import Message
from ..records import Document
from ..tracing import follow
from ..transport.local_node import log
from ..transport.session import Session
from ..transport.wire import query_of
from .handlers import Handler, check_handler, name_of
from .inputs import decoding, message_shape
from .runs import CLOSED, Outcome, Run, reason_of
from .serving import PASSING, Serving
from .supervisor import Registration, Supervisor


def _report_of(outcome: Outcome) -> Document:
    if outcome.end == "retry":
        return {"again_ms": outcome.after_ms}
    if outcome.end in ("reject", "failed"):
        return {"end": outcome.end, "reason": outcome.reason}
    return {} if outcome.value is None else {"reply": outcome.value}


def _options_of(attempts: int | None, backoff: Duration | None) -> Document:
    backoff = in_seconds(backoff)
    if attempts is not None and not (isinstance(attempts, int) and 0 <= attempts < 2**32):
        raise Invalid(
            f"mesh.on_mail(): invalid attempts={attempts!r}", "use a whole number; 0 sets no limit"
        )
    if backoff is not None and not (isinstance(backoff, int | float) and 0 <= backoff <= 1e9):
        raise Invalid(
            f"mesh.on_mail(): invalid backoff={backoff!r}", "use a number of seconds, 0 or more"
        )
    backoff_ms = None if backoff is None else str(round(backoff * 1000))  # query_of drops a 0
    return {"max_attempts": attempts, "backoff_ms": backoff_ms}


class _Noted:
    """The result of done() and reply(), which coroutines await and functions ignore."""

    def __await__(self) -> Generator[None, None, None]:
        yield from ()


class _HandledMessage(Message):
    """The end of the handler commits its acknowledgement, also that of done() and reply()."""

    stopped = ""

    def __init__(self, document: Document) -> None:
        super().__init__(None, document)  # type: ignore[arg-type]
        self._said: Document | None = None  # by done() or reply()
        self._is_handled = False

    def done(self) -> _Noted:  # type: ignore[override]
        return self._note({}) if self._said is None else _Noted()

    def reply(self, data: Any) -> _Noted:  # type: ignore[override]
        if self._said is not None:
            raise Invalid(f"message {self.id} is already acknowledged", "use mesh.send() instead")
        return self._note({"reply": snapshot("reply", data)})

    def _note(self, said: Document) -> _Noted:
        if self._is_handled:
            raise Invalid(f"the handler of message {self.id} has ended", "use mesh.send() instead")
        self._said = said
        return _Noted()


class _Reader(Serving):
    def __init__(self, session: Session, handler: Callable[..., Any], options: Document) -> None:
        super().__init__(session, f"mail of {session.agent}", handler, slots=1)
        self._path = "/v1/inbox" + query_of({"agent": session.agent, **options})
        self._terms = self._path
        self._reader_name = secrets.token_hex(16) if options["max_attempts"] else ""

    async def _read(self) -> None:
        reader = f"&reader={self._reader_name}" if self._reader_name else ""
        async with aclosing(self._node.events(self._path + reader)) as stream:
            async for name, document in stream:
                if name == "mail" and not self._is_draining:  # else the stream's end releases it
                    self._take(_HandledMessage(document))
                elif name == "member":
                    self._on_opened()
                elif name == "error":
                    raise error_of(400, document)

    async def _announce_stop(self) -> None:
        if self._reader_name:
            report = {"work": self._reader_name, "end": "released"}
            await self._node.call("POST", "/v1/inbox/done", report, safe=True)

    def _take(self, message: _HandledMessage) -> None:
        name = message.sender, message.id
        for run in self._unknown:  # the node has restarted, and may deliver one of these again
            if run.has_slot and (run.item.sender, run.item.id) == name:
                run.item._work = message._work
                return
        run = Run(f"message {message.id}", message, (self,))
        self._begin(run, self._do(run, message))

    async def _do(self, run: Run, message: _HandledMessage) -> None:
        follow(message.document)
        try:
            outcome = await self._execute(run, (message,))
            message._is_handled = True
            if run.stopped == CLOSED:
                return
            if outcome.end == "reject":
                log.warning("%s: %s was rejected: %s", self.name, run.id, outcome.reason)
            said = _report_of(outcome) if message._said is None else message._said
            await self._report(message, said)
        except Error as error:
            log.error("%s: %s was not acknowledged: %s", self.name, run.id, error)
        finally:
            self._runs.discard(run)

    async def _report(self, message: _HandledMessage, said: Document) -> None:
        try:
            await self._post("/v1/inbox/done", {"work": message._work, **said})
        except PASSING:
            raise
        except Exception as error:
            if "reply" not in said:
                raise
            log.error("%s: the reply to message %s was not sent: %s", self.name, message.id, error)
            await self._report(message, {"end": "failed", "reason": reason_of(error)})


class MailHandlers(Supervisor):
    """Registers the handler of an agent's messages."""

    @overload
    def on_mail(self, handler: MailHandler, **options: Unpack[MailOptions]) -> MailHandler: ...

    @overload
    def on_mail(
        self, handler: None = None, **options: Unpack[MailOptions]
    ) -> Callable[[MailHandler], MailHandler]: ...

    def on_mail(
        self,
        handler: Any = None,
        *,
        attempts: int | None = None,
        backoff: Duration | None = None,
        validate: bool = False,
        replace: bool = False,
    ) -> Any:
        """Registers the handler of this agent's messages: `@mesh.on_mail`.

        It receives one Message at a time; with the annotation `Message[Order]`, its data is
        decoded. Returning acknowledges the message, and a return value other than None is the
        reply. Reject("why") makes it undeliverable, as does data that does not fit the annotation.
        Retry(after=20) has it redelivered then, and any other exception is a failed attempt. If the
        handler has called `reply()` or `done()`, that is committed when it ends, whatever it
        returns or raises. A function that is not a coroutine runs in a thread.

        Args:
            handler: The function, if the decorator is used without options.
            attempts: The message is undeliverable after this many failures or crashes. The default
                0 is no limit.
            backoff: The seconds before the first redelivery, 5 by default. They double up to a
                minute.
            validate: Also check annotations such as `int`, `dict` and TypedDicts. Dataclasses,
                pydantic models, enums, times, UUID and Decimal are always decoded and checked.
            replace: Replace this connection's earlier handlers of messages.

        Returns:
            The function, or a decorator that returns it unchanged.

        Raises:
            Invalid: The client has no agent name, an option or annotation cannot be used, or
                another handler of this connection takes a different type of message.
        """
        options = _options_of(attempts, backoff)
        if not self.agent:
            raise Invalid("the client has no agent name", 'connect with a name: connect("ann")')

        def register(function: Handler) -> Handler:
            check_handler(function)
            typed = decoding(function, "message", validate)
            shape = None if typed is function else message_shape(function, validate)
            new = Registration(("mail",), function, lambda: _Reader(self, typed, options), shape)
            if not replace:
                self._check_same_type(new)
            self._begin(new, replace)
            return function

        return register if handler is None else register(handler)

    def _check_same_type(self, new: Registration) -> None:
        """The node does not route by type, so a handler would reject the other's messages."""
        serving = [known for each, known in self._handlers.items() if not each.failure]
        for known in (*serving, *self._inherited):
            if known.role == new.role and known.accepts is not new.accepts:
                raise Invalid(
                    f"{name_of(new.function)} and {name_of(known.function)} take different types "
                    f"of message, but either may receive any message for {self.agent}",
                    "use one handler with a union such as Message[A | B], or pass replace=True",
                )
