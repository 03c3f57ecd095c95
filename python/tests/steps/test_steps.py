"""Steps, waits, subtasks, graphs and checks, against real nodes."""

from __future__ import annotations

import asyncio
import logging
import math
from collections import Counter
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta
from typing import Any

import pytest

import starling
from starling import BlockingTask, Task
from starling.testing import PrivateMesh

pytestmark = pytest.mark.usefixtures("dev")

QUICKLY: dict[str, Any] = {"backoff_min": 0.001, "backoff_max": 0.001}


@dataclass
class Quote:
    cents: int


@pytest.fixture
def no_errors(caplog: pytest.LogCaptureFixture) -> Iterator[None]:
    yield
    assert not [each for each in caplog.get_records("call") if each.levelno >= logging.ERROR]


async def reaches(mesh: starling.Mesh, id: str, state: str, why: str = "") -> starling.TaskInfo:
    while (task := await mesh.task(id)).state != state or not task.why.startswith(why):
        await asyncio.sleep(0.02)
    return task


async def test_a_replayed_step_has_the_result_of_the_first_run() -> None:
    value = {"z": (1, 2.0, -0.0), "é": b"\xff", "a": Quote(3), "B": {"$map": math.inf}, "\udcff": 1}
    seen, calls = [], []
    async with starling.connect("ann") as mesh:

        @mesh.skill("replayed")
        async def replayed(task: Task) -> None:
            plain = await task.step("plain", lambda: calls.append(1) or value)
            typed = await task.step("typed", lambda: asyncio.sleep(0, Quote(5)), returns=Quote)
            if task.saved is None:
                await task.save(value)
            seen.append(repr((plain, typed, task.saved)))
            if len(seen) == 1:
                raise starling.Retry

        await mesh.offer("replayed", id="replayed")
        task = await mesh.task("replayed")
    assert (seen[0], calls) == (seen[1], [1])
    assert "Quote(cents=5)" in seen[0]
    assert [(each.name, each.kind) for each in task.steps] == [("plain", "step"), ("typed", "step")]
    assert task.step_count == 2
    assert task.steps[0].recorded_at is not None


async def test_a_step_that_fails_records_nothing_and_frees_its_name() -> None:
    async with starling.connect("ann") as mesh:

        @mesh.skill("mistakes")
        async def mistakes(task: Task) -> object:
            with pytest.raises(ZeroDivisionError):
                await task.step("a", lambda: 1 / 0)
            with pytest.raises(TypeError, match=r"step a: result\['x'\] has the type set"):
                await task.step("a", lambda: {"x": {1}})
            with pytest.raises(starling.ValueMismatch, match="step 'a'"):
                await task.step("a", lambda: {"cents": "many"}, returns=Quote)
            with pytest.raises(starling.ValueTooLong):
                await task.step("a", lambda: "x" * (17 << 20))
            with pytest.raises(TypeError, match="lambda"):
                await task.step("a", asyncio.sleep(0))
            with pytest.raises(starling.StepMalformed):
                await task.sleep("", 1)
            with pytest.raises(starling.Invalid):
                await task.wait_event("a", [])
            with pytest.raises(TypeError, match="name="):
                await task.offer("other", id="a")
            result = await task.step("a", lambda: 1)
            with pytest.raises(starling.StepRepeated):
                await task.sleep("a", 1)
            return result

        assert await mesh.offer("mistakes", attempts=1) == 1
        for wrong in (-1, math.nan, None):
            with pytest.raises(starling.Invalid, match="suspend_after"):
                mesh.skill("mistakes", suspend_after=wrong)


@pytest.mark.usefixtures("no_errors")
async def test_a_suspension_runs_finally_but_no_step_and_uses_no_attempt() -> None:
    ends, released = [], []
    async with starling.connect("ann") as mesh:

        @mesh.skill("suspended", suspend_after=0.05)
        async def suspended(task: Task) -> object:
            try:
                event = await task.wait_event("go", "suspended.go", subject="s", returns=Quote)
            finally:
                ends.append(task.stopped)
                await task.step("release", lambda: released.append(task.stopped))
            assert event is not None
            return [event.data.cents, event.source, event.subject, event.reason, task.attempt]

        await mesh.offer("suspended", id="suspended", attempts=1, wait=False)
        task = await reaches(mesh, "suspended", "waiting", "event")
        assert [(each.name, each.kind, each.subject) for each in task.waits] == [
            ("go", "event", "s")
        ]
        await mesh.publish("suspended.go", Quote(4), subject="s", reason="paid")
        assert await mesh.result("suspended") == [4, "/agents/ann", "s", "paid", 1]
    assert (ends, released) == (["suspended", ""], [""])


@pytest.mark.usefixtures("no_errors")
async def test_a_handler_that_swallows_its_suspension_is_resumed_all_the_same() -> None:
    async with starling.connect("ann") as mesh:

        @mesh.skill("swallows", suspend_after=0)
        async def swallows(task: Task) -> str:
            for _ in range(3):
                with suppress(BaseException):
                    await task.sleep("nap", 0.2)
                    return "slept"
            return "gave up"

        assert await mesh.offer("swallows", attempts=1) == "slept"


async def test_a_handler_is_not_suspended_with_a_lease_a_step_or_a_plain_offer() -> None:
    runs = []
    async with starling.connect("ann") as mesh:
        napped = asyncio.Event()

        @mesh.skill("pinned-child")
        async def child() -> None:
            await napped.wait()

        @mesh.skill("pinned", suspend_after=0)
        async def pinned(task: Task) -> None:
            async def nap(name: str) -> None:
                await task.sleep(name, 0.2)
                napped.set()

            runs.append(task.id)
            async with mesh.lease("pinned"):
                await task.sleep("with a lease", 0.2)
            await asyncio.gather(mesh.offer("pinned-child"), nap("with an offer"))
            napped.clear()
            await asyncio.gather(task.step("step", napped.wait), nap("with a step"))

        await mesh.offer("pinned", attempts=1)
    assert len(runs) == 1


async def test_an_abandoned_wait_takes_no_event() -> None:
    async with starling.connect("ann") as mesh:

        @mesh.skill("abandons", suspend_after=math.inf)
        async def abandons(task: Task) -> object:
            async def await_waits(*names: str) -> None:
                while {each.name for each in (await mesh.task(task.id)).waits} != {*names}:
                    await asyncio.sleep(0.02)

            first = asyncio.create_task(task.wait_event("first", "abandons.go"))
            other = asyncio.create_task(task.sleep("other", 600))
            await await_waits("first", "other")
            with pytest.raises(TimeoutError):
                await asyncio.wait_for(first, 0)
            await await_waits("other")
            other.cancel()
            await task.step("publish", lambda: mesh.publish("abandons.go", 7))
            event = await task.wait_event("second", "abandons.go", timeout=20)
            return event and event.data

        assert await mesh.offer("abandons", attempts=1) == 7


@pytest.mark.usefixtures("no_errors")
async def test_the_first_of_two_waits_lets_a_suspended_handler_go_on() -> None:
    async with starling.connect("ann") as mesh:

        @mesh.skill("races", suspend_after=0)
        async def races(task: Task) -> object:
            long = asyncio.create_task(task.sleep("long", 3600))
            short = asyncio.create_task(task.sleep("short", 0.2))
            await asyncio.wait([long, short], return_when=asyncio.FIRST_COMPLETED)
            long.cancel()
            return short.done()

        assert await mesh.offer("races", attempts=1) is True


async def test_subtasks_share_the_slot_of_their_parent_and_run_once() -> None:
    runs: Counter[object] = Counter()
    working = most = 0

    async def work() -> None:
        nonlocal working, most
        working += 1
        most = max(most, working)
        await asyncio.sleep(0.01)
        working -= 1

    async with starling.connect("ann") as mesh:

        @mesh.skill("shares")
        async def shares(data: Any, task: Task) -> object:
            async def part(number: int) -> object:
                # The order of the keys must not matter for the default name.
                payload = {"n": number, "x": 0} if runs["parent"] else {"x": 0, "n": number}
                result = await task.offer("shares", payload, returns=Quote)
                await work()
                return result.cents

            if data is not None:
                runs[data["n"]] += 1
                await work()
                return Quote(data["n"])
            parts = [await part(number) for number in (1, 1)]
            await asyncio.gather(*(task.offer("shares", {"n": n}) for n in (2, 3, 4)))
            await work()
            runs["parent"] += 1
            if runs["parent"] == 1:
                raise starling.Retry
            return parts

        assert await mesh.offer("shares", id="shares") == [1, 1]
        parent = await mesh.task("shares")
        assert [each.parent for each in await mesh.tasks(follows=parent.id)] == [parent.id] * 5
    assert (runs, most) == ({"parent": 2, 1: 2, 2: 1, 3: 1, 4: 1}, 1)


@pytest.mark.usefixtures("no_errors")
def test_a_plain_function_has_steps_and_is_unwound_by_a_suspension(dev: PrivateMesh) -> None:
    agent, ends, quotes = starling.Agent("threads"), [], []

    @agent.skill("threads-double", slots=2)
    def double(number: int) -> int:
        if number < 0:
            raise starling.Reject("negative")
        return 2 * number

    @agent.skill("threads", suspend_after=0)
    def threads(task: BlockingTask) -> object:
        quote = task.step("quote", lambda: quotes.append(1) or Quote(3), returns=Quote)
        with ThreadPoolExecutor() as pool:
            doubled = list(pool.map(lambda n: task.offer("threads-double", n), (1, 2)))
        task.save(doubled)
        try:
            answer = task.ask_human("approval", "threads?", ["yes", "no"])
        except Exception:
            raise starling.Reject("a suspension must not be an Exception") from None
        finally:
            ends.append(task.stopped)
        with pytest.raises(starling.DeadLettered, match="negative"):
            task.offer("threads-double", -1)
        event = task.wait_event("none", "threads.never", timeout=0)
        return [quote.cents, task.saved, answer.outcome, answer.by, answer.reason, event]

    with dev.start(agent), dev.connect_sync("eva", node=2) as eva:
        id = eva.offer("threads", attempts=1, wait=False).id
        next(each for each in eva.watch_task(id) if each.why == "human")
        (question,) = eva.questions(f"task-{id}")
        eva.answer_question(question.id, "yes", reason="fine")
        assert eva.result(id, timeout=30) == [3, [2, 4], "yes", "human:eva", "fine", None]
    assert (ends[:2], quotes) == (["suspended", ""], [1])


async def test_a_drain_suspends_the_handlers_that_wait() -> None:
    agent, waiting = starling.Agent("drains", grace=600), asyncio.Event()

    @agent.skill(suspend_after=600)
    async def drains(task: Task) -> None:
        waiting.set()
        await task.sleep("nap", 600)

    async with starling.connect("ann") as mesh:
        async with agent.running():
            id = (await mesh.offer("drains", wait=False)).id
            await waiting.wait()
        (wait,) = (await reaches(mesh, id, "waiting", "sleep")).waits
        assert wait.until is not None
        assert wait.until > datetime.now(UTC)
        await mesh.cancel(id)


async def test_a_handler_and_its_wait_survive_a_restart_of_the_node(dev: PrivateMesh) -> None:
    steps, waiting = [], asyncio.Event()
    async with starling.connect("ann") as ann, starling.connect("bob", node=3) as bob:

        @bob.skill("restarts", suspend_after=math.inf)
        async def restarts(task: Task) -> object:
            await task.step("before", lambda: steps.append("before"))
            waiting.set()
            event = await task.wait_event("go", "restarts.go")
            await task.step("after", lambda: steps.append("after"))
            return event and event.data

        id = (await ann.offer("restarts", wait=False)).id
        await waiting.wait()
        await asyncio.to_thread(dev.restart, 3)
        await ann.publish("restarts.go", 5)
        assert await ann.result(id) == 5
    assert steps == ["before", "after"]
    await asyncio.to_thread(dev.heal)


async def test_a_task_starts_no_earlier_than_at() -> None:
    async with starling.connect("ann") as mesh:

        @mesh.skill("later")
        async def later() -> datetime:
            return datetime.now(UTC)

        far = await mesh.offer("later", at=datetime.now() + timedelta(days=1), wait=False)
        at = datetime.now(UTC) + timedelta(seconds=0.5)
        assert await mesh.offer("later", at=at, returns=datetime) >= at
        assert await mesh.offer("later", at=datetime(2001, 1, 1, tzinfo=UTC))
        await reaches(mesh, far.id, "waiting", "sleep")
        await mesh.cancel(far.id)
        with pytest.raises(TypeError, match="datetime"):
            await mesh.offer("later", at=60)


async def test_a_graph_passes_results_on_and_is_requeued_together() -> None:
    is_broken = True
    async with starling.connect("ann") as mesh:

        @mesh.skill("graph")
        async def graph(name: str, task: Task) -> object:
            if name == "a" and is_broken:
                raise starling.Reject("broken")
            return [name, *task.inputs.items()]

        with pytest.raises(starling.TaskNotFound):
            await mesh.offer("graph", "b", after="graph-none")
        a = await mesh.offer("graph", "a", id="graph-a", wait=False)
        b = await mesh.offer("graph", "b", after="graph-a", wait=False)
        assert await mesh.offer("graph", "undo", after=[b], when="failed") == ["undo"]
        assert (await mesh.task(b.id)).after == [a.id]
        is_broken = False
        requeued = await mesh.requeue_with_dependents("graph-a")
        assert requeued == starling.RequeuedTasks([a.id, b.id], 2)
        assert await mesh.result(b.id) == ["b", ["graph-a", ["a"]]]


async def test_a_rejected_result_is_redone_with_the_feedback() -> None:
    async with starling.connect("ann") as ann, starling.connect("bob", node=2) as bob:

        @ann.skill("checked")
        async def checked(task: Task) -> list[str]:
            return task.feedback

        @bob.skill("checks")
        async def checks(work: dict[str, Any]) -> object:
            return {"accept": len(work["result"]) == 2, "reason": f"{len(work['result'])} only"}

        assert await bob.offer("checked", check="checks", **QUICKLY) == ["0 only", "1 only"]


async def test_one_of_two_tasks_that_wait_for_each_other_gets_the_cycle() -> None:
    async with starling.connect("ann") as mesh:

        @mesh.skill("circle", slots=2)
        async def circle(other: str, task: Task) -> object:
            try:
                return await mesh.offer("circle", task.key, id=other)
            except starling.Deadlock as deadlock:
                return sorted(deadlock.cycle)

        cycle = await mesh.offer("circle", "circle-b", id="circle-a")
        tasks = await mesh.tasks(skill="circle")
        assert (cycle, tasks[0].stuck) == (sorted(each.id for each in tasks), False)
        assert await mesh.tasks(skill="circle", stuck=True) == []


async def test_a_race_keeps_its_winner_if_a_step_records_it() -> None:
    seen = []
    async with starling.connect("ann") as mesh:

        @mesh.skill("race")
        async def race(task: Task) -> None:
            paid = asyncio.create_task(task.wait_event("paid", "race.paid"))
            gone = asyncio.create_task(task.wait_event("gone", "race.cancelled"))
            await asyncio.wait([paid, gone], return_when=asyncio.FIRST_COMPLETED)
            seen.append((paid.done(), await task.step("paid first", paid.done)))
            if len(seen) == 1:
                await mesh.publish("race.paid", 1)
                await paid
                raise starling.Retry

        await mesh.publish("race.cancelled", 1)
        await mesh.offer("race", **QUICKLY)
    assert seen == [(False, False), (False, False)]
