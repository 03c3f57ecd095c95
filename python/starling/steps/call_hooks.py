"""What the blocks around a step or a wait do before it begins. They see no call inside a step."""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Iterator
from contextlib import AbstractContextManager, contextmanager
from contextvars import ContextVar
from typing import Any, TypeAlias

from . import step_ids

Hook: TypeAlias = Callable[[str, bool], Awaitable[None]]  # the name, and whether it is a replay
Guard: TypeAlias = Callable[[str, str], Awaitable[None]]  # the name and the kind

hooks: ContextVar[tuple[Hook, ...]] = ContextVar("starling_call_hooks", default=())
_guards: ContextVar[tuple[Guard, ...]] = ContextVar("starling_call_guards", default=())
_is_in_guard = ContextVar("starling_in_guard", default=False)


@contextmanager
def setting(variable: ContextVar[Any], value: Any) -> Iterator[None]:
    token = variable.set(value)
    try:
        yield
    finally:
        step_ids.reset(token)


def watching(hook: Hook) -> AbstractContextManager[None]:
    """No call begins, and no outcome is delivered, while a hook runs."""
    return setting(hooks, (*hooks.get(), hook))


def guarding(guard: Guard) -> AbstractContextManager[None]:
    """Unlike a hook, a guard may wait as the task does. Its own waits pass no guard."""
    return setting(_guards, (*_guards.get(), guard))


def is_unobserved() -> bool:
    """Whether the context has neither a hook nor a guard."""
    return not (hooks.get() or _guards.get())


async def pass_guards(of_run: list[Guard], name: str, kind: str) -> None:
    """Awaits the guards of the whole run and then those of the context, the outermost first."""
    if (of_run or _guards.get()) and not _is_in_guard.get():
        with setting(_is_in_guard, True):
            for guard in (*of_run, *_guards.get()):
                await guard(name, kind)
