"""The worker's own code. A context that deploys new code loads an edited copy of this file."""

from collections.abc import Awaitable, Callable
from typing import Any

EDIT = ('value["count"] + 1', '1 + value["count"]')


def increment(value: Any) -> Any:
    return {**value, "count": value["count"] + 1}


def increment_both(one: Any, other: Any) -> Any:
    return tuple({**value, "count": value["count"] + 1} for value in (one, other))


async def step(task: Any, name: str, work: Callable[[], Awaitable[None]], **options: Any) -> None:
    async def function() -> None:
        await work()

    await task.step(name, function, **options)
