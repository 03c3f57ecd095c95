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
from ..adapters.stream_usage import StreamUsage, counts_in, counts_of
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
        self._streams: dict[UUID, StreamUsage] = {}  # of the requests that have had a chunk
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

    def on_llm_new_token(self, token: Any, **run: Any) -> None:
        used = self._streams.setdefault(run["run_id"], StreamUsage())
        used.add(*_counts_of(_usage_of(run.get("chunk"))))

    def on_llm_end(self, response: LLMResult, **run: Any) -> None:
        if used := self._book(run["run_id"], response, None):
            metering.require_usage(self._limits, used)

    def on_llm_error(self, error: BaseException, **run: Any) -> None:
        self._book(run["run_id"], run.get("response"), error)

    def _book(
        self, call: UUID, response: LLMResult | None, error: BaseException | None
    ) -> Tokens | None:
        stream = self._streams.pop(call, None)
        if (request := self._requests.pop(call, None)) is None:
            return None
        # Each of several choices carries the usage of the whole request.
        usages = (_usage_of(each[0]) for each in getattr(response, "generations", ()) if each)
        usage: Any = next(filter(None, usages), {})
        if usage.get("total_cost") == 0:  # LangChain marks a response from its cache in this way
            return None
        # The client of OpenAI raises with a structured response that was cut off or filtered.
        completion = getattr(error, "completion", None)
        counts = _counts_of(usage) if usage else counts_in(completion)
        if stream and (stream.summed_input != stream.input or not any(counts)):
            counts = stream.counts()
        if error is not None and not (stream or completion or any(counts)):
            return None
        used = Tokens(request[0], *counts, is_due=error is None)
        booking = metering.book(self._task, self._limits, used, time.monotonic() - request[1])
        self._bookings.append(asyncio.run_coroutine_threadsafe(booking, self.loop))
        return used


def _usage_of(generation: Any) -> Any:
    return getattr(getattr(generation, "message", None), "usage_metadata", None) or {}


def _counts_of(usage: Any) -> tuple[int, int, int]:
    taken, made, total = (usage.get(f"{each}_tokens") for each in ("input", "output", "total"))
    return counts_of(taken, made, total, (usage.get("input_token_details") or {}).get("cache_read"))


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
