"""What all three adapters do about a model's requests: budgets, refusals and competing agents."""

from __future__ import annotations

import asyncio
import itertools
from collections.abc import AsyncIterator, Iterator
from contextlib import asynccontextmanager
from dataclasses import dataclass
from typing import Any

import pytest

pytest.importorskip("langchain_openai")

import agents
import pydantic_ai
from agents.testing import ScriptedModel, assistant_message
from langchain_openai import ChatOpenAI
from langgraph.graph import START, MessagesState, StateGraph
from langgraph.prebuilt import ToolNode, tools_condition
from model_endpoint import ERROR_EVENT, HANG, Endpoint, client_of, serving, text_of
from pydantic_ai.capabilities import NativeTool
from pydantic_ai.models.function import FunctionModel
from pydantic_ai.models.openai import OpenAIChatModel
from pydantic_ai.providers.openai import OpenAIProvider

import starling
from starling.langgraph import Saver, serve
from starling.openai_agents import durable
from starling.pydantic_ai import Durability
from starling.testing import PrivateMesh

STREAMED = pytest.mark.parametrize("stream", [False, True])
GO = {"messages": ["go"]}
_numbers = itertools.count()


@pytest.fixture(scope="module")
def node() -> Iterator[PrivateMesh]:
    with PrivateMesh(nodes=1) as node:
        yield node


def pay(number: int) -> str:
    """Pays."""
    return "paid"


def openai_agents_run(client: Any, timeout: float | None, **options: Any) -> Any:
    model = agents.OpenAIChatCompletionsModel("m", client)
    agent = agents.Agent("a", model=model, tools=[agents.function_tool(pay)])
    durable(agent, **options).model_settings = agents.ModelSettings(timeout=timeout)

    async def run() -> Any:
        return (await agents.Runner.run(agent, "go")).final_output

    return run


def pydantic_ai_run(client: Any, timeout: float | None, **options: Any) -> Any:
    model = OpenAIChatModel("m", provider=OpenAIProvider(openai_client=client))
    agent = pydantic_ai.Agent(model, name="a", tools=[pay], capabilities=[Durability(**options)])
    settings: Any = {"request_timeout": timeout} if timeout else {}

    async def run() -> Any:
        return (await agent.run("go", model_settings=settings)).output

    return run


def graph_of(client: Any, timeout: float | None, is_blocking: bool, check: Any) -> Any:
    settings: Any = {"base_url": str(client.base_url), "api_key": "none", "max_retries": 0}
    model = ChatOpenAI(model="m", timeout=timeout, stream_usage=True, **settings)

    async def chat(state: MessagesState) -> Any:
        return {"messages": [await model.ainvoke(state["messages"])]}

    def blocking(state: MessagesState) -> Any:
        return {"messages": [model.invoke(state["messages"])]}

    graph = StateGraph(MessagesState).add_node("chat", blocking if is_blocking else chat)
    graph.add_node("tools", ToolNode([pay])).add_node("check", lambda _: check())
    graph.add_conditional_edges("chat", tools_condition, {"tools": "tools", "__end__": "check"})
    return graph.add_edge(START, "chat").add_edge("tools", "chat").compile()


@dataclass
class Desk:
    """The workers of one skill, whose name is also that of its limit."""

    node: PrivateMesh
    framework: str
    skill: str

    @asynccontextmanager
    async def worker(
        self, name: str = "desk", cost: int = 1, declines: bool = False, **options: Any
    ) -> AsyncIterator[tuple[starling.Mesh, Endpoint]]:
        def check() -> None:
            if declines:
                raise starling.Decline("not sure")

        timeout = options.pop("timeout", None)
        skill: Any = {"bid": starling.Bid(cost=cost), "backoff_min": 0.01, "backoff_max": 0.05}
        with serving() as endpoint:
            endpoint.calls, endpoint.answer = 0, name
            address = self.node.address(1)
            async with client_of(endpoint) as client, starling.connect(name, node=address) as mesh:
                if self.framework.startswith("langgraph"):
                    graph = graph_of(client, timeout, self.framework != "langgraph", check)
                    serve(mesh, self.skill, graph, repeatable=declines, **skill, **options)
                else:
                    run = globals()[f"{self.framework}_run"](client, timeout, **options)

                    @mesh.skill(self.skill, **skill)
                    async def reply(_: Any) -> Any:
                        answer = await run()
                        check()
                        return {"messages": [{"content": answer}]}

                await mesh.ready()
                yield mesh, endpoint

    async def ask(self, mesh: starling.Mesh, id: str = "", **options: Any) -> Any:
        result = await mesh.offer(self.skill, GO, id=self.skill + id, within=60, **options)
        return result["messages"][-1]["content"]


@pytest.fixture(params=["openai_agents", "pydantic_ai", "langgraph", "langgraph_blocking"])
def desk(request: pytest.FixtureRequest, node: PrivateMesh) -> Desk:
    return Desk(node, request.param, f"reply-{next(_numbers)}")


@STREAMED
async def test_budget_gets_the_tokens_of_each_request_and_ends_the_run(
    desk: Desk, stream: bool
) -> None:
    async with desk.worker(budget=desk.skill, stream=stream) as (mesh, endpoint):
        await mesh.set_limit(desk.skill, 25)
        endpoint.calls, endpoint.failures = 1, [429, 401]
        assert await desk.ask(mesh) == "desk"
        assert (await mesh.limit(desk.skill)).spent == endpoint.tokens == 18
        (used,) = (await mesh.task_cost(desk.skill)).models
        assert (used.model, used.requests, used.input_tokens, used.output_tokens) == ("m", 2, 14, 4)
        with pytest.raises(starling.DeadLettered, match="LimitReached"):
            await desk.ask(mesh, "-2")
        assert (await mesh.limit(desk.skill)).spent == endpoint.tokens == 27


@STREAMED
async def test_model_without_usage_is_refused_under_a_budget(desk: Desk, stream: bool) -> None:
    async with desk.worker(budget=desk.skill, stream=stream) as (mesh, endpoint):
        await mesh.set_limit(desk.skill, 100)
        endpoint.has_usage = False
        with pytest.raises(starling.DeadLettered, match="reported no tokens"):
            await desk.ask(mesh)
        assert endpoint.requests == 1


async def test_timeout_and_error_event_use_no_attempt(desk: Desk) -> None:
    async with desk.worker(stream=True, timeout=2) as (mesh, endpoint):
        endpoint.failures = [HANG, ERROR_EVENT]
        assert await desk.ask(mesh, attempts=1) == "desk"
        assert await text_of(mesh, desk.skill) == "desk"


@pytest.mark.parametrize("calls", [0, 1])
async def test_hopeless_request_is_sent_once_by_each_agent_until_a_requeue(
    desk: Desk, calls: int
) -> None:
    async with desk.worker("cheap") as (mesh, cheap), desk.worker("dear", 9) as (_, dear):
        cheap.failures, dear.failures, cheap.calls, dear.calls = [400], [422], calls, calls
        # After a tool call, the task stays with the agent whose model has answered.
        with pytest.raises(starling.DeadLettered, match=": 400" if calls else ": 422"):
            await desk.ask(mesh)
        assert (cheap.requests, dear.requests) == ((2, 0) if calls else (1, 1))
        await mesh.requeue_dead_letter(desk.skill)
        await mesh.result(desk.skill)


@pytest.mark.parametrize("status", [400, 503])
async def test_next_bidder_answers_if_the_cheapest_model_does_not(desk: Desk, status: int) -> None:
    async with desk.worker("cheap") as (mesh, cheap), desk.worker("dear", 9):
        cheap.failures = [status] * 100
        assert await desk.ask(mesh, attempts=1) == "dear"


@STREAMED
async def test_next_bidder_asks_its_own_model_after_a_decline(desk: Desk, stream: bool) -> None:
    async with (
        desk.worker("cheap", declines=True, stream=stream) as (mesh, cheap),
        desk.worker("dear", 9, stream=stream),
    ):
        assert (await desk.ask(mesh), cheap.requests) == ("dear", 1)
        assert await text_of(mesh, desk.skill) == "dear" * stream


async def test_task_is_not_repeatable_after_a_tool_call(desk: Desk) -> None:
    async with desk.worker() as (mesh, endpoint):
        endpoint.calls, endpoint.failures = 1, [503] * 10_000
        await mesh.offer(desk.skill, GO, id=desk.skill, wait=False)
        while endpoint.requests < 2:
            await asyncio.sleep(0.01)
        assert not (await mesh.task(desk.skill)).repeatable
        endpoint.failures = []
        await mesh.result(desk.skill)


async def test_task_is_not_repeatable_while_its_first_tool_runs(
    desk: Desk, monkeypatch: pytest.MonkeyPatch
) -> None:
    """After a crash, a fresh start would get other tool calls, with other idempotency keys."""
    seen: list[bool] = []

    def pay(number: int) -> str:
        """Pays."""
        with starling.connect_sync("bank", node=desk.node.address(1)) as bank:
            seen.append(bank.task(desk.skill).repeatable)
        return "paid"

    monkeypatch.setitem(globals(), "pay", pay)
    async with desk.worker() as (mesh, endpoint):
        endpoint.calls = 1
        await desk.ask(mesh)
    assert seen == [False]


@pytest.mark.parametrize("is_hosted", [False, True])
@pytest.mark.parametrize("framework", ["openai_agents", "pydantic_ai"])
async def test_request_is_repeatable_unless_it_has_hosted_tools(
    node: PrivateMesh, framework: str, is_hosted: bool
) -> None:
    model = ScriptedModel([[assistant_message("ok")]])
    first = durable(agents.Agent("a", model=model, tools=[agents.WebSearchTool()] * is_hosted))
    second = pydantic_ai.Agent(
        FunctionModel(lambda *_: pydantic_ai.ModelResponse([pydantic_ai.TextPart("ok")])),
        name="a",
        capabilities=[Durability(), *[NativeTool(pydantic_ai.WebSearchTool())] * is_hosted],
    )
    async with node.connect() as mesh:

        @mesh.skill("search")
        async def search(text: str, task: starling.Task[str]) -> bool:
            is_first = framework == "openai_agents"
            await (agents.Runner.run(first, text) if is_first else second.run(text))
            return (await mesh.task(task.id)).repeatable

        assert await mesh.offer("search", "go", attempts=1) is not is_hosted


async def test_langgraph_thread_of_release_0_3_is_continued(node: PrivateMesh) -> None:
    paid: list[int] = []
    graph = StateGraph(MessagesState).add_node("pay", lambda _: paid.append(1))
    graph.add_node("reply", lambda _: {"messages": ["done"]})
    graph.add_edge(START, "pay").add_edge("pay", "reply")
    async with node.connect() as mesh:
        task = await mesh.offer("earlier", GO, wait=False)
        earlier = graph.compile(checkpointer=Saver(mesh), interrupt_after=["pay"])
        await earlier.ainvoke(GO, {"configurable": {"thread_id": task.id}})
        serve(mesh, "earlier", graph.compile())
        assert ((await mesh.result(task.id))["messages"][-1]["content"], paid) == ("done", [1])


def test_budget_must_be_a_name() -> None:
    wrong: Any = 1000
    with pytest.raises(starling.Invalid, match="budget=1000"):
        durable(agents.Agent("a"), budget=wrong)
    with pytest.raises(starling.Invalid, match="budget=1000"):
        Durability(budget=wrong)
