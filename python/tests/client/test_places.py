"""A node that somebody started by hand is found, as `starling` finds it."""

from __future__ import annotations

import json
import os
import subprocess
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import pytest

import starling
from starling.transport.places import node_place

Start = Callable[[str], dict[str, Any]]


@pytest.fixture
def start(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Start]:
    """Starts a node of this name; it gives what the node says about itself."""
    monkeypatch.setenv("XDG_RUNTIME_DIR", str(tmp_path))
    monkeypatch.delenv("STARLING_NODE", raising=False)
    nodes = []

    def start(name: str) -> dict[str, Any]:
        words = ["node", "--dir", str(tmp_path / name), "--name", name, "--log", "off"]
        node = subprocess.Popen(
            [os.environ["STARLING_PROGRAM"], *words, "--http", f"unix:{name}.sock", "-o", "jsonl"],
            cwd=tmp_path,
            stdout=subprocess.PIPE,
        )
        nodes.append(node)
        assert node.stdout is not None
        with node.stdout:
            return dict(json.loads(node.stdout.readline()))

    yield start
    for node in nodes:
        node.kill()
        node.wait()


def test_the_node_that_runs_is_found_and_each_of_several_by_name(
    start: Start, tmp_path: Path
) -> None:
    ann = start("ann")
    assert node_place() == (str(tmp_path / "ann.sock"), False)
    bob = start("bob")
    for word, name in (("ann", "ann"), (ann["id"][:8], "ann"), ("bob", "bob"), (bob["id"], "bob")):
        assert node_place(word).path == str(tmp_path / f"{name}.sock")
    with pytest.raises(starling.SeveralNodes, match=r"ann \(.*bob \(|bob \(.*ann \("):
        node_place()
    with pytest.raises(starling.NodeNotFound, match=r"there are .*ann"):
        node_place("eve")


def test_a_killed_node_does_not_lend_its_name_to_the_next_one(start: Start, tmp_path: Path) -> None:
    (tmp_path / "starling").mkdir(0o700)
    killed = {"pid": 0, "name": "old", "id": "ab" * 32, "socket": str(tmp_path / "ann.sock")}
    (tmp_path / "starling/node-0.json").write_text(json.dumps(killed))
    start("ann")
    assert node_place("ann").path == killed["socket"]
    with pytest.raises(starling.NodeNotFound):
        node_place("old")


def test_a_missing_node_number_or_a_shared_prefix_selects_no_node(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("XDG_RUNTIME_DIR", str(tmp_path))
    monkeypatch.delenv("STARLING_NODE", raising=False)
    monkeypatch.delenv("STARLING_DEV", raising=False)
    place = tmp_path / "starling"
    place.mkdir(0o700)
    nodes = [
        {"name": f"dev-{number}", "id": id, "socket": f"{place}/dev-{number}.sock"}
        for number, id in enumerate(("932d56f3", "ab100000", "ab200000"), 1)
    ]
    (place / "dev.json").write_text(json.dumps({"pid": os.getpid(), "nodes": nodes}))
    for node in nodes:
        (place / f"node-{node['id']}.json").write_text(json.dumps(node))
    for missing in (0, 9, "9", "93", "9@dev"):
        with pytest.raises(starling.NodeNotFound):
            node_place(missing)
    with pytest.raises(starling.SeveralNodes):
        node_place("ab")
    for word, index in (("932", 0), ("@dev", 0), ("2", 1), ("ab2", 2)):
        assert node_place(word).path == nodes[index]["socket"]
