"""Values above 64 KiB, between real nodes."""

from __future__ import annotations

import asyncio
import contextlib
import os
from typing import Any

import pytest

import starling
from starling.testing import PrivateMesh

LIMIT = 16 * 1024 * 1024
VALUES: dict[str, Any] = {
    "text": "é\n" * 100_000,
    "bytes": os.urandom(300_000),
    "rows": [{"n": n, "name": f"row {n}"} for n in range(20_000)],
    "items": [f"the item number {n}" for n in range(60_000)],  # parsed on a second thread
}


@pytest.mark.parametrize("kind", VALUES)
async def test_a_large_value_reaches_another_node_in_every_form(
    dev: PrivateMesh, kind: str
) -> None:
    value, name = VALUES[kind], f"large-{kind}"
    handled: asyncio.Queue[Any] = asyncio.Queue()
    async with starling.connect("ann") as ann, starling.connect(name, node="dev-2") as bob:
        bob.skill(name)(lambda data: data == value)

        @bob.on(name, group=name, since="start")
        async def handle(event: starling.Event) -> None:
            handled.put_nowait(event.data)

        assert await ann.offer(name, value) is True
        await ann.set(name, value, copies=3)
        record = await bob.get(name)
        assert record
        assert record.value == value
        await ann.publish(name, value)
        assert await asyncio.wait_for(handled.get(), 60) == value
        await ann.send(name, value)
        async for message in bob.mail():
            assert message.data == value
            break


async def test_a_worker_gets_several_payloads_of_the_full_size_at_once(dev: PrivateMesh) -> None:
    async with starling.connect("ann") as ann, starling.connect("bob", node="dev-2") as bob:

        @bob.skill("measure", slots=4)
        async def measure(text: str, task: starling.Task) -> list[Any]:
            return [text[0], len(text), task.attempt]

        async def offer(letter: str) -> Any:
            # On a busy machine, storing 48 MiB can outlast the 5 s that a node gives an offer.
            with contextlib.suppress(starling.OfferUnknown):
                return await ann.offer("measure", letter * LIMIT, id=f"measure-{letter}")
            return await ann.offer("measure", letter * LIMIT, id=f"measure-{letter}")

        offers = map(offer, "abc")
        assert await asyncio.gather(*offers) == [[letter, LIMIT, 1] for letter in "abc"]


async def test_a_value_above_the_limit_is_refused_with_that_limit(dev: PrivateMesh) -> None:
    value = "x" * (LIMIT + 1)
    async with starling.connect("ann") as mesh:
        for call in (mesh.set, mesh.publish, mesh.send, mesh.offer):
            with pytest.raises(starling.ValueTooLong, match=str(LIMIT)):
                await call("too-large", value)


async def test_update_changes_a_large_value(dev: PrivateMesh) -> None:
    async with starling.connect("ann") as mesh:
        await mesh.set("large-update", {"text": "x" * 100_000, "n": 1})
        await mesh.update("large-update", lambda old: {**old, "n": old["n"] + 1})
        record = await mesh.get("large-update")
        assert record
        assert record.value == {"text": "x" * 100_000, "n": 2}
