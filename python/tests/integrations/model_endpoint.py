"""A local endpoint with OpenAI's API, which fails on demand."""

from __future__ import annotations

import json
import threading
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass, field
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from typing import Any

import openai

import starling

CUT = 0  # in place of a status: the connection ends in the middle of the response
ERROR_EVENT = 1  # a stream ends with an error
HANG = 2  # there is no response until the client leaves
FIELDS = {"id": "r", "object": "chat.completion", "created": 1, "model": "m"}
USAGE = {"prompt_tokens": 7, "completion_tokens": 2, "total_tokens": 9}


@dataclass
class Reply:
    """A response of the model. In a stream, its usage has a chunk of its own."""

    message: dict[str, Any]
    reason: str = "stop"
    has_usage: bool = True
    repeats_usage: bool = False  # every chunk has the totals so far
    is_cut: bool = False  # the connection ends before [DONE]

    def body(self, is_streamed: bool) -> str:
        message = {"role": "assistant", **self.message}
        usage = {"usage": USAGE} if self.has_usage else {}
        last = {"index": 0, "finish_reason": self.reason}
        if not is_streamed:
            return json.dumps(FIELDS | {"choices": [last | {"message": message}]} | usage)
        early = {"usage": USAGE | {"completion_tokens": 1, "total_tokens": 8}}
        repeated = early if self.repeats_usage else {}
        chunks = [
            {"choices": [{"index": 0, "delta": message}], **repeated},
            {"choices": [last | {"delta": {}}], **repeated},
            {"choices": [], **usage},
        ]
        kind = {"object": "chat.completion.chunk"}
        events = [json.dumps(FIELDS | kind | x) for x in chunks] + ["[DONE]"] * (not self.is_cut)
        return "".join(f"data: {each}\n\n" for each in events)


@dataclass
class Fault:
    """An error document. With the status 200, a stream has it as its only event."""

    status: int
    error: dict[str, Any]
    headers: dict[str, str] = field(default_factory=dict)


class Endpoint(ThreadingHTTPServer):
    """Its model calls `pay` so often, and then says "done"."""

    def __init__(self) -> None:
        super().__init__(("127.0.0.1", 0), Completions)
        self.url = f"http://127.0.0.1:{self.server_port}"
        self.calls, self.requests = 1, 0
        self.failures: list[int] = []  # the statuses of the requests after the last call
        self.script: list[Reply | Fault] = []  # the responses that precede all others
        self.answer, self.has_usage, self.tokens = "done", True, 0


class Completions(BaseHTTPRequestHandler):
    server: Endpoint

    def do_POST(self) -> None:
        request = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        self.server.requests += 1
        if self.server.script:
            self.play(self.server.script.pop(0), bool(request.get("stream")))
            return
        number = 1 + sum(each["role"] == "tool" for each in request["messages"])
        message: dict[str, Any] = {"role": "assistant", "content": self.server.answer}
        if number <= self.server.calls:
            function = {"name": "pay", "arguments": json.dumps({"number": number})}
            made = {"index": 0, "id": f"c{number}", "type": "function", "function": function}
            message = {"role": "assistant", "tool_calls": [made]}
        elif self.server.failures:
            self.fail(self.server.failures.pop(0))
            return
        reason = "tool_calls" if "tool_calls" in message else "stop"
        choice = {"index": 0, "message": message, "delta": message, "finish_reason": reason}
        is_asked = not request.get("stream") or "stream_options" in request
        self.server.tokens += 9
        reported = {"usage": USAGE} if self.server.has_usage and is_asked else {}
        body = json.dumps(FIELDS | {"choices": [choice]} | reported)
        self.respond(200, f"data: {body}\n\ndata: [DONE]\n\n" if request.get("stream") else body)

    def play(self, line: Reply | Fault, is_streamed: bool) -> None:
        if isinstance(line, Reply):
            self.server.tokens += 9
            self.respond(200, line.body(is_streamed), missing=9 * line.is_cut)
            return
        body = json.dumps({"error": line.error})
        is_event = is_streamed and line.status == 200
        self.respond(line.status, f"data: {body}\n\n" if is_event else body, headers=line.headers)

    def fail(self, status: int) -> None:
        choice = {"index": 0, "delta": {"role": "assistant", "content": "half"}}
        half = f"data: {json.dumps(FIELDS | {'choices': [choice]})}\n\n"
        if status == CUT:
            self.respond(200, half, missing=9)
        elif status == ERROR_EVENT:
            self.respond(200, half + 'data: {"error": {"message": "the upstream has left"}}\n\n')
        elif status == HANG:
            self.rfile.read(1)
        else:
            self.respond(status, '{"error": {"message": "no"}}')

    def respond(self, status: int, body: str, missing: int = 0, headers: Any = None) -> None:
        self.send_response(status)
        self.send_header("Content-Length", str(len(body) + missing))
        self.send_header("Content-Type", "application/json")
        for name, value in ({"Retry-After": "0.02"} if headers is None else headers).items():
            self.send_header(name, value)
        self.end_headers()
        self.wfile.write(body.encode())

    def log_message(self, *_: Any) -> None:
        pass


@contextmanager
def serving() -> Iterator[Endpoint]:
    with Endpoint() as server:
        thread = threading.Thread(target=server.serve_forever, args=(0.01,))
        thread.start()
        try:
            yield server
        finally:
            server.shutdown()
            thread.join()


def client_of(endpoint: Endpoint) -> openai.AsyncOpenAI:
    return openai.AsyncOpenAI(base_url=endpoint.url, api_key="none", max_retries=0)


async def text_of(mesh: starling.Mesh, task: str) -> str:
    """The output of a task, as a reader has it that follows the markers."""
    tokens: list[str] = []
    async for chunk in mesh.output(task):
        tokens[chunk.index :] = [] if chunk.void else [chunk.data]
    return "".join(tokens)
