"""Reports the tokens of a model's requests for their task, and charges them to its budgets."""

from __future__ import annotations

import asyncio
import time
from collections.abc import AsyncIterator, Iterable
from contextlib import AbstractContextManager, asynccontextmanager
from contextvars import ContextVar
from dataclasses import dataclass
from typing import Any

from ..errors import Invalid
from ..steps.call_hooks import setting
from ..steps.usage import report_usage
from ..task import Task
from ..workers.runs import in_loop, reason_of
from .outages import note_hopeless
from .stream_usage import StreamUsage, watching

MODEL_BYTES = 256  # of its name

# An agent that another one calls is charged to that one's budgets too.
budgets: ContextVar[tuple[str, ...]] = ContextVar("starling_budgets", default=())


@dataclass(slots=True)
class Tokens:
    """The usage that a provider has reported for one request."""

    model: str
    input: int
    output: int
    cached: int = 0  # of the input
    is_due: bool = True  # the response is complete, so it must have its usage


def check_budget(budget: object) -> None:
    if budget is not None and not (isinstance(budget, str) and budget):
        raise Invalid(
            f"invalid budget={budget!r:.60}",
            'pass the name of a limit, which mesh.set_limit("llm", 100_000) creates',
        )


def charging(budget: str | None) -> AbstractContextManager[None]:
    added = () if budget is None or budget in budgets.get() else (budget,)
    return setting(budgets, budgets.get() + added)


async def check_limits(task: Task[Any], limits: Iterable[str]) -> None:
    for limit in limits:
        await task._check_limit(limit)


async def book(task: Task[Any], limits: Iterable[str], used: Tokens, took: float) -> None:
    """Runs in the event loop of the task's worker. A response without usage is a request too."""
    counts = {"input_tokens": used.input, "output_tokens": used.output}
    model = reason_of(used.model, MODEL_BYTES) or "unknown"
    await asyncio.gather(
        *(task._charge(limit, used.input + used.output) for limit in limits),
        report_usage(task._log, model, **counts, cached_tokens=used.cached, took=took),
    )


def require_usage(limits: tuple[str, ...], used: Tokens) -> None:
    """Otherwise such a model would spend without any limit."""
    if limits and used.is_due and not (used.input or used.output):
        error = Invalid(
            f"the model {used.model!r} reported no tokens, so the limit {limits[0]!r} cannot be "
            "charged",
            "let it report its usage, as with stream_usage=True in LangChain, or remove budget=",
        )
        note_hopeless(error)
        raise error


def _count_once(reported: list[Tokens], streams: list[StreamUsage]) -> None:
    """Corrects the usage of a framework that has added up the repeated totals of a stream."""
    repeated = {each.summed_input: each for each in streams if each.summed_input != each.input}
    for used in reported:
        if once := repeated.get(used.input):
            used.input, used.output, used.cached = once.counts()


@asynccontextmanager
async def metered(
    task: Task[Any], worker: asyncio.AbstractEventLoop, model: str
) -> AsyncIterator[list[Tokens]]:
    """Encloses a request, which lists its usage. That counts even if the request then fails.

    `model` is empty if the framework takes that name from the response.
    """
    limits = budgets.get()
    await check_limits(task, limits)
    reported: list[Tokens] = []
    began = time.monotonic()

    async def book_all(took: float) -> None:
        for used in reported:
            await book(task, limits, used, took / len(reported))

    with watching() as streams:
        try:
            yield reported
        except BaseException:
            if streams and not any(each.input or each.output for each in reported):
                reported[:] = (Tokens(model or x.model, *x.counts(), is_due=False) for x in streams)
            raise
        finally:
            if reported:
                _count_once(reported, streams)
                await asyncio.shield(in_loop(worker, book_all(time.monotonic() - began)))
    for used in reported:
        require_usage(limits, used)
