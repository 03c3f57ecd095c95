"""Which errors of the providers' clients are outages, and which requests can never succeed."""

from __future__ import annotations

from typing import Any

import pytest

pytest.importorskip("openai")

import httpx
import openai

import starling
from starling.adapters.outages import is_hopeless, is_outage, note_failure, outage_delay

REQUEST: Any = httpx.Request("POST", "http://127.0.0.1/")


def with_status(status: int, **body: Any) -> Exception:
    response: Any = httpx.Response(status, request=REQUEST, headers={"Retry-After": "7"})
    return openai.APIStatusError(str(body), response=response, body=body)


def over_limit(kind: str, left: int, **headers: str) -> Exception:
    headers |= {"x-ratelimit-limit-tokens": "30000", "x-ratelimit-remaining-tokens": str(left)}
    response: Any = httpx.Response(429, request=REQUEST, headers=headers)
    body = {"type": kind, "code": "rate_limit_exceeded"}
    return openai.RateLimitError(f"{kind} {headers}", response=response, body=body)


def without_choices(document: object) -> Exception:
    return RuntimeError(f"no choices (possible provider error payload): {document}")


def in_stream(**body: Any) -> Exception:
    return openai.APIError("no", REQUEST, body={"message": "no", **body})


def named(name: str, **attributes: Any) -> Exception:
    error: Exception = type(name, (Exception,), {})("no")
    vars(error).update(attributes)
    return error


def of_aws(code: str, status: int | None = None) -> Exception:
    response: dict[str, Any] = {"Error": {"Code": code, "Message": "no"}}
    if status:
        response["ResponseMetadata"] = {"HTTPStatusCode": status}
    return named("ClientError", response=response)


def caused(cause: Exception) -> Exception:
    error = RuntimeError("wrapped")
    error.__cause__ = cause
    return error


def in_except_block(text: str) -> Exception:
    error = ValueError(text)
    error.__context__ = TimeoutError("too slow")
    return error


OUTAGES = [
    *map(with_status, (408, 429, 500, 503, 529)),
    with_status(200, type="error", error={"type": "overloaded_error", "message": "no"}),
    with_status(200, type="error", error={"type": "api_error", "message": "no"}),
    with_status(429, code="insufficient_quota"),
    with_status(429, type="tokens", message="Request too large: Limit 30000, Requested 90000"),
    over_limit("tokens", 29999),
    over_limit("requests", 30000),
    over_limit("tokens", 30000, **{"retry-after": "900"}),
    without_choices({"metadata": {"raw": "x" * 5000}, "code": 502}),
    without_choices({"message": "no"}),
    in_stream(),
    in_stream(code=503),
    in_stream(type="invalid_request_error", code="rate_limit_exceeded"),
    of_aws("ThrottlingException", 400),
    of_aws("ModelNotReadyException", 429),
    of_aws("modelStreamErrorException"),
    named("ServerError", code=503, status="UNAVAILABLE"),
    named("AioRpcError", code=lambda: "StatusCode.RESOURCE_EXHAUSTED"),
    *map(named, ("ModelRequestTimeout", "ServerDisconnectedError", "IncompleteReadError")),
    ValueError({"code": 502, "message": "no"}),
    ValueError("rate_limit_exceeded: slow down"),
    ValueError("Received AWS exception serviceUnavailableException:\n"),
    httpx.ReadError("no"),
    caused(caused(ConnectionResetError())),
    in_except_block("the service said: too slow"),
    ExceptionGroup("fallbacks", [with_status(400), caused(with_status(503))]),
]
HOPELESS = [
    *map(with_status, (400, 404, 413, 422, 501)),
    with_status(404, type="api_error"),
    with_status(200, type="error", error={"type": "invalid_request_error", "message": "no"}),
    in_stream(code="context_length_exceeded"),
    in_stream(code=400),
    with_status(413, type="tokens", code="rate_limit_exceeded"),
    over_limit("tokens", 30000),
    without_choices({"code": 400}),
    of_aws("ValidationException", 400),
    of_aws("validationException"),
    caused(with_status(400)),
    ExceptionGroup("fallbacks", [with_status(400), with_status(404)]),
]
OTHERS = [
    *map(with_status, (401, 402, 403, 409)),
    with_status(400, message="Your credit balance is too low"),
    with_status(400, code="tool_use_failed", failed_generation="{"),
    in_stream(type="authentication_error"),
    without_choices({"code": 401}),
    without_choices("{'code': 502"),
    ValueError("the model wrote: {'code': 502}"),
    ValueError("the timeout must be positive"),
    FileNotFoundError("model.gguf"),
    in_except_block("a mistake in the fallback"),
    starling.NoQuorum("the connection timed out"),
]


@pytest.mark.parametrize("error", OUTAGES + HOPELESS + OTHERS, ids=lambda x: repr(x)[:200])
def test_error_of_a_request_gets_its_verdict(error: Exception) -> None:
    assert (outage_delay(error), is_hopeless(error)) == (None, False)
    note_failure(error)
    assert is_outage(error) == (outage_delay(error) is not None) == (error in OUTAGES)
    assert is_hopeless(error) == (error in HOPELESS)


def test_delay_is_found_in_a_cause_and_in_the_response_of_aws() -> None:
    throttled: Any = of_aws("ThrottlingException", 429)
    throttled.response["ResponseMetadata"]["HTTPHeaders"] = {"retry-after": "7"}
    for error in caused(with_status(429)), throttled:
        note_failure(error)
        assert outage_delay(error) == 7
