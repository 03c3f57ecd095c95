"""Runs a simulated test from the user's pytest process: starts its explorer and shows the result.

Errors: SimulationFailed and SimulationError, with the explorer's text.
"""

from __future__ import annotations

import ctypes
import json
import os
import shlex
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager, suppress
from pathlib import Path

import pytest

from ...transport import program
from ..private_mesh import is_redirected
from .api import SimulationError, SimulationFailed
from .options import Assignment, Options
from .processes import Channel

QUIET_SECONDS = 2.0  # a shorter test shows no progress
LOG_EVERY = 30.0  # seconds between lines of progress, if the output is not a terminal
LOG_CHARACTERS = 4000
TEARDOWN_SECONDS = 10.0  # for the fixtures of an interrupted test

_MFD_CLOEXEC = 1
_START = (
    "import json, sys; sys.path[:] = json.loads(sys.argv[1]); "
    f"from {__package__}.explorer import main; main(int(sys.argv[2]), int(sys.argv[3]))"
)


def run(item: pytest.Item, options: Options, name: str) -> None:
    """`name` is that of the test's plan and report."""
    with ExitStack() as stack:
        folder = stack.enter_context(
            tempfile.TemporaryDirectory(prefix="starling-sim-", ignore_cleanup_errors=True)
        )
        if options.is_replay:
            stack.enter_context(_uncaptured(item.config, with_input=True))
        found = _find_program()
        descriptors = _library(found, folder), os.dup(1), os.dup(2)
        for descriptor in descriptors:
            stack.callback(os.close, descriptor)
        assignment = Assignment(
            node_id=item.nodeid,
            selector="::".join([str(item.path), *item.nodeid.partition("[")[0].split("::")[1:]]),
            arguments=_explorer_arguments(item.config, folder),
            options=options,
            jobs=options.jobs or _default_jobs(item.config),
            command=f"pytest {shlex.quote(_selector_for_user(item))}",
            reports=f".starling/{name}",
            program=found,
            folder=folder,
            library=descriptors[0],
            terminal=descriptors[1:],
            preload=os.environ.get("LD_PRELOAD"),
        )
        kind, message, output = _await_explorer(item.config, assignment)
    print(output, end="")
    if kind == "skipped":
        pytest.skip(message)
    if kind != "passed":
        raise (SimulationFailed if kind == "failed" else SimulationError)(message)
    print(message)


def _selector_for_user(item: pytest.Item) -> str:
    path, folder = item.path, item.config.invocation_params.dir
    shown = path.relative_to(folder) if path.is_relative_to(folder) else path
    return f"{shown}::{item.nodeid.partition('::')[2]}"


def _default_jobs(config: pytest.Config) -> int:
    """pytest-xdist has already given each core a test."""
    return 1 if hasattr(config, "workerinput") else len(os.sched_getaffinity(0))


def _find_program() -> str:
    if found := program.find():
        return os.path.abspath(found)
    if named := os.environ.get("STARLING_PROGRAM"):
        raise SimulationError(f"STARLING_PROGRAM={named} is not an executable file; correct it")
    raise SimulationError(f"the starling program was not found; {program.INSTALL}")


def _library(found: str, folder: str) -> int:
    """Returns a descriptor. The library is in memory, because /tmp may forbid executables."""
    path = Path(folder, "library.so")
    done = subprocess.run([found, "sim", "library", path], capture_output=True, text=True)
    if done.returncode != 0:
        raise SimulationError(
            f"{found} cannot simulate Python agents; install the program that belongs to this "
            f"package. It said: {done.stderr.strip()}"
        )
    # conda's Python lacks os.memfd_create().
    descriptor = int(ctypes.CDLL(None).memfd_create(b"starling-sim", _MFD_CLOEXEC))
    if descriptor < 0:
        return os.open(path, os.O_RDONLY)
    os.write(descriptor, path.read_bytes())
    return descriptor


def _explorer_arguments(config: pytest.Config, folder: str) -> list[str]:
    """The user's own, for the sake of their plugins and options."""
    given = list(config.invocation_params.args)
    paths = given.index("--") if "--" in given else len(given)
    own = ["--capture=no", f"--basetemp={folder}/tmp", f"--rootdir={config.rootpath}"]
    # The explorer imports this package before pytest does.
    own += ["-W", "ignore:Module already imported:pytest.PytestAssertRewriteWarning"]
    if hasattr(config.option, "numprocesses"):
        own += ["--numprocesses=0", "--dist=no"]
    if hasattr(config.option, "no_cov"):
        own.append("--no-cov")
    if hasattr(config.option, "cacheshow"):  # the explorer must not change what --last-failed runs
        own += ["-o", f"cache_dir={folder}/cache", "--last-failed-no-failures=all"]
    return [*given[:paths], *own, *given[paths:]]


def _await_explorer(config: pytest.Config, assignment: Assignment) -> tuple[str, str, str]:
    environment = {key: text for key, text in os.environ.items() if not is_redirected(key)}
    if not assignment.options.is_real:
        preloaded = f"/proc/self/fd/{assignment.library} {assignment.preload or ''}"
        environment |= {"PYTHONHASHSEED": "0", "LD_PRELOAD": preloaded.strip()}
    ours, theirs = Channel.pair()
    log = Path(assignment.folder, "explorer.log")
    words = [json.dumps(sys.path), str(theirs.fileno()), str(os.getpid())]
    with log.open("wb") as file:
        explorer = subprocess.Popen(
            [sys.executable, "-u", "-c", _START, *words],
            cwd=config.invocation_params.dir,
            env=environment,
            stdin=None if assignment.options.is_replay else subprocess.DEVNULL,
            stdout=file,
            stderr=file,
            pass_fds=[theirs.fileno(), assignment.library, *assignment.terminal],
        )
    theirs.close()
    progress = _Progress(config)
    try:
        ours.send(assignment)
        while (message := ours.receive())[:1] == ("progress",):
            if not assignment.options.is_replay:
                progress.show(message[1])
    except KeyboardInterrupt:
        with suppress(subprocess.TimeoutExpired):
            explorer.wait(TEARDOWN_SECONDS)  # Ctrl-C has reached it too
        raise
    finally:
        progress.erase()
        explorer.kill()  # its runs end with it
        explorer.wait()
        ours.close()
    if not message:
        said = log.read_text(errors="replace")[-LOG_CHARACTERS:]
        raise SimulationError(f"the second pytest process did not run the test. It said:\n{said}")
    return message[1], message[2], message[3]


@contextmanager
def _uncaptured(config: pytest.Config, with_input: bool = False) -> Iterator[None]:
    capture = config.pluginmanager.get_plugin("capturemanager")
    if capture is None:
        yield
        return
    capture.suspend_global_capture(in_=with_input)
    try:
        yield
    finally:
        capture.resume_global_capture()


class _Progress:
    def __init__(self, config: pytest.Config) -> None:
        self._config = config
        self._reporter = config.pluginmanager.get_plugin("terminalreporter")
        self._is_terminal = bool(self._reporter and self._reporter.isatty)
        self._next = time.monotonic() + (QUIET_SECONDS if self._is_terminal else LOG_EVERY)
        self._is_shown = False

    def show(self, text: str) -> None:
        if self._reporter is None or time.monotonic() < self._next:
            return
        self._next = time.monotonic() + (0.2 if self._is_terminal else LOG_EVERY)
        self._is_shown = self._is_terminal
        # On a terminal, the cursor returns to where pytest's own line continues.
        self._write(
            f"\x1b7\x1b[?7l [{text}]\x1b[K\x1b[?7h\x1b8" if self._is_shown else f"[{text}]\n"
        )

    def erase(self) -> None:
        if self._is_shown:
            self._write("\x1b[K")

    def _write(self, text: str) -> None:
        with _uncaptured(self._config):
            print(text, end="", flush=True)
