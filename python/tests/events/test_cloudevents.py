"""Events of the official SDK of CloudEvents, there and back.

scripts/python installs the SDK. Without it these tests are skipped, or fail when CI=true.
"""

from __future__ import annotations

import http.client
import json
import os
import socket
from typing import Any

import pytest

from starling.testing import PrivateMesh

if os.environ.get("CI") != "true":
    pytest.importorskip("cloudevents.core.bindings.http")

from cloudevents.core.bindings.http import (
    HTTPMessage,
    from_http_event,
    to_binary_event,
    to_structured_event,
)
from cloudevents.core.v1.event import CloudEvent


def ask(dev: PrivateMesh, method: str, path: str, message: HTTPMessage | None = None) -> Any:
    connection = http.client.HTTPConnection("localhost")
    connection.sock = socket.socket(socket.AF_UNIX)
    connection.sock.connect(dev.nodes()[0]["socket"])
    try:
        headers = message.headers if message else {}
        connection.request(method, path, message.body if message else None, headers)
        answer = connection.getresponse()
        document = json.loads(answer.read())
        assert answer.status == 200, document
        return document
    finally:
        connection.close()


@pytest.mark.parametrize("write", [to_binary_event, to_structured_event])
@pytest.mark.parametrize(
    ("data", "kind"),
    [
        ({"left": 3, "by": "Ännchen"}, "application/json"),
        ("ERROR: disk full", "text/plain"),
        (b"\x00\xff", "application/octet-stream"),
        ("no type is told", None),
        (None, None),
    ],
)
def test_an_event_of_the_sdk_comes_back(dev: PrivateMesh, write: Any, data: Any, kind: Any) -> None:
    attributes = {
        "type": f"sdk.{write.__name__}.{type(data).__name__}.{bool(kind)}",
        "source": "https://example.com/webhook",
        "subject": "Straße 1, 100 %",
        "partitionkey": "a",
    }
    if kind:
        attributes["datacontenttype"] = kind
    event = CloudEvent(attributes, data)
    published = ask(dev, "POST", "/v1/events", write(event))
    assert published["id"] == event.get_id()
    items = ask(dev, "GET", f"/v1/events/list?from=start&type={event.get_type()}")["items"]
    assert len(items) == 1
    body = json.dumps(items[0]).encode()
    back = from_http_event(HTTPMessage({"content-type": "application/cloudevents+json"}, body))
    for name, value in event.get_attributes().items():
        assert back.get_attributes()[name] == value, name
    assert back.get_data() == data
