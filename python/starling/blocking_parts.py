"""The locks and messages of the blocking client."""

from __future__ import annotations

from collections.abc import Callable
from types import TracebackType
from typing import TYPE_CHECKING, Any, ClassVar, Generic, Self

from .acts import Act
from .claims import Claim
from .client.generics import T
from .client.loop_thread import LoopThread
from .errors import Error
from .leases import Lease
from .mail import Message
from .named_errors import LeaseLost
from .records import Document
from .watches import LeaseInfo


def _end_lease(lease: Lease, loop: LoopThread, error: BaseException | None) -> None:
    why = loop.run(lease.end())
    if why is not None and not isinstance(error, LeaseLost):
        raise why from error


class SyncTurn:
    """An act or a claim. If it is lost, the block goes on and then raises LeaseLost."""

    def __init__(self, turn: Act | Claim, loop: LoopThread) -> None:
        self._turn = turn
        self._loop = loop

    if not TYPE_CHECKING:  # so that type checkers report a misspelt attribute

        def __getattr__(self, name: str) -> Any:
            return getattr(self._turn, name)

    def __enter__(self) -> Self:
        self._loop.run(self._turn.begin(None))
        return self

    def __exit__(
        self,
        kind: type[BaseException] | None,
        error: BaseException | None,
        at: TracebackType | None,
    ) -> None:
        if self._loop.is_inherited:
            return  # the parent still holds it
        try:
            self._loop.run(self._turn.conclude(error))
        finally:
            _end_lease(self._turn._lease, self._loop, error)

    def __repr__(self) -> str:
        return repr(self._turn)


class SyncAct(SyncTurn):
    """An Act for blocking code: `with mesh.act("customer/acme", "call") as act:`."""

    key: str
    what: str
    id: str
    record: Any
    unfinished: list[dict[str, Any]]
    fence: int
    _turn: Act

    def __enter__(self) -> Self:
        super().__enter__()
        self._turn._enter_block()
        return self

    def __exit__(
        self,
        kind: type[BaseException] | None,
        error: BaseException | None,
        at: TracebackType | None,
    ) -> None:
        self._turn._scope.close()
        super().__exit__(kind, error, at)

    def set(self, /, **fields: Any) -> None:
        """Sets the fields to write when the block ends. See Act.set."""
        self._turn.set(**fields)


class SyncClaim(SyncTurn):
    """A Claim for blocking code: `with mesh.claim(["src/db/**"]):`."""

    id: str
    patterns: list[str]


class SyncLease:
    """A lease for blocking code: `with mesh.lease("nightly") as lease:`.

    Losing the lease cannot interrupt the block, so call check() before any step that must not run
    twice. If the lease was lost, the block always raises LeaseLost when it exits.
    """

    def __init__(self, lease: Lease, loop: LoopThread, read: Callable[[str], LeaseInfo]) -> None:
        self._lease = lease
        self._loop = loop
        self._read = read

    @property
    def name(self) -> str:
        """The name of the lease."""
        return self._lease.name

    @property
    def fence(self) -> int:
        """The fencing token, which increases with each holder.

        Pass it to systems that can check it.
        """
        return self._lease.fence

    @property
    def is_held(self) -> bool:
        """Whether the lease is held, as far as this client knows."""
        return self._lease.is_held

    def check(self) -> None:
        """Raises LeaseLost if the lease has been lost or released.

        In a forked child, it asks a quorum whether the parent still holds the lease.
        """
        lease = self._lease
        if self._loop.is_open and not lease.is_held:  # the process may have been paused
            self._loop.run(lease._check_expiry())
        if lease.why is not None:
            raise lease.why
        is_over = not lease._until or not self._loop.is_open
        if self._loop.is_inherited and lease._until:
            try:
                now = self._read(self.name)
            except Error as error:
                raise self._lost(f"cannot be confirmed: {error.message}") from error
            is_over = not now.held or now.fence != self.fence
        if is_over:
            raise self._lost("is not held: it was released or has expired")

    def _lost(self, why: str) -> LeaseLost:
        hint = f"starling lease show {self.name}"
        return LeaseLost(f"lease {self.name} {why}", hint, code="E413")

    def __enter__(self) -> SyncLease:
        self._loop.run(self._lease.begin(None))
        return self

    def __exit__(
        self,
        kind: type[BaseException] | None,
        error: BaseException | None,
        at: TracebackType | None,
    ) -> None:
        if self._loop.is_inherited:
            return  # the parent still holds it
        _end_lease(self._lease, self._loop, error)

    def __repr__(self) -> str:
        return repr(self._lease)


class SyncMessage(Generic[T]):
    """A Message for blocking code, and the annotation for handlers that are not coroutines."""

    _carries: ClassVar[str] = "message"

    id: str
    sender: str
    data: T
    text: str
    reply_to: str
    attempt: int
    is_confirmed: bool
    document: Document

    def __init__(self, message: Message[T], loop: LoopThread) -> None:
        self._message = message
        self._loop = loop

    if not TYPE_CHECKING:  # so that type checkers report a misspelt attribute

        def __getattr__(self, name: str) -> Any:
            return getattr(self._message, name)

    def done(self) -> None:
        """Acknowledges the message. It is not redelivered after this returns."""
        self._loop.run(self._message.done())

    def reply(self, data: Any) -> None:
        """Atomically replies to the sender and acknowledges this message."""
        self._loop.run(self._message.reply(data))

    def __repr__(self) -> str:
        return repr(self._message)
