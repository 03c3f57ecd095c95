"""The callers and workers that bench/steps starts: `steps_roles.py ROLE ADDRESS STEPS`.

Each prints `ready` and then obeys the lines of its standard input. It imports only the
library of its own system, because the peers have a Python environment of their own.

A caller reads `BEGIN END IN_FLIGHT`, keeps that many tasks in flight until END, and prints
the latencies of those that ended between the two times.

Every system has two handlers. `chain` adds 1 to a number in each of STEPS steps. `fragile`
records its process id in the first step, and hangs in the second if it still is that
process. So only another worker that has the recorded step can go on.
"""

import asyncio
import json
import os
import socket
import sys
import time
from collections.abc import Awaitable, Callable
from concurrent.futures import ThreadPoolExecutor
from importlib import import_module
from typing import Any

STEPS = [f"step-{number}" for number in range(int(sys.argv[3]))]
SLOTS = 256
DBOS_CONNECTIONS = 8  # of each process; faster than 2 or 32 on two cores
DBOS_POLL = 0.005  # seconds between two looks at the queue of resumed workflows


def say(*words: object) -> None:
    print(*words, flush=True)


async def add_one(number: int) -> int:
    return number + 1


async def process_id() -> int:
    return os.getpid()


async def hang_in(process: int) -> None:
    if process == os.getpid():
        say("hanging")
        await asyncio.sleep(3600)
    say("resumed", time.monotonic())


def check(number: int, result: int) -> None:
    if result != number + len(STEPS):
        raise ValueError(f"the task for {number} returned {result!r}")


async def keep_calling(
    call: Callable[[int], Awaitable[int]], begin: float, end: float
) -> list[float]:
    latencies: list[float] = []
    number = 0
    while (called := time.monotonic()) < end:
        number += 1
        check(number, await call(number))
        if begin <= (now := time.monotonic()) < end:
            latencies.append(now - called)
    return latencies


async def obey(
    chain: Callable[[int], Awaitable[int]], fragile: Callable[[], Awaitable[object]]
) -> None:
    """The loop of a caller. On `fragile` it calls that handler and prints `done`."""
    say("ready")
    while words := (await asyncio.to_thread(sys.stdin.readline)).split():
        if words == ["fragile"]:
            await fragile()
            say("done")
            continue
        begin, end = float(words[0]), float(words[1])
        loops = (keep_calling(chain, begin, end) for _ in range(int(words[2])))
        say(json.dumps([each for got in await asyncio.gather(*loops) for each in got]))


# ---- Starling


async def starling_caller(address: str) -> None:
    async with import_module("starling").connect("caller", node=address) as mesh:
        await obey(lambda n: mesh.offer("chain", n), lambda: mesh.offer("fragile"))


async def starling_worker(address: str) -> None:
    async def chain(number: Any, task: Any) -> Any:
        for name in STEPS:
            number = await task.step(name, lambda n=number: add_one(n))
        return number

    async def fragile(task: Any) -> None:
        first = await task.step("one", process_id)
        await task.step("two", lambda: hang_in(first))
        await task.step("three", process_id)

    name = f"worker-{os.getpid()}"
    async with import_module("starling").connect(name, node=address) as mesh:
        mesh.skill("chain", slots=SLOTS)(chain)
        mesh.skill("fragile")(fragile)
        await mesh.ready()
        say("ready")
        await asyncio.to_thread(sys.stdin.read)


# ---- Restate


async def restate_caller(path: str) -> None:
    aiohttp = import_module("aiohttp")
    connector = aiohttp.UnixConnector(path, limit=0)
    async with aiohttp.ClientSession("http://localhost", connector=connector) as http:

        async def call(handler: str, number: int) -> Any:
            async with http.post(f"/steps/{handler}", json=number) as response:
                response.raise_for_status()
                return await response.json()

        await obey(lambda n: call("chain", n), lambda: call("fragile", 0))


def restate_app() -> Any:
    async def chain(context: Any, number: int) -> int:
        for name in STEPS:
            number = await context.run_typed(name, add_one, number=number)
        return number

    async def fragile(context: Any, _: int) -> int:
        first = await context.run_typed("one", process_id)
        await context.run_typed("two", hang_in, process=first)
        return int(await context.run_typed("three", process_id))

    restate = import_module("restate")
    service = restate.Service("steps")
    service.handler()(chain)
    service.handler()(fragile)
    return restate.app([service])


async def restate_worker(port: str) -> None:
    """Workers share the port, so the kernel is their load balancer."""
    server = import_module("granian.server.embed").Server(
        restate_app(),
        address="127.0.0.1",
        port=int(port),
        interface="asginl",
        http="2",
        log_enabled=False,
    )
    serving = asyncio.create_task(server.serve())
    while not is_listening():
        await asyncio.wait([serving], timeout=0.02)
        if serving.done():
            raise RuntimeError(f"cannot serve port {port}") from serving.exception()
    say("ready")
    await asyncio.to_thread(sys.stdin.read)


def is_listening() -> bool:
    """Whether this process, not another one on the same port, has a listening socket."""
    for name in os.listdir("/proc/self/fd"):
        try:
            with socket.fromfd(int(name), socket.AF_INET, socket.SOCK_STREAM) as copy:
                if copy.getsockopt(socket.SOL_SOCKET, socket.SO_ACCEPTCONN):
                    return True
        except OSError:
            continue
    return False


# ---- DBOS


def launch_dbos(url: str) -> tuple[Any, Callable[[int], int], Callable[[], None]]:
    """Returns the library and the two workflows."""
    dbos = import_module("dbos").DBOS
    config = {
        "name": "steps",
        "application_version": "1",
        "executor_id": str(os.getpid()),
        "system_database_url": url,
        "sys_db_pool_size": DBOS_CONNECTIONS,
        "db_engine_kwargs": {"pool_pre_ping": False},
        "enable_otlp": False,
        "log_level": "WARNING",
    }
    dbos(config=config)
    add = dbos.step(name="add")(lambda number: number + 1)
    identify = dbos.step(name="identify")(lambda: os.getpid())
    hang = dbos.step(name="hang")(lambda first: asyncio.run(hang_in(first)))

    def chain(number: int) -> int:
        for _ in STEPS:
            number = add(number)
        return number

    def fragile() -> None:
        hang(identify())
        identify()

    workflows = dbos.workflow()(chain), dbos.workflow()(fragile)
    dbos.launch()
    return dbos, *workflows


def dbos_caller(url: str) -> None:
    """Runs the workflows itself, in threads: no queue and no other process is between."""
    _, chain, _ = launch_dbos(url)

    def loop(begin: float, end: float) -> list[float]:
        latencies: list[float] = []
        number = 0
        while (called := time.monotonic()) < end:
            number += 1
            check(number, chain(number))
            if begin <= (now := time.monotonic()) < end:
                latencies.append(now - called)
        return latencies

    say("ready")
    for begin, end, in_flight in map(str.split, sys.stdin):
        with ThreadPoolExecutor(int(in_flight)) as pool:
            times = float(begin), float(end)
            loops = [pool.submit(loop, *times) for _ in range(int(in_flight))]
        say(json.dumps([each for got in loops for each in got.result()]))


def dbos_worker(url: str) -> None:
    """Obeys `start ID` and `resume ID`."""
    dbos, _, fragile = launch_dbos(url)
    dbos.register_queue("resumed", polling_interval_sec=DBOS_POLL)
    time.sleep(1.5)  # DBOS looks for new queues once a second
    say("ready")
    for command, name in map(str.split, sys.stdin):
        if command == "start":
            with import_module("dbos").SetWorkflowID(name):
                dbos.start_workflow(fragile)
        else:
            handle = dbos.resume_workflow(name, queue_name="resumed")
            handle.get_result(polling_interval_sec=0.1)
            say("done")


def main() -> None:
    role, address = sys.argv[1:3]
    if role.startswith("dbos"):
        globals()[role](address)
    else:
        loop = import_module("uvloop") if role.startswith("restate") else asyncio
        loop.run(globals()[role](address))


if __name__ == "__main__":
    main()
