"""Records the requests of an OpenAI agent to its model as steps."""

from __future__ import annotations

import asyncio
import copy
import inspect
from collections.abc import AsyncIterator, Callable, Mapping
from contextlib import aclosing
from typing import Any, cast

from agents import (
    ApplyPatchTool,
    ComputerTool,
    CustomTool,
    FunctionTool,
    LocalShellTool,
    Model,
    ModelBehaviorError,
    ModelResponse,
    Usage,
)
from agents.models import _response_terminal as terminal

from ..errors import Invalid
from ..records import Document
from . import agent_steps, metering
from . import openai_agents_responses as stored_form
from .metering import Tokens
from .openai_agents_run import DurableRun
from .stream_usage import counts_of

_LOCAL_TOOLS = ApplyPatchTool, ComputerTool, CustomTool, LocalShellTool
_POSITIONAL = inspect.getfullargspec(Model.get_response).args[1:]
_FAILURES = "response.failed", "response.incomplete", "response.completed"
_ERRORS = "error", "response.error"

Forward = Callable[[Any], None]


class DurableModel:
    """The model of one agent in one run. The SDK sees the class and the methods of the original."""

    def __init__(self, model: Model, agent: str, run: DurableRun, budget: str | None) -> None:
        self._model, self._agent, self._run, self._budget = model, agent, run, budget

    def __getattr__(self, name: str) -> Any:
        return getattr(self._model, name)

    @property  # type: ignore[misc]
    def __class__(self) -> type:
        return type(self._model)

    def _reports_dispatch(self, *, stream: bool) -> bool:
        """A replay sends nothing, but its turn must count."""
        return False

    async def get_response(self, *arguments: Any, **options: Any) -> ModelResponse:
        forward = (lambda _: None) if self._run.streams else None
        return stored_form.restored_response(await self._step(arguments, options, forward))

    async def stream_response(self, *arguments: Any, **options: Any) -> AsyncIterator[Any]:
        """The last event follows the outcome of the step, and a replay makes up the others."""
        events: asyncio.Queue[Any] = asyncio.Queue()
        step = asyncio.create_task(self._step(arguments, options, events.put_nowait))
        step.add_done_callback(lambda _: events.put_nowait(None))
        number, failure = 0, None
        try:
            while (event := await events.get()) is not None:
                number += 1
                if event.type in (*_FAILURES, *_ERRORS):
                    failure = event
                else:
                    yield event
        finally:
            step.cancel()
            await asyncio.gather(step, return_exceptions=True)
        if failure is not None:
            yield failure
        last = stored_form.terminal_event(step.result())
        for event in () if number else stored_form.replayed_events(last.response):
            event.sequence_number, number = number, number + 1
            yield event
        last.sequence_number = number
        yield last

    async def _step(self, arguments: Any, options: Any, forward: Forward | None) -> Document:
        """The SDK's retries are further tries of one step, so they do not shift later names."""
        run, task = self._run, self._run.task
        given = dict(zip(_POSITIONAL, arguments, strict=False)) | options
        _check_tools(given["tools"])

        async def request(reported: list[Tokens]) -> Document:
            if forward is None:
                return await self._request(arguments, options, reported)
            settings = _asking_for_usage(given["model_settings"])
            # As the SDK does, this passes the first ones by position, since models rename them.
            named = given | {"model_settings": settings}
            first = [named.pop(name) for name in _POSITIONAL]
            stream = self._model.stream_response(*first, **named)
            return await self._stream(stream, settings, forward, reported)

        if not run.is_requesting:
            agent_steps.name_request(task, run, f"{self._agent}.model", "request")
        run.is_requesting = True
        try:
            with metering.charging(self._budget):
                stored: Document = await agent_steps.model_step(
                    task, run.request, request, has_effects=_has_effects(given), model=self._name()
                )
        except Exception as error:
            run.error = error
            raise
        run.is_requesting = False
        return stored

    async def _request(self, arguments: Any, options: Any, reported: list[Tokens]) -> Document:
        try:
            response = await self._model.get_response(*arguments, **options)
        except ModelBehaviorError as error:
            if usage := getattr(error, "_terminal_usage", None):
                reported.append(self._tokens(usage))
            raise
        reported.append(self._tokens(response.usage))
        return self._stored(response, reported[-1].model)

    async def _stream(
        self, stream: Any, settings: Any, forward: Forward, reported: list[Tokens]
    ) -> Document:
        done, last = [], None
        async with aclosing(cast(Any, stream)) as events:
            async for event in events:
                if event.type in _FAILURES and (final := getattr(event, "response", None)):
                    reported.append(self._tokens(stored_form.usage_in(final)))
                    reported[-1].is_due = stored_form.is_terminal(event)
                if stored_form.is_terminal(event):
                    last = event
                    continue
                forward(event)
                _raise_failure(event)
                if event.type == "response.output_item.done":
                    done.append(event)
                elif event.type == "response.output_text.delta" and self._run.streams:
                    await agent_steps.emit_text(self._run.task, event.delta)
        if last is None:
            raise ModelBehaviorError("the stream of the model ended without a response") from (
                ConnectionError("the stream has no response.completed event")
            )
        response = stored_form.response_in(last, done, settings.preserve_raw_usage is True)
        return self._stored(response, last.response.model or reported[-1].model, last)

    def _name(self) -> str:
        return str(getattr(self._model, "model", None) or type(self._model).__name__)

    def _tokens(self, usage: Usage) -> Tokens:
        counts = usage.input_tokens, usage.output_tokens, usage.total_tokens
        return Tokens(self._name(), *counts_of(*counts, usage.input_tokens_details.cached_tokens))

    def _stored(self, response: ModelResponse, model: str, event: Any = None) -> Document:
        about = {"object": "response", "agent": self._agent, "model": str(model)}
        return about | stored_form.stored_response(response, event)


def _check_tools(tools: list[Any]) -> None:
    for tool in tools:
        if isinstance(tool, _LOCAL_TOOLS) or getattr(tool, "executor", None):
            raise Invalid(
                f"a durable agent cannot have the {type(tool).__name__} {tool.name!r}, because "
                "each replay would repeat its calls",
                "offer the same work as a @function_tool",
            )


def _has_effects(given: Document) -> bool:
    """Whether the provider may run tools, as those of a stored prompt, or extend a conversation."""
    settings = given["model_settings"]
    extras = (x for x in (settings.extra_args, settings.extra_body) if isinstance(x, Mapping))
    return (
        not all(isinstance(tool, FunctionTool) for tool in given["tools"])
        or bool(given.get("prompt") or given.get("conversation_id"))
        or any(map(agent_steps.asks_for_effects, extras))
    )


def _asking_for_usage(settings: Any) -> Any:
    """The SDK asks only OpenAI's own endpoint for the usage of a stream."""
    is_chosen = settings.include_usage is not None or "stream_options" in (
        settings.extra_args or ()
    )
    if metering.budgets.get() and not is_chosen:
        settings = copy.copy(settings)
        settings.include_usage = True
    return settings


def _raise_failure(event: Any) -> None:
    """The step must fail with the error that the SDK would raise for this event."""
    error: Any
    if event.type in _FAILURES:
        error = terminal.response_terminal_failure_error(event.type, event.response)
        said = getattr(event.response, "error", None)
    elif event.type in _ERRORS:
        error = terminal.response_error_event_failure_error(event.type, event)
        said = getattr(event, "error", None) or event
    else:
        return
    if said is not None:
        fields = said if isinstance(said, Mapping) else dict(said)
        error.body = {name: fields.get(name) for name in ("code", "type", "message")}
    raise error
