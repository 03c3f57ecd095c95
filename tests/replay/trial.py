"""One generated handler on real nodes, disturbed at some moves of its script.

A trial fails unless all of this holds:
  - Every run gets the outcomes of the reference, in the same order, and makes no other call.
  - A step repeats only while it is in flight, and then under the same idempotency key.
  - A subtask keeps its id. One that the handler gave up ends, and such a question is withdrawn.
  - The task has the result of the reference.
  - No run stops unless its code was edited, although each worker has a build of its own. They have
    one revision. After a stop, a rollback or an acceptance of the new names continues the task.

Before a run stops at a renamed step, it lets other outcomes pass, because they may lead to the
record. The reference does not know that order, so such a trial ends there without a verdict.

The workers live in this process, because a process for each would cost more than the trial. A kill
closes all of a worker's connections at once, which is what its node sees of kill -9.
"""

import asyncio
import itertools
from collections import Counter
from contextlib import suppress

import starling
from handlers import RefusedError, handle
from script import FAILED, GATED

OPTIONS = {"attempts": 32, "backoff_min": 0.001, "backoff_max": 0.001}
TICK = 0.003  # seconds between two moves; nodes order outcomes by milliseconds
LOOK = 0.03  # seconds between two polls, and the length of a drain or a timeout
OUTAGE = "an outage that no handler catches"


def is_retriable(move):
    return move.call.kind == "step" and move.call.number == 0 and move.is_retriable


# The disturbances, and the moves at which each can happen.
FAULTS = {
    "kill-before": lambda move: not move.is_automatic,  # events arrive while no worker runs
    "kill-during": lambda move: move.call.kind in (*GATED, "instant"),  # the result is lost
    "kill-after": lambda move: True,  # the handler has just received the outcome
    "deploy": lambda move: not move.is_automatic,  # the drain suspends runs that only wait
    "edit": lambda move: not move.is_automatic,  # a deploy renames the steps that have ended
    "retry": is_retriable,  # the step fails the attempt
    "requeue": is_retriable,  # the step dead-letters its task and all tasks above it
}
SUSPEND = "suspend"  # every run is suspended as soon as it only waits


def points_of(script, fault):
    return [n for n, move in enumerate(script.moves) if move.call and FAULTS[fault](move)]


class DifferenceError(Exception):
    """The trial differs from the reference."""


class TaskPort:
    """The calls of one run."""

    def __init__(self, trial, worker, task, renamed):
        self.renamed, self.latest, self.is_accepted = renamed, {}, trial.remedy
        self.trial, self.worker, self.task, self.path = trial, worker, task, task.data["path"]
        self.tries = Counter()
        self.expected = iter(trial.script.deliveries[self.path])

    async def call(self, kind, name, what=None):
        trial = self.trial
        call = trial.script.calls.get((self.path, name, self.tries[name]))
        self.tries[name] += 1
        await self.require(call, f"the handler calls {self.path}/{name}, unlike the reference")
        trial.note(trial.made, call, "is called")
        try:
            outcome = await self.make(call, what)
        except (RefusedError, starling.DeadLettered) as error:
            if OUTAGE in str(error):
                raise starling.Reject(OUTAGE) from error
            await self.receive(call, FAILED)
            raise RefusedError(name) from error
        await self.receive(call, outcome)
        return outcome

    def name_of(self, call):
        return f"{call.name}-edited" if (self.path, call.name) in self.renamed else call.name

    async def make(self, call, what):
        task, name, id = self.task, self.name_of(call), self.trial.id
        self.latest[call.name] = call, what

        def work(key=call.name):  # all tries of a step have the same digest
            return self.work(*self.latest[key])

        match call.kind:
            case "step" | "instant":
                return await task.step(name, work)
            case "attempts":
                try:
                    return await task.step(name, work, attempts=2, backoff=TICK)
                except starling.StepFailed as error:
                    raise RefusedError(name) from error
            case "timeout":
                with suppress(TimeoutError):
                    async with asyncio.timeout(LOOK):
                        await task.step(name, work)
                return "late"
            case "sleep" | "day":
                await task.sleep(name, TICK if call.kind == "sleep" else 86400)
                return "slept"
            case "event":
                event = await task.wait_event(name, "news", subject=f"{id}{self.path}:{what}")
                return event.data
            case "human":
                return (await task.ask_human(name, name, ["yes", "no"])).answer
        data = {"trial": id, "path": f"{self.path}/{name}"}
        return await task.offer(task.skill, data, name=name, **OPTIONS)

    async def work(self, call, what):
        trial = self.trial
        is_recorded = call in trial.delivered and call.outcome not in (FAILED, "late")
        is_past = is_recorded or call.ended <= trial.reached[self.path]
        await self.require(not is_past, f"{call} runs again after the handler went past it")
        key = self.task.step_key(self.name_of(call)).partition("@")[0]
        await self.require(key == f"{self.task.id}/{call.name}", f"{call} has the key {key}")
        trial.reached[self.path] = max(trial.reached[self.path], call.made)
        trial.note(trial.begun, call, "begins")
        if call.kind != "instant":
            await asyncio.sleep(0)  # a function that awaits nothing would precede all waits
            while call not in trial.released:
                await trial.changed.wait()
        await self.disturb(call, "kill-during", "retry", "requeue")
        if call.outcome == FAILED or (call.kind == "attempts" and call not in trial.failed):
            trial.note(trial.failed, call, "fails")
            raise RefusedError(call.name)
        return what() if call.kind == "instant" else call.outcome

    async def receive(self, call, outcome):
        expected = next(self.expected, None)
        if call is not expected and self.renamed and not self.is_accepted:
            self.trial.is_reordered |= not self.trial.difference
        await self.require(call is expected, f"{call} ends instead of {expected}")
        await self.require(outcome == call.outcome, f"{call} ends with {outcome}")
        self.trial.note(self.trial.delivered, call, "is delivered")
        await self.disturb(call, "kill-after")

    async def disturb(self, call, *faults):
        await self.halt_if_killed()
        if not self.trial.takes_fault(call, *faults):
            return
        if self.trial.fault == "retry":
            raise ConnectionError(OUTAGE)
        if self.trial.fault == "requeue":
            raise starling.Reject(OUTAGE)
        await self.trial.kill()
        await self.halt_if_killed()

    async def require(self, condition, difference):
        await self.halt_if_killed()
        if not condition:
            self.trial.differ(difference)
            await asyncio.Future()

    async def halt_if_killed(self):
        if self.worker is not self.trial.worker:
            await asyncio.Future()


class Trial:
    numbers = itertools.count()

    def __init__(self, script, fault, points):
        self.script, self.fault, self.points = script, fault, points
        self.id = f"trial-{next(self.numbers)}"
        self.pending = {script.moves[n].call for n in points}  # the faults still to come
        self.made, self.begun, self.released, self.delivered = set(), set(), set(), set()
        self.failed, self.published = set(), set()
        self.reached = Counter()  # by path: the latest move after which a step has begun
        self.tasks = {}  # ids by path
        self.history, self.difference, self.runs, self.faults = [], None, 0, 0
        self.worker, self.workers, self.changed = None, [], asyncio.Event()
        self.renamed, self.remedy = frozenset(), False  # of the deployed code
        self.is_reordered = False
        self.builds, self.stops, self.needs_repair = 0, 0, False

    # ---- for the handler

    def note(self, calls, call, what):
        calls.add(call)
        self.tell(f"{call} {what}")

    def tell(self, news):
        self.history.append(news)
        self.changed.set()
        self.changed.clear()

    def differ(self, difference):
        self.difference = self.difference or difference
        self.tell(difference)

    def takes_fault(self, call, *faults):
        if self.fault not in faults or call not in self.pending:
            return False
        self.pending.remove(call)
        self.faults += 1
        self.tell(f"== {self.fault} at {call}")
        return True

    async def kill(self):
        worker, self.worker = self.worker, None
        await worker._node.close()

    async def serve(self, worker, task, renamed):
        if task.data["trial"] != self.id:
            raise starling.Reject("its trial is over")
        port = TaskPort(self, worker, task, renamed)
        await port.require(self.tasks.setdefault(port.path, task.id) == task.id,
                           f"subtask {port.path} has a second id")
        self.runs += 1
        self.tell(f"a run of {port.path or '/'} starts")
        try:
            return await handle(port, self.script.trees[port.path])
        except RefusedError as error:
            raise starling.Reject("refused") from error
        except Exception as error:
            await port.require(OUTAGE in str(error), f"{port.path or '/'} raises {error!r}")
            raise
        finally:
            self.faults += self.fault == SUSPEND and task.stopped == "suspended"
            if task.stopped == "diverged":
                self.note_stop(renamed, port.is_accepted)
            self.tell(f"a run of {port.path or '/'} ends {task.stopped}")

    def note_stop(self, renamed, is_accepted):
        self.stops += 1
        self.needs_repair = self.needs_repair or (renamed is self.renamed and not self.remedy)
        if not renamed or is_accepted:
            self.differ("a run stops without a reason")

    # ---- the moves

    async def play(self, mesh, client, skill, patience):
        """Sets `difference` if the trial fails. No other trial may use the skill meanwhile."""
        self.mesh, self.client, self.skill = mesh, client, skill
        stage = "the offer"
        try:
            await self.keep_worker()
            data = {"trial": self.id, "path": ""}
            await client.offer(skill, data, id=self.id, wait=False, **OPTIONS)
            for n, move in enumerate(self.script.moves):
                stage = f"move {n}"
                async with asyncio.timeout(patience):
                    await self.make(n, move)
            stage = "the end"
            async with asyncio.timeout(patience):
                result = await self.beside(client.result(self.id))
            if result != self.script.result:
                self.differ(f"the result is {result}, not {self.script.result}")
        except (DifferenceError, starling.Error, TimeoutError) as error:
            self.differ(f"{stage} did not happen: {error!r}")
            for path, id in list(self.tasks.items()):
                task = await client.task(id)
                self.tell(f"task {path or '/'} is {task.state} ({task.why})")
            await client.cancel(self.id)
        finally:
            self.worker, self.difference = None, None if self.is_reordered else self.difference
            await self.close_workers()

    async def make(self, n, move):
        call = move.call
        if call and not move.is_automatic:
            await self.until(lambda: call in (self.begun if call.kind in GATED else self.made))
        if move is self.script.moves[-1]:
            await self.beside(self.await_clean_up())
        await asyncio.sleep(TICK)
        if move not in self.published and self.takes_fault(call, "kill-before", "deploy", "edit"):
            await (self.kill() if self.fault == "kill-before" else self.drain(call))
            if self.fault == "edit" and not self.remedy:
                self.renamed = frozenset([each async for each in self.recorded_steps()])
            await self.publish_from(n)
        await self.publish(move)
        if not call:
            return
        is_requeued = self.fault == "requeue" and call in self.pending
        if call.kind in GATED:
            self.note(self.released, call, "may end")
        elif call.kind == "human":
            await self.beside(self.answer(call))
        if is_requeued:
            with suppress(starling.DeadLettered):
                await self.beside(self.client.result(self.id))
            await self.client.requeue_dead_letter(self.id)
        await self.until(lambda: call in self.delivered)

    async def recorded_steps(self):
        """A result is stored before it is delivered, but a failure is owed only with a fallback."""
        for call in [x for x in self.delivered if x.kind in (*GATED, "instant", "timeout")]:
            with suppress(starling.TaskNotFound):  # its subtask has ended
                if call.outcome in (FAILED, "late"):
                    target = f"/v1/tasks/{self.tasks[call.path]}/replay"
                    path = (await self.client.request("GET", target))["replay"]["path"]
                    if not any(each["name"] == call.name and each.get("owed") for each in path):
                        continue
                yield call.path, call.name

    async def publish(self, move):
        if move.event and move not in self.published:
            self.note(self.published, move, "(by the test)")
            path, topic, data = move.event
            await self.client.publish("news", data, subject=f"{self.id}{path}:{topic}")
            await asyncio.sleep(TICK)

    async def publish_from(self, n):
        """Publishes a task's next events at once, so that the node has to order them."""
        first = self.script.moves[n]
        if not first.event or first.follows_failure:
            return
        for move in self.script.moves[n:]:
            kind = move.call.kind if move.call else "event"
            path = move.call.path if move.call else move.event[0]
            if kind not in ("event", "instant") or path != first.call.path:
                return
            await self.publish(move)

    async def questions(self, path):
        return await self.client.questions(f"task-{self.tasks[path]}-")

    async def answer(self, call):
        while call not in self.delivered:
            for question in await self.questions(call.path):
                if question.question == call.name:
                    with suppress(starling.Conflict):  # a requeue replaces the question
                        await self.client.answer_question(question.id, call.outcome)
            await asyncio.sleep(LOOK)

    async def await_clean_up(self):
        """The root still runs, so only its choices can have ended the calls that it gave up."""
        for call in [call for call in self.made if call.outcome is None]:
            self.tell(f"{call} was given up")
            while call.kind == "human" and await self.questions(call.path):
                await asyncio.sleep(LOOK)
            if id := self.tasks.get(f"{call.path}/{call.name}"):
                with suppress(starling.TaskCancelled):
                    self.differ(f"{call} returned {await self.client.result(id)}")

    # ---- workers

    async def until(self, condition):
        while True:
            await self.keep_worker()
            if self.difference:
                raise DifferenceError
            if condition():
                return
            await self.changed.wait()

    async def beside(self, work):
        """Awaits `work`, and meanwhile replaces killed workers and looks for differences."""
        job = asyncio.create_task(work)
        job.add_done_callback(lambda _: self.tell("the test goes on"))
        try:
            await self.until(job.done)
            return job.result()
        finally:
            job.cancel()

    async def keep_worker(self):
        while self.worker is None:
            await self.close_workers()
            node = 1 + (self.script.seed + self.faults) % 3
            worker = await self.mesh.connect(self.skill, node=node, timeout=60).__aenter__()
            self.workers.append(worker)
            self.worker = worker
            self.register(worker)
        if self.needs_repair:
            self.needs_repair = False
            if (self.script.seed + self.faults) % 2:
                self.tell("== repair with a rollback")
                self.renamed = frozenset()
                return self.register(self.worker)
            self.tell("== repair with an acceptance")
            for id in list(self.tasks.values()):
                with suppress(starling.TaskNotFound):  # it has ended
                    await self.client.request("POST", f"/v1/tasks/{id}/accept",
                                              {"rename": {"*": "*-edited"}})
            self.remedy, self.needs_repair = True, False
        return None

    def register(self, worker):
        renamed = self.renamed

        async def handler(data, task):
            return await self.serve(worker, task, renamed)

        self.builds += not self.remedy  # an acceptance names one build
        worker._version = str(self.builds)
        options = {"slots": 16, "suspend_after": 10 * (self.fault != SUSPEND)}
        worker.skill(self.skill, revision="1", **options)(handler)

    async def drain(self, call):
        """Does what SIGTERM does to a worker, with a short grace period in which a step ends."""
        for handler in self.worker._handlers:
            await handler.drain()
        self.note(self.released, call, "may end")
        await asyncio.sleep(LOOK)
        await self.close_workers()
        self.worker = None

    async def close_workers(self):
        while self.workers:
            worker = self.workers.pop()
            await worker.close()
            await worker._close_handlers(0)  # close() does nothing after a kill
