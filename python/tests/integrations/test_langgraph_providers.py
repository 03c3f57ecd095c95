"""Served graphs with the real clients of Anthropic and Bedrock, whose local endpoint fails once."""

from __future__ import annotations

import json
import struct
import zlib
from collections.abc import Iterator
from typing import Any

import boto3
import pytest
from botocore.config import Config
from langchain_anthropic import ChatAnthropic
from langchain_aws import ChatBedrockConverse
from langgraph.graph import START, MessagesState, StateGraph
from model_endpoint import Completions, Endpoint, serving

import starling
from starling.langgraph import serve
from starling.testing import PrivateMesh


@pytest.fixture(scope="module")
def node() -> Iterator[PrivateMesh]:
    with PrivateMesh(nodes=1) as node:
        yield node


def anthropic_model(url: str) -> Any:
    settings: Any = {"model": "m", "base_url": url, "api_key": "none", "max_retries": 0}
    return ChatAnthropic(**settings)


def bedrock_model(url: str) -> Any:
    keys = {"aws_access_key_id": "x", "aws_secret_access_key": "x", "region_name": "us-east-1"}
    config = Config(retries={"total_max_attempts": 1}, defaults_mode="legacy")
    runtime, control = (
        boto3.client(name, endpoint_url=url, config=config, **keys)
        for name in ("bedrock-runtime", "bedrock")
    )
    settings: Any = {"model": "anthropic.m", "client": runtime, "bedrock_client": control}
    return ChatBedrockConverse(region_name="us-east-1", disable_streaming=False, **settings)


def anthropic_event(kind: str) -> bytes:
    data = json.dumps({"type": "error", "error": {"type": kind, "message": "no"}})
    return f"event: error\ndata: {data}\n\n".encode()


def bedrock_event(kind: str) -> bytes:
    headers, body = b"", b'{"message": "no"}'
    for name, value in (b":message-type", b"exception"), (b":exception-type", kind.encode()):
        headers += bytes([len(name)]) + name + struct.pack(">BH", 7, len(value)) + value
    prelude = struct.pack(">II", 16 + len(headers) + len(body), len(headers))
    message = prelude + struct.pack(">I", zlib.crc32(prelude)) + headers + body
    return message + struct.pack(">I", zlib.crc32(message))


@pytest.mark.parametrize(
    ("make", "status", "body", "is_outage"),
    [
        (anthropic_model, 529, b"{}", True),
        (anthropic_model, 200, anthropic_event("overloaded_error"), True),
        (anthropic_model, 200, anthropic_event("api_error"), True),
        (anthropic_model, 200, anthropic_event("invalid_request_error"), False),
        (bedrock_model, 429, b"{}", True),
        (bedrock_model, 0, b"", True),
        (bedrock_model, 200, bedrock_event("throttlingException"), True),
        (bedrock_model, 200, bedrock_event("modelStreamErrorException"), True),
        (bedrock_model, 200, bedrock_event("validationException"), False),
        (bedrock_model, 400, b"{}", False),
    ],
    ids=lambda each: "body" if isinstance(each, bytes) else None,
)
async def test_only_an_outage_is_sent_again(
    node: PrivateMesh, make: Any, status: int, body: bytes, is_outage: bool
) -> None:
    class FailsOnce(Completions):
        server: Endpoint

        def do_POST(self) -> None:
            self.rfile.read(int(self.headers["Content-Length"]))
            self.server.requests += 1
            if first := status if self.server.requests == 1 else 413:
                self.send_response(first)
                self.send_header("Content-Length", str(len(body)))
                self.end_headers()
                self.wfile.write(body)

    async def chat(state: MessagesState) -> Any:
        return {"messages": [await model.ainvoke(state["messages"])]}

    with serving() as endpoint:
        endpoint.RequestHandlerClass, model = FailsOnce, make(endpoint.url)
        graph = StateGraph(MessagesState).add_node(chat).add_edge(START, "chat").compile()
        async with node.connect() as mesh:
            serve(mesh, "chat", graph, stream=True, backoff_max=0.1)
            with pytest.raises(starling.DeadLettered):
                await mesh.offer("chat", {"messages": ["go"]}, attempts=1 if is_outage else 5)
        assert endpoint.requests == 1 + is_outage
