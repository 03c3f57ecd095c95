"""The shapes of types that travel as one string, number or other scalar."""

from __future__ import annotations

import re
from collections.abc import Callable
from datetime import date, datetime, time, timedelta
from decimal import Decimal
from pathlib import Path, PosixPath, PurePath, PurePosixPath
from typing import Any
from uuid import UUID

from .shapes import Scalar

_LEAP_SECOND = re.compile(r"(?<=[T ]\d\d:\d\d:)60(\.\d+)?")
_DURATION = re.compile(
    r"([-+]?)P(?=.)(?:(\d+)Y)?(?:(\d+)W)?(?:(\d+)D)?"
    r"(?:T(?=.)(?:(\d+)H)?(?:(\d+)M)?(?:(\d+(?:\.\d+)?)S)?)?"
)
_SECONDS = (365 * 86400, 7 * 86400, 86400, 3600, 60, 1)  # of each unit, as in pydantic


def datetime_of(text: str) -> datetime:
    """Reads RFC 3339; without an offset the result is naive. Raises ValueError."""
    if len(text) <= len("2025-01-15"):
        raise ValueError("a date without a time")
    return datetime.fromisoformat(_LEAP_SECOND.sub("59.999999", text.upper()))


def _timedelta_of(text: str) -> timedelta:
    found = _DURATION.fullmatch(text)
    if found is None:
        raise ValueError("not an ISO 8601 duration")
    sign, *counts = found.groups()
    seconds = sum(Decimal(each or 0) * unit for each, unit in zip(counts, _SECONDS, strict=True))
    return timedelta(microseconds=round(seconds * 10**6) * (-1 if sign == "-" else 1))


def _integer_of(number: float) -> int:
    if number != int(number):
        raise ValueError("not a whole number")
    return int(number)


def _text(expected: str, convert: Callable[[str], Any], format: str) -> Scalar:
    return Scalar(expected, (str,), convert, {"type": "string", "format": format})


SCALARS: dict[type, Scalar] = {
    type(None): Scalar("null", (type(None),), lambda _: None, {"type": "null"}),
    bool: Scalar("true or false", (bool,), bool, {"type": "boolean"}),
    int: Scalar("an integer", (int, float), _integer_of, {"type": "integer"}),
    float: Scalar("a number", (float, int), float, {"type": "number"}),
    str: Scalar("a string", (str,), str, {"type": "string"}),
    bytes: Scalar("bytes", (bytes,), bytes, {}),
    bytearray: Scalar("bytes", (bytes,), bytearray, {}),
    datetime: _text("a time such as 2025-01-15T10:00:00Z", datetime_of, "date-time"),
    date: _text("a date such as 2025-01-15", date.fromisoformat, "date"),
    time: _text("a time of day such as 10:00:00", time.fromisoformat, "time"),
    timedelta: _text("a duration such as PT90S", _timedelta_of, "duration"),
    UUID: _text("a UUID", UUID, "uuid"),
    Decimal: Scalar(
        "a decimal number",
        (str, int, float),
        lambda number: Decimal(str(number)),
        {"type": ["string", "number"]},
    ),
    **{
        kind: Scalar("a path", (str,), kind, {"type": "string"})
        for kind in (Path, PosixPath, PurePath, PurePosixPath)
    },
}
