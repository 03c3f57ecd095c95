"""The steps of a durable agent, in the form that the adapters of agent frameworks share.

A step is named by its operation, its scope and the number of equal ones before it. The scope is
the run of the agent, which its input identifies, and the tool call. Concurrent runs and tool calls
therefore find their own steps, in whichever order a replay starts them.

If a run fails because of a model's response, a further step marks that response as discarded. Later
attempts replay the run up to there, and continue in a new scope.
"""

from __future__ import annotations

import asyncio
import itertools
import json
from collections.abc import Awaitable, Callable, Mapping
from concurrent.futures import Future
from contextlib import AbstractContextManager
from contextvars import ContextVar
from dataclasses import dataclass, field
from typing import Any
from weakref import WeakKeyDictionary

from ..steps.call_hooks import setting
from ..steps.closing import LateWork
from ..steps.delivery import STEPS_LOOK, Call
from ..steps.sections import working_steps
from ..task import Task
from ..workers.runs import current_run, in_loop
from .metering import Tokens, metered
from .outages import note_failure

# Of one run, between two requeues. Each new step resets the task's count of failed attempts, so
# that count cannot end them.
DISCARDS_MAX = 4
ROUNDS_OF_LIFE = 1 << 16  # an epoch begins with its round, and a requeue starts the next life
TOOLS = "starling/tools"

_bindings: WeakKeyDictionary[object, asyncio.Task[None]] = WeakKeyDictionary()  # by step log


@dataclass(slots=True)
class AgentRun:
    """One run of a durable agent."""

    discards: int = 0  # responses that this replay has passed over
    recent_discards: int = 0  # those since the last requeue
    request: str = ""  # the step of the newest response
    error: BaseException | None = None  # the last that a step raised
    effects: int = 0  # tool calls of that response, which a new one in its place would repeat
    tools: set[Call] = field(default_factory=set)  # the steps of the calls that have started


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


async def step(
    task: Task[Any],
    name: str,
    body: Callable[[], Awaitable[Any]],
    *,
    in_thread: bool = False,
    repeatable: bool | None = None,
) -> Any:
    """Records JSON text, because a stored map sorts its keys and has at most 15 levels.

    With `in_thread`, the body awaits a plain function, which a cancellation cannot stop.
    """
    here, log = asyncio.get_running_loop(), task._log
    working: list[asyncio.Task[str]] = []

    async def encoded() -> str:
        return json.dumps(await body(), separators=(",", ":"))

    async def shielded() -> str:
        working.append(asyncio.create_task(encoded()))
        return await _outliving(log.late_work, log.path.name_of(name), working[-1])

    try:
        text = await _record(
            task, name, lambda: in_loop(here, shielded() if in_thread else encoded()), repeatable
        )
    except asyncio.CancelledError:
        if working and here is not worker_loop():  # a blocking run would end this loop
            await asyncio.wait(working)
        raise
    finally:
        if log.path.left:  # the node does not know that a tool's reservations are inside its step
            start = f"{log.path.name_of(name)}/"
            log.path.pass_over(each for each in log.path.left if each.startswith(start))
    return json.loads(text)


async def _outliving(late: LateWork, name: str, work: asyncio.Task[str]) -> str:
    """If the task is cancelled meanwhile, its steps still list the result."""
    job: Future[None] = Future()
    late.note_job(name, job)

    def on_done(_: object) -> None:
        if not work.cancelled() and work.exception() is None and result.cancelled():
            late.results[name] = work.result()
        job.set_result(None)

    result = asyncio.shield(work)
    work.add_done_callback(on_done)
    return await result


async def _record(
    task: Task[Any], name: str, function: Callable[[], Any], repeatable: bool | None
) -> Any:
    """Task.step would add the name of an enclosing tool call, which is already in the digest."""
    return await in_loop(worker_loop(), task._log.step(name, function, None, repeatable=repeatable))


async def model_step(
    task: Task[Any],
    name: str,
    request: Callable[[list[Tokens]], Awaitable[Any]],
    *,
    has_effects: bool,
    model: str = "",
) -> Any:
    """`request` adds to its list the usage that the provider reports."""

    async def body() -> Any:
        async with metered(task, worker_loop(), model) as reported:
            try:
                return await request(reported)
            except Exception as error:
                note_failure(error)  # the stored copy may lack the details that decide
                raise

    try:
        return await step(task, name, body, repeatable=None if has_effects else True)
    except Exception as error:
        note_failure(error)  # an earlier release has stored it without its verdict
        raise


def asks_for_effects(settings: Mapping[str, Any]) -> bool:
    """Whether settings that a framework passes on give the provider tools or a conversation."""
    endings = "tools", "mcp_servers", "conversation", "conversation_id", "prompt"
    return any(
        asks_for_effects(value)
        if name == "extra_body" and isinstance(value, Mapping)
        else name.endswith(endings) and bool(value)
        for name, value in settings.items()
    )


async def before_tool(task: Task[Any]) -> None:
    """Records that a tool may have begun, because an interrupted step leaves no record.

    A fresh start would ask the model again, and the calls of its new answer would have other keys.
    """
    log = task._log

    async def store() -> None:
        await log._executor._store({"name": TOOLS, "value": None, "took_ms": 0}, None)

    async def bind() -> None:
        if log not in _bindings and TOOLS not in log.recorded:  # parallel calls share the write
            _bindings[log] = log.link.delivery.spawn(store())
            _bindings[log].add_done_callback(lambda _: _bindings.pop(log))
        if log in _bindings:
            await asyncio.shield(_bindings[log])

    if log.link.epoch and TOOLS not in log.recorded:  # a fake task has no epoch
        await in_loop(worker_loop(), bind())


async def let_tools_finish(task: Task[Any], run: AgentRun) -> None:
    """After an error, frameworks cancel the parallel calls, which the next attempt would repeat."""
    delivery = task._log.link.delivery

    async def finish() -> None:
        while not delivery.is_over and run.tools & working_steps(delivery, of_tools=True):
            await asyncio.sleep(STEPS_LOOK)

    await in_loop(worker_loop(), finish())


async def emit_text(task: Task[Any], text: str) -> None:
    await in_loop(worker_loop(), task._emit_text(text, {}))


def name_request(task: Task[Any], run: AgentRun, label: str, operation: str) -> str:
    """Names the next request to the model. It passes over the responses that were discarded."""
    name = task._log.name_of_call(label, [operation, scope()])
    while _passes_over(task, run, name):
        task._log.choices.has_replayed = True  # so the next response counts as progress
        run.discards += 1
        discarded, name = name, task._log.name_of_call(label, [operation, scope()])
        # The run skips the response, and whatever the agent and the handler did about it.
        since = itertools.dropwhile(discarded.__ne__, task._log.path.records)
        task._log.path.pass_over(itertools.takewhile(name.__ne__, since))
    run.request, run.effects = name, 0
    return name


async def discard_response(task: Task[Any], run: AgentRun, error: BaseException) -> None:
    """A step that has raised the error is not recorded, so the next attempt repeats it anyway."""
    log, mark = task._log, f"{run.request}/discarded"
    if not run.request or error is run.error:
        return
    if mark not in log.recorded and run.effects:
        return
    # If an earlier run has acted on the response, this new step stops the task.
    await _record(task, mark, lambda: [task.attempt, _life_of(task)], True)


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


def _life_of(task: Task[Any]) -> int:
    return int(task._log.link.epoch.partition(".")[0] or 0) // ROUNDS_OF_LIFE
