"""A blocking call has the same outcome whether its own thread or the event loop makes it."""

from __future__ import annotations

import asyncio
import os
import signal
import subprocess
import sys
import threading
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from typing import Any

import pytest
from conftest import PATIENCE, open_files
from fake_node import DROP, HANG, FakeNode, fake_node

import starling
from starling.client.loop_thread import LoopThread
from starling.testing import PrivateMesh
from starling.transport import direct, local_node

WRITTEN = {"version": "1"}
LARGE = "x" * 300_000


def entry(value: Any) -> Any:
    return {"items": [{"key": "a", "value": value, "version": "1"}]}


@contextmanager
def scripted(answer: Callable[..., Any], **options: Any) -> Iterator[tuple[FakeNode, Any]]:
    """A fake node in a thread of its own, and a blocking client of it."""
    before, thread, served = open_files(), LoopThread(), fake_node(answer)
    node, where = thread.run(served.__aenter__())
    try:
        with starling.connect_sync("ann", node=where, **options) as mesh:
            yield node, mesh
    finally:
        thread.run(served.__aexit__(None, None, None))
        thread.close()
    assert not open_files() - before


@pytest.fixture(params=["loop", "caller", "passed on"])
def pause(request: pytest.FixtureRequest, monkeypatch: pytest.MonkeyPatch) -> float:
    """Selects the thread that reads the response, and returns the delay of the fake node."""
    if request.param == "loop":
        monkeypatch.setattr(direct, "SOCKETS_MAX", 0)
    monkeypatch.setattr(direct, "PATIENCE", 0.001 if request.param == "passed on" else PATIENCE)
    return 0.01 if request.param == "passed on" else 0.0


def read(mesh: Any) -> Any:
    return mesh.get("a").value


def write(mesh: Any) -> Any:
    return mesh.set("a", 1)


def write_with_id(mesh: Any) -> Any:
    return mesh.set("a", 1, id="once")


# The call, the responses to all requests that it may send, and its result or error.
CASES = {
    "read": (read, [entry(5)], 5),
    "large read": (read, [entry(LARGE)], LARGE),
    "missing key": (read, [(404, {"name": "key_missing"})], None),
    "lost read": (read, [DROP, entry(5)], 5),
    "write": (write, [WRITTEN], "1"),
    "refused write": (write, [(412, {"name": "conflict"})], ("conflict", "no")),
    "failed write": (write, [(503, {"name": "no_quorum"})], ("no_quorum", "no")),
    "node not ready": (write, [(503, {"name": "not_ready"}), WRITTEN], "1"),
    "lost write": (write, [DROP], ("connection_lost", "unknown")),
    "lost write with id": (write_with_id, [DROP, WRITTEN], "1"),
    "refusal after loss": (
        write_with_id,
        [DROP, (412, {"name": "conflict"})],
        ("conflict", "unknown"),
    ),
}


@pytest.mark.parametrize("case", CASES)
def test_each_thread_gives_a_call_the_same_outcome(case: str, pause: float) -> None:
    call, responses, expected = CASES[case]
    left = [*responses, entry("next")]
    with scripted(lambda *_: time.sleep(pause) or left.pop(0)) as (node, mesh):
        try:
            outcome = call(mesh)
        except starling.Error as error:
            outcome = error.name, error.changed
        assert outcome == expected
        assert node.asked == node.asked[:1] * len(responses)
        assert read(mesh) == "next"


def test_a_task_factory_can_await_a_call_that_has_begun(pause: float) -> None:
    """A worker installs such a factory, and so do some tools for tracing."""

    async def awaiting(call: Any) -> Any:
        return await call

    def factory(loop: Any, call: Any, **options: Any) -> Any:
        return asyncio.Task(awaiting(call), loop=loop, **options)

    with scripted(lambda *_: time.sleep(pause) or WRITTEN) as (node, mesh):
        mesh._loop._loop.set_task_factory(factory)
        assert (write(mesh), len(node.asked)) == ("1", 1)


def test_a_silent_node_gets_a_write_once_and_times_out(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(direct, "PATIENCE", 0.001)
    with scripted(lambda *_: HANG) as (node, mesh), monkeypatch.context() as patch:
        patch.setattr(local_node, "GRACE", 0.0)
        patch.setattr(mesh._mesh._node, "timeout", 0.05)
        with pytest.raises(starling.TimedOut) as caught:
            write(mesh)
        while not node.asked:
            time.sleep(0.001)
    assert (caught.value.changed, len(node.asked)) == ("unknown", 1)


def test_an_interrupted_call_leaves_its_response_to_no_other(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    def answer(method: str, path: str, fields: Any) -> Any:
        if method == "GET":
            return entry(5)
        signal.pthread_kill(threading.main_thread().ident, signal.SIGUSR1)
        return HANG

    monkeypatch.setattr(direct, "PATIENCE", 5.0)  # Python may notice a signal only after the wait
    earlier = signal.signal(signal.SIGUSR1, signal.default_int_handler)
    try:
        with scripted(answer, timeout=PATIENCE) as (node, mesh):
            with pytest.raises(KeyboardInterrupt):
                write(mesh)
            assert read(mesh) == 5
    finally:
        signal.signal(signal.SIGUSR1, earlier)
    assert [method for method, _, _ in node.asked] == ["PUT", "GET"]


def test_closing_the_client_leaves_the_outcome_of_a_write_unknown(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    def answer(*_: Any) -> Any:
        arrived.set()
        closed.wait(PATIENCE)
        return DROP

    monkeypatch.setattr(direct, "PATIENCE", PATIENCE)
    arrived, closed = threading.Event(), threading.Event()
    with scripted(answer) as (_, mesh), ThreadPoolExecutor() as pool:
        writing = pool.submit(write, mesh)
        assert arrived.wait(PATIENCE)
        mesh.close()
        closed.set()
        error = writing.exception(PATIENCE)
    assert (error.name, error.changed) == ("connection_lost", "unknown")


def test_simple_calls_need_no_event_loop(dev: PrivateMesh, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(direct, "PATIENCE", PATIENCE)
    with starling.connect_sync("ann") as mesh, mesh.trace("because") as trace:
        mesh.set("direct/first", 1)  # the event loop records the step of the trace
        with monkeypatch.context() as patch:
            patch.setattr(LoopThread, "run", None)
            mesh.set("direct/a", {"n": 1})
            mesh.patch("direct/a", {"m": 2})
            mesh.write([("add", "direct/sum", 2), ("delete", "direct/first")])
            assert [each.value for each in mesh.ls("direct/")] == [{"n": 1, "m": 2}, 2]
            record = mesh.get("direct/a")
    assert (record.reason, record.document["trace"]) == ("because", trace.id)


def test_threads_get_their_own_responses(dev: PrivateMesh) -> None:
    def echo(number: int) -> int:
        mesh.set(f"direct-threads/{number}", number)
        return mesh.get(f"direct-threads/{number}").value

    with starling.connect_sync() as mesh, ThreadPoolExecutor(2 * direct.SOCKETS_MAX) as pool:
        assert list(pool.map(echo, range(100))) == list(range(100))


@pytest.mark.filterwarnings("ignore:.*fork.*:DeprecationWarning")
def test_a_forked_child_does_not_use_the_sockets_of_its_parent(dev: PrivateMesh) -> None:
    def reads_its_own(key: str) -> bool:
        return all(mesh.get(key).value == key for _ in range(50))

    with starling.connect_sync() as mesh:
        mesh.write([("set", key, key) for key in ("direct-parent", "direct-child")])
        if (child := os.fork()) == 0:
            try:
                os._exit(0 if reads_its_own("direct-child") else 1)
            finally:
                os._exit(2)
        assert reads_its_own("direct-parent")
        assert os.waitpid(child, 0)[1] == 0


def test_a_write_without_an_id_follows_a_restart_of_the_node() -> None:
    with PrivateMesh(1) as private, private.connect_sync() as mesh:
        mesh.add("sum")
        private.kill(1)
        private.restart(1)
        mesh.add("sum")
        assert mesh.get("sum").value == 2


def test_interrupts_at_any_moment_leave_the_loop_usable() -> None:
    program = """
import random, signal, time, warnings
from starling.client.loop_thread import LoopThread

async def one():
    return 1

warnings.simplefilter("ignore")
random.seed(1)
thread = LoopThread()
signal.signal(signal.SIGALRM, signal.default_int_handler)
for _ in range(2000):
    try:
        signal.setitimer(signal.ITIMER_REAL, random.uniform(0.00002, 0.0004))
        until = time.monotonic() + 0.1  # Python drops an interrupt that hits a finalizer
        while time.monotonic() < until:
            assert thread.run(one()) == 1
        signal.setitimer(signal.ITIMER_REAL, 0)
    except KeyboardInterrupt:
        pass
assert thread.run(one()) == 1
"""
    subprocess.run([sys.executable, "-c", program], check=True, timeout=4 * PATIENCE)
