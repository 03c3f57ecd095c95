"""A node that answers what a test says, for what real ones seldom do."""

from __future__ import annotations

import asyncio
import json
import tempfile
from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager
from typing import Any

Asked = tuple[str, str, Any]  # method, path, fields
DROP = "drop"  # ends the connection instead of answering
HANG = "hang"  # never answers
# The responses to the requests of connect() and close().
CONNECTING: dict[str, Any] = {
    "/v1/status": {},
    "/v1/session": [],
    "/v1/session/drain": {},
    "/v1/stranded": {"items": []},  # a starting worker asks for it
}


class FakeNode:
    """`answer` gives a document, (HTTP status, document), a list of events, DROP or HANG.

    A stream of events stays open, unless the last item of its list is DROP.
    """

    def __init__(self, answer: Callable[[str, str, Any], Any]) -> None:
        self.asked: list[Asked] = []
        self._answer = answer

    async def serve(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        try:
            while head := await reader.readuntil(b"\r\n\r\n"):
                first, *headers = head.decode().split("\r\n")
                length = next((h[16:] for h in headers if h.startswith("Content-Length: ")), "0")
                body = await reader.readexactly(int(length))
                method, path, _ = first.split(" ")
                asked = (method, path, json.loads(body) if body else None)
                place = path.split("?")[0]
                if place not in CONNECTING:
                    self.asked.append(asked)
                answer = CONNECTING[place] if place in CONNECTING else self._answer(*asked)
                if answer == DROP:
                    break
                if answer == HANG:
                    await reader.read()
                    break
                is_over = isinstance(answer, list) and answer[-1:] == [DROP]
                writer.write(_bytes(answer[:-1] if is_over else answer))
                if is_over:
                    break
        except (asyncio.IncompleteReadError, ConnectionError):
            pass
        finally:
            writer.close()


def _bytes(answer: Any) -> bytes:
    if isinstance(answer, list):
        events = [f"event: {name}\ndata: {json.dumps(data)}\n\n" for name, data in answer]
        return b"HTTP/1.1 200 OK\r\nConnection: close\r\n\r\n" + "".join(events).encode()
    status, document = answer if isinstance(answer, tuple) else (200, answer)
    body = json.dumps(document).encode()
    return f"HTTP/1.1 {status} X\r\nContent-Length: {len(body)}\r\n\r\n".encode() + body


@asynccontextmanager
async def fake_node(answer: Callable[[str, str, Any], Any]) -> AsyncIterator[tuple[FakeNode, str]]:
    """The node and what to give to connect(node=)."""
    node = FakeNode(answer)
    with tempfile.TemporaryDirectory(prefix="sl") as folder:
        path = f"{folder}/node.sock"
        server = await asyncio.start_unix_server(node.serve, path)
        try:
            yield node, f"unix:{path}"
        finally:
            server.close()
            await server.wait_closed()
