"""Kinds of change, and a deploy of one of them while a task is unfinished.

harmless_changes.txt and harmful_changes.txt have the kinds, each as a diff of a handler's body
under the line `== NAME: HARM, VERDICT`. HARM is what a plain replay would do: `harmless`, `repeats`
an effect, `skips` one or hangs, or `fails`. VERDICT is `stops`, `reported`, `dead` or `silent`.
"""

import asyncio
import importlib.util
import logging
import re
import shutil
import sys
import tempfile
import textwrap
from collections import Counter, defaultdict
from dataclasses import dataclass
from pathlib import Path

import shop
import starling

HERE = Path(__file__).resolve().parent
LOOK = 0.2  # seconds between two polls
PATIENCE = 60  # seconds for one kind


@dataclass
class Kind:
    name: str
    harm: str
    verdict: str
    diff: list

    def handler(self, folder, is_new):
        """Each release is a script of its own, beside a copy of the application."""
        body = "".join(line[2:] for line in self.diff if line[:1] in (" ", "-+"[is_new]))
        path = Path(tempfile.mkdtemp(dir=folder), "orders.py")
        shutil.copy(HERE / "shop.py", path.parent)
        start = "def" if self.name.startswith("blocking") else "async def"
        head = f"from shop import *\nPROCESS = uuid.uuid4()\n{start} order(o, task):\n"
        path.write_text(head + textwrap.indent(body, "    "))
        spec = importlib.util.spec_from_file_location(f"orders_{path.parent.name}", path)
        module = sys.modules[spec.name] = importlib.util.module_from_spec(spec)
        spec.loader.exec_module(module)
        return module.order


def read_kinds():
    for table in ("harmless_changes.txt", "harmful_changes.txt"):
        for entry in (HERE / table).read_text().split("\n== ")[1:]:
            title, *diff = entry.splitlines(keepends=True)
            yield Kind(*re.split("[:,] ", title.strip()), diff)


class Signs(logging.Handler):
    """The log lines and the events about divergence, by task."""

    def __init__(self):
        super().__init__()
        self.logged, self.published = defaultdict(set), defaultdict(set)

    def emit(self, record):
        if found := re.match(r"task (\w+)(: it has| is stopped)", record.getMessage()):
            self.logged[found[1]].add("stops" if "stopped" in found[2] else "reported")

    async def follow(self, events):
        async for event in events:
            self.published[event.subject].add("stops" if event.data["stopped"] else "reported")


class Deploy:
    def __init__(self, kind, client, signs, folder):
        self.kind, self.client, self.signs = kind, client, signs
        self.folder, self.name, self.stage = folder, kind.name, "the old code"

    async def verdict(self):
        try:
            return await asyncio.wait_for(self.play(), PATIENCE)
        except TimeoutError:
            task = await self.client.task(self.name)
            return f"hangs at {self.stage}, and is {task.state} ({task.why})"

    async def play(self):
        name, client = self.name, self.client
        order = {"id": name, "kind": name, "euros": 50}
        task = await client.offer(name, order, id=name, wait=False)
        await client.publish("early", subject=name)
        await self.serve(False, self.rests)
        shop.deployed.add(name)
        await client.publish("go", subject=name)
        self.stage, logged = "the new code", self.signs.logged[task.id]
        may_hang = self.kind.harm == "skips"
        await self.serve(True, lambda now: has_ended(now) or now.why == "diverged" or (
            may_hang and logged and now.why == "event"))
        self.stage = "the event"
        while logged != self.signs.published[task.id]:
            await asyncio.sleep(LOOK)
        verdict = "stops" if "stops" in logged else "reported" if logged else "silent"
        if verdict == "stops":
            self.stage = "the rollback"
            await self.serve(False, has_ended)
        has_repeated = max(Counter(shop.ledger[name]).values(), default=0) > 1
        state = (await client.task(name)).state
        if (verdict, state) == ("silent", "dead"):
            verdict = "dead"
        must_be_clean = verdict == "stops" or self.kind.harm == "harmless"
        if must_be_clean and (has_repeated or state != "done"):
            return f"{verdict}, but is {state}: {shop.ledger[name]}"
        return verdict

    def rests(self, task):
        if self.name == "open-subtask-field":
            return task.why == "subtask" and shop.ledger[self.name]
        waits = [each.name for each in task.waits]
        return task.state == "waiting" and (self.name in shop.drained or waits == ["gate"])

    async def serve(self, is_new, is_over):
        async with starling.connect("shop") as worker:
            worker.skill(self.name, suspend_after=0)(self.kind.handler(self.folder, is_new))
            while not is_over(await self.client.task(self.name)):
                await asyncio.sleep(LOOK)


def has_ended(task):
    return task.state in ("done", "dead")


async def verdicts_of(kinds, folder):
    """Deploys the kinds side by side, each as a skill of its own."""
    signs = Signs()
    logging.getLogger("starling").addHandler(signs)
    async with starling.connect("test") as client:
        shop.serve_subtasks(client)
        events = client.events("starling/diverged/*", since="start")
        follower = asyncio.create_task(signs.follow(events))
        found = await asyncio.gather(*(Deploy(x, client, signs, folder).verdict() for x in kinds))
        follower.cancel()
    return {kind.name: verdict for kind, verdict in zip(kinds, found, strict=True)}
