"""The locks, reservations and votes that a task owns."""

import asyncio
import math
import time
from contextlib import suppress

import pytest

import starling
from starling.testing import FakeTask, call

QUICKLY = {"backoff_min": 0.001, "backoff_max": 0.001}
YES_NO = ["yes", "no"]


@pytest.fixture
def name(dev, request):
    """For the test's skill, task, lock and limit."""
    with dev.connect_sync() as mesh:
        mesh.set_limit(request.node.name, 1000)
    return request.node.name


async def until(read, holds=bool):
    while not holds(value := await read()):
        await asyncio.sleep(0.02)
    return value


async def free(mesh, name):
    return (await mesh.limit(name)).free


def fail_if(condition):
    if condition:
        raise OSError("down")


@pytest.mark.parametrize("suspend_after", [0, math.inf])
async def test_a_lock_is_kept_across_suspensions_and_attempts(name, suspend_after):
    order = []
    async with starling.connect("ann") as mesh:

        @mesh.skill(name, suspend_after=suspend_after)
        async def work(number, task):
            async with task.lock("lock", name):
                await task.step("enter", lambda: order.append(number))
                await task.sleep("nap", 0.02)
                await task.step("flaky", lambda: fail_if(task.attempt == 1))
                await task.step("leave", lambda: order.append(number))

        await asyncio.gather(*(mesh.offer(name, number, **QUICKLY) for number in range(4)))
        assert order[::2] == order[1::2]
        assert await mesh.task_locks(name) == []


async def test_a_cancelled_wait_leaves_the_queue_and_a_caught_error_releases(name):
    async with starling.connect("ann") as mesh:

        @mesh.skill(name, suspend_after=0)
        async def work(holds, task):
            async def block():
                with suppress(OSError):
                    async with task.lock("lock", name):
                        await task.wait_event("go", "owned.go")
                        await task.step("pay", lambda: fail_if(True))

            branch = asyncio.create_task(block())
            await (branch if holds else task.wait_event("enough", "owned.enough"))
            branch.cancel()
            await task.wait_event("never", "owned.never")

        holder = await mesh.offer(name, True, wait=False)
        await until(lambda: mesh.task_locks(name))
        waiter = await mesh.offer(name, False, wait=False)
        (lock,) = await until(lambda: mesh.task_locks(name), lambda locks: locks[0].waiting)
        assert (lock.holder, lock.next) == (holder.id, [waiter.id])
        waiting = await until(lambda: mesh.task(waiter.id), lambda task: task.waits)
        assert ("lock", name) in [(wait.kind, wait.subject) for wait in waiting.waits]
        await mesh.publish("owned.enough")
        await until(lambda: mesh.task_locks(name), lambda locks: not locks[0].waiting)
        await mesh.publish("owned.go")
        await until(lambda: mesh.task_locks(name), lambda locks: not locks)
        await asyncio.gather(mesh.cancel(holder.id), mesh.cancel(waiter.id))


@pytest.mark.parametrize("alerts", [False, True])
@pytest.mark.parametrize("is_contended", [False, True])
async def test_a_requeued_task_resumes_its_block_unless_another_held_the_lock(
    name, is_contended, alerts
):
    reads, broken = [], [True]
    async with starling.connect("ann") as mesh:

        @mesh.skill(name)
        async def work(task):
            try:
                async with task.lock("lock", name):
                    await task.step("read", lambda: reads.append(task.key))
                    await task.step("write", lambda: fail_if(broken))
                    return [lock.holder for lock in await mesh.task_locks(name)] == [task.id]
            except OSError:
                if alerts:
                    await task.step("alert", lambda: None)
                raise

        with pytest.raises(starling.DeadLettered):
            await mesh.offer(name, id=name, attempts=1)
        broken.clear()
        if is_contended:
            await mesh.offer(name)
        await mesh.requeue_dead_letter(name)
        if is_contended:
            with pytest.raises(starling.DeadLettered, match="--from-step lock"):
                await mesh.result(name)
            await mesh.requeue_dead_letter(name, from_step="lock")
        assert await mesh.result(name)
        assert reads.count(name) == 1 + is_contended


@pytest.mark.parametrize("in_step", [False, True])
@pytest.mark.parametrize("how", ["task", "mesh", "id", "varying"])
async def test_all_runs_share_one_reservation_and_one_settlement(name, how, in_step):
    ids = []
    async with starling.connect("ann") as mesh:

        @mesh.skill(name, suspend_after=0)
        async def work(task):
            amount = 990 + len(ids) * (how == "varying")
            plain = mesh.reserve(name, amount, id=name if how == "id" else None)
            async with task.reserve("budget", name, amount) if how == "task" else plain as held:
                await task.step("pay", lambda: in_step and held.settle(80))
                ids.append(held.id)
                await task.sleep("inside", 0.01)
                if not in_step:
                    held.settle(80)
            await task.sleep("after", 0.01)

        await mesh.offer(name, attempts=1)
        assert (await free(mesh, name), len(set(ids))) == (920, 1)


@pytest.mark.parametrize("first", [None, 0, 30])
async def test_a_requeued_task_replaces_the_settlement_of_its_failure(name, first):
    broken = [True]
    async with starling.connect("ann") as mesh:

        @mesh.skill(name)
        async def work(task):
            async with task.reserve("budget", name, 100) as held:
                try:
                    await task.step("pay", lambda: fail_if(broken))
                except OSError:
                    if first is not None:
                        held.settle(first)
                    raise
                assert await free(mesh, name) < 1000
                held.settle(80)

        with pytest.raises(starling.DeadLettered):
            await mesh.offer(name, id=name, attempts=2, **QUICKLY)
        limit = await until(lambda: mesh.limit(name), lambda limit: not limit.held)
        assert limit.spent == (100 if first is None else first)
        broken.clear()
        await mesh.requeue_dead_letter(name)
        await mesh.result(name)
        assert await free(mesh, name) == 920


@pytest.mark.parametrize("is_caught", [False, True])
async def test_a_plain_block_that_raised_is_forgotten_unless_the_handler_went_on(name, is_caught):
    async with starling.connect("ann") as mesh:

        @mesh.skill(name, suspend_after=0)
        async def work(task):
            with suppress(OSError if is_caught else ()):
                async with mesh.reserve(name, 100) as held:
                    held.settle(10)
                    await task.step("pay", lambda: fail_if(task.attempt == 1))
            await task.sleep("after", 0.01)

        await mesh.offer(name, **QUICKLY)
        assert await free(mesh, name) == (990 if is_caught else 980)


@pytest.mark.parametrize("in_step", [False, True])
async def test_the_question_of_a_vote_is_withdrawn_with_its_task(name, in_step):
    rules = {"electors": ["absent"], "within": 0.01, "human": True}
    async with starling.connect("ann") as mesh:

        async def questions():
            return [each for each in await mesh.questions() if each.question == name]

        @mesh.skill(name, suspend_after=0)
        async def work(task):
            if in_step:
                await task.step("vote", lambda: mesh.decide(name, YES_NO, **rules))
            await task.decide("wait", name, YES_NO, **rules)

        await mesh.offer(name, id=name, wait=False)
        await until(questions)
        await mesh.cancel(name)
        await until(questions, lambda left: not left)


@pytest.mark.parametrize("inner", ["is held by", "holds itself"])
async def test_a_wait_for_the_lock_of_an_enclosing_block_fails(name, inner):
    async with starling.connect("ann") as mesh:

        @mesh.skill(name, suspend_after=0)
        async def work(task):
            async with task.lock("outer", inner[:2]):
                if inner == "is held by":
                    await task.offer(name, attempts=1)
                await asyncio.create_task(task.lock("inner", inner[:2]).__aenter__())

        with pytest.raises(starling.DeadLettered, match=f"the lock .* {inner}"):
            await mesh.offer(name, attempts=1)


async def test_a_task_that_a_limit_refused_under_a_lock_only_needs_a_requeue(name):
    async with starling.connect("ann") as mesh:

        @mesh.skill(name)
        async def work(amount, task):
            async with task.lock("lock", name), task.reserve("budget", name, amount):
                await task.step("pay", lambda: None)

        with pytest.raises(starling.DeadLettered, match="cannot reserve"):
            await mesh.offer(name, 2000, id=name, attempts=1)
        await mesh.offer(name, 1)
        await mesh.set_limit(name, 2001)
        await mesh.requeue_dead_letter(name)
        await mesh.result(name)
        assert await free(mesh, name) == 0


async def test_a_suspended_wait_for_a_lock_times_out_in_every_run(name):
    async with starling.connect("ann") as mesh:

        @mesh.skill(name, suspend_after=0)
        async def work(within, task):
            with suppress(TimeoutError):
                async with task.lock("lock", name, timeout=within):
                    await task.wait_event("never", "owned.never")
            await task.step("free", lambda: mesh.cancel(name))
            await task.sleep("after", 0.05)

        await mesh.offer(name, 600, id=name, wait=False)
        await until(lambda: mesh.task_locks(name))
        await mesh.offer(name, 1, attempts=1)


def refund(name, task):
    with task.lock("lock", name, timeout=600):
        with pytest.raises(starling.Invalid, match="would wait for ever"), task.lock("twice", name):
            pass
        with pytest.raises(starling.Invalid, match="around the step"):
            task.step("nested", task.lock("inner", "other").__enter__)
        with pytest.raises(starling.LimitReached) as full, task.reserve("large", name, 2000):
            pass
        with task.reserve("budget", name, 100) as held:
            vote = task.decide("vote", "pay?", YES_NO, electors=["teller"])
            task.sleep("nap", 0.01)
            held.settle(80)
    return [vote.outcome, vote.votes, int(full.value.free)]


async def test_a_blocking_handler_gets_the_same_from_a_mesh_and_a_fake(name):
    asked = []
    async with starling.connect("teller") as mesh:
        mesh.vote(lambda request: asked.append(request) or "yes")
        mesh.skill(name, suspend_after=0)(refund)
        result = await mesh.offer(name, name, attempts=1)
        assert (await free(mesh, name), len(asked)) == (920, 1)
    fake = FakeTask(name, limits={name: 1000}, answers={"vote": "yes"})
    assert result == await call(refund, fake) == ["yes", {"teller": "yes"}, 1000]
    assert (await call(refund, fake), fake.spent) == (result, {name: 80})


def test_a_blocking_client_adopts_its_plain_reservation(dev, name):
    with dev.connect_sync("ann") as mesh, dev.connect_sync("bob") as other:

        @mesh.skill(name, suspend_after=0)
        def work(task):
            with other.reserve(name, 1000) as held:
                task.sleep("nap", 0.01)
                held.settle(80)

        mesh.offer(name, attempts=1)
        assert mesh.limit(name).free == 920


@pytest.mark.parametrize("alerts", [False, True])
async def test_a_requeue_waits_again_for_a_lock_that_timed_out(name, alerts):
    async with starling.connect("ann") as mesh:

        @mesh.skill(name, suspend_after=0)
        async def work(holds, task):
            try:
                async with task.lock("lock", name, timeout=None if holds else within):
                    if holds:
                        await task.wait_event("never", "owned.never")
            except TimeoutError:
                if alerts:
                    await task.step("alert", int)
                raise

        within = 1
        await mesh.offer(name, True, id=name, wait=False)
        await until(lambda: mesh.task_locks(name))
        with pytest.raises(starling.DeadLettered, match="was not free"):
            await mesh.offer(name, False, id=f"{name}-late", **QUICKLY)
        await mesh.cancel(name)
        within = 600
        await mesh.requeue_dead_letter(f"{name}-late")
        await mesh.result(f"{name}-late")


async def test_a_lock_outlasts_a_thread_that_exceeds_its_run_limit():
    order = []

    def slow():
        time.sleep(0.2)
        order.append("step")

    def work(task):
        with task.lock("lock", "key"), suppress(TimeoutError):
            task.step("slow", slow, run_limit=0.01)
        order.append("released")

    await call(work, FakeTask(None))
    assert order == ["step", "released"]
