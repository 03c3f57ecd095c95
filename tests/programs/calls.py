"""Starling's own calls, as a client or a step makes them."""

import asyncio
import time
from collections import defaultdict
from contextlib import suppress

import starling
from world import EXPERT, ON_DISK, OPTIONS, PATIENT, InterferenceError, note

FILES = ["file/x", "file/y"]


def moved(x, y, name, amount):
    """Acts change `total` too, but only transactions change `pair`."""
    x, y = x or {}, y or {}
    x[name] = x.get(name, 0) + 1
    for field in "total", "pair":
        x[field], y[field] = x.get(field, 0) - amount, y.get(field, 0) + amount
    return x, y


class Calls:
    """A client gives each call its name as the id. In a step, most calls have none."""

    def __init__(self, mesh, task=None, sleep=asyncio.sleep):
        self.mesh, self.task, self.sleep = mesh, task, sleep
        self.variables = defaultdict(dict)

    def id(self, op):
        if self.task is None:
            return {"id": op.name}
        return {"id": self.task.step_key(op.name)} if op.has("named") else {}

    def captured(self, op):
        return self.variables[op.name] if op.has("captures") else {}

    def addition(self, amount, captured):
        def add(total):
            captured["last"] = total
            return (total or 0) + amount

        return add

    def transfer(self, name, amount, captured):
        def move(x, y):
            captured["last"] = (x or {}).get("total")
            return moved(x, y, name, amount)

        return move

    async def update(self, op):
        change = self.addition(op.amount, self.captured(op))
        return (await self.mesh.update(f"ledger/{op.key}", change, **self.id(op))).value

    async def transact(self, op):
        change = self.transfer(op.name, op.amount, self.captured(op))
        values = await self.mesh.transact(FILES, change, **self.id(op))
        if not values or values[0].get(op.name) != 1:
            note("fail", f"{op.name} returned {values}")

    async def publish(self, op):
        await self.mesh.publish("sale", op.name, subject=op.key, **self.id(op))

    async def send(self, op):
        await self.mesh.send(EXPERT, op.name, **self.id(op))

    async def act(self, op):
        try:
            async with self.mesh.act(f"file/{op.key}", op.name, id=op.name) as act:
                record = act.record or {}
                await self.sleep(op.seconds)
                if self.task or op.name not in record:  # a client's id lasts only an hour
                    act.set(**{op.name: True, "total": record.get("total", 0) + op.amount})
        except starling.Conflict as error:
            raise InterferenceError(op.name) if error.name == "conflict" else error from None

    async def patch(self, op):
        await self.sleep(-time.time() % 2)  # so that patches are concurrent
        await self.mesh.patch(f"{op.storage}/document", {op.name: True}, **self.id(op))

    async def lease(self, op):
        async with self.mesh.lease(op.key, timeout=30) as lease:
            note("fenced", op.key, lease.fence)

    async def ask(self, op):
        await self.mesh.ask("advise", op.name, within=30)

    async def offer(self, op):
        return await self.mesh.offer("errand", op.name, **PATIENT, **self.id(op))

    async def loose(self, op):
        with suppress(starling.OfferedElsewhere):  # an earlier try has offered it
            await self.mesh.offer("chore", op.name, quorum=False, wait=False, **self.id(op))

    async def ordered(self, op):
        """Writes a key behind a backlog, and offers a task that reads it."""
        for part in range(op.amount // 20):
            await self.mesh.write([("set", f"{op.storage}/{part}/{n}", n) for n in range(200)])
        key = f"{op.storage}/{op.name}"
        await self.mesh.set(key, ON_DISK if op.storage == "disk" else True)
        await self.mesh.offer("read", key, **PATIENT, **self.id(op))

    async def vote(self, op):
        decision = await self.mesh.decide(op.name, OPTIONS, electors=[EXPERT], **self.id(op))
        return decision.outcome

    async def question(self, op):
        return (await self.mesh.ask_human(op.name, **self.id(op))).answer
