"""Nodes half the world apart: every packet takes 150 ms, and nobody is called dead for that."""
import json
import os
import subprocess
import sys
import time
import unittest

sys.path.insert(0, os.path.join(os.path.dirname(__file__), "../support"))
import sandbox
from mesh import Mesh, await_true, end, must, program, say, start
from rounds import alarms, kill_round

ONE_WAY_US = 150_000
PORT = 7847
SECONDS = float(os.environ.get("STARLING_CALM_SECONDS", "10"))
DISTANCE = None


class Far(unittest.TestCase):
    def setUp(self):
        self.mesh = Mesh(5, addresses=DISTANCE.addresses(PORT), prefixes=DISTANCE.prefixes)

    @staticmethod
    def ask(node, *words):
        return json.loads(must(*words, "--node", f"unix:{node.socket}", "--timeout", "20s",
                               "--json"))

    def done_by(self, worker, caller):
        """What comes of a task that this worker repeats to its caller."""
        running = start([program(), "run", "--skill", "echo", "--node", f"unix:{worker.socket}",
                         "--", "cat"], stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
        try:
            return self.ask(caller, "task", "offer", "echo", '{"text":"hello"}',
                            "--wait")["result"]
        finally:
            end(running)

    def test_they_meet_share_work_agree_and_accuse_nobody(self):
        with self.mesh as mesh:
            ann, eve = mesh.nodes[0], mesh.nodes[2]
            self.ask(ann, "set", "colour", "blue")
            await_true(lambda: all(self.ask(node, "ls", "colour")["items"]
                                   for node in mesh.nodes), "all to know the colour")
            self.ask(ann, "register", "cas", "leader", "ann", "--if-version", "0")
            self.assertEqual(self.ask(eve, "register", "get", "leader")["value"], "ann")
            self.assertEqual(self.done_by(eve, ann), {"text": "hello"})
            time.sleep(SECONDS)
            after = alarms(mesh.nodes)
            say(check="far", **after)
        self.assertEqual(after, {"gossip.member_suspect": 0, "gossip.member_dead": 0})

    def test_who_is_killed_is_called_dead_and_alive_after_its_next_start(self):
        with self.mesh as mesh:
            mesh.watch()
            told = kill_round(mesh, mesh.nodes[1])
            say(check="far_kill", **told)


if __name__ == "__main__":
    sandbox.enter("--mount", "--net")
    DISTANCE = sandbox.Distance(5, ONE_WAY_US)
    unittest.main(verbosity=2)
