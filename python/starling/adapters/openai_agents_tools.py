"""Records the tool calls of an OpenAI agent as steps.

An agent that is used as a tool makes steps of its own instead, because the SDK keeps its pending
approvals in memory, and only a replay of its run restores them.
"""

from __future__ import annotations

import sys
from collections.abc import Awaitable, Callable
from contextlib import suppress
from typing import Any

from agents import FunctionTool, ItemHelpers
from agents.tool import _SYNC_FUNCTION_TOOL_MARKER
from agents.tool import _FunctionToolInvocationResult as Invocation
from pydantic import TypeAdapter
from pydantic_core import to_jsonable_python

from ..records import Document
from ..steps.step_log import current_step
from ..workers.runs import current_run
from . import agent_steps
from .openai_agents_run import DurableRun

Invoke = Callable[[], Awaitable[Invocation]]


async def call_tool(
    run: DurableRun, tool: FunctionTool, context: Any, invoke: Invoke
) -> Invocation:
    agent = getattr(context.agent, "name", "")
    call = [agent_steps.scope(), context.tool_call_id, context.tool_arguments]
    name = run.task._log.name_of_call(f"{agent}.{tool.name}", call)
    in_thread = getattr(tool.on_invoke_tool, _SYNC_FUNCTION_TOOL_MARKER, False)
    run.effects += 1
    try:
        with agent_steps.inside(run, name):
            if tool._is_agent_tool:
                return await invoke()
            stored = await agent_steps.step(
                run.task, name, lambda: _run(run, tool, context, invoke), in_thread=in_thread
            )
    except Exception:
        await agent_steps.let_tools_finish(run.task, run)
        raise
    context._custom_data = stored.get("custom_data")
    return Invocation(_restored(stored), stored.get("is_error", False))


async def _run(run: DurableRun, tool: FunctionTool, context: Any, invoke: Invoke) -> Document:
    step = current_step()
    assert step is not None
    step.is_tool = step.is_section = True
    run.tools.add(step)
    handler, pin = current_run.get(), object()
    pins = handler.pins if handler and tool.timeout_seconds is not None else set()
    pins.add(pin)  # a suspension would end the SDK's timer
    try:
        result = await invoke()
    finally:
        pins.discard(pin)
    stored = {"tool": tool.name, "arguments": context.tool_arguments}
    stored |= _stored(result.output, tool.output_json_schema is not None)
    if result.is_sdk_generated_error:
        stored["is_error"] = True
    if context._custom_data:
        stored["custom_data"] = to_jsonable_python(context._custom_data)
    return stored


def _stored(output: Any, has_schema: bool) -> Document:
    """The model must get the text that it gets without a step, which is usually str(output)."""
    if isinstance(output, str):
        return {"output": output}
    with suppress(Exception):
        plain = to_jsonable_python(output)
        if repr(plain) == repr(output):
            return {"output": plain}
        stored = {
            "output": plain,
            "class": f"{type(output).__module__}:{type(output).__qualname__}",
        }
        if repr(_restored(stored)) == repr(output):
            return stored | {"text": str(output)}
    if has_schema:
        return {"output": to_jsonable_python(output)}
    if ItemHelpers._convert_tool_output_as_structured(output) is not None:
        return {"output": to_jsonable_python(output, exclude_none=True)}
    return {"output": str(output)}


def _restored(stored: Document) -> Any:
    if "class" not in stored:
        return stored["output"]
    module, _, path = stored["class"].partition(":")
    try:
        kind: Any = sys.modules[module]
        for part in path.split("."):
            kind = getattr(kind, part)
        return TypeAdapter(kind).validate_python(stored["output"])
    except Exception:  # the class has changed since, or it is local to a function
        return stored.get("text")
