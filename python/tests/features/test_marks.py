"""Marks on three real nodes, through Python and the command line."""

from __future__ import annotations

import asyncio
import json
import subprocess
import sys
from pathlib import Path
from typing import Any

import pytest
from conftest import PATIENCE

import starling
from starling.testing import PrivateMesh

MONTH = 30 * 24 * 3600  # a half-life with which nothing fades noticeably during a test


def near(strength: float) -> Any:
    return pytest.approx(strength, rel=1e-3)


async def test_marks_of_all_nodes_add_up_and_are_not_keys(dev: PrivateMesh) -> None:
    async with dev.connect("ann") as ann, dev.connect("bob", node=2) as bob:
        assert await ann.mark("sum/a", 2, half_life=MONTH, id="once") == 2
        await ann.mark("sum/é #1", 2.5, half_life=MONTH)
        await ann.mark("sum/bad", -1, half_life=MONTH)
        await bob.mark("sum/a", half_life=MONTH / 2)
        expected = [("sum/a", near(3)), ("sum/é #1", near(2.5)), ("sum/bad", near(-1))]
        for mesh in (ann, bob):
            while [(each.key, each.strength) for each in await mesh.marks("sum/")] != expected:
                await asyncio.sleep(0.01)
        assert await bob.mark("sum/a", 2, half_life=MONTH, id="once") == near(3)
        assert [each.key for each in await bob.marks("sum/", top=1)] == ["sum/a"]
        assert await ann.ls("sum/") == await ann.ls("starling/mark") == []


async def test_a_mark_disappears_when_it_has_faded(dev: PrivateMesh) -> None:
    async with dev.connect() as mesh:
        assert await mesh.mark("fade/a", half_life=0.005) == 1
        while await mesh.marks("fade/"):
            await asyncio.sleep(0.01)


def test_invalid_marks_are_refused_with_their_cause(dev: PrivateMesh) -> None:
    cases: list[tuple[dict[str, Any], str]] = [
        ({"key": ""}, "key"),
        ({"key": "k" * 201}, "201 bytes"),
        ({"key": "starling/x"}, "reserved"),
        ({"key": "no/a", "amount": 2e9}, "1e9"),
        ({"key": "no/a", "amount": float("nan")}, "(?i)nan|finite|number"),
        ({"key": "no/a", "half_life": 0}, "half-life"),
        ({"key": "no/a", "half_life": MONTH + 1}, "half-life"),
    ]
    with dev.connect_sync() as mesh:
        for arguments, cause in cases:
            with pytest.raises(starling.Invalid, match=cause):
                mesh.mark(**arguments)
        with pytest.raises(TypeError, match="amount"):
            mesh.mark("no/a", "1")  # type: ignore[arg-type]
        with pytest.raises(starling.Invalid, match="top"):
            mesh.marks(top=0)
        assert mesh.marks("no/") == []


def test_the_command_line_adds_and_lists_marks(dev: PrivateMesh) -> None:
    assert dev.run("mark", "cli/a").stdout == "cli/a  strength 1\n"
    assert dev.run("mark", "cli/b", "-0.5", "--half-life", "1d").stdout == "cli/b  strength -0.5\n"
    listed = json.loads(dev.run("marks", "cli/", "--top", "1", "--json").stdout)
    assert ([each["key"] for each in listed["items"]], listed["more"]) == (["cli/a"], True)
    assert "1,5 is not a number" in dev.run("mark", "cli/a", "1,5").stderr
    assert "is empty" in dev.run("mark", "").stderr


def test_ants_find_the_fastest_route_again_after_it_changes(dev: PrivateMesh) -> None:
    command = [sys.executable, str(Path(__file__).parents[3] / "examples/python/ant_routes.py")]
    done = subprocess.run(command, capture_output=True, text=True, timeout=PATIENCE, check=False)
    assert "most agents take the bridge\nthe bridge slows down\n" in done.stdout, done.stderr
    assert done.stdout.endswith("most agents take the tunnel\n")
    assert (done.returncode, done.stderr) == (0, "")
