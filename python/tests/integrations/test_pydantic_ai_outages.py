"""Durable Pydantic AI agents with the real OpenAI client, against an endpoint that fails."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any

import openai
import pytest
from model_endpoint import CUT, Endpoint, client_of, serving, text_of
from pydantic_ai import Agent, ModelHTTPError
from pydantic_ai.models.fallback import FallbackModel
from pydantic_ai.models.openai import OpenAIChatModel
from pydantic_ai.providers.openai import OpenAIProvider

import starling
from starling.adapters.outages import outage_delay
from starling.pydantic_ai import Durability
from starling.testing import FakeTask, PrivateMesh, call


@pytest.fixture(scope="module")
def node() -> Iterator[PrivateMesh]:
    with PrivateMesh(nodes=1) as node:
        yield node


@pytest.fixture
def endpoint() -> Iterator[Endpoint]:
    with serving() as server:
        yield server


def model_of(client: openai.AsyncOpenAI) -> OpenAIChatModel:
    return OpenAIChatModel("m", provider=OpenAIProvider(openai_client=client))


def replier(model: Any, paid: list[int], stream: bool = False) -> Any:
    def pay(number: int) -> None:
        paid.append(number)

    support = Agent(model, name="support", tools=[pay], capabilities=[Durability(stream=stream)])

    async def reply(text: str) -> str:
        return (await support.run(text)).output

    return reply


@pytest.mark.parametrize(("status", "delay"), [(429, 0.02), (503, 0.02), (400, None)])
@pytest.mark.parametrize("stream", [False, True])
async def test_handler_gets_the_error_of_the_model_with_its_delay(
    endpoint: Endpoint, status: int, delay: float | None, stream: bool
) -> None:
    endpoint.failures, paid, task = [status], [], FakeTask("go")
    async with client_of(endpoint) as client:
        reply = replier(model_of(client), paid, stream)
        with pytest.raises(ModelHTTPError) as raised:
            await call(reply, task)
        assert outage_delay(raised.value) == delay
        assert (await call(reply, task), paid) == ("done", [1])


@pytest.mark.parametrize("stream", [False, True])
async def test_outage_uses_no_attempt_and_repeats_no_tool(
    node: PrivateMesh, endpoint: Endpoint, stream: bool
) -> None:
    endpoint.failures, paid, id = [429, 503, CUT], [], f"outage-{stream}"
    async with client_of(endpoint) as client, node.connect() as mesh:
        mesh.skill("reply", backoff_max=0.1)(replier(model_of(client), paid, stream))
        assert await mesh.offer("reply", "go", id=id, attempts=1) == "done"
        assert (paid, endpoint.requests) == ([1], 5)
        assert await text_of(mesh, id) == ("done" if stream else "")


async def test_task_waits_if_the_fallback_is_down_too(
    node: PrivateMesh, endpoint: Endpoint
) -> None:
    endpoint.failures, paid = [429, 503], []
    async with client_of(endpoint) as client, node.connect() as mesh:
        mesh.skill("either")(replier(FallbackModel(model_of(client), model_of(client)), paid))
        assert (await mesh.offer("either", "go", attempts=1), paid) == ("done", [1])


async def test_outage_is_dead_lettered_after_retry_for(
    node: PrivateMesh, endpoint: Endpoint
) -> None:
    endpoint.failures = [429] * 10_000
    async with client_of(endpoint) as client, node.connect() as mesh:
        mesh.skill("brief", retry_for=0.2)(replier(model_of(client), []))
        with pytest.raises(starling.DeadLettered, match="429"):
            await mesh.offer("brief", "go")


@pytest.mark.parametrize("status", [400, 429, 503])
async def test_replayed_error_has_all_classes_of_the_original(
    endpoint: Endpoint, status: int
) -> None:
    caught = []

    async def handler(text: str, task: starling.Task) -> None:
        try:
            await reply(text)
        except ModelHTTPError as error:
            caught.append(error)
        await task.step("fallback", lambda: None)

    endpoint.failures = [status]
    async with client_of(endpoint) as client:
        reply, task = replier(model_of(client), []), FakeTask("go")
        for _ in range(2):
            await call(handler, task)
    assert isinstance(caught[1], type(caught[0]))
    assert (caught[1].status_code, str(caught[1])) == (status, str(caught[0]))
