#!/usr/bin/env python3
"""The local interface as HTTP clients know it, and what commands make of it."""

import contextlib
import http.client
import json
import os
import re
import shutil
import socket
import subprocess
import unittest

from home import PROGRAM, Home


class NodeTest(unittest.TestCase):
    """One node for all tests of a class."""

    @classmethod
    def setUpClass(cls):
        holder = unittest.TestCase()
        cls.addClassCleanup(holder.doCleanups)
        cls.home = Home(holder)
        cls.socket = cls.home.start("ann")["socket"]

    def http(self, text):
        """Status, headers and body of the answers to these requests, until the node closes."""
        with socket.socket(socket.AF_UNIX) as connection:
            connection.settimeout(10)
            connection.connect(self.socket)
            connection.sendall(text.encode())
            with connection.makefile("rb") as file:
                return file.read().decode()

    def ask(self, method, path, body=""):
        """One answer: its status, headers and text."""
        answer = self.http(f"{method} {path} HTTP/1.1\r\nHost: node\r\nConnection: close\r\n"
                           f"Content-Length: {len(body)}\r\n\r\n{body}")
        head, _, text = answer.partition("\r\n\r\n")
        status, *headers = head.split("\r\n")
        return int(status.split()[1]), dict(line.split(": ", 1) for line in headers), text

    def document(self, path):
        return json.loads(self.ask("GET", path)[2])


class HttpTest(NodeTest):
    def test_a_client_that_waits_for_it_is_told_to_go_on(self):
        body = '{"value": 7}'
        head = ("PUT /v1/state/big HTTP/1.1\r\nHost: node\r\nConnection: close\r\n"
                "Expect: 100-continue\r\nContent-Length: {}\r\n\r\n")
        with socket.socket(socket.AF_UNIX) as connection:
            connection.settimeout(10)
            connection.connect(self.socket)
            connection.sendall(head.format(len(body)).encode())
            self.assertEqual(connection.recv(1000), b"HTTP/1.1 100 Continue\r\n\r\n")
            connection.sendall(body.encode())
            self.assertIn(b" 200 ", connection.recv(1000).split(b"\r\n")[0])
        refused = self.http(head.format(2**30))
        self.assertTrue(refused.startswith("HTTP/1.1 413 "), refused)

    def test_head_is_get_without_a_body(self):
        for path in ("/v1/tools", "/v1/state/none", "/nowhere"):
            status, headers, body = self.ask("GET", path)
            self.assertEqual(self.ask("HEAD", path), (status, headers, ""))
            self.assertEqual(int(headers["Content-Length"]), len(body.encode()))
        status, headers, body = self.ask("HEAD", "/v1/holds/door")
        self.assertEqual((status, headers["Content-Type"], body), (200, "text/event-stream", ""))
        self.assertEqual(self.document("/v1/leases/door")["fence"], 0, "HEAD took a lease")
        self.assertIn("HEAD", self.ask("POST", "/v1/status")[1]["Allow"])
        self.assertEqual(self.ask("HEAD", "/v1/inbox")[0], self.ask("GET", "/v1/inbox")[0])

    def test_a_stream_that_cannot_be_says_why_and_ends(self):
        for path in ("/v1/groups/a%2Fb/serve?type=x", "/v1/inbox?agent=" + 300 * "x"):
            status, _, text = self.ask("GET", path)
            self.assertEqual((status, text[:12]), (200, "event: error"), path)

    def test_who_sends_too_much_reads_why_it_is_refused(self):
        for size in (2**20 + 1, 2**25):
            connection = http.client.HTTPConnection("node", timeout=10)
            connection.sock = socket.socket(socket.AF_UNIX)
            with contextlib.closing(connection):
                connection.sock.connect(self.socket)
                connection.request("PUT", "/v1/registers/big", size * b"x")
                answer = connection.getresponse()
                self.assertEqual((answer.status, json.load(answer)["name"]),
                                 (413, "body_too_large"))

    def test_a_plus_in_a_query_is_a_space(self):
        self.home.told("set", "my plan", "1")
        self.assertEqual(self.document("/v1/state?prefix=my+p")["items"][0]["key"], "my plan")
        self.assertIn("%2B", self.document("/v1/state?prefix=c++")["message"])
        self.assertNotIn("message", self.document("/v1/state?prefix=c%2B"))
        self.assertNotIn("message", self.document("/v1/state?prefix=my+p"))

    def test_a_name_may_end_like_an_action(self):
        self.home.told("register", "cas", "r/settle", "1", "--if-version", "0")
        self.assertEqual(self.home.told("register", "get", "r/settle"), "1\n")
        self.home.told("decide", "propose", "d/votes", "q", "--options", "a,b", "--status-quo", "a")
        self.home.told("decide", "vote", "d/votes", "b")
        self.assertIn("b", self.home.told("decide", "show", "d/votes"))


class MetricsTest(NodeTest):
    def test_each_number_says_what_it_is(self):
        status, headers, text = self.ask("GET", "/metrics")
        self.assertEqual((status, headers["Content-Type"]),
                         (200, "text/plain; version=0.0.4; charset=utf-8"))
        told = dict(re.findall(r"^# HELP starling_(\S+) (.+)$", text, re.MULTILINE))
        types = re.findall(r"^# TYPE starling_(\S+) ", text, re.MULTILINE)
        self.assertEqual(sorted(told), sorted(types))
        bare = [name for name, help in told.items()
                if re.sub(r"_(total|seconds)", "", name) == help.replace(" ", "_")]
        self.assertFalse(bare, "add a line for each to server/documents/metrics.cpp")

    def test_the_sum_of_a_histogram_is_that_of_what_it_counts(self):
        self.home.told("register", "cas", "timed", "1", "--if-version", "0")
        found = {item["name"]: item["value"]
                 for item in json.loads(self.home.told("metrics", "--json"))["items"]}
        self.assertGreater(found["starling_decision_seconds_count"], 0)
        self.assertGreater(found["starling_decision_seconds_sum"], 0)

    @unittest.skipUnless(shutil.which("promtool"), "Debian has it in the package prometheus")
    def test_prometheus_has_no_complaint(self):
        checked = subprocess.run(["promtool", "check", "metrics"], text=True, capture_output=True,
                                 input=self.home.told("metrics"), check=False)
        self.assertEqual((checked.returncode, checked.stdout + checked.stderr), (0, ""))


class PortTest(unittest.TestCase):
    def setUp(self):
        self.home = Home(self)

    def status(self, url, **headers):
        connection = http.client.HTTPConnection(url.removeprefix("http://"), timeout=10)
        connection.request("GET", "/v1/status", headers=headers)
        answer = connection.getresponse()
        with contextlib.closing(connection):
            return answer.status, json.load(answer)["name"]

    def test_a_port_is_off_until_asked_for_and_wants_the_token(self):
        self.assertIsNone(self.home.start("bob")["url"])
        url = self.home.start("ann", "--tcp", "127.0.0.1:0")["url"]
        path = self.home.path + "/ann/http.token"
        self.assertEqual(os.stat(path).st_mode & 0o777, 0o600)
        with open(path, encoding="utf-8") as file:
            bearer = "Bearer " + file.read().strip()
        self.assertEqual(self.status(url, Authorization=bearer), (200, "ann"))
        self.assertEqual(self.status(url), (401, "token_refused"))
        self.assertEqual(self.status(url, Authorization=bearer[:-1]), (401, "token_refused"))
        self.assertEqual(self.status(url, Authorization=bearer, Origin="http://page"),
                         (403, "origin_refused"))

    def test_who_fills_the_port_does_not_lock_out_the_socket(self):
        url = self.home.start("ann", "--tcp", "127.0.0.1:0")["url"]
        host, port = url.removeprefix("http://").split(":")
        with contextlib.ExitStack() as stack:
            for _ in range(64):
                stack.enter_context(socket.create_connection((host, int(port)), 10)).send(b"G")
            one_more = stack.enter_context(socket.create_connection((host, int(port)), 10))
            self.assertTrue(one_more.recv(1000).startswith(b"HTTP/1.1 503 "))
            self.home.told("status")

    def test_others_cannot_be_let_in(self):
        refused = self.home.run("node", "--dir", "ann", "--tcp", "0.0.0.0:0", "--log", "off")
        self.assertEqual(refused.returncode, 2)
        self.assertIn("E218", refused.stderr)


class CommandsTest(NodeTest):
    def test_a_reader_that_has_enough_is_no_error(self):
        self.home.told("set", "seen", "1")
        script = ("set -o pipefail; for i in $(seq 20); do "
                  f"{PROGRAM} watch | head -1 || exit 1; done")
        done = subprocess.run(["bash", "-c", script], env=self.home.env, capture_output=True,
                              text=True, check=False, timeout=60)
        self.assertEqual((done.returncode, done.stderr), (0, ""))
        with open("/dev/full", "w", encoding="utf-8") as full:
            done = self.home.run("ls", capture_output=False, stdout=full, stderr=subprocess.PIPE)
        self.assertEqual(done.returncode, 1)
        self.assertIn("E612", done.stderr)

    def test_tasks_are_listed_newest_first_in_a_usual_window(self):
        skills = ["older", "newer", "a-skill-with-a-name-that-takes-a-lot-of-room"]
        for skill in skills:
            self.home.told("task", "offer", skill, "1")
        lines = self.home.told("task", "ls").splitlines()
        self.assertEqual([line.split()[2][:5] for line in lines[1:]], ["a-ski", "newer", "older"])
        self.assertLessEqual(max(map(len, lines)), 80)
        listed = self.home.told("task", "ls", "--skill", "newer").splitlines()
        self.assertEqual(len(listed), 2)
        self.assertIn("newer", self.home.told("task", "show", listed[1].split()[0]))
        nothing = self.home.run("task", "show", "0" * 31)
        self.assertEqual(nothing.returncode, 1)
        self.assertIn("E501", nothing.stderr)

    def test_a_node_is_shown_by_its_name(self):
        self.home.told("set", "named/a", "1")
        self.assertIn("by ann", self.home.run("get", "named/a").stderr)
        self.assertIn("  ann  ", self.home.told("ls", "named/"))
        self.assertIn("at ann", self.home.told("lease", "acquire", "named", "--as", "eve"))
        self.assertEqual(len(json.loads(self.home.told("get", "named/a", "--json"))
                             ["items"][0]["node"]), 64)

    def test_several_keys_are_read_listed_and_removed(self):
        for i in range(5):
            self.home.told("set", f"many/{i}", str(i))
        self.home.told("add", "many/sum", "1")
        self.assertEqual(self.home.told("get", "many/3", "many/1"), "3\n1\n")
        missing = self.home.run("get", "many/3", "many/none")
        self.assertEqual((missing.returncode, missing.stdout), (1, ""))
        self.assertEqual(self.home.told("ls", "many/", "--limit", "2", "-o", "name"),
                         "many/0\nmany/1\n")
        unsure = self.home.run("del", "--prefix", "many/", stdin=subprocess.DEVNULL)
        self.assertEqual(unsure.returncode, 2)
        self.assertIn("6 keys under many/", unsure.stderr)
        done = self.home.run("del", "--prefix", "many/", "--yes")
        self.assertEqual((done.returncode, done.stdout), (0, "6 keys removed\n"))
        self.assertEqual(self.home.told("ls", "many/", "-o", "name"), "")


    def test_two_may_remove_the_same_keys(self):
        steps = [{"key": f"both/{i}", "value": i} for i in range(250)]
        for some in (steps[:125], steps[125:]):
            self.assertEqual(self.ask("POST", "/v1/state", json.dumps({"steps": some}))[0], 200)
        both = [subprocess.Popen([PROGRAM, "del", "--prefix", "both/", "--yes"], env=self.home.env,
                                 stdout=subprocess.DEVNULL) for _ in range(4)]
        self.assertEqual([each.wait(20) for each in both], [0] * 4)
        self.assertEqual(self.home.told("ls", "both/", "-o", "name"), "")


if __name__ == "__main__":
    unittest.main(verbosity=2)
