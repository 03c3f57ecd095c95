#!/usr/bin/env python3
"""Who may use `starling mcp --http`, and what a model may change."""

import http.client
import json
import os
import signal
import socket
import unittest

from mcp_test import HELLO, META, MODERN, Stdio, Web, message, told
from place import PATIENCE, Restartable, await_true

OTHER_USER = 54321
POLICY = {"records": {"account/": {"strict": True}}}
needs_root = unittest.skipUnless(os.geteuid() == 0, "only root can open a socket as another user")


def has_ipv6():
    try:
        with socket.socket(socket.AF_INET6) as probe:
            probe.bind(("::1", 0))
        return True
    except OSError:
        return False


def addresses():
    """Pairs of what the server binds and what the client dials."""
    dual = [("[::1]", "::1"), ("127.0.0.1", "::ffff:127.0.0.1")] if has_ipv6() else []
    return [("127.0.0.1", "127.0.0.1"), ("127.0.0.2", "127.0.0.2"), *dual]


def connect(host, port, user=None):
    """A connection whose socket belongs to `user`."""
    own = os.geteuid()
    os.seteuid(own if user is None else user)
    try:
        client = socket.socket(socket.AF_INET6 if ":" in host else socket.AF_INET)
    finally:
        os.seteuid(own)
    client.settimeout(PATIENCE)
    client.connect((host, port))
    connection = http.client.HTTPConnection("localhost")
    connection.sock = client
    return connection


def send_write(connection, key, **headers):
    asked = {"name": "state_set", "arguments": {"key": key, "value": 1}, "_meta": META}
    connection.request("POST", "/mcp", json.dumps(message(1, "tools/call", asked)).encode(), {
        "Content-Type": "application/json", "MCP-Protocol-Version": MODERN,
        "Mcp-Method": "tools/call", "Mcp-Name": "state_set", **headers})


def write(connection, key, **headers):
    """The HTTP response to a state_set."""
    send_write(connection, key, **headers)
    response = connection.getresponse()
    response.read()
    connection.close()
    return response


class Access(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.place = Restartable()
        cls.addClassCleanup(cls.place.__exit__)
        cls.place.__enter__()
        cls.token_file = cls.place.path + "/starling/mcp/http.token"

    def token(self):
        with open(self.token_file, encoding="ascii") as file:
            return file.read().strip()

    def keys(self, prefix):
        return self.place.run("ls", prefix, "-o", "name").stdout.split()

    def test_the_same_user_needs_no_token(self):
        for bound, dialled in addresses():
            with self.subTest(dialled), Web(self.place, host=bound) as server:
                self.assertEqual(write(connect(dialled, server.port), "own").status, 200)

    @needs_root
    def test_another_user_needs_the_token(self):
        for bound, dialled in addresses():
            with self.subTest(dialled), Web(self.place, host=bound) as server:
                for header in (None, "Bearer", "Bearer ", "Bearer " + "0" * 64):
                    headers = {} if header is None else {"Authorization": header}
                    refused = write(connect(dialled, server.port, OTHER_USER), "no/a", **headers)
                    self.assertEqual(
                        (refused.status, refused.headers["WWW-Authenticate"]), (401, "Bearer"))
                for scheme in ("Bearer", "bearer"):
                    accepted = write(connect(dialled, server.port, OTHER_USER), "yes/a",
                                     Authorization=f"{scheme} {self.token()}")
                    self.assertEqual(accepted.status, 200)
        self.assertEqual((self.keys("no/"), self.keys("yes/")), ([], ["yes/a"]))

    @needs_root
    def test_a_client_that_closed_its_socket_is_not_taken_for_root(self):
        with Web(self.place) as server:
            server.process.send_signal(signal.SIGSTOP)
            try:
                gone = connect("127.0.0.1", server.port, OTHER_USER)
                send_write(gone, "closed/other")
                gone.close()
            finally:
                server.process.send_signal(signal.SIGCONT)
            self.assertEqual(write(connect("127.0.0.1", server.port), "closed/own").status, 200)
        self.assertEqual(self.keys("closed/"), ["closed/own"])

    @needs_root
    def test_without_a_state_directory_only_the_same_user_is_served(self):
        env = {k: v for k, v in self.place.env.items() if k not in ("HOME", "XDG_STATE_HOME")}
        with Web(self.place, env=env) as server:
            self.assertEqual(write(connect("127.0.0.1", server.port), "own").status, 200)
            other = connect("127.0.0.1", server.port, OTHER_USER)
            self.assertEqual(write(other, "no/b", Authorization="Bearer ").status, 401)

    def test_the_token_is_private_and_survives_a_restart(self):
        with Web(self.place):
            first = self.token()
        with Web(self.place):
            self.assertEqual(self.token(), first)
        self.assertEqual(os.stat(self.token_file).st_mode & 0o777, 0o600)

    def test_config_passes_options_on_and_names_the_token(self):
        entry = self.place.json("mcp", "config", "claude", "--allow-policy")["config"]
        self.assertIn("--allow-policy", entry["mcpServers"]["starling"]["args"])
        done = self.place.run("mcp", "config", "vscode", "--http", "127.0.0.1:7900", "--as", "ann")
        self.assertEqual(json.loads(done.stdout)["servers"]["starling"],
                         {"type": "http", "url": "http://127.0.0.1:7900/mcp"})
        for part in ("starling mcp --http 127.0.0.1:7900 --as ann", "Bearer", "mcp/http.token"):
            self.assertIn(part, done.stderr)
        for address in ("7900", "127.0.0.1:0", "localhost:"):
            self.place.refused(2, "bad_address", "mcp", "config", "claude", "--http", address)

    def test_no_tool_changes_reserved_names(self):
        self.place.json("apply", "--force", given=json.dumps(POLICY))
        before = self.place.run("ls", "starling/", "-o", "name").stdout
        names = ("starling/policy", "starling/contract/c/1", "starling/group/g", "starling/claims")
        with Stdio(self.place, "--as", "model") as model:
            model.ask("initialize", HELLO)
            for name in names:
                for tool, arguments in (
                        ("state_set", {"key": name, "value": {}}),
                        ("state_add", {"key": name, "amount": 1}),
                        ("state_delete", {"key": name}),
                        ("act_begin", {"key": name, "action": "edit"}),
                        ("lease_acquire", {"name": name}),
                        ("lease_acquire", {"name": "act/" + name}),
                        ("lease_renew", {"name": name, "fence": 1}),
                        ("lease_release", {"name": name, "fence": 1})):
                    with self.subTest(tool=tool, **arguments):
                        error, is_error = told(
                            model.ask("tools/call", {"name": tool, "arguments": arguments}))
                        self.assertEqual((is_error, error.get("error")), (True, "not_owner"))
            error, _ = model.use("state_set", key="starling/policy", value={}, allow_policy=True)
            self.assertIn("--allow-policy", error["next"])
            self.assertEqual(model.use("state_get", key="starling/policy")[0]["value"], POLICY)
        self.assertEqual(self.place.run("ls", "starling/", "-o", "name").stdout, before)

    def test_allow_policy_opens_the_policy_and_nothing_else(self):
        policy = {"records": {**POLICY["records"], "order/": {"strict": True}}}
        with Stdio(self.place, "--allow-policy") as model:
            self.assertFalse(model.use("state_set", key="starling/policy", value=policy)[1])
            self.assertTrue(model.use("state_set", key="starling/claims", value={})[1])
            self.assertTrue(model.use("lease_acquire", name="starling/policy")[1])
        await_true(lambda: self.place.json("policy", "show")["records"] == policy["records"],
                   "the new policy")

    def test_allow_policy_applies_over_http(self):
        self.place.json("apply", "--force", given=json.dumps(POLICY))
        asked = {"name": "state_set", "_meta": META,
                 "arguments": {"key": "starling/policy", "value": POLICY}}
        for flags, is_error in (((), True), (("--allow-policy",), False)):
            with Web(self.place, *flags) as server:
                answer = server.ask(message(1, "tools/call", asked), MCP_Protocol_Version=MODERN,
                                    Mcp_Method="tools/call", Mcp_Name="state_set")[2]
                self.assertEqual(answer["result"]["isError"], is_error, answer)


if __name__ == "__main__":
    unittest.main()
