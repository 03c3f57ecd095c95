"""A local endpoint with OpenAI's API, which fails on demand."""

from __future__ import annotations

import json
import threading
from collections.abc import Iterator
from contextlib import contextmanager
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from typing import Any

import openai

import starling

CUT = 0  # in place of a status: the connection ends in the middle of the response
ERROR_EVENT = 1  # a stream ends with an error
HANG = 2  # there is no response until the client leaves
FIELDS = {"id": "r", "object": "chat.completion", "created": 1, "model": "m"}


class Endpoint(ThreadingHTTPServer):
    """Its model calls `pay` so often, and then says "done"."""

    def __init__(self) -> None:
        super().__init__(("127.0.0.1", 0), Completions)
        self.url = f"http://127.0.0.1:{self.server_port}"
        self.calls, self.requests = 1, 0
        self.failures: list[int] = []  # the statuses of the requests after the last call
        self.answer, self.has_usage, self.tokens = "done", True, 0


class Completions(BaseHTTPRequestHandler):
    server: Endpoint

    def do_POST(self) -> None:
        request = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        self.server.requests += 1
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
        usage = {"prompt_tokens": 7, "completion_tokens": 2, "total_tokens": 9}
        is_asked = not request.get("stream") or "stream_options" in request
        self.server.tokens += 9
        reported = {"usage": usage} if self.server.has_usage and is_asked else {}
        body = json.dumps(FIELDS | {"choices": [choice]} | reported)
        self.respond(200, f"data: {body}\n\ndata: [DONE]\n\n" if request.get("stream") else body)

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

    def respond(self, status: int, body: str, missing: int = 0) -> None:
        self.send_response(status)
        self.send_header("Content-Length", str(len(body) + missing))
        self.send_header("Content-Type", "application/json")
        self.send_header("Retry-After", "0.02")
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
