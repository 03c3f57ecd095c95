#!/usr/bin/env python3
"""How `starling node` ends: after its work, and when its node closes by itself."""

import os
import resource
import shutil
import signal
import subprocess
import time
import unittest

from home import PROGRAM, Home

PATIENCE = 60


class Ending(unittest.TestCase):
    def setUp(self):
        self.home = Home(self)

    def begin(self, name, *words):
        """A node whose standard error is kept."""
        with open(f"{self.home.path}/{name}.err", "w", encoding="utf-8") as err:
            node = subprocess.Popen(
                [PROGRAM, "node", "--dir", f"{self.home.path}/{name}", "--name", name, *words],
                env=self.home.env, cwd=self.home.path, stdout=subprocess.DEVNULL, stderr=err)
        self.home.nodes.append(node)
        return node

    def said(self, name):
        with open(f"{self.home.path}/{name}.err", encoding="utf-8") as err:
            return err.read()

    def await_ready(self, name):
        deadline = time.monotonic() + PATIENCE
        while self.home.run("status", "--wait", "--node", name).returncode != 0:
            self.assertLess(time.monotonic(), deadline, self.said(name))
            time.sleep(0.05)

    def test_sigterm_lets_the_task_finish(self):
        node = self.begin("ann")
        self.await_ready("ann")
        mark = self.home.path + "/begun"
        with subprocess.Popen(
                [PROGRAM, "run", "--skill", "slow", "--", "sh", "-c",
                 f"touch {mark}; sleep 1; echo done"],
                env=self.home.env, cwd=self.home.path, stdout=subprocess.DEVNULL,
                stderr=subprocess.DEVNULL) as worker:
            with subprocess.Popen(
                    [PROGRAM, "task", "offer", "slow", "1", "--wait", "--timeout", "30s"],
                    env=self.home.env, cwd=self.home.path, stdout=subprocess.PIPE,
                    text=True) as offer:
                deadline = time.monotonic() + PATIENCE
                while not os.path.exists(mark):
                    self.assertLess(time.monotonic(), deadline)
                    time.sleep(0.01)
                node.send_signal(signal.SIGTERM)
                out, _ = offer.communicate(timeout=PATIENCE)
            self.assertEqual(node.wait(PATIENCE), 0)
            worker.kill()
        self.assertEqual(out.strip(), "done")
        self.assertIn("finishing the work in flight", self.said("ann"))

    def test_a_disk_that_takes_no_more_ends_the_program(self):
        node = self.begin("ann")
        self.await_ready("ann")
        resource.prlimit(node.pid, resource.RLIMIT_FSIZE, (4096, 4096))
        self.home.run("set", "colour", "blue")
        self.assertEqual(node.wait(PATIENCE), 1)
        self.assertIn("the node exits because it cannot store writes safely",
                      self.said("ann"))
        self.assertIn("journal.db", self.said("ann"))

    def test_a_copied_directory_ends_the_older_program(self):
        tokens = [self.home.told("id", "new", "--dir", f"{self.home.path}/{name}").split()[-1]
                  for name in ("ann", "bob")]
        port, process = 20000, os.getpid()
        host = f"127.{64 + process // 65536 % 64}.{process // 256 % 256}.{process % 256}"
        members = [f"{token}@{host}:{port + place}" for place, token in enumerate(tokens)]
        self.home.told("mesh", "init", "--out", f"{self.home.path}/mesh.json",
                       "--members", ",".join(members))
        shutil.copytree(f"{self.home.path}/ann", f"{self.home.path}/copy")
        words = ("--mesh", f"{self.home.path}/mesh.json")
        ann = self.begin("ann", *words)
        self.begin("bob", *words)
        self.await_ready("ann")
        self.begin("copy", *words, "--bind", f"{host}:{port + 2}", "--advertise",
                   f"{host}:{port + 2}", "--http", f"unix:{self.home.path}/copy.sock")
        self.assertEqual(ann.wait(PATIENCE), 1)
        self.assertIn("starling: error node_superseded: a newer process is running",
                      self.said("ann"))


if __name__ == "__main__":
    unittest.main()
