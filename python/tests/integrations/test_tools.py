"""Tools for a model: the forms of the providers, calls, and mistakes that a model can mend."""

from __future__ import annotations

import json
from types import SimpleNamespace as Object
from typing import Any

import pytest
from fake_node import DROP, fake_node

import starling
from starling.testing import PrivateMesh


def tool_use(name: str, **given: Any) -> dict[str, Any]:
    return {"type": "tool_use", "id": f"toolu_{name}", "name": name, "input": given}


def tool_call(name: str, arguments: str) -> Object:
    function = Object(name=name, arguments=arguments)
    return Object(id="call_1", type="function", function=function)


async def test_both_forms_describe_the_same_tools(dev: PrivateMesh) -> None:
    async with starling.connect("ann") as mesh:
        one, other = mesh.tools("anthropic"), mesh.tools("openai")
        assert one == mesh.tools()
        with pytest.raises(starling.Invalid, match="gemini"):
            mesh.tools("gemini")  # type: ignore[arg-type]
    assert len(one) > 10
    for tool, twin in zip(one, other, strict=True):
        assert set(tool) == {"name", "description", "input_schema"}
        assert twin["type"] == "function"
        assert twin["function"]["name"] == tool["name"]
        assert twin["function"]["parameters"] is tool["input_schema"]


async def test_a_call_is_answered_in_the_form_it_came_in(dev: PrivateMesh) -> None:
    async with starling.connect("ann") as mesh:
        done = await mesh.call_tool(tool_use("state_set", key="tool/a", value={"n": [1, None]}))
        assert (done["type"], done["tool_use_id"]) == ("tool_result", "toolu_state_set")
        assert done["is_error"] is False
        record = await mesh.get("tool/a")
        assert (record.value, record.agent) == ({"n": [1, None]}, "ann")
        answer = await mesh.call_tool(tool_call("state_get", '{"key": "tool/a"}'))
        assert (answer["role"], answer["tool_call_id"]) == ("tool", "call_1")
        assert json.loads(answer["content"])["value"] == {"n": [1, None]}
        as_object = Object(**tool_use("mesh_status"))
        assert (await mesh.call_tool(as_object))["tool_use_id"] == "toolu_mesh_status"
        as_dict = {"id": "call_2", "function": {"name": "mesh_status", "arguments": ""}}
        assert json.loads((await mesh.call_tool(as_dict))["content"])["alive"] == 3


async def test_mistakes_are_results(dev: PrivateMesh) -> None:
    async with starling.connect("ann") as mesh:
        broken = await mesh.call_tool(tool_call("state_get", '{"key": '))
        assert json.loads(broken["content"])["error"] == "json_malformed"
        unknown = await mesh.call_tool(tool_use("fly/away", to="Rome"))
        assert unknown["is_error"]
        assert "state_get" in unknown["content"]
        missing = await mesh.call_tool(tool_use("state_get"))
        assert "key (string, required)" in json.loads(missing["content"])["next"]
        with pytest.raises(starling.Invalid, match="no call of a tool"):
            await mesh.call_tool({"type": "text", "text": "hello"})


async def test_what_a_node_does_not_answer_is_a_result(dev: PrivateMesh) -> None:
    async with fake_node(lambda *_: DROP) as (_, path):
        async with starling.connect("ann", node=path) as mesh:
            lost = await mesh.call_tool(tool_use("state_set", key="a", value=1))
    told = json.loads(lost["content"])
    assert lost["is_error"]
    assert (told["error"], told["changed"]) == ("connection_lost", "unknown")


async def test_a_call_belongs_to_its_trace(dev: PrivateMesh) -> None:
    async with starling.connect("ann") as mesh:
        with mesh.trace("because") as trace:
            await mesh.call_tool(tool_use("state_set", key="tool/traced", value=1))
        page = await mesh.request("GET", "/v1/state/tool/traced")
        assert page["items"][0]["trace"] == trace.id


def test_without_await(dev: PrivateMesh) -> None:
    with starling.connect_sync("ann") as mesh:
        assert mesh.tools("openai")
        assert not mesh.call_tool(tool_use("mesh_status"))["is_error"]
    with pytest.raises(starling.Failed):
        starling.connect("ann").tools()


async def test_the_tools_wait_for_a_node_that_restarts(dev: PrivateMesh) -> None:
    async with starling.connect("ann", node=3, timeout=30) as mesh:
        dev.kill(3, restart_after=0)
        assert mesh.tools()
