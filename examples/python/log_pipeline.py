"""Three stages read logs. Kill any of them at any time, or its node, and start it again: each line
counts once, and each alarm is given once.

    starling dev                                        # in another terminal
    python examples/python/log_pipeline.py parse        # each of these in a terminal of its own;
    python examples/python/log_pipeline.py summarize    # several of one kind share its work
    python examples/python/log_pipeline.py detect
    python examples/python/log_pipeline.py report
    python examples/python/log_pipeline.py feed FILE    # a second time it changes nothing

    syslog.raw ──parse──> syslog.parsed ──summarize──> syslog.summary ──detect──> syslog.alarm

FILE has lines such as "web-1 ERROR disk full". `starling dead ls` lists any other lines.

The stages set `attempts=0`. A node cannot tell a kill from a crash that an event caused, so by
default it dead-letters an event whose consumers died three times.
"""

import asyncio
import sys
from collections import Counter
from typing import Any

import starling

TOO_MANY = 10  # errors of one host

Json = dict[str, Any]


def with_errors(rules: Json | None) -> Json:
    """A majority agrees on each change of syslog/errors. Other rules stay as they are."""
    rules = rules or {}
    return {
        **rules,
        "records": {**rules.get("records", {}), "syslog/": {"strict": True}},
    }


async def parse(mesh: starling.Mesh) -> None:
    @mesh.on(
        "syslog.raw", group="parser", out="syslog.parsed", attempts=0, since="start"
    )
    async def split(line: starling.Event[str]) -> Json:
        if line.data.count(" ") < 2:
            raise starling.Reject("expected HOST LEVEL TEXT")
        host, level, _ = line.data.split(" ", 2)
        return {"host": host, "level": level}


async def summarize(mesh: starling.Mesh) -> None:
    @mesh.on(
        "syslog.parsed",
        group="summarizer",
        out="syslog.summary",
        batch=50,
        attempts=0,
        since="start",
    )
    async def count(lines: list[starling.Event[Json]]) -> Json:
        errors = [line.data["host"] for line in lines if line.data["level"] == "ERROR"]
        return {"lines": len(lines), "errors": Counter(errors)}


async def detect(mesh: starling.Mesh) -> None:
    await mesh.update("starling/policy", with_errors)

    async def add(summary: starling.Event[Json]) -> list[str]:
        """The hosts that have too many errors now. Who does this again, after another one died,
        changes nothing and finds the same."""

        def sum_up(seen: Json | None) -> Json:
            seen = seen or {"errors": {}, "alarms": {}}
            errors = Counter[str](seen["errors"]) + Counter(summary.data["errors"])
            alarms = {host: summary.id for host in errors if errors[host] >= TOO_MANY}
            return {"errors": errors, "alarms": alarms | seen["alarms"]}

        seen = (await mesh.update("syslog/errors", sum_up, id=summary.id)).value
        return [host for host, by in seen["alarms"].items() if by == summary.id]

    @mesh.on(
        "syslog.summary",
        group="detector",
        out="syslog.alarm",
        batch=50,
        attempts=0,
        since="start",
    )
    async def look(summaries: list[starling.Event[Json]]) -> list[str] | None:
        return [host for each in summaries for host in await add(each)] or None


async def report(mesh: starling.Mesh) -> None:
    lines = 0

    @mesh.on("syslog.*", since="start")
    async def show(event: starling.Event) -> None:
        nonlocal lines
        if event.type == "syslog.summary":
            lines += event.data["lines"]
            print(f"{lines} lines", flush=True)
        elif event.type == "syslog.alarm":
            print(f"too many errors: {' '.join(event.data)}", flush=True)


async def feed(mesh: starling.Mesh, file: str) -> None:
    with open(file) as lines:
        for number, line in enumerate(lines):
            host = line.partition(" ")[
                0
            ]  # its lines stay in order; others go beside them
            await mesh.publish("syslog.raw", line, subject=host, id=f"{file}:{number}")


async def main(stage: str, *arguments: str) -> None:
    async with starling.connect(stage) as mesh:
        await globals()[stage](mesh, *arguments)
        if stage != "feed":
            await mesh.run()


asyncio.run(main(*sys.argv[1:]))
