"""Durable agents of the OpenAI Agents SDK, and skills as tools. It needs the extra `openai-agents`.

lead = durable(Agent("lead", tools=tools(mesh, skills=["research"])))
"""

from __future__ import annotations

from collections.abc import Iterable
from typing import Any, TypeVar

from .adapters.extras import needs
from .adapters.metering import check_budget
from .adapters.skill_tools import WITHIN, Connection, SkillTools
from .durations import Duration
from .task import current_task
from .tools import ToolDefinition

with needs("openai-agents"):
    from agents import Agent, FunctionTool, Tool

    from .adapters.openai_agents_hooks import OPTIONS, Options, install
    from .adapters.openai_agents_run import durable_run

A = TypeVar("A", bound=Agent[Any])


def durable(agent: A, *, stream: bool = False, budget: str | None = None) -> A:
    """Records each model request, tool call and session call of the agent's runs as a step.

    That includes the agents that it hands off to, or uses as tools or guardrails. Outside the
    handler of a skill it has no effect.

    Args:
        agent: The agent with which a run starts.
        stream: Emit the text of each response as the task's output, also after a handoff.
        budget: The name of a limit. Each request is charged to it with the tokens that the provider
            reports, and the run raises LimitReached before a request if the limit is spent.

    Returns:
        The same agent, for any method of `Runner`. Its clones are durable too.
    """
    if not isinstance(agent, Agent):
        raise TypeError(f"durable() needs an agents.Agent, but got {agent!r:.60}")
    check_budget(budget)
    install()
    setattr(agent, OPTIONS, Options(stream, budget))
    return agent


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
            task = current_task()
            name = definition.name if task and durable_run() else None
            text, _ = await selection.call(definition, arguments, name)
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
