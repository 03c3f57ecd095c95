"""Tools for a language model: the node describes them and answers their calls.

    mesh.tools("anthropic") ──> the provider's `tools=`
    the model's call ──await mesh.call_tool(block)──> the provider's result, also of a failure

The same tools come from `starling mcp`, for programs that speak the Model Context Protocol.
"""

from __future__ import annotations

import json
from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from typing import Any, Literal

from .codec.values import from_json
from .errors import Error, Invalid
from .tracing import current_trace
from .transport.session import Session
from .transport.wire import path_of, query_of

ANSWER_WITHIN = 90.0  # seconds; a tool waits for 50 at most


@dataclass(frozen=True, slots=True)
class ToolDefinition:
    """A built-in tool, or a skill as a tool."""

    name: str
    description: str
    input_schema: dict[str, Any]
    read_only: bool
    output_schema: dict[str, Any]
    group: str = ""
    skill: str = ""  # empty for a built-in tool
    wraps: bool = False  # the skill's data is the argument `data`, and not all arguments
    guessed: bool = False  # the skill had no contract and no worker, so its schema is not known

    def is_wrapped(self, arguments: Mapping[str, Any]) -> bool:
        """Whether the data of this call is its argument `data`.

        Workers come and go, so a model may have seen another schema than this one.
        """
        if self.guessed:
            return "data" in arguments or not arguments
        names = self.input_schema.get("properties") or ("data",)
        return self.wraps or (arguments.keys() == {"data"} and "data" not in names)

    def payload(self, arguments: Mapping[str, Any]) -> Any:
        """The data of the task that a call of a skill's tool stands for."""
        return arguments.get("data") if self.is_wrapped(arguments) else dict(arguments)


def definitions(
    mesh: Session,
    *,
    groups: Iterable[str] | None = None,
    skills: Iterable[str] = (),
    read_only: bool = False,
) -> list[ToolDefinition]:
    """Fetches the chosen tools from the node, as for Mesh.tools. The call blocks."""
    choice = _choice(groups, skills, read_only)
    items = mesh._node.get_blocking(path_of("tools") + query_of(choice))["items"]
    known = ToolDefinition.__dataclass_fields__
    return [
        ToolDefinition(**{name: item[name] for name in item if name in known}) for item in items
    ]


async def run_tool(
    mesh: Session,
    name: str,
    arguments: Any,
    *,
    groups: Iterable[str] | None = None,
    skills: Iterable[str] = (),
    read_only: bool = False,
    allow_policy: bool = False,
) -> tuple[str, bool]:
    """Calls one of the chosen tools. Returns the text for the model, and whether it is an error."""
    fields = _choice(groups, skills, read_only) | ({"allow_policy": True} if allow_policy else {})
    if isinstance(arguments, str):
        try:
            arguments = from_json((arguments or "{}").encode())
        except ValueError as broken:
            return _refusal("json_malformed", f"the arguments are not valid JSON: {broken}"), True
    fields |= {"arguments": arguments, "agent": mesh.agent, "session": mesh._session}
    if name == "act_begin":  # the program may write the record for its model
        mesh._node.model_scope = mesh._session
    trace = current_trace()
    if trace is not None:
        fields["trace"] = trace.id
    try:
        answer = await mesh._node.call("POST", path_of("tools", name), fields, waits=ANSWER_WITHIN)
    except Error as error:
        return _refusal(error.name, error.message, error.hint, error.changed), True
    return answer["text"], answer["is_error"]


class Tools(Session):
    """What a model can do in the mesh."""

    def __init__(self, agent: str) -> None:
        super().__init__(agent)
        self._described: dict[str, list[ToolDefinition]] = {}  # by the query of the choice

    def tools(
        self,
        form: Literal["anthropic", "openai"] = "anthropic",
        *,
        groups: Iterable[str] | None = None,
        skills: Iterable[str] = (),
        read_only: bool = False,
    ) -> list[dict[str, Any]]:
        """Returns the tool definitions for `messages.create(tools=...)`.

        The call blocks while it fetches them from the node. A result without skills is cached.

        Args:
            form: The provider whose format is wanted: "anthropic" or "openai".
            groups: Names of groups or of single tools, "default" or "all". Without it the model
                gets the default groups, or none if there are skills.
            skills: Skills that each become a tool, with their descriptions and contracts.
            read_only: Only tools that change nothing.

        Raises:
            Invalid: There is no such group or tool, or the skills cannot be tools.
        """
        if form not in ("anthropic", "openai"):
            raise Invalid(f"tools({form!r})", "tools('anthropic') or tools('openai')")
        choice = _choice(groups, skills, read_only)
        query = query_of(choice)
        if "skills" in choice or query not in self._described:
            self._described[query] = definitions(self, **choice)
        described = self._described[query]
        if form == "anthropic":
            names = ("name", "description", "input_schema")
            return [{name: getattr(tool, name) for name in names} for tool in described]
        return [
            {
                "type": "function",
                "function": {
                    "name": tool.name,
                    "description": tool.description,
                    "parameters": tool.input_schema,
                },
            }
            for tool in described
        ]

    async def call_tool(
        self,
        block: Any,
        *,
        allow_policy: bool = False,
        groups: Iterable[str] | None = None,
        skills: Iterable[str] = (),
        read_only: bool = False,
    ) -> dict[str, Any]:
        """Runs a model's tool call.

        Args:
            block: An Anthropic `tool_use` block or an item of OpenAI's `tool_calls`, as an object
                or a dict.
            allow_policy: Let the model write the policy and contracts. Otherwise it cannot change
                names under `starling/`.
            groups: The same as for tools(). A call of a tool that was not chosen is refused.
            skills: The same as for tools().
            read_only: The same as for tools().

        Returns:
            The result to send back to the model. If the call failed, it tells the model what went
            wrong and what it can do.

        Raises:
            Invalid: `block` is not a tool call.
        """
        options = _choice(groups, skills, read_only) | {"allow_policy": allow_policy}
        function = _said(block, "function")
        if function is not None:
            name, arguments = _said(function, "name"), _said(function, "arguments")
            text, _ = await run_tool(self, str(name), arguments, **options)
            return {"role": "tool", "tool_call_id": _said(block, "id"), "content": text}
        if _said(block, "type") != "tool_use":
            raise Invalid(
                f"this is no call of a tool: {block!r:.100}",
                "pass a tool_use block, or an item of tool_calls",
            )
        name, arguments = _said(block, "name"), _said(block, "input")
        text, is_error = await run_tool(self, str(name), arguments, **options)
        return {
            "type": "tool_result",
            "tool_use_id": _said(block, "id"),
            "content": text,
            "is_error": is_error,
        }


def _choice(groups: Iterable[str] | None, skills: Iterable[str], read_only: bool) -> dict[str, Any]:
    """The fields that differ from the defaults."""
    choice: dict[str, Any] = {"read_only": bool(read_only), "skills": _joined(skills)}
    if groups is not None:
        choice["groups"] = _joined(groups) or "result_read"  # which every choice has
    return {name: value for name, value in choice.items() if value}


def _joined(names: Iterable[str]) -> str:
    return names if isinstance(names, str) else ",".join(names)


def _said(thing: Any, name: str) -> Any:
    """A field of a dict, or of an object of a provider's library."""
    return thing.get(name) if isinstance(thing, dict) else getattr(thing, name, None)


def _refusal(name: str, message: str, hint: str = "", changed: str = "no") -> str:
    said = {"error": name, "message": message, "next": hint or "call it again"}
    return json.dumps(said if changed == "no" else {**said, "changed": changed})
