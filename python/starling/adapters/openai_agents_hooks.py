"""Connects durable runs to the SDK, which has no hook that can replace a request or a tool call.

These functions of the SDK are wrapped when the first agent is made durable. That also reaches the
agents and tools that a run finds on its way, through handoffs or MCP servers. Outside the run of a
durable agent, the wrappers only call the original.
"""

from __future__ import annotations

import functools
from collections.abc import AsyncIterator, Callable
from contextlib import aclosing
from typing import Any

import agents.tool
from agents import Agent
from agents.run import AgentRunner
from agents.run_internal import run_loop, tool_execution

from ..errors import Invalid
from ..task import current_task
from ..workers.runs import in_loop
from . import agent_steps
from .extras import MissingExtra
from .openai_agents_model import DurableModel
from .openai_agents_run import (
    DurableRun,
    DurableSession,
    durable_run,
    ending,
    identity_of,
    is_for_handler,
)
from .openai_agents_tools import call_tool

STREAMS = "_starling_streams"  # a durable agent has this attribute

Function = Callable[..., Any]


@functools.cache
def install() -> None:
    wrappers: list[tuple[Any, str, Function]] = [
        (Agent, "clone", _clone),
        (AgentRunner, "run", _run),
        (AgentRunner, "run_streamed", _run_streamed),
        (run_loop, "get_model", _get_model),
        (tool_execution, "_invoke_function_tool_with_metadata", _invoke_tool),
        (tool_execution, "maybe_invoke_function_tool_failure_error_function", _error_text),
        (agents.tool, "maybe_invoke_function_tool_failure_error_function", _error_text),
    ]
    for owner, name, _ in wrappers:
        if not hasattr(owner, name):
            raise MissingExtra(
                f"openai-agents {agents.__version__} has no {name}, so its agents cannot be "
                "durable; upgrade starling-mesh, or run: pip install 'openai-agents==0.28.*'"
            )
    for owner, name, wrapper in wrappers:
        setattr(owner, name, functools.wraps(getattr(owner, name))(wrapper(getattr(owner, name))))


def _clone(original: Function) -> Function:
    def clone(agent: Any, **changes: Any) -> Any:
        copy = original(agent, **changes)
        if STREAMS in vars(agent):
            setattr(copy, STREAMS, vars(agent)[STREAMS])
        return copy

    return clone


def _begin(agent: Any, given: Any, options: dict[str, Any]) -> tuple[DurableRun, str] | None:
    """Returns the run and its scope. A run inside a durable run is durable too."""
    task, outer = current_task(), durable_run()
    if task is None or not (outer or STREAMS in vars(agent)):
        return None
    if getattr(options.get("run_config"), "sandbox", None) is not None:
        raise Invalid(
            f"the durable agent {agent.name!r} cannot use a sandbox, which a replay would not fill",
            "run this agent without durable(), inside one task.step",
        )
    # The error of an inner run may become a result, on which the outer run then builds.
    run = DurableRun(task=task, streams=vars(agent).get(STREAMS, False), may_discard=not outer)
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
            with agent_steps.inside(*begun):
                async with ending(begun[0]):
                    return await original(runner, starting_agent, input, **options)

        # run_sync has a loop of its own, in which a tool could not await the methods of the task.
        return await in_loop(agent_steps.worker_loop(), durably())

    return run


def _run_streamed(original: Function) -> Function:
    def run_streamed(runner: Any, starting_agent: Any, input: Any, **options: Any) -> Any:
        begun = _begin(starting_agent, input, options)
        if begun is None:
            return original(runner, starting_agent, input, **options)
        with agent_steps.inside(*begun):
            result = original(runner, starting_agent, input, **options)
        events = result.stream_events

        async def stream_events() -> AsyncIterator[Any]:
            async with ending(begun[0]), aclosing(events()) as stream:
                async for event in stream:
                    yield event

        result.stream_events = stream_events
        return result

    return run_streamed


def _get_model(original: Function) -> Function:
    def get_model(agent: Any, config: Any) -> Any:
        model, run = original(agent, config), durable_run()
        if run is not None:
            durable = DurableModel(model, agent.name, run)
            return run.models.setdefault((id(model), agent.name), durable)
        if STREAMS in vars(agent) and current_task() is not None:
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
