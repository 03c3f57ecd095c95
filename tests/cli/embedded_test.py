#!/usr/bin/env python3
"""Five warehouse robots embed their nodes, and the command line and Python work with them.

embedded_test.py WAREHOUSE_ROBOT
"""

import json
import subprocess
import sys
import unittest
from dataclasses import dataclass
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[2] / "python"))
sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "support"))

import starling
from home import Home
from mesh import await_true, free_ports

ROBOT = sys.argv.pop(1)


@dataclass
class Receipt:
    robot: str
    steps: int


class EmbeddedTest(unittest.TestCase):
    def setUp(self):
        self.home = Home(self)
        self.home.told("cluster", "secret", "--out", "fleet.secret")
        addresses = [f"127.0.0.1:{port}" for port in free_ports(5)]
        for number, address in enumerate(addresses, 1):
            words = [ROBOT, str(number), address, ",".join(addresses[:3])]
            self.home.nodes.append(subprocess.Popen(words, env=self.home.env, cwd=self.home.path))
        await_true(lambda: self.workers() == 5, "five robots")

    def workers(self):
        done = self.home.run("agents", "--json", "--node", "robot-1")
        return done.returncode == 0 and len(json.loads(done.stdout)["items"])

    def sockets(self):
        return sorted(Path(self.home.path, "starling").glob("node-*.sock"))

    def test_clients_use_the_robots_until_they_stop(self):
        socket = self.sockets()[0]
        with starling.connect_sync("desk", node=f"unix:{socket}") as mesh:
            receipt = mesh.offer("carry", [1, 5], id="order-1", returns=Receipt, within=60)
            self.assertGreaterEqual(receipt.steps, 4)
            mesh.set("shift", "night", reason="the day is over")
        await_true(
            lambda: "the day is over" in self.home.run("why", "shift", "--node", "robot-2").stdout,
            "the cause",
        )
        rows = self.home.told("sql", "select key from state", "--node", "robot-2")
        self.assertIn("shift", rows)
        socket.unlink()
        await_true(socket.exists, "a new socket")

        self.home.told("leave", "--node", "robot-5")
        self.assertEqual(self.home.nodes[4].wait(30), 1)
        for robot in self.home.nodes[:4]:
            robot.terminate()
            self.assertEqual(robot.wait(30), 0)
        self.assertEqual(self.sockets(), [])
        self.assertIn("no_node", self.home.asked())


if __name__ == "__main__":
    unittest.main()
