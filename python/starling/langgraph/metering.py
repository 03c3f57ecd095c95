"""Counts the tokens of a served graph's models through LangChain's callbacks, and charges them."""

from __future__ import annotations

import asyncio
import time
from concurrent.futures import Future
from typing import Any
from uuid import UUID

from langchain_core.callbacks import BaseCallbackHandler
from langchain_core.outputs import LLMResult

from ..adapters import metering
from ..adapters.metering import Tokens
from ..errors import Invalid
from ..task import Task


class Meter(BaseCallbackHandler):
    """Create it in the event loop of the task's worker. Its callbacks never wait."""

    run_inline = True
    raise_error = True

    def __init__(self, task: Task[Any], limits: tuple[str, ...]) -> None:
        self.loop = asyncio.get_running_loop()
        self._task, self._limits = task, limits
        self._requests: dict[UUID, tuple[str, float]] = {}  # with their models and starts
        self._bookings: list[Future[None]] = []

    def handlers(self) -> list[BaseCallbackHandler]:
        return [self, _Gate(self)] if self._limits else [self]

    async def flush(self) -> None:
        """Returns when the requests that have ended are booked."""
        for booking in list(self._bookings):
            await asyncio.shield(asyncio.wrap_future(booking))
            if booking in self._bookings:
                self._bookings.remove(booking)

    async def admit(self) -> None:
        await self.flush()
        await metering.check_limits(self._task, self._limits)

    def on_chat_model_start(self, serialized: Any, *_: Any, **run: Any) -> None:
        model = (run.get("metadata") or {}).get("ls_model_name") or (serialized or {}).get("name")
        self._requests[run["run_id"]] = str(model or ""), time.monotonic()

    def on_llm_start(self, serialized: Any, *_: Any, **run: Any) -> None:
        if self._limits:
            raise Invalid(
                f"{(serialized or {}).get('name')} is not a chat model, so it reports no tokens",
                "use a chat model, or remove budget=",
            )

    def on_llm_end(self, response: LLMResult, **run: Any) -> None:
        if used := self._book(run["run_id"], response, is_due=True):
            metering.require_usage(self._limits, used)

    def on_llm_error(self, error: BaseException, **run: Any) -> None:
        self._book(run["run_id"], run.get("response"), is_due=False)

    def _book(self, call: UUID, response: LLMResult | None, is_due: bool) -> Tokens | None:
        if (request := self._requests.pop(call, None)) is None:
            return None
        # Each of several choices carries the usage of the whole request.
        messages = [
            getattr(x[0], "message", None) for x in getattr(response, "generations", ()) if x
        ]
        usage: Any = next(filter(None, (getattr(x, "usage_metadata", None) for x in messages)), {})
        if usage.get("total_cost") == 0:  # LangChain marks a response from its cache in this way
            return None
        taken = usage.get("input_tokens") or 0
        made = max(usage.get("output_tokens") or 0, (usage.get("total_tokens") or 0) - taken)
        cached = (usage.get("input_token_details") or {}).get("cache_read") or 0
        used = Tokens(request[0], taken, made, cached, is_due)
        booking = metering.book(self._task, self._limits, used, time.monotonic() - request[1])
        self._bookings.append(asyncio.run_coroutine_threadsafe(booking, self.loop))
        return used


class _Gate(BaseCallbackHandler):
    """Checks the budget before a request. LangChain calls it in a thread for an awaited request.

    It cannot be a coroutine, because LangChain ignores their errors before a blocking request.
    """

    raise_error = True
    ignore_llm = ignore_chain = ignore_agent = ignore_retriever = ignore_custom_event = True

    def __init__(self, meter: Meter) -> None:
        self._meter = meter

    def on_chat_model_start(self, *_: Any, **__: Any) -> None:
        if asyncio._get_running_loop() is self._meter.loop:
            raise Invalid(
                "a coroutine of a graph with a budget makes a blocking request to its model",
                "await ainvoke() or astream() there",
            )
        asyncio.run_coroutine_threadsafe(self._meter.admit(), self._meter.loop).result()
