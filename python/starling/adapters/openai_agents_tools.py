"""Records the tool calls of an OpenAI agent as steps.

An agent that is used as a tool makes steps of its own instead, because the SDK keeps its pending
approvals in memory, and only a replay of its run restores them.
"""

from __future__ import annotations

import functools
import sys
from collections.abc import Awaitable, Callable
from contextlib import suppress
from enum import Enum
from typing import Any

from agents import FunctionTool, ItemHelpers
from agents.tool import _SYNC_FUNCTION_TOOL_MARKER
from agents.tool import _FunctionToolInvocationResult as Invocation
from pydantic import TypeAdapter
from pydantic_core import to_jsonable_python

from ..records import Document
from ..steps.late_classes import class_name
from ..steps.step_log import current_step
from ..workers.runs import current_run
from . import agent_steps, context_changes
from .openai_agents_run import DurableRun
from .stored_objects import Unstorable, packed, unpacked

Invoke = Callable[[], Awaitable[Invocation]]


async def call_tool(
    run: DurableRun, tool: FunctionTool, context: Any, invoke: Invoke
) -> Invocation:
    agent = getattr(context.agent, "name", "")
    call = [agent_steps.scope(), context.tool_call_id, context.tool_arguments]
    name = run.task._log.name_of_call(f"{agent}.{tool.name}", call)
    in_thread = getattr(tool.on_invoke_tool, _SYNC_FUNCTION_TOOL_MARKER, False)
    has_run = False

    async def body() -> Document:
        nonlocal has_run
        await agent_steps.before_tool(run.task)
        has_run = True
        return await context_changes.with_changes(
            run.task, context.context, lambda: _run(run, tool, context, invoke)
        )

    run.effects += 1
    try:
        with agent_steps.inside(run, name):
            if tool._is_agent_tool:
                return await invoke()
            stored = await agent_steps.step(run.task, name, body, in_thread=in_thread)
    except Exception:
        await agent_steps.let_tools_finish(run.task, run)
        raise
    context._custom_data = stored.get("custom_data")
    if not has_run:
        context_changes.restore(context.context, stored.get("changes", {}), name)
    try:
        output = _restored(stored)
    except Unstorable:
        output = stored.get("text", stored["output"])
        run.stand_ins.append((output, tool.name))
    return Invocation(output, stored.get("is_error", False), stored.get("timed_out", False))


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
    if result.timed_out:
        stored["timed_out"] = True
    if context._custom_data:
        stored["custom_data"] = to_jsonable_python(context._custom_data)
    return stored


def _stored(output: Any, has_schema: bool) -> Document:
    """The member `output` is for people, and for the model if the object cannot be restored."""
    if isinstance(output, str) and not isinstance(output, Enum):
        return {"output": output}
    stored: Document = {"output": str(output), "object": None}
    with suppress(Exception):
        plain = to_jsonable_python(output)
        if repr(plain) == repr(output):
            return {"output": plain}
        if has_schema:
            stored["output"] = plain
        elif ItemHelpers._convert_tool_output_as_structured(output) is not None:
            stored["output"] = to_jsonable_python(output, exclude_none=True)
    with suppress(Unstorable):
        return stored | {"object": packed(output)}
    with suppress(Exception):  # a model may make its other attributes by itself
        remade = {"output": to_jsonable_python(output), "class": class_name(type(output))}
        if repr(_restored(remade)) == repr(output):
            return remade | {"text": str(output)}
    return stored


def _restored(stored: Document) -> Any:
    if stored.get("object") is not None:
        return unpacked(stored["object"])
    if "object" in stored:
        raise Unstorable("the result was not data")
    if "class" not in stored:
        return stored["output"]
    module, _, path = stored["class"].partition(":")
    try:
        kind = functools.reduce(getattr, path.split("."), sys.modules[module])
        return TypeAdapter(kind).validate_python(stored["output"])
    except Exception as error:
        raise Unstorable("the class has changed") from error
