"""Consumers of a group that receive deliveries beyond their slots, and acknowledge them jointly."""

from __future__ import annotations

import asyncio
import time
from collections import defaultdict
from typing import Any

import pytest

import starling
from starling.testing import PrivateMesh
from starling.workers.prefetch import WAIT_MAX, JointAcks, Prefetched

SUBJECTS = 100


async def publish_many(mesh: starling.Mesh, type: str, count: int) -> None:
    for first in range(0, count, SUBJECTS):
        numbers = range(first, first + SUBJECTS)
        await asyncio.gather(*(mesh.publish(type, n, subject=f"s{n % SUBJECTS}") for n in numbers))


async def test_deliveries_start_in_order_as_slots_become_free() -> None:
    started: list[str] = []
    returned: list[str] = []
    waiting = Prefetched(2, lambda work: started.append(work["id"]), returned.extend)
    for id in "abcde":
        waiting.take({"id": id})
    assert started == ["a", "b"]
    waiting.stop("c")
    waiting.on_handler_ended()
    assert (started, returned) == (["a", "b", "d"], ["c"])
    while returned == ["c"]:
        await asyncio.sleep(0.01)
    waiting.on_handler_ended()
    assert (started, returned) == (["a", "b", "d"], ["c", "e"])


async def test_deliveries_that_waited_for_a_blocked_loop_go_back_unstarted() -> None:
    started: list[str] = []
    returned: list[str] = []
    waiting = Prefetched(1, lambda work: started.append(work["id"]), returned.extend)
    for id in "abc":
        waiting.take({"id": id})
    time.sleep(1.5 * WAIT_MAX)
    waiting.on_handler_ended()
    waiting.take({"id": "d"})
    assert (started, returned) == (["a", "d"], ["b", "c"])


@pytest.mark.parametrize("fails", [False, True])
async def test_acknowledgements_that_wait_for_a_request_share_the_next(fails: bool) -> None:
    requests: list[list[str]] = []

    async def post(ids: list[str]) -> None:
        requests.append(list(ids))
        await asyncio.sleep(0)
        if fails:
            raise starling.Invalid("refused", "report each delivery")

    acks = JointAcks(1, post)
    assert await asyncio.gather(*map(acks.send, "abcd")) == [not fails] * 4
    assert requests == [["a"], ["b", "c", "d"]]


async def test_a_backlog_keeps_the_slots_the_order_and_the_attempts(dev: PrivateMesh) -> None:
    """Some handlers are slow, so prefetched deliveries go back to the node on the way."""
    count, slots = 6 * SUBJECTS, 2
    handled: dict[str | None, list[tuple[int, int]]] = defaultdict(list)
    running = most = total = 0
    has_all = asyncio.Event()
    async with starling.connect("ann") as mesh:
        await publish_many(mesh, "ahead.work", count)

        @mesh.on("ahead.work", group="ahead", since="start", slots=slots)
        async def handle(event: starling.Event) -> None:
            nonlocal running, most, total
            running += 1
            total += 1
            most = max(most, running)
            handled[event.subject].append((event.data, event.attempt))
            await asyncio.sleep(0.25 if total in (300, 301) else 0)
            running -= 1
            if total == count:
                has_all.set()

        await has_all.wait()
    assert most == slots
    assert handled == {
        f"s{s}": [(n, 1) for n in range(s, count, SUBJECTS)] for s in range(SUBJECTS)
    }


async def test_one_report_covers_several_deliveries(dev: PrivateMesh) -> None:
    async with starling.connect("ann") as mesh:
        for subject in "abc":
            await mesh.publish("joint.work", subject, subject=subject)
        node, path = mesh._node, "/v1/groups/joint/report"
        stream = await node.open_stream("/v1/groups/joint/serve?type=joint.work&from=start")

        async def deliveries() -> list[dict[str, Any]]:
            works: list[dict[str, Any]] = []
            while len(works) < 3:
                name, document = await stream.next()
                works += [document] if name == "work" else []
            return works

        first, *others = (work["id"] for work in await deliveries())
        for field, wrong in (("also", {"output": 1}), ("started", {"started": False})):
            with pytest.raises(starling.Invalid) as refused:
                await node.call("POST", path, {"id": first, "also": others, **wrong})
            assert refused.value.field == field
        back = {"id": first, "also": others, "end": "released", "started": False}
        assert await node.call("POST", path, back) == {"counts": True}
        again = await deliveries()
        assert [work["attempt"] for work in again] == [1, 1, 1]
        with_stale = {"id": first, "also": [work["id"] for work in again]}
        assert await node.call("POST", path, with_stale) == {"counts": False}
        while next(each.lag for each in await mesh.groups() if each.group == "joint") > 0:
            await asyncio.sleep(0.01)
        stream.close()
