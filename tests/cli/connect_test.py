#!/usr/bin/env python3
"""A C++ program that uses starling::connect() finds its node, and survives or ends with it.

    connect_test.py CONNECTED_WORKER
"""

import json
import os
import subprocess
import sys
import time
import unittest

from home import Home

WORKER = sys.argv.pop(1)
PATIENCE = 30


class ConnectTest(unittest.TestCase):
    def setUp(self):
        self.home = Home(self)

    def start_worker(self, **environment):
        worker = subprocess.Popen([WORKER], env=self.home.env | environment,
                                  stderr=subprocess.PIPE, text=True)
        self.addCleanup(worker.stderr.close)
        self.home.nodes.append(worker)
        return worker

    def await_skills(self, expected, *words):
        deadline = time.monotonic() + PATIENCE
        while time.monotonic() < deadline:
            agents = json.loads(self.home.told("agents", "--json", *words))["items"]
            if [skill for agent in agents for skill in agent["skills"]] == expected:
                return
            time.sleep(0.1)
        self.fail(f"expected the skills {expected}, but the agents are {agents}")

    def assert_task_is_served(self):
        task = self.home.told("task", "offer", "count_bytes", '"hello"', "--wait", "--json")
        self.assertEqual(json.loads(task)["result"], 5)

    def test_a_worker_connects_again_after_its_node_is_killed(self):
        worker = self.start_worker()
        self.assertIn("no_node", worker.stderr.readline())
        self.home.start("ann")
        self.assert_task_is_served()
        self.home.nodes[-1].kill()
        self.home.nodes[-1].wait()
        lost = next(line for line in worker.stderr if "no_node" not in line)
        self.assertRegex(lost, "connection_lost: .* exited or was killed")
        self.home.start("ann")
        self.assert_task_is_served()

    def test_the_environment_selects_a_node_and_a_killed_worker_stops_serving(self):
        self.home.start("ann")
        self.home.start("bob")
        undecided = self.start_worker()
        self.assertEqual(undecided.wait(PATIENCE), 1)
        self.assertIn("several_nodes", undecided.stderr.read())
        worker = self.start_worker(STARLING_NODE="bob")
        self.await_skills(["count_bytes"], "--node", "bob")
        self.await_skills([], "--node", "ann")
        worker.kill()
        self.await_skills([], "--node", "bob")

    def test_a_node_in_a_directory_that_others_may_enter_is_not_found(self):
        self.home.start("ann")
        os.chmod(f"{self.home.path}/starling", 0o755)
        self.assertIn("dev_not_running", self.start_worker(STARLING_NODE="ann").stderr.readline())
        refused = self.home.run("node", "--dir", f"{self.home.path}/bob", "--json")
        self.assertIn("runtime_dir_unsafe", refused.stdout + refused.stderr)


if __name__ == "__main__":
    unittest.main()
