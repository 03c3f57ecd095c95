"""Simulated tests as a user runs them: with pytest, in a folder with simulated/cases.py."""

from __future__ import annotations

import os
import re
import shutil
import socket
import subprocess
import sys
from pathlib import Path

import pytest
from conftest import MISSING, PATIENCE

CASES = Path(__file__).with_name("simulated") / "cases.py"


@pytest.fixture
def folder(tmp_path: Path) -> Path:
    for source in CASES.parent.glob("*.py"):
        shutil.copy(source, tmp_path)
    return tmp_path


def run(folder: Path, *words: str, typed: str = "", **variables: str) -> str:
    """The plugins of other packages would take most of the time."""
    done = subprocess.run(
        [sys.executable, "-m", "pytest", "-q", "-rP", "-p", "starling.testing.plugin", *words],
        cwd=folder,
        env={**os.environ, "PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1", **variables},
        input=typed,
        capture_output=True,
        text=True,
        timeout=3 * PATIENCE,
    )
    return done.stdout + done.stderr


def line_of(comment: str) -> str:
    lines = CASES.read_text().splitlines()
    return f"cases.py:{next(n for n, line in enumerate(lines, 1) if f'  # {comment}' in line)}"


def test_a_double_refund_is_found_shrunk_reported_and_replayed_in_a_debugger(folder: Path) -> None:
    told = run(folder, "cases.py::test_double_refund", "--sim-jobs", "1")
    assert "SimulationFailed: <script> was refunded twice (seed " in told
    assert re.search(rf'<b>refunds@\d +pay\("<script>"\) +{line_of("pays")}\n', told)
    assert len(re.findall(r"FAULT +<b>refunds@\d is killed", told)) == 1

    page = (folder / ".starling/test_double_refund.html").read_text()
    assert all(f">{lane}</text>" in page for lane in ("&lt;b&gt;refunds@3", "test", "node 2"))
    assert 'class="sim-crash"' in page
    assert ("<b>" not in page, page.count("<script")) == (True, 1)

    command = re.search(r"Replay: pytest (.*)", told)[1].split()
    again = run(folder, *command, typed="p order * 2\nc\n")
    assert "'<script><script>'" in again
    story = re.compile(r"^ +\d+\.\d{3}s .*", re.M)
    assert story.findall(again) == story.findall(told)


def test_threads_clocks_and_chance_give_one_hash_in_every_interpreter(folder: Path) -> None:
    hashes = {
        re.search(r"2 seeds passed, hash \w+|$", told)[0] or pytest.fail(told)
        for jobs in "12"
        for told in [run(folder, "cases.py::test_threads", "--sim-jobs", jobs, PYTHONHASHSEED=jobs)]
    }
    assert len(hashes) == 1
    assert (folder / "fixture").read_text() == "set up\n" * 2


@pytest.mark.nightly
@pytest.mark.parametrize("framework", ["langgraph", "pydantic_ai"])
def test_a_framework_gives_one_hash_in_every_interpreter(folder: Path, framework: str) -> None:
    if framework in MISSING:
        pytest.skip(f"{framework} is not installed")
    words = f"frameworks.py::test_{framework}", "--sim-seeds", "100"
    first, second = (
        re.search(r"seeds passed, hash \w+|$", told)[0] or pytest.fail(told)
        for told in (run(folder, *words), run(folder, *words))
    )
    assert first == second


def test_a_crash_at_a_response_loses_only_the_response(folder: Path) -> None:
    (folder / "a.plan").write_text("[run] seed=1 nodes=3\n[at 0s] crash node 2 at response 2\n")
    told = run(folder, "cases.py::test_blind_retry", "--sim-plan", "a.plan")
    assert "SimulationFailed: counted twice" in told
    assert "node 2 crashes instead of sending a response" in told


def test_what_cannot_be_simulated_gets_a_message_with_its_line(folder: Path) -> None:
    with socket.create_server(("127.0.0.1", 0)) as server:
        port = server.getsockname()[1]
        told = run(
            folder, "cases.py", "-k", "trouble and not blocks or no_replay", OWN_PORT=str(port)
        )
        server.setblocking(False)
        with pytest.raises(BlockingIOError):
            server.accept()
    assert "SimulationFailed" not in told
    assert f"real network call to ('127.0.0.1', {port}) at {line_of('connects')}" in told
    assert f"starts a subprocess (subprocess.Popen) at {line_of('forks')}" in told
    assert "the test did not end within 5 s (without faults)" in told
    assert re.search(rf"waits@2 +waits +{line_of('waits')}", told)
    assert "seed 1 failed, but does not replay" in told
    assert re.search(rf"second run: .* report\(3\) +{line_of('differs')}", told)


@pytest.mark.nightly
def test_a_wait_that_is_not_simulated_is_reported_with_its_line(folder: Path) -> None:
    told = run(folder, "cases.py::test_trouble[blocks]", "--sim-hang", "4")
    assert f"virtual time did not advance for 4 real seconds at {line_of('blocks')}" in told


def test_a_recorded_call_is_replayed_and_another_one_fails(folder: Path) -> None:
    assert "1 passed" in run(folder, "cases.py::test_model", "--sim-record")
    (folder / "model was called").unlink()
    told = run(folder, "cases.py::test_model", PROMPT="bye")
    assert "report(('HELLO', 1))" in told
    assert re.search(r'ask_model\("bye"\) at cases.py:\d+ is not in model.jsonl; record it', told)
    assert not (folder / "model was called").exists()


def test_no_fake_is_bypassed_and_no_assertion_of_an_agent_is_lost(folder: Path) -> None:
    told = run(folder, "cases.py::test_tools", "-W", "error")
    assert "SimulationError: the agent got 402 twice, with the key k-1 (without faults)" in told
    assert re.search(rf"fails an assertion +{line_of('asserts')}", told)


def test_other_clocks_and_unstable_ids_are_refused_by_name(folder: Path) -> None:
    told = run(folder, "cases.py::test_frozen", "cases.py::test_random_id")
    assert "SimulationError: a library such as freezegun has replaced the clocks" in told
    assert "SimulationError: the test has another id in the second pytest process" in told


@pytest.mark.parametrize("with_python", [False, True])
def test_the_test_of_a_new_agent_passes_and_is_never_overwritten(
    tmp_path: Path, with_python: bool
) -> None:
    def new(name: str) -> subprocess.CompletedProcess[str]:
        python = [sys.executable, "-m", "starling"]
        words = [
            *(python if with_python else [os.environ["STARLING_PROGRAM"]]),
            "new",
            name,
            "--test",
        ]
        return subprocess.run(words, cwd=tmp_path, capture_output=True, text=True)

    assert new("my-agent.py").stdout.splitlines()[0] == "wrote my-agent.py and test_my-agent.py"
    assert "1 passed" in run(tmp_path, "--sim-seeds", "1")
    (tmp_path / "my-agent.py").unlink()
    assert re.search("test_my-agent.py( already|: File) exists", new("my-agent.py").stderr)
    assert "a test cannot import" in new("agent.v2.py").stderr
    assert [path.name for path in tmp_path.glob("*.py")] == ["test_my-agent.py"]
