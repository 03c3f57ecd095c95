"""Records the requests of an OpenAI agent to its model as steps."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator, Awaitable, Callable, Iterator
from contextlib import aclosing
from typing import Any, cast

from agents import (
    ApplyPatchTool,
    ComputerTool,
    CustomTool,
    LocalShellTool,
    Model,
    ModelBehaviorError,
    ModelResponse,
    Usage,
)
from agents.models import _response_terminal as terminal
from agents.usage import _response_usage_to_usage, deserialize_usage, serialize_usage
from openai.types import responses

from ..errors import Invalid
from ..records import Document
from . import agent_steps
from .openai_agents_run import DurableRun

_LOCAL_TOOLS = ApplyPatchTool, ComputerTool, CustomTool, LocalShellTool


class DurableModel(Model):
    """The model of one agent in one run."""

    def __init__(self, model: Model, agent: str, run: DurableRun) -> None:
        self._model, self._agent, self._run = model, agent, run

    def __getattr__(self, name: str) -> Any:
        return getattr(self._model, name)

    def get_default_model_settings(self) -> Any:
        return self._model.get_default_model_settings()

    def _get_request_settings(self, *arguments: Any, **options: Any) -> Any:
        return self._model._get_request_settings(*arguments, **options)

    async def _cleanup_on_run_end(self, owner: object) -> None:
        await self._model._cleanup_on_run_end(owner)

    def get_retry_advice(self, request: Any) -> Any:
        return self._model.get_retry_advice(request)

    async def get_response(self, *arguments: Any, **options: Any) -> ModelResponse:
        _check_tools(arguments, options)

        async def request() -> Document:
            if self._run.streams:
                return await self._stream(arguments, options, lambda _: None)
            return self._stored(await self._model.get_response(*arguments, **options))

        stored = await self._step(request)
        usage, ids = deserialize_usage(stored["usage"]), ("response_id", "request_id", "raw_usage")
        return ModelResponse(_response_of(stored).output, usage, *map(stored.get, ids))

    async def stream_response(self, *arguments: Any, **options: Any) -> AsyncIterator[Any]:
        """The last event follows the record of the step, and a replay makes up the others."""
        _check_tools(arguments, options)
        events: asyncio.Queue[Any] = asyncio.Queue()
        step = asyncio.create_task(
            self._step(lambda: self._stream(arguments, options, events.put_nowait))
        )
        step.add_done_callback(lambda _: events.put_nowait(None))
        number = 0
        try:
            while (event := await events.get()) is not None:
                number += 1
                yield event
        finally:
            step.cancel()
            await asyncio.gather(step, return_exceptions=True)
        response = _response_of(step.result())
        for event in () if number else _replayed_events(response):
            event.sequence_number, number = number, number + 1
            yield event
        yield responses.ResponseCompletedEvent.construct(
            type="response.completed", response=response, sequence_number=number
        )

    async def _step(self, request: Callable[[], Awaitable[Document]]) -> Document:
        """The SDK's retries are further tries of one step, so they do not shift later names."""
        run, task = self._run, self._run.task
        if not run.is_requesting:
            agent_steps.name_request(task, run, f"{self._agent}.model", "request")
        run.is_requesting = True
        try:
            stored: Document = await agent_steps.model_step(task, run.request, request)
        except Exception as error:
            run.error = error
            raise
        run.is_requesting = False
        return stored

    async def _stream(
        self, arguments: Any, options: Any, forward: Callable[[Any], None]
    ) -> Document:
        items, final = [], None
        async with aclosing(
            cast(Any, self._model.stream_response(*arguments, **options))
        ) as events:
            async for event in events:
                if event.type == "response.completed":
                    final = event.response
                    continue
                forward(event)
                _raise_failure(event)
                if event.type == "response.output_item.done":
                    items.append(event.item)
                elif event.type == "response.output_text.delta" and self._run.streams:
                    await agent_steps.emit_text(self._run.task, event.delta)
        if final is None:
            raise ModelBehaviorError("the stream of the model ended without a response") from (
                ConnectionError("the stream has no response.completed event")
            )
        usage = _response_usage_to_usage(final.usage) if final.usage else Usage(requests=1)
        request_id = getattr(final, "_request_id", None)
        response_id = None if final.id == "__fake_id__" else final.id
        response = ModelResponse(final.output or items, usage, response_id, request_id)
        return self._stored(response, final.model)

    def _stored(self, response: ModelResponse, model: str = "") -> Document:
        name = model or getattr(self._model, "model", None) or type(self._model).__name__
        usage = serialize_usage(response.usage)
        stored = {
            "object": "response",
            "agent": self._agent,
            "model": str(name),
            "output": [
                {"type": each.type} | each.to_dict(mode="json", warnings=False)
                for each in response.output
            ],
            "usage": {key: value for key, value in usage.items() if value != []},
            "response_id": response.response_id,
            "request_id": response.request_id,
            "raw_usage": response.raw_usage,
        }
        return {key: value for key, value in stored.items() if value is not None}


def _check_tools(arguments: Any, options: Any) -> None:
    for tool in options["tools"] if "tools" in options else arguments[3]:
        if isinstance(tool, _LOCAL_TOOLS) or getattr(tool, "executor", None):
            raise Invalid(
                f"a durable agent cannot have the {type(tool).__name__} {tool.name!r}, because "
                "each replay would repeat its calls",
                "offer the same work as a @function_tool",
            )


def _raise_failure(event: Any) -> None:
    """The step must fail with the error that the SDK would raise for this event."""
    error: Any
    if event.type in ("response.failed", "response.incomplete"):
        error = terminal.response_terminal_failure_error(event.type, event.response)
        error.code = getattr(getattr(event.response, "error", None), "code", None)
        raise error
    if event.type in ("error", "response.error"):
        error = terminal.response_error_event_failure_error(event.type, event)
        error.code = getattr(event, "code", None)
        raise error


def _response_of(stored: Document) -> Any:
    """Nothing is validated, because compatible providers omit fields that OpenAI requires."""
    usage = deserialize_usage(stored["usage"])
    counts = {name: getattr(usage, name) for name in responses.ResponseUsage.model_fields}
    response = responses.Response.construct(
        id=stored.get("response_id"),
        object="response",
        status="completed",
        model=stored["model"],
        output=stored["output"],
        usage=responses.ResponseUsage.construct(**counts),
    )
    response._request_id = stored.get("request_id")
    return response


def _replayed_events(response: Any) -> Iterator[Any]:
    empty = response.model_copy(update={"output": [], "status": "in_progress", "usage": None})
    yield responses.ResponseCreatedEvent.construct(type="response.created", response=empty)
    for index, item in enumerate(response.output):
        yield responses.ResponseOutputItemAddedEvent.construct(
            type="response.output_item.added", item=item, output_index=index
        )
        for place, part in enumerate(item.content if item.type == "message" else ()):
            if part.type == "output_text":
                yield responses.ResponseTextDeltaEvent.construct(
                    type="response.output_text.delta",
                    delta=part.text,
                    item_id=item.id,
                    output_index=index,
                    content_index=place,
                    logprobs=[],
                )
        yield responses.ResponseOutputItemDoneEvent.construct(
            type="response.output_item.done", item=item, output_index=index
        )
