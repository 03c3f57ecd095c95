"""One node for a test of commands, and the ways to call it."""

import json
import os
import shutil
import socket
import subprocess
import sys
import tempfile

sys.path.insert(0, os.path.join(os.path.dirname(__file__), "../support"))
from mesh import PATIENCE, UnixConnection, await_true, program

PROGRAM = program()


class Place:
    """A node in a directory of its own, gone with it."""

    def __init__(self):
        self.path = tempfile.mkdtemp(prefix="starling-")
        self.socket = self.path + "/s"
        self.env = {k: v for k, v in os.environ.items() if not k.startswith("STARLING_")}
        self.env["XDG_RUNTIME_DIR"] = self.path
        self.node = subprocess.Popen(
            [PROGRAM, "node", "--dir", self.path + "/node", "--http", "unix:" + self.socket],
            env=self.env,
            stdout=subprocess.DEVNULL,
        )

    def __enter__(self):
        await_true(
            lambda: self.run("status", "--json").returncode == 0 and self.json("status")["ready"],
            "the node to be ready",
        )
        return self

    def __exit__(self, *_):
        self.node.terminate()
        self.node.wait(PATIENCE)
        shutil.rmtree(self.path)

    def words(self, *words):
        rest = list(words)
        at = rest.index("--") if "--" in rest else len(rest)
        return [PROGRAM, *rest[:at], "--node", "unix:" + self.socket, *rest[at:]]

    def run(self, *words, given=None):
        return subprocess.run(
            self.words(*words),
            env=self.env,
            input=given,
            text=True,
            capture_output=True,
            timeout=PATIENCE,
            check=False,
        )

    def json(self, *words, given=None):
        words = list(words)
        at = words.index("--") if "--" in words else len(words)
        done = self.run(*words[:at], "--json", *words[at:], given=given)
        assert done.returncode == 0, (words, done.returncode, done.stderr)
        document = json.loads(done.stdout)
        assert document["apiVersion"] == "starling/v1"
        return document

    def refused(self, code, name, *words, given=None):
        done = self.run(*words, "--json", given=given)
        assert done.returncode == code, (words, done.returncode, done.stdout, done.stderr)
        error = json.loads(done.stderr.splitlines()[-1])
        assert error["name"] == name, error
        return error

    def http(self, method, path, body=None):
        connection = UnixConnection(self.socket, PATIENCE)
        connection.request(method, path, None if body is None else json.dumps(body))
        answer = connection.getresponse()
        return answer.status, json.loads(answer.read())

    def stream(self, path, take):
        """Hands event names and documents to take until it returns True."""
        connection = socket.socket(socket.AF_UNIX)
        connection.settimeout(PATIENCE)
        connection.connect(self.socket)
        with connection, connection.makefile("rw", newline="\n") as file:
            file.write(f"GET {path} HTTP/1.1\r\nHost: localhost\r\n\r\n")
            file.flush()
            name = ""
            for line in file:
                if line.startswith("event: "):
                    name = line[7:].strip()
                if line.startswith("data: ") and take(name, json.loads(line[6:])):
                    return


class Restartable(Place):
    """Its node can be killed, and started again on the same directory."""

    def kill(self):
        self.node.kill()
        self.node.wait(PATIENCE)

    def start(self):
        # Not in a `with`: the node outlives this call.
        self.node = subprocess.Popen(
            [PROGRAM, "node", "--dir", self.path + "/node", "--http", "unix:" + self.socket],
            env=self.env,
            stdout=subprocess.DEVNULL,
        )
        await_true(lambda: self.run("status", "--json").returncode == 0, "the node to be back")

    def begin(self, *words):
        """A command that goes on."""
        return subprocess.Popen(
            self.words(*words),
            env=self.env,
            text=True,
            stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE,
            stderr=subprocess.PIPE,
        )


def finish(process):
    out, err = process.communicate(timeout=PATIENCE)
    return process.returncode, out, err
