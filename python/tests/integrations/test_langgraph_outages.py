"""Served graphs whose chat model uses the real OpenAI client, against an endpoint that fails."""

from __future__ import annotations

from collections.abc import AsyncIterator, Iterator
from typing import Any

import pytest
from langchain_core.language_models import BaseChatModel
from langchain_core.messages import AIMessageChunk
from langchain_core.outputs import ChatGenerationChunk
from langgraph.graph import START, MessagesState, StateGraph
from model_endpoint import CUT, Endpoint, client_of, serving, text_of

import starling
from starling.langgraph import serve
from starling.testing import PrivateMesh

GO = {"messages": ["go"]}


@pytest.fixture(scope="module")
def node() -> Iterator[PrivateMesh]:
    with PrivateMesh(nodes=1) as node:
        yield node


@pytest.fixture
def endpoint() -> Iterator[Endpoint]:
    with serving() as server:
        server.calls = 0
        yield server


class Chat(BaseChatModel):
    client: Any
    _llm_type = "chat"

    def _generate(self, *_: Any, **__: Any) -> Any:
        raise NotImplementedError

    async def _astream(self, *_: Any, **__: Any) -> AsyncIterator[ChatGenerationChunk]:
        create = self.client.chat.completions.create
        async with await create(model="m", messages=[], stream=True) as parts:
            async for part in parts:
                yield ChatGenerationChunk(message=AIMessageChunk(part.choices[0].delta.content))


def graph_of(client: Any, paid: list[int], is_nested: bool = False) -> Any:
    async def chat(state: MessagesState) -> Any:
        return {"messages": [await Chat(client=client).ainvoke(state["messages"], stream=True)]}

    inner = StateGraph(MessagesState).add_node(chat).add_edge(START, "chat").compile()
    graph = StateGraph(MessagesState).add_node("pay", lambda _: paid.append(1))
    graph.add_node("reply", inner if is_nested else chat)
    return graph.add_edge(START, "pay").add_edge("pay", "reply").compile()


@pytest.mark.parametrize("is_nested", [False, True])
@pytest.mark.parametrize("stream", [False, True])
async def test_outage_uses_no_attempt_and_repeats_no_finished_node(
    node: PrivateMesh, endpoint: Endpoint, stream: bool, is_nested: bool
) -> None:
    endpoint.failures, paid, id = [429, 503, CUT], [], f"outage-{stream}-{is_nested}"
    async with client_of(endpoint) as client, node.connect() as mesh:
        serve(mesh, "reply", graph_of(client, paid, is_nested), stream=stream, backoff_max=0.1)
        state = await mesh.offer("reply", GO, id=id, attempts=1)
        assert [each["content"] for each in state["messages"]] == ["go", "done"]
        assert (paid, endpoint.requests) == ([1], 4)
        assert await text_of(mesh, id) == ("done" if stream else "")


async def test_refused_key_uses_an_attempt(node: PrivateMesh, endpoint: Endpoint) -> None:
    endpoint.failures = [401]
    async with client_of(endpoint) as client, node.connect() as mesh:
        serve(mesh, "invalid", graph_of(client, []))
        with pytest.raises(starling.DeadLettered, match="AuthenticationError"):
            await mesh.offer("invalid", GO, attempts=1)


async def test_connection_error_of_other_code_uses_an_attempt(node: PrivateMesh) -> None:
    def look_up(state: MessagesState) -> None:
        raise ConnectionError("the database is down")

    graph = StateGraph(MessagesState).add_node(look_up).add_edge(START, "look_up")
    async with node.connect() as mesh:
        serve(mesh, "other", graph.compile())
        with pytest.raises(starling.DeadLettered, match="the database is down"):
            await mesh.offer("other", GO, attempts=1)


async def test_outage_is_dead_lettered_after_retry_for(
    node: PrivateMesh, endpoint: Endpoint
) -> None:
    endpoint.failures = [429] * 10_000
    async with client_of(endpoint) as client, node.connect() as mesh:
        serve(mesh, "brief", graph_of(client, []), retry_for=0.2)
        with pytest.raises(starling.DeadLettered, match="RateLimitError"):
            await mesh.offer("brief", GO)
