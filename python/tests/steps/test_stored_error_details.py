"""The copy of an exception has private attributes, mappings, and classes made on first use."""

import sys
from collections import OrderedDict
from dataclasses import dataclass
from types import MappingProxyType, ModuleType, SimpleNamespace

import httpx
import pytest

from starling.steps.stored_errors import replayed_error, stored_error
from starling.workers.runs import reason_of
from starling.workers.tracebacks import traceback_of


class Fields:
    def __init__(self, **fields):
        self._fields = fields

    def __getattr__(self, name):
        if name.startswith("_") or name not in self._fields:
            raise AttributeError(name)
        return self._fields[name]

    def __getitem__(self, name):
        return self._fields[name]


class Record(dict):
    def __getattr__(self, name):
        try:
            return self[name]
        except KeyError:
            raise AttributeError(name) from None


class ServiceError(Exception):
    def __init__(self, detail=None):
        super().__init__("refused")
        self.detail = detail


def detail_of(detail):
    stored = stored_error(ServiceError(detail))
    assert "hidden" not in str(stored)
    assert sum(len(each.encode()) for each in stored.values()) < 16_000
    return replayed_error(stored).detail


def test_the_chain_of_causes_is_kept_even_if_it_is_a_circle():
    chain = [RuntimeError("top"), ValueError("upper"), OSError(2, "lower"), KeyError("root")]
    for error, cause in zip(chain, [*chain[1:], chain[0]], strict=True):
        error.__cause__ = cause
    copy = replayed_error(stored_error(chain[0])).__cause__.__cause__
    assert (type(copy), copy.errno, copy.__cause__.args) == (FileNotFoundError, 2, ("root",))


def test_a_request_keeps_its_url_without_its_secrets():
    url = "https://ann:hidden@shop.example/orders?key=hidden"
    request = httpx.Request("POST", url, headers={"Authorization": "hidden"}, json={"a": "hidden"})
    response = httpx.Response(404, request=request)
    stored = stored_error(httpx.HTTPStatusError("gone", request=request, response=response))
    assert "hidden" not in str(stored)
    copy = replayed_error(stored)
    for each in copy.request.url, copy.response.url:
        assert (each.host, each.path) == ("shop.example", "/orders")


@pytest.mark.parametrize("kind", [Fields, Record])
def test_fields_are_read_as_attributes_and_as_items(kind):
    copy = detail_of(kind(code="funds", card=Record(brand="visa"), body="x" * 50_000, job=print))
    assert (copy.code, copy["code"], copy.card.brand) == ("funds", "funds", "visa")
    assert isinstance(copy, kind)
    assert not hasattr(copy, "absent")


@pytest.mark.parametrize("kind", [OrderedDict, MappingProxyType])
def test_a_mapping_keeps_its_items(kind):
    assert detail_of(kind({"code": 7, 1: [2]})) == {"code": 7, 1: [2]}


@pytest.mark.parametrize("kind", [Fields, Record])
def test_credentials_are_left_out(kind):
    secrets = {"api_key": "hidden", "password": "hidden", "url": "db://ann:hidden@host"}
    secrets |= {"pairs": [(b"Authorization", b"hidden")], "inner": {"token": "hidden"}}
    assert detail_of(kind(code=1, sent="Bearer hidden", **secrets)).code == 1


def test_cyclic_and_wide_mappings_are_bounded():
    cyclic = Record(code=1)
    cyclic.update({f"self{n}": cyclic for n in range(50)})
    assert detail_of(cyclic).code == 1
    assert detail_of(Fields(code=1, **{f"field{n}": "x" * 20 for n in range(2000)})).code == 1


def test_a_class_that_the_except_clause_makes_catches_the_copy():
    def make(name):
        return type(name, (ServiceError,), {"__module__": "library.factory"})

    stored = stored_error(make("NoSuchKey")())
    stored["python"] = stored["python"].replace("NoSuchKey", "NoSuchBucket")
    for _ in range(2):  # the second time, an older class of the name is loaded
        try:
            raise replayed_error(stored)
        except make("Throttled"):
            pytest.fail("another class has caught the copy")
        except make("NoSuchBucket") as error:
            caught = str(error)
        assert caught == "refused"


def test_a_class_that_its_module_makes_on_first_use_is_found(monkeypatch):
    module, made = ModuleType("lazy_library"), SimpleNamespace()

    def make(name):
        if name != "LazyError":
            raise AttributeError(name)
        return vars(made).setdefault(name, type(name, (Exception,), {"__module__": "lazy_library"}))

    module.__getattr__ = make
    monkeypatch.setitem(sys.modules, "lazy_library", module)
    stored = stored_error(type("EagerError", (Exception,), {"__module__": "lazy_library"})())
    stored["python"] = stored["python"].replace("EagerError", "LazyError")
    assert isinstance(replayed_error(stored), module.LazyError)


class PreparedRequest:
    def __init__(self):
        self.method, self.url, self.body = "POST", "https://bank/login", b"hidden"


@dataclass
class Settings:
    login: dict[str, str]


@pytest.mark.parametrize(
    "attached",
    [
        {"request": PreparedRequest()},
        {"sent": PreparedRequest()},
        {"request": {"method": "POST", "json": {"card": "hidden"}}},
        {"request": "hidden"},
        {"request_body": "hidden"},
        {"details": {"request": {"data": "hidden"}}},
        {"client": SimpleNamespace(api_key="hidden", retries=2)},
        {"access_token": "hidden"},
        {"url": "https://bank/login?api_key=hidden"},
        {"url": "https://bank/login?code=hidden"},
        {"settings": Settings({"password": "hidden"})},
    ],
)
def test_no_request_body_or_credential_is_stored(attached):
    error = OSError("bad token", 401)
    vars(error).update(attached, key="order/17", max_tokens=90, request_id="r-1")
    stored = stored_error(error)
    assert "hidden" not in str(stored)
    assert "aGlkZGVu" not in str(stored)  # as bytes
    copy = replayed_error(stored)
    assert (copy.args, copy.key, copy.max_tokens) == (error.args, "order/17", 90)
    assert copy.request_id == "r-1"


@pytest.mark.parametrize(
    ("url", "shown"),
    [
        ("https://model/v1?alt=sse&key=hidden&n=2", "https://model/v1?alt=***&key=***&n=***"),
        ("/file?X-Amz-Signature=hidden", "/file?X-Amz-Signature=***"),
        ("postgres://shop:hidden@hidden@db:5432/shop", "postgres://shop:***@db:5432/shop"),
        ("https://shop:8443/a@b?sig=hidden", "https://shop:8443/a@b?sig=***"),
    ],
)
def test_the_text_of_an_error_is_stored_without_the_secrets_of_its_url(url, shown):
    error = ConnectionError(f"503 for url '{url}'")
    error.__cause__ = OSError(url)
    stored = stored_error(error)
    assert "hidden" not in str(stored) + reason_of(error) + traceback_of(error)
    copy = replayed_error(stored)
    assert (type(copy), str(copy)) == (ConnectionError, f"503 for url '{shown}'")
