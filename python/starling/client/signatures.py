"""The types of handlers and of option sets, for type checkers.

A decorator returns its function unchanged, so each handler type is a bounded type variable. The
option sets serve the overloads of a method; a test compares them with its parameters.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping
from typing import Any, Literal, TypedDict, TypeVar

from ..bids import Bid
from ..blocking_parts import SyncMessage
from ..blocking_task import BlockingTask
from ..durations import Duration
from ..events import Event, Since
from ..mail import Message
from ..task import Task
from ..workers.bidding import BidFunction

SkillHandler = TypeVar(
    "SkillHandler",
    bound=Callable[[], Any]
    | Callable[[Any], Any]
    | Callable[[Any, Task[Any]], Any]
    | Callable[[Task[Any], Any], Any]
    | Callable[[Any, BlockingTask[Any]], Any]
    | Callable[[BlockingTask[Any], Any], Any],
)
EventHandler = TypeVar("EventHandler", bound=Callable[[Event[Any]], Any])
BatchHandler = TypeVar("BatchHandler", bound=Callable[[list[Event[Any]]], Any])
MailHandler = TypeVar(
    "MailHandler", bound=Callable[[Message[Any]], Any] | Callable[[SyncMessage[Any]], Any]
)


class SkillOptions(TypedDict, total=False):
    slots: int
    description: str | None
    labels: Mapping[str, Any] | None
    bid: Bid | BidFunction | None
    validate: bool
    suspend_after: Duration
    attempts: int | None
    retry_for: Duration | None
    backoff_min: Duration | None
    backoff_max: Duration | None
    revision: str | None
    changed: Mapping[str, Literal["reuse", "repeat", "add"]] | None
    repeatable: bool


class EventOptions(TypedDict, total=False):
    group: str
    out: str
    since: Since
    run_limit: Duration | None
    attempts: int | None
    backoff: Duration | None
    slots: int | None
    ordered: bool
    validate: bool
    replace: bool


class MailOptions(TypedDict, total=False):
    attempts: int | None
    backoff: Duration | None
    validate: bool
    replace: bool
