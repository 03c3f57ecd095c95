"""Simulated tests, most of which fail. test_simulation.py runs them and checks the messages."""

import asyncio
import datetime
import os
import queue
import select
import socket
import subprocess
import threading
import time
import uuid
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

import starling
from starling.testing import simulate

IDENTITY = uuid.uuid4()
agent = starling.Agent("<b>refunds")


async def pay(order):
    raise NotImplementedError


def report(*values):
    raise NotImplementedError


async def ask_model(prompt):
    Path("model was called").touch()
    return prompt.upper(), 1


@agent.skill
async def refund(order, task):
    if task.attempt == 1:
        breakpoint()
    await task.step("pay", lambda: pay(order))  # pays


@simulate(seeds=50, faults=["kill"])
async def test_double_refund(sim):
    paid = []

    def bank(order):
        assert order not in paid, f"{order} was refunded twice"
        paid.append(order)

    sim.fake("cases:pay", bank, takes=0.2)
    for node in 2, 3:
        sim.start("cases:agent", node=node)
    async with starling.connect("customer") as mesh:
        await mesh.offer("refund", "<script>", attempts=20)


def threaded():
    """Uses each way to wait, and reports what depends on threads, time and chance."""
    order, lock, done = [], threading.Lock(), queue.SimpleQueue()

    def work(number):
        with lock:
            time.sleep(1)
            order.append(number)
        done.put(number)

    with ThreadPoolExecutor(3) as pool:
        list(pool.map(work, range(3)))
    with starling.connect_sync("threaded") as mesh:
        with mesh.lease(str(IDENTITY), term=2) as lease:  # it expires by the node's clock
            time.sleep(3)
            assert lease.is_held
        mesh.set("order", order)
        mesh.skill("double")(lambda number, task: task.step("double", lambda: 2 * number))
        assert mesh.offer("double", 4) == 8
        with socket.socket(socket.AF_UNIX) as connection:
            connection.connect(os.environ["STARLING_NODE"].removeprefix("unix:"))
            connection.sendall(b"GET /v1/status HTTP/1.1\r\nHost: a\r\n\r\n")
            assert connection.recv(12) == b"HTTP/1.1 200"
        assert mesh.sql("select key from state where key = 'order'") == [("order",)]
        with pytest.raises(starling.Error, match="a simulated node does not serve /v1/backup"):
            mesh.request("POST", "/v1/backup", {"file": "/backup"})
    report(IDENTITY, datetime.datetime.now(datetime.UTC), [done.get() for _ in order])


@pytest.fixture
def year():
    with Path("fixture").open("a") as file:
        file.write("set up\n")
    return 2026


@simulate(seeds=2, faults=())
async def test_threads(sim, year):
    reports = asyncio.Queue()
    sim.fake("cases:report", lambda *values: reports.put_nowait(values))
    began = time.monotonic()
    for node in 2, 3:
        sim.start("cases:threaded", node=node)
    first, second = await reports.get(), await reports.get()
    assert len({IDENTITY, first[0], second[0]}) == 3
    assert first[1].date() == datetime.date(year, 1, 1)
    assert 6 < time.monotonic() - began < 7  # virtual seconds


async def meter():
    async with starling.connect("meter") as mesh:
        try:
            await mesh.add("calls", 1)
        except starling.Error:
            await mesh.add("calls", 1)


@simulate(seeds=0)
async def test_blind_retry(sim):
    sim.start("cases:meter", node=2)
    await sim.settle(5)
    async with starling.connect() as mesh:
        assert (await mesh.get("calls")).value == 1, "counted twice"


async def calls_network():
    with socket.socket() as connection:
        connection.connect(("127.0.0.1", int(os.environ["OWN_PORT"])))  # connects


def starts_subprocess():
    subprocess.run(["true"])  # forks


def blocks():
    select.select([], [], [])  # blocks


async def waits():
    await asyncio.Event().wait()  # waits


@pytest.mark.parametrize("name", ["calls_network", "starts_subprocess", "blocks", "waits"])
@simulate(seeds=1, within=5)
async def test_trouble(sim, name):
    sim.start(f"cases:{name}", node=2)
    await asyncio.sleep(10)


def reads_file():
    with Path("runs").open("a") as file:
        report(file.tell())  # differs
        file.write(".")


@simulate(seeds=1, faults=())
def test_no_replay(sim):
    runs = []
    sim.fake("cases:report", runs.append)
    sim.start("cases:reads_file", node=2)
    time.sleep(1)
    assert runs[0] < 2


async def asks():
    for prompt in "hello", os.environ.get("PROMPT", "hello"):
        report(await ask_model(prompt))


@simulate(seeds=1, faults=())
async def test_model(sim):
    answers = asyncio.Queue()
    sim.recorded("cases:ask_model", "model.jsonl")
    sim.fake("cases:report", answers.put_nowait, takes=0)
    sim.start("cases:asks", node=2)
    assert await answers.get() == await answers.get() == ("HELLO", 1)


class BankError(Exception):
    def __init__(self, status, *, key):
        super().__init__(status)
        self.key = key


def logged(function):
    return lambda *arguments: function(*arguments)


charge = logged(report)
TOOLS = {"pay": pay, "charge": charge}


async def uses_tools():
    with pytest.raises(BankError) as first:
        await TOOLS["pay"](os.environ["KEY"])
    with pytest.raises(BankError) as second:
        TOOLS["charge"](first.value.key)
    error = second.value
    raise AssertionError(f"the agent got {error} twice, with the key {error.key}")  # asserts


@simulate(seeds=1)
async def test_tools(sim, monkeypatch):
    def refuse(key):
        raise BankError(402, key=key)

    monkeypatch.setenv("KEY", "k-1")
    sim.fake("cases:pay", refuse)
    sim.fake("cases:charge", refuse)
    sim.start("cases:uses_tools", node=2)
    await sim.settle(5)


@pytest.fixture
def frozen(monkeypatch):
    monkeypatch.setattr(time, "time", lambda: 0.0)


@simulate(seeds=1, faults=())
def test_frozen(sim, frozen):
    pass


@pytest.mark.parametrize("process", [os.getpid()])
@simulate(seeds=1, faults=())
def test_random_id(sim, process):
    pass
