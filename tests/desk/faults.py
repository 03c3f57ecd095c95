#!/usr/bin/env python3
"""Checks examples/support_desk in Chromium, while its model fails and its processes are killed.

Customers send three messages at a time, and the first asks for a refund. The model refuses a tenth
of the requests, and is down for a minute. The web server, the worker and each node are killed while
a reply is streaming, and the worker also between a payment and the record of its step. Every reply
must be whole and in order, and each refund must be approved, paid and budgeted once.

It needs the packages of scripts/python and scripts/console. STARLING_PROGRAM names the program,
else it is the release build.
"""

import argparse
import json
import os
import re
import subprocess
import sys
import time
from contextlib import closing
from pathlib import Path

HERE = Path(__file__).resolve().parent
ROOT = HERE.parents[1]
DESK = ROOT / "examples/support_desk"
sys.dont_write_bytecode = True
sys.path[1:1] = [str(ROOT / "python"), str(ROOT / "tests/support")]
os.environ.setdefault("STARLING_PROGRAM", str(ROOT / "build/release/starling"))
os.environ.setdefault("NODE_PATH", str(ROOT / "console/node_modules"))

from mesh import free_ports  # noqa: E402 - the path above
from starling.testing import PrivateMesh  # noqa: E402

BUDGET = 1_000_000
PATIENCE = 300  # seconds for anything that must happen
DIES_AFTER_PAYING = """
import os, signal, desk, starling
update = starling.Mesh.update
async def pay_and_die(*arguments):
    await update(*arguments)
    os.kill(os.getpid(), signal.SIGKILL)
starling.Mesh.update = pay_and_die
desk.desk.run()
"""


class Desk:
    """The processes. The web server uses node 1, and the worker node 2 or 3."""

    def __init__(self, mesh):
        self.mesh, self.processes = mesh, {}
        self.port, self.model_port = map(str, free_ports(2))
        self.log = mesh.directory / "model.log"
        self.log.touch()
        self.environment = mesh.environment | {
            "PYTHONPATH": f"{ROOT}/python:{DESK}:{HERE}", "MODEL_LOG": str(self.log),
            "DESK_MODEL": "scripted", "OPENAI_API_KEY": "none",
            "OPENAI_BASE_URL": f"http://127.0.0.1:{self.model_port}"}

    def start(self, name, node=1):
        server = ["-m", "uvicorn", "--log-level", "warning", "--lifespan"]
        words = {"web": [*server, "on", "--port", self.port, "web:app"],
                 "model": [*server, "off", "--port", self.model_port, "unreliable:app"],
                 "worker": ["-m", "starling", "run", "desk:desk"],
                 "dying worker": ["-c", DIES_AFTER_PAYING]}[name]
        environment = self.environment | {"STARLING_NODE": self.mesh.address(node)}
        self.processes[name] = subprocess.Popen([sys.executable, "-B", *words], env=environment)

    def kill(self, name):
        self.processes[name].kill()
        self.processes.pop(name).wait()

    def close(self):
        for name in list(self.processes):
            self.kill(name)

    def requests(self):
        return self.log.read_text().split()

    def before(self, fault):
        """Returns when the model has begun 25 more responses, and is in the middle of the last."""
        enough, end = self.requests().count("200") + 25, time.monotonic() + PATIENCE
        while self.requests().count("200") < enough:
            assert time.monotonic() < end, f"the desk has stopped before {fault}"
            time.sleep(0.05)
        time.sleep(0.3)
        print(f"== {fault}, after {len(self.requests())} requests", flush=True)


def disturb(desk, outage):
    desk.before("a kill of the web server")
    desk.kill("web")
    desk.start("web")
    desk.before("a kill of the worker, and of the next one after a payment")
    desk.kill("worker")
    desk.start("dying worker", 3)
    assert desk.processes["dying worker"].wait(PATIENCE) == -9
    desk.start("worker", 2)
    desk.before("an outage of the model")
    desk.kill("model")
    time.sleep(outage)
    desk.start("model")
    for node in 2, 1, 3:
        desk.before(f"a kill of node {node}")
        desk.mesh.kill(node)
        time.sleep(8)
        desk.mesh.heal()
    desk.before("the last messages")


def expected(number, text):
    if not (asked := re.match(r"Refund (.+)\.", text)):
        return [f"Thank you for message {number}. For a refund, tell me the amount and the order."]
    return ["I am sorry about that. Let me ask a colleague to approve your refund.",
            f"I have refunded {asked[1]}. Is there anything else that I can do for you?"]


def check(chats, client):
    refunds = {}
    for chat in chats:
        for number, (text, reply) in enumerate(zip(chat["sent"], chat["replies"], strict=True), 1):
            parts = reply.split("\n\n")
            assert [re.sub(r"~\d+", "", x) for x in parts] == expected(number, text), (text, reply)
            assert all(len(set(re.findall(r"~\d+", x))) == 1 for x in parts), reply
        asked = re.findall(r"Refund (\d+) EUR for order ([\w-]+)", " ".join(chat["sent"]))
        assert len(set(chat["approved"])) == len(asked), chat
        refunds |= {f"desk/refunded/{order}": int(euros) for euros, order in asked}
    assert {key: client.get(key, latest=True).value for key in refunds} == refunds
    assert len(client.ls("desk/refunded/")) == len(client.questions(all=True)) == len(refunds)
    end = time.monotonic() + PATIENCE
    while (spent := BUDGET - client.limit("refunds").free) != sum(refunds.values()):
        assert time.monotonic() < end, f"{spent} EUR of the budget for {sum(refunds.values())} EUR"
        time.sleep(1)
    markers = sum(chat["markers"] for chat in chats)
    assert markers, "no fault has interrupted a reply that a browser was showing"
    replies = sum(len(chat["replies"]) for chat in chats)
    print(f"{len(chats)} conversations: {replies} replies are whole and in order, "
          f"after {markers} void markers, and {len(refunds)} refunds were paid once")


def main():
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--customers", type=int, default=20)
    parser.add_argument("--outage", type=float, default=60, help="in seconds")
    options = parser.parse_args()
    with PrivateMesh() as mesh, closing(Desk(mesh)) as desk:
        client = mesh.connect_sync(timeout=60)
        client.apply_policy(json.loads((DESK / "policy.json").read_text()))
        client.set_limit("refunds", BUDGET)
        client.set_limit("tokens", 100 * BUDGET)
        for name, node in ("model", 1), ("web", 1), ("worker", 2):
            desk.start(name, node)
        url = f"http://127.0.0.1:{desk.port}/"
        command = ["node", HERE / "customers.js", url, str(options.customers)]
        with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as browser:
            try:
                disturb(desk, options.outage)
                seen = json.loads(browser.communicate(timeout=PATIENCE)[0])
            except BaseException:
                browser.terminate()
                print(mesh.run("task", "ls").stdout)
                raise
        assert not seen["errors"], seen["errors"]
        check(seen["chats"], client)
        statuses = desk.requests()
        print(f"the model refused {statuses.count('429')} of {len(statuses)} requests")


if __name__ == "__main__":
    main()
