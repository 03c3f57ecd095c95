"""Access to what the pages are generated from: the program and the Python package."""

import importlib
import json
import os
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from types import ModuleType
from typing import Any

ROOT = Path(__file__).resolve().parents[2]
TIMEOUT = 60


class SourceError(Exception):
    """A source is missing, or does not have the form that its page expects."""


class Program:
    """The `starling` program, isolated from the caller's STARLING_ variables."""

    def __init__(self, path: Path) -> None:
        if not os.access(path, os.X_OK):
            raise SourceError(f"{path} is not a program; run scripts/build release")
        self._path = path.resolve()
        self._environment = {
            name: value for name, value in os.environ.items() if not name.startswith("STARLING_")
        }

    def text(self, *arguments: str) -> str:
        done = subprocess.run(
            [self._path, *arguments],
            env=self._environment,
            capture_output=True,
            encoding="utf-8",
            timeout=TIMEOUT,
        )
        if done.returncode != 0:
            raise SourceError(f"starling {' '.join(arguments)} failed: {done.stderr.strip()}")
        return done.stdout

    def json(self, *arguments: str) -> Any:
        return json.loads(self.text(*arguments))

    @contextmanager
    def node(self) -> Iterator[str]:
        """Runs a mesh of one node in a temporary directory, and yields its `--node` address."""
        with tempfile.TemporaryDirectory(prefix="starling-") as home:
            address = f"unix:{home}/node.sock"
            with subprocess.Popen(
                [self._path, "node", "--http", address, "--log", "error", "-o", "jsonl"],
                env=self._environment
                | {"XDG_RUNTIME_DIR": home, "XDG_STATE_HOME": f"{home}/state"},
                stdout=subprocess.PIPE,
            ) as process:
                try:
                    # The node prints one line when it is listening.
                    if not (process.stdout and process.stdout.readline()):
                        raise SourceError("starling node did not start")
                    yield address
                finally:
                    process.kill()


def python_package() -> ModuleType:
    """The package in this tree, even if another version is installed."""
    if (folder := str(ROOT / "python")) not in sys.path:
        sys.path.insert(0, folder)
    return importlib.import_module("starling")
