"""A policy that 6ab1d7b stored with ineffective rules loads with warnings and the same meaning."""
import json
import os
import shutil
import subprocess
import sys
import tarfile
import tempfile
import unittest

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path.insert(0, HERE)

from asked import Kept  # noqa: E402  (the path above)
from mesh import await_true, program  # noqa: E402  (asked knows where it is)

STORED = {
    "records": {"forecast/*": {"owners": "planner"},
                "own/": {"owners": "eva"},
                "plan/": {"strict": True, "conflicts": {"merge": "max"}}},
    "events": {"*.paid": {"keep": "1h"}}}


class StoredPolicyTest(unittest.TestCase):
    def setUp(self):
        root = tempfile.mkdtemp(prefix="starling-released-")
        self.addCleanup(shutil.rmtree, root)
        with tarfile.open(os.path.join(HERE, "policy_node.tar.gz")) as archive:
            archive.extractall(root)
        self.node = Kept(root, "node")
        self.node.words = ["--bind", "127.0.0.1:0"]
        self.node.start()
        self.addCleanup(self.node.kill)
        self.node.wait_ready()

    def command(self, *words, given=None):
        return subprocess.run([program(), *words, "--node", f"unix:{self.node.socket}"],
                              input=given, text=True, capture_output=True, check=False)

    def test_ineffective_rules_are_reported(self):
        shown = self.command("policy", "show")
        self.assertEqual(json.loads(shown.stdout), STORED)
        for field in ("records.forecast/*", "records.plan/.conflicts.merge", "events.*.paid"):
            self.assertIn(f"warning: {field}: ", shown.stderr)
        self.assertIn("3 warnings", self.command("status").stdout)
        await_true(lambda: self.node.lines("warn node.policy_has_warnings version=1 warnings=3"),
                   "a warning in the log")

    def test_rules_keep_their_meaning(self):
        for key, code in (("forecast/q1", 0), ("forecast/*x", 5), ("own/a", 5)):
            self.assertEqual(self.command("set", key, "1", "--as", "intern").returncode, code, key)
        self.assertIn("agreed", self.command("set", "plan/a", "1").stdout)

    def test_stored_rules_do_not_block_other_changes(self):
        def apply(prefix):
            policy = {**STORED, "records": {**STORED["records"], prefix: {"owners": "eva"}}}
            return self.command("apply", given=json.dumps(policy))

        self.assertEqual(apply("more/*").returncode, 2)
        applied = apply("more/")
        self.assertEqual(applied.returncode, 0, applied.stderr)
        self.assertIn("warning: records.forecast/*: ", applied.stderr)


if __name__ == "__main__":
    unittest.main(verbosity=2)
