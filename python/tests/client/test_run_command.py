"""`python -m starling run`: finding the agent, signals, and --reload."""

from __future__ import annotations

import os
import signal
import subprocess
import sys
import time
from collections.abc import Callable, Iterator
from pathlib import Path

import pytest

import starling
from starling.testing import PrivateMesh

AGENT = """
import asyncio, os, pathlib, subprocess, starling
from words import WORD
agent = starling.Agent("reloaded")

@agent.on_startup
async def start():
    helper = subprocess.Popen(["sleep", "120"])
    print("processes", os.getpid(), helper.pid, flush=True)

@agent.on_shutdown
def end():
    print("shut down", WORD, flush=True)

@agent.skill("SKILL")
async def say(how, task):
    if how == "lazily":
        import lazy
        return lazy.WORD
    if how == "durably":
        first = await task.step("word", lambda: WORD)
        print("recorded", flush=True)
        await task.wait_event("go", task.skill)
        return [first, WORD]
    print("working", flush=True)
    while how == "slowly" and not pathlib.Path("go").exists():
        await asyncio.sleep(0.01)
    return [WORD, task.attempt]
"""


def until(condition: Callable[[], object], explain: Callable[[], object]) -> None:
    end = time.monotonic() + 60
    while not condition():
        assert time.monotonic() < end, explain()
        time.sleep(0.02)


def is_alive(pid: int) -> bool:
    try:
        return Path(f"/proc/{pid}/stat").read_text().rpartition(") ")[2][0] != "Z"
    except (FileNotFoundError, ProcessLookupError):
        return False


class Project:
    """A folder with an agent, and the command that runs it."""

    def __init__(self, folder: Path, client: starling.SyncMesh) -> None:
        self.folder, self.client, self.skill = folder, client, folder.name
        self.process: subprocess.Popen[bytes] | None = None
        self.environment = {**os.environ, "PYTHONPATH": str(Path(starling.__file__).parents[1])}
        self.environment.pop("PYTHONDONTWRITEBYTECODE", None)
        self.environment["PYTHONPYCACHEPREFIX"] = str(folder.parent / "bytecode")
        self.write("app.py", AGENT.replace("SKILL", self.skill))
        self.write("words.py", "WORD = 'one'")

    def write(self, name: str, text: str) -> None:
        (self.folder / name).write_text(text)

    def start(self, *arguments: str) -> subprocess.Popen[bytes]:
        command = [sys.executable, "-m", "starling", "run", *arguments]
        with open(self.folder / "output", "w") as output:
            self.process = subprocess.Popen(
                command, cwd=self.folder, env=self.environment, stdout=output, stderr=output
            )
        return self.process

    def output(self) -> str:
        return (self.folder / "output").read_text()

    def expect(self, text: str, times: int = 1) -> None:
        until(lambda: self.output().count(text) >= times, self.output)

    def ask(self, how: str = "") -> object:
        return self.client.offer(self.skill, how, within=60)

    def processes(self) -> list[int]:
        lines = [line for line in self.output().splitlines() if line.startswith("processes")]
        return [int(pid) for line in lines for pid in line.split()[1:]]


@pytest.fixture
def project(dev: PrivateMesh, tmp_path: Path) -> Iterator[Project]:
    with starling.connect_sync() as client:
        made = Project(tmp_path, client)
        yield made
    if made.process is not None:
        made.process.kill()
        made.process.wait()
        for pid in filter(is_alive, made.processes()[-1:]):
            os.kill(pid, signal.SIGKILL)


@pytest.mark.parametrize("options", [["app:agent"], ["./app.py", "--reload"]])
def test_sigterm_lets_running_work_finish(project: Project, options: list[str]) -> None:
    process = project.start(*options, "--node", "2")
    task = project.client.offer(project.skill, "slowly", wait=False)
    project.expect("working")
    (found,) = [each for each in project.client.agents() if project.skill in each.skills]
    assert found.node == next(m.id for m in project.client.members() if m.name == "dev-2")
    process.terminate()
    time.sleep(0.3)
    project.write("go", "")
    assert project.client.result(task.id, timeout=60) == ["one", 1]
    assert process.wait(60) == 0
    assert "shut down one" in project.output()


def test_an_edit_of_an_imported_module_drains_and_restarts(project: Project) -> None:
    project.start("app", "--reload")
    task = project.client.offer(project.skill, "slowly", wait=False)
    project.expect("working")
    old = project.processes()
    before = (project.folder / "words.py").stat()
    project.write("words.py", "WORD = 'two'")  # its size and second would match cached bytecode
    os.utime(project.folder / "words.py", ns=(0, before.st_mtime_ns ^ 1))
    project.expect("words.py changed")
    time.sleep(0.3)
    project.write("go", "")
    assert project.client.result(task.id, timeout=60) == ["one", 1]
    project.expect("is ready", times=2)
    assert project.ask() == ["two", 1]
    assert "shut down one" in project.output()
    until(lambda: not any(map(is_alive, old)), project.output)


def test_reload_accepts_the_tasks_of_the_previous_code(project: Project) -> None:
    project.start("app", "--reload")
    task = project.client.offer(project.skill, "durably", wait=False)
    project.expect("recorded")
    project.write("words.py", "WORD = 'second'")
    project.expect("is ready", times=2)
    project.client.publish(project.skill)
    assert project.client.result(task.id, timeout=60) == ["one", "second"]


def test_reload_survives_broken_edits_and_says_what_is_wrong(project: Project) -> None:
    project.start("app:agent", "--reload")
    project.expect("is ready")
    project.write("words.py", "WORD = (")
    project.expect("words.py has a syntax error; the previous version keeps running")
    assert "line 1" in project.output()
    assert project.ask() == ["one", 1]
    project.write("words.py", "from missing import WORD")
    project.expect("No module named 'missing'")
    project.expect("exited with code 1")
    project.write("missing.py", "WORD = 'found'")
    assert project.ask() == ["found", 1]
    project.write("lazy.py", "WORD = 'early'")
    assert project.ask("lazily") == "early"
    project.write("lazy.py", "WORD = 'late'")
    project.expect("is ready", times=3)
    assert project.ask("lazily") == "late"


@pytest.mark.parametrize("target", ["app", "./app.py"])
def test_reload_watches_files_that_no_import_reports(project: Project, target: str) -> None:
    for folder in ("plugins", ".hidden", "env"):
        (project.folder / folder).mkdir()
        project.write(f"{folder}/word.py", "WORD = 'one'")
    project.write("env/pyvenv.cfg", "")
    project.write("words.py", "import runpy\nWORD = runpy.run_path('plugins/word.py')['WORD']")
    project.start(target, "--reload")
    project.expect("is ready")
    for folder in (".hidden", "env", "plugins"):
        project.write(f"{folder}/word.py", "WORD = 'three'")
    project.expect("reload: plugins/word.py changed")
    project.expect("is ready", times=2)
    assert project.ask() == ["three", 1]
    assert project.output().count("word.py") == 1


@pytest.mark.parametrize("number", [signal.SIGINT, signal.SIGHUP, signal.SIGKILL])
def test_reload_leaves_no_process_behind(project: Project, number: int) -> None:
    project.write("words.py", "WORD = (")
    process = project.start("app:agent", "--reload")
    project.expect("SyntaxError")
    project.write("words.py", "WORD = 'one'")
    project.expect("is ready")
    process.send_signal(number)
    assert process.wait(60) == (-number if number == signal.SIGKILL else 0)
    assert len(project.processes()) == 2
    until(lambda: not any(map(is_alive, project.processes())), project.output)


def test_ctrl_c_between_two_startup_hooks_skips_the_second(project: Project) -> None:
    hooks = """
import signal, time

@agent.on_startup
async def interrupt():
    signal.raise_signal(signal.SIGINT)

agent.on_startup(lambda: time.sleep(600))
"""
    project.write("app.py", AGENT + hooks)
    assert project.start("app").wait(60) == 0
    assert "shut down" not in project.output()


def test_ctrl_c_cancels_a_startup_hook_that_hangs(project: Project) -> None:
    project.write("app.py", AGENT + "import time\nagent.on_startup(lambda: time.sleep(600))")
    process = project.start("app")
    project.expect("processes")
    process.send_signal(signal.SIGINT)
    assert process.wait(60) == 0
    assert "shut down" not in project.output()


@pytest.mark.parametrize(
    ("target", "message"),
    [
        ("nothing:agent", "error: there is no module nothing"),
        ("nothing.py", "error: there is no file nothing.py"),
        ("app:agnet", "has no variable agnet\n  try: run app:agent"),
        ("app:WORD", "app:WORD is a str"),
        ("words", "words has 0 agents"),
        (":agent", "does not name an agent"),
        ("sub/json.py", "the name json belongs to"),
        ("eager", 'put the call under `if __name__ == "__main__":`'),
    ],
)
def test_a_wrong_target_is_explained(project: Project, target: str, message: str) -> None:
    project.write("eager.py", "import app\napp.agent.run()")
    (project.folder / "sub").mkdir()
    project.write("sub/json.py", "")
    assert project.start(target).wait(60) == 1
    assert message in project.output()
