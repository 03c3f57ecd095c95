"""An agent's place in the mesh: `async with starling.connect("sales") as mesh:`."""

from __future__ import annotations

import asyncio
import math
from collections.abc import AsyncGenerator, Callable, Generator, Iterable, Mapping
from types import TracebackType
from typing import Any, Literal, Unpack, overload

from .acts import Act
from .asking import Asking
from .bids import Bid
from .causes import Causes
from .claims import Claim
from .client.accepting import Accepting
from .client.offers import retry_fields
from .client.signatures import SkillHandler, SkillOptions
from .client.skill_names import note_skill
from .client.waking import Waking
from .conflicts import Conflicts
from .contracts import Contracts
from .dead_letters import DeadLetters
from .deploys.builds import (
    Build,
    check_repeatable,
    check_version,
    checked_changed,
    checked_revision,
)
from .durations import Duration, in_seconds
from .errors import Invalid
from .events import Events
from .features import Features
from .groups import Groups
from .leases import Lease
from .limits import Limits
from .listings import Listings
from .mail import Mail
from .marks import Marks
from .member_records import AgentInfo, Member, Status
from .named_errors import AgentMismatch
from .output import Outputs
from .overview import Overviews
from .pauses import Pauses
from .questions import Questions
from .schedules import Schedules
from .search import Search
from .sql import Sql
from .steps.attempts import SUSPEND_AFTER
from .task_locks import TaskLocks
from .tools import Tools
from .transactions import Transactions
from .transport.connection_string import selected_node, wanted_url
from .transport.local_node import LocalNode
from .transport.places import node_place
from .transport.remote_node import RemoteNode
from .transport.session import GRACE
from .transport.wire import given, not_a_string, query_of, timeout_field
from .upgrades import Upgrades
from .votes import Votes
from .watches import Watches
from .work import Work
from .workers.bidding import Bidding, BidFunction
from .workers.handlers import SLOTS_MAX, Handler, check_handler, skill_name_of
from .workers.inputs import decoding, decoding_bid
from .workers.mail_handler import MailHandlers
from .workers.skills import Skill, description_of
from .workers.supervisor import Registration


class Mesh(
    Search,
    Waking,
    Accepting,
    Causes,
    Watches,
    Conflicts,
    Contracts,
    Events,
    Mail,
    Limits,
    Listings,
    Marks,
    Outputs,
    Overviews,
    Transactions,
    Pauses,
    TaskLocks,
    Questions,
    Schedules,
    Sql,
    Upgrades,
    Votes,
    Work,
    DeadLetters,
    Asking,
    Tools,
    Groups,
    Features,
    MailHandlers,
):
    """An agent's asyncio connection to the mesh. Durations are in seconds.

    The agent is connected through one node. If that node restarts, streams and skills resume
    automatically, and calls wait for it for up to `timeout`.
    """

    def __init__(
        self,
        agent: str,
        node: str | int | None,
        timeout: Duration,
        grace: Duration = GRACE,
        version: str | None = None,
    ) -> None:
        timeout, grace = in_seconds(timeout), in_seconds(grace)
        if agent and not isinstance(agent, str):
            raise not_a_string("agent's name", agent)
        super().__init__(agent)
        if not isinstance(grace, int | float) or not 0 <= grace < math.inf:
            raise Invalid(f"invalid grace={grace!r}", "pass a number of seconds, 0 or more")
        check_version(version)
        self._grace, self._version = grace, version
        self._revision: str | None = None  # of an Agent
        self._where = node
        self._timeout = timeout
        self._attached: asyncio.Task[None] | None = None

    def __repr__(self) -> str:
        place = self._connected.address if self._connected else "not connected"
        return f"<mesh for {self.agent or 'an agent without a name'} at {place}>"

    # ---- connecting

    async def __aenter__(self) -> Mesh:
        if self._connected is not None and not self._node.is_closed:
            return self  # as in `async with await connect()`
        node: LocalNode
        if url := wanted_url(self._where):
            node, patience = RemoteNode(url, self._timeout), 0.0
        else:
            place = node_place(self._where)
            node = LocalNode(place.path, self._timeout)
            patience = self._timeout if place.is_dev else 0.0
        try:
            await node.meet(patience)
            if node.is_remote:
                self._take_name((await node.call("GET", "/v1/token"))["agent"])
        except BaseException:
            await node.close()
            raise
        self._connected = node
        self._attached = asyncio.get_running_loop().create_task(self._attach())
        return self

    def _take_name(self, agent: str) -> None:
        if self.agent and agent and self.agent != agent:
            raise AgentMismatch(
                f"the token belongs to the agent {agent!r}, not to {self.agent!r}",
                f"use that name, or run starling token create --agent {self.agent}",
            )
        self.agent = agent or self.agent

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
        await self._node.finish_recording()
        await self._node.close()

    def _after_fork(self) -> None:
        super()._after_fork()
        self._attached = None

    # ---- handlers

    @overload
    def skill(self, name: SkillHandler, **options: Unpack[SkillOptions]) -> SkillHandler: ...

    @overload
    def skill(
        self, name: str | None = None, **options: Unpack[SkillOptions]
    ) -> Callable[[SkillHandler], SkillHandler]: ...

    def skill(
        self,
        name: Any = None,
        *,
        slots: int = 1,
        description: str | None = None,
        labels: Mapping[str, Any] | None = None,
        bid: Bid | BidFunction | None = None,
        validate: bool = False,
        suspend_after: Duration = SUSPEND_AFTER,
        attempts: int | None = None,
        retry_for: Duration | None = None,
        backoff_min: Duration | None = None,
        backoff_max: Duration | None = None,
        revision: str | None = None,
        changed: Mapping[str, Literal["reuse", "repeat", "add"]] | None = None,
        repeatable: bool = False,
    ) -> Any:
        """Registers a function as a worker for a skill: `@mesh.skill("price")`.

        The function receives the task's data, decoded as its annotation says; data that does not
        fit is dead-lettered. A parameter called `task`, or annotated as Task, receives the task
        itself. The return value is the result. The function may raise Retry(after=20) or
        Reject("why"). After any other exception, the task is retried. A function that is not a
        coroutine runs in a thread.

        Defining a skill again on this connection replaces it. Running tasks finish with the old
        function.

        Args:
            name: The skill. Without it, as in `@mesh.skill`, the function's name is used.
            slots: How many tasks the function may run at a time.
            description: What the skill does, for people and models. The default is the function's
                docstring, up to 1,024 bytes.
            labels: The values that a task's `require` is matched against.
            bid: A fixed Bid, or a function that receives a task's data and returns one. That
                function and the handler may raise Decline.
            validate: Also check annotations such as `int`, `dict` and TypedDicts. Dataclasses,
                pydantic models, enums, times, UUID and Decimal are always decoded and checked.
            suspend_after: A function that has only waited for this many seconds, as in Task.sleep,
                is cancelled, and its task is resumed later. That happens at once if the worker
                drains, or if 64 others of the skill wait here. It also happens shortly before the
                run limit. With math.inf, only a drain or the run limit does it.
            attempts, retry_for, backoff_min, backoff_max: The retries of the skill's tasks, as for
                Mesh.offer. Those of an offer, and then those of the policy, take precedence.
            revision: A text such as "1". Builds with the same agent name and revision continue each
                other's tasks without an acceptance. Raise it when a recorded name or value changes
                its meaning.
            changed: How this code differs from the records of the tasks that it continues. It
                accepts no task. Each key is the name of a call, or the skill of an unnamed subtask,
                and `*` matches any text. "add" lets a new call begin before recorded ones, "repeat"
                drops a record, and "reuse" on an old and a new name passes the record on.
            repeatable: The default for the steps of the skill, as for Task.step. Saves and waits,
                apart from reservations, still keep a task with its build.

        Returns:
            A decorator, which returns the function unchanged.

        Raises:
            Invalid: An option or an annotation cannot be used.
            TypeError: The function needs other arguments.
        """
        suspend_after = in_seconds(suspend_after)
        retries = retry_fields(attempts, retry_for, backoff_min, backoff_max)
        bare, name = (name, None) if callable(name) else (None, name)
        if name is not None and not (isinstance(name, str) and name):
            raise Invalid(f"invalid skill name: {name!r}", 'write @mesh.skill("NAME")')
        if not isinstance(slots, int) or not 1 <= slots <= SLOTS_MAX:
            raise Invalid(f"skill {name!r}: slots={slots!r}", f"slots must be 1 to {SLOTS_MAX}")
        if not isinstance(suspend_after, int | float) or not suspend_after >= 0:
            raise Invalid(
                f"skill {name!r}: suspend_after={suspend_after!r}",
                "pass a number of seconds, 0 or more",
            )

        revision = checked_revision(revision) or self._revision
        remedies = checked_changed(changed)
        check_repeatable(repeatable)

        def serve(handler: Handler) -> Handler:
            check_handler(handler)
            skill = name or skill_name_of(handler)
            function = decoding(handler, "task", validate)
            bidder = decoding_bid(bid, handler, validate)
            build = Build.of(handler, self._version, revision, remedies)

            def make() -> Skill:
                text = description_of(handler) if description is None else description
                bidding = Bidding(text, labels, bidder)
                bidding.fields |= retries | ({"repeatable": True} if repeatable else {})
                return Skill(self, skill, slots, function, bidding, suspend_after, build)

            self._begin(Registration(("skill", skill), handler, make), replace=True)
            note_skill(handler, skill)
            return handler

        return serve if bare is None else serve(bare)

    # ---- leases

    def lease(
        self,
        name: str,
        *,
        term: Duration = 10.0,
        timeout: Duration = 0.0,
        holder: str | None = None,
        quorum_timeout: Duration | None = None,
    ) -> Lease:
        """Holds a lease while a block runs: `async with mesh.lease("nightly") as lease:`.

        Args:
            name: The name of the lease.
            term: The lease duration (TTL) in seconds. The lease is renewed automatically.
            timeout: How many seconds to wait if another client holds the lease.
            holder: The name to display, instead of this agent's.
            quorum_timeout: How long the node keeps trying to reach a quorum.

        Returns:
            A context manager, which raises the errors below.

        Raises:
            NotApplied: Another client holds the lease; see `.holder`. After a wait, the error is
                also a TimeoutError.
            LeaseLost: Renewal failed for a whole `term`.
        """
        more = given(holder=holder, timeout_ms=timeout_field(quorum_timeout, "quorum_timeout"))
        return Lease(self, name, in_seconds(term), in_seconds(timeout), more)

    def act(self, key: str, what: str, *, timeout: Duration = 30.0, id: str | None = None) -> Act:
        """Opens an exclusive section on a strict key.

        Use it as `async with mesh.act("customer/a", "call") as act:`. The policy is checked when
        the block begins. Other clients can still write the key during the act.

        Args:
            key: A strict key.
            what: A description of the act, for people.
            timeout: How many seconds to wait for other acts on the key.
            id: An idempotency key. The block of a later act on the key with this id runs, but its
                fields are not written: within an hour, or in any later try of a task's step.

        Returns:
            A context manager, which raises the errors below.

        Raises:
            Deferred: The policy gives another agent priority.
            Conflict: Another client changed a field that the act sets.
            LeaseLost: The act was lost, and nothing was written.
        """
        return Act(self, key, what, in_seconds(timeout), id)

    def claim(
        self,
        patterns: str | Iterable[str],
        *,
        reason: str = "",
        project: str = "",
        under: str = "",
    ) -> Claim:
        """Takes an advisory lock on paths: `async with mesh.claim(["src/db/**"]):`.

        Args:
            patterns: Each is a name, or FOLDER/** for a directory and everything in it.
            reason: Why the paths are claimed.
            project: Claims conflict only within the same project.
            under: The id of a parent claim, which this one may overlap. An enclosing block is not
                the parent by default.

        Returns:
            A context manager, which raises the errors below.

        Raises:
            Claimed: Another agent has an overlapping claim.
            LeaseLost: The claim was lost.
        """
        return Claim(self, patterns, reason, project, under)

    async def claims(self, project: str = "") -> list[dict[str, Any]]:
        """Lists the claims that are held.

        Args:
            project: Only the claims of this project.

        Returns:
            The claims, each with its `id`, `agent`, `patterns` and `reason`.
        """
        listing = await self._node.call("GET", "/v1/claims" + query_of({"in": project}))
        return list(listing["items"])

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
        async for page in self._pages("/v1/members"):
            members += map(Member.of, page["items"])
        return members

    async def agents(self) -> list[AgentInfo]:
        """Returns the agents that are connected to any node, with their skills."""
        agents: list[AgentInfo] = []
        async for page in self._pages("/v1/agents"):
            agents += map(AgentInfo.of, page["items"])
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
        """Sends any HTTP API request. Use it for routes and fields that have no method here.

        Args:
            method: Such as "GET".
            path: Such as "/v1/mesh", with its query.
            fields: The JSON body.

        Returns:
            The response.

        Raises:
            ConnectionLost: The response to a write was lost.
            Error: The subclass for the node's error.
        """
        return await self._node.call(method, path, fields)


def connect(
    agent: str = "",
    *,
    node: str | int | None = None,
    url: str | None = None,
    timeout: Duration = 5.0,
    grace: Duration = GRACE,
    version: str | None = None,
) -> Mesh:
    """Connects an agent to the mesh: `async with starling.connect("sales") as mesh:`.

    Args:
        agent: The name under which its actions are recorded. A remote client has its token's name.
        node: A node's name, a prefix of its id, unix:PATH or a connection string; 2 stands for
            dev-2. It defaults to STARLING_NODE, then to STARLING_URL, and then to the first node of
            the running `starling dev`.
        url: The connection string of a mesh on other machines, or a file that holds one.
        timeout: How many seconds a call waits for its response, including across a node restart.
            The default grows to ten round trips where the mesh has very long paths.
        grace: How many seconds running handlers get to finish after SIGTERM, and to end after they
            were asked to stop.
        version: A text such as a commit's id. Workers with different versions have different
            builds, which matters if prompts or settings live outside the handler's package.

    Returns:
        A client, which connects when it is entered or awaited.

    Raises:
        NoNode: None of your nodes is running on this machine.
        NodeUnreachable: No node is listening on the socket, or at any address of the string.
        ServerUntrusted: No node has a certificate that the connection string accepts.
    """
    return Mesh(agent, selected_node(node, url), timeout, grace, version)
