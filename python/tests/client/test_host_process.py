"""The client beside other code that wraps threads or forks. Each program has a fresh process."""

import os
import subprocess
import sys

import pytest
from conftest import PATIENCE

from starling.testing import PrivateMesh

WRAPPERS = """
import concurrent.futures as futures, multiprocessing.pool, threading
import starling
from starling.steps import step_ids, step_pools

def methods():
    owners = threading.Thread, multiprocessing.process.BaseProcess, multiprocessing.pool.Pool
    owners += futures.Future, futures.ThreadPoolExecutor, futures.ProcessPoolExecutor
    return [each for owner in owners for each in vars(owner).values() if hasattr(each, "__code__")]

def wrap_as_sentry_does():
    plain = threading.Thread.start
    def start(thread, *, extra=None):
        body = getattr(thread.run, "__func__", thread.run)
        thread.run = lambda: body(threading.current_thread())
        plain(thread)
    threading.Thread.start = start

def in_thread(**options):
    seen = []
    thread = threading.Thread(target=lambda: seen.append(step_ids.current()))
    thread.start(**options)
    thread.join()
    return seen
"""

FORK_IN_C = """
import ctypes, os, starling
mesh = starling.connect_sync("web")
mesh.set("forked", "hello")
if (child := ctypes.PyDLL(None).fork()) == 0:
    print(mesh.get("forked").value, flush=True)
    os._exit(0)
os.waitpid(child, 0)
print(mesh.get("forked").value)
"""

GEVENT = """
from gevent import monkey; monkey.patch_all()
import asyncio, gevent, os, starling
mesh, second = starling.connect_sync("web"), starling.connect_sync("worker")
second.skill("green", slots=2)(lambda x, task: task.step("same", lambda: x, run_limit=60))
print([each.get() for each in [gevent.spawn(mesh.offer, "green", x) for x in range(3)]])
print(asyncio._get_running_loop(), flush=True)
if (child := os.fork()) == 0:
    print(mesh.offer("green", "child"), flush=True)
    os._exit(0)
os.waitpid(child, 0)
print(mesh.offer("green", "parent"))
"""


def output_of(program: str, **variables: str) -> list[str]:
    done = subprocess.run(
        [sys.executable, "-c", program],
        env=os.environ | variables,
        capture_output=True,
        text=True,
        timeout=PATIENCE,
    )
    assert done.returncode == 0, done.stderr
    return done.stdout.splitlines()


@pytest.mark.parametrize("order", [1, -1])
def test_a_thread_belongs_to_its_step_beside_another_wrapper(order: int) -> None:
    program = f"""
for wrap in (wrap_as_sentry_does, step_pools.install)[::{order}]:
    wrap()
with step_ids.inside("step"):
    print(in_thread(extra=1))
print(in_thread())
"""
    assert output_of(WRAPPERS + program) == ["['step']", "['']"]


@pytest.mark.parametrize("switch", ["", "0"])
def test_the_switch_leaves_the_standard_library_alone(switch: str) -> None:
    program = """
before = methods()
codes = [each.__code__ for each in before]
with futures.ThreadPoolExecutor(1) as pool:
    early = pool.submit
    step_pools.install()
    print(before == methods(), codes == [each.__code__ for each in before])
    with step_ids.inside("step"):
        print([early(x).result() for x in (step_ids.current, step_pools.bound(step_ids.current))])
    print([early(step_ids.current).result()])
"""
    wanted = ["True True", "['', 'step']"] if switch else ["False True", "['step', 'step']"]
    assert output_of(WRAPPERS + program, STARLING_WRAP_THREADS=switch) == [*wanted, "['']"]


def test_a_child_that_was_forked_without_hooks_opens_its_own_connections(dev: PrivateMesh) -> None:
    assert output_of(FORK_IN_C) == ["hello", "hello"]


def test_blocking_clients_work_under_gevent(dev: PrivateMesh) -> None:
    assert output_of(GEVENT) == ["[0, 1, 2]", "None", "child", "parent"]


def test_closing_a_client_under_gevent_leaves_the_streams_of_others_open(dev: PrivateMesh) -> None:
    program = """
from gevent import monkey; monkey.patch_all()
import starling
first, second = starling.connect_sync("first"), starling.connect_sync("second")
first.set("greenlets/1", 1)
records = first.watch("greenlets/")
print(next(records).value)
second.close()
first.set("greenlets/2", 2)
print(next(records).value)
"""
    assert output_of(program) == ["1", "2"]


def test_a_forked_child_cannot_use_the_task_of_a_plain_handler(dev: PrivateMesh) -> None:
    program = """
import multiprocessing, starling

def child(task):
    for call in task.emit, task.progress, lambda name: task.step(name, print):
        try:
            call("x")
        except starling.Invalid as error:
            print("before the fork" in error.message, flush=True)

with starling.connect_sync("forking") as mesh:
    @mesh.skill
    def forking(_, task):
        process = multiprocessing.get_context("fork").Process(target=child, args=[task])
        process.start()
        process.join()

    mesh.offer("forking")
"""
    assert output_of(program) == ["True"] * 3
