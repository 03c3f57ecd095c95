"""Skills and built-in tools in the form that the adapters of agent frameworks share.

The node defines the tools. A call of a skill is a subtask inside a handler, and an offer elsewhere.
An error of the mesh becomes a result that the model can read.
"""

from __future__ import annotations

import asyncio
import json
import math
from collections.abc import Iterable
from contextlib import suppress
from typing import Any, TypeAlias
from urllib.parse import unquote

from ..agent import Agent
from ..blocking import SyncMesh
from ..codec.values import from_json, to_json
from ..durations import Duration, in_seconds
from ..errors import Error, Invalid, Lost, NoQuorum, Overloaded, Unknown
from ..mesh import Mesh
from ..named_errors import NeedsKey, StepRepeated, StepsFull, TaskEnded, TaskNotFound
from ..task import current_task
from ..tools import ToolDefinition, definitions, run_tool
from ..tracing import fresh_id, parent_task
from ..transport.local_node import log
from ..transport.timeouts import time_limit
from ..work import LOOK_FIRST
from ..workers.runs import current_run, in_loop
from .agent_steps import worker_loop

WITHIN = 600.0  # seconds that the task of a skill has by default
RESULT_CHARACTERS = 100_000  # of a skill's result that a model gets
# These say nothing about the skill or its arguments, so the model of a durable agent cannot act on
# them.
_OF_THE_TASK = NoQuorum, Unknown, Overloaded, Lost, NeedsKey, StepRepeated, StepsFull, TaskEnded

Connection: TypeAlias = Mesh | SyncMesh | Agent


class SkillTools:
    """A selection of skills and built-in tools."""

    def __init__(
        self, mesh: Connection, skills: Iterable[str], tools: Iterable[str], within: Duration | None
    ) -> None:
        self._connection = mesh
        self._skills = [skills] if isinstance(skills, str) else list(skills)
        self._tools = [tools] if isinstance(tools, str) else list(tools)
        self._within = within = in_seconds(within)
        if not self._skills and not self._tools:
            raise Invalid("no tool is selected", 'pass skills=["NAME"] or tools=["state_get"]')
        is_number = isinstance(within, int | float) and not isinstance(within, bool)
        if within is not None and not (is_number and 0 < within < math.inf):
            raise Invalid(
                f"invalid within={within!r:.60}", "pass more than 0 seconds, or None for no limit"
            )

    @property
    def _mesh(self) -> Mesh:
        given = self._connection
        if isinstance(given, Mesh):
            return given
        return given._mesh if isinstance(given, SyncMesh) else given.mesh

    def fetch(self) -> list[ToolDefinition]:
        """Reads the definitions from the node. It blocks."""
        found: list[ToolDefinition] = []
        if self._skills:
            listed = definitions(self._mesh, skills=self._skills, groups=[])
            found += [each for each in listed if each.skill]
        if self._tools:
            found += definitions(self._mesh, skills=[], groups=self._tools)
        return found

    async def call(
        self, tool: ToolDefinition, arguments: Any, name: str | None = None
    ) -> tuple[str, bool]:
        """Returns the text for the model, and whether it is an error.

        `arguments` is a dict or JSON text. A durable agent passes the `name` of the subtask.
        """
        mesh = self._mesh
        if not tool.skill:
            call = run_tool(mesh, tool.name, arguments, groups=self._tools)
            return await in_loop(mesh._node._loop, call)
        try:
            payload = _payload_of(tool, arguments)
            result = await in_loop(mesh._node._loop, self._offer(tool.skill, payload, name))
        except Error as error:
            if name is not None and isinstance(error, _OF_THE_TASK):
                raise
            return json.dumps({"error": error.name, "message": error.message}), True
        text = result if isinstance(result, str) else to_json(result).decode()
        if len(text) > RESULT_CHARACTERS:
            text = f"{text[:RESULT_CHARACTERS]}\n[cut: the result has {len(text)} characters]"
        return text, False

    async def _offer(self, skill: str, payload: Any, name: str | None) -> Any:
        mesh, task = self._mesh, current_task()
        if task is None or not task.key or parent_task(mesh._node.path) != task.id:
            key = fresh_id()
            offer = asyncio.create_task(mesh.offer(skill, payload, id=key, within=self._within))
            try:
                return await asyncio.shield(offer)
            except asyncio.CancelledError:
                await _withdraw(mesh, key, offer)
                raise
        # An agent that is not durable would start over after a suspension, with other arguments.
        run, pin = current_run.get(), object()
        pins = run.pins if run and name is None else set()
        pins.add(pin)
        try:
            with task._log.outliving():
                subtask = task.offer(skill, payload, name=name, within=self._within)
                return await in_loop(worker_loop(), subtask)
        finally:
            pins.discard(pin)


async def _withdraw(mesh: Mesh, key: str, offer: asyncio.Task[Any]) -> None:
    """Cancels the task of a call that was cancelled, since no other client knows its id."""
    try:
        async with time_limit(mesh._node.timeout):
            while not offer.done():
                with suppress(TaskNotFound):  # the offer is still on its way
                    await mesh.cancel(key, "the tool call was cancelled")
                    return
                await asyncio.sleep(LOOK_FIRST)
    except (Error, TimeoutError) as error:
        log.warning("the task %s of a cancelled tool call may still run: %r", key, error)
    finally:
        offer.cancel()
        await asyncio.gather(offer, return_exceptions=True)


def _payload_of(tool: ToolDefinition, arguments: Any) -> Any:
    if isinstance(arguments, str):
        try:
            arguments = from_json((arguments or "{}").encode())
        except ValueError as broken:
            raise Invalid(f"the arguments are not valid JSON: {broken}", "correct them") from None
    if not isinstance(arguments, dict):
        raise Invalid("the arguments are not a JSON object", "correct them")
    if tool.is_wrapped(arguments) != tool.wraps:
        return tool.payload(arguments)
    for name in tool.input_schema.get("required", ()):
        if name not in arguments:
            raise Invalid(f"the argument {name!r} is missing", "add it")
    if tool.wraps and arguments.keys() != {"data"}:
        raise Invalid("the only argument of this tool is 'data'", "put the whole input into it")
    return tool.payload({x: _decoded(tool, x, value) for x, value in arguments.items()})


def _decoded(tool: ToolDefinition, name: str, value: Any) -> Any:
    """Models send lists and objects as JSON text. Where a string is valid, it stays a string."""
    if isinstance(value, str) and value.lstrip().startswith(("[", "{")):
        schema = tool.input_schema.get("properties", {}).get(name)
        if not admits(schema, "string", tool.input_schema):
            with suppress(ValueError, RecursionError):  # the node reports the broken contract
                return from_json(value.encode())
    return value


def admits(schema: Any, kind: str, root: Any) -> bool:
    """Returns whether a "string" or "bytes" can match a part of a JSON Schema. In doubt, it can.

    A node refuses a schema whose references form a cycle at one value, so this ends.
    """
    if not isinstance(schema, dict):
        return schema is not False
    if "type" in schema and kind not in schema["type"]:
        return False
    values = [schema["const"]] if "const" in schema else schema.get("enum")
    if values is not None and not (kind == "string" and any(isinstance(x, str) for x in values)):
        return False
    needed = [[each] for each in schema.get("allOf", ())]
    needed += [schema[key] for key in ("anyOf", "oneOf") if key in schema]
    base, *keys = unquote(schema.get("$ref", "")).split("/")
    if base == "#" and (schema is root or "$id" not in schema):
        with suppress(LookupError, TypeError):
            target = root
            for key in keys:
                target = target[key.replace("~1", "/").replace("~0", "~")]
            needed.append([target])
    return all(any(admits(each, kind, root) for each in choices) for choices in needed)
