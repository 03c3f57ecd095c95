"""Connects durable runs to the SDK, which has no hook that can replace a request or a tool call.

These functions of the SDK are wrapped when the first agent is made durable. That also reaches the
agents and tools that a run finds on its way, through handoffs or MCP servers. Outside the run of a
durable agent, the wrappers only call the original.
"""

from __future__ import annotations

import functools
import sys
from collections.abc import AsyncIterator, Callable
from contextlib import aclosing
from dataclasses import dataclass
from typing import Any

import agents.tool
from agents import Agent
from agents.run import AgentRunner
from agents.run_internal import tool_execution, turn_preparation

from ..errors import Invalid
from ..task import current_task
from ..workers.runs import in_loop
from . import agent_steps, metering
from .extras import MissingExtra
from .openai_agents_model import DurableModel
from .openai_agents_run import (
    DurableRun,
    DurableSession,
    check_result,
    durable_run,
    ending,
    identity_of,
    is_for_handler,
)
from .openai_agents_tools import call_tool

OPTIONS = "_starling_options"  # a durable agent has this attribute

Function = Callable[..., Any]


@dataclass(frozen=True, slots=True)
class Options:
    streams: bool = False
    budget: str | None = None


def _options_of(agent: Any) -> Options:
    return vars(agent).get(OPTIONS) or Options()


@functools.cache
def install() -> None:
    wrappers: list[tuple[Any, str, Function]] = [
        (Agent, "clone", _clone),
        (AgentRunner, "run", _run),
        (AgentRunner, "run_streamed", _run_streamed),
        (turn_preparation, "get_model", _get_model),
        (tool_execution, "_invoke_function_tool_with_metadata", _invoke_tool),
        (agents.tool, "maybe_invoke_function_tool_failure_error_function", _error_text),
    ]
    for owner, name, _ in wrappers:
        if not hasattr(owner, name):
            raise _unsupported(f"has no {name}")
    if not hasattr(agents.ModelResponse, "_from_provider_output"):
        raise _unsupported("has another form of responses")
    # A module that has imported a function calls its own reference, and the SDK moves its callers.
    modules = [each for name, each in list(sys.modules.items()) if name.startswith("agents.")]
    for owner, name, wrapper in wrappers:
        original = getattr(owner, name)
        wrapped = functools.wraps(original)(wrapper(original))
        for user in (owner, *(each for each in modules if vars(each).get(name) is original)):
            setattr(user, name, wrapped)


def _unsupported(why: str) -> MissingExtra:
    return MissingExtra(
        f"openai-agents {agents.__version__} {why}, so its agents cannot be durable; upgrade "
        "starling-mesh, or run: pip install 'openai-agents==0.32.*'"
    )


def _check(run: DurableRun, given: Any, result: Any) -> None:
    """If an SDK bypassed the wrapper, its requests would silently have no steps."""
    if result.raw_responses and not run.models and not isinstance(given, agents.RunState):
        raise _unsupported("finds its models in another way")
    check_result(run, result)


def _clone(original: Function) -> Function:
    def clone(agent: Any, **changes: Any) -> Any:
        copy = original(agent, **changes)
        if OPTIONS in vars(agent):
            setattr(copy, OPTIONS, vars(agent)[OPTIONS])
        return copy

    return clone


def _begin(agent: Any, given: Any, options: dict[str, Any]) -> tuple[DurableRun, str] | None:
    """Returns the run and its scope. A run inside a durable run is durable too."""
    task, outer = current_task(), durable_run()
    if task is None or not (outer or OPTIONS in vars(agent)):
        return None
    if getattr(options.get("run_config"), "sandbox", None) is not None:
        raise Invalid(
            f"the durable agent {agent.name!r} cannot use a sandbox, which a replay would not fill",
            "run this agent without durable(), inside one task.step",
        )
    # The error of an inner run may become a result, on which the outer run then builds.
    run = DurableRun(task=task, streams=_options_of(agent).streams, may_discard=not outer)
    if outer and outer.step is run.step:
        run.tools = outer.tools
    scope = task._log.name_of_call(agent.name, [identity_of(given), agent_steps.scope()])
    if options.get("session") is not None:
        options["session"] = DurableSession(options["session"], task, agent.name, scope)
    return run, scope


def _run(original: Function) -> Function:
    async def run(runner: Any, starting_agent: Any, input: Any, **options: Any) -> Any:
        begun = _begin(starting_agent, input, options)
        if begun is None:
            return await original(runner, starting_agent, input, **options)

        async def durably() -> Any:
            with agent_steps.inside(*begun), metering.charging(_options_of(starting_agent).budget):
                async with ending(begun[0]):
                    result = await original(runner, starting_agent, input, **options)
            _check(begun[0], input, result)
            return result

        # run_sync has a loop of its own, in which a tool could not await the methods of the task.
        return await in_loop(agent_steps.worker_loop(), durably())

    return run


def _run_streamed(original: Function) -> Function:
    def run_streamed(runner: Any, starting_agent: Any, input: Any, **options: Any) -> Any:
        begun = _begin(starting_agent, input, options)
        if begun is None:
            return original(runner, starting_agent, input, **options)
        with agent_steps.inside(*begun), metering.charging(_options_of(starting_agent).budget):
            result = original(runner, starting_agent, input, **options)
        events = result.stream_events

        async def stream_events() -> AsyncIterator[Any]:
            async with ending(begun[0]), aclosing(events()) as stream:
                async for event in stream:
                    yield event
            _check(begun[0], input, result)

        result.stream_events = stream_events
        return result

    return run_streamed


def _get_model(original: Function) -> Function:
    def get_model(agent: Any, config: Any) -> Any:
        model, run = original(agent, config), durable_run()
        if run is not None:
            durable = DurableModel(model, agent.name, run, _options_of(agent).budget)
            return run.models.setdefault((id(model), agent.name), durable)
        if OPTIONS in vars(agent) and current_task() is not None:
            raise Invalid(
                f"the durable agent {agent.name!r} got a handoff in a run that is not durable",
                "pass the first agent of the run to durable()",
            )
        return model

    return get_model


def _invoke_tool(original: Function) -> Function:
    async def invoke_tool(**call: Any) -> Any:
        run = durable_run()
        if run is None:
            return await original(**call)
        return await call_tool(
            run, call["function_tool"], call["context"], lambda: original(**call)
        )

    return invoke_tool


def _error_text(original: Function) -> Function:
    async def error_text(**failure: Any) -> Any:
        """Without a text, the SDK raises the error."""
        if durable_run() and is_for_handler(failure["error"]):
            return None
        return await original(**failure)

    return error_text
