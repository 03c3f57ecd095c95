"""Starts the workers that run the table. Each release of a worker is another build."""

from __future__ import annotations

import asyncio
import json
import os
import subprocess
import sys
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path
from typing import Any

from rules_python import write_module
from rules_shell import script_of
from rules_table import Case
from starling.testing import PrivateMesh

HERE = Path(__file__).resolve().parent
DISPATCH = 'read -r data; data=${data##*\\"number\\":}; exec sh "$0/${data%%[,\\}]*}.sh"'


class Workers:
    """The processes of one kind of worker, with the handlers of one release."""

    KINDS = (("asyncio", "blocking"), ("typescript",), ("cpp",), ("shell",))  # by process

    def __init__(self, mesh: PrivateMesh, kind: str, cases: list[Case], cpp: str,
                 release: int | None = None) -> None:
        """Without a `release`, a script is never suspended, because it crashes instead."""
        self.mesh, self.kind, self.release = mesh, kind, release
        self.folder = mesh.directory / f"{kind}-release-{release}"
        self.folder.mkdir()
        if kind == "asyncio":
            write_module(self.folder / "ruled.py", cases, release or 0)
        for case in (each for each in cases if kind == "shell" and not each.lacking(kind)):
            ledger = mesh.directory / f"shell-{case.number}"
            (self.folder / f"{case.number}.sh").write_text(script_of(case, ledger, release or 0))
        self.cpp = cpp
        if kind == "cpp" and release:
            # A child writes the copy. If we did, a process that another thread starts could
            # inherit the open file, and the copy would be busy.
            self.cpp = str(self.folder / "rules_worker")
            copy = f'cp "$0" "$1" && echo release {release} >> "$1"'
            subprocess.run(["sh", "-c", copy, cpp, self.cpp], check=True)

    def command(self, options: dict[str, Any]) -> list[str]:
        """The options are `agent`, a `suffix` for the skill, and those of a deploy."""
        options = {"suffix": "", "release": self.release or 0, **options}
        if self.kind != "shell":
            start = {"asyncio": [sys.executable, "-B", str(self.folder / "ruled.py")],
                     "typescript": ["node", str(HERE / "rules_worker.mjs")],
                     "cpp": [self.cpp, self.mesh.address()]}[self.kind]
            return [*start, json.dumps(options)]
        words = ["--skill", "shell" + options["suffix"], "--as", options["agent"], "--slots", "128",
                 "--suspend-after", "1h" if self.release is None else "0s"]
        words += [f"--revision={options['revision']}"] if "revision" in options else []
        words += ["--repeatable"] * options.get("repeatable", False)
        words += [f"--changed={name}={how}" for name, how in options.get("changed", {}).items()]
        return [self.mesh.program, "run", *words, "--", "sh", "-c", DISPATCH, str(self.folder)]

    @contextmanager
    def running(self, *options: dict[str, Any]) -> Iterator[Callable[[], None]]:
        """Yields a function that asserts that they all run, and kills them afterwards."""
        mesh, log = self.mesh, self.mesh.directory / "workers.log"
        paths = os.pathsep.join(sys.path[:2])
        environment = mesh.environment | {"STARLING_PROGRAM": mesh.program, "PYTHONPATH": paths}
        workers: list[subprocess.Popen[bytes]] = []

        def check() -> None:
            assert all(each.poll() is None for each in workers), log.read_text()[-2000:]

        with ExitStack() as stack:
            output = stack.enter_context(open(log, "a"))
            for each in options:
                workers.append(stack.enter_context(subprocess.Popen(
                    self.command(each), env=environment, stdin=subprocess.DEVNULL, stdout=output,
                    stderr=output)))
                stack.callback(workers[-1].kill)
            yield check


async def starling_says(mesh: PrivateMesh, *words: str) -> str:
    done = await asyncio.to_thread(mesh.run, *words, "--timeout=60s")
    return done.stdout + done.stderr
