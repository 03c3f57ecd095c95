"""Puts the steps and waits of a run into requests of limited size."""

from __future__ import annotations

import asyncio
import math
from collections.abc import Awaitable, Callable
from contextlib import suppress
from contextvars import Context
from typing import TypeAlias, cast

from ..codec.values import to_json
from ..named_errors import WaitUnknown
from ..records import Document
from ..tracing import current_trace
from .delivery import Call, Delivery

NAMES_MAX = 1000  # of one request
BEGIN_BYTES = 256 * 1024  # of the waits that share a request

Send: TypeAlias = Callable[[str, Document, float], Awaitable[Document]]


class AwaitCalls:
    """The requests that await the open waits of a run. `call` sends one."""

    def __init__(self, delivery: Delivery) -> None:
        self._delivery = delivery
        self._awaits: dict[asyncio.Task[None], tuple[set[str], bool]] = {}  # names and `idle`

    def forget(self, call: Call) -> None:
        for job in [job for job, (names, _) in self._awaits.items() if call.name in names]:
            del self._awaits[job]
            job.cancel()

    def update(self, send: Send, *, is_idle: bool) -> None:
        """Makes the await calls agree with the open waits. It keeps the calls that are right.

        Storing `send` would make a cycle, and leave each run to the garbage collector.
        """
        missing = dict.fromkeys(self._delivery.listening)
        kept = [call for call, (_, was_idle) in self._awaits.items() if was_idle == is_idle]
        if sum(len(self._awaits[call][0]) for call in kept) < len(missing):
            kept = [call for call in kept if len(self._awaits[call][0]) > NAMES_MAX // 2]
        for call in list(self._awaits):
            if call in kept:
                for name in self._awaits[call][0]:
                    del missing[name]
            else:
                del self._awaits[call]
                call.cancel()
        names = list(missing)
        for start in range(0, len(names), NAMES_MAX):
            chunk = names[start : start + NAMES_MAX]
            job = self._delivery.spawn(self._await(send, chunk, is_idle))
            self._awaits[job] = set(chunk), is_idle

    async def _await(self, send: Send, names: list[str], is_idle: bool) -> None:
        job, delivery = cast(asyncio.Task[None], asyncio.current_task()), self._delivery
        try:
            try:
                report = await send("await", {"names": names, "idle": is_idle}, math.inf)
            finally:
                self._awaits.pop(job, None)
        except Exception as error:
            for call in [delivery.listening[name] for name in names]:
                if isinstance(error, WaitUnknown):
                    delivery.reopen(call)
                else:
                    delivery.ended(call, error)
        else:
            for step in report["steps"]:
                delivery.ended(delivery.listening[step["name"]], step)
        delivery.poke()


def groups_of(calls: list[Call]) -> list[list[Call]]:
    """Splits calls into requests. A request has a limited size, and one cause for all its waits."""
    if len(calls) == 1:
        return [calls]
    groups: list[list[Call]] = [[]]
    size, cause = 0, None
    for call in calls:
        own, own_cause = len(call.name), cause
        if call.context is not None:
            trace = call.context.run(current_trace)
            own_cause = trace._traceparent if trace else ""
            with suppress(Exception):  # the request raises it again
                own = len(to_json(call.fields))
        is_full = size + own > BEGIN_BYTES or len(groups[-1]) == NAMES_MAX
        if groups[-1] and (is_full or cause not in (None, own_cause)):
            groups.append([])
            size = 0
        groups[-1].append(call)
        size, cause = size + own, own_cause
    return groups


def context_of(calls: list[Call]) -> Context | None:
    return next((call.context for call in calls if call.context is not None), None)
