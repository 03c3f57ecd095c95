"""An error names the refused field, so that a client need not read the message."""

from __future__ import annotations

import pickle

import pytest
from conftest import PATIENCE

import starling
from starling.errors import error_of
from starling.testing import PrivateMesh


def malformed(message: str, **more: str) -> dict[str, str]:
    return {"name": "query_malformed", "message": message, **more}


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


def test_the_field_survives_pickling() -> None:
    error = error_of(400, malformed("unknown field a", field="b"))
    assert error.field == pickle.loads(pickle.dumps(error)).field == "b"


def test_a_message_uses_the_name_of_the_python_argument() -> None:
    error = error_of(400, malformed("max_attempts must be from 1 to 9", field="max_attempts"))
    assert error.message == "invalid argument attempts: max_attempts must be from 1 to 9"
    assert error.field == "max_attempts"
