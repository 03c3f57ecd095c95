"""Recognizes an outage of a model: a rate limit, a server error, a timeout or a lost connection.

An adapter notes the outage on the exception of a request. If that exception escapes the handler,
the task waits instead of using an attempt. No SDK is imported, so classes are known by their names.
"""

from __future__ import annotations

import math
import time
from collections.abc import Iterator
from contextlib import suppress
from email.utils import parsedate_to_datetime

from ..errors import Error, Retry

OUTAGE_FOR = 3600.0  # seconds that a task waits, unless it has its own `retry_for`

_NOTE = "_starling_outage"  # the attribute with the seconds that the provider has asked for
_CLASSES = {
    *("TimeoutError", "ConnectionError"),
    *("APIConnectionError", "ModelTimeoutError"),  # the SDKs of OpenAI and Anthropic
    *("TimeoutException", "NetworkError", "RemoteProtocolError"),  # httpx
    *("ModelRateLimitError", "ModelConnectionError", "IncompleteStreamError"),  # LangChain
}
# An error in the middle of a stream has no status of its own.
_CODES = "server_error", "rate_limit_exceeded", "rate_limit_error", "overloaded_error", "api_error"
_CODE_FIELDS = "code", "type", "provider_error_code", "provider_error_type"


def note_outage(error: BaseException) -> None:
    """Call this with any exception of a request to a model."""
    causes = list(_causes_of(error))
    if any(map(_is_outage, causes)) and not isinstance(error, Error):
        vars(error)[_NOTE] = max(map(_retry_after, causes))


def outage_delay(error: BaseException) -> float | None:
    """The seconds of `Retry-After`, or 0 without that header. None if no outage was noted."""
    if _NOTE in vars(error) or not isinstance(error, BaseExceptionGroup):
        return vars(error).get(_NOTE)
    delays = [each for each in map(outage_delay, error.exceptions) if each is not None]
    return max(delays) if len(delays) == len(error.exceptions) else None


def as_retry(error: BaseException) -> Retry | None:
    """The signal that replaces an exception of a handler, if that is the outage of a model."""
    if (delay := outage_delay(error)) is None:
        return None
    return Retry(f"{type(error).__name__}: {error}", after=delay, retry_for=OUTAGE_FOR)


def _causes_of(error: BaseException | None, depth: int = 4) -> Iterator[BaseException]:
    """A model with fallbacks raises a group."""
    if error is not None and depth:
        yield error
        members = error.exceptions if isinstance(error, BaseExceptionGroup) else ()
        for each in (*members, error.__cause__):
            yield from _causes_of(each, depth - 1)


def _is_outage(error: BaseException) -> bool:
    for holder in error, getattr(error, "response", None):
        status = getattr(holder, "status_code", None)
        if isinstance(status, int) and status >= 400:
            return status in (408, 429) or status >= 500
    return (
        getattr(error, "is_retryable", None) is True
        or any(kind.__name__ in _CLASSES for kind in type(error).__mro__)
        or any(getattr(error, field, None) in _CODES for field in _CODE_FIELDS)
    )


def _retry_after(error: BaseException) -> float:
    response = getattr(error, "response", None)
    headers = getattr(error, "headers", None) or getattr(response, "headers", None) or {}
    for read in (
        lambda: float(headers["retry-after-ms"]) / 1000,
        lambda: float(headers["retry-after"]),
        lambda: parsedate_to_datetime(headers["retry-after"]).timestamp() - time.time(),
        lambda: float(vars(error)["retry_after"]),
    ):
        with suppress(LookupError, TypeError, ValueError):
            if 0 <= (seconds := read()) < math.inf:
                return seconds
    return 0.0
