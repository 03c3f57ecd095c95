"""One run of a durable OpenAI agent: its identity, its session, and the errors that end it."""

from __future__ import annotations

import functools
import hashlib
import inspect
import json
from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager
from dataclasses import dataclass, field
from typing import Any

from agents import (
    ModelBehaviorError,
    ModelRefusalError,
    OpenAIConversationsSession,
    RunState,
    UserError,
)
from agents.exceptions import ModelTimeoutError
from pydantic_core import to_jsonable_python

from ..errors import Error, Invalid
from ..failures import raise_unchanged
from ..steps.delivery import Call
from ..steps.step_log import SIGNALS, current_step
from ..task import Task
from . import agent_steps
from .agent_steps import AgentRun
from .outages import note_failure, outage_delay

_SESSION_CALLS = "get_items", "add_items", "pop_item", "clear_session"


@dataclass(slots=True, kw_only=True)
class DurableRun(AgentRun):
    task: Task[Any]
    streams: bool
    may_discard: bool
    is_requesting: bool = False  # `request` has no result yet
    models: dict[tuple[int, str], Any] = field(default_factory=dict)
    step: Call | None = field(default_factory=current_step)  # that encloses the run
    stand_ins: list[tuple[Any, str]] = field(default_factory=list)  # for results, with their tools


def durable_run() -> DurableRun | None:
    inner = agent_steps.current.get()
    return inner[0] if inner and isinstance(inner[0], DurableRun) else None


def identity_of(given: Any) -> str:
    """A digest of the input. The instructions are not part of it, so they may change."""
    if isinstance(given, RunState):
        given = [given._original_input, [each.call_id for each in given.get_interruptions()]]
    plain = to_jsonable_python(given, bytes_mode="base64", fallback=lambda x: type(x).__name__)
    return hashlib.sha256(json.dumps(plain, sort_keys=True).encode()).hexdigest()


def is_for_handler(error: BaseException) -> bool:
    """Whether the error must end the run, instead of becoming the result of a tool."""
    if isinstance(error, BaseExceptionGroup) and any(map(is_for_handler, error.exceptions)):
        return True
    is_ours = isinstance(error, (Error, *SIGNALS)) or not isinstance(error, Exception)
    return is_ours or outage_delay(error) is not None


@asynccontextmanager
async def ending(run: DurableRun) -> AsyncIterator[None]:
    """Encloses the code that gets the errors of the run."""
    try:
        yield
    except (ModelBehaviorError, ModelRefusalError) as error:
        if run.may_discard and not run.is_requesting:
            await agent_steps.discard_response(run.task, run, error)
        elif run.is_requesting and run.error not in (None, error):
            error.__cause__ = run.error  # the SDK makes its own error of a stream's last event
            note_failure(error)
        raise
    except ModelTimeoutError as error:  # the SDK has cancelled the step
        note_failure(error)
        raise
    except UserError as error:  # the SDK wraps the exception of a tool
        if error.__cause__ is None or not is_for_handler(error.__cause__):
            raise
        cause = error.__cause__
    else:
        return
    raise_unchanged(cause)


def check_result(run: DurableRun, result: Any) -> None:
    """A tool's result can be the final output, and then the handler needs the object itself."""
    for stand_in, tool in run.stand_ins:
        if stand_in is result.final_output and result.last_agent.output_type not in (None, str):
            raise Invalid(
                f"the result of the tool {tool!r} is the final output, but it cannot be restored "
                "from its step",
                "return plain data, dataclasses or Pydantic models, and keep their classes",
            )


class DurableSession:
    """A replay reads the history that the first run has read, and adds nothing to it again."""

    def __init__(self, session: Any, task: Task[Any], agent: str, scope: str) -> None:
        if isinstance(session, OpenAIConversationsSession) or hasattr(session, "run_compaction"):
            raise Invalid(
                f"a durable agent cannot replay the calls of {type(session).__name__}",
                "pass conversation_id=, or a session that stores its items, such as SQLiteSession",
            )
        self._session, self._task, self._agent, self._scope = session, task, agent, scope
        for name in _SESSION_CALLS:
            setattr(self, name, self._recording(name, getattr(session, name)))

    def __getattr__(self, name: str) -> Any:
        if name.startswith("_"):  # the SDK's private shortcuts would bypass the steps
            raise AttributeError(name)
        return getattr(self._session, name)

    def _recording(self, name: str, method: Callable[..., Any]) -> Callable[..., Any]:
        @functools.wraps(method)  # the SDK reads the signature
        async def call(*arguments: Any, **options: Any) -> Any:
            async def body() -> Any:
                result = method(*arguments, **options)
                return to_jsonable_python(await result if inspect.isawaitable(result) else result)

            step = self._task._log.name_of_call(f"{self._agent}.{name}", self._scope)
            reads = True if name == "get_items" else None
            return await agent_steps.step(self._task, step, body, repeatable=reads)

        return call
