"""Forks, second event loops, and handlers whose node restarts or refuses them."""

from __future__ import annotations

import asyncio
import signal
import subprocess
import sys
import threading
import time
from typing import Any

import pytest
from conftest import PATIENCE
from fake_node import fake_node

import starling
from starling.testing import PrivateMesh

FORKS = {
    "a blocking client works in a child": """
mesh = starling.connect_sync("ann")
def child():
    with mesh.lease("fork-child"):
        mesh.set("fork/blocking", 1)
in_child(child)
assert mesh.get("fork/blocking").value == 1
""",
    "an asyncio client works in each loop of a child": """
async def main():
    async with starling.connect("ann") as mesh:
        def child():
            for _ in range(2):
                asyncio.run(mesh.add("fork/asyncio", 1))
            asyncio.run(mesh.close())
        in_child(child)
        assert (await mesh.get("fork/asyncio")).value == 2
asyncio.run(main())
""",
    "a child that leaves the parent's blocks releases nothing": """
with starling.connect_sync("ann") as mesh, mesh.lease("fork-kept"), mesh.claim(["fork/**"]):
    if os.fork() == 0:
        sys.exit(0)
    assert os.wait()[1] == 0
    with starling.connect_sync("bob") as bob:
        for lock in (bob.lease("fork-kept"), bob.claim(["fork/a"])):
            with contextlib.suppress(starling.Conflict), lock:
                sys.exit(f"{lock} was free")
""",
    "a child serves the parent's handlers once it asks to": """
mesh = starling.connect_sync("ann")
mesh.skill("fork-pid")(lambda _: os.getpid())
mesh.ready()
def child():
    mesh.ready()
    while mesh.offer("fork-pid") != os.getpid():
        os.write(done, b"x")
told, done = os.pipe()
process = multiprocessing.get_context("fork").Process(target=child)
process.start()
os.close(done)
os.read(told, 1)
mesh.close()
process.join()
assert process.exitcode == 0
""",
    "SIGTERM to a pool's child ends it, and not the worker": """
async def main():
    async with starling.connect("ann") as mesh:
        running = asyncio.create_task(mesh.run())
        await asyncio.sleep(0)
        fork = multiprocessing.get_context("fork")
        begun = fork.Event()
        process = fork.Process(target=lambda: (begun.set(), time.sleep(600)))
        process.start()
        begun.wait()
        process.terminate()
        process.join()
        await mesh.status()
        assert (process.exitcode, running.done()) == (-15, False)
asyncio.run(main())
""",
    "sys.exit in a task of a handler does not end the blocking client": """
with starling.connect_sync("ann") as mesh:
    async def leave():
        sys.exit(1)
    @mesh.skill("inner-exit")
    async def handler(task):
        return task.attempt if task.attempt > 1 else await asyncio.create_task(leave())
    assert mesh.offer("inner-exit") == 2
""",
}
PRELUDE = """
import asyncio, contextlib, multiprocessing, os, sys, time, starling
def in_child(target):
    process = multiprocessing.get_context("fork").Process(target=target)
    process.start()
    process.join()
    assert process.exitcode == 0
"""


@pytest.mark.parametrize("case", FORKS)
def test_program(dev: PrivateMesh, case: str) -> None:
    words = [sys.executable, "-c", PRELUDE + FORKS[case]]
    done = subprocess.run(words, capture_output=True, text=True, timeout=PATIENCE)
    assert done.returncode == 0, done.stderr


def test_a_child_does_not_keep_the_lease_of_its_dead_parent(dev: PrivateMesh) -> None:
    program = """
with starling.connect_sync("ann") as mesh, mesh.lease("fork-orphan"):
    if os.fork() == 0:
        sys.stdin.read()
        os._exit(0)
    os.kill(os.getpid(), 9)
"""
    with subprocess.Popen([sys.executable, "-c", PRELUDE + program], stdin=subprocess.PIPE) as ann:
        assert ann.wait(PATIENCE) == -signal.SIGKILL
        with starling.connect_sync("bob") as bob, bob.lease("fork-orphan", timeout=30) as lease:
            assert lease.is_held


async def test_a_call_from_a_second_loop_is_refused_before_it_is_sent() -> None:
    async with fake_node(lambda *_: {}) as (node, where), starling.connect("a", node=where) as mesh:
        for call in (mesh.add("a", 1), mesh.send("b", 1), mesh.ready(), mesh.close()):
            with pytest.raises(starling.Invalid, match="another event loop"):
                await asyncio.to_thread(asyncio.run, call)
        assert node.asked == []


async def test_run_raises_when_the_node_ends_a_handler_for_good() -> None:
    events = [("member", {}), ("error", {"name": "group_missing", "message": "it was removed"})]
    async with fake_node(lambda *_: events) as (_, where), starling.connect(node=where) as mesh:
        mesh.on("a", group="g")(print)
        with pytest.raises(starling.GroupMissing):
            await mesh.run()


async def test_a_handler_that_cancels_its_own_task_is_still_reported(dev: PrivateMesh) -> None:
    async with starling.connect() as mesh:

        @mesh.skill("self-cancel")
        async def handler(number: int) -> int:
            task = asyncio.current_task()
            assert task is not None
            task.cancel()
            return number

        assert [await mesh.offer("self-cancel", n) for n in (1, 2)] == [1, 2]


@pytest.mark.parametrize("limit", [None, 600])
def test_runs_of_a_subject_do_not_overlap_after_a_restart(dev: PrivateMesh, limit: Any) -> None:
    name, steps, go_on = f"overlap-{limit}", [], threading.Event()
    with starling.connect_sync("ann", node="dev-3", timeout=PATIENCE) as mesh:

        @mesh.on(name, group=name, run_limit=limit)
        def handle(event: starling.Event) -> None:
            steps.append("begin")
            go_on.wait(PATIENCE)
            steps.append("end")

        mesh.ready()
        mesh.publish(name, subject="a")
        while not steps:
            time.sleep(0.01)
        dev.kill(3, restart_after=0)
        end = time.monotonic() + PATIENCE
        while not any(each.group == name and each.document["repeated"] for each in mesh.groups()):
            assert time.monotonic() < end
            time.sleep(0.05)
        go_on.set()
        mesh.publish(name, subject="a", seen_by=name, timeout=30)
    assert steps == ["begin", "end"] * 3


async def test_dead_events_are_listed_requeued_and_dropped(dev: PrivateMesh) -> None:
    handled: list[int] = []
    is_fixed = False

    async def dead(mesh: starling.Mesh, count: int) -> list[starling.DeadEvent]:
        while len(found := await mesh.dead_events("admin")) != count:
            await asyncio.sleep(0.02)
        return found

    async def has_handled(*numbers: int) -> None:
        while handled != list(numbers):
            await asyncio.sleep(0.01)

    async with starling.connect("ann") as mesh, starling.connect("bob") as worker:

        @worker.on("admin.raw", group="admin", attempts=2, backoff=0.001)
        async def handle(event: starling.Event) -> None:
            if not is_fixed:
                raise ValueError(f"attempt {event.attempt}")
            handled.append(event.data)

        await worker.ready()
        for number in range(3):
            await mesh.publish("admin.raw", number)
        letters = await dead(mesh, 3)
        assert {each.reason for each in letters} == {"ValueError: attempt 2"}
        await mesh.reset_group("admin", time.time() + 0.1)  # it replays none of them
        assert [each.dead for each in await mesh.groups() if each.group == "admin"] == [3]
        is_fixed = True
        assert await mesh.requeue_events("admin", letters[1]) == 1
        await has_handled(1)
        await mesh.drop_dead_event(letters[0])
        await dead(mesh, 1)
        assert await mesh.requeue_events("admin") == 1
        await has_handled(1, 2)
        await mesh.reset_group("admin")
        await has_handled(1, 2, 0, 1, 2)
        await worker.close()
        while any(each.group == "admin" and each.members for each in await mesh.groups()):
            await asyncio.sleep(0.02)
        await mesh.remove_group("admin")
        while "admin" in [each.group for each in await mesh.groups()]:
            await asyncio.sleep(0.02)


def test_the_event_of_a_stuck_thread_goes_to_another_consumer(dev: PrivateMesh) -> None:
    program = """
with starling.connect_sync("ann", grace=0.2) as mesh:
    @mesh.on("hang", group="hang", run_limit=0.2, slots=2, since="start")
    def hang(event):
        print("begun", flush=True)
        time.sleep(600)
    mesh.publish("hang", subject="a")
    mesh.run()
"""
    words = [sys.executable, "-c", PRELUDE + program]
    with subprocess.Popen(words, stdout=subprocess.PIPE, text=True) as ann:
        try:
            assert ann.stdout
            assert ann.stdout.readline() == "begun\n"
            handled = threading.Event()
            with starling.connect_sync("bob", node="dev-2") as bob:
                bob.on("hang", group="hang")(lambda _: handled.set())
                assert handled.wait(PATIENCE)
            assert ann.poll() is None  # it has a slot left
        finally:
            ann.kill()
        assert ann.stdout.read() == ""
