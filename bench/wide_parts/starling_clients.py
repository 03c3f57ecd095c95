"""The clients py, sync and tls, and the helper, which stores what the cells read and is a worker.

They use only what the package of release 0.4.0 has too.
"""

import asyncio
import dataclasses
import functools
import queue
import random
import sys
from collections import Counter
from collections.abc import Awaitable, Callable, Iterable
from datetime import datetime
from typing import Any

import starling

from .client_loop import COUNTS, SQL_KEY, SQL_SCAN, VALUES, VECTOR, Table, serve, serve_async, value

TIMEOUT = 120.0
BATCH = 250  # steps of one write
FIELDS = [(name, Any) for name in VALUES["doc"]["messages"][0]]
Message: Any = dataclasses.make_dataclass("Message", FIELDS)
Chat = dataclasses.make_dataclass("Chat", [("messages", list[Message]), ("n", int)])
MESSAGES = [Message(**message) for message in VALUES["doc"]["messages"]]
MOMENT = datetime.fromisoformat(VALUES["doc+datetime"]["at"])


def typed_value(size: str, number: int) -> Any:
    if size == "doc+typed":
        return Chat(MESSAGES, number)
    return value(size, number) | {"at": MOMENT} if size == "doc+datetime" else value(size, number)


def cells(mesh: Any, name: str) -> Table:
    is_async = name != "sync"
    handled: Any = asyncio.Queue() if is_async else queue.Queue()
    following: Any = anext if is_async else next
    # The streams open at their first use, so that they cost the earlier cells nothing.
    watch = functools.cache(lambda: mesh.watch(f"watch/{name}"))
    mail = functools.cache(mesh.mail)

    async def handle(event: Any) -> None:
        handled.put_nowait(event)

    @functools.cache
    def consumer() -> Any:
        on = mesh.on(f"job.{name}", group=name, since="start")
        on(handle if is_async else lambda event: handled.put(event))
        return handled

    return {
        "get": lambda s, n: mesh.get(f"value/{s}", type=Chat if s == "doc+typed" else None),
        "set": lambda s, n: mesh.set(f"value/{s}", typed_value(s, n)),
        "update": lambda s, n: mesh.update(f"value/{s}", lambda old: {**old, "n": n}),
        "patch": lambda s, n: mesh.patch(f"value/{s}", {"n": n}),
        "ls": lambda c, n: mesh.ls(f"{c}/"),
        "members": lambda c, n: mesh.get(f"set/{c}"),
        # Inserting an element again is a write, and keeps the size of the set.
        "insert": lambda c, n: mesh.insert(f"inserts/{c}", f"e{n % 10}"),
        "50-inserts": lambda c, n: mesh.write(
            [("insert", f"inserts/{c}", f"e{i}") for i in range(50)]
        ),
        "add": lambda _, n: mesh.add("counter", 1),
        "history": lambda s, n: mesh.history(f"history/{s}"),
        "watch": (
            lambda s, n: mesh.set(f"watch/{name}", value(s, n)),
            lambda s, n: following(watch()),
        ),
        "publish": lambda s, n: mesh.publish("note", value(s, n)),
        "consume": (
            lambda s, n: mesh.publish(f"job.{name}", value(s, n)),
            lambda s, n: consumer().get(),
        ),
        "send": lambda s, n: mesh.send("absent", value(s, n)),
        "mail": (lambda s, n: mesh.send(name, value(s, n)), lambda s, n: following(mail())),
        "offer": lambda s, n: mesh.offer("echo", value(s, n)),
        "bids": lambda s, n: mesh.offer("bid", value(s, n)),
        "subtask": lambda s, n: mesh.offer("parent", value(s, n)),
        "10-steps": lambda s, n: mesh.offer("steps", [s, n]),
        "ask": lambda s, n: mesh.ask("echo", value(s, n)),
        "tasks": lambda _, n: mesh.tasks(newest=100),
        "task-counts": lambda _, n: mesh.task_counts(),
        "strict-set": lambda s, n: mesh.set("strict/a", value(s, n)),
        "latest": lambda s, n: mesh.get("strict/a", latest=True),
        "transaction": lambda _, n: mesh.transact(["strict/b", "strict/c"], lambda *_: (n, n)),
        "lease": lambda _, n: mesh.lease(f"lease/{name}", timeout=TIMEOUT),
        "claim": lambda _, n: mesh.claim(f"claim/{name}/{n}"),
        "reserve": lambda _, n: mesh.reserve("budget", 1),
        "vote": lambda _, n: mesh.decide("Go?", ["yes", "no"], electors=["helper"]),
        "mark": lambda _, n: mesh.mark("mark/1"),
        "marks": lambda _, n: mesh.marks("mark/", top=10),
        "why": lambda _, n: mesh.why("story"),
        "sql-key": lambda _, n: mesh.sql(SQL_KEY),
        "sql-scan": lambda _, n: mesh.sql(SQL_SCAN),
        "search": lambda _, n: mesh.search("vector/", VECTOR),
    }


async def in_flight(width: int, items: Iterable[Any], call: Callable[[Any], Any]) -> None:
    left = iter(items)

    async def one_after_another() -> None:
        for item in left:
            await call(item)

    await asyncio.gather(*(one_after_another() for _ in range(width)))


async def write_all(mesh: Any, count: int, step: Callable[[int], tuple[Any, ...]]) -> None:
    batches = (range(first, min(first + BATCH, count)) for first in range(0, count, BATCH))
    await in_flight(4, batches, lambda numbers: mesh.write(map(step, numbers)))


async def store_values(mesh: Any) -> None:
    await in_flight(1, VALUES, lambda size: mesh.set(f"value/{size}", value(size, 0)))


async def store_keys(mesh: Any) -> None:
    await write_all(mesh, COUNTS["few"], lambda i: ("set", f"few/{i:07}", value("small", i)))
    await write_all(mesh, COUNTS["many"], lambda i: ("set", f"many/{i:07}", value("small", i)))


async def store_set(mesh: Any, key: str, count: int) -> None:
    await write_all(mesh, count, lambda i: ("insert", key, f"e{i}"))


async def store_sets(mesh: Any) -> None:
    for name, count in COUNTS.items():
        await store_set(mesh, f"set/{name}", count)
        await store_set(mesh, f"inserts/{name}", count)
    await mesh.set("session", 1, ttl=86_400)  # most meshes have some key that expires


async def store_history(mesh: Any) -> None:
    await in_flight(8, range(500), lambda n: mesh.set("history/small", value("small", n)))
    await in_flight(1, range(20), lambda n: mesh.set("history/doc", value("doc", n)))


async def store_policy(mesh: Any) -> None:
    await mesh.apply_policy({"records": {"strict/": {"strict": True}}})
    await mesh.ensure_vector_index("vector/", len(VECTOR))
    await mesh.set("strict/a", value("small", 0))


async def store_vectors(mesh: Any) -> None:
    def store(number: int) -> Any:
        embedding = random.Random(number).sample(VECTOR, len(VECTOR))
        return mesh.set(f"vector/{number}", {"embedding": embedding})

    await in_flight(8, range(500), store)


async def store_story(mesh: Any) -> None:
    async with mesh.trace("a story"):
        await mesh.offer("parent", 1)
        await mesh.set("story", 1)


async def become_worker(mesh: Any) -> None:
    runs = Counter[str]()

    async def echo(data: Any) -> Any:
        return data

    async def parent(data: Any, task: Any) -> Any:
        return await task.offer("echo", data)

    async def steps(job: Any, task: Any) -> Any:
        for i in range(10):
            made = value(job[0], 10 * job[1] + i)
            result = await task.step(f"step {i}", functools.partial(echo, made))
        return job[1] if result == made else None

    async def naps(count: int, task: Any) -> int:
        runs[task.id] += 1
        for i in range(count):
            await task.step(f"step {i}", functools.partial(echo, i))
            await task.sleep(f"nap {i}", 0.001)
        return runs[task.id]

    async def judge(request: Any) -> str:
        return "yes"

    mesh.skill("echo", slots=8)(echo)
    mesh.skill("bid", bid=lambda data: starling.Bid(cost=1))(echo)
    mesh.skill("parent")(parent)
    mesh.skill("steps")(steps)
    mesh.skill("naps", suspend_after=0)(naps)
    mesh.vote(judge)
    await mesh.ready()


PREPARATIONS: dict[str, Callable[[Any], Awaitable[Any]]] = {
    "values": store_values,
    "keys": store_keys,
    "sets": store_sets,
    "history": store_history,
    "policy": store_policy,
    "vectors": store_vectors,
    "story": store_story,
    "worker": become_worker,
    "limit": lambda mesh: mesh.set_limit("budget", 10**12),
    "marks": lambda mesh: in_flight(8, range(500), lambda n: mesh.mark(f"mark/{n}", half_life=1e6)),
    "tasks": lambda mesh: in_flight(8, range(500), lambda n: mesh.offer("echo", n)),
}


def helper_cells(mesh: Any) -> Table:
    """Apart from `prepare`, these serve the table of growth, and their argument is a count."""
    held: list[Any] = []

    async def hold(block: Any) -> None:
        await block.__aenter__()
        held.append(block)

    def queue_task(number: int) -> Any:
        return mesh.offer("unserved", value("small", number), wait=False)

    return {
        "prepare": lambda name, n: PREPARATIONS[name](mesh),
        "fill-keys": lambda count, n: write_all(
            mesh, int(count), lambda i: ("set", f"key/{i:018}", f"{i:016}")
        ),
        "fill-set": lambda count, n: store_set(mesh, "set", int(count)),
        "queue": lambda count, n: in_flight(64, range(int(count)), queue_task),
        "naps": lambda count, n: mesh.offer("naps", int(count)),
        "hold-lease": lambda _, n: hold(mesh.lease(f"held/{n}")),
        "hold-claim": lambda _, n: hold(mesh.claim(f"held/{n}")),
        "held": lambda _, n: sum("not held" not in repr(each) for each in held),
    }


async def run_async(name: str, address: str) -> None:
    where: dict[str, Any] = {"url" if name == "tls" else "node": address}
    async with starling.connect(name, timeout=TIMEOUT, **where) as mesh:
        await serve_async(cells(mesh, name) | helper_cells(mesh))


def main(name: str, address: str) -> None:
    if name != "sync":
        asyncio.run(run_async(name, address))
        return
    with starling.connect_sync(name, node=address, timeout=TIMEOUT) as mesh:
        serve(cells(mesh, name))


if __name__ == "__main__":
    main(*sys.argv[1:])
