"""Commands report a node that is older than release 0.3.0 as node_too_old."""

import json
import socketserver
import threading
import unittest
from http.server import BaseHTTPRequestHandler
from typing import Any

from home import Home

OLD_STATUS: dict[str, Any] = {"ready": True}
SUPPORTED_STATUS: dict[str, Any] = {"ready": True, "stalled_members": []}


class FakeNode(socketserver.ThreadingUnixStreamServer):
    """Serves its status and one key, and refuses all other requests as unknown."""

    daemon_threads = True

    def __init__(self, path: str, status: dict[str, Any]) -> None:
        super().__init__(path, Requests)
        entries = {"items": [{"key": "plan", "value": 7}]}
        self.documents = {"/v1/status": status, "/v1/state/plan": entries}
        self.paths: list[str] = []


class Requests(BaseHTTPRequestHandler):
    server: FakeNode

    def respond(self) -> None:
        self.rfile.read(int(self.headers.get("Content-Length", 0)))
        path = self.path.partition("?")[0]
        self.server.paths.append(path)
        document = self.server.documents.get(path)
        body = json.dumps(document or {"name": "route_unknown", "message": "no such path"}).encode()
        self.send_response_only(200 if document else 404)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def do_GET(self) -> None:
        self.respond()

    def do_POST(self) -> None:
        self.respond()


class OldNodeTest(unittest.TestCase):
    def start(self, status: dict[str, Any]) -> FakeNode:
        self.home = Home(self)
        path = f"{self.home.path}/node.sock"
        self.home.env["STARLING_NODE"] = f"unix:{path}"
        node = FakeNode(path, status)
        threading.Thread(target=node.serve_forever, args=(0.01,), daemon=True).start()
        self.addCleanup(node.server_close)
        self.addCleanup(node.shutdown)
        return node

    def assert_too_old(self, command: str) -> None:
        done = self.home.run(*command.split(), input="")
        version = json.loads(self.home.told("version", "--json"))["version"]
        self.assertEqual((done.returncode, done.stdout), (1, ""), done.stderr)
        self.assertEqual(done.stderr.count("error E235"), 1, done.stderr)
        for words in ("0.2.0 or earlier", version, "upgrade the node"):
            self.assertIn(words, done.stderr)

    def test_a_serving_command_ends_before_its_first_other_request(self) -> None:
        node = self.start(OLD_STATUS)
        for command in (
            "run --skill sum -- true",
            "feature serve sum -- true",
            "mcp",
            "acp -- true",
            "console",
        ):
            with self.subTest(command):
                self.assert_too_old(command)
        self.assertEqual(set(node.paths), {"/v1/status"})

    def test_a_request_that_an_old_node_does_not_know_names_its_release(self) -> None:
        self.start(OLD_STATUS)
        self.assert_too_old("task offer sum 1")

    def test_a_command_that_succeeds_makes_no_further_request(self) -> None:
        node = self.start(OLD_STATUS)
        self.assertEqual(self.home.told("get", "plan", "--json-value"), "7\n")
        self.assertEqual(node.paths, ["/v1/state/plan"])

    def test_the_refusal_of_a_supported_node_keeps_its_name(self) -> None:
        self.start(SUPPORTED_STATUS)
        done = self.home.run("task", "offer", "sum", "1")
        self.assertIn("error E802: no such path", done.stderr)


if __name__ == "__main__":
    unittest.main()
