"""Attributes that other producers set never end or mislead a subscriber or a group."""

from __future__ import annotations

import asyncio
from datetime import UTC, datetime
from typing import Any

import pytest

import starling
from starling.testing import PrivateMesh

NOON = datetime(2026, 1, 2, 12, 0, 0, tzinfo=UTC)
TIMES = [
    ("2026-01-02t12:00:00z", NOON),
    ("2026-01-02 12:00:00-00:00", NOON),
    ("2026-01-02T13:30:00+01:30", NOON),
    ("2026-01-02T12:00:00.123456789012Z", NOON.replace(microsecond=123456)),
    ("2016-12-31T23:59:60Z", datetime(2016, 12, 31, 23, 59, 59, 999999, UTC)),
    ("2016-12-31t15:59:60.5-08:00", datetime(2016, 12, 31, 23, 59, 59, 999999, UTC)),
    ("0000-01-01T00:00:00Z", None),
    ("2026-02-30T12:00:00Z", None),
    ("noon", None),
    (1767355200, None),
]
NAMES = "time source agent reason attempt late behind place trace traceparent data_base64 type"
ODD_VALUES: list[Any] = [None, 7, "a", "x" * 300, ["a"], {"a": b"1"}]


async def received(
    name: str, how: dict[str, Any], attributes: list[dict[str, Any]]
) -> list[starling.Event]:
    """Publishes an event for each set of attributes. The handler writes, under its trace."""
    events: asyncio.Queue[starling.Event] = asyncio.Queue()
    async with starling.connect("") as mesh:

        @mesh.on(name, **how)
        async def handle(given: Any) -> None:
            await mesh.set(name, 1)
            for event in given if "batch" in how else [given]:
                events.put_nowait(event)

        await mesh.ready()
        for number, each in enumerate(attributes):
            await mesh.publish(name, number, attributes=each)
        return [await events.get() for _ in attributes]


READERS = pytest.mark.parametrize("how", [{}, {"group": "one"}, {"group": "many", "batch": 8}])


@READERS
async def test_every_timestamp_is_delivered(dev: PrivateMesh, how: dict[str, Any]) -> None:
    how = how and {**how, "group": "times-" + how["group"]}
    events = await received(f"times.{len(how)}", how, [{"time": text} for text, _ in TIMES])
    assert [(event.document["time"], event.time) for event in events] == TIMES


@READERS
async def test_odd_extensions_are_delivered(dev: PrivateMesh, how: dict[str, Any]) -> None:
    attributes = [{name: value} for name in NAMES.split() for value in ODD_VALUES]
    events = await received(f"odd.{len(how)}", how, attributes)
    assert [event.data for event in events] == list(range(len(attributes)))
    for event in events:
        assert (event.attempt, event.behind) == (1, False)
        assert {type(event.agent), type(event.reason), type(event.source)} == {str}
