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
    """Everything that an agent can do. Durations are seconds.

    The mesh is an agent's view through one node. When that node restarts, streams and
    skills go on by themselves, and calls wait for it up to `timeout`.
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
        """Ends handlers, streams and connections. Values and offered tasks stay in the mesh."""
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
        """Makes a function do the tasks of this skill, `slots` at a time.

        Without a name, as in `@mesh.skill`, the skill is named after the function.
        The function gets the data of the task; a parameter called `task` gets the task itself.
        Its return value is the result. It may raise Retry(after=20) or Reject("why"). After any
        other error the task is tried again. A function that is no coroutine runs in a thread.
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
        """Makes a function get the events of a type: `@mesh.on("order.paid")`.

        `log.*` stands for all types that begin so. Without a group it gets every event, one after
        the other, from now on or `since` a time such as "10:00"; one on which it fails is not
        repeated.

        The members of a `group` share the events: each is handled by one of them, those of one
        subject in order. What the function returns is told as an event of the type `out`, once,
        even if a member dies and another one handles the event again. It may raise
        Retry(after=20), and events of other subjects go on, or Reject("why"). With `batch=20` it
        gets a list of up to so many events. It has `limit` seconds, 60 by default. `out`, `batch`
        and `limit` require a group. A function that is no coroutine runs in a thread.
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
        """Returns when the node knows all handlers of this mesh; raises its refusal."""
        for handler in list(self._handlers):
            await asyncio.shield(handler.ready)

    async def run(self) -> None:
        """Serves until Ctrl-C or SIGTERM, or until this call is cancelled."""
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
        """Holds a name while a block runs: `async with mesh.lease("nightly") as lease:`.

        `within`: how long to wait for it; then, or at once, NotApplied names the `.holder`. The
        lease is renewed by itself. If that fails for a whole `term` the block ends with LeaseLost.
        """
        return Lease(self, name, term, within, more)

    def act(self, key: str, what: str, *, within: float = 30.0) -> Act:
        """Does something about a strict key, alone: `async with mesh.act("customer/a", "call") as
        act:`.

        It waits up to `within` seconds for its turn. The rules of the mesh are asked as the block
        begins: Deferred names whose turn it is. Others may write the key meanwhile.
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
        """Works on several things, alone: `async with mesh.claim(["src/db/**"]):`.

        A pattern is a name, or FOLDER/** for a folder and all below it. Names of one `project`
        alone are compared. `under` is the id of a claim within which this one is.
        """
        return Claim(self, patterns, reason, project, under)

    def trace(self, reason: str = "") -> Trace:
        """Connects all that is done in `with mesh.trace("customer complained"):`.

        Each write and each task in the block carries the id of the trace. A handler continues the
        trace of its task.
        """
        return Trace(reason)

    # ---- nodes

    async def status(self) -> Status:
        """How this node is doing."""
        return Status.of(await self._node.call("GET", "/v1/status"))

    async def members(self) -> list[Member]:
        """The nodes of the mesh, as this node sees them."""
        members: list[Member] = []
        async for page in self._pages("/v1/members", "id"):
            members += map(Member.of, page["items"])
        return members

    async def agents(self) -> list[Agent]:
        """The agents that are attached to any node of the mesh, with their skills."""
        agents: list[Agent] = []
        async for page in self._pages("/v1/agents", "last"):
            agents += map(Agent.of, page["items"])
        return agents

    async def watch_members(self) -> AsyncGenerator[Member, None]:
        """Every member, then each as it changes, for ever. After a restart of this node all come
        again."""
        events = self._node.events("/v1/events")
        try:
            async for name, document in events:
                if name == "member" and "member" in document:
                    yield Member.of(document["member"], document)
        finally:
            await events.aclose()

    async def request(self, method: str, path: str, fields: dict[str, Any] | None = None) -> Any:
        """Any request of the local interface, such as ("GET", "/v1/mesh"); the document it gives.

        Use it for requests without a method here. If the answer to a change gets lost, the call
        raises ConnectionLost.
        """
        return await self._node.call(method, path, fields)


def connect(agent: str = "", *, node: str | int | None = None, timeout: float = 5.0) -> Mesh:
    """Connects an agent to the mesh: `async with starling.connect("sales") as mesh:`.

    `agent` is who acts, for people and for those who ask why. `node` is a node of `starling dev`
    (dev-2 or 2) or unix:PATH; else STARLING_NODE, else the first node of the running
    `starling dev`. `timeout`: seconds that a call waits for its answer, also over a restart.
    """
    return Mesh(agent, node, timeout)
