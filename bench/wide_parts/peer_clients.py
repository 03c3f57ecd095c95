"""The clients redis-py, redis-aio and nats-py. They send the same values, as JSON."""

import asyncio
import inspect
import json
import sys
from collections.abc import Callable
from contextlib import suppress
from importlib import import_module
from typing import Any

from .client_loop import COUNTS, VALUES, Table, serve, serve_async, value


def text(size: str, number: int) -> str:
    return json.dumps(value(size, number))


def then(result: Any, use: Callable[[Any], Any]) -> Any:
    """Applies a function to a result, which is a coroutine in the asyncio client."""

    async def later() -> Any:
        used = use(await result)
        return await used if inspect.iscoroutine(used) else used

    return later() if inspect.iscoroutine(result) else use(result)


def redis_cells(client: Any) -> Table:
    def update(size: str, number: int) -> Any:
        def write(old: bytes) -> Any:
            return client.set(f"value/{size}", json.dumps({**json.loads(old), "n": number}))

        return then(client.get(f"value/{size}"), write)

    def acknowledge(streams: Any) -> Any:
        entries = streams[b"jobs"][0] if isinstance(streams, dict) else streams[0][1]
        ((entry, fields),) = entries
        return then(client.xack("jobs", "all", entry), lambda _: json.loads(fields[b"data"]))

    return {
        "get": lambda s, n: then(client.get(f"value/{s}"), json.loads),
        "set": lambda s, n: client.set(f"value/{s}", text(s, n)),
        "update": update,
        "ls": lambda c, n: then(client.hgetall(c), lambda all: [*map(json.loads, all.values())]),
        "members": lambda c, n: client.smembers(f"set/{c}"),
        # Redis would not write an element that it has.
        "insert": lambda c, n: client.sadd(f"inserts/{c}", n),
        "50-inserts": lambda c, n: client.sadd(f"inserts/{c}", *(f"{n}/{i}" for i in range(50))),
        "add": lambda _, n: client.incr("counter"),
        "publish": lambda s, n: client.xadd("notes", {"data": text(s, n)}, maxlen=10),
        "consume": (
            lambda s, n: client.xadd("jobs", {"data": text(s, n)}),
            lambda s, n: then(client.xreadgroup("all", "one", {"jobs": ">"}, 1), acknowledge),
        ),
        "lease": lambda _, n: client.lock("lease", 10),
        "mark": lambda _, n: client.zincrby("marks", 1, "mark/1"),
        "prepare": lambda _, n: fill_redis(client),
    }


def fill_redis(client: Any) -> None:
    client.mset({f"value/{size}": text(size, 0) for size in VALUES})
    client.xgroup_create("jobs", "all", mkstream=True)
    for name, count in COUNTS.items():
        client.hset(name, mapping={f"{i:07}": text("small", i) for i in range(count)})
        for key in f"set/{name}", f"inserts/{name}":
            client.sadd(key, *(f"e{i}" for i in range(count)))


async def serve_nats(url: str) -> None:
    nats = import_module("nats")
    async with await nats.connect(url) as connection, asyncio.timeout(60) as election:
        stream, group = connection.jetstream(timeout=10), None
        while not group:
            with suppress(nats.errors.Error):  # the servers have not elected a leader yet
                await stream.add_stream(name="all", subjects=["note", "job"], num_replicas=3)
                group = await stream.pull_subscribe("job", "all")
            await asyncio.sleep(0.1)
        election.reschedule(None)

        async def consume(size: str, number: int) -> Any:
            await stream.publish("job", text(size, number).encode())
            (message,) = await group.fetch(1)
            await message.ack_sync()
            return json.loads(message.data)

        table: Table = {
            "publish": lambda s, n: stream.publish("note", text(s, n).encode()),
            "consume": consume,
        }
        await serve_async(table)


def main(name: str, address: str) -> None:
    if name == "nats-py":
        asyncio.run(serve_nats(address))
    elif name == "redis-aio":
        client = import_module("redis.asyncio").Redis(unix_socket_path=address)
        asyncio.run(serve_async(redis_cells(client)))
    else:
        serve(redis_cells(import_module("redis").Redis(unix_socket_path=address)))


if __name__ == "__main__":
    main(*sys.argv[1:])
