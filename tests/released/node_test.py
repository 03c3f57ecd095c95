"""A data directory of the released version opens, and shows what it showed then."""
import json
import os
import shutil
import subprocess
import sys
import tarfile
import tempfile
import time
import unittest

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path.insert(0, HERE)

from asked import Kept, answers, lacking  # noqa: E402  (the path above)
from fixed_date import DATE, on_fixed_date  # noqa: E402
from mesh import await_true, end, program, start  # noqa: E402  (asked knows where it is)


class NodeTest(unittest.TestCase):
    def setUp(self):
        root = tempfile.mkdtemp(prefix="starling-released-")
        self.addCleanup(shutil.rmtree, root)
        with tarfile.open(os.path.join(HERE, "node.tar.gz")) as archive:
            archive.extractall(root)
        with open(os.path.join(HERE, "node.json"), encoding="utf-8") as file:
            self.shown = json.load(file)
        self.node = Kept(root, "node")
        self.node.prefix = on_fixed_date(root)
        self.node.start()
        self.addCleanup(self.node.kill)
        self.node.wait_ready()

    def test_everything_is_shown_as_it_was(self):
        last = []
        # The node frees a deleted register five seconds after its start, so it is read first.
        deleted = {"GET /v1/registers/gone": self.node.get("/v1/registers/gone"),
                   "starling register get gone": self.node.told("register", "get", "gone")}

        def shown_again():               # a task that waits is offered once more first
            last[:] = lacking(self.shown, answers(self.node) | deleted)
            return not last
        try:
            await_true(shown_again, "the same answers")
        except AssertionError:
            self.fail("\n".join(last))

    def test_work_goes_on_where_it_was(self):
        again = self.node.told("task", "offer", "upper", '"hello"', "--id", "upper-1", "--wait")
        self.assertEqual((again["state"], again["result"]), ("done", "HELLO"))
        waiting = next(task for task in self.shown["GET /v1/tasks"]["items"]
                       if task["state"] == "waiting")
        worker = start([program(), "run", "--skill", "nobody", "--node",
                        f"unix:{self.node.socket}", "--", "cat"], stdout=subprocess.DEVNULL,
                       stderr=subprocess.DEVNULL)
        done = self.node.told("task", "offer", "nobody", '{"for": "later"}', "--id", "waiting-1",
                              "--wait")
        end(worker)
        self.assertEqual((done["id"], done["result"]), (waiting["id"], {"for": "later"}))

    def test_every_key_has_its_history(self):
        entries = self.node.told("ls")["items"]
        self.assertTrue(entries)
        for entry in entries:
            history = self.node.told("history", entry["key"])
            versions = [change["version"] for change in history["items"]]
            self.assertIn(entry["version"], versions)
            self.assertIsNone(history["since_at"])

    def test_an_old_decision_stays_readable_also_when_its_name_is_reused(self):
        def names(*options):
            return [each["name"] for each in self.node.told("decide", "ls", *options)["items"]]

        before = self.shown["starling decide show ship"]
        time.sleep(8)                    # a voter frees what has expired 5 s after it starts
        self.assertEqual(lacking(before, self.node.told("decide", "show", "ship")), [])
        self.assertEqual((names(), names("--all")), ([], ["ship"]))
        self.node.told("decide", "propose", "ship", "ship again?", "--options", "yes,no",
                       "--status-quo", "no")
        self.assertEqual(self.node.told("decide", "show", "ship")["question"], "ship again?")
        self.assertEqual(names(), ["ship"])
        _, earlier = names("--all")
        self.assertRegex(earlier, r"^ship@2026-12-\d\dT\d\d:\d\d:\d\dZ$")
        self.assertEqual(lacking({**before, "name": earlier},
                                 self.node.told("decide", "show", earlier)), [])

    def test_the_node_runs_on_the_fixed_date(self):
        self.node.told("set", "today", "1")
        self.assertIn(f"{DATE:%Y-%m-%dT%H}", json.dumps(self.node.told("get", "today")))

    def test_registers_go_on_from_their_versions(self):
        version = self.shown["GET /v1/registers/leader"]["version"]
        changed = self.node.told("register", "cas", "leader", '"eve"', "--if-version", str(version))
        self.assertEqual(changed["outcome"], "applied")
        self.assertGreater(changed["version"], version)


if __name__ == "__main__":
    unittest.main(verbosity=2)
