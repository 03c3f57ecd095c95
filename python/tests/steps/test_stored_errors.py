"""The copy of an exception that a later run gets."""

import email
import enum
import gc
import json
import subprocess
import threading
import urllib.error
from collections import UserDict
from dataclasses import dataclass
from decimal import Decimal
from types import SimpleNamespace

import pytest

import starling
from starling.adapters.extras import MissingExtra
from starling.errors import timeout_of
from starling.steps.stored_errors import replayed_error, stored_error
from starling.transport.wire import Unsent
from starling.workers.inputs import Undecodable


class Code(enum.Enum):
    DECLINED = 1


class ApiError(ConnectionError):
    def __init__(self, *, response):
        super().__init__("refused", Decimal("1.5"))
        self.response, self.code, self.lock = response, Code.DECLINED, threading.Lock()

    def __str__(self):
        return f"locked: {self.lock.locked()}"


class ClientError(Exception):
    pass


@dataclass(frozen=True)
class FrozenError(Exception):
    cents: int


def replayed(error):
    stored = stored_error(error)
    assert sum(len(each.encode()) for each in stored.values()) < 16_000
    return replayed_error(json.loads(json.dumps(stored)))


@pytest.mark.parametrize(
    "error",
    [
        KeyError(("a", 1)),
        FileNotFoundError(2, "No such file", "a.txt"),
        UnicodeDecodeError("utf-8", b"\xff", 0, 1, "invalid"),
        json.JSONDecodeError("bad", "{", 1),
        subprocess.CalledProcessError(3, ["ls"], b"out"),
        ValueError("\udcff"),
        FrozenError(3),
        starling.Retry("later", after=2),
        starling.NotApplied("taken", "wait", current={"holder": "ann"}),
        timeout_of(starling.DeadLettered, "late"),
        starling.DeadLettered("broken"),
    ],
)
def test_a_copy_has_the_class_text_arguments_and_attributes(error):
    def described(each):
        return type(each), str(each), each.args, vars(each), getattr(each, "errno", None)

    assert described(replayed(error)) == described(error)


def test_attributes_that_cannot_be_stored_are_left_out():
    response = SimpleNamespace(status=402, body="x" * 100_000, request=SimpleNamespace(key="k"))
    copy = replayed(ApiError(response=response))
    assert isinstance(copy, ApiError)
    assert (str(copy), copy.code, copy.args[1]) == ("locked: False", Code.DECLINED, Decimal("1.5"))
    assert (vars(copy.response), hasattr(copy, "lock")) == ({"status": 402}, False)


def test_http_headers_are_replayed_without_credentials():
    headers = email.message_from_string("Retry-After: 3\nSet-Cookie: a\nX-Api-Key: b\n")
    direct = replayed(urllib.error.HTTPError("url", 429, "slow down", headers, None))
    attached = replayed(ApiError(response=SimpleNamespace(headers=headers))).response
    for each in (direct.headers, attached.headers):
        assert (each["Retry-After"], each.get("other"), len(each)) == ("3", None, 1)


@pytest.mark.parametrize("library", ["httpx", "requests"])
def test_an_attached_response_keeps_its_class_and_its_methods(library):
    http, body = pytest.importorskip(library), json.dumps({"why": "x" * 3000}).encode()
    if library == "httpx":
        response = http.Response(402, content=body, request=http.Request("GET", "http://shop/"))
    else:
        response = http.Response()
        response.status_code, response._content = 402, body
    response._api_key = "hidden"
    assert response.text  # httpx then has the body twice
    with pytest.raises(Exception, match="402") as raised:
        response.raise_for_status()
    assert "hidden" not in str(stored_error(raised.value))
    copy = replayed(raised.value).response
    assert isinstance(copy, http.Response)
    assert replayed(replayed(raised.value)).response.text == copy.text  # from an enclosing step
    assert (copy.json(), copy.text, copy.content) == (response.json(), response.text, body)
    assert (bool(copy), hasattr(copy, "absent")) == (bool(response), False)


def test_a_copy_of_an_attached_object_runs_no_finalizer_and_has_no_private_attribute():
    class Client:
        def __init__(self):
            self.host, self._password = "shop", "hidden"

        def url(self):
            return f"https://{self.host}"

        def __del__(self):
            finalized.append(self.host)

    finalized, error = [], ApiError(response=Client())
    assert "hidden" not in str(stored_error(error))
    assert replayed(error).response.url() == "https://shop"
    assert finalized == []


def test_a_class_that_a_handler_defines_is_caught_in_each_of_its_runs():
    def define():
        class DeclinedError(KeyError):
            pass

        return DeclinedError

    kinds = [define(), define()]
    assert all(isinstance(replayed(kinds[0]()), each) for each in kinds)
    stored = stored_error(kinds[0]("card"))
    stored["python"] = stored["python"].replace("DeclinedError", "Removed")
    assert type(replayed_error(stored)) is KeyError


def test_large_cyclic_and_grouped_errors_keep_their_classes():
    cyclic = ValueError("é" * 100_000)
    cyclic.parts = [cyclic]
    cyclic.parts.append(cyclic.parts)
    assert isinstance(replayed(cyclic), ValueError)
    group = replayed(ExceptionGroup("many", [*(KeyError(n) for n in range(500)), cyclic]))
    assert group.subgroup(KeyError)
    assert group.subgroup(ValueError)


def test_a_validation_error_of_pydantic_is_caught_as_one():
    pydantic = pytest.importorskip("pydantic")
    with pytest.raises(pydantic.ValidationError) as raised:
        pydantic.TypeAdapter(list[int]).validate_python(["x"])
    copy = replayed(raised.value)
    assert isinstance(copy, pydantic.ValidationError)
    assert (str(copy), copy.errors()[0]["loc"]) == (str(raised.value), (0,))


def test_an_attached_object_keeps_its_truth_value():
    class Response:
        def __init__(self):
            self.status = 500

        def __bool__(self):
            return False

    error = OSError("down")
    error.response = Response()
    response = replayed_error(stored_error(error)).response
    assert (response.status, bool(response)) == (500, False)


def test_an_attached_object_keeps_the_fields_of_its_private_dict_without_credentials():
    class Details:
        def __init__(self, **fields):
            self._fields = fields

        def __getattr__(self, name):
            if name.startswith("_") or name not in self._fields:
                raise AttributeError(name)
            return self._fields[name]

    details = Details(
        code="no_funds", api_key="hidden", url="https://ann:hidden@bank", page="x" * 20_000
    )
    error = ApiError(response=details)
    assert "hidden" not in str(stored_error(error))
    copy = replayed(error).response
    assert (copy.code, hasattr(copy, "page"), hasattr(copy, "api_key")) == (
        "no_funds",
        False,
        False,
    )


def test_an_attached_mapping_keeps_its_items():
    error = ApiError(response=UserDict(Error={"Code": "NoSuchKey"}, token="hidden"))
    copy = replayed(error).response
    assert dict(copy) == {"Error": {"Code": "NoSuchKey"}}


def test_a_copy_matches_a_class_that_a_library_makes_after_it_was_raised():
    stored = stored_error(type("NoSuchKey", (ClientError,), {})("gone"))
    gc.collect()  # the new process has not made the class yet
    copy = replayed_error(stored)
    assert isinstance(copy, type("NoSuchKey", (ClientError,), {}))
    assert not isinstance(copy, type("NoSuchBucket", (ClientError,), {}))


@pytest.mark.parametrize("kind", [MissingExtra, Undecodable, Unsent])
def test_an_exception_that_was_stored_before_its_module_moved_keeps_its_class(kind):
    stored = json.dumps(stored_error(kind("why")))
    earlier = f"starling.{kind.__module__.rpartition('.')[2]}"
    assert kind.__module__ in stored
    copy = replayed_error(json.loads(stored.replace(kind.__module__, earlier)))
    assert (type(copy), str(copy)) == (kind, "why")
