"""Runs the functions of one run's steps, and stores their results."""

from __future__ import annotations

import asyncio
import time
from collections.abc import Callable
from contextlib import suppress
from types import CoroutineType
from typing import Any

from ..codec.shapes import Shape
from ..errors import Error
from ..records import Document
from ..workers.runs import DATA_TYPES
from . import step_ids, step_pools
from .closing import TO_THREAD, LateWork
from .delivery import STEPS_LOOK, Call, Link
from .enclosing import started_by
from .step_values import may_pass, replayed_and_sent, typed_result


class StepExecutor:
    """It adds each stored result to `recorded`."""

    def __init__(self, link: Link, recorded: dict[str, Document]) -> None:
        self.late = LateWork()
        self.sent = self.late.results
        self._link = link
        self._delivery = link.delivery
        self._recorded = recorded

    async def execute(
        self, log: object, call: Call, function: Callable[[], Any], shape: Shape | None
    ) -> Any:
        """Sets the outcome of the step, and returns its typed result."""
        name, began, has_returned = call.name, time.monotonic(), False
        try:
            try:
                # The node may already have the result of a try that was cancelled too late.
                is_sent = name in self.sent
                result = self.sent[name] if is_sent else await self._run(log, call, function)
                has_returned = True
            finally:
                self._delivery.returned(call)
            whole = shape.whole(result) if shape else result
            value, sent = replayed_and_sent(f"step {name}: result", whole)
            typed = None if shape is None else typed_result(name, value, shape)
            took_ms = int(1000 * (time.monotonic() - began))
            fields = {"name": name, "value": sent, "took_ms": took_ms}
            try:
                if call.follows_wait:
                    await self._delivery.let_waits_pass(call)
                call.outcome = await self._store(fields, value)
            except asyncio.CancelledError:
                self._store_anyway(call, fields, value)
                raise
        except Exception as error:
            call.outcome, call.is_unfit = error, has_returned and not may_pass(error)
            return None
        return typed

    async def _run(self, log: object, call: Call, function: Callable[[], Any]) -> Any:
        choices, context = self._delivery.choices, ""
        failures = choices.failures_of(call.name)
        if self._link.epoch:  # a fake task has none
            context = f"{self._link.epoch};{failures};"
            context += choices.key_of(call.name)
        step_pools.install()
        execution = step_ids.inside(context)
        execution.enclosing = log, call, {}
        if context and choices.knows(call.name):
            execution.before_request = getattr(self._link, "await_receipts", None)  # an Attempt
        token = started_by.set(execution.enclosing)
        call.is_in_function = True
        try:
            with execution:
                value = function()
                if type(value) is CoroutineType and value.cr_code is TO_THREAD:
                    self.late.in_thread.add(call.name)
                while type(value) not in DATA_TYPES and hasattr(type(value), "__await__"):
                    value = await value
                return value
        finally:
            call.is_in_function = False
            step_ids.reset(token)

    async def _store(self, fields: Document, value: Any) -> Document:
        name = fields["name"]
        self.sent[name] = value
        try:
            await self._link.store("step", fields)
        except Error as error:
            if error.changed == "no":
                self.sent.pop(name, None)
            raise
        self.sent.pop(name, None)
        step = self._recorded[name] = {"name": name, "kind": "step", "value": value}
        return step

    def _store_anyway(self, call: Call, fields: Document, value: Any) -> None:
        """The effect of a cancelled step has happened, so a later try must not repeat it."""

        async def store() -> None:
            await asyncio.sleep(STEPS_LOOK)  # a failing handler first drops its unsent gave_up
            with suppress(Error):
                await self._store(fields, value)

        def forget(_: object) -> None:
            del self._delivery.running[work]
            self._delivery.poke()

        if not self._delivery.is_over:
            self._delivery.running[work := Call("", "save", 0.0, call)] = None
            self._delivery.spawn(store()).add_done_callback(forget)
