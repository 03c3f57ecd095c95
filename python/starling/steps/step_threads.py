"""Runs the function of a blocking step in a thread, while the event loop drives the step."""

from __future__ import annotations

import asyncio
import concurrent.futures
import functools
import queue
from collections.abc import Callable
from contextlib import suppress
from contextvars import copy_context
from typing import Any

from ..workers.runs import Run

LOOP_LOOK = 1.0  # seconds between two checks whether the event loop was closed


class StepThread:
    """The event loop awaits a call of this object for each try, and the caller's thread serves it.

    If the step `has_limit`, each try gets a helper thread instead, which the step can leave behind.
    A step that `is_locked` waits for that thread, which must not outlive the lock.
    """

    def __init__(
        self,
        function: Callable[[], Any],
        loop: asyncio.AbstractEventLoop,
        run: Run,
        has_limit: bool,
        is_locked: bool,
    ) -> None:
        self._function, self._loop, self._has_limit = function, loop, has_limit
        self._run = run
        self._awaits_late_try = has_limit and is_locked
        self._tries: queue.SimpleQueue[Callable[[], None] | None] = queue.SimpleQueue()

    async def __call__(self) -> Any:
        ended: asyncio.Future[tuple[Any, BaseException | None]] = self._loop.create_future()
        if not self._has_limit:
            self._tries.put(functools.partial(copy_context().run, self._try_here, ended))
        else:
            await self._try_in_helper(ended)
        value, error = await ended
        if error is not None:
            raise error
        return value

    def serve(self, step: concurrent.futures.Future[Any]) -> None:
        """Runs the tries in the calling thread until the step has ended."""
        step.add_done_callback(lambda _: self._tries.put(None))
        while not self._loop.is_closed():
            with suppress(queue.Empty):
                if (one_try := self._tries.get(timeout=LOOP_LOOK)) is None:
                    return
                one_try()
        if not step.done():
            raise asyncio.CancelledError

    async def _try_in_helper(self, ended: asyncio.Future[Any]) -> None:
        threads = self._run.threads
        thread = threads.helpers.start(functools.partial(copy_context().run, self._try, ended))
        try:
            await asyncio.shield(ended)
        except asyncio.CancelledError:
            threads.watch(self._run.id, thread, ended.done)
            if self._awaits_late_try:
                await ended
            raise

    def _try_here(self, ended: asyncio.Future[Any]) -> None:
        try:
            self._try(ended)()
        except BaseException:  # such as SystemExit, which belongs to this thread
            self._announce(ended, None, asyncio.CancelledError())
            raise

    def _try(self, ended: asyncio.Future[Any]) -> Callable[[], None]:
        """Returns a function that passes the outcome to the event loop."""
        value: Any = None
        error: BaseException | None = None
        try:
            value = self._function()
        except Exception as raised:
            error = raised
        except BaseException as raised:
            if not self._has_limit:
                raise
            error = asyncio.CancelledError()
            if not isinstance(raised, asyncio.CancelledError):
                error = RuntimeError(f"the step's thread ended with {raised!r}")
        return functools.partial(self._announce, ended, value, error)

    def _announce(self, ended: asyncio.Future[Any], *outcome: Any) -> None:
        with suppress(RuntimeError):  # the loop was closed meanwhile
            self._loop.call_soon_threadsafe(_settle, ended, outcome)


def _settle(future: asyncio.Future[Any], result: object) -> None:
    if not future.done():
        future.set_result(result)
