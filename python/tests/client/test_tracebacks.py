"""What a worker reports as the traceback of a failure."""

from __future__ import annotations

from typing import Any

import pytest

import starling
from starling.testing import PrivateMesh
from starling.workers.tracebacks import TRACEBACK_BYTES, traceback_of

LIBRARY = "/venv/lib/site-packages/framework/layers.py"


def through_layers(count: int, function: Any) -> None:
    source = "".join(f"def layer_{n}(f): layer_{n + 1}(f)\n" for n in range(count))
    names: dict[str, Any] = {}
    exec(compile(f"{source}def layer_{count}(f): f()\n", LIBRARY, "exec"), names)
    names["layer_0"](function)


def refund() -> None:
    raise KeyError("bank")


def failure_of(layers: int) -> str:
    with pytest.raises(KeyError) as raised:
        through_layers(layers, refund)
    return traceback_of(raised.value)


async def test_a_long_traceback_begins_at_the_handler_and_keeps_the_frames_of_the_user() -> None:
    with PrivateMesh(nodes=1) as node:
        async with node.connect("desk") as mesh:

            @mesh.skill("reply")
            async def reply(_: Any) -> None:
                through_layers(300, refund)

            with pytest.raises(starling.Error):
                await mesh.offer("reply", None, id="r-1", attempts=1)
            lines = (await mesh.task("r-1")).traceback.splitlines()
    assert lines[0] == "Traceback (most recent call last):"
    assert lines[1].endswith("in reply")
    assert "  [299 frames of libraries are omitted]" in lines
    assert any(line.endswith("in refund") for line in lines)
    assert lines[-1] == "KeyError: 'bank'"


def test_a_short_traceback_keeps_the_frames_of_libraries() -> None:
    assert failure_of(20).count(LIBRARY) == 21


def test_a_long_message_is_cut_to_what_a_node_keeps() -> None:
    assert len(traceback_of(ValueError("é" * TRACEBACK_BYTES)).encode()) <= TRACEBACK_BYTES
