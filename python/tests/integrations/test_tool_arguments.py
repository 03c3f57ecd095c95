"""Types of tool arguments, objects that arrive as strings, and reserved names."""

from __future__ import annotations

import json
from collections.abc import Iterator

import pytest

import starling
from starling.testing import PrivateMesh

RECORD = {"credit": 500, "called": False}
POLICY = {"records": {"account/": {"strict": True}}}


@pytest.fixture(scope="module")
def node() -> Iterator[str]:
    """A mesh of its own, because these tests change the policy."""
    dev = PrivateMesh(1)
    yield "unix:" + dev.nodes()[0]["socket"]
    dev.close()


def block(tool, **arguments):
    return {"type": "tool_use", "id": "1", "name": tool, "input": arguments}


async def use(mesh, tool, **arguments):
    return json.loads((await mesh.call_tool(block(tool, **arguments)))["content"])


async def test_every_argument_names_a_type(node):
    async with starling.connect("ann", node=node) as mesh:
        schemas = {tool["name"]: tool["input_schema"]["properties"] for tool in mesh.tools()}
    for tool, arguments in schemas.items():
        for name, schema in arguments.items():
            assert schema.get("type"), f"{tool}.{name}"
            assert "array" not in schema["type"] or "items" in schema, f"{tool}.{name}"
    assert schemas["act_end"]["set"]["type"] == "object"


async def test_act_end_decodes_an_object_and_rejects_other_values(node):
    async with starling.connect("ann", node=node) as mesh:
        await mesh.merge_policy(POLICY)
        await mesh.set("account/acme", RECORD)
        while "handle" not in (act := await use(mesh, "act_begin", key="account/acme", action="x")):
            assert act["error"] == "overloaded"  # the session is not attached yet
        for wrong in ("called", "", '{"called": tru', "[1]", [1], 5, True, '"{}"'):
            refusal = await use(mesh, "act_end", handle=act["handle"], set=wrong)
            assert "set must be a JSON object" in refusal["message"]
        assert (await mesh.get("account/acme")).value == RECORD
        ended = await use(mesh, "act_end", handle=act["handle"], set=' {"called": true}')
        assert ended["ended"]
        assert "note" not in ended
        assert (await mesh.get("account/acme")).value == {"credit": 500, "called": True}


@pytest.mark.parametrize("new", [{"credit": 1}, [1, 2]])
async def test_a_string_of_json_does_not_turn_a_record_into_a_string(node, new):
    async with starling.connect("ann", node=node) as mesh:
        await mesh.set("record", RECORD)
        refusal = await use(mesh, "state_set", key="record", value='{"credit": 1')
        assert refusal["error"] == "json_malformed"
        assert (await mesh.get("record")).value == RECORD
        done = await use(mesh, "state_set", key="record", value="\n" + json.dumps(new))
        assert "decoded" in done["note"]
        assert (await mesh.get("record")).value == new


@pytest.mark.parametrize("text", ["hello", "12", "true", "null", "", "[draft] a", "{name}", '"a"'])
async def test_a_string_stays_a_string(node, text):
    async with starling.connect("ann", node=node) as mesh:
        await mesh.set("was-a-record", RECORD)
        assert "note" not in await use(mesh, "state_set", key="was-a-record", value=text)
        assert (await mesh.get("was-a-record")).value == text


async def test_json_in_a_string_is_kept_and_pointed_out_where_no_record_is_replaced(node):
    async with starling.connect("ann", node=node) as mesh:
        for _ in range(2):
            assert "string" in (await use(mesh, "state_set", key="source", value='{"a":1}'))["note"]
            assert (await mesh.get("source")).value == '{"a":1}'
        offered = await use(mesh, "task_offer", skill="s", data='{"a":1}', wait_seconds=0)
        assert "string" in offered["note"]


def test_a_model_changes_the_policy_only_if_the_caller_allows_it(node):
    policy = {"records": {**POLICY["records"], "order/": {"strict": True}}}
    change = block("state_set", key="starling/policy", value=policy)
    with starling.connect_sync("ann", node=node) as mesh:
        assert json.loads(mesh.call_tool(change)["content"])["error"] == "not_owner"
        assert mesh.get("starling/policy").value != policy
        assert not mesh.call_tool(change, allow_policy=True)["is_error"]
        assert mesh.get("starling/policy").value == policy
