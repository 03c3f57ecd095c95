"""The steps of a durable agent, in the form that the adapters of agent frameworks share.

A step is named by its operation, its scope and the number of equal ones before it. The scope is
the run of the agent, which its input identifies, and the tool call. Concurrent runs and tool calls
therefore find their own steps, in whichever order a replay starts them.

If a run fails because of a model's response, a further step marks that response as discarded. Later
attempts replay the run up to there, and continue in a new scope.
"""

from __future__ import annotations

import asyncio
import json
from collections.abc import Awaitable, Callable
from contextlib import AbstractContextManager
from contextvars import ContextVar
from dataclasses import dataclass
from typing import Any

from .call_hooks import setting
from .outages import note_outage
from .runs import current_run, in_loop
from .step_retries import run_step
from .task import Task

# Of one run, between two requeues. Each new step resets the task's count of failed attempts, so
# that count cannot end them.
DISCARDS_MAX = 4
ROUNDS_OF_LIFE = 1 << 16  # an epoch begins with its round, and a requeue starts the next life


@dataclass(slots=True)
class AgentRun:
    """One run of a durable agent."""

    discards: int = 0  # responses that this replay has passed over
    recent_discards: int = 0  # those since the last requeue
    request: str = ""  # the step of the newest response
    error: BaseException | None = None  # the last that a step raised


# It is None outside the run of a durable agent.
current: ContextVar[tuple[AgentRun, str] | None] = ContextVar("starling_agent_scope", default=None)


def worker_loop() -> asyncio.AbstractEventLoop:
    """The event loop of current_task()."""
    run = current_run.get()
    return run.job.get_loop() if run and run.job else asyncio.get_running_loop()


def scope() -> str:
    inner = current.get()
    return f"{inner[1]}#{inner[0].discards}" if inner else ""


def inside(run: AgentRun, name: str) -> AbstractContextManager[None]:
    return setting(current, (run, name))


async def step(task: Task[Any], name: str, body: Callable[[], Awaitable[Any]]) -> Any:
    """Records JSON text, because a stored map sorts its keys and has at most 15 levels."""

    async def encoded() -> str:
        return json.dumps(await body(), separators=(",", ":"))

    here = asyncio.get_running_loop()
    text = await _record(task, name, lambda: in_loop(here, encoded()))
    log = task._log
    if log.path.has_calls:  # the node does not know that a tool's reservations are inside its step
        start = f"{log.path.name_of(name)}/"
        log.path.pass_over(each for each in log.path.left if each.startswith(start))
    return json.loads(text)


async def _record(task: Task[Any], name: str, function: Callable[[], Any]) -> Any:
    """Task.step would add the name of an enclosing tool call, which is already in the digest."""
    return await in_loop(worker_loop(), run_step(task._log, name, function, None, None, None, None))


async def model_step(task: Task[Any], name: str, body: Callable[[], Awaitable[Any]]) -> Any:
    try:
        return await step(task, name, body)
    except Exception as error:
        note_outage(error)
        raise


async def emit_text(task: Task[Any], text: str) -> None:
    await in_loop(worker_loop(), task._emit_text(text, {}))


def name_request(task: Task[Any], run: AgentRun, label: str, operation: str) -> str:
    """Names the next request to the model. It passes over the responses that were discarded."""
    name = task._log.name_of_call(label, [operation, scope()])
    while _passes_over(task, run, name):
        task._log.choices.has_replayed = True  # so the next response counts as progress
        _claim_discarded(task, name, label)
        run.discards += 1
        name = task._log.name_of_call(label, [operation, scope()])
    run.request = name
    return name


async def discard_response(task: Task[Any], run: AgentRun, error: BaseException) -> None:
    """A step that has raised the error is not recorded, so the next attempt repeats it anyway."""
    if run.request and error is not run.error:
        await _record(task, f"{run.request}/discarded", lambda: [task.attempt, _life_of(task)])


def _passes_over(task: Task[Any], run: AgentRun, request: str) -> bool:
    mark = task._log.recorded.get(f"{request}/discarded")
    if mark is None:
        return False
    value = mark["value"]
    attempt, life = value if isinstance(value, list) else (value, 0)  # release 0.2 has no life
    if life != _life_of(task):
        return True
    # The same attempt still replays the response, since its handler may catch the error.
    if attempt == task.attempt or run.recent_discards == DISCARDS_MAX:
        return False
    run.recent_discards += 1
    return True


def _claim_discarded(task: Task[Any], request: str, label: str) -> None:
    """The run skips the response, the calls that the agent made for it, and its mark."""
    left, agent = task._log.path.left, f"{label.partition('.')[0]}."
    if request in left and (mark := f"{request}/discarded") in left:
        between = left[left.index(request) : left.index(mark)]
        task._log.path.pass_over([mark, *(each for each in between if each.startswith(agent))])


def _life_of(task: Task[Any]) -> int:
    return int(task._log.link.epoch.partition(".")[0] or 0) // ROUNDS_OF_LIFE
