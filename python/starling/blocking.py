"""The blocking twin of a mesh, for scripts and notebooks: the same names, no `await`.

    caller's thread ──call──> event loop in a thread of its own ──> node

The thread serves skills, renews leases and follows watches while the caller does something else. It
ends with close(), with the `with` block, or with the program.
"""

from __future__ import annotations

import atexit
import functools
from collections.abc import AsyncGenerator, Callable, Coroutine, Iterable, Iterator
from types import TracebackType
from typing import Any, Concatenate, Literal, ParamSpec, TypeVar, overload

from . import forks
from .acts import Act
from .claims import Claim
from .errors import Error, Failed
from .handlers import Handler
from .leases import Lease
from .loop_thread import LoopThread
from .mail import Message
from .mesh import Mesh
from .named_errors import LeaseLost
from .records import TaskInfo
from .session import GRACE
from .supervisor import stop_signals
from .tracing import Trace

P = ParamSpec("P")
T = TypeVar("T")


def _blocking(
    method: Callable[Concatenate[Mesh, P], Coroutine[Any, Any, T]],
) -> Callable[Concatenate[SyncMesh, P], T]:
    """The method of Mesh, for callers that wait."""

    @functools.wraps(method)
    def call(self: SyncMesh, /, *args: P.args, **kwargs: P.kwargs) -> T:
        return self._loop.run(method(self._mesh, *args, **kwargs))

    return call


def _iterating(
    method: Callable[Concatenate[Mesh, P], AsyncGenerator[T, None]],
) -> Callable[Concatenate[SyncMesh, P], Iterator[T]]:
    """The same for what is followed with a `for` loop."""

    @functools.wraps(method)
    def follow(self: SyncMesh, /, *args: P.args, **kwargs: P.kwargs) -> Iterator[T]:
        items = method(self._mesh, *args, **kwargs)
        try:
            while True:
                try:
                    item = self._loop.run(_next(items))
                except StopAsyncIteration:
                    return
                yield item
        finally:
            if self._loop.is_open:
                self._loop.run(items.aclose())

    return follow


async def _next(items: AsyncGenerator[T, None]) -> T:
    return await anext(items)


def _end_lease(lease: Lease, loop: LoopThread, error: BaseException | None) -> None:
    why = loop.run(lease.end())
    if why is not None and not isinstance(error, LeaseLost):
        raise why from error


class SyncTurn:
    """An act or a claim: `with mesh.act("customer/acme", "call") as act:`.

    It has what the asynchronous one has. If it is lost the block goes on, and ends with LeaseLost.
    """

    def __init__(self, turn: Act | Claim, loop: LoopThread) -> None:
        self._turn = turn
        self._loop = loop

    def __getattr__(self, name: str) -> Any:
        return getattr(self._turn, name)

    def __enter__(self) -> SyncTurn:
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


class SyncLease:
    """A lease for blocking code: `with mesh.lease("nightly") as lease:`.

    Losing the lease cannot interrupt the block, so call check() before any step that must not run
    twice. If the lease was lost, the block always raises LeaseLost when it exits.
    """

    def __init__(self, lease: Lease, mesh: SyncMesh) -> None:
        self._lease = lease
        self._mesh = mesh
        self._loop = mesh._loop

    @property
    def name(self) -> str:
        return self._lease.name

    @property
    def fence(self) -> int:
        """The fencing token, which increases with each holder.

        Pass it to systems that can check it.
        """
        return self._lease.fence

    @property
    def is_held(self) -> bool:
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
                now = self._mesh.lease_info(self.name)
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


class SyncMessage:
    """A message that came; it has what the asynchronous one has."""

    def __init__(self, message: Message, loop: LoopThread) -> None:
        self._message = message
        self._loop = loop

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


class SyncMesh:
    """The blocking client. See Mesh for the behaviour and guarantees of each method."""

    def __init__(self, mesh: Mesh) -> None:
        self._mesh = mesh
        self._loops = {forks.count: LoopThread()}  # a forked child starts its own
        try:
            self._loop.run(mesh.__aenter__())
        except BaseException:
            self._loop.close()
            raise
        atexit.register(self.close)

    @property
    def _loop(self) -> LoopThread:
        if forks.count not in self._loops:
            if self._mesh._node.is_closed:
                raise Failed("this mesh was closed", "connect again")
            loop = LoopThread()
            if self._loops.setdefault(forks.count, loop) is not loop:  # another thread was faster
                loop.close()
        return self._loops[forks.count]

    def __repr__(self) -> str:
        return repr(self._mesh)

    def __enter__(self) -> SyncMesh:
        return self

    def __exit__(
        self,
        kind: type[BaseException] | None,
        error: BaseException | None,
        at: TracebackType | None,
    ) -> None:
        self.close()

    def close(self) -> None:
        """Stops skills, streams, connections and the background thread."""
        atexit.unregister(self.close)
        if forks.count not in self._loops:  # a forked child that has opened nothing
            self._mesh._node.is_closed = True
        elif self._loop.is_open:
            self._loop.run(self._mesh.close())
            self._loop.close()

    @property
    def agent(self) -> str:
        return self._mesh.agent

    get = _blocking(Mesh.get)
    set = _blocking(Mesh.set)
    patch = _blocking(Mesh.patch)
    update = _blocking(Mesh.update)
    delete = _blocking(Mesh.delete)
    add = _blocking(Mesh.add)
    insert = _blocking(Mesh.insert)
    remove = _blocking(Mesh.remove)
    write = _blocking(Mesh.write)
    ls = _blocking(Mesh.ls)
    history = _blocking(Mesh.history)
    watch = _iterating(Mesh.watch)
    conflicts = _blocking(Mesh.conflicts)

    policy = _blocking(Mesh.policy)
    check_policy = _blocking(Mesh.check_policy)
    apply_policy = _blocking(Mesh.apply_policy)

    push_contract = _blocking(Mesh.push_contract)
    contract = _blocking(Mesh.contract)
    contracts = _blocking(Mesh.contracts)
    check_contract = _blocking(Mesh.check_contract)

    publish = _blocking(Mesh.publish)
    events = _iterating(Mesh.events)
    groups = _blocking(Mesh.groups)
    reset_group = _blocking(Mesh.reset_group)
    remove_group = _blocking(Mesh.remove_group)
    dead_events = _blocking(Mesh.dead_events)
    requeue_events = _blocking(Mesh.requeue_events)
    drop_dead_event = _blocking(Mesh.drop_dead_event)

    send = _blocking(Mesh.send)
    messages = _blocking(Mesh.messages)
    message = _blocking(Mesh.message)
    acknowledge = _blocking(Mesh.acknowledge)

    def mail(self) -> Iterator[SyncMessage]:
        """Yields this agent's messages in order.

        Requesting the next one acknowledges the previous one.
        """
        for message in _iterating(Mesh.mail)(self):
            yield SyncMessage(message, self._loop)

    register_get = _blocking(Mesh.register_get)
    register_cas = _blocking(Mesh.register_cas)
    register_delete = _blocking(Mesh.register_delete)
    register_settle = _blocking(Mesh.register_settle)
    registers = _blocking(Mesh.registers)
    watch_register = _iterating(Mesh.watch_register)
    leases = _blocking(Mesh.leases)
    claims = _blocking(Mesh.claims)
    lease_info = _blocking(Mesh.lease_info)
    watch_lease = _iterating(Mesh.watch_lease)
    propose = _blocking(Mesh.propose)
    vote = _blocking(Mesh.vote)
    decision = _blocking(Mesh.decision)
    decisions = _blocking(Mesh.decisions)

    bids = _blocking(Mesh.bids)
    task = _blocking(Mesh.task)
    result = _blocking(Mesh.result)
    watch_task = _iterating(Mesh.watch_task)
    tasks = _blocking(Mesh.tasks)
    cancel = _blocking(Mesh.cancel)
    dead_letters = _blocking(Mesh.dead_letters)
    dead_letter = _blocking(Mesh.dead_letter)
    requeue_dead_letter = _blocking(Mesh.requeue_dead_letter)
    drop_dead_letter = _blocking(Mesh.drop_dead_letter)

    status = _blocking(Mesh.status)
    metrics = _blocking(Mesh.metrics)
    members = _blocking(Mesh.members)
    agents = _blocking(Mesh.agents)
    watch_members = _iterating(Mesh.watch_members)
    request = _blocking(Mesh.request)
    ready = _blocking(Mesh.ready)
    call_tool = _blocking(Mesh.call_tool)

    def tools(self, form: Literal["anthropic", "openai"] = "anthropic") -> list[dict[str, Any]]:
        return self._mesh.tools(form)

    @overload
    def offer(
        self,
        skill: str,
        data: Any = None,
        *,
        within: float | None = None,
        id: str | None = None,
        wait: Literal[True] = True,
        **more: Any,
    ) -> Any: ...

    @overload
    def offer(
        self,
        skill: str,
        data: Any = None,
        *,
        within: float | None = None,
        id: str | None = None,
        wait: Literal[False],
        **more: Any,
    ) -> TaskInfo: ...

    def offer(self, skill: str, data: Any = None, **options: Any) -> Any:
        return self._loop.run(self._mesh.offer(skill, data, **options))

    @overload
    def skill(self, name: Handler, **options: Any) -> Handler: ...

    @overload
    def skill(self, name: str | None = None, **options: Any) -> Callable[[Handler], Handler]: ...

    def skill(self, name: Any = None, **options: Any) -> Any:
        if callable(name):
            return self.skill(**options)(name)
        return self._registering(self._mesh.skill(name, **options))

    def on(self, type: str, **how: Any) -> Callable[[Handler], Handler]:
        return self._registering(self._mesh.on(type, **how))

    def on_mail(
        self, handler: Any = None, *, attempts: int | None = None, backoff: float | None = None
    ) -> Any:
        register = self._registering(self._mesh.on_mail(attempts=attempts, backoff=backoff))
        return register if handler is None else register(handler)

    def _registering(self, decorator: Callable[[Handler], Handler]) -> Callable[[Handler], Handler]:
        def serve(handler: Handler) -> Handler:
            async def register() -> Handler:
                return decorator(handler)

            return self._loop.run(register())

        return serve

    def run(self) -> None:
        loop = self._loop
        with stop_signals(lambda number: loop.post(self._mesh._on_signal, number)):
            loop.run(self._mesh._run())

    def act(self, key: str, what: str, *, within: float = 30.0) -> SyncTurn:
        """Opens an exclusive section on a strict key: `with mesh.act("customer/a", "call") as
        act:`.

        See Mesh.act.
        """
        return SyncTurn(self._mesh.act(key, what, within=within), self._loop)

    def claim(
        self,
        patterns: str | Iterable[str],
        *,
        reason: str = "",
        project: str = "",
        under: str = "",
    ) -> SyncTurn:
        """Takes an advisory lock on paths: `with mesh.claim(["src/db/**"]):`."""
        claim = self._mesh.claim(patterns, reason=reason, project=project, under=under)
        return SyncTurn(claim, self._loop)

    def lease(
        self, name: str, *, term: float = 10.0, within: float = 0.0, **more: Any
    ) -> SyncLease:
        """Holds a lease while a block runs: `with mesh.lease("nightly") as lease:`.

        `within` is how long to wait for the lease. If it is still held after that, or immediately
        without `within`, the call raises NotApplied with the `.holder`.
        """
        return SyncLease(self._mesh.lease(name, term=term, within=within, **more), self)

    def trace(self, reason: str = "") -> Trace:
        return self._mesh.trace(reason)


for _name in ("offer", "on", "on_mail", "run", "skill", "tools", "trace"):
    functools.update_wrapper(getattr(SyncMesh, _name), getattr(Mesh, _name))  # for help()


def connect_sync(
    agent: str = "", *, node: str | int | None = None, timeout: float = 5.0, grace: float = GRACE
) -> SyncMesh:
    """Connects an agent with the blocking client: `with starling.connect_sync() as mesh:`.

    Without `with`, as in a notebook, the connection lasts until close() or until the program exits.
    The parameters are those of connect().
    """
    return SyncMesh(Mesh(agent, node, timeout, grace))
