"""The names and values that a task can record."""

from __future__ import annotations

from collections.abc import Awaitable
from contextlib import suppress
from typing import Any

from ..codec.decoding import decoded
from ..codec.shapes import Shape
from ..codec.values import UNFIT, from_json, prepared, snapshot, to_json
from ..errors import Error, ValueMismatch
from ..named_errors import StepMalformed, StepsFull, ValueTooLong
from ..records import Document
from ..transport.wire import not_a_string

NAME_BYTES = 256
JSON_MAX = 6 * 16 * 1024 * 1024  # a node may close the connection instead of refusing more


def check_name(name: str, most: int = NAME_BYTES) -> None:
    if not isinstance(name, str):
        raise not_a_string("name of a step", name)
    try:
        size = len(name) if name.isascii() else len(name.encode())
    except UnicodeEncodeError:
        raise StepMalformed(
            f"invalid step name {name!r:.60}: it has half of a surrogate pair, which is not UTF-8",
            "cut a text between its characters, or use a name such as turn-3",
            code="E528",
        ) from None
    if not 0 < size <= most:
        raise StepMalformed(
            f"invalid step name {name!r:.60}: {size} bytes, expected 1 to {most}",
            "use a short name, such as turn-3",
            code="E528",
        )


async def awaited(value: Any) -> Any:
    while isinstance(value, Awaitable):
        value = await value
    return value


def as_replayed(what: str, value: Any) -> Any:
    """A copy of the value as a node returns it, which also sorts the keys of maps."""
    return replayed_and_sent(what, value)[0]


def replayed_and_sent(what: str, value: Any) -> tuple[Any, Any]:
    """as_replayed(), and what stands for it in requests and digests without another encoding."""
    kind = type(value)
    is_text = kind is str and len(value) < 1024 and value.isascii()
    if is_text or value is None or kind is bool or (kind is int and value.bit_length() < 64):
        return value, value  # these come back as they are
    if (both := prepared(value)) and 4 * len(both[1]) <= JSON_MAX:  # a character has up to 4 bytes
        return both
    text = None
    with suppress(*UNFIT):
        text = to_json(value)
    if text is None:
        return (snapshot(what, value),) * 2  # raises the error again, with the name of the value
    if len(text) > JSON_MAX:
        raise ValueTooLong(
            f"{what} has {len(text)} bytes as JSON, and the limit of a value is 16 MiB",
            "store the data elsewhere and save a reference to it",
            code="E304",
        )
    return (_sorted(from_json(text)),) * 2


def _sorted(value: Any) -> Any:
    if type(value) is dict:
        return {key: _sorted(value[key]) for key in sorted(value, key=_key_bytes)}
    return [_sorted(item) for item in value] if type(value) is list else value


def _key_bytes(key: str) -> bytes:
    return key.encode(errors="surrogateescape")


def may_pass(error: Exception) -> bool:
    """Whether the node, and not the value, is why a result was not stored."""
    return isinstance(error, Error) and not isinstance(error, (*UNFIT, ValueMismatch, StepsFull))


def typed_result(name: str, value: Any, shape: Shape | None) -> Any:
    return value if shape is None else decoded(shape, value, "result", f"step {name!r}")


def pending_ms(gave_up: Document) -> int:
    """A timeout may also span earlier calls, which replay at once. The run's age bounds it."""
    value = gave_up.get("value")
    return int((isinstance(value, dict) and value.get("run_ms")) or gave_up.get("open_ms", 0))


def steps_in(assignment: Document) -> dict[str, Document]:
    """Steps that were recorded without a time keep the order of the log."""
    if not assignment.get("steps"):
        return {}
    steps = enumerate(assignment["steps"], 1)
    return {step["name"]: step if step.get("at_ms") else step | {"at_ms": n} for n, step in steps}
