"""A test case with one node of its own, and HTTP requests with arbitrary headers."""

import collections
import contextlib
import http.client
import json
import socket
import unittest

from home import Home

Answer = collections.namedtuple("Answer", "status headers document")


class HttpNodeTest(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        holder = unittest.TestCase()
        cls.addClassCleanup(holder.doCleanups)
        cls.home = Home(holder)
        cls.socket = cls.home.start("ann")["socket"]
        cls.home.told("status", "--wait")

    def ask(self, method, path, body=None, headers=None):
        """A body other than bytes is sent as JSON."""
        if not isinstance(body, (bytes, type(None))):
            body = json.dumps(body, ensure_ascii=False).encode()
        with contextlib.closing(http.client.HTTPConnection("node")) as connection:
            connection.sock = socket.socket(socket.AF_UNIX)
            connection.sock.settimeout(30)
            connection.sock.connect(self.socket)
            connection.request(method, path, body, headers or {})
            answer = connection.getresponse()
            text = answer.read() if "json" in answer.headers.get("Content-Type", "") else b""
            return Answer(answer.status, answer.headers, json.loads(text or "{}"))

    def assert_refused(self, answer, status, name, named=""):
        said = answer.document
        self.assertEqual((answer.status, said.get("name")), (status, name), said)
        self.assertEqual(said["changed"], "no")
        self.assertIn(named, said["message"])
