"""The tools for events and patches, and results that are too long for a model."""

from __future__ import annotations

import json
import re
from typing import Any

import pytest

import starling
from starling.testing import PrivateMesh


async def use(mesh: starling.Mesh, tool: str, **arguments: Any) -> Any:
    call = {"type": "tool_use", "id": "toolu_1", "name": tool, "input": arguments}
    text = (await mesh.call_tool(call))["content"]
    assert len(text.encode()) < 72 * 1024
    return json.loads(text)


async def test_a_model_publishes_events_and_reads_on_from_a_cursor(dev: PrivateMesh) -> None:
    async with starling.connect("model") as mesh:
        for _ in range(2):
            await use(mesh, "event_publish", type="tool.seen", data={"n": 1}, subject="a", id="one")
        first = await use(mesh, "event_list", type="tool.*")
        assert [(each["id"], each["data"], each["agent"]) for each in first["items"]] == [
            ("one", {"n": 1}, "model")
        ]
        await mesh.publish("tool.seen", 2)
        later = await use(mesh, "event_list", type="tool.*", after=first["after"], wait_seconds=30)
        assert [each["data"] for each in later["items"]] == [2]
        forged = await use(mesh, "event_publish", type="starling/mail/bob")
        assert forged["error"] == "not_owner"


async def test_a_model_patches_fields_under_a_condition(dev: PrivateMesh) -> None:
    async with starling.connect("model") as mesh:
        await mesh.set("tool/stock", {"left": 5, "name": "tea", "note": "old"})
        changes = json.dumps({"left": 4, "note": None})  # as some clients send objects
        await use(mesh, "state_patch", key="tool/stock", changes=changes, **{"if": ".left > 4"})
        late = await use(mesh, "state_patch", key="tool/stock", changes={}, **{"if": ".left > 4"})
        assert late["error"] == "condition_false"
        assert (await mesh.get("tool/stock")).value == {"left": 4, "name": "tea"}
        assert (await use(mesh, "state_patch", key="starling/policy", changes={}))["error"] == (
            "not_owner"
        )


async def test_a_patch_does_not_replace_a_list(dev: PrivateMesh) -> None:
    async with starling.connect("model") as mesh:
        await mesh.set("tool/todo", ["a"])
        refusal = await use(mesh, "state_patch", key="tool/todo", changes={"done": True})
        assert "not an object" in refusal["message"]
        assert (await mesh.get("tool/todo")).value == ["a"]


async def test_a_listing_skips_other_events_and_rejects_a_bad_cursor(dev: PrivateMesh) -> None:
    async with starling.connect("model") as mesh:
        for _ in range(40):
            await mesh.publish("filler", "x" * 60_000)
        await mesh.publish("rare", 1)
        page = await use(mesh, "event_list", type="rare")
        assert [each["data"] for each in page["items"]] == [1]
        assert (await use(mesh, "event_list", after="junk"))["error"] == "query_malformed"


async def test_patterns_in_a_string_are_decoded(dev: PrivateMesh) -> None:
    async with starling.connect("model") as mesh:
        while "handle" not in (claim := await use(mesh, "claim_acquire", patterns='["t/a.sql"]')):
            assert claim["error"] == "overloaded"  # the session is not attached yet
        again = await use(mesh, "claim_acquire", patterns=["t/a.sql"])
        assert again["error"] == "claimed"
        broken = await use(mesh, "claim_acquire", patterns='["t/b.sql"')
        assert broken["error"] == "query_malformed"


@pytest.mark.parametrize(
    "result", ["größe€" * 30_000, "\x01" * 40_000, list(range(40_000))], ids=type
)
async def test_a_long_result_is_read_in_pieces(dev: PrivateMesh, result: Any) -> None:
    async with starling.connect("model") as mesh:
        mesh.skill("long_result")(lambda data: result)
        await mesh.ready()
        answer = await use(mesh, "task_offer", skill="long_result", wait_seconds=30)
        assert answer["state"] == "done"
        text, rest = answer["result"], answer["truncated"]["result"]
        while "next" in rest:
            arguments = json.loads(re.findall(r"\{.*\}", rest["next"])[0])
            rest = await use(mesh, "result_read", **arguments)
            text += rest["text"]
        assert len(text.encode()) == rest["bytes"]
        assert (text if isinstance(result, str) else json.loads(text)) == result
        beyond = await use(mesh, "result_read", **arguments | {"offset": 10**9})
        assert beyond["error"] == "invalid"
        assert (await use(mesh, "result_read", handle="unknown"))["error"] == "result_gone"
