"""Stores the log of one thread: its end in a register, and the rest in shared keys.

    register {format, log, last, tail} ──> segment {before, data} ──> segment ──> None

Most commits are one compare-and-set, which appends to `tail`. A tail that outgrows TAIL_MAX moves
into a segment. A log that has doubled is rewritten without the checkpoints that were dropped.

Invariants:
  I1  Only the register says what the thread contains, so reads and commits are linearizable.
  I2  A segment never changes, and two nodes have it before the register refers to it, unless
      the only voter is alone. A reader waits for a segment that has not reached its node.
  I3  A segment's name starts with the register version that its writer expected. Once the register
      has passed that version, a segment that it does not refer to is garbage.
"""

from __future__ import annotations

import asyncio
import secrets
import time
from base64 import b64decode, b64encode
from collections.abc import Callable
from contextlib import suppress
from dataclasses import dataclass
from typing import Any, TypeVar

from ..errors import Error, Failed
from ..mesh import Mesh
from ..named_errors import NotApplied, ValueUnavailable
from ..transport.backoff import Backoff
from ..transport.local_node import log
from .expiry import Expiry, expires_at, has_expired
from .history import History
from .link import discard
from .turns import Turns

T = TypeVar("T")

FORMAT = 1
TAIL_MAX = 8 << 10  # bytes; every commit sends the whole tail to the voters
SEGMENT_MAX = 4 << 20
SLACK = 128 << 10  # bytes by which a log grows before it is worth rewriting


def _text(data: bytes) -> str:
    """A node takes text about twice as fast as bytes."""
    return b64encode(data).decode()


@dataclass(eq=False)
class _Change:
    edit: Callable[[History], None]
    compacts: bool
    is_done: bool = False
    refusal: Error | None = None


class ThreadLog:
    """A cached thread. Changes that wait for the same commit share it."""

    def __init__(self, mesh: Mesh, name: str, expiry: Expiry | None = None) -> None:
        self._mesh = mesh
        self._name = name
        self._expiry = expiry
        self._lock = asyncio.Lock()
        self._waiting: list[_Change] = []
        self.turns = Turns()
        self._forget()

    def _forget(self) -> None:
        """Assumes that the thread is empty. A commit finds out if it is not."""
        self.history = History()
        self._version = 0
        self._has_expired = False  # the register has a thread that counts as empty
        self._head: dict[str, Any] = {"log": None, "last": None, "tail": b"", "size": 0, "base": 0}

    async def read(self, look: Callable[[History], T]) -> T:
        """Calls `look` with a history that includes every commit before this call."""
        async with self._lock:
            await self._refresh()
            return look(self.history)

    async def change(self, edit: Callable[[History], None], compacts: bool = False) -> None:
        """Commits what `edit` does. It is called again if another client commits first.

        `edit` may refuse with an Error, before it has changed anything.
        """
        change = _Change(edit, compacts)
        self._waiting.append(change)
        try:
            async with self._lock:
                if not change.is_done:
                    await asyncio.sleep(0)  # LangGraph starts a step's last write and put together
                    await self._commit(self._waiting[:])
        finally:
            self._waiting.remove(change)
        if change.refusal:
            raise change.refusal

    async def renew(self) -> None:
        """Restarts the time to live after a read. It only logs a failure."""
        if self._expiry and self._expiry.is_renewal_due(self._head):
            try:
                await self.change(lambda _: None)
            except Error as error:
                self._expiry.report("a read did not restart the time to live of a thread", error)

    async def expire(self) -> float | None:
        """Deletes the thread if it has expired. Otherwise, it returns when the thread will."""
        while register := await self._mesh.register_get(self._name):
            if not has_expired(register.value):
                return expires_at(register.value)
            with suppress(NotApplied):
                await self._mesh.register_delete(self._name, if_version=register.version)
        await self._delete_garbage(register.version - 1, [])
        return None

    # ---- reading

    async def _refresh(self) -> None:
        backoff, give_up = Backoff(0.002, 0.1), time.monotonic() + self._mesh._node.timeout
        while True:
            register = await self._mesh.register_get(self._name)
            if not register:
                self._forget()
            elif self._expiry and has_expired(register.value):
                self._forget()
                self._has_expired = True
            elif register.version != self._version and not await self._follow(register.value):
                if time.monotonic() > give_up:
                    raise ValueUnavailable(
                        f"a part of the thread {self._name} has not reached this node",
                        "try again, or use another node",
                    )
                await asyncio.sleep(backoff.take())
                continue  # the segment is on its way, or a rewrite has deleted it
            self._version = register.version
            return

    async def _follow(self, head: Any) -> bool:
        """Replays what is new in the log. False: this node lacks a segment."""
        if not isinstance(head, dict) or head.get("format") != FORMAT:
            raise Failed(
                f"the register {self._name} is not a thread that this release can read",
                "upgrade the Python package, or pass another prefix to Saver",
            )
        if head["log"] != self._head["log"]:
            self._forget()
        head = head | {"tail": b64decode(head["tail"])}
        parts, name = [head["tail"]], head["last"]
        while name != self._head["last"]:
            segment = await self._mesh.get(f"{self._name}/{name}")
            if not segment:
                return False
            parts.append(b64decode(segment.value["data"]))
            name = segment.value["before"]
        self.history.replay(b"".join(reversed(parts))[len(self._head["tail"]) :])
        self._head = head
        return True

    # ---- writing

    async def _commit(self, changes: list[_Change]) -> None:
        changes = [change for change in changes if not change.is_done]
        compacts = any(change.compacts for change in changes)
        if compacts:
            await self._refresh()
        is_fresh = compacts
        while True:
            try:
                for change in changes:
                    change.refusal = None
                    try:
                        change.edit(self.history)
                    except Error as refusal:
                        change.refusal = refusal
                # Without a version, nothing else would show that the cache caused a refusal.
                if is_fresh or self._version or not any(change.refusal for change in changes):
                    await self._send(compacts)
                    break
                self._forget()
            except BaseException as error:
                self._forget()  # the history has changes that may not be committed
                if not isinstance(error, NotApplied):
                    raise
            await self._refresh()
            is_fresh = True
        for change in changes:
            change.is_done = True

    async def _send(self, compacts: bool) -> None:
        if not self._version and len(self.history.unsent) > TAIL_MAX:
            register = await self._mesh.register_get(self._name)
            self._version = 0 if register else register.version  # I3, if the thread was deleted
        head, expected = self._head, self._version
        if not self.history.checkpoints and not self.history.writes:
            if head["log"] or self._has_expired:
                await self._mesh.register_delete(self._name, if_version=expected)
                await self._sweep(expected, [], head.get("expiry"))
            self._forget()
            return
        rewrites = compacts or self._has_expired or head["size"] > 2 * head["base"] + SLACK
        if rewrites:
            self.history = self.history.compacted()
        added = bytes(self.history.unsent)
        self.history.unsent.clear()
        if rewrites or not head["log"]:
            head = {"format": FORMAT, "log": secrets.token_hex(8), "last": None, "tail": b""}
            head |= {"size": 0, "base": len(added)}
        head = head | {"tail": head["tail"] + added, "size": head["size"] + len(added)}
        if self._expiry:
            head["expiry"] = await self._expiry.extended(self._name, self._head, head["size"])
        segments = await self._spill(head) if len(head["tail"]) > TAIL_MAX else []
        value = head | {"tail": _text(head["tail"])}
        register = await self._mesh.register_cas(self._name, value, if_version=expected)
        self._head, self._version, self._has_expired = head, register.version, False
        if rewrites:
            await self._sweep(expected, segments)

    async def _spill(self, head: dict[str, Any]) -> list[str]:
        """Moves the tail of `head` into segments, and returns their keys."""
        keys, copies = [], await self._copies()
        for at in range(0, len(head["tail"]), SEGMENT_MAX):
            name = f"{self._version}-{secrets.token_hex(8)}"
            segment = {"before": head["last"], "data": _text(head["tail"][at : at + SEGMENT_MAX])}
            keys.append(f"{self._name}/{name}")
            await self._mesh.set(keys[-1], segment, copies=copies, id=name)
            head["last"] = name
        head["tail"] = b""
        return keys

    async def _copies(self) -> int:
        """A segment needs no second copy while only this node has the register (I2).

        That is so after a recovery, when the lost nodes are still members.
        """
        status = (await self._mesh.status()).document
        if status["alive"] == status["voters_available"] == status["voters_needed"] == 1:
            return 1
        members = sum(int(status[state]) for state in ("alive", "suspect", "dead", "absent"))
        return min(2, members)

    async def _sweep(self, version: int, used: list[str], ended_expiry: Any = None) -> None:
        try:
            await self._delete_garbage(version, used)
            if ended_expiry:
                await discard(self._mesh, [ended_expiry["reminder"]])
        except Error as error:  # the commit has succeeded, and the next sweep finds these again
            log.warning("old segments of %s are not deleted: %s", self._name, error.message)

    async def _delete_garbage(self, version: int, used: list[str]) -> None:
        """Deletes the garbage (I3), including that of writers that lost a race or crashed."""
        prefix = f"{self._name}/"
        keys = {record.key for record in await self._mesh.ls(prefix, values=False)} - {*used}
        old = [key for key in keys if int(key[len(prefix) :].partition("-")[0]) <= version]
        await discard(self._mesh, old)
