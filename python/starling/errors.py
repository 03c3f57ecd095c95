"""Errors: each says the cause, whether anything changed, and the next step.

Every error that a node gives has a class of its own, made from its name: key_missing is KeyMissing.
All of them stand below one of the general classes here, which say what the caller can do.
"""

from __future__ import annotations

import functools
import re
from typing import Any, ClassVar, TypeVar, cast

from .durations import Duration, in_seconds


class Error(Exception):
    """A request was rejected by the node or this package, or it failed.

    `name` identifies the error in every interface; `starling explain NAME` describes it. `changed`
    says whether the request took effect: "no", "yes" or "unknown". `field` is the field of the
    request that the node refused, as the HTTP API names it, or "". `current` is the current state,
    if the node returned it. Its fields, and any others that the node returned, are also attributes
    of the error.
    """

    __module__ = "starling"
    name: str = "error"
    field: str
    _classes: ClassVar[dict[str, type[Error]]] = {}

    def __init_subclass__(cls) -> None:
        cls.__module__ = "starling"
        cls.name = re.sub(r"(?<!^)(?=[A-Z])", "_", cls.__name__).lower()
        Error._classes[cls.name] = cls

    def __init__(self, message: str = "", hint: str = "", **details: Any) -> None:
        super().__init__(message)
        self.message = message
        self.hint = hint
        self.name = details.get("name") or type(self).name
        self.code = str(details.get("code") or "")
        self.changed = str(details.get("changed") or "no")
        self.current: dict[str, Any] = details.get("current") or {}
        self.document = details

    def may_have_changed(self) -> None:
        """Corrects the error of a retry whose earlier attempt got no response."""
        if self.changed == "no":
            self.changed = self.document["changed"] = "unknown"
            self.message += " (an earlier attempt got no response and may have taken effect)"
            self.args = (self.message,)

    def __getattr__(self, name: str) -> Any:
        for said in ("document", "current"):
            if name in self.__dict__.get(said, ()):
                return self.__dict__[said][name]
        if name == "field":
            return ""
        raise AttributeError(f"{type(self).__name__} has no {name}", name=name, obj=self)

    def __str__(self) -> str:
        lines = [self.message or self.name]
        if self.hint:
            lines.append(f"  try: {self.hint}")
        if self.code:
            lines.append(f"  see: starling explain {self.code}")
        return "\n".join(lines)


class Invalid(Error):
    """The request is invalid. Correct it before retrying."""


class ValueMismatch(Invalid, ValueError):
    """A value does not fit the type that the caller asked for.

    `field` is the path of the wrong part, such as "items[1].price", and `value` is the plain value.
    """

    field: str
    value: Any


class NotFound(Error):
    """The requested item does not exist."""


class Conflict(Error):
    """Another client changed the value first, and nothing changed. Read it again, then retry."""

    @property
    def value(self) -> Any:
        """The value that is there now."""
        return self.current.get("value")

    @property
    def version(self) -> Any:
        """The version that is there now."""
        return self.current.get("version")

    @property
    def holder(self) -> str:
        """The agent that holds the lease now."""
        return str(self.current.get("holder") or "")


class NoQuorum(Error):
    """A quorum of voters is not reachable. Retry later."""


class Unknown(Error):
    """The request may have taken effect. Check, or retry with the same idempotency key."""


class Overloaded(Error):
    """The node has reached a limit, and nothing changed. Wait, then retry."""


class Failed(Error):
    """An internal or system error occurred. See the message."""


class Refused(Conflict):
    """The policy does not currently allow the request. Nothing changed."""

    @property
    def to(self) -> str:
        """Whose turn it is."""
        return str(self.document.get("agent") or "")

    @property
    def owner(self) -> str:
        """Who alone may do it."""
        return self.to

    @property
    def rule(self) -> str:
        """The rule: the condition that holds, or the field that has an owner."""
        return str(self.document.get("rule") or "")

    @property
    def until(self) -> str:
        """What has to end first."""
        return self.rule


class Lost(Conflict):
    """This agent lost something that it held, such as a lease."""


class Retry(Exception):
    """Raise this in a handler to retry the task later, in `after` seconds.

    With `pause=True`, a skill's handler also pauses its skill for that time, across the mesh. The
    task then waits with the others until the pause ends.

    It uses no attempt. With `retry_for`, a task is dead-lettered once it has failed for that many
    seconds, or for its own `retry_for` if it has one. That applies only to skills, without `pause`.
    """

    def __init__(
        self,
        why: str = "",
        *,
        after: Duration = 0.0,
        pause: bool = False,
        retry_for: Duration | None = None,
    ) -> None:
        super().__init__(why)
        self.why = why
        self.after = in_seconds(after)
        self.pause = pause
        self.retry_for = in_seconds(retry_for)
        if self.retry_for is not None and (pause or not self.retry_for > 0):
            raise ValueError(f"invalid retry_for={retry_for!r}: it must be positive, without pause")


class Reject(Exception):
    """Raise this in a handler to fail the task permanently and dead-letter it."""

    def __init__(self, why: str = "") -> None:
        super().__init__(why)
        self.why = why


class Decline(Exception):
    """Raise this in a bid function or a skill's handler to leave the task to other workers.

    It uses none of the task's attempts, and the worker may get the task again after a minute.

    A handler passes `final=True` if its agent can never do the task. No worker of that agent name
    then gets it again, and the task is dead-lettered when no other worker bids for it.
    """

    def __init__(self, why: str = "", *, final: bool = False) -> None:
        super().__init__(why)
        self.why = why
        self.final = final


def is_retry_later(error: BaseException) -> bool:
    """Whether the node has refused a call only for now, which is no fault of a handler's work."""
    if isinstance(error, BaseExceptionGroup):
        return all(map(is_retry_later, error.exceptions))
    return isinstance(error, Overloaded | NoQuorum)


_E = TypeVar("_E", bound=Error)


@functools.cache
def _timeout_class(kind: type[Error]) -> type[Error]:
    def reduce(error: Error) -> tuple[Any, ...]:
        return timeout_of, (kind,), vars(error) | {"args": error.args}

    members = {"__doc__": kind.__doc__, "__reduce__": reduce}
    made = type(kind.__name__, (kind, TimeoutError), members)
    Error._classes[kind.name] = kind
    return made


def timeout_of(kind: type[_E], *texts: str, **details: Any) -> _E:
    """An error that is also a TimeoutError, for a class whose errors are not all timeouts."""
    return cast(_E, _timeout_class(cast(Any, kind))(*texts, **details))


# Fields of the HTTP API that this package takes under another name.
_KEYWORDS = {
    "deadline_ms": "within",
    "duration_ms": "seconds",
    "expected": "if_version",
    "from": "since",
    "if": "when",
    "in": "project",
    "keep_ms": "keep",
    "limit_ms": "limit",
    "max_attempts": "attempts",
    "operation": "id",
    "since_ms": "since",
    "term_ms": "term",
    "within_ms": "within",
}

# For names that this package does not know: the code of a general error, then the HTTP status.
_BY_CODE: dict[str, type[Error]] = {
    "E108": Invalid,
    "E320": Conflict,
    "E321": NotFound,
    "E401": NoQuorum,
    "E402": Unknown,
    "E701": Overloaded,
}
_BY_STATUS: dict[int, type[Error]] = {
    400: Invalid,
    403: Invalid,
    404: NotFound,
    412: Conflict,
    503: Overloaded,
    504: Unknown,
}


def error_of(status: int, document: Any) -> Error:
    """The exception for an answer of a node that is an error."""
    if not isinstance(document, dict) or not isinstance(document.get("name"), str):
        said = f"the node responded with HTTP {status}"
        document = {"name": "answer_malformed", "message": said, "changed": "unknown"}
        if status == 413:
            said = "a proxy refused the request as too large"
            hint = "raise its limit, such as client_max_body_size in nginx"
            document = {"name": "body_too_large", "message": said, "hint": hint, "changed": "no"}
    details = dict(document)
    message, hint = str(details.pop("message", "")), str(details.pop("hint", ""))
    field = details.get("field", "")
    if details["name"] == "query_malformed" and field in _KEYWORDS:
        message = f"invalid argument {_KEYWORDS[field]}: {message}"
        hint = f"correct that argument; in the HTTP API it is the field `{field}`"
    known = Error._classes.get(details["name"]) or _BY_CODE.get(str(details.get("code")))
    return (known or _BY_STATUS.get(status, Failed))(message, hint, **details)
