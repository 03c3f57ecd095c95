"""Agents as importable objects: handlers are declared at module level, and connect later."""

from __future__ import annotations

import asyncio
import sys
from collections.abc import AsyncIterator, Callable, Hashable, Mapping
from contextlib import asynccontextmanager, nullcontext
from contextvars import ContextVar
from typing import Any, Literal, Unpack, overload

from .agent_run import AgentRun, Definition, Hook, Registration, cancel_and_wait, checked_hook
from .bids import Bid
from .blocking import SyncMesh
from .client.loop_thread import is_loop_running
from .client.signatures import (
    BatchHandler,
    EventHandler,
    EventOptions,
    MailHandler,
    MailOptions,
    SkillHandler,
    SkillOptions,
)
from .client.skill_names import note_skill
from .conflicts import ConflictHandler
from .deploys.builds import checked_revision
from .durations import Duration, in_seconds
from .errors import Failed, Invalid
from .events import Since
from .features import FEATURE_SLOTS, FeatureHandler, check_feature_handler
from .mesh import Mesh
from .steps.attempts import SUSPEND_AFTER
from .transport.local_node import log
from .transport.session import GRACE
from .votes import Elector, check_elector
from .workers.bidding import Bidding, BidFunction
from .workers.consults import SLOTS, check_consulted
from .workers.handlers import arguments_of, check_handler, skill_name_of
from .workers.supervisor import stop_signals

is_loading = ContextVar("starling_loading", default=False)  # `python -m starling run` imports


class Agent:
    """An agent whose handlers are declared before it connects: `agent = starling.Agent("pricing")`.

    Its decorators return the function unchanged, so a test can import and call it. Start the agent
    with run(), serve() or running(), or with `python -m starling run module:agent`. It may run
    again after it has stopped, and on several nodes at once. A handler that is declared while the
    agent runs starts at once.

    Args:
        name: The name under which its actions are recorded and its messages arrive.
        node: The node to connect to, as for connect().
        timeout: How many seconds a call waits for its response.
        grace: How many seconds running handlers get to finish when the agent drains.
        version: A text such as a commit's id, as for connect().
        revision: The default `revision` of its skills, as for Mesh.skill.

    Raises:
        Invalid: The name is empty, or `grace` is not a number of seconds.
    """

    def __init__(
        self,
        name: str,
        *,
        node: str | int | None = None,
        timeout: Duration = 5.0,
        grace: Duration = GRACE,
        version: str | None = None,
        revision: str | None = None,
    ) -> None:
        if not isinstance(name, str) or not name:
            raise Invalid(f"invalid agent name: {name!r}", 'write starling.Agent("pricing")')
        self.name: str = name
        self.grace: float = in_seconds(grace)  # seconds
        self._where, self._timeout, self._version = node, timeout, version
        self._checker = Mesh(name, node, timeout, grace, version)  # it only checks options
        self._revision = checked_revision(revision)
        self._definition = Definition()

    def __repr__(self) -> str:
        return f"<Agent {self.name}: {'running' if self._definition.runs else 'not running'}>"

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
        """Declares a function as the worker of a skill: `@agent.skill` or `@agent.skill("name")`.

        The function behaves as with Mesh.skill. Declaring a skill again replaces it.

        Args:
            name: The skill. The default is the name of the function.
            slots: How many tasks run at a time.
            description: What the skill does, for people and models. The default is the docstring.
            labels: What a task's `require` is matched against.
            bid: A fixed Bid, or a function that receives a task's data and returns one.
            validate: Whether to check the data against annotations such as `int` or `dict` too.
            suspend_after: After how many seconds a function that only waits is suspended.
            attempts, retry_for, backoff_min, backoff_max: The retries of the skill's tasks, as for
                Mesh.offer. Those of an offer, and then those of the policy, take precedence.
            revision, changed, repeatable: How its tasks pass between builds, as for Mesh.skill.

        Returns:
            The function, or a decorator that returns it.

        Raises:
            Invalid: An option is out of range, or the function is a generator.
            TypeError: The function needs more than the data and the task.
        """
        options = SkillOptions(slots=slots, description=description, labels=labels, bid=bid)
        options |= {"validate": validate, "suspend_after": suspend_after, "revision": revision}
        options |= {"attempts": attempts, "retry_for": retry_for, "repeatable": repeatable}
        options |= {"backoff_min": backoff_min, "backoff_max": backoff_max, "changed": changed}
        if callable(name):
            return self.skill(**options)(name)
        self._checker.skill(name, **options)
        Bidding("" if description is None else description, labels, bid)

        def declare(handler: SkillHandler) -> SkillHandler:
            check_handler(handler)
            arguments_of(handler)
            skill: str = name or skill_name_of(handler)
            self._add(skill, lambda mesh: mesh.skill(skill, **options)(handler))
            note_skill(handler, skill)
            return handler

        return declare

    @overload
    def on(
        self, type: str, *, batch: None = None, **options: Unpack[EventOptions]
    ) -> Callable[[EventHandler], EventHandler]: ...

    @overload
    def on(
        self, type: str, *, batch: int, **options: Unpack[EventOptions]
    ) -> Callable[[BatchHandler], BatchHandler]: ...

    def on(
        self,
        type: str,
        *,
        group: str = "",
        out: str = "",
        batch: int | None = None,
        since: Since = None,
        run_limit: Duration | None = None,
        attempts: int | None = None,
        backoff: Duration | None = None,
        slots: int | None = None,
        ordered: bool = True,
        validate: bool = False,
        replace: bool = False,
    ) -> Any:
        """Declares a function as a handler of events: `@agent.on("order.paid", group="billing")`.

        The function behaves as with Mesh.on. The options from `out` to `ordered`, except `since`,
        require a group.

        Args:
            type: The event type, or a prefix followed by `*`.
            group: The consumer group. Without one, the handler receives every event.
            out: The type under which the return value is published, exactly once.
            batch: The handler receives lists of up to this many events.
            since: Where to start. The default is the moment at which the agent starts.
            run_limit: How many seconds one call may take.
            attempts: After how many failures an event is dead-lettered.
            backoff: How many seconds pass before the first redelivery.
            slots: How many calls run at a time.
            ordered: Whether events without a subject are handled in order.
            validate: Whether to check the data against annotations such as `int` or `dict` too.
            replace: Whether this handler replaces earlier ones of the same type and group.

        Returns:
            A decorator that returns the function.

        Raises:
            Invalid: An option is out of range or needs a group, or the function is a generator.
        """
        options = EventOptions(group=group, out=out, since=since, run_limit=run_limit)
        options.update({"attempts": attempts, "backoff": backoff, "slots": slots})
        options.update({"ordered": ordered, "validate": validate, "replace": replace})

        def decorator_of(mesh: Mesh) -> Callable[[Any], object]:
            return mesh.on(type, batch=batch, **options)

        decorator_of(self._checker)

        def declare(handler: Any) -> Any:
            check_handler(handler)
            self._add(object(), lambda mesh: decorator_of(mesh)(handler))
            return handler

        return declare

    def on_conflict(self, handler: ConflictHandler) -> ConflictHandler:
        """Declares this agent's handler of conflicts, as for Mesh.on_conflict, and returns it."""
        check_consulted(handler)
        self._add(("consulted", "conflict"), lambda mesh: mesh.on_conflict(handler))
        return handler

    @overload
    def on_mail(self, handler: MailHandler, **options: Unpack[MailOptions]) -> MailHandler: ...

    @overload
    def on_mail(
        self, handler: None = None, **options: Unpack[MailOptions]
    ) -> Callable[[MailHandler], MailHandler]: ...

    def on_mail(
        self,
        handler: Any = None,
        *,
        attempts: int | None = None,
        backoff: Duration | None = None,
        validate: bool = False,
        replace: bool = False,
    ) -> Any:
        """Declares a function as the handler of this agent's messages: `@agent.on_mail`.

        Args:
            handler: The function, which behaves as with Mesh.on_mail.
            attempts: After how many failures a message is undeliverable. The default is no limit.
            backoff: How many seconds pass before the first redelivery.
            validate: Whether to check the data against annotations such as `int` or `dict` too.
            replace: Whether this handler replaces earlier handlers of messages.

        Returns:
            The function, or a decorator that returns it.

        Raises:
            Invalid: An option is out of range, or the function is a generator.
        """
        options = MailOptions(
            attempts=attempts, backoff=backoff, validate=validate, replace=replace
        )
        self._checker.on_mail(**options)

        def declare(handler: MailHandler) -> MailHandler:
            check_handler(handler)
            self._add(object(), lambda mesh: mesh.on_mail(handler, **options))
            return handler

        return declare if handler is None else declare(handler)

    @overload
    def vote(self, handler: Elector, *, slots: int = SLOTS) -> Elector: ...

    @overload
    def vote(self, *, slots: int = SLOTS) -> Callable[[Elector], Elector]: ...

    def vote(self, handler: Any = None, *, slots: int = SLOTS) -> Any:
        """Declares the function that casts this agent's votes, as with Mesh.vote: `@agent.vote`.

        Args:
            handler: The function, which receives a VoteRequest.
            slots: How many requests it handles at a time.
        """

        def declare(handler: Elector) -> Elector:
            check_elector(handler, slots)
            self._add(("vote",), lambda mesh: mesh.vote(handler, slots=slots))
            return handler

        return declare if handler is None else declare(handler)

    def feature(
        self,
        name: str,
        *,
        version: int = 1,
        fingerprint: str | None = None,
        slots: int = FEATURE_SLOTS,
        run_limit: Duration | None = None,
    ) -> Callable[[FeatureHandler], FeatureHandler]:
        """Declares a function as the definition of a feature. See Mesh.feature."""

        def decorator_of(mesh: Mesh) -> Callable[[Any], object]:
            return mesh.feature(
                name, version=version, fingerprint=fingerprint, slots=slots, run_limit=run_limit
            )

        decorator_of(self._checker)

        def declare(handler: FeatureHandler) -> FeatureHandler:
            check_feature_handler(handler)
            self._add(("feature", name), lambda mesh: decorator_of(mesh)(handler))
            return handler

        return declare

    def _add(self, key: Hashable, registration: Registration) -> None:
        self._definition.handlers[key] = registration
        for run in list(self._definition.runs):
            run.add(registration)

    def on_startup(self, hook: Hook) -> Hook:
        """Declares a function that runs after the agent has connected, before any handler.

        Startup hooks run in the order of their declaration. If one raises, the agent does not
        start, and no shutdown hook runs. A function that is not a coroutine runs in a thread.

        Args:
            hook: A function without parameters. It may use `agent.mesh`.

        Returns:
            The function.

        Raises:
            Invalid: The function needs arguments, or is a generator.
        """
        self._definition.startup.append(checked_hook(hook))
        return hook

    def on_shutdown(self, hook: Hook) -> Hook:
        """Declares a function that runs after the handlers have stopped, while still connected.

        Shutdown hooks run in reverse order of their declaration. If one raises, the others still
        run, and then the call that ran the agent raises the first error.

        Args:
            hook: A function without parameters. It may use `agent.mesh`.

        Returns:
            The function.

        Raises:
            Invalid: The function needs arguments, or is a generator.
        """
        self._definition.shutdown.append(checked_hook(hook))
        return hook

    # ---- the connection

    @property
    def mesh(self) -> Mesh:
        """The connection of the running agent. Raises Failed if the agent is not running."""
        return self._current_run().mesh

    @property
    def sync_mesh(self) -> SyncMesh:
        """The same connection without `await`, for handlers that are not coroutines."""
        return self._current_run().sync_mesh

    def _current_run(self) -> AgentRun:
        if (own := self._definition.current.get(None)) is not None:
            return own
        runs = list(self._definition.runs)
        if not runs:
            raise Failed(
                f"the agent {self.name!r} is not running, so it has no connection",
                "use agent.mesh in a handler or hook, or inside `async with agent.running():`",
            )
        if len(runs) > 1:
            raise Failed(
                f"the agent {self.name!r} is running {len(runs)} times, each with a connection",
                "outside handlers and hooks, use `async with agent.running() as mesh:`",
            )
        return runs[0]

    # ---- running

    def run(self, *, node: str | int | None = None) -> None:
        """Runs the agent in a new event loop until Ctrl-C, SIGTERM or stop().

        SIGTERM drains the agent: it takes no new work, and running work gets the grace period.
        Ctrl-C or a second signal stops running work at once. The call logs one line when the agent
        is ready, or prints it to standard error if logging is not configured.

        Args:
            node: The node to connect to, instead of the agent's own.

        Raises:
            Invalid: An event loop is already running in this thread.
            Error: The agent cannot connect, or a handler cannot be served any more. An exception
                from a hook is raised as it is.
        """
        if is_loading.get():
            raise Invalid(
                "the module calls agent.run() while it is imported",
                'put the call under `if __name__ == "__main__":`',
            )
        if is_loop_running():
            raise Invalid(
                "agent.run() was called inside a running event loop",
                "use `await agent.serve()` or `async with agent.running():`",
            )
        asyncio.run(self._serve(node, handle_signals=True, on_ready=self._announce))

    async def serve(self, *, node: str | int | None = None, handle_signals: bool = False) -> None:
        """Runs the agent in the current event loop until stop(), or until this call is cancelled.

        stop() drains the agent, and cancellation stops running work at once. The shutdown hooks run
        in both cases.

        Args:
            node: The node to connect to, instead of the agent's own.
            handle_signals: Whether to handle Ctrl-C and SIGTERM as run() does. By default they are
                left to the application. Python delivers signals only to the main thread.

        Raises:
            Error: The agent cannot connect, or a handler cannot be served any more. An exception
                from a hook is raised as it is.
        """
        await self._serve(node, handle_signals, lambda run: None)

    @asynccontextmanager
    async def running(self, *, node: str | int | None = None) -> AsyncIterator[Mesh]:
        """Runs the agent while a block runs: `async with agent.running() as mesh:`.

        The block begins when the node has registered all handlers. When it ends, the agent drains;
        if it raises, running work is stopped at once. Signals are left to the application, and the
        process is never ended: a handler that hangs only keeps its slot until it returns.

        Args:
            node: The node to connect to, instead of the agent's own.

        Returns:
            A context manager that gives the agent's connection.

        Raises:
            Error: The agent cannot connect, or a handler could not be served until the end of the
                block. An exception from a hook is raised as it is.
        """
        run = self._new_run(node)
        try:
            await run.start()
            waiting = asyncio.create_task(run.wait(may_exit=False, watches=False))
            try:
                yield run.mesh
                run.stop()
                await waiting
            finally:
                await cancel_and_wait(waiting)
        finally:
            await run.close()

    def stop(self) -> None:
        """Drains the agent wherever it runs in this process, as SIGTERM does.

        The call returns at once, so a handler or another thread may make it. It does nothing if the
        agent is not running.
        """
        for run in list(self._definition.runs):
            run.stop()

    def _new_run(self, node: str | int | None) -> AgentRun:
        where = self._where if node is None else node
        mesh = Mesh(self.name, where, self._timeout, self.grace, self._version)
        mesh._revision = self._revision
        return AgentRun(self._definition, mesh)

    async def _serve(
        self, node: str | int | None, handle_signals: bool, on_ready: Callable[[AgentRun], None]
    ) -> None:
        run = self._new_run(node)
        with stop_signals(run.signal) if handle_signals else nullcontext():
            try:
                if await run.start():
                    on_ready(run)
                await run.wait(may_exit=handle_signals)
            finally:
                await run.close()

    def _announce(self, run: AgentRun) -> None:
        names = ", ".join(handler.name for handler in run.mesh._handlers) or "no handlers"
        line = f"agent {self.name} is ready ({names}); Ctrl-C stops it"
        if log.hasHandlers():
            log.info("%s", line)
        else:
            print(line, file=sys.stderr, flush=True)
