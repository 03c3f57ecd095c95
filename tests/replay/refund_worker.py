"""Runs examples/python/refund_pipeline.py for refunds.py: `refund_worker.py NODE JOURNAL [halt]`.

It appends its payments and the points that each refund passes to the journal. With `halt`, a refund
stays at the point that its claim names until the process gets SIGUSR2.
"""

import asyncio
import json
import os
import signal
import sys

import refund_pipeline
from starling import Task

journal = os.open(sys.argv[2], os.O_WRONLY | os.O_APPEND)
halts = sys.argv[3:]
signal.signal(signal.SIGUSR2, lambda *_: halts.clear())


def write(*entry):
    os.write(journal, json.dumps(entry).encode() + b"\n")


async def transfer(order, euros, idempotency_key):
    write(order, "transfer", idempotency_key, euros)


async def reach(task, point):
    write(task.data["order"], point)
    while halts and task.data["halt"] == point:
        await asyncio.sleep(0.1)


def with_points(call):
    async def traced(task, name, *arguments, **options):
        await reach(task, f"before {name}")
        result = await call(task, name, *arguments, **options)
        await reach(task, f"after {name}")
        return result

    return traced


async def step(task, name, function, record=Task.step):
    async def traced():
        await reach(task, f"begun {name}")
        result = await function()
        await reach(task, f"unrecorded {name}")
        return result

    return await record(task, name, traced)


refund_pipeline.transfer = transfer
Task.step, Task.decide, Task.ask_human = map(with_points, (step, Task.decide, Task.ask_human))
refund_pipeline.agent.run(node=sys.argv[1])
