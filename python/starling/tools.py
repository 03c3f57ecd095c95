"""Tools for a language model: the node describes them and answers their calls.

    mesh.tools("anthropic") ──> the provider's `tools=`
    the model's call ──await mesh.call_tool(block)──> the provider's result, also of a failure

The same tools come from `starling mcp`, for programs that speak the Model Context Protocol.
"""

from __future__ import annotations

import json
from typing import Any, Literal

from .errors import Error, Invalid
from .session import Session
from .tracing import current_trace
from .values import from_json
from .wire import path_of

ANSWER_WITHIN = 90.0  # seconds; a tool waits for 50 at most


class Tools(Session):
    """What a model can do in the mesh."""

    def __init__(self, agent: str) -> None:
        super().__init__(agent)
        self._described: list[dict[str, Any]] = []

    def tools(self, form: Literal["anthropic", "openai"] = "anthropic") -> list[dict[str, Any]]:
        """Returns the tool definitions for `messages.create(tools=...)`.

        The first call blocks while it fetches them from the node. The result is cached.

        Args:
            form: The provider whose format is wanted: "anthropic" or "openai".
        """
        if form not in ("anthropic", "openai"):
            raise Invalid(f"tools({form!r})", "tools('anthropic') or tools('openai')")
        if not self._described:
            self._described = self._node.get_blocking(path_of("tools"))["items"]
        if form == "anthropic":
            names = ("name", "description", "input_schema")
            return [{name: tool[name] for name in names} for tool in self._described]
        return [
            {
                "type": "function",
                "function": {
                    "name": tool["name"],
                    "description": tool["description"],
                    "parameters": tool["input_schema"],
                },
            }
            for tool in self._described
        ]

    async def call_tool(self, block: Any, *, allow_policy: bool = False) -> dict[str, Any]:
        """Runs a model's tool call.

        Args:
            block: An Anthropic `tool_use` block or an item of OpenAI's `tool_calls`, as an object
                or a dict.
            allow_policy: Let the model write the policy and contracts. Otherwise it cannot change
                names under `starling/`.

        Returns:
            The result to send back to the model. If the call failed, it tells the model what went
            wrong and what it can do.

        Raises:
            Invalid: `block` is not a tool call.
        """
        function = _said(block, "function")
        if function is not None:
            name, arguments = _said(function, "name"), _said(function, "arguments")
            text, _ = await self._use(name, arguments, allow_policy)
            return {"role": "tool", "tool_call_id": _said(block, "id"), "content": text}
        if _said(block, "type") != "tool_use":
            raise Invalid(
                f"this is no call of a tool: {block!r:.100}",
                "pass a tool_use block, or an item of tool_calls",
            )
        text, is_error = await self._use(_said(block, "name"), _said(block, "input"), allow_policy)
        return {
            "type": "tool_result",
            "tool_use_id": _said(block, "id"),
            "content": text,
            "is_error": is_error,
        }

    async def _use(self, name: Any, arguments: Any, allow_policy: bool) -> tuple[str, bool]:
        """The text for the model, and whether it is an error."""
        if isinstance(arguments, str):
            try:
                arguments = from_json((arguments or "{}").encode())
            except ValueError as broken:
                return _refusal(
                    "json_malformed", f"the arguments are not valid JSON: {broken}"
                ), True
        fields = {"arguments": arguments, "agent": self.agent, "session": self._session}
        if allow_policy:
            fields["allow_policy"] = True
        trace = current_trace()
        if trace is not None:
            fields["trace"] = trace.id
        try:
            answer = await self._node.call(
                "POST", path_of("tools", str(name)), fields, waits=ANSWER_WITHIN
            )
        except Error as error:
            return _refusal(error.name, error.message, error.hint, error.changed), True
        return answer["text"], answer["is_error"]


def _said(thing: Any, name: str) -> Any:
    """A field of a dict, or of an object of a provider's library."""
    return thing.get(name) if isinstance(thing, dict) else getattr(thing, name, None)


def _refusal(name: str, message: str, hint: str = "", changed: str = "no") -> str:
    said = {"error": name, "message": message, "next": hint or "call it again"}
    return json.dumps(said if changed == "no" else {**said, "changed": changed})
