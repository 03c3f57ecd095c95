"""Stories stay true when steps are lost, tasks end badly, or handlers commit writes."""

from __future__ import annotations

import asyncio
import os
import signal
import sys
from typing import Any

import pytest

import starling
from starling.testing import PrivateMesh

DYING_WORKER = """
import asyncio, os, starling

async def main():
    async with starling.connect("bob", node=2) as bob:
        @bob.skill("edges-lost")
        async def work(job):
            os._exit(0)
        await asyncio.sleep(60)

asyncio.run(main())
"""


async def step_of(mesh: starling.Mesh, thing: str, **fields: str) -> Any:
    """Waits until the story has a step with these fields, and returns it."""
    while True:
        for step in await mesh.why(thing):
            if all(getattr(step, name) == value for name, value in fields.items()):
                return step
        await asyncio.sleep(0.05)


async def target_of(mesh: starling.Mesh, key: str) -> dict[str, Any]:
    story = await mesh.request("GET", f"/v1/why/{key}")
    return next(step for step in story["items"] if step["id"] == story["target"])


async def test_what_a_handler_commits_stays_in_its_trace(dev: PrivateMesh) -> None:
    async with starling.connect("ann", node=1) as ann, starling.connect("bob", node=2) as bob:

        @bob.on("edges.order", group="edges", out="edges.booked")
        async def book(event: starling.Event[Any]) -> int:
            event.set("edges/last", event.subject)
            event.set(f"edges/{event.subject}", 1)
            return 1

        async def order(name: str) -> tuple[str, str]:
            async with ann.trace(name) as trace:
                await ann.publish("edges.order", subject=name)
            return name, trace.id

        await bob.ready()
        # One commit has a single handler, and later ones usually have several.
        orders = [await order("first")]
        await step_of(ann, orders[0][1], subject="edges/first")
        orders += await asyncio.gather(*(order(f"o{number}") for number in range(12)))
        for name, trace in orders:
            handler = await step_of(ann, trace, kind="handle")
            for what in (f"set edges/{name}", "set edges/last", "published edges.booked"):
                step = await step_of(ann, trace, what=what)
                assert (step.trace, step.causes) == (trace, [handler.id])
        entry = (await bob.request("GET", "/v1/state/edges/first"))["items"][0]
        assert entry["traceparent"].split("-")[1] == orders[0][1]


async def test_a_write_whose_step_is_lost_is_still_the_newest() -> None:
    # The crash usually loses the last steps. The answers must be the same if it does not.
    with PrivateMesh(1) as mesh:
        async with mesh.connect("ann") as ann:
            await ann.apply_policy({"records": {"strict/": {"strict": True}}})
            for key in ("gone", "kept", "strict/gone", "strict/kept"):
                await ann.set(key, 1, reason="old")
            await ann.delete("strict/gone", reason="old")
            await ann.add("count", 1, reason="old")
            for key, element in (("tags", "a"), ("tags", "b"), ("emptied", "a")):
                await ann.insert(key, element, reason="old")
            await ann.why("gone")  # stores the steps so far
            pid = mesh.nodes()[0]["pid"]
            await ann.set("strict/gone", 2, reason="old")
            await asyncio.gather(
                ann.delete("gone", reason="new"),
                ann.delete("strict/gone", reason="new"),
                ann.set("kept", 2, reason="new"),
                ann.set("strict/kept", 2, reason="new"),
                ann.add("count", 5, reason="new"),
                ann.remove("tags", "a", reason="new"),
                ann.remove("emptied", "a", reason="new"),
            )
            os.kill(pid, signal.SIGKILL)
        mesh.restart(1)
        async with mesh.connect("bob") as bob:
            for key in ("gone", "strict/gone", "kept", "strict/kept", "count", "tags", "emptied"):
                step = await target_of(bob, key)
                kind = "erase" if key.endswith("gone") else "write"
                assert (key, step["kind"], step["agent"], step["reason"]) == (
                    key,
                    kind,
                    "ann",
                    "new",
                )


async def test_a_version_of_another_key_is_refused(dev: PrivateMesh) -> None:
    async with starling.connect("ann", node=1) as ann:
        for key, reason in (("edges/a", "first"), ("edges/a", "second"), ("edges/b", "other")):
            await ann.set(key, 1, reason=reason)
        own, foreign = [
            (await ann.request("GET", f"/v1/history/{key}"))["items"][-1]["version"]
            for key in ("edges/a", "edges/b")
        ]
        assert [step.reason for step in await ann.why("edges/a", version=own)] == ["first"]
        with pytest.raises(starling.Invalid, match="is not a version of 'edges/a'"):
            await ann.why("edges/a", version=foreign)


async def test_a_dead_letter_says_why_and_when_it_is_dropped(dev: PrivateMesh) -> None:
    async with starling.connect("ann", node=1) as ann:

        @ann.skill("edges-fail")
        async def fail(job: int) -> None:
            raise ValueError("out of paper")

        await ann.ready()
        late = await ann.offer("edges-nobody", 1, wait=False, within=0.05)
        failed = await ann.offer("edges-fail", 1, wait=False, attempts=1)
        for task, reason in ((late, "deadline"), (failed, "out of paper")):
            step = await step_of(ann, task.id, detail="dead-lettered")
            assert (step.kind, reason in step.reason) == ("failure", True)
            while (await ann.task(task.id)).state != "dead":
                await asyncio.sleep(0.05)
            dev.run("dead", "drop", task.id).check_returncode()
            await step_of(ann, task.id, detail="dead letter dropped")


async def test_an_attempt_fails_when_its_worker_is_lost(dev: PrivateMesh) -> None:
    async with starling.connect("ann", node=1) as ann:
        task = await ann.offer("edges-lost", 1, wait=False)
        worker = await asyncio.create_subprocess_exec(sys.executable, "-c", DYING_WORKER)
        await worker.wait()
        step = await step_of(ann, task.id, kind="failure")
        assert step.what == "failed edges-lost"
        await ann.cancel(task.id)


async def test_a_cancellation_is_one_step_that_names_its_agent(dev: PrivateMesh) -> None:
    async with starling.connect("ann", node=1) as ann, starling.connect("bob", node=2) as bob:
        first, second = [await ann.offer("edges-idle", job, wait=False) for job in (1, 2)]
        await bob.cancel(first.id, "withdrawn")
        await ann.cancel(first.id, "again")
        dev.run("task", "cancel", second.id, "--as", "eva", "--reason", "late").check_returncode()
        for task, author in ((first, ("bob", "withdrawn")), (second, ("eva", "late"))):
            await step_of(ann, task.id, kind="cancel", agent=author[0], reason=author[1])
            assert [step.kind for step in await ann.why(task.id)].count("cancel") == 1
