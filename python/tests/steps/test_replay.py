"""Later runs take the path of the first, and runs end cleanly, against real nodes."""

import asyncio
import math
import threading
from collections import Counter
from contextlib import suppress

import pytest

import starling
from starling.steps import delivery
from starling.testing import FakeEvent, FakeTask, call

pytestmark = pytest.mark.usefixtures("dev")

QUICKLY = {"backoff_min": 0.001, "backoff_max": 0.001}


class Effects(Counter):
    def of(self, name, failures=0):
        def function():
            self[name] += 1
            if self[name] <= failures:
                raise TimeoutError(name, self[name])
            return name

        return function


async def race(*calls):
    jobs = [asyncio.ensure_future(each) for each in calls]
    (first,), others = await asyncio.wait(jobs, return_when=asyncio.FIRST_COMPLETED)
    for other in others:
        other.cancel()
    return first.result()


async def outcome(mesh, handler, **options):
    """Runs one task, which is suspended at each wait. Returns its result or its dead letter."""
    name = f"replay-{handler.__name__}"
    mesh.skill(name, suspend_after=0)(handler)
    try:
        return await mesh.offer(name, **QUICKLY, **options)
    except starling.DeadLettered as dead:
        return await mesh.dead_letter(dead.id)


async def test_a_fallback_stays_after_a_suspension_and_a_later_failure():
    def fallback(task):
        for _ in range(2):
            try:
                return task.step("card", effects.of("card", 2))
            except TimeoutError as error:
                tries.add(error.args)
        task.step("bank", effects.of("bank"))
        task.sleep("nap", 0.01)
        return task.step("mail", effects.of("mail", 1))

    effects, tries = Effects(), set()
    async with starling.connect("ann") as mesh:
        assert await outcome(mesh, fallback) == "mail"
    assert (effects, tries) == ({"card": 2, "bank": 1, "mail": 2}, {("card", 1), ("card", 2)})

    effects, fake = Effects(), FakeTask(None)
    with pytest.raises(TimeoutError, match="mail"):
        await call(fallback, fake)
    assert await call(fallback, fake) == "mail"


@pytest.mark.parametrize("error", [RuntimeError, starling.ReservationUnreachable])
async def test_a_fallback_stays_after_the_handlers_own_exception(error, caplog, monkeypatch):
    async def own(task):
        with suppress(TimeoutError):
            return await task.step("card", effects.of("card", 1))
        await task.step("bank", effects.of("bank"))
        if task.attempt == 1:
            raise error
        return "bank"

    monkeypatch.setattr("starling.workers.skills.UNREACHABLE_AFTER_MS", 1)
    effects, is_own = Effects(), error is RuntimeError
    async with starling.connect("ann") as mesh:
        assert await outcome(mesh, own, attempts=1 + is_own) == "bank"
    assert effects == {"card": 1, "bank": 1}
    assert "failed step 'card'" not in caplog.text


async def test_a_task_under_the_first_rules_warns_of_its_fallback(caplog, monkeypatch):
    async def older(task):
        monkeypatch.setattr(task._log.choices, "spares_fallbacks", False)
        with suppress(TimeoutError):
            await task.step("card", Effects().of("card", 1))
        await task.step("bank", lambda: None)
        if task.attempt == 1:
            raise RuntimeError

    async with starling.connect("ann") as mesh:
        await outcome(mesh, older)
    assert "failed step 'card'" in caplog.text


async def test_the_earlier_event_wins_and_the_loser_stays_available():
    async def races(task):
        got = []
        for n in range(2):
            waits = (task.wait_event(f"{x}-{n}", f"replay.{x}") for x in ("paid", "gone"))
            got.append((await race(task.sleep(f"late-{n}", 600), *waits)).data)
            await task.sleep(f"nap-{n}", 0.01)
        return got

    events = [FakeEvent(f"replay.{each}", each) for each in ("gone", "paid")]
    assert await call(races, FakeTask(None, events=events)) == ["gone", "paid"]
    async with starling.connect("ann") as mesh:
        for event in events:
            await mesh.publish(event.type, event.data)
            await asyncio.sleep(0.002)
        assert await outcome(mesh, races) == ["gone", "paid"]


async def test_a_step_that_awaits_only_briefly_does_not_overtake_an_earlier_event():
    async with starling.connect("ann") as mesh:

        @mesh.skill("overtaking")
        async def overtaking(data, task):
            waits = [asyncio.create_task(task.wait_event(n, f"brief.{n}")) for n in "ab"]
            await waits[0]
            await task.step("brief", lambda: asyncio.sleep(0))
            return waits[1].done()

        for name in "ab":
            await mesh.publish(f"brief.{name}")
            await asyncio.sleep(0.002)  # the times of outcomes are in milliseconds
        assert await mesh.offer("overtaking")


async def test_a_cancelled_step_begins_again_only_if_it_is_no_longer_cancelled(monkeypatch):
    async def revived(task):
        runs.append(0)

        async def slow():
            runs[-1] += 1
            await asyncio.sleep(0 if len(runs) == 3 else 600)

        if len(runs) == 3:
            monkeypatch.setattr(delivery, "PATIENCE", 0)
            await asyncio.gather(task.step("quick", int), naps(task))
            return await task.step("slow", slow)
        await race(task.step("slow", slow), task.step("quick", int))
        return await naps(task)

    async def naps(task):
        for number in range(2):
            await task.sleep(f"nap-{number}", 0.01)

    runs = []
    async with starling.connect("ann") as mesh:
        await outcome(mesh, revived)
    assert runs == [1, 0, 1]


async def test_a_timeout_that_spans_an_earlier_step_is_replayed(monkeypatch):
    async def handler(task):
        async def card():
            effects["card"] += 1
            limit.reschedule(0)
            await asyncio.Event().wait()

        with suppress(TimeoutError):
            async with asyncio.timeout(0.1 if effects else None) as limit:
                await task.step("slow", lambda: asyncio.sleep(0.2))
                await task.step("card", card)
        await task.step("bank", effects.of("bank"))

    monkeypatch.setattr(delivery, "PATIENCE", 0)
    effects, task = Effects(), FakeTask(None)
    for _ in range(2):
        await call(handler, task)
    assert effects == {"card": 1, "bank": 1}


async def test_a_failing_task_group_keeps_its_question():
    async def grouped(task):
        async def check():
            while not (found := await mesh.questions(f"task-{task.id}")):
                await asyncio.sleep(0.01)
            asked.add(found[0].id)
            assert task.attempt > 1
            await mesh.answer_question(found[0].id, "yes")

        async with asyncio.TaskGroup() as group:
            group.create_task(task.ask_human("approve", "grouped?"))
            group.create_task(task.step("check", check))

    asked = set()
    async with starling.connect("ann") as mesh:
        assert (await outcome(mesh, grouped), len(asked)) == (None, 1)


async def test_steps_finish_after_a_failure_and_are_cancelled_after_a_return():
    async def lingers(task):
        async def pay():
            effects["pay"] += 1
            await raised.wait()
            await task.step("receipt", effects.of("receipt"))

        async def stray():
            started.set()
            try:
                await asyncio.Event().wait()
            finally:
                await asyncio.sleep(0.05)
                effects["cleanup"] += 1

        try:
            await asyncio.gather(task.step("pay", pay), task.step("look", effects.of("look", 1)))
        finally:
            raised.set()
        job = asyncio.create_task(task.step("stray", stray))
        await started.wait()
        return job.done()

    effects, raised, started = Effects(), asyncio.Event(), asyncio.Event()
    async with starling.connect("ann") as mesh:
        assert await outcome(mesh, lingers) is False
        assert effects == {"pay": 1, "receipt": 1, "look": 2, "cleanup": 1}


async def test_a_step_uses_its_attempts_once_and_a_requeue_renews_them():
    async def retries(task):
        async def pay():
            keys.append(task.step_key("pay"))
            await task.step("quote", effects.of("quote"))
            return await task.step("send", effects.of("send", 4))

        await task.step("draft", effects.of("draft"))
        return await task.step("pay", pay, attempts=2, backoff=0.001)

    effects, keys = Effects(), []
    async with starling.connect("ann") as mesh:
        dead = await outcome(mesh, retries)
        assert (dead.failed_step, await mesh.task_step(dead.id, "draft")) == ("send", "draft")
        assert "step 'pay' failed 2 times" in dead.why
        assert "in function" in dead.traceback
        await mesh.requeue_dead_letter(dead.id)
        with pytest.raises(starling.DeadLettered):
            await mesh.result(dead.id)
        await mesh.requeue_dead_letter(dead.id, from_step="pay")
        assert await mesh.result(dead.id) == "send"
    assert effects == {"draft": 1, "quote": 2, "send": 5}
    assert [key.startswith(f"{dead.id}/pay@") for key in keys] == [True] * 4 + [False]


async def test_a_run_limit_fails_a_try_and_wrong_options_are_refused():
    def blocking(task):
        task.step("hangs", over.wait, attempts=2, backoff=0, run_limit=0.01)

    over, task = threading.Event(), FakeTask(None)
    with pytest.raises(starling.StepFailed, match="run_limit"):
        await call(blocking, FakeTask(None))
    over.set()
    with pytest.raises(starling.StepFailed):
        await task.step("a", asyncio.Event().wait, attempts=4, backoff=20, run_limit=0.001)
    assert list(task.sleeps.values()) == [20, 40, 60]
    for wrong in ({"attempts": 0}, {"backoff": 1}, {"run_limit": math.nan}):
        with pytest.raises(starling.Invalid):
            await task.step("b", int, **wrong)


async def test_a_result_that_cannot_be_stored_is_not_retried():
    async def unstorable(task):
        await task.step("charge", lambda: effects.of("charge"), attempts=3)

    effects = Effects()
    async with starling.connect("ann") as mesh:
        dead = await outcome(mesh, unstorable)
    assert [(each.name, each.failures) for each in dead.steps] == [("charge", 1)]


async def test_a_requeue_passes_over_unfit_events():
    async def unfit(task):
        return (await task.wait_event("paid", "replay.unfit", returns=int)).data

    async with starling.connect("ann") as mesh:
        for data in ("a", "b", 90):
            await mesh.publish("replay.unfit", data)
        dead = await outcome(mesh, unfit, attempts=2)
        assert await mesh.result((await mesh.requeue_dead_letter(dead.id)).id) == 90


async def test_a_loop_over_a_failing_subtask_runs_out_of_attempts():
    async def loops(task):
        with suppress(starling.DeadLettered):
            await task.offer("replay-broken", name="part", attempts=1)
        await task.offer("replay-broken", name="part", attempts=1)

    async with starling.connect("ann") as mesh:
        mesh.skill("replay-broken")(lambda _: 1 / 0)
        assert (await outcome(mesh, loops, attempts=2)).failed_step == "part"


async def test_a_loop_that_resumes_from_its_saved_value_replays_no_older_failure():
    async def polls(task):
        for n in range(task.saved or 0, 4):
            await task.sleep(f"nap-{n}", 0.01)
            with suppress(TimeoutError):
                return n, await task.step("poll", effects.of("poll", 2))
            await task.save(n + 1)
        return None

    effects = Effects()
    async with starling.connect("ann") as mesh:
        assert await outcome(mesh, polls) == [2, "poll"]


async def test_a_draining_worker_hands_over_between_steps():
    async def payroll(task):
        async def first():
            started.set()
            while not task._log.link.is_draining:
                await asyncio.sleep(0.01)

        await task.step("first", first)
        return await task.step("second", lambda: task._log.agent)

    agent, started = starling.Agent("old", grace=600), asyncio.Event()
    agent.skill("replay-payroll")(payroll)
    async with starling.connect("new") as mesh:
        async with agent.running():
            id = (await mesh.offer("replay-payroll", attempts=1, wait=False)).id
            await started.wait()
        mesh.skill("replay-payroll")(payroll)
        assert await mesh.result(id) == "new"


async def test_the_holder_of_a_lease_gets_the_slot_of_a_run_that_waits_for_it(caplog):
    async with starling.connect("ann") as mesh:

        @mesh.skill("replay-bill")
        async def bill(task):
            started.append(task.id)
            if len(started) == 2:
                await mesh.publish("replay.priced", 1)
            async with mesh.lease("replay/account", timeout=300):
                await task.wait_event("price", "replay.priced")

        started = []
        await asyncio.gather(*(mesh.offer("replay-bill", attempts=1) for _ in range(2)))
    assert "task.lock" in caplog.text


async def test_a_connection_that_opens_while_the_client_closes_is_closed_too():
    async with starling.connect("ann") as mesh:
        calls = [asyncio.create_task(mesh._node.call("GET", "/v1/status")) for _ in range(8)]
        await asyncio.sleep(0)
        await mesh._node.close()
        errors = await asyncio.gather(*calls, return_exceptions=True)
    assert all(isinstance(each, starling.Error) for each in errors)
