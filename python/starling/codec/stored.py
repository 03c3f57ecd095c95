"""Values as a node stores them, for code that must compare or check a value before it is sent."""

from __future__ import annotations

import marshal
from typing import Any

from ..named_errors import NumberInexact, ValueTooDeep, ValueTooLong
from .values import from_json, to_json

DEPTH_MAX = 15  # lists and maps nested in each other
BYTES_MAX = 64 * 1024


def as_stored(value: Any) -> Any:
    """An independent copy of the value, as a reader would get it: a tuple becomes a list."""
    return from_json(to_json(value))


def copy_of(stored: Any) -> Any:
    """A deep copy of a value that a node has returned, in a fraction of the time of deepcopy()."""
    return marshal.loads(marshal.dumps(stored))


def is_identical(a: Any, b: Any) -> bool:
    """Compares stored values. Unlike ==, it tells 1 from 1.0 and True, and 0.0 from -0.0."""
    return _may_be_identical(a, b) and _is_identical(a, b)


def _may_be_identical(a: Any, b: Any) -> bool:
    """Finds most differences quickly. It enters only unequal parts, which may differ by a NaN."""
    if a == b:
        return True
    if isinstance(a, dict) and isinstance(b, dict):
        return a.keys() == b.keys() and all(_may_be_identical(a[key], b[key]) for key in a)
    if isinstance(a, list) and isinstance(b, list):
        return len(a) == len(b) and all(map(_may_be_identical, a, b))
    return bool(a != a)


def _is_identical(a: Any, b: Any) -> bool:
    if type(a) is not type(b):
        return False
    if isinstance(a, dict):
        return a.keys() == b.keys() and all(_is_identical(a[key], b[key]) for key in a)
    if isinstance(a, list):
        return len(a) == len(b) and all(map(_is_identical, a, b))
    return bool(a.hex() == b.hex() if isinstance(a, float) else a == b)


def check_limits(value: Any) -> None:
    """Raises the error that a node is certain to return for this value."""
    size = _least_bytes(value, 0)
    if size > BYTES_MAX:
        raise ValueTooLong(
            f"the value takes at least {size} bytes, the limit is {BYTES_MAX}",
            "store the data elsewhere and save a reference to it",
            code="E304",
        )


def _least_bytes(value: Any, depth: int) -> int:
    """A lower bound of the encoded size."""
    match value:
        case dict() | list():
            if depth == DEPTH_MAX:
                raise ValueTooDeep(
                    f"the value nests more than {DEPTH_MAX} lists and maps",
                    "flatten it",
                    code="E331",
                )
            items = [*value, *value.values()] if isinstance(value, dict) else value
            return 1 + sum(_least_bytes(item, depth + 1) for item in items)
        case str():
            return 1 + len(value.encode(errors="surrogateescape"))
        case bytes():
            return 2 + len(value)
        case float():
            return 9
        case int() if not -(2**63) <= value < 2**63 and not _is_double(value):
            raise NumberInexact(
                f"{value} fits neither a 64-bit integer nor a double",
                "store it as a string",
                code="E118",
            )
    return 1


def _is_double(number: int) -> bool:
    return number.bit_length() < 1024 and float(number) == number
