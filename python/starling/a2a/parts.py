"""Converts between the parts of A2A messages and Starling's values.

A data part holds every number as a double. Whole numbers become integers on the way in. A value
that doubles cannot hold travels as a text part with the media type application/json.
"""

from __future__ import annotations

import math
from collections.abc import Sequence
from typing import Any

from ..adapters.extras import needs
from ..adapters.skill_tools import admits
from ..codec.values import from_json, to_json

with needs("a2a"):
    from a2a.helpers import new_data_part
    from a2a.types import Part
    from a2a.utils.errors import ContentTypeNotSupportedError, InvalidParamsError

TEXT, JSON, BYTES = "text/plain", "application/json", "application/octet-stream"
EXACT_BELOW = 2**53  # a double of this size may be a rounded integer


def value_of(parts: Sequence[Part]) -> Any:
    """Several texts are joined by line breaks, and other parts become a list."""
    values = [_value_of(each) for each in parts]
    if len(values) == 1:
        return values[0]
    return "\n".join(values) if all(isinstance(each, str) for each in values) else values


def part_of(value: Any) -> Part:
    if isinstance(value, str):
        return Part(text=value.encode(errors="replace").decode())
    if isinstance(value, bytes):
        return Part(raw=value, media_type=BYTES)
    if _fits_data(value):
        return new_data_part(value)
    return Part(text=to_json(value).decode(), media_type=JSON)


def modes_of(schema: Any) -> list[str]:
    """Returns the media types of the parts that can match a JSON Schema. In doubt, it has all."""
    # JSON Schema has no type for bytes, so only a schema without types admits them.
    kinds = {TEXT: "string", JSON: None, BYTES: "bytes"}
    return [mode for mode, kind in kinds.items() if not kind or admits(schema, kind, schema)]


def _value_of(part: Part) -> Any:
    if part.HasField("data"):
        return _from_data(part.data)
    if part.HasField("raw"):
        return part.raw
    if not part.HasField("text"):
        raise ContentTypeNotSupportedError(
            "a part must hold text, data or bytes; URLs are not read"
        )
    if part.media_type.partition(";")[0].strip().lower() != JSON:
        return part.text
    try:
        return from_json(part.text.encode())
    except (ValueError, RecursionError) as cause:
        raise InvalidParamsError(f"a part of type {JSON} is not valid JSON: {cause}") from None


def _from_data(data: Any) -> Any:
    match data.WhichOneof("kind"):
        case "struct_value":
            return {key: _from_data(each) for key, each in data.struct_value.fields.items()}
        case "list_value":
            return [_from_data(each) for each in data.list_value.values]
        case "number_value":
            return _number(data.number_value)
        case "string_value" | "bool_value" as kind:
            return getattr(data, kind)
    return None


def _number(number: float) -> int | float:
    if not number.is_integer() or abs(number) > 2**64:
        return number
    if abs(number) >= EXACT_BELOW:
        raise InvalidParamsError(
            f"the number {number:.0f} may have been rounded, because a data part holds doubles; "
            f"send the value as a text part with the media type {JSON}"
        )
    return int(number)


def _fits_data(value: Any) -> bool:
    if isinstance(value, dict):
        return all(_fits_data(key) and _fits_data(each) for key, each in value.items())
    if isinstance(value, list):
        return all(map(_fits_data, value))
    if isinstance(value, str):
        return value.encode(errors="replace").decode() == value
    if isinstance(value, float):
        return math.isfinite(value)
    return value is None or (isinstance(value, int) and abs(value) < EXACT_BELOW)
