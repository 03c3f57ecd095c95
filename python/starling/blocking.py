"""The blocking twin of a mesh, for scripts and notebooks: the same names, no `await`.

    caller's thread ──call──> event loop in a thread of its own ──> node

The thread serves skills, renews leases and follows watches while the caller does something else. It
ends with close(), with the `with` block, or with the program. Simple reads and writes of keys go to
a local node from the caller's thread (transport/direct.py).

Most methods take their signature from Mesh through a ParamSpec. That cannot carry overloads or the
default of a bare type variable, so those signatures are repeated here, and a test compares them.
"""

from __future__ import annotations

import atexit
import functools
from collections.abc import AsyncGenerator, Callable, Coroutine, Iterator
from types import TracebackType
from typing import Any, Concatenate, ParamSpec, TypeVar, Unpack, cast, overload

from .blocking_parts import SyncAct, SyncClaim, SyncLease, SyncMessage
from .client.blocking_offers import SyncOffers
from .client.generics import UNTYPED, T, TypeOf
from .client.loop_thread import LoopThread
from .client.signatures import (
    BatchHandler,
    EventHandler,
    EventOptions,
    MailHandler,
    MailOptions,
    SkillHandler,
    SkillOptions,
)
from .conflicts import ConflictHandler
from .durations import Duration
from .errors import Failed
from .features import FeatureDecorator
from .limits import SyncHold
from .mesh import Mesh
from .records import Decision, Record, Register
from .tracing import following
from .transport import forks
from .transport.connection_string import selected_node
from .transport.session import GRACE
from .votes import Elector
from .workers.consults import SLOTS
from .workers.handlers import Handler
from .workers.supervisor import stop_signals

P = ParamSpec("P")
R = TypeVar("R")
W = TypeVar("W")


def _blocking(
    method: Callable[Concatenate[Mesh, P], Coroutine[Any, Any, R]], *, is_simple: bool = False
) -> Callable[Concatenate[SyncMesh, P], R]:
    """The method of Mesh, for callers that wait. A simple one begins in the caller's thread."""

    @functools.wraps(method)
    def call(self: SyncMesh, /, *args: P.args, **kwargs: P.kwargs) -> R:
        loop, work = self._loop, method(self._mesh, *args, **kwargs)
        return loop.run_here(work, self._mesh._connected) if is_simple else loop.run(work)

    return call


def _iterating(
    method: Callable[Concatenate[Mesh, P], AsyncGenerator[R, None]],
) -> Callable[Concatenate[SyncMesh, P], Iterator[R]]:
    """The same for what is followed with a `for` loop."""

    @functools.wraps(method)
    def follow(self: SyncMesh, /, *args: P.args, **kwargs: P.kwargs) -> Iterator[R]:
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


def _wrapping(
    method: Callable[Concatenate[Mesh, P], R], wrap: Callable[[SyncMesh, R], W]
) -> Callable[Concatenate[SyncMesh, P], W]:
    """The same for a method that does not wait. `wrap` adapts its result to blocking code."""

    @functools.wraps(method)
    def call(self: SyncMesh, /, *args: P.args, **kwargs: P.kwargs) -> W:
        return wrap(self, method(self._mesh, *args, **kwargs))

    return call


def _serving(mesh: SyncMesh, decorator: Any) -> FeatureDecorator:
    return cast(FeatureDecorator, mesh._registering(decorator))


async def _next(items: AsyncGenerator[R, None]) -> R:
    return await anext(items)


_watch: Callable[..., Iterator[Record]] = _iterating(Mesh.watch)


class SyncMesh(SyncOffers):
    """The blocking client. See Mesh for the behaviour and guarantees of each method."""

    def __init__(self, mesh: Mesh) -> None:
        self._mesh = mesh
        self._loops = {forks.generation(): LoopThread()}  # a forked child starts its own
        try:
            self._loop.run(mesh.__aenter__())
        except BaseException:
            self._loop.close()
            raise
        atexit.register(self.close)

    @property
    def _loop(self) -> LoopThread:
        if (generation := forks.generation()) not in self._loops:
            if self._mesh._node.is_closed:
                raise Failed("this mesh was closed", "connect again")
            loop = LoopThread()
            if self._loops.setdefault(generation, loop) is not loop:  # another thread was faster
                loop.close()
        return self._loops[generation]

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
        if forks.generation() not in self._loops:  # a forked child that has opened nothing
            self._mesh._node.is_closed = True
        elif self._loop.is_open:
            self._loop.run(self._mesh.close())
            self._loop.close()

    @property
    def agent(self) -> str:
        """The name of this agent."""
        return self._mesh.agent

    set = _blocking(Mesh.set, is_simple=True)
    patch = _blocking(Mesh.patch, is_simple=True)
    update = _blocking(Mesh.update)
    transact = _blocking(Mesh.transact)
    commit = _blocking(Mesh.commit)
    get_many = _blocking(Mesh.get_many, is_simple=True)
    delete = _blocking(Mesh.delete, is_simple=True)
    add = _blocking(Mesh.add, is_simple=True)
    insert = _blocking(Mesh.insert, is_simple=True)
    remove = _blocking(Mesh.remove, is_simple=True)
    write = _blocking(Mesh.write, is_simple=True)
    ls = _blocking(Mesh.ls, is_simple=True)
    prefixes = _blocking(Mesh.prefixes)
    key_rule = _blocking(Mesh.key_rule)
    find = _blocking(Mesh.find)
    search = _blocking(Mesh.search)
    ensure_vector_index = _blocking(Mesh.ensure_vector_index)
    history = _blocking(Mesh.history)
    mark = _blocking(Mesh.mark)
    marks = _blocking(Mesh.marks)
    conflicts = _blocking(Mesh.conflicts)
    escalations = _blocking(Mesh.escalations)
    resolve_conflict = _blocking(Mesh.resolve_conflict)

    policy = _blocking(Mesh.policy)
    check_policy = _blocking(Mesh.check_policy)
    apply_policy = _blocking(Mesh.apply_policy)
    merge_policy = _blocking(Mesh.merge_policy)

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
            with following(message.document):
                yield SyncMessage(message, self._loop)

    question = _blocking(Mesh.question)
    questions = _blocking(Mesh.questions)
    ask_human = _blocking(Mesh.ask_human)
    answer_question = _blocking(Mesh.answer_question)
    withdraw_question = _blocking(Mesh.withdraw_question)

    schedule = _blocking(Mesh.schedule)
    unschedule = _blocking(Mesh.unschedule)
    schedule_info = _blocking(Mesh.schedule_info)
    schedules = _blocking(Mesh.schedules)
    pause_schedule = _blocking(Mesh.pause_schedule)
    resume_schedule = _blocking(Mesh.resume_schedule)
    run_schedule = _blocking(Mesh.run_schedule)
    sql = _blocking(Mesh.sql)
    sql_schema = _blocking(Mesh.sql_schema)
    upgrade_status = _blocking(Mesh.upgrade_status)
    finish_upgrade = _blocking(Mesh.finish_upgrade)
    cancel_upgrade = _blocking(Mesh.cancel_upgrade)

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
    decide = _blocking(Mesh.decide)
    decision = _blocking(Mesh.decision)
    decisions = _blocking(Mesh.decisions)
    why = _blocking(Mesh.why)
    cause_map = _blocking(Mesh.cause_map)

    set_limit = _blocking(Mesh.set_limit)
    limit = _blocking(Mesh.limit)
    limits = _blocking(Mesh.limits)
    task_locks = _blocking(Mesh.task_locks)
    remove_limit = _blocking(Mesh.remove_limit)
    reconcile_limit = _blocking(Mesh.reconcile_limit)
    settle = _blocking(Mesh.settle)
    return_amount = _blocking(Mesh.return_amount)

    bids = _blocking(Mesh.bids)
    ask = _blocking(Mesh.ask)
    ask_all = _blocking(Mesh.ask_all)
    task = _blocking(Mesh.task)
    tasks = _blocking(Mesh.tasks)
    task_counts = _blocking(Mesh.task_counts)
    watch_task = _iterating(Mesh.watch_task)
    output = _iterating(Mesh.output)
    task_cost = _blocking(Mesh.task_cost)
    cancel = _blocking(Mesh.cancel)
    wake = _blocking(Mesh.wake)
    accept_tasks = _blocking(Mesh.accept_tasks)
    stranded_tasks = _blocking(Mesh.stranded_tasks)
    pause = _blocking(Mesh.pause)
    resume = _blocking(Mesh.resume)
    pauses = _blocking(Mesh.pauses)
    dead_letters = _blocking(Mesh.dead_letters)
    dead_letter = _blocking(Mesh.dead_letter)
    requeue_dead_letter = _blocking(Mesh.requeue_dead_letter)
    requeue_with_dependents = _blocking(Mesh.requeue_with_dependents)
    task_step = _blocking(Mesh.task_step)
    drop_dead_letter = _blocking(Mesh.drop_dead_letter)

    features = _blocking(Mesh.features)
    get_feature = _blocking(Mesh.get_feature)
    feature_values = _blocking(Mesh.feature_values)
    remove_feature = _blocking(Mesh.remove_feature)
    remove_feature_value = _blocking(Mesh.remove_feature_value)

    status = _blocking(Mesh.status)
    metrics = _blocking(Mesh.metrics)
    members = _blocking(Mesh.members)
    agents = _blocking(Mesh.agents)
    watch_members = _iterating(Mesh.watch_members)
    overview = _blocking(Mesh.overview)
    feed = _iterating(Mesh.feed)
    request = _blocking(Mesh.request)
    remove_handler = _blocking(Mesh.remove_handler)
    ready = _blocking(Mesh.ready)
    call_tool = _blocking(Mesh.call_tool)

    act = _wrapping(Mesh.act, lambda self, act: SyncAct(act, self._loop))
    claim = _wrapping(Mesh.claim, lambda self, claim: SyncClaim(claim, self._loop))
    reserve = _wrapping(Mesh.reserve, lambda self, hold: SyncHold(hold, self._loop))
    lease = _wrapping(Mesh.lease, lambda self, lease: SyncLease(lease, self._loop, self.lease_info))
    feature = _wrapping(Mesh.feature, _serving)
    tools = _wrapping(Mesh.tools, lambda _, tools: tools)
    trace = _wrapping(Mesh.trace, lambda _, trace: trace)

    def result(
        self,
        id: str,
        *,
        timeout: Duration | None = None,
        returns: TypeOf[T] | None = UNTYPED,
    ) -> T:
        """Waits for a task to end, and returns its result. See Mesh.result."""
        return self._loop.run(self._mesh.result(id, timeout=timeout, returns=returns))

    @overload
    def get(
        self,
        /,
        key: str,
        *,
        type: str | None = None,
        latest: bool = False,
        timeout: Duration | None = None,
    ) -> Record[Any]: ...

    @overload
    def get(
        self,
        /,
        key: str,
        *,
        type: TypeOf[T],
        latest: bool = False,
        timeout: Duration | None = None,
    ) -> Record[T | None]: ...

    def get(self, /, *args: Any, **options: Any) -> Any:
        return self._loop.run_here(self._mesh.get(*args, **options), self._mesh._connected)

    @overload
    def watch(self, prefix: str = "", *, type: TypeOf[T]) -> Iterator[Record[T | None]]: ...

    @overload
    def watch(self, prefix: str = "", *, type: None = None) -> Iterator[Record[Any]]: ...

    def watch(self, *args: Any, **options: Any) -> Any:
        return _watch(self, *args, **options)

    @overload
    def register_get(self, name: str, *, type: TypeOf[T]) -> Register[T | None]: ...

    @overload
    def register_get(self, name: str, *, type: None = None) -> Register[Any]: ...

    def register_get(self, *args: Any, **options: Any) -> Any:
        return self._loop.run(self._mesh.register_get(*args, **options))

    @overload
    def vote(self, name: str, option: str, *, reason: str | None = None) -> Decision: ...

    @overload
    def vote(self, name: Elector, *, slots: int = SLOTS) -> Elector: ...

    @overload
    def vote(self, *, slots: int = SLOTS) -> Callable[[Elector], Elector]: ...

    def vote(self, name: Any = None, *args: Any, **options: Any) -> Any:
        vote: Callable[..., Any] = self._mesh.vote
        if callable(name):
            return self._registering(vote(None, *args, **options))(name)
        made = vote(name, *args, **options)
        return self._registering(made) if name is None else self._loop.run(made)

    @overload
    def skill(self, name: SkillHandler, **options: Unpack[SkillOptions]) -> SkillHandler: ...

    @overload
    def skill(
        self, name: str | None = None, **options: Unpack[SkillOptions]
    ) -> Callable[[SkillHandler], SkillHandler]: ...

    def skill(self, name: Any = None, **options: Any) -> Any:
        if callable(name):
            return self.skill(**options)(name)
        return self._registering(self._mesh.skill(name, **options))

    @overload
    def on(
        self, type: str, *, batch: None = None, **options: Unpack[EventOptions]
    ) -> Callable[[EventHandler], EventHandler]: ...

    @overload
    def on(
        self, type: str, *, batch: int, **options: Unpack[EventOptions]
    ) -> Callable[[BatchHandler], BatchHandler]: ...

    def on(self, type: str, **options: Any) -> Any:
        return self._registering(self._mesh.on(type, **options))

    @overload
    def on_conflict(self, handler: ConflictHandler, *, slots: int = SLOTS) -> ConflictHandler: ...

    @overload
    def on_conflict(
        self, handler: None = None, *, slots: int = SLOTS
    ) -> Callable[[ConflictHandler], ConflictHandler]: ...

    def on_conflict(self, handler: Any = None, *, slots: int = SLOTS) -> Any:
        register: Any = self._registering(self._mesh.on_conflict(slots=slots))
        return register if handler is None else register(handler)

    @overload
    def on_mail(self, handler: MailHandler, **options: Unpack[MailOptions]) -> MailHandler: ...

    @overload
    def on_mail(
        self, handler: None = None, **options: Unpack[MailOptions]
    ) -> Callable[[MailHandler], MailHandler]: ...

    def on_mail(self, handler: Any = None, **options: Any) -> Any:
        register = self._registering(self._mesh.on_mail(**options))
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


_OVERLOADED = ("get", "offer", "on", "on_mail", "register_get", "skill", "vote", "watch")
for _name in (*_OVERLOADED, "on_conflict", "run"):
    functools.update_wrapper(getattr(SyncMesh, _name), getattr(Mesh, _name))  # for help()


def connect_sync(
    agent: str = "",
    *,
    node: str | int | None = None,
    url: str | None = None,
    timeout: Duration = 5.0,
    grace: Duration = GRACE,
    version: str | None = None,
) -> SyncMesh:
    """Connects an agent with the blocking client: `with starling.connect_sync() as mesh:`.

    Without `with`, as in a notebook, the connection lasts until close() or until the program exits.

    Args:
        agent, node, url, timeout, grace, version: As for connect().

    Returns:
        The connected client.

    Raises:
        NoNode: None of your nodes is running on this machine.
        NodeUnreachable: No node is listening on the socket.
    """
    return SyncMesh(Mesh(agent, selected_node(node, url), timeout, grace, version))
