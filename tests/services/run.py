#!/usr/bin/env python3
"""Runs the scenarios against real nodes: run [A B3 ..] [--program PATH] [--python
DIR] [--nodes 5]"""

from __future__ import annotations

import argparse
import ast
import asyncio
import importlib
import json
import os
import shutil
import signal
import subprocess
import sys
import tempfile
import time
from contextlib import suppress
from pathlib import Path

HERE = Path(__file__).resolve().parent
SCENARIO_LIMIT = 400.0


class Nodes:
    """A mesh of `starling dev` of its own, in a folder of its own."""

    def __init__(self, program: Path, python: Path, count: int) -> None:
        base = tempfile.gettempdir()
        self.place = Path(
            tempfile.mkdtemp(prefix="sl", dir=base if len(base) < 40 else "/tmp")
        )  # sockets: 108 bytes
        self.env = {
            k: v
            for k, v in os.environ.items()
            if not k.startswith(("STARLING", "XDG_", "TRACEPARENT"))
        }
        for name, folder in (
            ("XDG_STATE_HOME", "s"),
            ("XDG_RUNTIME_DIR", "r"),
            ("XDG_CONFIG_HOME", "c"),
            ("TMPDIR", "t"),
        ):
            (self.place / folder).mkdir(mode=0o700)
            self.env[name] = str(self.place / folder)
        self.env |= {
            "STARLING": str(program),
            "STARLING_PYTHON": str(python),
            "PYTHONPATH": str(python),
            "PYTHONDONTWRITEBYTECODE": "1",
            "PATH": f"{program.parent}:{self.env.get('PATH', '')}",
        }
        self.log = (self.place / "dev.log").open("w+")
        self.process = subprocess.Popen(
            [program, "dev", "-n", str(count)],
            env=self.env,
            stdout=self.log,
            stderr=subprocess.STDOUT,
            stdin=subprocess.DEVNULL,
            start_new_session=True,
        )
        try:
            self._wait(count)
        except BaseException:
            self.close()
            raise

    def _nodes(self) -> list[dict]:
        seen = subprocess.run(
            [self.env["STARLING"], "dev", "nodes", "--json"],
            env=self.env,
            capture_output=True,
            text=True,
        )
        try:
            return json.loads(seen.stdout)["items"]
        except (ValueError, KeyError):  # it does not run yet
            return []

    def _wait(self, count: int) -> None:
        end = time.monotonic() + 30
        while not (nodes := [n for n in self._nodes() if n["running"]]) or len(nodes) < count:
            if self.process.poll() is not None or time.monotonic() > end:
                self.log.seek(0)
                sys.exit(f"starling dev -n {count} did not start: {self.log.read().strip()}")
            time.sleep(0.1)

    def close(self) -> None:
        with suppress(Exception):  # a node that a check left stopped could not end
            for node in self._nodes():
                os.kill(node["pid"], signal.SIGCONT)
        self.process.send_signal(signal.SIGINT)
        with suppress(subprocess.TimeoutExpired):
            self.process.wait(10)
        with suppress(
            ProcessLookupError
        ):  # its whole session: nodes that did not end by themselves
            os.killpg(self.process.pid, signal.SIGKILL)
        self.process.wait()
        self.log.close()
        shutil.rmtree(self.place, ignore_errors=True)


def checks_of(file: Path) -> list[tuple[str, str]]:
    """The name and the text of every function under @check."""
    found = []
    for node in ast.parse(file.read_text()).body:
        for mark in getattr(node, "decorator_list", []):
            if isinstance(mark, ast.Call) and getattr(mark.func, "id", "") == "check":
                found.append(tuple(ast.literal_eval(word) for word in mark.args))
    return found


def run_scenario(
    file: Path, names: list[str], program: Path, python: Path, count: int
) -> list[str]:
    """The lines of these checks; those that it did not reach are failures too."""
    nodes = Nodes(program, python, count)
    try:
        lines, why = follow(
            subprocess.Popen(
                [sys.executable, __file__, "--inside", file.stem, *names],
                env=nodes.env,
                stdout=subprocess.PIPE,
                stdin=subprocess.DEVNULL,
                start_new_session=True,
            )
        )
    finally:
        nodes.close()
    reached = {line.removeprefix("not ").split()[1] for line in lines}
    for name, text in checks_of(file):
        if name in names and name not in reached:
            lines.append(f"not ok {name} {text}: {why}")
            print(lines[-1], flush=True)
    return lines


def follow(child: subprocess.Popen) -> tuple[list[str], str]:
    """The lines of the checks in this process, which has SCENARIO_LIMIT, and why there are no
    more."""
    os.set_blocking(child.stdout.fileno(), False)
    lines, rest, ended, end = [], b"", None, time.monotonic() + SCENARIO_LIMIT
    try:
        while not ended and time.monotonic() < end:
            time.sleep(0.05)
            ended = os.waitid(os.P_PID, child.pid, os.WEXITED | os.WNOHANG | os.WNOWAIT)
            *whole, rest = (rest + (child.stdout.read() or b"")).split(b"\n")
            for line in (each.decode(errors="replace") for each in whole):
                if line.startswith(("ok ", "not ok ")):
                    lines.append(line)
                print(line, flush=True)
    finally:
        os.killpg(
            child.pid, signal.SIGKILL
        )  # with its agents; not waited for yet, so the id is still its own
        code = child.wait()
    return (
        lines,
        f"the scenario ended before it, exit code {code}"
        if ended
        else f"no time left of {SCENARIO_LIMIT:.0f} s",
    )


async def inside(name: str, checks: list[str]) -> None:
    """In the scenario's own process, with its nodes in the environment."""
    sys.path.insert(0, str(HERE))
    import support

    try:
        module = importlib.import_module(name)
        policy = getattr(module, "POLICY", None)
        if policy:
            path = Path(os.environ["TMPDIR"]) / "mesh.json"
            path.write_text(json.dumps(policy))
            done = await support.Trial().starling("apply", "-f", str(path))
            if done.code:
                print(
                    f"# {done.words}: exit code {done.code}: {' '.join(done.err.split())}",
                    flush=True,
                )
    except Exception as error:
        for check, text in checks_of(HERE / f"{name}.py"):
            if check in checks:
                print(f"not ok {check} {text}: {type(error).__name__}: {error}", flush=True)
        return
    await support.run_checks(module, checks)


def main() -> int:
    files = {file.name[0].upper(): file for file in sorted(HERE.glob("[a-z]_*.py"))}
    options = argparse.ArgumentParser(
        description="Runs the scenarios against real nodes."
    )
    options.add_argument(
        "which",
        nargs="*",
        metavar="A",
        help="scenarios or checks, such as A or B3: " + " ".join(files) + " (all)",
    )
    built = "build/release/starling"
    options.add_argument(
        "--program",
        default=os.environ.get("STARLING")
        or (built if Path(built).exists() else shutil.which("starling") or built),
    )
    options.add_argument(
        "--python",
        default=os.environ.get("STARLING_PYTHON", "python"),
        help="the folder with the package starling",
    )
    options.add_argument("--nodes", type=int, default=5)
    options.add_argument("--inside", help=argparse.SUPPRESS)
    given = options.parse_args()
    if given.inside:
        asyncio.run(inside(given.inside, given.which))
        return 0
    wanted = {word.upper() for word in given.which} or set(files)
    plan = {
        file: [name for name, _ in checks_of(file) if {name, letter} & wanted]
        for letter, file in files.items()
    }
    if unknown := wanted - set(files) - {name for names in plan.values() for name in names}:
        options.error(
            f"there is no {' '.join(sorted(unknown))}; there are {' '.join(files)}, and "
            f"checks such as A1"
        )
    if given.nodes < 5:
        options.error("agents sit at five nodes: 5 or more are needed")
    program = Path(given.program).resolve()
    if not os.access(program, os.X_OK):
        options.error(f"there is no program {program}: name it with --program")
    for number in (signal.SIGINT, signal.SIGTERM):  # so that the nodes end, too
        signal.signal(number, lambda *_: sys.exit(130))
    lines = [
        line
        for file, names in plan.items()
        if names
        for line in run_scenario(file, names, program, Path(given.python).resolve(), given.nodes)
    ]
    failed = sum(line.startswith("not ok ") for line in lines)
    print(f"{len(lines) - failed} passed, {failed} failed")
    return 1 if failed or not lines else 0


if __name__ == "__main__":
    sys.exit(main())
