"""The agents that run a generated program: workers, clients, and the staff that they consult."""

import asyncio
import random
import time
from contextlib import suppress

import starling
from calls import FILES, Calls
from handler import BlockingHandler, Handler, Worker, finished, options_of, skill_of
from world import EXPERT, LIMIT, ON_DISK, OPTIONS, PASSING, SPARE, load, note, outside, persist

URGENT_WITHIN = 5  # seconds


def serve_tasks(agent, program, process):
    ops = {op.name: op for op in program.all()}
    options = {"slots": program.slots, "suspend_after": program.suspend_after}
    if process.number == 2:  # an edited call stops at the other worker
        options["changed"] = {op.name: "reuse" for op in ops.values() if op.has("edit")}

    @agent.skill(**options, labels={"worker": process.number})
    async def job(name, task):
        if name == "urgent":
            await agent.mesh.set(f"memory/urgent-{process.number}", task.id)
            return None
        return await Handler(process, task, agent.mesh).handle(ops[name])

    @agent.skill(**options)
    def blocking(name, task):
        return finished(BlockingHandler(process, task, agent.sync_mesh).handle(ops[name]))

    @agent.skill
    async def errand(name, task):
        note("runs", name, task.id)
        return await outside("pay", name, task.id, 0, 0)

    @agent.skill
    async def chore(name, task):
        note("chore", name, task.id)

    @agent.skill
    async def stepless(name, task):
        await task.step(name, lambda: note("fail", f"{name} ran a step without a quorum"))


def serve_events(agent, program):
    ops = {op.name: op for op in program.all()}

    async def start(name):
        op = ops[name]
        await agent.mesh.offer(skill_of(op), name, id=name, wait=False, **options_of(op))

    @agent.on("requested", group="starter", since="start", attempts=0)
    async def on_request(event):
        await start(event.data)

    @agent.on_mail(backoff=0.3)
    async def on_mail(message):
        if message.reply_to:
            note("received", f"{message.data}/reply", message.id)
        else:
            await start(message.data)

    @agent.on("sale", group="counter", out="counted", since="start", attempts=0)
    async def count(event):
        seen = await agent.mesh.get(f"sales/{event.subject}")
        event.set(seen.key, (seen.value or 0) + 1)
        return event.data

    async def store(event):
        storage = ops[event.data].storage
        event.set(f"{storage}/{event.data}", ON_DISK if storage == "disk" else True)

    if any(op.storage != "memory" for op in program.all("publish")):
        agent.on("sale", group="storing", since="start", attempts=0)(store)


async def stay_useful(mesh, process):
    """A task without a quorum runs in any partition, unless a step's function has the slot."""
    own = {"quorum": False, "priority": 9, "require": f".worker == {process.number}"}
    while note("is_early"):
        await asyncio.sleep(1)
        began, steps = time.monotonic(), process.steps_begun
        if process.steps_running:
            continue
        try:
            await mesh.offer("job", "urgent", within=URGENT_WITHIN, **own)
        except starling.DeadLettered as dead:
            if process.steps_begun == steps:
                note("starved", process.number, time.monotonic() - began, dead.message)
        except PASSING:
            pass


async def worker(number):
    program, process, agent = load(), Worker(number), starling.Agent("worker")
    serve_tasks(agent, program, process)
    serve_events(agent, program)
    if program.deploy_after and note("is_first", "deploy"):
        asyncio.get_running_loop().call_later(program.deploy_after, agent.stop)
        await agent.serve()
        raise SystemExit("deployed")  # the simulator restarts it
    async with agent.running() as mesh:
        urgent = [stay_useful(mesh, process)] if program.is_urgent else []
        await asyncio.gather(persist(watch_files, mesh), *urgent)


async def watch_files(mesh):
    view = {}
    async for record in mesh.watch("file/"):
        view[record.key] = (record.value or {}).get("pair", 0)
        if not record.partial and len(view) == len(FILES) and sum(view.values()):
            note("fail", f"a watch showed half of a transaction: {view}")


async def requeue_dead_letters(mesh):
    while True:
        await asyncio.sleep(3)
        with suppress(*PASSING, starling.Conflict):
            for letter in await mesh.dead_letters():
                if (delay := note("requeue_in", letter.skill, letter.why)) is not None:
                    await asyncio.sleep(delay)
                    note("requeues", letter.why)
                    await mesh.requeue_dead_letter(letter.id)


async def staff():
    """Answers differently each time, so that a repeated request shows."""
    load()
    agent = starling.Agent(EXPERT)
    agent.vote(lambda request: random.choice(OPTIONS))
    agent.skill("advise")(lambda name: random.randrange(10**6))
    agent.skill("review")(lambda work: {"accept": work["result"]["draft"] > 0, "reason": "again"})

    @agent.skill
    async def read(key, task):
        if not (task.behind or await agent.mesh.get(key)):
            note("overtook", key)

    @agent.on_mail(backoff=0.3)
    async def reply(message):
        note("received", message.data, message.id)
        return message.data

    @agent.on("ping", group="echo", out="pong", since="start", attempts=0)
    async def echo(event):
        await asyncio.sleep(event.data)
        return random.randrange(10**6)

    @agent.on("starling.question.asked", group="person", since="start", attempts=0)
    async def answer(event):
        await asyncio.sleep(random.choice([0, 0.1, 0.5]))
        with suppress(starling.QuestionClosed):
            await agent.mesh.answer_question(event.subject, random.randrange(10**6))

    async with agent.running() as mesh:
        await asyncio.gather(persist(watch_files, mesh), requeue_dead_letters(mesh))


async def output_of(mesh, task):
    chunks = []
    async for chunk in mesh.output(task):
        del chunks[chunk.index:]
        chunks += [] if chunk.void else [chunk.data]
    return chunks


class Client(Calls):
    """After a kill it starts from the top, with the same ids."""

    async def by_offer(self, op):
        await self.mesh.offer(
            skill_of(op), op.name, id=op.name, wait=False, if_dead="keep", **options_of(op)
        )

    async def by_event(self, op):
        await self.mesh.publish("requested", op.name, subject=op.key, id=op.name)

    async def by_mail(self, op):
        await self.mesh.send("worker", op.name, id=op.name)

    async def hold(self, op):
        async with self.mesh.reserve(LIMIT, 100, id=op.name) as held:
            held.settle(op.amount)

    async def cancel(self, op):
        await self.by_offer(op)
        await asyncio.sleep(op.seconds)
        with suppress(starling.Conflict):  # it has ended
            await self.mesh.cancel(op.name)

    async def blind(self, op):
        """Without an id, only the error can tell whether an update took effect."""
        note("tally", op.name, 0, 1)
        try:
            await self.mesh.update(f"ledger/{op.name}", lambda total: (total or 0) + 1)
        except starling.Error as error:
            note("tally", op.name, error.changed == "yes", -(error.changed == "no"))
            raise
        note("tally", op.name, 1, 0)

    async def stepless(self, op):
        try:
            await self.mesh.offer("stepless", op.name, id=op.name, quorum=False)
        except starling.DeadLettered as dead:
            if dead.cause == "failed":
                return
        note("fail", f"the refusal of the step did not end {op.name}")

    async def result(self, op):
        """Follows the output while the task runs."""
        while True:
            with suppress(starling.TaskNotFound, starling.DeadLettered):
                if op.has("header", "resumes") or any(x.kind == "emit" for x in op.own()):
                    note("read_output", op.name, await output_of(self.mesh, op.name))
                return await self.mesh.result(op.name)
            await asyncio.sleep(0.5 + note("until_requeue"))


async def client(number):
    ops = load().clients[number]
    try:
        async with await persist(starling.connect, f"client-{number}") as mesh:
            calls = Client(mesh)
            for limit in LIMIT, SPARE:
                await persist(mesh.set_limit, limit, 10**4)
            for op in ops if note("are_ids_remembered") else ():
                value = await persist(getattr(calls, op.kind), op)
                note("saw", f"{op.name}/call" if op.bodies else op.name, value)
            for op in ops:
                if op.bodies and not op.may_stop:
                    note("saw", op.name, await persist(calls.result, op))
    except starling.Error as error:
        note("fail", f"a client got {error!r}")
    note("finished", number)


async def first_worker():
    await worker(1)


async def second_worker():
    await worker(2)


async def first_client():
    await client(0)


async def second_client():
    await client(1)
