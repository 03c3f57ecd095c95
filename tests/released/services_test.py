"""A node opens the records of every service of defe4e27, and serves that release's C++ client."""
import json
import os
import shutil
import socket
import struct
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
FRAME_HEADER = struct.Struct("<IBQ")
LAST, STATE = 3, 4
SUCCESS = b"\x92\xc3"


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

    def test_the_requests_of_the_released_client_succeed(self):
        with open(os.path.join(HERE, "client.txt"), encoding="utf-8") as file:
            handshake, *calls = map(bytes.fromhex, file)
        with socket.socket(socket.AF_UNIX) as client, client.makefile("rb") as responses:
            client.settimeout(60)
            client.connect(self.node.socket)
            client.sendall(handshake)
            self.assertIn(b" 101 ", responses.readline())
            while responses.readline().strip():
                pass
            for call in calls:
                client.sendall(call)
                kind = STATE
                while kind == STATE:
                    size, kind, _ = FRAME_HEADER.unpack(responses.read(FRAME_HEADER.size))
                    body = responses.read(size)
                self.assertEqual((kind, body[:2]), (LAST, SUCCESS), (call, body))


if __name__ == "__main__":
    unittest.main(verbosity=2)
