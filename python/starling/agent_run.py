"""One run of an Agent: its connection, its hooks and its handlers.

    connect ──> startup hooks ──> handlers serve ──> drain ──> shutdown hooks ──> close

Invariants:
  I1  Handlers run only between the last startup hook and the first shutdown hook.
  I2  The shutdown hooks run if and only if all startup hooks have returned.
  I3  SIGTERM lets a hook finish. Ctrl-C, or a second signal, cancels it, and no further
      startup hook begins.
"""

from __future__ import annotations

import asyncio
import inspect
import signal
import threading
from collections.abc import Callable, Coroutine, Hashable
from contextlib import suppress
from contextvars import ContextVar, copy_context
from dataclasses import dataclass, field
from typing import Any, TypeAlias, TypeVar

from .blocking import SyncMesh
from .client.loop_thread import LoopThread
from .errors import Invalid
from .mesh import Mesh
from .transport import forks
from .transport.local_node import log
from .workers.handlers import check_handler, is_async
from .workers.runs import Run

Registration: TypeAlias = Callable[[Mesh], object]
Hook = TypeVar("Hook", bound=Callable[[], object])


@dataclass(eq=False)
class Definition:
    """The handlers that an Agent's decorators have collected, and the runs that use them."""

    handlers: dict[Hashable, Registration] = field(default_factory=dict)
    startup: list[Callable[[], object]] = field(default_factory=list)
    shutdown: list[Callable[[], object]] = field(default_factory=list)
    runs: list[AgentRun] = field(default_factory=list)
    # The run that a handler or hook belongs to.
    current: ContextVar[AgentRun] = field(default_factory=lambda: ContextVar("starling_agent"))


class _BorrowedLoop(LoopThread):
    """The running event loop, for calls from other threads. Closing it leaves the loop running."""

    def __init__(self) -> None:
        self._generation = forks.generation()
        self._is_ending = False
        self._loop = asyncio.get_running_loop()
        self._thread = threading.current_thread()

    def close(self) -> None:
        self._is_ending = True


class _BorrowedMesh(SyncMesh):
    """It shares the connection, so a plain handler can lend its slot to a subtask."""

    def __init__(self, mesh: Mesh, loop: LoopThread) -> None:
        self._mesh = mesh
        self._loops = {forks.generation(): loop}


class AgentRun:
    """Create it in its event loop. Only signal(), stop() and add() are thread safe."""

    def __init__(self, definition: Definition, mesh: Mesh) -> None:
        self.mesh = mesh
        self._loop = _BorrowedLoop()
        self.sync_mesh: SyncMesh = _BorrowedMesh(mesh, self._loop)
        self._definition = definition
        self._thread = threading.current_thread()
        self._context = copy_context()
        self._context.run(definition.current.set, self)
        self._signals = 0
        self._is_urgent = False
        self._step: asyncio.Task[object] | None = None
        self._has_started = False  # all startup hooks have returned
        self._is_serving = False

    async def start(self) -> bool:
        """Returns whether the handlers are serving, which a signal prevents. close() follows."""
        self._definition.runs.append(self)
        await self.mesh.__aenter__()
        for hook in self._definition.startup:
            if self._is_urgent or not await self._interruptible(_call_hook(hook)):
                return False
        self._has_started = True
        if self._signals:
            return False
        self._is_serving = True
        for registration in list(self._definition.handlers.values()):
            self._register(registration)
        return await self._interruptible(self.mesh.ready())

    async def wait(self, *, may_exit: bool, watches: bool = True) -> None:
        """Returns after a signal and its drain. Raises if a handler cannot be served any more."""
        if self._is_serving:
            await self.mesh._run(may_exit=may_exit, watches=watches)

    async def close(self) -> None:
        """Stops what still runs, calls the shutdown hooks and disconnects."""
        self._is_serving = False
        try:
            await self.mesh._close_handlers(self.mesh._grace)
            if self._has_started:
                await self._shut_down()
        finally:
            self._definition.runs.remove(self)
            self._loop.close()
            await self.mesh.close()

    async def _shut_down(self) -> None:
        first: Exception | None = None
        for hook in reversed(self._definition.shutdown):
            try:
                await self._interruptible(_call_hook(hook))
            except Exception as error:
                if first is not None:
                    log.error("another shutdown hook failed", exc_info=error)
                first = first or error
        if first is not None:
            raise first

    async def _interruptible(self, work: Coroutine[Any, Any, object]) -> bool:
        """Returns False if a signal cancelled the work (I3)."""
        step = self._step = asyncio.create_task(work, context=self._context.copy())
        try:
            await step
        except asyncio.CancelledError:
            caller = asyncio.current_task()
            if not self._signals or (caller is not None and caller.cancelling()):
                raise
            return False
        finally:
            self._step = None
        return True

    def add(self, registration: Registration) -> None:
        """Registers a handler that was defined while the agent is running."""
        if not self._is_serving:
            return
        if threading.current_thread() is self._thread:
            self._register(registration)
        else:
            self._loop.post(self._register, registration)

    def _register(self, registration: Registration) -> None:
        if self._is_serving:
            self._context.copy().run(registration, self.mesh)

    def signal(self, number: int) -> None:
        self._loop.post(self._on_signal, number)

    def stop(self) -> None:
        """Like SIGTERM, but repeating it does not cut the drain short."""
        self._loop.post(lambda: None if self._signals else self._on_signal(signal.SIGTERM))

    def _on_signal(self, number: int) -> None:
        self._signals += 1
        self.mesh._on_signal(number)
        self._is_urgent = number == signal.SIGINT or self._signals > 1
        if self._step is not None and (self._is_urgent or self._is_serving):
            self._step.cancel()


def checked_hook(hook: Hook) -> Hook:
    check_handler(hook)
    try:
        inspect.signature(hook).bind()
    except TypeError:
        name = getattr(hook, "__name__", repr(hook))
        raise Invalid(
            f"the hook {name} needs arguments, but it receives none",
            "remove its parameters, and use agent.mesh to reach the mesh",
        ) from None
    except ValueError:  # some functions written in C have no signature
        pass
    return hook


async def _call_hook(hook: Callable[[], object]) -> None:
    await Run("a hook", None).call(hook, is_async(hook), ())


async def cancel_and_wait(task: asyncio.Task[None]) -> None:
    """Ends a task whose outcome no longer matters."""
    task.cancel()
    await asyncio.wait([task])
    with suppress(asyncio.CancelledError):
        task.exception()
