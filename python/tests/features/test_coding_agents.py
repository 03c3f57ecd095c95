"""Two coding agents edit one repository; each asks the hook before an edit, as an editor does."""

from __future__ import annotations

import json
import os
import signal
import subprocess
import sys
import time
from pathlib import Path

from conftest import PATIENCE

import starling
from starling.testing import PrivateMesh

# Claims a file, or edits one that it did not claim if the hook lets it. It writes down from when to
# when it held a file, and when it asked for each edit that it made.
AGENT = """
import json, os, random, subprocess, sys, time
name, node, rounds = sys.argv[1], sys.argv[2], int(sys.argv[3])
program = os.environ["STARLING_PROGRAM"]
files = ["a.py", "lib/b.py", "lib/c.py"]
rng = random.Random(name)

def log(what, file, at=None):
    line = json.dumps([at or time.monotonic(), name, what, file, time.monotonic()]) + "\\n"
    with open("log.jsonl", "a") as book:
        book.write(line)

def may_edit(file):
    question = {"tool_name": "Edit", "cwd": os.getcwd(), "tool_input": {"file_path": file}}
    told = subprocess.run([program, "hook", "check", "--node", node], input=json.dumps(question),
                          capture_output=True, text=True, check=True).stdout
    return "deny" not in told

def edit(file, asked):
    log("edits", file, asked)
    with open(file, "a") as text:
        text.write(name + "\\n")

if sys.argv[4:]:  # it runs within a claim
    log("begins", sys.argv[4])
    asked = time.monotonic()
    assert may_edit(sys.argv[4])
    edit(sys.argv[4], asked)
    time.sleep(rng.random() / 20)
    log("ends", sys.argv[4])
    sys.exit()
for _ in range(rounds):
    file, asked = rng.choice(files), time.monotonic()
    if rng.random() < 0.6:
        pattern = "lib/**" if file.startswith("lib") and rng.random() < 0.5 else file
        subprocess.run([program, "claim", pattern, "--as", name, "--node", node, "--",
                        sys.executable, "-c", os.environ["AGENT"], name, node, "0", file],
                       capture_output=True)
    elif may_edit(file):
        edit(file, asked)
    else:
        log("leaves", file)
"""


def start(
    dev: PrivateMesh, repository: Path, name: str, node: int, rounds: int
) -> subprocess.Popen[str]:
    return subprocess.Popen(
        [sys.executable, "-c", AGENT, name, f"dev-{node}", str(rounds)],
        env={**dev.environment, "AGENT": AGENT, "STARLING_PROGRAM": dev.program},
        cwd=repository,
        start_new_session=True,
        text=True,
    )


def holders(log: list[list]) -> dict[str, tuple[str, float, float]]:
    """Of each file that was claimed: by whom, from when to when."""
    spans = []
    open_spans: dict[tuple[str, str], float] = {}
    for at, name, what, file, _ in log:
        if what == "begins":
            open_spans[name, file] = at
        elif what == "ends":
            spans.append((file, name, open_spans.pop((name, file)), at))
    return spans


def test_nobody_edits_what_another_one_claimed(dev: PrivateMesh, tmp_path: Path) -> None:
    (tmp_path / "lib").mkdir()
    agents = [start(dev, tmp_path, name, node, 25) for name, node in (("ann", 1), ("bob", 2))]
    assert [agent.wait(PATIENCE) for agent in agents] == [0, 0]
    log = sorted(json.loads(line) for line in (tmp_path / "log.jsonl").read_text().splitlines())
    spans = holders(log)
    assert {name for _, name, _, _ in spans} == {"ann", "bob"}
    for at, name, what, file, answered in log:
        if what != "edits":
            continue
        others = [span for span in spans if span[0] == file and span[1] != name]
        # The hook may allow the edit if the claim ended while it ran.
        assert not any(begin < at <= answered < end for _, _, begin, end in others), (
            at,
            name,
            file,
        )


def test_a_dead_agent_leaves_no_claim_behind(dev: PrivateMesh) -> None:
    words = [dev.program, "claim", "lib/**", "--as", "ann", "--", "sleep", "1000"]
    ann = subprocess.Popen(words, env=dev.environment, start_new_session=True)
    with starling.connect_sync("bob", node=2) as bob:
        end = time.monotonic() + PATIENCE
        while "ann" not in dev.run("claim", "ls").stdout:
            assert time.monotonic() < end
            time.sleep(0.02)
        os.killpg(ann.pid, signal.SIGKILL)
        ann.wait()
        while True:
            try:
                with bob.claim(["lib/b.py"]):
                    break
            except starling.Claimed:
                time.sleep(0.02)
            assert time.monotonic() < end
    assert "ann" not in dev.run("claim", "ls").stdout
