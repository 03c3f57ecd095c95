"""Messages between agents: `await mesh.send("bob", "look")`, `async for m in mesh.mail()`.

A message waits for its recipient. If it is not acknowledged, it is redelivered before any later
message from the same sender.
"""

from __future__ import annotations

import asyncio
import secrets
import time
import weakref
from collections.abc import AsyncGenerator
from contextlib import ExitStack
from typing import Any, ClassVar, Generic
from urllib.parse import unquote

from .client.generics import T
from .durations import Duration, in_seconds
from .errors import Error, Invalid, error_of
from .fences import refuse_fence
from .named_errors import ConnectionLost, MessageMissing, NodeUnreachable, NotReady
from .records import Document
from .steps import step_ids
from .tracing import following
from .transport.local_node import LAST_PAUSE, log
from .transport.session import Session
from .transport.wire import duration_field, given, milliseconds, path_of, query_of, timeout_field

MAJORITY_AWAITED = 3600.0  # seconds
KEEP = 30 * 86400.0  # seconds
STATES = ("kept", "delivered", "read", "answered", "undeliverable")


class Note:
    """A sent message and its delivery state. `failure` says why it is undeliverable."""

    def __init__(self, id: str, to: str, state: str, keep: float = KEEP) -> None:
        self.id = id
        self.to = to
        self._failure = ""
        self._state = state
        self._expires = time.time() + keep

    @property
    def state(self) -> str:
        """One of "kept", "delivered", "read", "answered" and "undeliverable"."""
        is_unread = self._state in ("kept", "delivered")
        return "undeliverable" if is_unread and time.time() > self._expires else self._state

    @property
    def failure(self) -> str:
        """Why the message is undeliverable, or ""."""
        has_expired = self.state != self._state  # the node's receipt may follow with more detail
        return self._failure or ("it expired" if has_expired else "")

    def __repr__(self) -> str:
        return f"<note {self.id} to {self.to}: {self.state}>"

    def _starling_plain(self) -> Document:
        return {"id": self.id, "to": self.to, "state": self.state, "failure": self.failure}

    @classmethod
    def _starling_decode(cls, value: Document) -> Note:
        note = cls(value["id"], value["to"], value["state"])
        note._failure = value["failure"]
        return note

    def _reached(self, state: str) -> None:
        if state in STATES and STATES.index(state) > STATES.index(self._state):
            self._state = state


class Message(Generic[T]):
    """A received message. Acknowledge it with reply() or done(), or by requesting the next one."""

    _carries: ClassVar[str] = "message"

    def __init__(self, inbox: _Inbox, document: Document) -> None:
        self._inbox = inbox
        self._work: str = document["work"]
        self.document = document
        self.id: str = document["id"]
        self.sender: str = document["sender"] or ""
        self.data: T = document["data"]
        self.text: str = document["text"]
        self.reply_to: str = document["reply_to"] or ""
        self.attempt: int = document["attempt"]
        self.is_confirmed = False

    def __repr__(self) -> str:
        return f"<message {self.id} of {self.sender}: {self.text!r}>"

    async def done(self) -> None:
        """Acknowledges the message. It is not redelivered after this returns."""
        if not self.is_confirmed:
            await self._inbox.confirm(self, {})

    async def reply(self, data: Any) -> None:
        """Atomically replies to the sender and acknowledges this message.

        Args:
            data: A string or any other value.

        Raises:
            Invalid: The message is already acknowledged.
        """
        if self.is_confirmed:
            raise Invalid(f"message {self.id} is already acknowledged", "use mesh.send() instead")
        await self._inbox.confirm(self, {"reply": data})


class _Inbox:
    """The stream of messages, one at a time."""

    def __init__(self, session: Session) -> None:
        self._node = session._node
        self._events = self._node.events("/v1/inbox" + query_of({"agent": session.agent}))

    async def next(self) -> Message:
        while True:
            name, document = await anext(self._events)
            if name == "error":
                raise error_of(400, document)
            if name == "mail":
                return Message(self, document)

    async def confirm(self, message: Message, said: Document) -> None:
        """Waits until a quorum has the acknowledgement, also across restarts of the node."""
        answer = await self._ask("POST", "/v1/inbox/done", {"work": message._work, **said})
        if not answer["counts"] and "reply" in said:
            raise MessageMissing(
                f"the reply was not sent: the node no longer has message {message.id}",
                f"send it with mesh.send({message.sender!r}, data, reply_to={message.id!r})",
            )
        message.is_confirmed = True

    async def _ask(self, method: str, path: str, fields: Document | None = None) -> Any:
        """Until the node answers, however long it is away."""
        is_unsure = False
        while True:
            try:
                return await self._node.call(
                    method, path, fields, safe=True, waits=MAJORITY_AWAITED
                )
            except Error as error:
                if is_unsure:
                    error.may_have_changed()
                is_away = isinstance(error, NodeUnreachable | ConnectionLost | NotReady)
                if self._node.is_closed or not is_away:
                    raise
                is_unsure = error.changed != "no"
                await asyncio.sleep(LAST_PAUSE)

    async def close(self) -> None:
        await self._events.aclose()


class _Receipts:
    """Updates all notes that the client still holds, from one stream."""

    def __init__(self, session: Session) -> None:
        self._node = session._node
        self._query = {"sender": session.agent, "after": ""}
        # By recipient and id.
        self.notes = weakref.WeakValueDictionary[tuple[str, str], Note]()
        # For each note whose id the node has yet to derive, the receipts that came meanwhile.
        self.early: dict[Note, list[Document]] = {}
        self.listening: asyncio.Future[None] = asyncio.get_running_loop().create_future()
        self.job = asyncio.get_running_loop().create_task(self._follow())

    def rename(self, note: Note, id: str) -> None:
        note.id = id
        self.notes[note.to, id] = note
        for document in self.early[note]:
            self._apply(document)

    def _apply(self, document: Document) -> None:
        to = unquote(document["type"].rpartition("/")[2])
        note = self.notes.get((to, document.get("causationid") or ""))
        if note is not None:
            note._failure = document.get("failure") or note._failure
            note._reached(document.get("data") or "")

    def _fail_senders(self, error: Error) -> None:
        """Those that wait for the stream, which is opened again for later ones."""
        if not self.listening.done():
            failed, self.listening = self.listening, self.listening.get_loop().create_future()
            failed.set_exception(error)
            failed.exception()  # or asyncio would log it if nobody waits

    async def _follow(self) -> None:
        events = self._node.events(lambda: "/v1/mail/receipts" + query_of(self._query))
        try:
            async for name, document in events:
                if name == "cursor":  # unlike an offset, it is valid at every node
                    self._query["after"] = document["cursor"]
                elif name in ("event", "caught_up") and not self._node.is_remote:
                    self._query["after"] = document["place"]
                if name == "caught_up" and not self.listening.done():
                    self.listening.set_result(None)
                if name == "error" and document["name"] == "disk_stalled":
                    self._fail_senders(error_of(503, document))
                if name == "event":
                    self._apply(document)
                    for receipts in self.early.values():
                        receipts.append(document)
        except Error as refusal:
            log.debug("the states of sent messages are not updated: %s", refusal)
        finally:
            if not self.listening.done():
                self.listening.set_result(None)
            await events.aclose()


class Mail(Session):
    """Sending and reading of messages."""

    def __init__(self, agent: str) -> None:
        super().__init__(agent)
        self._receipts: _Receipts | None = None

    async def send(
        self,
        /,
        to: str,
        data: Any,
        *,
        id: str | None = None,
        reply_to: str | None = None,
        keep: Duration | None = None,
        reason: str | None = None,
        copies: int | None = None,
        agent: str | None = None,
        trace: str | None = None,
        timeout: Duration | None = None,
    ) -> Note:
        """Sends a message to an agent, and returns once two nodes have it.

        Args:
            to: The recipient's agent name.
            data: A string, another JSON value, bytes, or a typed value such as a dataclass.
            id: An idempotency key, which becomes the message's id.
            reply_to: The id of the message that this one answers.
            keep: How many seconds the message waits for its recipient. The default is 30 days.
            reason: Why the message is sent.
            copies: Wait until this many nodes have the message on disk. The default is two.
            agent, trace: The agent and trace id to record, instead of those of the caller.
            timeout: How long to wait for the replicas.

        Returns:
            A note whose `.state` updates automatically.

        Raises:
            IdDiffers: The id was used with other data.
            Invalid: The client has no agent name.
        """
        self._needs_name()
        refuse_fence("send()", data)
        timeout_ms, keep_ms = timeout_field(timeout), duration_field("keep", keep)
        keep = KEEP if keep_ms is None else keep_ms / 1000
        provisional = None if id else step_ids.provisional()
        note = Note(id or provisional or secrets.token_hex(5), to, "kept", keep)
        node = self._node  # first: in a forked child, this drops the parent's receipts
        self._node.check_caller()
        receipts = self._receipts
        if receipts is None:
            receipts = self._receipts = _Receipts(self)
        await asyncio.shield(receipts.listening)
        is_first = (to, note.id) not in receipts.notes
        note = receipts.notes.setdefault((to, note.id), note)
        fields = {"to": to, "data": data, "id": note.id, "reply_to": reply_to}
        if (copies, agent, trace, timeout_ms, keep_ms) != (None,) * 5:
            fields |= given(copies=copies, agent=agent, trace=trace)
            fields |= given(timeout_ms=timeout_ms, keep_ms=keep_ms)
        if provisional:
            receipts.early[note] = []
        try:
            sent = await node.call("POST", "/v1/mail", self._signed(reason, fields), safe=True)
            if provisional:
                receipts.rename(note, sent["id"])
        finally:
            receipts.early.pop(note, None)
        if is_first:  # the node counts from when it stored the message, which may be late
            note._expires = time.time() + keep
        return note

    def mail(self) -> AsyncGenerator[Message, None]:
        """Yields this agent's messages one at a time, indefinitely.

        Requesting the next message acknowledges the previous one. A message that is unacknowledged
        when the loop ends is redelivered to the agent's next client. Each message is the cause of
        the calls in the body of an `async for` loop.
        """
        cause = ExitStack()
        messages = self._receive(cause)
        # After `break`, asyncio closes the generator later and in another task. This callback runs
        # as soon as the loop drops the generator, and in the context of the loop.
        weakref.finalize(messages, cause.close)
        return messages

    async def _receive(self, cause: ExitStack) -> AsyncGenerator[Message, None]:
        self._needs_name()
        inbox = _Inbox(self)
        try:
            while True:
                message = await inbox.next()
                with cause:
                    cause.enter_context(following(message.document))
                    yield message
                    await message.done()
        finally:
            await inbox.close()

    async def messages(self, *, unread: bool = False, wait: Duration = 0) -> list[Document]:
        """Lists this agent's messages without acknowledging any.

        Args:
            unread: Only messages that are not acknowledged.
            wait: If there are none, how many seconds to wait for the first; at most 60.

        Returns:
            The messages and their states, oldest first.
        """
        wait = in_seconds(wait)
        self._needs_name()
        query = {"agent": self.agent, "unread": unread, "wait_ms": milliseconds("wait", wait)}
        answer = await self._node.call("GET", "/v1/mail" + query_of(query), waits=wait)
        return list(answer["items"])

    async def message(self, id: str, *, to: str = "", sender: str = "") -> Document:
        """Reads a message.

        Args:
            id: The message's id.
            to, sender: They select among messages with the same id.

        Returns:
            The message and its state.

        Raises:
            MessageMissing: There is no such message.
        """
        query = query_of({"agent": to, "sender": sender})
        return dict(await self._node.call("GET", path_of("mail", id) + query))

    async def acknowledge(self, id: str, *, reply: Any = None, sender: str = "") -> Document:
        """Acknowledges one of this agent's messages.

        Args:
            id: The message's id.
            reply: A reply, which is committed together with the acknowledgement.
            sender: It selects among messages with the same id.

        Returns:
            The message.

        Raises:
            MessageMissing: There is no such message.
            Conflict: There is a reply, but the message was acknowledged before.
        """
        self._needs_name()
        fields = {"agent": self.agent, "sender": sender, "reply": reply}
        path = path_of("mail", id, "read")
        return dict(await self._node.call("POST", path, fields, safe=reply is None))

    def _after_fork(self) -> None:
        super()._after_fork()
        self._receipts = None

    def _needs_name(self) -> None:
        if not self.agent:
            raise Invalid("the client has no agent name", 'connect with a name: connect("ann")')

    async def _end_receipts(self) -> None:
        receipts, self._receipts = self._receipts, None
        if receipts is not None:
            receipts.job.cancel()
            await asyncio.gather(receipts.job, return_exceptions=True)
