"""Skills as tools of the OpenAI Agents SDK. It needs the extra `openai-agents`.

Agent("lead", tools=starling.openai_agents.tools(mesh, skills=["research"]))
"""

from __future__ import annotations

from collections.abc import Iterable

from .durations import Duration
from .extras import needs
from .skill_tools import WITHIN, Connection, SkillTools
from .tools import ToolDefinition

with needs("openai-agents"):
    from agents import FunctionTool, Tool


def tools(
    mesh: Connection,
    *,
    skills: Iterable[str] = (),
    tools: Iterable[str] = (),
    within: Duration | None = WITHIN,
) -> list[Tool]:
    """Returns one tool for each skill and built-in tool. It blocks while it asks the node.

    Args:
        mesh: A connection, or a starling.Agent that is running.
        skills: The skills. Each has its worker's description, and its contract as the schema.
        tools: The names of built-in tools, or of their groups.
        within: The seconds after which the task of a skill fails. None means no limit.

    Raises:
        Invalid: Nothing is selected, `within` is not positive, or a built-in tool does not exist.
    """
    selection = SkillTools(mesh, skills, tools, within)

    def tool_of(definition: ToolDefinition) -> Tool:
        async def invoke(_context: object, arguments: str) -> str:
            text, _ = await selection.call(definition, arguments)
            return text

        # The strict mode makes every property required, and refuses many valid contracts.
        return FunctionTool(
            definition.name,
            definition.description,
            definition.input_schema,
            invoke,
            strict_json_schema=False,
        )

    return [tool_of(each) for each in selection.fetch()]
