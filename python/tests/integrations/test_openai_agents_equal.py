"""A durable OpenAI agent gives the result of a plain one, in its first run and in a replay."""

from __future__ import annotations

import asyncio
import enum
import json
import threading
from collections.abc import Callable
from dataclasses import dataclass, field
from datetime import datetime, timedelta
from decimal import Decimal
from pathlib import Path
from typing import Any, NamedTuple
from uuid import UUID
from zoneinfo import ZoneInfo

import pytest
from agents import (
    Agent,
    ModelSettings,
    RunContextWrapper,
    RunHooks,
    Runner,
    ToolOutputText,
    Usage,
    function_tool,
)
from agents.testing import ModelStep, ScriptedModel, assistant_message, function_call
from openai.types.responses import ResponseErrorEvent, ResponseFailedEvent
from pydantic import BaseModel

import starling
from starling.adapters.openai_agents_responses import (
    restored_response,
    stored_response,
    terminal_event,
)
from starling.adapters.outages import is_hopeless, outage_delay
from starling.adapters.stored_objects import Unstorable, unpacked
from starling.openai_agents import durable
from starling.testing import FakeTask, call

Scenario = Callable[[], tuple[Agent[Any], dict[str, Any]]]  # with the options of its run
USAGE = Usage(requests=1, input_tokens=5, output_tokens=2, total_tokens=7)
WAYS = pytest.mark.parametrize(
    ("is_streamed", "emits"), [(False, False), (False, True), (True, False), (True, True)]
)


class Item(BaseModel):
    count: int
    seen: datetime | None = None


class Size(enum.StrEnum):
    SMALL = "s"


class Pair(NamedTuple):
    size: Size
    price: Decimal


@dataclass(slots=True)
class Cart:
    items: list[Item] = field(default_factory=list)
    seat: str | None = None
    calls: int = 0
    lock: Any = field(default_factory=threading.Lock, compare=False)


def says(text: str, **options: Any) -> ModelStep:
    return ModelStep([assistant_message(text)], usage=USAGE, **options)


def calls(*names: str) -> ModelStep:
    return ModelStep([function_call(x, {}, call_id=f"c-{x}") for x in names], usage=USAGE)


def another_turn() -> Any:
    return Agent("a", model=ScriptedModel([says("Let me see.", end_turn=False), says("42")])), {}


def checkpoint() -> Any:
    steps = [says("So far.", checkpoint_reason="max_output_tokens"), says("42")]
    return Agent("a", model=ScriptedModel(steps)), {}


def raw_usage() -> Any:
    model = ScriptedModel([says("42", raw_usage={"cost": 0.5}, request_id="r-1")])
    return Agent("a", model=model, model_settings=ModelSettings(preserve_raw_usage=True)), {}


def typed_output() -> Any:
    return Agent("a", model=ScriptedModel([says('{"count": 3}')]), output_type=Item), {}


def handoff() -> Any:
    other = Agent("b", model=ScriptedModel([says("42")]))
    return Agent("a", model=ScriptedModel([calls("transfer_to_b")]), handoffs=[other]), {}


def changed_context() -> Any:
    async def slow(context: RunContextWrapper[Cart]) -> None:
        await asyncio.sleep(0.05)
        context.context.items.append(Item(count=1))

    async def fast(context: RunContextWrapper[Cart]) -> None:
        context.context.items.append(Item(count=2))
        context.context.seat = "12A"

    class Counting(RunHooks[Cart]):
        async def on_tool_end(self, context: Any, *_: Any) -> None:
            context.context.calls += 1

    model = ScriptedModel([calls("slow", "fast"), says("ok")])
    agent = Agent("a", model=model, tools=[function_tool(slow), function_tool(fast)])
    return agent, {"context": Cart(), "hooks": Counting()}


def stopping_at(value: Any) -> Scenario:
    def tool_result() -> Any:
        find = function_tool(lambda: value, name_override="find")
        agent = Agent("a", model=ScriptedModel([calls("find")]), tools=[find], output_type=Item)
        return agent.clone(tool_use_behavior="stop_on_first_tool"), {}

    return tool_result


VALUES = [
    Item(count=1),
    [Item(count=1, seen=datetime(2026, 1, 2, tzinfo=ZoneInfo("Europe/Oslo")))],
    {"a": (Item(count=1), {2}), 3: b"\xff"},
    Pair(Size.SMALL, Decimal("1.50")),
    Size.SMALL,
    (Path("a"), timedelta(1), UUID(int=1)),
    [ToolOutputText(text="hi")],
]
SCENARIOS = [another_turn, checkpoint, raw_usage, typed_output, handoff, changed_context]


async def outcome_of(agent: Agent[Any], options: dict[str, Any], is_streamed: bool) -> Any:
    result: Any
    if is_streamed:
        result = Runner.run_streamed(agent, "go", **options)
        async for _ in result.stream_events():
            pass
    else:
        result = await Runner.run(agent, "go", **options)
    responses = [
        (x.end_turn, x.checkpoint_reason, x.raw_usage, x.request_id, x.usage.total_tokens)
        for x in result.raw_responses
    ]
    usage, context = result.context_wrapper.usage, options.get("context")
    return repr(result.final_output), result.to_input_list(), responses, usage, context


@WAYS
@pytest.mark.parametrize("scenario", SCENARIOS + [stopping_at(each) for each in VALUES])
async def test_durable_run_and_its_replay_equal_the_plain_run(
    scenario: Scenario, is_streamed: bool, emits: bool
) -> None:
    outcomes, task = [await outcome_of(*scenario(), is_streamed)], FakeTask("go")

    async def handler(_: str) -> None:
        agent, options = scenario()
        if len(outcomes) > 1:
            agent.model = ScriptedModel([])
        outcomes.append(await outcome_of(durable(agent, stream=emits), options, is_streamed))

    await call(handler, task)
    await call(handler, task)
    assert outcomes[1:] == outcomes[:1] * 2


async def test_final_output_that_is_not_data_is_refused() -> None:
    async def handler(_: str) -> None:
        await Runner.run(durable(stopping_at(threading.Lock())()[0]), "go")

    with pytest.raises(starling.Invalid, match="'find' is the final output"):
        await call(handler, FakeTask("go"))


def test_attribute_that_a_later_sdk_adds_is_stored() -> None:
    response: Any = restored_response({"output": [], "usage": {}})
    response.later = {"hint": Item(count=1)}
    again: Any = restored_response(json.loads(json.dumps(stored_response(response))))
    assert again.later == response.later


def test_record_cannot_name_a_class_that_is_not_data() -> None:
    with pytest.raises(Unstorable):
        unpacked(["value", "threading:Semaphore", 1])


def test_record_of_release_0_3_is_replayed() -> None:
    message = assistant_message("42").to_dict()
    stored = {"model": "m", "output": [message], "usage": {"requests": 1, "total_tokens": 7}}
    response, event = restored_response(stored), terminal_event(stored)
    assert response.output == event.response.output == [assistant_message("42")]
    assert (response.usage.total_tokens, event.response.usage.total_tokens) == (7, 7)


@pytest.mark.parametrize(("is_streamed", "emits"), [(False, True), (True, False)])
@pytest.mark.parametrize("kind", ["error", "response.failed"])
@pytest.mark.parametrize("code", ["server_is_busy", "invalid_prompt"])
async def test_error_event_of_a_stream_gets_its_verdict(
    code: str, kind: str, is_streamed: bool, emits: bool
) -> None:
    said: Any = {"code": code, "message": "no"}
    event = (
        ResponseErrorEvent.construct(type=kind, **said)
        if kind == "error"
        else ResponseFailedEvent.construct(type=kind, response={"status": "failed", "error": said})
    )
    agent = durable(Agent("a", model=ScriptedModel([ModelStep.stream([event])])), stream=emits)

    async def handler(_: str) -> None:
        await outcome_of(agent, {}, is_streamed)

    with pytest.raises(Exception, match=code) as raised:
        await call(handler, FakeTask("go"))
    verdicts = outage_delay(raised.value) is not None, is_hopeless(raised.value)
    assert verdicts == (code == "server_is_busy", code == "invalid_prompt")
