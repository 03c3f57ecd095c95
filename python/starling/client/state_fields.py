"""The arguments of a write of keys, as the fields of its request."""

from __future__ import annotations

from collections.abc import Callable, Iterable
from types import EllipsisType
from typing import Any, TypeAlias

from ..codec.stored import as_stored, copy_of, is_identical
from ..codec.values import prepared
from ..durations import Duration, in_seconds
from ..errors import Invalid
from ..fences import Fence, refuse_fence
from ..transport.wire import duration_field, given, milliseconds, timeout_field

# The default is `...`, because None is the version of a missing key.
IfVersion: TypeAlias = str | EllipsisType | None

_STEPS = {"set": "value", "add": "amount", "insert": "value", "remove": "value"}


def patch_of(changes: Any) -> Any:
    if changes is None:
        raise TypeError("a patch needs the fields to change; None would replace the whole value")
    return changes


def _step(step: Any) -> dict[str, Any]:
    action, key, *values = step if isinstance(step, tuple | list) and len(step) > 1 else ("", "")
    if action == "delete" and not values:
        return {"action": "del", "key": key}
    expiry: dict[str, Any] = {}
    has_options = action != "remove" and len(values) == 2 and isinstance(values[1], dict)
    if has_options and values[1].keys() == {"ttl"}:
        expiry = ttl_field(values.pop()["ttl"])
    if action not in _STEPS or len(values) != 1:
        raise Invalid(
            f"{step!r:.100} is not a valid step of a write",
            'pass a list of steps such as ("set", key, value), ("delete", key) or ("add", key, 5)',
        )
    return {"action": action, "key": key, _STEPS[action]: values[0], **expiry}


def steps_of(steps: Iterable[Any], ttl: Duration | None) -> list[dict[str, Any]]:
    fields = [_step(step) for step in steps]
    if Fence.is_in_use and any(step["action"] == "add" for step in fields):
        refuse_fence("a write that adds", fields)
    if ttl is None:
        return fields
    if all(step["action"] != "set" for step in fields):
        raise Invalid(
            'ttl has no effect on a write without a "set" step',
            'to expire a counter or set, give its step the ttl: ("add", key, 5, {"ttl": 60})',
        )
    expiry = ttl_field(ttl)
    return [expiry | step if step["action"] == "set" else step for step in fields]


def check_type(method: str, type: object) -> None:
    if type is not None and not isinstance(type, str):
        raise TypeError(
            f'mesh.{method}(): type= is the kind of entry, "lww" or "mv", not '
            f"{getattr(type, '__name__', type)}: remove it, and pass the class to get(type=...)"
        )


def write_options(
    id: str | None,
    copies: int | None,
    agent: str | None,
    trace: str | None,
    timeout: Duration | None,
    waited: Duration | None,
    local: bool | None = None,
) -> dict[str, Any]:
    """The fields for the options that all writes have. Most writes set none."""
    if (id, copies, agent, trace, timeout, waited, local) == (None,) * 7:
        return {}
    timeout_ms, waited_ms = timeout_field(timeout), duration_field("waited", waited)
    fields = given(id=id, copies=copies, agent=agent, trace=trace, local=local or None)
    return fields | given(timeout_ms=timeout_ms, waited_ms=waited_ms)


def version_field(if_version: IfVersion) -> dict[str, Any]:
    return {} if if_version is ... else {"if_version": "" if if_version is None else if_version}


def ttl_field(ttl: Duration | None) -> dict[str, Any]:
    if ttl is None:
        return {}
    length = milliseconds("ttl", ttl)
    if in_seconds(ttl) <= 0:
        raise Invalid(f"invalid ttl={ttl!r}", "use more than 0 seconds, or None")
    return {"ttl_ms": max(1, length)}


def changed_value(value: Any, change: Callable[[Any], Any]) -> tuple[Any, Any]:
    """The new value as a reader would get it, and what stands for it in a request."""
    argument = copy_of(value)
    result = change(argument)
    if result is None and not is_identical(as_stored(argument), value):
        raise Invalid(
            "the function given to update() modified its argument but returned None",
            "return the modified value; returning None would store null",
        )
    return prepared(result) or (as_stored(result),) * 2
