"""examples/python/model_panel.py, with a scripted endpoint and with a real model."""

from __future__ import annotations

import json
import os
import re
import subprocess
import sys
import threading
from collections.abc import Iterator
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

import pytest
from conftest import PATIENCE

from starling.testing import PrivateMesh

PANEL = [sys.executable, str(Path(__file__).parents[2] / "examples/python/model_panel.py")]
MODEL = os.environ.get("STARLING_TEST_MODEL", "")
CAPITAL, PLANET, WAR = "What is the capital of France?", "Is Pluto a planet?", "When was the war?"
ANSWERS = {CAPITAL: "Paris.", PLANET: "It is a dwarf planet.", WAR: "Tomorrow."}


class ScriptedModel(BaseHTTPRequestHandler):
    def do_POST(self) -> None:
        request = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        role, question = (each["content"] for each in request["messages"])
        is_wrong = WAR in question or (PLANET in question and "historian" in role)
        reply = ANSWERS.get(question, "No, it is not." if is_wrong else "Yes.")
        is_valid = (self.path, request["model"]) == ("/v1/chat/completions", "scripted")
        self.send_response(200 if is_valid else 404)
        self.end_headers()
        self.wfile.write(json.dumps({"choices": [{"message": {"content": reply}}]}).encode())


@pytest.fixture
def endpoint() -> Iterator[str]:
    with ThreadingHTTPServer(("127.0.0.1", 0), ScriptedModel) as server:
        threading.Thread(target=server.serve_forever, args=(0.05,)).start()
        yield f"http://127.0.0.1:{server.server_port}/v1"
        server.shutdown()


def test_panel_accepts_rejects_and_escalates(dev: PrivateMesh, endpoint: str) -> None:
    command = [*PANEL, "--url", endpoint, "--model", "scripted", CAPITAL, WAR, PLANET]
    environment = {**os.environ, "no_proxy": "127.0.0.1"}
    lines = []
    with subprocess.Popen(command, stdout=subprocess.PIPE, text=True, env=environment) as panel:
        in_time = threading.Timer(PATIENCE, panel.kill)
        in_time.start()
        for line in panel.stdout:
            if "decide with: starling" in line:
                dev.run(*line.partition("with: starling")[2].split())
            elif line.startswith(" "):
                lines.append(line.strip())
        in_time.cancel()
    # A vote may close without an elector whose vote could not change the outcome.
    assert "historian no" in lines.pop(7)
    assert lines == [
        "geographer: Paris.",
        "votes: geographer yes, historian yes, scientist yes",
        "accepted, by vote",
        "historian: Tomorrow.",
        "votes: geographer no, historian no, scientist no",
        "rejected, by vote",
        "scientist: It is a dwarf planet.",
        "accepted, by human:eva",
    ]


@pytest.mark.skipif(not MODEL, reason="scripts/nightly sets STARLING_TEST_MODEL")
def test_real_model_answers_and_votes(dev: PrivateMesh) -> None:
    environment = {**os.environ, "OMP_NUM_THREADS": "1", "HF_HUB_DISABLE_TELEMETRY": "1"}
    command = [*PANEL, "--model", MODEL, "--human-within", "1", CAPITAL]
    done = subprocess.run(command, capture_output=True, text=True, timeout=900, env=environment)
    print(done.stdout)
    assert done.returncode == 0, done.stderr
    assert re.search(r"geographer: .*Paris", done.stdout)
    assert re.search(r"votes: \w+ (yes|no)", done.stdout)
    assert re.search(r"(accepted|rejected), by (vote|expired)", done.stdout)
