"""Nodes that a test starts, stops and restores by hand, as an operator would."""

from __future__ import annotations

import json
import os
import subprocess
from pathlib import Path
from typing import Any

from mesh import await_true, free_ports

import starling

PATIENCE = 30.0


def run(*words: object) -> subprocess.CompletedProcess[str]:
    command = [os.environ["STARLING_PROGRAM"], *map(str, words)]
    return subprocess.run(command, capture_output=True, text=True, check=False, timeout=PATIENCE)


def must(*words: object) -> Any:
    done = run(*words, "--json")
    assert done.returncode == 0, done.stderr
    return json.loads(done.stdout)


def refusal(*words: object) -> str:
    """Returns the output of a command that must fail."""
    done = run(*words, "--json")
    assert done.returncode != 0, done.stdout
    return done.stdout + done.stderr


class Node:
    def __init__(self, directory: Path, *options: object) -> None:
        self.directory = directory
        self.address = f"unix:{directory}.sock"
        self.options = options
        self.process: subprocess.Popen[bytes] | None = None

    def start(self) -> None:
        words = ["node", "--dir", self.directory, "--name", self.directory.name]
        words += ["--http", self.address, "--log-file", f"{self.directory}.log", *self.options]
        command = [os.environ["STARLING_PROGRAM"], *map(str, words)]
        self.process = subprocess.Popen(command, stdout=subprocess.DEVNULL)

    def kill(self) -> None:
        if self.process:
            self.process.kill()
            self.process.wait()

    def must(self, *words: object) -> Any:
        return must(*words, "--node", self.address)

    def refusal(self, *words: object) -> str:
        return refusal(*words, "--node", self.address)

    def wait_for(self, **fields: object) -> None:
        """Waits until the node's status has these values."""

        def matches() -> bool:
            status = json.loads(run("status", "--json", "--node", self.address).stdout or "{}")
            return all(status.get(name) == value for name, value in fields.items())

        await_true(matches)

    def connect(self) -> starling.SyncMesh:
        return starling.connect_sync("test", node=self.address, timeout=20)


def make_mesh(place: Path, count: int) -> list[Node]:
    """Creates the identities and the mesh file of nodes on free loopback ports."""
    nodes = [Node(place / f"n{i}", "--mesh", place / "mesh.json") for i in range(1, count + 1)]
    tokens = []
    for node, port in zip(nodes, free_ports(count), strict=True):
        address = f"127.0.0.1:{port}"
        tokens.append(must("id", "new", "--dir", node.directory, "--address", address)["token"])
    made = run("mesh", "init", "--members", ",".join(tokens), "--root-key", place / "mesh.root")
    assert made.returncode == 0, made.stderr
    (place / "mesh.json").write_text(made.stdout)
    return nodes
