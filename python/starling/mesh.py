"""An agent's place in the mesh: `async with starling.connect("sales") as mesh:`."""

from __future__ import annotations

import asyncio
import math
from collections.abc import AsyncGenerator, Callable, Generator, Iterable, Mapping
from types import TracebackType
from typing import Any, overload

from .acts import Act
from .agreement import Agreement
from .bidding import Bidding, BidFunction
from .bids import Bid
from .claims import Claim
from .contracts import Contracts
from .errors import Invalid
from .events import Events
from .groups import Groups
from .handlers import SLOTS_MAX, Handler, check_handler, skill_name_of
from .leases import Lease
from .local_node import LocalNode
from .mail import Mail
from .mail_handler import MailHandlers
from .places import node_place
from .policy import Policy
from .records import Agent, Member, Status
from .session import GRACE
from .skills import Skill
from .tools import Tools
from .tracing import Trace
from .watches import Watches
from .wire import query_of
from .work import Work


class Mesh(Policy, Watches, Contracts, Events, Mail, Agreement, Work, Tools, Groups, MailHandlers):
    """An agent's asyncio connection to the mesh. Durations are in seconds.

    The agent is connected through one node. If that node restarts, streams and skills resume
    automatically, and calls wait for it for up to `timeout`.
    """

    def __init__(
        self, agent: str, node: str | int | None, timeout: float, grace: float = GRACE
    ) -> None:
        super().__init__(agent)
        if not isinstance(grace, int | float) or not 0 <= grace < math.inf:
            raise Invalid(f"invalid grace={grace!r}", "pass a number of seconds, 0 or more")
        self._grace = grace
        self._where = node
        self._timeout = timeout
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

        Running handlers are cancelled, and their work goes to other workers without using up an
        attempt. Values and submitted tasks remain in the mesh.
        """
        if self._connected is None or self._node.is_closed:
            return
        self._node.check_caller()
        await self._close_handlers(self._grace)
        if self._attached is not None:
            self._attached.cancel()
        await self._end_receipts()
        await self._node.close()

    def _after_fork(self) -> None:
        super()._after_fork()
        self._attached = None

    # ---- handlers

    @overload
    def skill(
        self,
        name: Handler,
        *,
        slots: int = 1,
        description: str = "",
        labels: Mapping[str, Any] | None = None,
        bid: Bid | BidFunction | None = None,
    ) -> Handler: ...

    @overload
    def skill(
        self,
        name: str | None = None,
        *,
        slots: int = 1,
        description: str = "",
        labels: Mapping[str, Any] | None = None,
        bid: Bid | BidFunction | None = None,
    ) -> Callable[[Handler], Handler]: ...

    def skill(
        self,
        name: Any = None,
        *,
        slots: int = 1,
        description: str = "",
        labels: Mapping[str, Any] | None = None,
        bid: Bid | BidFunction | None = None,
    ) -> Any:
        """Registers a function as a worker for this skill, running up to `slots` tasks at a
        time.

        Without a name, as in `@mesh.skill`, the skill is named after the function. The function
        receives the task's data; a parameter called `task` receives the task itself. Its return
        value is the result. It may raise Retry(after=20) or Reject("why"). After any other
        exception, the task is retried. A function that is not a coroutine runs in a thread.

        `description` tells people and models what the skill does. A task's `require` is matched
        against `labels`. `bid` is a fixed Bid, or a function that receives a task's data and
        returns one. That function and the handler may raise Decline("why").
        """
        if callable(name):
            return self.skill(slots=slots, description=description, labels=labels, bid=bid)(name)
        if name is not None and not (isinstance(name, str) and name):
            raise Invalid(f"invalid skill name: {name!r}", 'write @mesh.skill("NAME")')
        if not 1 <= slots <= SLOTS_MAX:
            raise Invalid(f"skill {name!r}: slots={slots}", f"slots must be 1 to {SLOTS_MAX}")

        def serve(handler: Handler) -> Handler:
            check_handler(handler)
            skill = name or skill_name_of(handler)
            self._begin(
                lambda: Skill(self, skill, slots, handler, Bidding(description, labels, bid))
            )
            return handler

        return serve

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

    async def claims(self, project: str = "") -> list[dict[str, Any]]:
        """Lists the claims that are held, each with its `id`, `agent`, `patterns` and `reason`.

        With `project`, it lists only the claims of that project.
        """
        listing = await self._node.call("GET", "/v1/claims" + query_of({"in": project}))
        return list(listing["items"])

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

    async def metrics(self) -> str:
        """Returns the metrics of this node in the Prometheus text format."""
        return str(await self._node.call("GET", "/metrics"))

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


def connect(
    agent: str = "", *, node: str | int | None = None, timeout: float = 5.0, grace: float = GRACE
) -> Mesh:
    """Connects an agent to the mesh: `async with starling.connect("sales") as mesh:`.

    `agent` is the name under which its actions are recorded. `node` is a node of `starling dev`
    (dev-2 or 2) or unix:PATH. It defaults to STARLING_NODE, and then to the first node of the
    running `starling dev`. `timeout` is how many seconds a call waits for its response, including
    across a node restart. `grace` is how many seconds running handlers get to finish after SIGTERM,
    and to end after they were asked to stop.
    """
    return Mesh(agent, node, timeout, grace)
