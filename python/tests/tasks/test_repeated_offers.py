"""Offers of a dead letter's id, inherited priority, and dependents of a stopped handler."""

import asyncio
import contextlib
import os
import subprocess
import threading
import uuid
from types import SimpleNamespace

import pytest

import starling
from starling.testing import PrivateMesh
from starling.transport.local_node import Broken, LocalNode

PATIENCE = 60


def run(story, **options):
    async def main():
        async with asyncio.timeout(PATIENCE), starling.connect("shop", **options) as mesh:
            await story(mesh, uuid.uuid4().hex[:12])

    asyncio.run(main())


def serve_refund(mesh, skill):
    """Returns the list of what the handler does. It pays, and is then dead-lettered."""
    effects = []

    @mesh.skill(skill)
    async def refund(_, task):
        effects.append("run")
        await task.step("pay", lambda: effects.append("pay"))
        raise starling.Reject("no address")

    return effects


@pytest.mark.parametrize(
    ("if_dead", "again"),
    [(None, []), ("restart", ["run", "pay"]), ("resume", ["run"]), ("keep", [])],
)
def test_if_dead_decides_what_a_new_offer_repeats(dev, if_dead, again):
    async def story(mesh, name):
        effects = serve_refund(mesh, name)
        for _ in range(2):
            with pytest.raises(starling.DeadLettered):
                await mesh.offer(name, id=name, if_dead=if_dead)
        assert effects == ["run", "pay", *again]

    run(story)


def test_a_dead_letter_without_steps_starts_over_with_its_step_keys(dev):
    async def story(mesh, name):
        keys = []

        @mesh.skill(name)
        async def refund(_, task):
            keys.append(task.step_key("pay"))
            raise starling.Reject("no address")

        for if_dead in None, None, "restart":
            with pytest.raises(starling.DeadLettered):
                await mesh.offer(name, id=name, if_dead=if_dead)
        assert keys[0] == keys[1] != keys[2]
        assert all(key.endswith("@" + keys[0][-16:]) for key in keys)

    run(story)


def test_a_retried_handler_repeats_its_offers_without_restarting_the_task(dev):
    async def story(mesh, name):
        effects = serve_refund(mesh, name)

        @mesh.skill(f"{name}-outer")
        async def outer(_, task):
            for _ in range(2):
                with contextlib.suppress(starling.DeadLettered):
                    await mesh.offer(name, id=name, if_dead="restart")
            if task.attempt == 1:
                raise starling.Retry(after=0.01)

        await mesh.offer(f"{name}-outer")
        assert effects.count("pay") == 2

    run(story)


def test_a_subtask_inherits_its_priority_unless_it_names_one(dev):
    async def story(mesh, name):
        @mesh.skill(name)
        async def part(_, task):
            return (await mesh.task(task.id)).document["offer"]["priority"]

        @mesh.skill(f"{name}-outer")
        async def outer(_, task):
            return [await task.offer(name, 1), await task.offer(name, 2, priority=0)]

        assert await mesh.offer(f"{name}-outer", priority=7) == [7, 0]

    run(story)


def test_a_clean_up_starts_when_the_grace_period_of_a_hanging_handler_ends(dev):
    async def story(mesh, name):
        began, released = threading.Event(), threading.Event()

        @mesh.skill(name, slots=2)
        def create(step):
            if step == "create":
                began.set()
                released.wait()

        await mesh.offer(name, "create", id=name, wait=False)
        await asyncio.to_thread(began.wait, PATIENCE)
        await mesh.cancel(name)
        try:
            await mesh.offer(name, "delete", after=name, when="failed", within=25)
        finally:
            released.set()

    run(story, grace=0.1)


def test_the_command_line_takes_if_dead_and_source(dev):
    async def story(mesh, name):
        effects = serve_refund(mesh, name)
        offer = ("task", "offer", name, "null", "--id", name, "--wait")
        for options in ("--source", "a"), ("--source", "a"), ("--if-dead", "resume"):
            assert (await asyncio.to_thread(dev.run, *offer, *options)).returncode == 7
        assert effects == ["run", "pay", "run"]

    run(story)


@pytest.mark.parametrize("age", [1, 4.9, 100])
def test_a_waiting_call_of_any_age_survives_a_short_restart(age):
    now = 0
    failures = [(age, Broken()), (2, starling.NodeUnreachable("it restarts", ""))]

    async def exchange(*_):
        nonlocal now
        if not failures:
            return 200, b'{"state": "done"}'
        seconds, error = failures.pop(0)
        now += seconds
        raise error

    async def main():
        node = LocalNode("unused", 5)
        node._loop, node._exchange = SimpleNamespace(time=lambda: now), exchange
        return await node._repeat(b"GET /v1/tasks/a/result HTTP/1.1", True, 1000, [])

    assert asyncio.run(main()) == {"state": "done"}


def test_the_command_for_a_result_survives_a_restart_of_its_node():
    with PrivateMesh(1) as nodes, nodes.as_default():
        nodes.run("task", "offer", "nobody", "1", "--id", "late")
        words = [os.environ["STARLING_PROGRAM"], "task", "result", "late"]
        with subprocess.Popen(words, stderr=subprocess.PIPE, text=True) as waiting:
            assert "is waiting" in waiting.stderr.readline()
            nodes.kill(1)
            nodes.restart(1)
            nodes.run("task", "cancel", "late")
            assert "was cancelled" in waiting.stderr.read()
