"""`starling demo` on its own nodes, as a viewer uses it."""

from __future__ import annotations

import json
import os
import signal
import subprocess
import tempfile
import time
from collections.abc import Iterator
from contextlib import ExitStack
from pathlib import Path
from typing import Any

import pytest

PATIENCE = 120.0  # seconds for something that must happen, however slow the machine is


class Viewer:
    """Runs commands in directories that no other test uses."""

    def __init__(self, home: Path) -> None:
        self.home = home
        self.program = os.environ["STARLING_PROGRAM"]
        self.env = {k: v for k, v in os.environ.items() if not k.startswith("STARLING_")}
        self.env |= {"XDG_RUNTIME_DIR": str(home), "XDG_STATE_HOME": str(home / "state")}

    def run(self, *words: str) -> subprocess.CompletedProcess[str]:
        command = [self.program, *words]
        return subprocess.run(
            command, env=self.env, capture_output=True, text=True, timeout=PATIENCE, check=False
        )

    def wait_for(self, text: str, *words: str) -> Any:
        """Repeats a command until it succeeds and prints the text. Returns its document."""
        deadline = time.monotonic() + PATIENCE
        while True:
            done = self.run(*words, "--json")
            if done.returncode == 0 and text in done.stdout:
                return json.loads(done.stdout)
            assert time.monotonic() < deadline, (words, done.stdout, done.stderr)
            time.sleep(0.2)


@pytest.fixture
def viewer() -> Iterator[Viewer]:
    with tempfile.TemporaryDirectory(prefix="starling-") as name:
        yield Viewer(Path(name))


def test_the_demo_acts_on_an_answer_and_deletes_its_data(viewer: Viewer) -> None:
    command = [viewer.program, "demo", "--order-every", "500ms", "--kill-every", "0s", "--json"]
    with subprocess.Popen(command, env=viewer.env, stdout=subprocess.PIPE, text=True) as demo:
        try:
            assert demo.stdout is not None
            directory = Path(json.loads(demo.stdout.readline())["directory"])
            inbox = viewer.wait_for("for order o-1002?", "inbox", "ls")
            question = next(each for each in inbox["items"] if "o-1002?" in each["question"])
            viewer.wait_for("eva", "inbox", "answer", question["id"], "yes", "--as", "eva")
            viewer.wait_for("eva answered yes", "get", "refund/o-1002")
            viewer.wait_for("Acme ordered", "why", "refund/o-1002")
            for agent in ("shop", "inventory", "pricing", "fulfilment", "support"):
                viewer.wait_for(f'"agent": "{agent}"', "why", "refund/o-1002")
            assert directory.is_dir()
            demo.send_signal(signal.SIGINT)
            assert demo.wait(PATIENCE) == 0
        finally:
            demo.kill()
    assert not directory.parent.exists()
    assert viewer.run("dev", "nodes").returncode != 0


def test_a_carrier_abandons_a_cancelled_shipment(viewer: Viewer) -> None:
    """A day of this story lasts a minute, so the first shipment stays under way."""
    command = [viewer.program, "demo", "--order-every", "1m", "--kill-every", "0s", "--json"]
    with subprocess.Popen(command, env=viewer.env, stdout=subprocess.PIPE) as demo:
        try:
            assert demo.stdout is not None
            assert demo.stdout.readline()
            viewer.wait_for('"kind": "reserve"', "why", "order/o-1001")
            steps = viewer.wait_for('"kind": "offer"', "why", "order/o-1001")["items"]
            node = next(step["node_name"] for step in steps if step["kind"] == "offer")
            viewer.wait_for("cancelled", "task", "cancel", "ship-o-1001", "--node", node)
            story = viewer.wait_for('"kind": "settle"', "why", "order/o-1001")
            assert "shipment/o-1001" not in {step["subject"] for step in story["items"]}
        finally:
            demo.terminate()


def test_the_demo_settles_a_hold_that_no_carrier_does(viewer: Viewer) -> None:
    command = [viewer.program, "demo", "--order-every", "1m", "--kill-every", "0s", "--json"]
    with subprocess.Popen(command, env=viewer.env, stdout=subprocess.PIPE) as demo:
        try:
            assert demo.stdout is not None
            assert demo.stdout.readline()
            reserve = "limit", "reserve", "budget/freight", "1", "--id", "left", "--for", "1s"
            viewer.wait_for("left", *reserve)
            viewer.wait_for('"kind": "settle"', "why", "left")
        finally:
            demo.terminate()


def test_two_demos_need_no_home_and_leave_nothing_even_if_killed(viewer: Viewer) -> None:
    command = [viewer.program, "demo", "--order-every", "1m", "--kill-every", "0s", "--json"]
    environment = {"XDG_RUNTIME_DIR": str(viewer.home)}
    with ExitStack() as stack:
        for name, ending in (("dev", signal.SIGTERM), ("demo-2", signal.SIGKILL)):
            demo = subprocess.Popen(command, env=environment, stdout=subprocess.PIPE)
            stack.enter_context(demo)
            stack.callback(demo.send_signal, ending)
            assert demo.stdout is not None
            assert json.loads(demo.stdout.readline())["name"] == name
        refused = viewer.run("demo", "--name", "demo-2")
        assert "demo-2 is already running" in refused.stderr
    deadline = time.monotonic() + PATIENCE
    while left := [files for _, _, files in os.walk(viewer.home) if files]:
        assert time.monotonic() < deadline, left
        time.sleep(0.05)


@pytest.mark.parametrize("option", ["--order-every", "--kill-every"])
def test_a_bad_interval_is_refused_before_anything_starts(viewer: Viewer, option: str) -> None:
    done = viewer.run("demo", option, "1ms")
    assert done.returncode == 2
    assert f"{option} 1ms" in done.stderr
    assert not (viewer.home / "state").exists()
