"""Commands and nodes that a test starts with its own arguments, in a directory of its own."""

import os
import pathlib
import subprocess
import tempfile
import unittest
from collections.abc import Sequence
from typing import Any

from mesh import PATIENCE, await_true, start

PROGRAM = os.environ["STARLING_PROGRAM"]


class BareNodes(unittest.TestCase):
    def setUp(self) -> None:
        place = tempfile.TemporaryDirectory(prefix="starling-")
        self.addCleanup(place.cleanup)
        self.root = pathlib.Path(place.name)
        self.env = {k: v for k, v in os.environ.items() if not k.startswith("STARLING_")}
        self.env |= dict.fromkeys(("HOME", "XDG_RUNTIME_DIR", "XDG_STATE_HOME"), place.name)

    def spawn(self, *words: str, **streams: Any) -> "subprocess.Popen[bytes]":
        process: subprocess.Popen[bytes] = start(words, env=self.env, cwd=self.root, **streams)
        self.addCleanup(process.wait)
        self.addCleanup(process.kill)
        return process

    def node(self, name: str, *words: str, prefix: Sequence[str] = ()) -> "subprocess.Popen[bytes]":
        with open(self.root / f"{name}.log", "ab") as log:
            options = ["--name", name, "--dir", name, *words]
            return self.spawn(*prefix, PROGRAM, "node", *options, stdout=log, stderr=log)

    def log(self, name: str) -> str:
        return (self.root / f"{name}.log").read_text()

    def command(self, *words: str) -> "subprocess.CompletedProcess[str]":
        return subprocess.run(
            [PROGRAM, *words],
            env=self.env,
            cwd=self.root,
            capture_output=True,
            text=True,
            timeout=PATIENCE * 3,
            check=False,
        )

    def await_success(self, *words: str) -> None:
        await_true(lambda: self.command(*words).returncode == 0, " ".join(words), PATIENCE * 2)

    def await_ready(self, name: str) -> None:
        self.await_success("status", "--wait", "--node", name)
