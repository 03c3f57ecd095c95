"""An agent's place in the mesh: `async with starling.connect("sales") as mesh:`."""

from __future__ import annotations

import asyncio
import signal
import threading
from collections.abc import AsyncGenerator, Callable, Generator, Iterable
from types import TracebackType
from typing import Any, TypeAlias, TypeVar, overload

from .acts import Act
from .agreement import Agreement
from .claims import Claim
from .contracts import Contracts
from .errors import Invalid
from .events import Events, Since, Subscriber
from .groups import Member as GroupMember
from .handlers import check_handler, skill_name_of
from .leases import Lease
from .local_node import LocalNode
from .mail import Mail
from .places import node_place
from .records import Agent, Member, Status
from .skills import Skill
from .state import State
from .tools import Tools
from .tracing import Trace
from .work import Work

Handler = TypeVar("Handler", bound=Callable[..., Any])
Serving: TypeAlias = Skill | Subscriber | GroupMember

SLOTS_MAX = 256
BATCH_MAX = 256
HANDLER_LIMIT = 60.0  # seconds


class Mesh(State, Contracts, Events, Mail, Agreement, Work, Tools):
    """An agent's asyncio connection to the mesh. Durations are in seconds.

    The agent is connected through one node. If that node restarts, streams and skills resume
    automatically, and calls wait for it for up to `timeout`.
    """

    def __init__(self, agent: str, node: str | int | None, timeout: float) -> None:
        super().__init__(agent)
        self._where = node
        self._timeout = timeout
        self._handlers: dict[Serving, asyncio.Task[None]] = {}
        self._attached: asyncio.Task[None] | None = None

    def __repr__(self) -> str:
        place = self._connected.path if self._connected else "not connected"
        return f"<mesh for {self.agent or 'an agent without a name'} at {place}>"

    # ---- connecting

    async def __aenter__(self) -> Mesh:
        place = node_place(self._where)
        node = LocalNode(place.path, self._timeout)
        try:
            await node.meet(patience=self._timeout if place.is_dev else 0.0)
        except BaseException:
            await node.close()
            raise
        self._connected = node
        self._attached = asyncio.get_running_loop().create_task(self._attach())
        return self

    def __await__(self) -> Generator[Any, None, Mesh]:
        """mesh = await starling.connect(..), for who calls close() later."""
        return self.__aenter__().__await__()

    async def __aexit__(
        self,
        kind: type[BaseException] | None,
        error: BaseException | None,
        at: TracebackType | None,
    ) -> None:
        await self.close()

    async def close(self) -> None:
        """Stops handlers, streams and connections.

        Values and submitted tasks remain in the mesh.
        """
        if self._connected is None:
            return
        handlers, self._handlers = self._handlers, {}
        await asyncio.gather(*(handler.close() for handler in handlers))
        for serving in handlers.values():
            serving.cancel()
        if self._attached is not None:
            self._attached.cancel()
        await asyncio.gather(*handlers.values(), return_exceptions=True)
        await self._end_receipts()
        await self._connected.close()

    # ---- handlers

    @overload
    def skill(self, name: Handler, *, slots: int = 1) -> Handler: ...

    @overload
    def skill(self, name: str | None = None, *, slots: int = 1) -> Callable[[Handler], Handler]: ...

    def skill(self, name: Any = None, *, slots: int = 1) -> Any:
        """Registers a function as a worker for this skill, running up to `slots` tasks at a
        time.

        Without a name, as in `@mesh.skill`, the skill is named after the function. The function
        receives the task's data; a parameter called `task` receives the task itself. Its return
        value is the result. It may raise Retry(after=20) or Reject("why"). After any other
        exception, the task is retried. A function that is not a coroutine runs in a thread.
        """
        if callable(name):
            return self.skill(slots=slots)(name)
        if name is not None and not (isinstance(name, str) and name):
            raise Invalid(f"invalid skill name: {name!r}", 'write @mesh.skill("NAME")')
        if not 1 <= slots <= SLOTS_MAX:
            raise Invalid(f"skill {name!r}: slots={slots}", f"slots are 1 to {SLOTS_MAX}")

        def serve(handler: Handler) -> Handler:
            check_handler(handler)
            self._begin(Skill(self, name or skill_name_of(handler), slots, handler))
            return handler

        return serve

    def on(
        self,
        type: str,
        *,
        group: str = "",
        out: str = "",
        batch: int | None = None,
        since: Since = None,
        limit: float | None = None,
    ) -> Callable[[Handler], Handler]:
        """Registers a function as the handler of an event type: `@mesh.on("order.paid")`.

        `log.*` matches all types with that prefix. Without a group, the handler receives every
        event in order, starting now or `since` a time such as "10:00". An event on which it fails
        is not redelivered.

        The consumers of a `group` divide the events: each event goes to one consumer, and events
        with the same subject are handled in order. The return value is published exactly once as an
        event of type `out`, even if a consumer fails and another handles the event again. The
        handler may raise Retry(after=20), which does not block other subjects, or Reject("why").
        With `batch=20`, it receives a list of up to 20 events. `limit` is its timeout in seconds,
        60 by default. `out`, `batch` and `limit` require a group. A function that is not a
        coroutine runs in a thread.
        """
        if not isinstance(type, str) or not type:
            given = "a function" if callable(type) else repr(type)
            raise Invalid(
                f"mesh.on() needs an event type, got {given}",
                'write @mesh.on("order.paid"), once for each type or pattern',
            )
        for option, value in (("out", out or None), ("batch", batch), ("limit", limit)):
            if value is not None and not group:
                raise Invalid(
                    f"mesh.on({type!r}): {option}= has no effect without group=",
                    f'add group="NAME", or remove {option}=',
                )
        if batch is not None and not 1 <= batch <= BATCH_MAX:
            raise Invalid(f"mesh.on({type!r}): invalid batch={batch}", f"use 1 to {BATCH_MAX}")
        seconds = HANDLER_LIMIT if limit is None else limit
        if seconds < 0.001:
            raise Invalid(f"mesh.on({type!r}): invalid limit={limit}", "use at least 0.001 seconds")

        def listen(handler: Handler) -> Handler:
            check_handler(handler)
            if group:
                member = GroupMember(self, type, handler, group, out, batch, since, seconds)
                self._begin(member)
            else:
                self._begin(Subscriber(self, type, since, handler))
            return handler

        return listen

    def _begin(self, handler: Serving) -> None:
        self._handlers[handler] = asyncio.get_running_loop().create_task(handler.serve())

    async def ready(self) -> None:
        """Waits until the node has registered all handlers. Raises if the node rejects one."""
        for handler in list(self._handlers):
            await asyncio.shield(handler.ready)

    async def run(self) -> None:
        """Runs the handlers until Ctrl-C or SIGTERM, or until this call is cancelled."""
        await self.ready()
        stop = asyncio.Event()
        loop = asyncio.get_running_loop()
        is_main = threading.current_thread() is threading.main_thread()
        signals = [signal.SIGINT, signal.SIGTERM] if is_main else []
        before = [signal.getsignal(each) for each in signals]
        for each in signals:
            loop.add_signal_handler(each, stop.set)
        try:
            await stop.wait()
        finally:
            for each, handler in zip(signals, before, strict=True):
                loop.remove_signal_handler(each)
                signal.signal(each, handler)

    # ---- leases and traces

    def lease(self, name: str, *, term: float = 10.0, within: float = 0.0, **more: Any) -> Lease:
        """Holds a lease while a block runs: `async with mesh.lease("nightly") as lease:`.

        `within` is how long to wait for the lease. If it is still held after that, or immediately
        without `within`, the call raises NotApplied with the `.holder`. The lease is renewed
        automatically. If renewal fails for a whole `term`, the block raises LeaseLost.
        """
        return Lease(self, name, term, within, more)

    def act(self, key: str, what: str, *, within: float = 30.0) -> Act:
        """Opens an exclusive section on a strict key.

        Use it as `async with mesh.act("customer/a", "call") as act:`. It waits up to `within`
        seconds for access. The policy is checked when the block begins; Deferred names the agent
        that has priority. Other clients can still write the key during the act.
        """
        return Act(self, key, what, within)

    def claim(
        self,
        patterns: str | Iterable[str],
        *,
        reason: str = "",
        project: str = "",
        under: str = "",
    ) -> Claim:
        """Takes an advisory lock on paths: `async with mesh.claim(["src/db/**"]):`.

        A pattern is a name, or FOLDER/** for a directory and everything in it. Claims conflict only
        within the same `project`. `under` is the id of a parent claim.
        """
        return Claim(self, patterns, reason, project, under)

    def trace(self, reason: str = "") -> Trace:
        """Groups the operations of a block into a trace: `with mesh.trace("customer
        complained"):`.

        Each write and task in the block carries the trace id. A handler continues the trace of its
        task.
        """
        return Trace(reason)

    # ---- nodes

    async def status(self) -> Status:
        """Returns the status of this node."""
        return Status.of(await self._node.call("GET", "/v1/status"))

    async def members(self) -> list[Member]:
        """Returns the members of the mesh, as this node sees them."""
        members: list[Member] = []
        async for page in self._pages("/v1/members", "id"):
            members += map(Member.of, page["items"])
        return members

    async def agents(self) -> list[Agent]:
        """Returns the agents that are connected to any node, with their skills."""
        agents: list[Agent] = []
        async for page in self._pages("/v1/agents", "last"):
            agents += map(Agent.of, page["items"])
        return agents

    async def watch_members(self) -> AsyncGenerator[Member, None]:
        """Yields every member, then each change.

        After the node restarts, it yields all members again.
        """
        events = self._node.events("/v1/events")
        try:
            async for name, document in events:
                if name == "member" and "member" in document:
                    yield Member.of(document["member"], document)
        finally:
            await events.aclose()

    async def request(self, method: str, path: str, fields: dict[str, Any] | None = None) -> Any:
        """Sends any HTTP API request, such as ("GET", "/v1/mesh"), and returns the response.

        Use it for routes that have no method here. If the response to a write is lost, the call
        raises ConnectionLost.
        """
        return await self._node.call(method, path, fields)


def connect(agent: str = "", *, node: str | int | None = None, timeout: float = 5.0) -> Mesh:
    """Connects an agent to the mesh: `async with starling.connect("sales") as mesh:`.

    `agent` is the name under which its actions are recorded. `node` is a node of `starling dev`
    (dev-2 or 2) or unix:PATH. It defaults to STARLING_NODE, and then to the first node of the
    running `starling dev`. `timeout` is how many seconds a call waits for its response, including
    across a node restart.
    """
    return Mesh(agent, node, timeout)
