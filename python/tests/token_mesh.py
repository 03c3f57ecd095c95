"""Two real nodes with a TLS and a loopback port each, and clients that present access tokens."""

from __future__ import annotations

import http.client
import json
import os
import ssl
import subprocess
import time
from collections.abc import Iterator
from contextlib import ExitStack, closing
from pathlib import Path
from typing import Any
from urllib.parse import urlencode, urlsplit

PROGRAM = os.environ.get("STARLING_PROGRAM", "starling")
PATIENCE = 60.0

Json = dict[str, Any]

# The tests of remote clients cover certificates.
TLS = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
TLS.check_hostname, TLS.verify_mode = False, ssl.CERT_NONE


class Stream:
    def __init__(self, response: http.client.HTTPResponse) -> None:
        self.lines = iter(response)

    def events(self) -> Iterator[tuple[str, Json]]:
        name, deadline = "", time.monotonic() + PATIENCE
        for line in self.lines:
            assert time.monotonic() < deadline  # heartbeats keep the socket from timing out
            if line.startswith(b"event:"):
                name = line[6:].strip().decode()
            elif line.startswith(b"data:") and name != "cursor":
                yield name, json.loads(line[5:])

    def next(self, event: str) -> Json:
        for name, data in self.events():
            assert name == event or name != "error", data
            if name == event:
                return data
        raise AssertionError(f"the stream ended without {event}")


class Client:
    """Sends requests such as client("PUT /v1/state/a", value=1)."""

    def __init__(self, url: str, token: str, stack: ExitStack) -> None:
        self.url, self.token, self.stack = url, token, stack

    def connect(self) -> http.client.HTTPConnection:
        address = urlsplit(self.url).netloc
        if self.url.startswith("https"):
            return http.client.HTTPSConnection(address, timeout=PATIENCE, context=TLS)
        return http.client.HTTPConnection(address, timeout=PATIENCE)

    def begin(
        self, route: str, fields: Json, kept: http.client.HTTPConnection | None = None
    ) -> http.client.HTTPConnection:
        method, path = route.split()
        in_query = method in ("GET", "DELETE")
        connection = kept or self.connect()
        connection.request(
            method,
            f"{path}?{urlencode(fields)}" if in_query and fields else path,
            None if in_query else json.dumps(fields),
            {"Authorization": f"Bearer {self.token}"} if self.token else {},
        )
        return connection

    def send(self, route: str, /, **fields: Any) -> tuple[int, Json]:
        """A stream is read up to its first event, whose data is returned."""
        with closing(self.begin(route, fields)) as connection, connection.getresponse() as response:
            kind = response.headers["Content-Type"]
            if "event-stream" in kind:
                return response.status, next(Stream(response).events())[1]
            return response.status, json.load(response) if "json" in kind else {}

    def __call__(self, route: str, /, **fields: Any) -> Json:
        status, document = self.send(route, **fields)
        assert status == 200, (route, document)
        return document

    def refusal(self, route: str, /, **fields: Any) -> str:
        """The name of the error; empty if there is none."""
        document = self.send(route, **fields)[1]
        return str(document["name"]) if "hint" in document else ""

    def stream(self, route: str, /, **fields: Any) -> Stream:
        connection = self.stack.enter_context(closing(self.begin(route, fields)))
        response = self.stack.enter_context(connection.getresponse())
        assert response.status == 200, response.read()
        return Stream(response)


class TokenMesh:
    """The nodes 0 and 1, of which only the first votes."""

    def __init__(self, place: Path, stack: ExitStack) -> None:
        self.place, self.stack = place, stack
        self.root_key = str(place / "0" / "root.key")
        self.processes: list[subprocess.Popen[bytes]] = []
        self.started: list[Json] = []
        self.start(0)
        identity = self.run(0, "id", "new", "--dir", str(place / "1"))["token"]
        mesh = str(place / "mesh.json")
        self.run(0, "mesh", "admit", identity, "--root-key", self.root_key, "--out", mesh)
        self.start(1, "--mesh", mesh)
        for node in (0, 1):
            self.run(node, "status", "--wait", "--timeout", "60s")

    def start(self, node: int, *options: str) -> None:
        words = [PROGRAM, "node", "--dir", str(self.place / str(node)), "--bind", "127.0.0.1:0"]
        words += ["--tcp", "127.0.0.1:0", "--api", "127.0.0.1:0"]
        words += ["--log", "off", "-q", "-o", "jsonl", *options]
        environment = {"XDG_RUNTIME_DIR": str(self.place)}
        process = subprocess.Popen(words, stdout=subprocess.PIPE, env=environment)
        self.stack.enter_context(process)
        self.stack.callback(process.kill)
        assert process.stdout
        self.processes[node : node + 1] = [process]
        self.started[node : node + 1] = [json.loads(process.stdout.readline())]

    def command(self, node: int, *words: str) -> subprocess.CompletedProcess[str]:
        return subprocess.run(
            [PROGRAM, *words, "--json"],
            env={"STARLING_NODE": "unix:" + self.started[node]["socket"]},
            capture_output=True,
            text=True,
        )

    def run(self, node: int, *words: str) -> Json:
        done = self.command(node, *words)
        assert done.returncode == 0, done.stdout + done.stderr
        document: Json = json.loads(done.stdout)
        return document

    def client(self, token: str, node: int = 0, stack: ExitStack | None = None) -> Client:
        return Client("https://" + self.started[node]["api"], token, stack or self.stack)

    def local(self, node: int = 0) -> Client:
        """A client with all rights and any name."""
        token = (self.place / str(node) / "http.token").read_text().strip()
        return Client(self.started[node]["url"], token, self.stack)

    def agent(self, name: str, allow: str, stack: ExitStack | None = None) -> Client:
        created = self.local()("POST /v1/tokens", agent=name, allow=allow.split(","))
        return self.client(created["token"], stack=stack)

    def admin(self, name: str, *signer: str) -> Client:
        words = ["token", "create", "--agent", name, "--allow", "admin"]
        return self.client(self.run(0, *words, *signer or ["--root-key", self.root_key])["token"])
