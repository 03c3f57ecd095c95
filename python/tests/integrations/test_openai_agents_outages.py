"""Durable agents with the real OpenAI client, against a local endpoint that fails on demand."""

from __future__ import annotations

import asyncio
import subprocess
import sys
from collections.abc import Iterator
from typing import Any

import openai
import pytest
from agents import Agent, ModelSettings, OpenAIChatCompletionsModel, Runner, function_tool
from model_endpoint import CUT, Endpoint, client_of, serving, text_of

import starling
from starling.adapters.outages import outage_delay
from starling.openai_agents import durable
from starling.testing import FakeTask, PrivateMesh, call

WORKER = """
import os, signal, sys, agents, openai, starling
from starling.openai_agents import durable

@agents.function_tool
async def pay(number: int) -> None:
    if number == int(sys.argv[3]):
        os.kill(os.getpid(), signal.SIGKILL)
    print(number, flush=True)

client = openai.AsyncOpenAI(base_url=sys.argv[2], api_key="none")
model = agents.OpenAIChatCompletionsModel("m", client)
support = durable(agents.Agent("support", model=model, tools=[pay]))
agent = starling.Agent("worker")

@agent.skill
async def many(text):
    return (await agents.Runner.run(support, text, max_turns=None)).final_output

agent.run(node=sys.argv[1])
"""


@pytest.fixture(scope="module")
def node() -> Iterator[PrivateMesh]:
    with PrivateMesh(nodes=1) as node:
        yield node


@pytest.fixture
def endpoint() -> Iterator[Endpoint]:
    with serving() as server:
        yield server


def replier(client: openai.AsyncOpenAI, paid: list[int], stream: bool = False) -> Any:
    def pay(number: int) -> None:
        paid.append(number)

    model = OpenAIChatCompletionsModel("m", client)
    agent = Agent("support", model=model, tools=[function_tool(pay)])
    support = durable(agent.clone(model_settings=ModelSettings(include_usage=True)), stream=stream)

    async def reply(text: str) -> Any:
        result = await Runner.run(support, text)
        return [result.final_output, result.context_wrapper.usage.total_tokens]

    return reply


@pytest.mark.parametrize(("status", "delay"), [(429, 0.02), (503, 0.02), (400, None)])
@pytest.mark.parametrize("stream", [False, True])
async def test_handler_gets_the_error_of_the_client_with_its_delay(
    endpoint: Endpoint, status: int, delay: float | None, stream: bool
) -> None:
    endpoint.failures, paid, task = [status], [], FakeTask("go")
    async with client_of(endpoint) as client:
        reply = replier(client, paid, stream)
        with pytest.raises(openai.APIStatusError) as raised:
            await call(reply, task)
        assert outage_delay(raised.value) == delay
        assert (await call(reply, task), paid) == (["done", 18], [1])


async def test_outage_uses_no_attempt_until_retry_for_has_passed(
    node: PrivateMesh, endpoint: Endpoint
) -> None:
    endpoint.failures, paid = [429, 500, 503], []
    async with client_of(endpoint) as client, node.connect() as mesh:
        mesh.skill("reply")(replier(client, paid))
        assert (await mesh.offer("reply", "go", attempts=1), paid) == (["done", 18], [1])
        endpoint.failures = [429] * 10_000
        mesh.skill("brief", retry_for=0.2)(replier(client, paid))
        with pytest.raises(starling.DeadLettered, match="RateLimitError"):
            await mesh.offer("brief", "go")


async def test_stream_that_is_cut_uses_no_attempt_and_its_text_is_taken_back(
    node: PrivateMesh, endpoint: Endpoint
) -> None:
    endpoint.failures, paid = [CUT], []
    async with client_of(endpoint) as client, node.connect() as mesh:
        mesh.skill("stream")(replier(client, paid, stream=True))
        assert await mesh.offer("stream", "go", id="cut", attempts=1) == ["done", 18]
        assert (await text_of(mesh, "cut"), paid, endpoint.requests) == ("done", [1], 3)


@pytest.mark.nightly
async def test_agent_that_is_killed_at_its_90th_tool_call_repeats_no_request(
    node: PrivateMesh, endpoint: Endpoint
) -> None:
    def start(killed_at: int) -> subprocess.Popen[str]:
        words = [sys.executable, "-c", WORKER, node.address(1), endpoint.url, str(killed_at)]
        return subprocess.Popen(words, stdout=subprocess.PIPE, text=True)

    endpoint.calls = 100
    async with node.connect() as mesh:
        task = await mesh.offer("many", "go", wait=False)
        before, _ = await asyncio.to_thread(start(90).communicate)
        with start(0) as second:
            try:
                assert await mesh.result(task.id) == "done"
            finally:
                second.kill()
            after, _ = second.communicate()
    assert (endpoint.requests, (before + after).split()) == (101, [*map(str, range(1, 101))])
