"""The exceptions that the calls of one run have raised, and which of them escaped its handler."""

from __future__ import annotations

import asyncio
from dataclasses import dataclass
from typing import NoReturn

from .errors import Failed

ESCAPED_BYTES = 600
REMEMBERED_MAX = 1000  # each exception keeps the variables of its frames alive


class StepFailed(Failed):
    """A step has used all of its `attempts`. If this escapes, the task is dead-lettered.

    `step` is the name of the step, and `__cause__` is the exception of its last try.
    """

    step: str
    attempts: int


@dataclass(slots=True)
class Failure:
    error: BaseException
    names: list[str]  # the call that raised it, and then the enclosing steps that it has left
    is_final: bool = False  # another attempt would fail in the same way
    is_unfit: bool = False  # the step's own function has returned, but its result is of no use
    number: int = 0  # among the failures of that name in all runs

    @property
    def escaped(self) -> list[str]:
        """The nested calls that this failure has come from, as far as a choice has room."""
        room = ESCAPED_BYTES
        return [name for name in self.names[:-1] if (room := room - len(name.encode()) - 3) >= 0]


class Failures:
    def __init__(self) -> None:
        self._by_id: dict[int, Failure] = {}

    def add(self, failure: Failure, nested: set[str] | None = None) -> None:
        """`nested` names the calls inside the step that has failed."""
        for inner in self.behind(failure.error) if nested else ():
            if nested and inner.names[-1] in nested:
                failure.names[:0] = inner.names
                failure.is_final |= inner.is_final
        self._by_id[id(failure.error)] = failure
        if len(self._by_id) > REMEMBERED_MAX:
            del self._by_id[next(iter(self._by_id))]

    def behind(self, error: BaseException) -> list[Failure]:
        """Follows groups and causes, each as far as the first failure of a call.

        An exception that merely leaves an `except` block does not raise that block's failure again.
        """
        found: list[Failure] = []
        seen: set[int] = set()
        # A link counts only if the links before it have added nothing to `found`.
        links: list[tuple[BaseException | None, int | None]] = [(error, None)]
        while links:
            each, count = links.pop()
            if each is None or id(each) in seen or count not in (None, len(found)):
                continue
            seen.add(id(each))
            if id(each) in self._by_id:
                found.append(self._by_id[id(each)])
                continue
            links.append((each.__cause__, len(found)))
            # Before Python 3.11.3, asyncio.timeout does not name its cause.
            if type(each) is TimeoutError and isinstance(each.__context__, asyncio.CancelledError):
                links.append((each.__context__, len(found)))
            if isinstance(each, BaseExceptionGroup):
                links += [(member, None) for member in reversed(each.exceptions)]
        return found


def raise_unchanged(error: BaseException) -> NoReturn:
    """Inside an `except` block, `raise` would replace the context that the error already has."""
    context = error.__context__
    try:
        raise error
    finally:
        if context is not None:
            error.__context__ = context
