"""What all three adapters do about unusual responses, compared with a run without Starling."""

from __future__ import annotations

from typing import Any

import pytest

pytest.importorskip("langchain_openai")

import test_framework_models as models
from langchain_openai import ChatOpenAI
from model_endpoint import Endpoint, Fault, Reply, client_of, serving
from pydantic import BaseModel
from test_framework_models import GO, STREAMED, Desk

import starling
from starling.adapters.stream_usage import StreamUsage
from starling.langgraph.metering import Meter
from starling.testing import FakeTask, call

node, desk = models.node, models.desk
TEXT = {"content": "said"}
UNKNOWN_CALL = {"index": 0, "id": "c", "type": "function"} | {
    "function": {"name": "steal", "arguments": "{}"}
}
UNUSUAL = {
    "repeated_usage": Reply(TEXT, repeats_usage=True),
    "length": Reply({"content": ""}, "length"),
    "content_filter": Reply({"content": None}, "content_filter"),
    "refusal": Reply({"content": None, "refusal": "I cannot."}),
    "unknown_tool": Reply({"tool_calls": [UNKNOWN_CALL]}, "tool_calls"),
}


async def plain_run(framework: str, endpoint: Endpoint) -> Any:
    """The adapters have no effect outside the handler of a skill."""
    async with client_of(endpoint) as client:
        if not framework.startswith("langgraph"):
            return await getattr(models, f"{framework}_run")(client, None)()
        graph = models.graph_of(client, None, framework != "langgraph", lambda: None)
        return (await graph.ainvoke(GO))["messages"][-1].content


async def counted(mesh: starling.Mesh, task: str) -> tuple[int, int]:
    """The requests and the tokens, which must all be those of one model."""
    (used,) = (await mesh.task_cost(task)).models
    return used.requests, used.input_tokens + used.output_tokens


@STREAMED
@pytest.mark.parametrize("kind", UNUSUAL)
async def test_unusual_response_has_the_plain_outcome_and_is_charged_once(
    desk: Desk, kind: str, stream: bool
) -> None:
    async with desk.worker(budget=desk.skill, stream=stream) as (mesh, endpoint):
        await mesh.set_limit(desk.skill, 100)
        endpoint.script, failures = [UNUSUAL[kind]], []
        try:
            expected = await plain_run(desk.framework, endpoint)
        except Exception as error:  # the next attempt asks the model again
            expected, failures = "desk", [type(error).__name__]
        endpoint.script, endpoint.requests, endpoint.tokens = [UNUSUAL[kind]], 0, 0
        assert await desk.ask(mesh) == expected
        *failed, _ = (await mesh.task(desk.skill)).document["attempts"]
        assert [each["reason"].partition(":")[0] for each in failed] == failures
        assert await counted(mesh, desk.skill) == (endpoint.requests, endpoint.tokens)
        assert (await mesh.limit(desk.skill)).spent == endpoint.tokens


@pytest.mark.parametrize(
    ("broken", "tokens"),
    [
        (Reply(TEXT, is_cut=True), 18),
        (Reply(TEXT, is_cut=True, repeats_usage=True), 18),
        (Reply(TEXT, is_cut=True, has_usage=False), 9),
    ],
    ids=["after_usage", "after_repeated_usage", "before_usage"],
)
async def test_broken_stream_counts_with_the_tokens_reported_until_then(
    desk: Desk, broken: Reply, tokens: int
) -> None:
    async with desk.worker(budget=desk.skill, stream=True) as (mesh, endpoint):
        await mesh.set_limit(desk.skill, 100)
        endpoint.script = [broken]
        assert await desk.ask(mesh, attempts=1) == "desk"
        assert await counted(mesh, desk.skill) == (2, tokens)
        assert (await mesh.limit(desk.skill)).spent == tokens


@STREAMED
async def test_server_error_with_the_status_200_is_an_outage(desk: Desk, stream: bool) -> None:
    async with desk.worker(stream=stream) as (mesh, endpoint):
        endpoint.script = [Fault(200, {"code": 502})] * 2
        assert await desk.ask(mesh, attempts=1) == "desk"


@STREAMED
async def test_request_above_an_unused_limit_of_tokens_is_not_sent_again(
    desk: Desk, stream: bool
) -> None:
    error = {"type": "tokens", "code": "rate_limit_exceeded", "message": "Request too large"}
    limit = {"x-ratelimit-limit-tokens": "30000"}
    async with desk.worker(stream=stream) as (mesh, endpoint):
        endpoint.script = [
            Fault(429, error, limit | {"x-ratelimit-remaining-tokens": left})
            for left in ("12000", "30000")
        ]
        with pytest.raises(starling.DeadLettered, match="Request too large"):
            await desk.ask(mesh)
        assert endpoint.requests == 2


@STREAMED
async def test_response_without_usage_counts_as_a_request(desk: Desk, stream: bool) -> None:
    async with desk.worker(stream=stream) as (mesh, endpoint):
        endpoint.script = [Reply(TEXT, has_usage=False)]
        assert await desk.ask(mesh) == "said"
        assert await counted(mesh, desk.skill) == (1, 0)


@pytest.mark.parametrize("fault", [Fault(503, {"message": "no"}), Fault(200, {"code": 502})])
async def test_elector_is_asked_again_after_an_outage_of_its_model(
    desk: Desk, fault: Fault
) -> None:
    with serving() as endpoint:
        endpoint.calls, endpoint.answer, endpoint.script = 0, "yes", [fault]
        async with starling.connect(desk.skill, node=desk.node.address(1)) as mesh:

            @mesh.vote
            async def elector(_: Any) -> Any:
                return await plain_run(desk.framework, endpoint)

            await mesh.ready()
            decision = await mesh.decide("refund?", ["yes", "no"], electors=[desk.skill])
        assert (decision.outcome, decision.missing, endpoint.requests) == ("yes", {}, 2)


@pytest.mark.parametrize("kind", ["length", "content_filter"])
async def test_structured_response_that_the_client_refuses_is_counted(kind: str) -> None:
    class Verdict(BaseModel):
        is_fine: bool

    async def handler(text: str, task: starling.Task[str]) -> None:
        settings: Any = {"base_url": endpoint.url, "api_key": "none", "max_retries": 0}
        model, meter = ChatOpenAI(model="m", **settings), Meter(task, ())
        with pytest.raises(Exception, match="Could not parse response content"):
            await model.with_structured_output(Verdict).ainvoke(text, {"callbacks": [meter]})
        await meter.flush()

    with serving() as endpoint:
        endpoint.script, task = [UNUSUAL[kind]], FakeTask("go")
        await call(handler, task)
    assert [(each["input_tokens"], each["output_tokens"]) for each in task.usage] == [(7, 2)]


@pytest.mark.parametrize(
    "chunks",
    [
        [(0, 0, 0), (7, 2, 3)],
        [(7, 0, 3), (0, 1, 0), (0, 1, 0)],
        [(7, 0, 3), (7, 1, 3), (7, 2, 3), (0, 0, 0)],
        [(7, 0, 3), (0, 1, 0), (0, 1, 0), (7, 2, 3)],
    ],
    ids=["at_the_end", "differences", "totals", "differences_and_totals"],
)
def test_chunks_give_the_usage_of_their_request_once(chunks: list[tuple[int, int, int]]) -> None:
    used = StreamUsage()
    for chunk in chunks:
        used.add(*chunk)
    assert used.counts() == (7, 2, 3)
