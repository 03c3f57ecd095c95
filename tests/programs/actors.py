"""The agents that run a generated program: workers, clients, and the staff that they consult.

The first three functions are the world outside the mesh. The test fakes them with books.py.
"""

import asyncio
import logging
import random
import time
from contextlib import asynccontextmanager, suppress

import starling

EXPERT, OPTIONS, LIMIT, SPARE = "staff", ["yes", "no"], "budget", "spare"
AWARD_TRUSTED = 0.25  # seconds
PATIENT = {"attempts": 20, "backoff_max_ms": 1000}
# The errors after which the manual tells a client to repeat its call with the same id.
PASSING = (
    starling.NoQuorum, starling.Unknown, starling.NoNode, starling.NodeUnreachable,
    starling.Overloaded, starling.ShareUsed, starling.Lost, TimeoutError,
)


def note(entry, *values):
    """Takes no time."""


async def outside(entry, *values):
    """Takes a moment."""


def outside_blocking(entry, *values):
    """The same, for a handler in a thread."""


async def persist(call, *arguments, **keywords):
    while True:
        try:
            return await call(*arguments, **keywords)
        except PASSING:
            await asyncio.sleep(0.3)


class Calls:
    """Starling's own calls. In a step they have no id, and a client gives each one its name."""

    def __init__(self, mesh, has_ids):
        self.mesh, self.has_ids = mesh, has_ids

    def id(self, op):
        return {"id": op.name} if self.has_ids else {}

    async def update(self, op):
        amount = op.amount
        record = await self.mesh.update(
            f"ledger/{op.key}", lambda total: (total or 0) + amount, **self.id(op)
        )
        return record.value

    async def publish(self, op):
        await self.mesh.publish("sale", op.name, subject=op.key, **self.id(op))

    async def send(self, op):
        await self.mesh.send(EXPERT, op.name, **self.id(op))

    async def act(self, op):
        async with self.mesh.act(f"file/{op.key}", op.name) as act:
            record = act.record or {}
            if not (self.has_ids and op.name in record):  # an act has no id
                act.set(**{op.name: True, "total": record.get("total", 0) + op.amount})

    async def lease(self, op):
        async with self.mesh.lease(op.key, within=30) as lease:
            note("fenced", op.key, lease.fence)

    async def ask(self, op):
        await self.mesh.ask("advise", op.name, within=30)

    async def offer(self, op):
        return await self.mesh.offer("errand", op.name, **PATIENT, **self.id(op))

    async def vote(self, op):
        decision = await self.mesh.decide(op.name, OPTIONS, electors=[EXPERT], **self.id(op))
        return decision.outcome

    async def question(self, op):
        return (await self.mesh.ask_human(op.name, **self.id(op))).answer


class Handler:
    """One run of a task. Each operation returns a value that must be the same in every run."""

    def __init__(self, task, mesh, call_outside):
        self.task, self.outside = task, call_outside
        self.calls = Calls(mesh, has_ids=False)
        self.began, self.repeated = time.monotonic(), None

    async def handle(self, op):
        note("runs", op.name, self.task.id)
        values = await self.run(*op.bodies)
        if self.repeated:
            note("fail", f"the step {self.repeated} began again after it had ended")
        return values

    async def run(self, body):
        values = []
        for op in body:
            values.append(await getattr(self, op.kind, self.call)(op))
            note("saw", op.name, values[-1])
        return values

    async def step(self, name, function, **options):
        was_over = note("is_over", name)

        async def checked():
            # A node that resumes can deliver an outdated award. That run never reaches its end.
            if was_over and time.monotonic() > self.began + AWARD_TRUSTED:
                note("fail", f"a replaced run began the step {name}")
            self.repeated = name if was_over else self.repeated
            try:
                return await function()
            except BaseException:
                note("interrupted", name)
                raise

        return await self.task.step(name, checked, **options)

    async def bank(self, name, amount, failures=0, **options):
        key = self.task.step_key(name)
        return await self.step(
            name, lambda: self.outside("pay", name, key, amount, failures), **options
        )

    async def call(self, op):
        return await self.step(op.name, lambda: getattr(self.calls, op.kind)(op))

    async def pay(self, op):
        return await self.bank(op.name, op.amount)

    async def flaky(self, op):
        return await self.bank(op.name, op.amount, failures=1)

    async def retried(self, op):
        return await self.bank(op.name, op.amount, failures=2, attempts=9, backoff=op.seconds)

    async def fallback(self, op):
        return await self.second_choice(op, starling.StepFailed, attempts=2, backoff=op.seconds)

    async def caught(self, op):
        return await self.second_choice(op, ConnectionError)

    async def second_choice(self, op, failure, **options):
        first = f"{op.name}/first"
        with suppress(failure):
            await self.bank(first, op.amount, failures=10**6, **options)

        async def pay():
            note("saw", first, None)
            return await self.outside("pay", op.name, self.task.step_key(op.name), op.amount, 0)

        return await self.step(op.name, pay)

    async def reject(self, op):
        async def once():
            if await self.outside("is_first", op.name):
                raise starling.Reject("the staff will requeue it")

        await self.step(op.name, once)

    async def save(self, op):
        await self.task.save(op.name)

    async def sleep(self, op):
        await self.task.sleep(op.name, op.seconds)

    async def event(self, op):
        publish = self.calls.mesh.publish
        await self.step(f"{op.name}/ping", lambda: publish("ping", op.seconds, subject=op.name))
        return (await self.task.wait_event(op.name, "pong", subject=op.name)).data

    async def decide(self, op):
        return (await self.task.decide(op.name, op.name, OPTIONS, electors=[EXPERT])).outcome

    async def ask_human(self, op):
        return (await self.task.ask_human(op.name, op.name)).answer

    async def subtask(self, op):
        return await self.task.offer(skill_of(op), op.name, **PATIENT)

    async def lock(self, op):
        """Reads a counter outside the mesh, and writes it after the body."""
        async with self.task.lock(op.name, op.key):
            count = await self.step(f"{op.name}/read", lambda: self.outside("read", op.key))
            values = await self.run(*op.bodies)
            if not op.may_stop:  # a cancelled task loses its lock after a grace period
                await self.step(
                    f"{op.name}/write", lambda: self.outside("write", op.key, op.name, count + 1)
                )
        return values

    async def reserve(self, op):
        async with self.task.reserve(op.name, SPARE if op.may_stop else LIMIT, 100) as held:
            values = await self.run(*op.bodies)
            held.settle(op.amount)
        return values

    async def race(self, op):
        return await self.against_time(op, self.task.ask_human(f"{op.name}/ask", op.name))

    async def timed(self, op):
        return await self.against_time(op, self.subtask(op))

    async def against_time(self, op, wait):
        timeout = asyncio.create_task(self.task.sleep(f"{op.name}/timeout", op.seconds))
        waits = [timeout, asyncio.create_task(wait)]
        done, others = await asyncio.wait(waits, return_when=asyncio.FIRST_COMPLETED)
        for other in others:
            other.cancel()
        for winner in done:
            winner.result()
        return await self.bank(op.name, op.amount + (timeout in done))

    async def gather(self, op):
        return list(await asyncio.gather(*map(self.run, op.bodies)))

    async def group(self, op):
        async with asyncio.TaskGroup() as group:
            branches = [group.create_task(self.run(body)) for body in op.bodies]
        return [branch.result() for branch in branches]


class Awaited:
    """Gives a blocking task or mesh the methods of the asyncio one. They never suspend."""

    def __init__(self, blocking):
        self.blocking = blocking

    async def step(self, name, function, **options):
        return self.blocking.step(name, lambda: finished(function()), **options)

    def __getattr__(self, name):
        method = getattr(self.blocking, name)

        async def call(*arguments, **keywords):
            return method(*arguments, **keywords)

        @asynccontextmanager
        async def block(*arguments, **keywords):
            with method(*arguments, **keywords) as entered:
                yield entered

        is_block = name in ("lock", "reserve", "act", "lease")
        return method if name in ("id", "step_key") else block if is_block else call


def finished(coroutine):
    try:
        coroutine.send(None)
    except StopIteration as end:
        return end.value
    raise RuntimeError("a blocking handler was suspended")


def skill_of(op):
    return "blocking" if op.is_blocking else "job"


class Alarm(logging.Handler):
    """Retries would hide an error that no fault explains, so it fails the run."""

    def emit(self, record):
        print(record.getMessage())
        error = record.exc_info[1] if record.exc_info else None
        if record.name == "asyncio" or not (error is None or is_expected(error)):
            note("fail", f"an agent logged {record.getMessage()}: {error!r}")


def is_expected(error):
    if isinstance(error, ExceptionGroup):
        return all(map(is_expected, error.exceptions))
    return isinstance(error, (*PASSING, ConnectionError))


def load():
    logging.getLogger().addHandler(Alarm(logging.WARNING))
    return note("load")


async def worker():
    program = load()
    ops = {op.name: op for op in program.all()}
    agent = starling.Agent("worker")
    options = {"slots": program.slots, "suspend_after": program.suspend_after}

    @agent.skill(**options)
    async def job(name, task):
        return await Handler(task, agent.mesh, outside).handle(ops[name])

    @agent.skill(**options)
    def blocking(name, task):
        async def call(*values):
            return outside_blocking(*values)

        return finished(Handler(Awaited(task), Awaited(agent.sync_mesh), call).handle(ops[name]))

    @agent.skill
    async def errand(name, task):
        note("runs", name, task.id)
        return await outside("pay", name, task.id, 0, 0)

    async def start(name):
        await agent.mesh.offer(skill_of(ops[name]), name, id=name, wait=False, **PATIENT)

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

    if program.deploy_after and note("is_first", "deploy"):
        asyncio.get_running_loop().call_later(program.deploy_after, agent.stop)
        await agent.serve()
        raise SystemExit("deployed")  # the simulator restarts it
    await agent.serve()


async def staff():
    """Answers differently each time, so that a repeated request shows."""
    load()
    agent = starling.Agent(EXPERT)
    agent.vote(lambda request: random.choice(OPTIONS))
    agent.skill("advise")(lambda name: random.randrange(10**6))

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
        while True:
            await asyncio.sleep(3)
            with suppress(*PASSING, starling.Conflict):
                for letter in await mesh.dead_letters():
                    if note("may_requeue", letter.skill, letter.why):
                        await mesh.requeue_dead_letter(letter.id)


class Client(Calls):
    """After a kill it starts from the top, with the same ids."""

    async def by_offer(self, op):
        await self.mesh.offer(
            skill_of(op), op.name, id=op.name, wait=False, if_dead="keep", **PATIENT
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

    async def result(self, op):
        while True:
            with suppress(starling.TaskNotFound, starling.DeadLettered):
                return await self.mesh.result(op.name)
            await asyncio.sleep(0.5)


async def client(number):
    ops = load().clients[number]
    try:
        async with await persist(starling.connect, f"client-{number}") as mesh:
            calls = Client(mesh, has_ids=True)
            for limit in LIMIT, SPARE:
                await persist(mesh.set_limit, limit, 10**4)
            for op in ops:
                value = await persist(getattr(calls, op.kind), op)
                note("saw", f"{op.name}/call" if op.bodies else op.name, value)
            for op in ops:
                if op.bodies and not op.may_stop:
                    note("saw", op.name, await persist(calls.result, op))
    except starling.Error as error:
        note("fail", f"a client got {error!r}")
    note("finished", number)


async def first_client():
    await client(0)


async def second_client():
    await client(1)
