"""Messages between agents: `await mesh.send("bob", "look")`, `async for m in mesh.mail()`.

    send ──> Note: .state follows by itself          kept, delivered, read, answered
    mail() ──one message at a time──> Message        next, done() or reply() confirms it

A message waits for its agent, whoever is away, restarts or is killed. What was not confirmed comes
again, and nothing more of its sender before that.
"""

from __future__ import annotations

import asyncio
import secrets
import weakref
from collections.abc import AsyncGenerator
from typing import Any, TypeAlias

from .errors import Error, Invalid, error_of
from .local_node import LAST_PAUSE, log
from .named_errors import ConnectionLost, NodeUnreachable, NotReady
from .records import Document
from .session import Session
from .tracing import follow
from .wire import Event, query_of

MAJORITY_AWAITED = 3600.0  # seconds
LOOK = 1.0  # between two looks whether a message counts as read
PUT_OFF_MS = 200
STATES = ("kept", "delivered", "read", "answered", "undeliverable")


Name: TypeAlias = tuple[str, str]  # sender and id


def _name_of(message: Document) -> Name:
    return message["sender"] or "", message["id"]


class Note:
    """A sent message and its delivery state."""

    def __init__(self, id: str, to: str, state: str) -> None:
        self.id = id
        self.to = to
        self.state = state

    def __repr__(self) -> str:
        return f"<note {self.id} to {self.to}: {self.state}>"

    def _reached(self, state: str) -> None:
        if state in STATES and STATES.index(state) > STATES.index(self.state):
            self.state = state


class Message:
    """A received message. Acknowledge it with reply() or done(), or by requesting the next one."""

    def __init__(self, inbox: _Inbox, document: Document) -> None:
        self._inbox = inbox
        self._work: str = document["work"]
        self.document = document
        self.id: str = document["id"]
        self.sender: str = document["sender"] or ""
        self.data: Any = document["data"]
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
        """Atomically replies to the sender and acknowledges this message."""
        if self.is_confirmed:
            raise Invalid(f"message {self.id} was confirmed before", "mesh.send() sends another")
        await self._inbox.confirm(self, {"reply": data})


class _Inbox:
    """The stream of messages, one at a time. What was confirmed is not handed out again."""

    def __init__(self, session: Session) -> None:
        self._node = session._node
        self._agent = session.agent
        self._events = self._node.events("/v1/inbox" + query_of({"agent": session.agent}))
        self._coming: asyncio.Task[Event] | None = None  # the next one of these
        self._confirming: dict[Name, Document] = {}  # who confirmed these gave up waiting

    async def next(self) -> Message:
        while True:
            document = await self._next_document(None)
            if document is None:
                continue
            message = Message(self, document)
            said = self._confirming.get(_name_of(document))
            if said is None:
                return message
            await self.confirm(message, said)

    async def _next_document(self, within: float | None) -> Document | None:
        """The next message that the node hands out; None: something else, or nothing in time."""
        if self._coming is None:
            self._coming = asyncio.ensure_future(anext(self._events))
        await asyncio.wait({self._coming}, timeout=within)
        if not self._coming.done():
            return None
        coming, self._coming = self._coming, None
        name, document = coming.result()
        if name == "error":
            raise error_of(400, document)
        return document if name == "mail" else None

    async def confirm(self, message: Message, said: Document) -> None:
        """Until a majority has it. A node that restarted meanwhile gives the message out again, and
        it is confirmed then."""
        name = _name_of(message.document)
        self._confirming[name] = said
        try:
            while not await self._report(message._work, said):
                work = await self._given_again(name)
                if work is None:
                    break
                message._work = work
        except (Error, TypeError):
            self._confirming.pop(name)  # refused: the program may say something else
            raise
        self._confirming.pop(name)
        message.is_confirmed = True

    async def _report(self, work: str, said: Document) -> bool:
        """False: the node knows nothing of this work."""
        fields = {"work": work, **said}
        return bool((await self._ask("POST", "/v1/inbox/done", fields))["counts"])

    async def _given_again(self, name: Name) -> str | None:
        """The work as which this message comes again; None: it counts as read."""
        query = query_of({"agent": self._agent, "unread": "true"})
        while name in map(_name_of, (await self._ask("GET", "/v1/mail" + query))["items"]):
            document = await self._next_document(LOOK)
            if document is not None and _name_of(document) == name:
                return str(document["work"])
            if document is not None:  # another one, which has to wait
                await self._report(document["work"], {"again_ms": PUT_OFF_MS})
        return None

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
        if self._coming is not None:
            self._coming.cancel()
            await asyncio.gather(self._coming, return_exceptions=True)
        await self._events.aclose()


class _Receipts:
    """What becomes of the notes to one agent, for as long as the program has such notes."""

    def __init__(self, session: Session, to: str) -> None:
        self._node = session._node
        self._query = {"agent": to, "after": ""}
        self.notes: weakref.WeakValueDictionary[str, Note] = weakref.WeakValueDictionary()
        self.listening: asyncio.Future[None] = asyncio.get_running_loop().create_future()
        self.job = asyncio.get_running_loop().create_task(self._follow(session.agent))

    async def _follow(self, sender: str) -> None:
        events = self._node.events(lambda: "/v1/mail/receipts" + query_of(self._query))
        try:
            async for name, document in events:
                if name not in ("event", "caught_up"):
                    continue
                self._query["after"] = document["place"]
                if name == "caught_up" and not self.listening.done():
                    self.listening.set_result(None)
                if name == "event" and document.get("subject") == sender:
                    note = self.notes.get(document.get("causationid") or "")
                    if note is not None:
                        note._reached(document.get("data") or "")
        except Error as refusal:
            log.debug("states of notes do not follow: %s", refusal)
        finally:
            if not self.listening.done():
                self.listening.set_result(None)
            await events.aclose()


class Mail(Session):
    def __init__(self, agent: str) -> None:
        super().__init__(agent)
        self._receipts: dict[str, _Receipts] = {}

    async def send(
        self,
        /,
        to: str,
        data: Any,
        *,
        id: str | None = None,
        reply_to: str | None = None,
        keep: float | None = None,
        reason: str | None = None,
        **more: Any,
    ) -> Note:
        """Sends a string or other data to an agent. The returned note's `.state` updates
        automatically.

        Returns once two nodes have the message. It waits for the recipient for `keep` seconds
        (default 30 days). Sending the same `id` again is idempotent, but raises IdDiffers if the
        data differs.
        """
        self._needs_name()
        note = Note(id or secrets.token_hex(5), to, "kept")
        receipts = self._receipts.get(to)
        if receipts is None:
            receipts = self._receipts[to] = _Receipts(self, to)
        await asyncio.shield(receipts.listening)
        note = receipts.notes.setdefault(note.id, note)
        fields = {"to": to, "data": data, "id": note.id, "reply_to": reply_to, **more}
        if keep is not None:
            fields["keep_ms"] = round(keep * 1000)
        await self._node.call("POST", "/v1/mail", self._signed(reason, fields), safe=True)
        return note

    async def mail(self) -> AsyncGenerator[Message, None]:
        """Yields this agent's messages one at a time, indefinitely.

        Requesting the next message acknowledges the previous one. A message that is unacknowledged
        when the loop ends is redelivered to the agent's next client.
        """
        self._needs_name()
        inbox = _Inbox(self)
        try:
            while True:
                message = await inbox.next()
                follow(message.document.get("trace") or "")
                yield message
                await message.done()
        finally:
            await inbox.close()

    def _needs_name(self) -> None:
        if not self.agent:
            raise Invalid("mail goes from agent to agent", 'connect with a name: connect("ann")')

    async def _end_receipts(self) -> None:
        jobs = [receipts.job for receipts in self._receipts.values()]
        self._receipts.clear()
        for job in jobs:
            job.cancel()
        await asyncio.gather(*jobs, return_exceptions=True)
