"""The Python workers of handlers_test.py: worker.py asyncio|blocking KIND NAME LOG LIMIT GRACE

An item's data is "way:WAY". The handler appends "begin WAY" and "end WAY" to LOG. It ends in that
way on the item's first run, and returns "ok" on later ones. "close" repeats until LOG.healed
exists.
"""

import asyncio
import os
import sys
import time

import starling

CLIENT, KIND, NAME, LOG = sys.argv[1:5]
LIMIT, GRACE = map(float, sys.argv[5:7])


def note(text):
    with open(LOG, "a", encoding="utf-8") as log:
        print(text, file=log)


def steps(item):
    """Behaves as the item says, and yields whenever it wants to sleep."""
    way = item.data.removeprefix("way:")
    with open(LOG, encoding="utf-8") as log:
        is_first = f"begin {way}\n" not in list(log) or way == "close"
    note(f"begin {way}")
    now = way if is_first and not os.path.exists(LOG + ".healed") else "returns"
    raised = {"raises": ValueError("bad \udce9"), "cancelled": asyncio.CancelledError(),
              "exits": SystemExit(3), "retry": starling.Retry(after=0.01),
              "reject": starling.Reject("no")}
    if now in raised:
        note(f"end {way}")
        raise raised[now]
    if now == "forks":
        if os.fork() == 0:
            sys.exit(0)
        os.wait()
    while now == "timeout" and not item.stopped:
        yield 0.02
    if now == "timeout":
        yield 0.3
    while now in ("stuck", "close", "grace", "twice", "killed"):
        yield 0.02
    while now == "sigterm" and not os.path.exists(LOG + ".go"):
        yield 0.02
    note(f"end {way}")
    return object() if now == "unfit" else "ok"


async def on_loop(task):
    run = steps(task)
    try:
        while True:
            pause = next(run)
            try:
                await asyncio.sleep(pause)
            except asyncio.CancelledError:
                if task.data not in ("way:timeout", "way:stuck"):
                    raise
    except StopIteration as end:
        return end.value


async def asyncio_handler(task):
    return on_loop(task) if task.data == "way:wrapped" else await on_loop(task)


def blocking_handler(task):
    if task.data == "way:wrapped":
        return on_loop(task)
    run = steps(task)
    try:
        while True:
            time.sleep(next(run))
    except StopIteration as end:
        return end.value


def register(mesh, handler):
    if KIND == "skill":
        mesh.skill(NAME)(handler)
    elif KIND == "subscriber":
        mesh.on(NAME, since="start")(handler)
    elif KIND == "group":
        slots = 1 if "stuck" in NAME else 2
        mesh.on(NAME, group=NAME, out=NAME + ".out", since="start", attempts=1, slots=slots,
                run_limit=LIMIT or None)(handler)
    else:
        mesh.on_mail(attempts=1)(handler)


async def main():
    async with starling.connect(NAME, grace=GRACE) as mesh:
        register(mesh, asyncio_handler)
        await mesh.run()


if CLIENT == "asyncio":
    asyncio.run(main())
else:
    with starling.connect_sync(NAME, grace=GRACE) as blocking_mesh:
        register(blocking_mesh, blocking_handler)
        blocking_mesh.run()
