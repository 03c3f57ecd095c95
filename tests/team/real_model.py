#!/usr/bin/env python3
"""Runs examples/team and examples/support_desk against a real model behind llama.cpp's server.

Every task must end with a result, and the charged tokens must equal those in the server's metrics.
The answers are not judged. scripts/ci/real_model installs the server and the model, and runs this.
"""

import argparse
import json
import re
import subprocess
import urllib.request
from contextlib import closing, suppress

from harness import ROOT, Team, until

# isort: split
from mesh import free_ports  # harness has set the path

QUESTIONS = ["What is the capital of France?", "Why is the sky blue?", "Should we sell coffee?"]
MESSAGES = ["Do you sell green tea?", "Please refund 12 EUR for order A-17."]
# The metrics omit the tokens of a prompt that come from the cache.
OPTIONS = "--metrics --no-cache-prompt --predict 24 --parallel 2 --ctx-size 4096 --threads 1"


def tokens_of(url):
    """The tokens that the server has read and written, or None while it loads the model."""
    with suppress(OSError), urllib.request.urlopen(f"{url}/metrics") as response:
        pattern = r"^llamacpp:(?:prompt_tokens|tokens_predicted)_total (\S+)"
        read, written = re.findall(pattern, response.read().decode(), re.M)
        return int(float(read) + float(written))
    return None


def check(name, team, url, tasks):
    for result in team.results([each.id for each in tasks]):
        print(f"{name}: {result!r}")
    counted = tokens_of(url)
    team.await_charges(counted, counted)
    print(f"after the {name}, the server has counted {counted} tokens, and all are charged")


def run(url):
    models = dict.fromkeys(["CHEAP_MODEL", "DEAR_MODEL", "DESK_MODEL"], "smollm2")
    with closing(Team(OPENAI_BASE_URL=f"{url}/v1", **models)) as team:
        client = team.client
        client.apply_policy(json.loads((ROOT / "examples/support_desk/policy.json").read_text()))
        client.set_limit("refunds", 500)
        team.start("team:lead", "team:cheap", "team:dear", "desk:desk")
        team.await_workers(4)
        check("team", team, url, [client.offer("research", x, wait=False) for x in QUESTIONS])
        chat = [{"chat": "ann", "text": text} for text in MESSAGES]
        tasks = [client.offer("reply", each, order_key="ann", wait=False) for each in chat]
        check("desk", team, url, tasks)


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("server", help="the program llama-server")
    parser.add_argument("model", help="a GGUF file")
    options = parser.parse_args()
    (port,) = free_ports(1)
    url = f"http://127.0.0.1:{port}"
    words = [options.server, "--model", options.model, "--port", str(port), *OPTIONS.split()]
    with subprocess.Popen([*words, "--log-verbosity", "1"]) as server:
        try:
            until("the server", lambda: server.poll() is not None or tokens_of(url) is not None)
            assert server.poll() is None, "the server has exited"
            run(url)
        finally:
            server.terminate()


if __name__ == "__main__":
    main()
