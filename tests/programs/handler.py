"""The handler of a generated task, which runs as a coroutine or in a thread."""

import asyncio
import random
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import asynccontextmanager, suppress

import starling
from calls import Calls
from edited import EditedCalls
from program import REQUEUES
from world import EXPERT, LIMIT, OPTIONS, PATIENT, SPARE, note, outside, outside_blocking

AWARD_TRUSTED = 0.25  # seconds
TICK = 0.5  # seconds


def skill_of(op):
    return "blocking" if op.is_blocking else "job"


def options_of(op):
    return PATIENT | ({"check": "review"} if op.has("check") else {})


class Worker:
    """What the handlers of one process share."""

    def __init__(self, number):
        self.number = number
        self.steps_begun, self.steps_running = 0, 0


class Handler:
    """One run of a task. Each operation returns a value that must be the same in every run."""

    outside, pause = staticmethod(outside), staticmethod(asyncio.sleep)

    def __init__(self, worker, task, mesh):
        self.worker, self.task, self.calls = worker, task, Calls(mesh, task, self.pause)
        self.began, self.repeated, self.id = time.monotonic(), None, random.getrandbits(32)

    async def beside(self, function):
        return await asyncio.create_task(function())

    async def handle(self, op):
        note("runs", op.name, self.task.id)
        draft = len(self.task.feedback)
        if op.has("header"):
            await self.task.emit("header")
        body = op.bodies[draft]
        values = await (self.resume(op, draft, body) if op.has("resumes") else self.run(body))
        if self.repeated:
            note("fail", f"the step {self.repeated} began again after it had ended")
        return {"draft": draft, "values": values}

    async def resume(self, op, draft, body):
        least = note("saved", op.name, draft, 0)
        saved_draft, values = self.task.saved or (draft, [])
        values = values if saved_draft == draft else []
        is_outdated = len(values) < least
        for each in body[len(values):]:
            values = [*values, *await self.run([each])]
            await self.task.emit(f"row {each.name}")
            await self.task.save([draft, values])
            if is_outdated:  # a replaced run does not get this far
                note("fail", f"{op.name} resumed from an earlier save than the last")
            note("saved", op.name, draft, len(values))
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
            self.worker.steps_begun += 1
            self.worker.steps_running += 1
            try:
                return await function()
            except BaseException:
                note("interrupted", name)
                raise
            finally:
                self.worker.steps_running -= 1

        return await self.task.step(name, checked, **options)

    async def perform(self, op, function):
        """The work of a step, in its contexts."""
        value = await (self.beside(function) if op.has("pool") else function())
        for tick in range(6 if op.has("slow") else 0):
            note("lingers", op.name, tick)  # faults aim at this
            await self.pause(TICK)
        return value

    async def bank(self, name, amount, failures=0, **options):
        key = self.task.step_key(name)
        return await self.step(
            name, lambda: self.outside("pay", name, key, amount, failures), **options
        )

    async def call(self, op):
        async def make():
            is_requeued = op.has(*REQUEUES) and note("is_requeued", op.name)
            calls = self.calls
            if is_requeued and op.has("edit"):
                calls = EditedCalls(calls.mesh, self.task, self.pause)
            value = await self.perform(op, lambda: getattr(calls, op.kind)(op))
            if op.has("retry", "attempt") and note("is_first", op.name):
                raise ConnectionError("the step fails after its call")
            if op.has(*REQUEUES) and not is_requeued:
                raise starling.Reject(f"the staff will requeue <{op.name}>")
            return value

        options = {"attempts": 20, "backoff": 0.1} if op.has("retry") else {}
        return await self.step(op.name, make, **options)

    async def emit(self, op):
        async def write():
            is_void = op.amount % 2 and note("is_first", op.name)
            await self.perform(op, lambda: self.task.emit("void" if is_void else op.name))
            if is_void:
                raise ConnectionError("the model breaks off")

        await self.step(op.name, write, **({"attempts": 9} if op.key == "x" else {}))

    async def pay(self, op):
        key = self.task.step_key(op.name)
        return await self.step(
            op.name,
            lambda: self.perform(op, lambda: self.outside("pay", op.name, key, op.amount, 0)),
        )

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
                raise starling.Reject(f"the staff will requeue <{op.name}>")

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
        return await self.task.offer(skill_of(op), op.name, **options_of(op))

    async def lock(self, op):
        """Uses a resource and reads a counter outside the mesh, and writes that after the body."""

        async def use():
            for tick in range(16 if op.has("slow") and note("is_first", op.name) else 1):
                if self.task.stopped:  # a thread cannot be cancelled
                    raise asyncio.CancelledError
                note("uses", op.key, self.worker.number, (op.name, self.id), int(held.fence), tick)
                await self.pause(TICK if tick else op.seconds / 4)
            return await self.outside("read", op.key)

        async with self.task.lock(op.block, op.key) as held:
            count = await self.step(f"{op.name}/use", use)
            values = await self.run(*op.bodies)
            if not op.may_stop:  # a cancelled task loses its lock after a grace period
                await self.step(
                    f"{op.name}/write", lambda: self.outside("write", op.key, op.name, count + 1)
                )
        return values

    async def reserve(self, op):
        async with self.task.reserve(op.block, SPARE if op.may_stop else LIMIT, 100) as held:
            if op.block != op.name:  # without a new step, the block would be a replay
                await self.step(f"{op.name}/begin", lambda: self.pause(0))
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


class BlockingHandler(Handler):
    """Its coroutines never suspend."""

    def __init__(self, worker, task, mesh):
        super().__init__(worker, Awaited(task), Awaited(mesh))

    async def outside(self, *values):
        return outside_blocking(*values)

    async def pause(self, seconds):
        time.sleep(seconds)

    async def beside(self, function):
        with ThreadPoolExecutor(1) as pool:
            return pool.submit(lambda: finished(function())).result()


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
        is_plain = name == "step_key" or not callable(method)
        return method if is_plain else block if is_block else call


def finished(coroutine):
    try:
        coroutine.send(None)
    except StopIteration as end:
        return end.value
    raise RuntimeError("a blocking handler was suspended")
