#!/usr/bin/env python3
"""Checks examples/team_next, with the lead and the dear member of examples/team in Python.

It installs the example in build/team_next, and runs its tests in Vitest and Jest. The team then
answers through the minified Next.js build, `next dev` and Hono. Arguments select some of these.

It needs the packages of scripts/python and the packed file of scripts/typescript.
"""

from __future__ import annotations

import json
import os
import shutil
import signal
import socket
import subprocess
import sys
from collections.abc import Iterator
from contextlib import closing, contextmanager
from typing import Any
from urllib.request import ProxyHandler, Request, build_opener

from faults import Model
from harness import PATIENCE, ROOT, Team, until

FOLDER = ROOT / "build/team_next"
SERVERS = {
    "start": ["npx", "next", "start", "--hostname", "127.0.0.1"],
    "dev": ["npx", "next", "dev", "--hostname", "127.0.0.1"],
    "hono": ["npx", "tsx", "hono.ts"],
}
DIRECT = build_opener(ProxyHandler({}))


def run(*words: str) -> None:
    subprocess.run(words, cwd=FOLDER, check=True)


def install() -> None:
    shutil.rmtree(FOLDER, ignore_errors=True)
    shutil.copytree(ROOT / "examples/team_next", FOLDER)
    (packed,) = ROOT.glob("build/typescript/starling-mesh-*.tgz")
    run("npm", "install", "--loglevel=error", "--no-audit", "--no-fund", str(packed))


@contextmanager
def serving(team: Team, command: list[str], port: int) -> Iterator[None]:
    """Ends the server with SIGKILL."""
    environment = team.environment | {"PORT": str(port), "STARLING_NODE": team.mesh.address(2)}
    with subprocess.Popen(command, cwd=FOLDER, env=environment, process_group=0) as server:
        try:
            team.await_workers(3)
            yield
        finally:
            os.killpg(server.pid, signal.SIGKILL)
    team.await_workers(2)


def ask(url: str, question: str) -> None:
    with DIRECT.open(Request(url, question.encode(), method="PUT"), timeout=PATIENCE) as response:
        assert response.status == 202


def follow(url: str, cursor: str = "") -> tuple[list[Any], Any]:
    """Returns the chunks and the answer."""
    headers = {"Last-Event-ID": cursor} if cursor else {}
    with DIRECT.open(Request(url, headers=headers), timeout=PATIENCE) as response:
        *chunks, answer = (json.loads(x[6:]) for x in response if x.startswith(b"data: "))
    return chunks, answer


def check_answers(base: str) -> None:
    ask(f"{base}/what", "What is a starling?")
    chunks, answer = follow(f"{base}/what")
    assert answer["by"] == "cheap", answer
    assert "".join(each["data"] for each in chunks) == f"{answer['text']} CERTAIN", chunks
    rest, _ = follow(f"{base}/what", chunks[1]["cursor"])
    assert [each["data"] for each in rest] == [each["data"] for each in chunks[2:]], (chunks, rest)
    for id, member in ("why", "dear"), ("why-again", "cheap"):  # that one has the finding
        ask(f"{base}/{id}", "Why do starlings flock?")
        assert follow(f"{base}/{id}")[1]["by"] == member
    ask(f"{base}/will", "Will they come back in spring?")
    assert follow(f"{base}/will")[1]["approved_by"] == "vote"
    assert follow(f"{base}/unknown") == ([], None)


def check_replay(team: Team, command: list[str], build: str) -> None:
    """An acceptance is only of use if it names the build that the server has."""
    words = ["npx", "starling-mesh", "replay", "--accept", "--json", "--", *command]
    environment = team.environment | {"PORT": "0"}
    report = subprocess.check_output(words, cwd=FOLDER, env=environment)
    assert f"--to {build} " in json.loads(report)["skills"][0]["commands"][0], report


def check_server(name: str) -> None:
    """A question is asked while the models are down, and the server is killed meanwhile."""
    model = Model()
    with socket.create_server(("127.0.0.1", 0)) as probe:
        port = probe.getsockname()[1]
    base, command = f"http://127.0.0.1:{port}/questions", SERVERS[name]
    with closing(Team(OPENAI_BASE_URL=model.url, CHEAP_MODEL="cheap", DEAR_MODEL="dear")) as team:
        team.start("team:lead", "team:dear")
        with serving(team, command, port):
            check_answers(base)
            agents = json.loads(team.mesh.run("agents", "--json").stdout)["items"]
            (build,) = (x["build"] for y in agents if y["agent"] == "cheap" for x in y["workers"])
            model.is_down = True
            ask(f"{base}/late", "What do they eat?")
            until("a refused request", lambda: model.refused)
        if name != "dev":
            check_replay(team, command, build)
        model.is_down = False
        with serving(team, command, port):
            assert follow(f"{base}/late")[1]["certain"]
        tokens = team.await_charges(sum(model.counted), sum(model.counted))
    print(f"{name}: 5 questions are answered, and all {tokens} tokens are charged", flush=True)


def main() -> None:
    os.environ["NEXT_TELEMETRY_DISABLED"] = "1"
    for part in sys.argv[1:] or ["install", "tests", "build", *SERVERS]:
        if part == "install":
            install()
        elif part == "tests":
            run("npx", "vitest", "run", "with_vitest")
            run("npx", "jest", "with_jest")
        elif part == "build":
            run("npx", "next", "build")
        else:
            check_server(part)


if __name__ == "__main__":
    main()
