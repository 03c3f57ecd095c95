"""examples/team, as its guide describes it and under faults."""

from __future__ import annotations

import json
import os
import re
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable, Iterator
from pathlib import Path

import pytest
from conftest import PATIENCE
from mesh import free_ports

from starling.testing.private_mesh import is_redirected
from starling.transport import program

ROOT = Path(__file__).parents[3]
GUIDE = (ROOT / "docs/guides/team.md").read_text()


@pytest.fixture
def shell() -> Iterator[Callable[[str], str]]:
    """Starts the example with its one command, and yields a second terminal."""
    with tempfile.TemporaryDirectory() as home:
        Path(home, "bin").mkdir()
        Path(home, "bin/starling").symlink_to(os.path.abspath(program.find()))
        environment = {name: text for name, text in os.environ.items() if not is_redirected(name)}
        environment |= {"XDG_RUNTIME_DIR": home, "XDG_STATE_HOME": f"{home}/state"}
        environment |= {"MODEL_PORT": str(*free_ports(1)), "CHEAP_MODEL": "", "DEAR_MODEL": ""}
        environment |= {"STARLING_DEV": "team", "PYTHONDONTWRITEBYTECODE": "1"}
        environment["PATH"] = f"{home}/bin:{Path(sys.executable).parent}:{os.environ['PATH']}"

        def run(line: str) -> str:
            return subprocess.run(
                ["bash", "-c", line], env=environment, stdout=subprocess.PIPE, timeout=PATIENCE
            ).stdout.decode()

        with subprocess.Popen([ROOT / "examples/team/run"], env=environment) as team:
            try:
                yield run
            finally:
                team.terminate()


def until(look: Callable[[], object]) -> None:
    end = time.monotonic() + PATIENCE
    while not look():
        assert time.monotonic() < end
        time.sleep(0.2)


def test_the_guide_shows_the_whole_example_which_has_at_most_120_lines() -> None:
    code = (ROOT / "examples/team/team.py").read_text()
    assert code.split("\n\n", 1)[1] in GUIDE
    assert code.count("\n") <= 120


def test_the_questions_of_the_guide_get_their_answers(shell: Callable[[str], str]) -> None:
    until(lambda: len(re.findall(r"^(answer|research) ", shell("starling agents"), re.M)) == 3)
    shown = re.findall(r"^\$ (starling task offer .* --wait)\n(.*)", GUIDE, re.M)
    assert len(shown) == 4
    for command, result in shown:
        assert json.loads(shell(command)) == json.loads(result), command
        time.sleep(0.5)  # the finding replicates

    shell("starling limit set tokens 1 --unit tokens")
    until(lambda: not shell("starling task offer research 'What now?' --attempts 1 --wait"))
    assert "LimitReached" in shell("starling dead ls")


def test_answers_and_budget_are_exact_after_an_outage_and_kills() -> None:
    words = [sys.executable, ROOT / "tests/team/faults.py", "--questions=10", "--outage=1"]
    subprocess.run(words, env=os.environ | {"STARLING_PROGRAM": program.find()}, check=True)
