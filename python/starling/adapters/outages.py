"""Judges the error of a request to a model: an outage, a hopeless request, or neither.

A provider's HTTP status decides. Without one, the words in the error's code and class names do, and
any other error that a provider sends in a response that it has begun is an outage. No SDK is
imported, so the rule also holds for clients that this package does not know.

An adapter notes the verdict on the exception, and it takes effect if that escapes the handler.
"""

from __future__ import annotations

import ast
import math
import re
import time
from collections.abc import Iterator, Mapping
from contextlib import suppress
from email.utils import parsedate_to_datetime
from typing import Any, Literal, TypeAlias

from ..errors import Decline, Error, Retry

OUTAGE_FOR = 3600.0  # seconds that a task waits, unless it has its own `retry_for`

_Verdict: TypeAlias = Literal["outage", "hopeless", "other"]

_OUTAGE = "_starling_outage"  # the attribute with the seconds that the provider has asked for
_HOPELESS = "_starling_hopeless"
_DEPTH = 8  # of causes and groups

# The other statuses below 500 depend on a worker's credentials, an account's balance or a lock, so
# another attempt or another worker of the same agent may succeed.
_HOPELESS_STATUSES = 400, 404, 405, 406, 410, 413, 414, 415, 422, 431, 501
_STATUS_FIELDS = "status_code", "HTTPStatusCode", "status", "code"
_CODE_FIELDS = "code", "Code", "type", "status", "provider_error_code", "provider_error_type"
# Some integrations keep only the text of an error.
_CODES_IN_TEXT = re.compile(r"(?:\bcode='?|^(?=\w+_\w+:)|\b(?=\w+Exception:))(\w+)").findall
# The OpenAI Agents SDK quotes the error document of a response with the status 200 after this.
_BEFORE_DOCUMENT = "(possible provider error payload): "

_SAYS_BUSY = re.compile("throttl|ratelimit|toomanyrequests|overload").search
_SAYS_DOWN = re.compile(
    "timeout|timedout|deadlineexceeded|connect|network|proxyerror|(?<!local)protocolerror"
    "|unavailable|resourceexhausted|servererror|internalserver|incomplete(read|stream)"
    "|stream(ing)?error|chunkedencoding|payloaderror"
).search
_SAYS_INVALID = re.compile(
    "invalid(request|argument|prompt|image)|badrequest|validationexception|requestrejected|toolarge"
    "|context(length|window|overflow)|(model|\\b)notfound|policyviolation|contentfilter\\b"
).search
# New credentials, a payment or another sample of the model can cure these, whatever their status.
_MAY_PASS = re.compile(
    "authenticat|permission|api.?key|quota|billing|credit balance|failed_generation", re.IGNORECASE
).search


def is_outage(error: BaseException) -> bool:
    """Whether an exception of a model's client says that the same request may succeed later."""
    return _verdict(error) == "outage"


def retry_after(error: BaseException) -> float:
    """The seconds that the provider has asked for, or 0."""
    return max(_asked_delay(each) for each in _with_causes(error))


def note_failure(error: BaseException) -> None:
    """Call this with any exception of a request to a model."""
    if _OUTAGE in vars(error):
        return
    if (verdict := _verdict(error)) == "outage":
        vars(error)[_OUTAGE] = retry_after(error)
    elif verdict == "hopeless":
        note_hopeless(error)


def note_hopeless(error: BaseException) -> None:
    vars(error)[_HOPELESS] = True


def outage_delay(error: BaseException) -> float | None:
    """The seconds of `Retry-After`, or 0 without that header. None if no outage was noted."""
    if _OUTAGE in vars(error) or not isinstance(error, BaseExceptionGroup):
        return vars(error).get(_OUTAGE)
    delays = [each for each in map(outage_delay, error.exceptions) if each is not None]
    return max(delays) if len(delays) == len(error.exceptions) else None


def is_hopeless(error: BaseException) -> bool:
    """Whether a request was noted that this agent would only send again in vain."""
    if _HOPELESS in vars(error) or _OUTAGE in vars(error):
        return _HOPELESS in vars(error)
    return isinstance(error, BaseExceptionGroup) and any(map(is_hopeless, error.exceptions))


def as_signal(error: BaseException) -> Retry | Decline | None:
    """The signal that replaces an exception of a handler, if a verdict is noted on that."""
    if (delay := outage_delay(error)) is not None:
        return Retry(_reason_of(error), after=delay, retry_for=OUTAGE_FOR)
    return Decline(_reason_of(error), final=True) if is_hopeless(error) else None


def _reason_of(error: BaseException) -> str:
    if isinstance(error, BaseExceptionGroup):
        return "; ".join(map(_reason_of, error.exceptions))
    return f"{type(error).__name__}: {_text_of(error)}"


def _verdict(error: BaseException | None, depth: int = _DEPTH) -> _Verdict:
    if error is None or isinstance(error, Error) or not depth:
        return "other"
    if isinstance(error, BaseExceptionGroup):  # a model with fallbacks needs only one of them
        verdicts = {_verdict(each, depth - 1) for each in error.exceptions}
        if "outage" in verdicts:
            return "outage"
        return "hopeless" if verdicts == {"hopeless"} else "other"
    return _own_verdict(error) or _verdict(_wrapped_by(error), depth - 1)


def _own_verdict(error: BaseException) -> _Verdict | None:
    parts, text = list(_parts_of(error)), _text_of(error)
    numbers = (str(_field(each, name)) for name in _STATUS_FIELDS for each in parts)
    status = next((int(x) for x in numbers if re.fullmatch(r"[45]\d\d", x)), 0)
    codes = [_field(each, name) for name in _CODE_FIELDS for each in parts] + _CODES_IN_TEXT(text)
    kinds = [kind.__name__ for kind in type(error).__mro__]
    words = re.sub("[^a-z ]", "", " ".join(map(str, [*filter(None, codes), *kinds])).lower())
    refusal: _Verdict = "other" if _MAY_PASS(f"{words} {text}") else "hopeless"
    if status == 413 or _exceeds_whole_rate(error, codes):  # both have the code of a rate limit
        return refusal
    if _SAYS_BUSY(words):  # some providers throttle with the status 400
        return "outage"
    if status in _HOPELESS_STATUSES:
        return refusal
    if status:
        return "outage" if status in (408, 429, 499) or status >= 500 else "other"
    if _SAYS_INVALID(words):
        return refusal
    if _SAYS_DOWN(words) or _field(error, "is_retryable") is True:
        return "outage"
    is_event = _field(error, "in_stream") is True or any(
        isinstance(each, Mapping) and not {"message", "Message"}.isdisjoint(each) for each in parts
    )
    if not is_event:
        return None
    return "other" if refusal == "other" else "outage"


def _exceeds_whole_rate(error: BaseException, codes: list[Any]) -> bool:
    """Whether a limit of tokens has refused the request although none of them was used.

    The headers describe only the limit of a minute. That of a day says how long to wait.
    """
    headers = _headers_of(error)
    limit, left = (_field(headers, f"x-ratelimit-{each}-tokens") for each in ("limit", "remaining"))
    is_unused = str(limit).isdecimal() and limit == left
    return "tokens" in codes and is_unused and not retry_after(error)


def _parts_of(holder: Any, depth: int = 3) -> Iterator[Any]:
    """An exception with the responses and error documents that it carries."""
    yield holder
    inner = [_field(holder, x) for x in ("response", "ResponseMetadata", "body", "error", "Error")]
    inner += (*holder.args[:1], _quoted_in(holder)) if isinstance(holder, BaseException) else ()
    for each in inner if depth else ():
        if not isinstance(each, str | bytes | int | BaseException | None):
            yield from _parts_of(each, depth - 1)


def _quoted_in(error: BaseException) -> Any:
    with suppress(Exception):
        return ast.literal_eval(str(error).partition(_BEFORE_DOCUMENT)[2])
    return None


def _field(holder: Any, name: str) -> Any:
    with suppress(Exception):
        value = holder[name] if isinstance(holder, Mapping) else getattr(holder, name)
        return value() if name == "code" and callable(value) else value  # as in gRPC
    return None


def _text_of(error: BaseException) -> str:
    with suppress(Exception):
        return str(error)[:4096]
    return ""


def _wrapped_by(error: BaseException) -> BaseException | None:
    """An error that was merely raised in an `except` block does not quote that block's error."""
    context = error.__context__
    is_quoted = context is not None and "" != _text_of(context) in _text_of(error)
    return error.__cause__ or (context if is_quoted else None)


def _with_causes(error: BaseException | None, depth: int = _DEPTH) -> Iterator[BaseException]:
    if error is not None and depth:
        yield error
        members = error.exceptions if isinstance(error, BaseExceptionGroup) else ()
        for each in (*members, _wrapped_by(error)):
            yield from _with_causes(each, depth - 1)


def _headers_of(error: BaseException) -> Any:
    found = (_field(each, name) for each in _parts_of(error) for name in ("headers", "HTTPHeaders"))
    return next(filter(None, found), {})


def _asked_delay(error: BaseException) -> float:
    headers = _headers_of(error)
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
