"""Calls without a name are found again, or their task is not suspended."""

import asyncio

import pydantic
from conftest import PATIENCE
from pydantic_ai import Agent
from pydantic_ai.messages import ModelResponse, TextPart, ToolCallPart
from pydantic_ai.models.function import FunctionModel

from starling.codec.encoding import plain, sorting_sets
from starling.pydantic_ai import toolset


class Group(pydantic.BaseModel, frozen=True):
    ids: frozenset[int] = pydantic.Field(alias="Ids")


class Mailing(pydantic.BaseModel):
    groups: dict[int, set[Group]]
    order: list[int]


def test_sets_in_a_model_are_sorted_and_lists_are_not():
    mailing = Mailing(groups={1: {Group(Ids=[8, 0]), Group(Ids=[3])}}, order=[2, 1])
    with sorting_sets(True):
        assert plain(mailing) == {"groups": {"1": [{"Ids": [0, 8]}, {"Ids": [3]}]}, "order": [2, 1]}
    with sorting_sets(False):
        assert plain(Group(Ids=[8, 0])) == {"Ids": [8, 0]}


async def test_a_plain_agent_is_not_suspended_in_a_skill_tool(dev):
    requests = []

    async def model(messages, _info):
        requests.append(len(messages))
        call = ToolCallPart("slow-search", {"data": "owls"})
        return ModelResponse(parts=[call if len(messages) == 1 else TextPart("done")])

    async with dev.connect(timeout=PATIENCE) as mesh:

        @mesh.skill("slow-search")
        async def search(_):
            await asyncio.sleep(0.3)

        await mesh.ready()
        agent = Agent(FunctionModel(model), toolsets=[toolset(mesh, skills=["slow-search"])])

        @mesh.skill("plain-agent", suspend_after=0)
        async def answer(_):
            await agent.run("Do owls migrate?")

        await mesh.offer("plain-agent")
    assert requests == [1, 3]
