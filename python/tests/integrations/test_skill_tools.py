"""The arguments of skills that the adapters of agent frameworks call as tools."""

from __future__ import annotations

import json
from collections.abc import Iterator
from typing import Any

import pytest

from starling.adapters.skill_tools import SkillTools
from starling.testing import PrivateMesh

LINE = {"$ref": "#/$defs/line"}
ORDER = {
    "type": "object",
    "$defs": {"line": {"type": "object"}},
    "properties": {
        "lines": {"type": "array", "items": LINE},
        "line": LINE,
        "ship": {"anyOf": [LINE, {"type": "null"}]},
        "tags": {"type": ["array", "null"]},
        "gift": {"allOf": [LINE]},
        "next": {"oneOf": [{"$ref": "#"}, {"type": "null"}]},
        "note": {"anyOf": [{"type": "string"}, {"type": "array"}]},
        "any": {},
    },
}
LINES = {"$defs": ORDER["$defs"], "anyOf": [{"type": "array", "items": LINE}, {"type": "null"}]}


@pytest.fixture(scope="module")
def node() -> Iterator[PrivateMesh]:
    with PrivateMesh(1) as node:
        with node.connect_sync() as admin:
            admin.push_contract("order", ORDER)
            admin.push_contract("lines", LINES)
            admin.apply_policy({"skills": {x: {"contract": f"{x}/1"} for x in ("order", "lines")}})
        yield node


async def echoed(node: PrivateMesh, skill: str, arguments: Any) -> Any:
    async with node.connect() as mesh:
        mesh.skill(skill)(lambda data: {"data": data})
        selection = SkillTools(mesh, [skill], [], None)
        (tool,) = selection.fetch()
        return json.loads((await selection.call(tool, arguments))[0])


@pytest.mark.parametrize("form", [dict, json.dumps], ids=["pydantic-ai", "openai-agents"])
async def test_lists_and_objects_in_strings_are_decoded(node: PrivateMesh, form: Any) -> None:
    order = {"lines": [{"n": 1}], "line": {}, "ship": {"n": 2}, "tags": [], "gift": {}, "next": {}}
    arguments = {name: " " + json.dumps(each) for name, each in order.items()}
    assert await echoed(node, "order", form(arguments)) == {"data": order}
    assert await echoed(node, "lines", form({"data": "[{}]"})) == {"data": [{}]}


async def test_string_is_kept_where_the_contract_allows_one(node: PrivateMesh) -> None:
    order = {"note": "[1]", "any": "{}", "unlisted": "[]"}
    assert await echoed(node, "order", order) == {"data": order}
    assert await echoed(node, "free", {"data": "[1]"}) == {"data": "[1]"}


@pytest.mark.parametrize("text", ["[1", "null", "{}", "[" * 100_000], ids=range(4))
async def test_other_strings_violate_the_contract(node: PrivateMesh, text: str) -> None:
    assert (await echoed(node, "order", {"tags": text}))["error"] == "broken_contract"
