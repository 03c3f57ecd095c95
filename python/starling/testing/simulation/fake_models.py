"""Replaces the model of a framework's agent with a fake, which takes and returns plain data.

The fake gets the messages so far, each with `role` and `content`. It returns a text, a tool call
`{"tool": NAME, "arguments": {...}}`, or a list of tool calls. Only loaded frameworks are imported.
"""

from __future__ import annotations

import json
import sys
from collections.abc import AsyncIterator, Awaitable, Callable
from typing import Any, NamedTuple

from .stubs import Stub

Messages = list[dict[str, Any]]


class _ToolCall(NamedTuple):
    name: str
    arguments: dict[str, Any]
    id: str


class _Fake:
    def __init__(self, stub: Stub) -> None:
        async def awaited(messages: Messages) -> None: ...

        self.ask: Callable[[Messages], Awaitable[Any]] = stub.replacing(awaited)
        self.ask_blocking = stub.replacing(lambda messages: None)


def replace_model(target: Any, stub: Stub) -> bool:
    """Returns False if the target is neither an agent nor a LangChain chat model."""
    for module, name, replace in (
        ("agents", "Agent", _in_openai_agent),
        ("pydantic_ai.agent", "Agent", _in_pydantic_agent),
        ("langchain_core.language_models.chat_models", "BaseChatModel", _in_chat_model),
    ):
        for each in target, getattr(target, "bound", None):  # as after bind_tools()
            if isinstance(each, getattr(sys.modules.get(module), name, ())):
                replace(each, _Fake(stub))
                return True
    return False


def _parts_of(reply: Any, messages: Messages) -> tuple[str, list[_ToolCall]]:
    if isinstance(reply, str):
        return reply, []
    calls = reply if isinstance(reply, list) else [reply]
    assert all(isinstance(each, dict) and "tool" in each for each in calls), (
        f'the fake of a model returned {reply!r:.80}; return a text, or {{"tool": NAME}}'
    )
    return "", [
        _ToolCall(each["tool"], each.get("arguments", {}), f"call-{len(messages)}-{number}")
        for number, each in enumerate(calls)
    ]


def _usage_of(messages: Messages, reply: Any) -> Any:
    """A word counts as a token, because a budget refuses a response without usage."""
    taken = sum(len(str(each["content"]).split()) for each in messages)
    made = max(1, len(str(reply).split()))
    return {"input_tokens": taken, "output_tokens": made, "total_tokens": taken + made}


def _in_openai_agent(first: Any, fake: _Fake) -> None:
    """It also reaches the agents behind handoffs and tools."""
    import agents
    from agents.testing import ModelStep, ScriptedModel, assistant_message, function_call

    def message_of(item: Any) -> dict[str, Any]:
        if "output" in item:
            return {"role": "tool", "content": item["output"]}
        content = item.get("content", "")
        if isinstance(content, list):
            content = "".join(part.get("text", "") for part in content)
        return {"role": item.get("role", "assistant"), "content": content}

    async def respond(call: Any) -> Any:
        model.enqueue(ModelStep.respond(respond))
        messages = [
            message_of(each) for each in agents.ItemHelpers.input_to_new_input_list(call.input)
        ]
        text, calls = _parts_of(await fake.ask(messages), messages)
        items = [function_call(x.name, x.arguments, call_id=x.id) for x in calls]
        usage = agents.Usage(requests=1, **_usage_of(messages, text or calls))
        return ModelStep(items or [assistant_message(text)], usage=usage)

    agents.set_tracing_disabled(True)
    model, pending = ScriptedModel([ModelStep.respond(respond)]), [first]
    while pending:
        agent = pending.pop()
        if isinstance(agent, agents.Agent) and agent.model is not model:
            agent.model = model
            for each in agent.handoffs:
                reference = getattr(each, "_agent_ref", None)
                pending.append(reference() if reference else each)
            pending += [getattr(each, "_agent_instance", None) for each in agent.tools]


def _in_pydantic_agent(agent: Any, fake: _Fake) -> None:
    from pydantic_ai import ModelResponse, TextPart, ToolCallPart
    from pydantic_ai.models.function import DeltaToolCall, FunctionModel

    from ...pydantic_ai import Durability

    roles = {"user-prompt": "user", "tool-return": "tool", "retry-prompt": "tool"}

    async def ask(history: Any) -> tuple[str, list[_ToolCall]]:
        messages = [
            {"role": roles.get(x.part_kind, "assistant"), "content": getattr(x, "content", "")}
            for message in history
            for x in message.parts
            if x.part_kind != "system-prompt"
        ]
        return _parts_of(await fake.ask(messages), messages)

    async def respond(history: Any, _info: Any) -> Any:
        text, calls = await ask(history)
        return ModelResponse([ToolCallPart(*each) for each in calls] or [TextPart(text)])

    async def stream(history: Any, _info: Any) -> AsyncIterator[Any]:
        text, calls = await ask(history)
        deltas = (DeltaToolCall(x.name, json.dumps(x.arguments), tool_call_id=x.id) for x in calls)
        yield dict(enumerate(deltas)) or text

    model = FunctionModel(respond, stream_function=stream)
    if durability := Durability.from_agent(agent):  # it refuses a model that it does not know
        durability._models_by_id["default"] = model
    # The block lasts as long as the process, so the agent keeps it from being collected.
    agent._starling_override = agent.override(model=model)
    agent._starling_override.__enter__()


def _in_chat_model(model: Any, fake: _Fake) -> None:
    """It changes the model in place, because chains may already refer to it."""
    from langchain_core.messages import AIMessage
    from langchain_core.outputs import ChatGeneration, ChatResult

    roles = {"human": "user", "ai": "assistant"}

    def plain(history: Any) -> Messages:
        said = (each for each in history if each.type != "system")
        return [{"role": roles.get(x.type, x.type), "content": x.content} for x in said]

    def result_of(reply: Any, history: Any) -> Any:
        text, calls = _parts_of(reply, history)
        tool_calls = [{"name": x.name, "args": x.arguments, "id": x.id} for x in calls]
        usage = _usage_of(plain(history), text or calls)
        message = AIMessage(text, tool_calls=tool_calls, usage_metadata=usage)
        return ChatResult(generations=[ChatGeneration(message=message)])

    def generate(history: Any, *_: Any, **_options: Any) -> Any:
        return result_of(fake.ask_blocking(plain(history)), history)

    async def agenerate(history: Any, *_: Any, **_options: Any) -> Any:
        return result_of(await fake.ask(plain(history)), history)

    vars(model).update(_generate=generate, _agenerate=agenerate, disable_streaming=True)
