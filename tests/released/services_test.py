"""A node opens the records of every service of defe4e27."""
import json
import os
import shutil
import sys
import tarfile
import tempfile
import unittest

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path.insert(0, HERE)

from asked import Kept, lacking  # noqa: E402  (the path above)

# These responses do not depend on the date.
LASTING = ["get plan/a", "get visits", "get tags", "get draft/a", "policy show", "contract ls",
           "schedule show yearly", "skill pauses"]
# Their items expire, but the node must decode a record before it can know that.
EXPIRING = ["feature ls", "feature ls score", "inbox ls", "decide ls", "conflict ls", "group ls",
            "dead ls", "task ls", "token ls", "lease ls", "marks trail/", "mail ls --as bob"]


class StoredServicesTest(unittest.TestCase):
    def setUp(self):
        root = tempfile.mkdtemp(prefix="starling-released-")
        self.addCleanup(shutil.rmtree, root)
        with tarfile.open(os.path.join(HERE, "services.tar.gz")) as archive:
            archive.extractall(root)
        self.node = Kept(root, "node")
        self.node.words = ["--bind", "127.0.0.1:0"]
        self.node.start()
        self.addCleanup(self.node.kill)
        self.node.wait_ready()

    def test_every_service_reads_its_records(self):
        with open(os.path.join(HERE, "services.json"), encoding="utf-8") as file:
            shown = json.load(file)
        now = {command: self.node.told(*command.split()) for command in LASTING + EXPIRING}
        self.assertEqual(lacking(shown, now), [])
        self.assertEqual(self.node.told("get", "long")["items"][0]["value"], "abc" * 100_000)
        self.assertEqual(float(self.node.told("limit", "show", "credit")["free"]), 620)
        events = self.node.events()
        for event in ("node.record_undecodable", "quorum.records_damaged"):
            self.assertEqual(events.get(event, 0), 0, event)


if __name__ == "__main__":
    unittest.main(verbosity=2)
