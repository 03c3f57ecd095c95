"""Results that no frame holds, from a worker at one node to programs at others."""
import json
import os
import signal
import sys
import time
import unittest

sys.path.insert(0, os.path.join(os.path.dirname(__file__), "../support"))
from dev import Dev
from mesh import end, program, say, start

LENGTH = 5_000_000
SCRIPT = "read n; head -c $n /dev/zero | tr '\\0' x"


class Results(unittest.TestCase):
    def test_a_result_of_5_mb_comes_whole_and_outlives_its_worker(self):
        with Dev(3) as mesh:
            mesh.wait_alive()
            worker = start([program(), "run", "--node", "dev-3", "--skill", "long", "--",
                            "sh", "-c", SCRIPT], env=mesh.environment)
            begun = time.monotonic()
            done = json.loads(mesh.must("task", "offer", "long", str(LENGTH), "--wait", "--timeout",
                                        "20s", "--json", "--node", "dev-1"))
            say(check="long result", bytes=LENGTH, seconds=round(time.monotonic() - begun, 3))
            self.assertEqual(done["result"], "x" * LENGTH)
            end(worker)
            node = next(each for each in mesh.nodes() if each["name"] == "dev-3")
            os.kill(node["pid"], signal.SIGKILL)
            for other in ("dev-1", "dev-2"):
                shown = json.loads(mesh.must("task", "show", done["id"], "--json", "--node", other))
                self.assertEqual(shown["result"], "x" * LENGTH)


if __name__ == "__main__":
    unittest.main(verbosity=2)
