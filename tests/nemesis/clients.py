"""The clients beside one node. They use every service and record what they see."""

import asyncio
import contextlib
import functools
import itertools
import json
import random
import time
from collections import defaultdict
from collections.abc import AsyncIterator, Awaitable, Callable, Coroutine, Iterator
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any, TypeVar

import starling

from history import (
    ACCOUNTS,
    ACTED_KEY,
    NODES,
    STEP_NAMES,
    STRICT_KEYS,
    Delivery,
    Edit,
    Execution,
    History,
    Hold,
    Item,
    LockKind,
    Offer,
    Outcome,
    Output,
    Replica,
    Step,
    StrictCall,
    Transfer,
)

POLICY = {"records": {prefix: {"strict": True} for prefix in ("reg/", "acted/", "bank/")}}
SUBJECTS = 6
MAILBOXES = 2
RESULT_OVERDUE = 5  # seconds
BLOB_PADDING = " " * 70_000  # with it, a value is stored as a blob
CLAIMS = (["src/**"], ["src/a", "doc/a"], ["src/b"], ["doc/**"])

T = TypeVar("T")
Job = Coroutine[Any, Any, None]


@dataclass
class Work:
    """An item on its way from the client that submits it to the end of its handling."""

    node: int
    began: float
    ended: float | None = None
    ended_at_struck_node: float | None = None  # which may not have been able to commit it


@dataclass
class Run:
    """The state that all clients share."""

    seed: int
    history: History = field(default_factory=History)
    struck: list[int] = field(default_factory=list)  # by the current fault
    slowdown: float = 1  # multiplies the pause between the requests of a client
    is_loading: bool = True
    copies: int = 1  # of a shared write; it takes 2 to survive the loss of a disk
    machines: list[int] = field(default_factory=lambda: list(NODES))  # that each node runs on
    work: dict[tuple[str, str], Work] = field(default_factory=dict)  # by kind and id


def outcome_of(error: starling.Error) -> Outcome:
    return "not_applied" if error.changed == "no" else "unknown"


def moved(amount: int, source: int | None, target: int | None) -> tuple[int, int]:
    return (source or 0) - amount, (target or 0) + amount


class Clients:
    def __init__(self, run: Run, node: int, socket: Path) -> None:
        self.run, self.history, self.node, self.socket = run, run.history, node, socket
        self.mesh = starling.connect(f"client{node}", node=f"unix:{socket}")
        self.reader = starling.connect(f"box{node % MAILBOXES}", node=f"unix:{socket}")
        self._numbers: dict[str, Iterator[int]] = defaultdict(itertools.count)  # across loads

    async def connect(self) -> None:
        await self.mesh
        await self.reader
        self.mesh.on("in", group="count", out="out", since="start")(self._count_event)
        await self.mesh.ready()

    async def close(self) -> None:
        await asyncio.gather(self.mesh.close(), self.reader.close())

    def producers(self) -> list[Job]:
        """These return after the load has ended, once their last request has a response."""
        locks = [self._lock("lease"), self._lock("act"), self._lock("claim")]
        offers = [self._offer(), self._offer_durable()]
        writes = [self._strict(), self._transfer(), self._edit()]
        return [*writes, self._publish(), self._send(), *offers, *locks]

    def consumers(self) -> list[Job]:
        """These run until they are cancelled."""
        workers = [self._serve("work", self._execute), self._serve("durable", self._run_steps)]
        return [self._read_mail(), *workers]

    async def note_results(self) -> None:
        """Ends the tasks whose workers did not learn that their results were accepted."""
        kinds = {"task": self.history.offers, "durable task": self.history.durable_offers}
        for kind, offers in kinds.items():
            for offer in [each for each in offers if each.node == self.node]:
                work = self.run.work[kind, offer.key]
                if not work.ended and time.monotonic() - work.began > RESULT_OVERDUE:
                    with contextlib.suppress(starling.Error):
                        if (await self.mesh.task(offer.id)).state == "done":
                            self._end(kind, offer.key)

    async def survey(self) -> Replica:
        """Reads the node's state, and updates the tasks that were offered there."""
        for offer in self.history.offers + self.history.durable_offers:
            if offer.node == self.node and offer.state != "done":
                with contextlib.suppress(starling.NotFound):
                    task = await self.mesh.task(offer.id)
                    offer.state, offer.result = task.state, task.result
        latest = {ACTED_KEY: (await self.mesh.get(ACTED_KEY, latest=True)).value}
        for key in STRICT_KEYS:
            call = StrictCall(self.node, key, "read", time.monotonic())
            await self._strict_call(call, {})
            latest[key] = call.value or None
        outputs: list[Output] = []
        page = {"more": True, "last": ""}
        while page["more"]:
            path = f"/v1/events/list?type=out&from=start&after={page['last']}"
            page = document = await self.mesh.request("GET", path)
            outputs += [Output(**event["data"]) for event in document["items"]]
        return Replica({each.key: each.value for each in await self.mesh.ls()}, latest, outputs)

    async def _paced(self, name: str, pause: float) -> AsyncIterator[tuple[int, random.Random]]:
        rng = random.Random(f"{self.run.seed}/{name}/{self.node}")
        for number in self._numbers[name]:
            await asyncio.sleep(pause * self.run.slowdown * rng.uniform(0.5, 1.5))
            if not self.run.is_loading:
                return
            yield number, rng

    def _begin(self, kind: str, name: str) -> None:
        self.run.work.setdefault((kind, name), Work(self.node, time.monotonic()))

    def _end(self, kind: str, name: str) -> None:
        if not (work := self.run.work.get((kind, name))):
            return
        if self.node in self.run.struck:
            work.ended_at_struck_node = work.ended_at_struck_node or time.monotonic()
        else:
            work.ended = work.ended or time.monotonic()

    def _failed(self, error: starling.Error) -> None:
        self.history.errors.append(f"{time.monotonic():.3f} n{self.node} {error.name}: {error}")

    async def _retried(self, call: Callable[..., Awaitable[T]], *first: Any, **named: Any) -> T:
        """Repeats an idempotent call until it is acknowledged."""
        while True:
            try:
                return await call(*first, **named)
            except starling.Error as error:
                self._failed(error)
                await asyncio.sleep(0.1)

    async def _strict(self) -> None:
        versions: dict[str, int] = {}  # as this client last saw them
        async for number, rng in self._paced("strict", 0.08):
            call = StrictCall(self.node, rng.choice(STRICT_KEYS), "read", time.monotonic())
            options = {}
            if rng.random() < 0.6:
                call.kind, call.value = "write", f"{self.node}-{number}"
                options = {"id": call.value} if rng.random() < 0.5 else {}
                if rng.random() < 0.6:
                    call.kind, call.expected = "cas", versions.get(call.key, 0)
                    options["if_version"] = str(call.expected or "")
            try:
                await self._strict_call(call, options)
                versions[call.key] = call.version
            except starling.Error as error:
                call.outcome, call.ended = outcome_of(error), time.monotonic()
                self._failed(error)

    async def _strict_call(self, call: StrictCall, options: dict[str, Any]) -> None:
        self.history.strict.append(call)
        if call.kind == "read":
            record = await self.mesh.get(call.key, latest=True)
            call.value, call.version = record.value or "", int(record.version or 0)
        else:
            call.version = int(await self.mesh.set(call.key, call.value, **options))
        call.outcome, call.ended = "applied", time.monotonic()

    async def _transfer(self) -> None:
        async for number, rng in self._paced("bank", 0.25):
            keys, amount = rng.sample(ACCOUNTS, 2), rng.randint(1, 1000)
            self.history.transfers.append(transfer := Transfer(keys[0], keys[1], amount))
            move = functools.partial(moved, amount)
            self._begin("transaction", name := f"{self.node}-{number}")
            await self._retried(self.mesh.transact, keys, move, id=name)
            self._end("transaction", name)
            transfer.acknowledged = True
            seen = await self._retried(self.mesh.get_many, ACCOUNTS, latest=number % 4 == 0)
            self.history.totals.append(sum(each.value or 0 for each in seen))

    async def _publish(self) -> None:
        async for number, rng in self._paced("events", 0.15):
            item = Item(f"e{self.node}-{number}", f"s{rng.randrange(SUBJECTS)}", self.node, number)
            self.history.events.append(item)
            self._begin("event", item.id)
            data = {"node": self.node, "number": number}
            await self._retried(self.mesh.publish, "in", data, subject=item.target, id=item.id)
            item.acknowledged = True

    async def _count_event(self, event: starling.Event) -> dict[str, Any]:
        counter = await self.mesh.get(f"count/{event.subject}")
        count = (counter.value or 0) + 1
        event.set(counter.key, count)
        self._end("event", event.id)
        return {"id": event.id, "subject": event.subject, "count": count, **event.data}

    async def _send(self) -> None:
        async for number, rng in self._paced("mail", 0.4):
            mailbox = f"box{rng.randrange(MAILBOXES)}"
            item = Item(f"m{self.node}-{number}", mailbox, self.node, number)
            self.history.messages.append(item)
            self._begin("message", item.id)
            await self._retried(self.mesh.send, mailbox, number, id=item.id)
            item.acknowledged = True

    async def _read_mail(self) -> None:
        """Each mailbox has readers on several nodes."""

        async def read() -> None:
            async for each in self.reader.mail():
                mailbox, now = self.reader.agent, time.monotonic()
                machine = self.run.machines[self.node]
                got = Delivery(each.id, mailbox, each.sender, each.data, machine, now)
                self.history.deliveries.append(got)
                self._end("message", each.id)
                await each.done()
                got.acknowledged = True

        await self._retried(read)

    async def _lock(self, kind: LockKind) -> None:
        async for _, rng in self._paced(kind, 0.3):
            patterns = rng.choice(CLAIMS) if kind == "claim" else [kind]
            seconds = rng.uniform(0.02, 0.12)
            try:
                if kind == "lease":
                    async with self.mesh.lease("lock", term=3, timeout=2) as lease:
                        await self._hold(self._new_hold(kind, patterns, lease), lease, seconds)
                elif kind == "claim":
                    async with self.mesh.claim(patterns) as claim:
                        lease = claim._lease
                        await self._hold(self._new_hold(kind, patterns, lease), lease, seconds)
                else:
                    async with self.mesh.act(ACTED_KEY, "count", timeout=2) as act:
                        hold = self._new_hold(kind, patterns, act._lease)
                        hold.read = (act.record or {}).get("number", 0)
                        act.set(number=hold.read + 1)
                        await self._hold(hold, act._lease, seconds)
                    hold.committed = True
            except starling.Error as error:
                self._failed(error)

    def _new_hold(self, kind: LockKind, patterns: list[str], lease: starling.Lease) -> Hold:
        now = time.monotonic()
        self.history.holds.append(hold := Hold(kind, self.node, patterns, lease.fence, now, now))
        return hold

    async def _hold(self, hold: Hold, lease: starling.Lease, seconds: float) -> None:
        """A holder on a struck node stays until it loses the lock, so that others take over."""
        # The clock is read first, so that a delay of this process cannot lengthen the hold.
        while (now := time.monotonic()) and lease.is_held:
            hold.ended = now
            if now > hold.began + seconds and self.node not in self.run.struck:
                return
            await asyncio.sleep(0.02)

    async def _offer(self) -> None:
        """Neighbouring nodes offer some of the same keys."""
        async for number, rng in self._paced("tasks", 0.35):
            key = f"t{(self.node + rng.randrange(2)) % len(NODES)}-{number}"
            options = {"id": key, "wait": False, "attempts": 16}
            self._begin("task", key)
            task = await self._retried(self.mesh.offer, "work", key, **options)
            self.history.offers.append(Offer(key, self.node, task.id))

    async def _offer_durable(self) -> None:
        async for number, _ in self._paced("durable", 1.5):
            key = f"d{self.node}-{number}"
            options = {"id": key, "wait": False, "attempts": 16}
            self._begin("durable task", key)
            task = await self._retried(self.mesh.offer, "durable", key, **options)
            self.history.durable_offers.append(Offer(key, self.node, task.id))

    async def _serve(self, skill: str, execute: Callable[[dict[str, Any]], Job]) -> None:
        """Uses HTTP directly, because the package does not show whether a result was accepted."""
        async with asyncio.TaskGroup() as executions:
            while True:
                with contextlib.suppress(OSError):
                    async for task in self._assignments(skill):
                        executions.create_task(execute(task))
                await asyncio.sleep(0.1)

    async def _assignments(self, skill: str) -> AsyncIterator[dict[str, Any]]:
        reader, writer = await asyncio.open_unix_connection(self.socket, limit=1 << 20)
        with contextlib.closing(writer):
            request = f"GET /v1/serve?skill={skill}&slots=4 HTTP/1.1\r\nHost: node\r\n\r\n"
            writer.write(request.encode())
            event = b""
            while (line := await reader.readline()).endswith(b"\n"):
                name, _, value = line.partition(b":")
                if name == b"event":
                    event = value.strip()
                elif name == b"data" and event == b"task":
                    yield json.loads(value)

    async def _execute(self, task: dict[str, Any]) -> None:
        execution = Execution(task["key"], f"r{len(self.history.executions)}")
        self.history.executions.append(execution)
        await asyncio.sleep(0.05)
        fields = {"epoch": task["epoch"], "result": execution.result}
        try:
            response = await self.mesh.request("POST", f"/v1/tasks/{task['id']}/finish", fields)
            execution.accepted = response["counts"]
            if execution.accepted:
                self._end("task", execution.key)
        except starling.Error as error:
            self._failed(error)

    async def _run_steps(self, task: dict[str, Any]) -> None:
        """Records two steps, sleeps without a worker, and records two more."""

        async def report(call: str, **fields: Any) -> bool:
            path, body = f"/v1/tasks/{task['id']}/{call}", {"epoch": task["epoch"], **fields}
            return bool((await self._retried(self.mesh.request, "POST", path, body))["counts"])

        key, recorded = task["key"], {each["name"]: each for each in task.get("steps", [])}
        values = {name: recorded[name]["value"].strip() for name in STEP_NAMES if name in recorded}
        self.history.steps += [Step(key, name, x, replayed=True) for name, x in values.items()]
        for name in (each for each in STEP_NAMES if each not in values):
            if name == STEP_NAMES[2] and "rest" not in recorded:
                await report("suspend", wait={"name": "rest", "kind": "sleep", "duration_ms": 300})
                return
            await asyncio.sleep(0.2)
            number = next(self._numbers["steps"])
            values[name] = f"{self.node}-{number}"
            padding = BLOB_PADDING if number % 16 == 0 else ""
            # A worker that was replaced goes on, and none of its later calls may count.
            if await report("step", name=name, value=values[name] + padding):
                self.history.steps.append(Step(key, name, values[name]))
        if await report("finish", result=values):
            self._end("durable task", key)

    async def _edit(self) -> None:
        inserted: list[str] = []
        async for number, rng in self._paced("shared", 0.15):
            name, choice = f"{self.node}-{number}", rng.randrange(5)
            call: Awaitable[str]
            copies = self.run.copies
            if choice == 0:
                edit = Edit("add", "sum/idempotent", rng.randint(1, 1000))
                call = self._retried(self.mesh.add, edit.key, edit.operand, id=name, copies=copies)
            elif choice == 1:
                edit = Edit("add", "sum/plain", rng.randint(1, 1000))
                call = self.mesh.add(edit.key, edit.operand, copies=copies)
            elif choice == 2 and inserted:
                edit = Edit("remove", "bag", inserted.pop(rng.randrange(len(inserted))))
                call = self.mesh.remove(edit.key, edit.operand, copies=copies)
            else:
                edit = Edit("insert", "bag", name)
                call = self.mesh.insert(edit.key, name, copies=copies)
            self.history.edits.append(edit)
            self._begin("shared write", name)
            try:
                await call
                edit.outcome = "applied"
                inserted += [name] if edit.kind == "insert" else []
            except starling.Error as error:
                edit.outcome = outcome_of(error)
                self._failed(error)
            self._end("shared write", name)
