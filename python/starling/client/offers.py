"""The options of an offer, and its result, for Mesh.offer and Task.offer."""

from __future__ import annotations

import functools
import math
from collections.abc import Iterable, Mapping
from datetime import datetime
from typing import Any, Literal, TypeAlias, TypedDict

from ..codec.decoding import decoded
from ..codec.shapes import Shape
from ..durations import Duration, in_seconds
from ..errors import Invalid, timeout_of
from ..named_errors import DeadLettered, TaskCancelled
from ..records import TaskInfo
from ..transport.wire import duration_field, given, milliseconds

Prefer: TypeAlias = str | Mapping[str, float] | None
After: TypeAlias = str | TaskInfo | Iterable[str | TaskInfo] | None
When: TypeAlias = Literal["done", "failed", "ended"] | None
IfDead: TypeAlias = Literal["restart", "resume", "keep"] | None

ATTEMPTS_MAX = 32
RETRY_SECONDS_MAX = 366 * 86400


class SubtaskOptions(TypedDict, total=False):
    """The keywords that Task.offer shares with Mesh.offer."""

    within: Duration | None
    at: datetime | None
    after: After
    when: When
    check: str | None
    require: str | None
    prefer: Prefer
    bid_within: Duration | None
    priority: int | None
    attempts: int | None
    retry_for: Duration | None
    order_key: str | None
    run_limit: Duration | None
    backoff_min: Duration | None
    backoff_max: Duration | None
    estimate: Duration | None


class OfferOptions(SubtaskOptions, total=False):
    """The keywords that all overloads of Mesh.offer share."""

    id: str | None
    if_dead: IfDead
    quorum: bool
    agent: str | None
    trace: str | None
    timeout: Duration | None
    reason: None


def subtask_fields(options: SubtaskOptions) -> dict[str, Any]:
    for name in sorted(options.keys() - SubtaskOptions.__annotations__.keys()):
        hint = {"id": "; use name=", "wait": "; use asyncio.gather() or mesh.offer()"}.get(name, "")
        raise TypeError(f"task.offer() got an unexpected keyword argument {name!r}{hint}")
    rest: dict[str, Any] = dict(options)
    fields = start_fields(*(rest.pop(name, None) for name in ("at", "after", "when", "check")))
    fields |= auction_fields(
        *(rest.pop(name, None) for name in ("require", "prefer", "bid_within"))
    )
    fields |= order_and_retry_fields(rest.pop("order_key", None), rest.pop("retry_for", None))
    if (within := rest.pop("within", None)) is not None:
        fields["deadline_ms"] = max(1, milliseconds("within", within))
    fields |= duration_fields(
        *(rest.pop(name, None) for name in ("run_limit", "backoff_min", "backoff_max", "estimate"))
    )
    return fields | given(**rest)


def duration_fields(
    run_limit: Duration | None,
    backoff_min: Duration | None,
    backoff_max: Duration | None,
    estimate: Duration | None,
) -> dict[str, Any]:
    return given(
        run_limit_ms=duration_field("run_limit", run_limit),
        backoff_min_ms=duration_field("backoff_min", backoff_min),
        backoff_max_ms=duration_field("backoff_max", backoff_max),
        estimate_ms=duration_field("estimate", estimate),
    )


def order_and_retry_fields(order_key: str | None, retry_for: Duration | None) -> dict[str, Any]:
    if order_key is not None and not (isinstance(order_key, str) and order_key):
        raise Invalid(f"invalid order_key={order_key!r:.60}", "use a string of 1 to 256 bytes")
    return given(order_key=order_key, retry_for_ms=_positive_ms("retry_for", retry_for))


def retry_fields(
    attempts: int | None,
    retry_for: Duration | None,
    backoff_min: Duration | None,
    backoff_max: Duration | None,
) -> dict[str, Any]:
    """The retries of a skill."""
    if attempts is not None and not (type(attempts) is int and 1 <= attempts <= ATTEMPTS_MAX):
        raise Invalid(f"invalid attempts={attempts!r}", "use 1 to 32, or retry_for= for more")
    least = _positive_ms("backoff_min", backoff_min)
    most = _positive_ms("backoff_max", backoff_max)
    if least and most and most < least:
        raise Invalid("backoff_max is less than backoff_min", "swap them")
    time = _positive_ms("retry_for", retry_for)
    return given(attempts=attempts, retry_for_ms=time, backoff_min_ms=least, backoff_max_ms=most)


def _positive_ms(name: str, time: Duration | None) -> int | None:
    seconds = in_seconds(time)
    if seconds is None:
        return None
    if not isinstance(seconds, int | float) or not 0 < seconds <= RETRY_SECONDS_MAX:
        raise Invalid(f"invalid {name}={time!r}", "use more than 0 seconds, and at most 366 days")
    return max(1, round(seconds * 1000))


def start_fields(
    at: datetime | None, after: After, when: When, check: str | None
) -> dict[str, Any]:
    if at is not None and not isinstance(at, datetime):
        raise TypeError(
            f"at must be a datetime, but it is {at!r:.60}; for a delay, use "
            "datetime.now(UTC) + timedelta(seconds=...)"
        )
    tasks = [after] if isinstance(after, str | TaskInfo) else after or ()
    return given(
        at_ms=at and max(1, math.ceil(at.timestamp() * 1000)),
        after=[each.id if isinstance(each, TaskInfo) else each for each in tasks] or None,
        when=when,
        check=check,
    )


def auction_fields(
    require: str | None, prefer: Prefer, bid_within: Duration | None
) -> dict[str, Any]:
    bid_within = in_seconds(bid_within)
    if bid_within is not None and not 0 < bid_within < math.inf:
        raise Invalid(f"invalid bid_within={bid_within}", "use more than 0 and at most 30 seconds")
    fields = {
        "require": require,
        "prefer": dict(prefer) if isinstance(prefer, Mapping) else prefer,
        "bid_within_ms": bid_within and max(1, round(bid_within * 1000)),
    }
    return {name: value for name, value in fields.items() if value is not None}


def result_of(task: TaskInfo, shape: Shape | None) -> Any:
    if task.state == "dead":
        is_late = task.cause == "deadline"
        raise (functools.partial(timeout_of, DeadLettered) if is_late else DeadLettered)(
            f"task {task.id} ({task.skill}) was dead-lettered: {task.why}",
            f"await mesh.dead_letter({task.id!r}) has its history",
            code="E509",
            changed="yes",
            current=task.document,
        )
    if task.state == "cancelled":
        raise TaskCancelled(
            f"task {task.id} ({task.skill}) was cancelled",
            f"await mesh.task({task.id!r}) has the reason",
            code="E510",
            changed="yes",
            current=task.document,
        )
    if shape is None:
        return task.result
    return decoded(shape, task.result, "result", f"task {task.id} ({task.skill})", changed="yes")
