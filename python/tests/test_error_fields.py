"""An error names the refused field, and the client branches on that instead of on the message."""

from __future__ import annotations

import asyncio
import pickle
from typing import Any

import pytest
from conftest import PATIENCE
from fake_node import fake_node

import starling
from starling.errors import error_of
from starling.testing import PrivateMesh

TASK = {"id": "ab" * 16, "skill": "a", "state": "done", "result": 7}


def malformed(message: str, **more: str) -> dict[str, str]:
    return {"name": "query_malformed", "message": message, **more}


# How nodes refuse a field that they do not know: the first two releases, the next two, and a node
# whose wording has changed.
REFUSALS = pytest.mark.parametrize(
    "refusal",
    [
        lambda field: malformed(f"nothing here is called {field}"),
        lambda field: malformed(f"unknown field {field}"),
        lambda field: malformed("other words", field=field),
    ],
    ids=["6ab1d7b", "0.2.0", "member"],
)


async def test_a_node_names_the_refused_field(dev: PrivateMesh) -> None:
    async with dev.connect("ann", timeout=PATIENCE) as mesh:
        with pytest.raises(starling.PolicyMalformed) as policy:
            await mesh.apply_policy({"voters": {"count": "x"}})
        with pytest.raises(starling.QueryMalformed) as missing:
            await mesh._node.call("POST", "/v1/registers/a", {})
        with pytest.raises(starling.KeyInvalid) as other:
            await mesh.set("a//b", 1)
    assert (policy.value.field, missing.value.field) == ("voters.count", "value")
    assert other.value.field == ""


def test_the_member_overrides_the_text_and_survives_pickling() -> None:
    error = error_of(400, malformed("unknown field a", field="b"))
    assert error.field == pickle.loads(pickle.dumps(error)).field == "b"


@pytest.mark.parametrize(
    ("name", "message", "field"),
    [
        ("query_malformed", "slots must be a whole number", "slots"),
        ("query_malformed", "the body must be a JSON object", ""),
        ("worker_refused", "the worker has 18 labels of 99 bytes", "labels"),
        ("dead_lettered", "unknown field source", ""),
    ],
)
def test_the_field_of_a_released_node_is_read_from_its_text(
    name: str, message: str, field: str
) -> None:
    assert error_of(400, {"name": name, "message": message}).field == field


@pytest.mark.parametrize("member", [{}, {"field": "max_attempts"}])
def test_a_message_uses_the_name_of_the_python_argument(member: dict[str, str]) -> None:
    error = error_of(400, malformed("max_attempts must be from 1 to 9", **member))
    assert (error.message, error.field) == ("attempts must be from 1 to 9", "max_attempts")


@REFUSALS
async def test_an_offer_omits_a_source_that_the_node_refuses(refusal: Any) -> None:
    def answer(method: str, path: str, fields: Any) -> Any:
        return (400, refusal("source")) if "source" in fields else TASK

    async with fake_node(answer) as (node, address), starling.connect("a", node=address) as mesh:
        assert await mesh.offer("a", 1) == 7
    assert ["source" in fields for *_, fields in node.asked] == [True, False]


@REFUSALS
async def test_a_worker_omits_an_option_that_the_node_refuses(refusal: Any) -> None:
    served = asyncio.Event()

    def answer(method: str, path: str, fields: Any) -> Any:
        if "grace_ms=" in path:
            return [("error", refusal("grace_ms"))]
        served.set()
        return []

    async with fake_node(answer) as (node, address), starling.connect("a", node=address) as mesh:
        mesh.skill("a")(lambda data: data)
        await mesh.ready()
        await served.wait()
    serves = [path for _, path, _ in node.asked if path.startswith("/v1/serve?")]
    assert ["grace_ms=" in path for path in serves] == [True, False]


async def test_a_result_is_not_requested_again_because_of_a_word_in_the_message() -> None:
    refusal = malformed("timeout_ms must be within 30 days", field="timeout_ms")
    async with (
        fake_node(lambda *_: (400, refusal)) as (node, address),
        starling.connect("a", node=address) as mesh,
    ):
        with pytest.raises(starling.QueryMalformed):
            await mesh.result(TASK["id"])
    assert len(node.asked) == 1
