"""Runs the agents of examples/team on a private mesh, and stands in for the person."""

import os
import subprocess
import sys
import time
from contextlib import suppress
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
sys.dont_write_bytecode = True
sys.path[1:1] = [str(ROOT / each) for each in ("python", "tests/support", "examples/team")]
os.environ.setdefault("STARLING_PROGRAM", str(ROOT / "build/release/starling"))

import starling  # noqa: E402 - the path above
from starling.testing import PrivateMesh  # noqa: E402

BUDGET = 1_000_000
PATIENCE = 300  # seconds for anything that must happen
NODES = {"team:lead": 1, "team:cheap": 2, "team:dear": 3, "desk:desk": 2}


def until(what, condition):
    end = time.monotonic() + PATIENCE
    while not condition():
        assert time.monotonic() < end, f"gave up waiting for {what}"
        time.sleep(0.1)


class Team:
    """The mesh, a client at its first node, and the agents' processes."""

    def __init__(self, **variables):
        self.mesh, self.processes = PrivateMesh(), {}
        folders = f"{ROOT}/python:{ROOT}/examples/team:{ROOT}/examples/support_desk"
        self.environment = self.mesh.environment | variables
        self.environment |= {"PYTHONPATH": folders, "OPENAI_API_KEY": "none"}
        self.client = self.mesh.connect_sync("test", timeout=60)
        self.client.set_limit("tokens", BUDGET)

    def start(self, *agents):
        for agent in agents:
            node = self.mesh.address(NODES[agent])
            words = [sys.executable, "-B", "-m", "starling", "run", agent, "--node", node]
            self.processes[agent] = subprocess.Popen(words, env=self.environment)

    def await_workers(self, count):
        until("the workers", lambda: sum(bool(x.skills) for x in self.client.agents()) == count)

    def kill(self, agent):
        self.processes[agent].kill()
        self.processes.pop(agent).wait()

    def close(self):
        for agent in list(self.processes):
            self.kill(agent)
        self.client.close()
        self.mesh.close()

    def results(self, tasks):
        """Approves every question of the inbox until the tasks have ended."""
        def have_ended():
            for question in self.client.questions():
                with suppress(starling.Conflict):  # a listing may be stale
                    self.client.answer_question(question.id, "yes", agent="eva")
            return all(self.client.task(each).state in ("done", "dead") for each in tasks)

        try:
            until("the tasks", have_ended)
        except AssertionError:
            print(self.mesh.run("task", "ls").stdout)
            raise
        return [self.client.result(each) for each in tasks]

    def charged(self):
        """The tokens of the budget, without the reservations of electors that were killed."""
        limit = self.client.limit("tokens")
        abandoned = sum(each.counted for each in limit.holders if each.state == "unsettled")
        return int(limit.spent - abandoned)

    def await_charges(self, least, most):
        """Each node reports its share of the budget a little later."""
        with suppress(AssertionError):
            until("the charges", lambda: self.charged() >= least)
        charged = self.charged()
        assert least <= charged <= most, f"{charged} tokens are charged, not {least} to {most}"
        return charged
