"""The stored form of a response in the OpenAI Agents SDK, and the events that replay it.

Besides the members that people read, a record has every other attribute of the SDK's response, and
the last event of a stream. Attributes that a later SDK adds are therefore stored too.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any

from agents import Model, ModelResponse, Usage
from agents import usage as sdk_usage
from agents.usage import deserialize_usage, serialize_usage
from openai.types import responses

from ..records import Document
from .stored_objects import packed, unpacked

_IDS = "response_id", "request_id", "raw_usage"
_IN_MEMBERS = "output", "usage", "_configuration_updates", *_IDS
_OF_THE_REQUEST = "instructions", "tools"  # each response repeats these, and they can be long


def is_terminal(event: Any) -> bool:
    """Whether the SDK takes this event for the model's response."""
    control = getattr(event, "_agents_control", None)
    if control is not None and control.rejected:
        return False
    is_checkpoint = control is not None and control.checkpoint_reason
    return bool(
        event.type == "response.completed"
        or (event.type == "response.incomplete" and is_checkpoint)
    )


def response_in(event: Any, done: list[Any], keeps_raw_usage: bool) -> ModelResponse:
    """Does what the SDK does with a terminal event. `done` has the events of the output items."""
    final, control = event.response, getattr(event, "_agents_control", None)
    if control is not None:
        done = sorted(done, key=lambda each: each.output_index)
    response = ModelResponse._from_provider_output(
        output=final.output or [each.item for each in done],
        usage=usage_in(final),
        response_id=None if final.id == "__fake_id__" else final.id,
        request_id=getattr(final, "_request_id", None),
        raw_usage=sdk_usage._extract_raw_usage_snapshot(final) if keeps_raw_usage else None,
    )
    for name, value in vars(control).items() if control else ():
        if hasattr(response, name):
            setattr(response, name, value)
    return response


def usage_in(final: Any) -> Usage:
    if final.usage:
        return sdk_usage._response_usage_to_usage(final.usage)
    return Usage(requests=sdk_usage._requests_for_response_without_usage(final))


def stored_response(response: ModelResponse, event: Any = None) -> Document:
    usage, blank = serialize_usage(response.usage), vars(ModelResponse([], Usage(), None))
    attributes = {
        name: packed(value)
        for name, value in vars(response).items()
        if name not in _IN_MEMBERS and (name not in blank or blank[name] != value)
    }
    stored = {
        "output": [{"type": x.type} | _wire_form(x) for x in response._ordered_output()],
        "usage": {key: value for key, value in usage.items() if value != []},
        **{name: getattr(response, name) for name in _IDS},
        "attributes": attributes or None,
        "event": event and _stored_event(event),
    }
    return {key: value for key, value in stored.items() if value is not None}


def restored_response(stored: Document) -> ModelResponse:
    response = ModelResponse._from_provider_output(
        # Nothing is validated, because compatible providers omit fields that OpenAI requires.
        output=responses.Response.construct(output=stored["output"]).output,
        usage=deserialize_usage(stored["usage"]),
        response_id=stored.get("response_id"),
        request_id=stored.get("request_id"),
        raw_usage=stored.get("raw_usage"),
    )
    _set_attributes(response, stored.get("attributes", {}))
    return response


def terminal_event(stored: Document) -> Any:
    said = stored.get("event") or _made_up_event(stored)
    wire = said["wire"] | {"response": said["wire"]["response"] | {"output": stored["output"]}}
    is_completed = wire["type"] == "response.completed"
    kind = responses.ResponseCompletedEvent if is_completed else responses.ResponseIncompleteEvent
    event = kind.construct(**wire)
    event.response._request_id = stored.get("request_id")
    for part, attributes in zip(_parts_of(event), said["hidden"], strict=False):
        _set_attributes(part, attributes)
    if "event" in stored:
        return event
    response = restored_response(stored)
    decision = {name: getattr(response, name) for name in ("end_turn", "checkpoint_reason")}
    return Model.with_turn_decision(event, **decision)


def replayed_events(response: Any) -> Iterator[Any]:
    """The events before the terminal one."""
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


def _wire_form(part: Any) -> Document:
    return dict(part.to_dict(mode="json", warnings=False))


def _parts_of(event: Any) -> list[Any]:
    """The SDK hides attributes of its own on these."""
    return [each for each in (event, event.response, event.response.usage) if each is not None]


def _stored_event(event: Any) -> Document:
    wire = _wire_form(event) | {"type": event.type}
    for name in ("output", *_OF_THE_REQUEST):
        wire["response"].pop(name, None)
    hidden = [
        {name: packed(value) for name, value in vars(part).items() if name.startswith("_")}
        for part in _parts_of(event)
    ]
    return {"wire": wire, "hidden": hidden}


def _made_up_event(stored: Document) -> Document:
    """For a response that was not streamed, or that release 0.3 has stored."""
    usage = deserialize_usage(stored["usage"])
    counts = {name: getattr(usage, name) for name in responses.ResponseUsage.model_fields}
    response = {"id": stored.get("response_id"), "object": "response", "status": "completed"}
    response |= {"model": stored["model"], "usage": responses.ResponseUsage.construct(**counts)}
    return {"wire": {"type": "response.completed", "response": response}, "hidden": []}


def _set_attributes(holder: Any, attributes: Document) -> None:
    for name, value in attributes.items():
        object.__setattr__(holder, name, unpacked(value))
