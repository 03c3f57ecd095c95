"""Reservations that wait their turn, charges, and the settlements of stopped runs."""

import asyncio
import math

import pytest
from test_stops import scripted

import starling
from starling.testing import FakeTask, call


@pytest.fixture
def name(dev, request):
    """For the test's skill, task and limit."""
    with dev.connect_sync() as mesh:
        mesh.set_limit(request.node.name, 1000)
    return request.node.name


async def reaches(mesh, name, spent, held=0):
    async with asyncio.timeout(30):
        while ((limit := await mesh.limit(name)).spent, limit.held) != (spent, held):
            await asyncio.sleep(0.05)


@pytest.mark.parametrize("suspend_after", [0, math.inf])
async def test_tasks_take_turns_with_a_budget_that_is_only_held(name, suspend_after):
    inside, most = set(), []
    async with starling.connect("writer") as mesh:

        @mesh.skill(name, slots=8, suspend_after=suspend_after)
        async def answer(number, task):
            async with task.reserve("budget", name, 400) as held:
                inside.add(number)
                most.append(len(inside))
                await task.step("model", lambda: asyncio.sleep(0.1))
                inside.remove(number)
                held.settle(20)

        await asyncio.gather(*(mesh.offer(name, n, attempts=1) for n in range(8)))
        assert max(most) <= 2
        await reaches(mesh, name, 160)


@pytest.mark.parametrize("suspend_after", [0, math.inf])
@pytest.mark.parametrize("timeout", [0, 0.3])
async def test_a_timeout_bounds_the_wait(name, timeout, suspend_after):
    async with starling.connect("writer") as mesh, mesh.reserve(name, 700):

        @mesh.skill(name, suspend_after=suspend_after)
        def answer(_, task):
            with pytest.raises(starling.LimitReached) as full:
                task.reserve("budget", name, 400, timeout=timeout).__enter__()
            task.sleep("replay", 0.01)
            return int(full.value.free)

        assert await mesh.offer(name, attempts=1) == 300


@pytest.mark.parametrize(("through_mesh", "awaits_offer"), [(0, 0), (1, 0), (0, 1)])
async def test_no_task_waits_for_the_hold_of_its_parent(name, through_mesh, awaits_offer):
    async with starling.connect("writer") as mesh:

        @mesh.skill(f"{name}-part")
        async def part(_, task):
            try:
                async with task.reserve("budget", name, 600):
                    return "granted"
            except starling.LimitReached as error:
                return error.message

        @mesh.skill(name)
        async def whole(_, task):
            async with mesh.reserve(name, 600) if through_mesh else task.reserve("all", name, 600):
                return await (mesh if awaits_offer else task).offer(f"{name}-part")

        assert "or one above it" in await mesh.offer(name, attempts=1)


def streaming(name, started):
    async def answer(_, task):
        used = 0

        async def generate():
            nonlocal used
            used = 20 if started.is_set() else 7
            started.set()
            await asyncio.sleep(600 if used == 7 else 0)

        async with task.reserve("budget", name, 400) as held:
            try:
                await task.step("model", generate)
            finally:
                held.settle(used)

    return answer


async def test_a_cancelled_run_settles(name):
    started = asyncio.Event()
    async with starling.connect("writer") as mesh:
        mesh.skill(name)(streaming(name, started))
        await mesh.offer(name, id=name, wait=False)
        await started.wait()
        await mesh.cancel(name)
        await reaches(mesh, name, 7)


async def test_both_runs_count_if_a_task_moves_during_its_only_step(name):
    started = asyncio.Event()
    async with starling.connect("writer") as second:
        async with starling.connect("writer") as first:
            first.skill(name)(streaming(name, started))
            await first.offer(name, id=name, wait=False)
            await started.wait()
            await first.close()
        second.skill(name)(streaming(name, started))
        await second.offer(name, id=name)
        await reaches(second, name, 27)


async def test_a_settlement_counts_if_its_task_is_cancelled_while_it_is_suspended(name):
    async with starling.connect("writer") as mesh:

        @mesh.skill(name, suspend_after=0)
        async def answer(_, task):
            async with task.reserve("budget", name, 400) as held:
                held.settle(7)
                await task.sleep("long", 600)

        await mesh.offer(name, id=name, wait=False)
        while (await mesh.task(name)).why != "sleep":
            await asyncio.sleep(0.05)
        await mesh.cancel(name)
        await reaches(mesh, name, 7)


def chat(name, task):
    def request():
        task.check_limit(name)
        task.charge(name, 400)

    with pytest.raises(starling.Invalid, match="outside a step"):
        task.charge(name, 1)
    for turn in range(10):
        try:
            task.step(f"turn-{turn}", request)
        except starling.LimitReached as error:
            return [turn, int(error.free)]
        task.sleep(f"replay-{turn}", 0.01)
    return None


async def test_steps_charge_a_limit_until_it_is_spent(name):
    async with starling.connect("writer") as mesh:
        mesh.skill(name, suspend_after=0)(chat)
        assert await mesh.offer(name, name, attempts=1) == [3, 0]
        await reaches(mesh, name, 1200)
    fake = FakeTask(name, limits={name: 1000})
    assert await call(chat, fake) == [3, 0]
    assert fake.spent == {name: 1200}


async def test_each_try_of_a_step_charges_also_after_a_cancellation(name):
    tries, started = [], asyncio.Event()
    async with starling.connect("writer") as mesh:

        @mesh.skill(name)
        async def answer(_, task):
            async def request():
                tries.append(task.attempt)
                try:
                    if len(tries) == 1:
                        raise OSError("the stream broke")
                    started.set()
                    await asyncio.sleep(600)
                finally:
                    await task.charge(name, 5)

            await task.step("model", request, attempts=2, backoff=0.01)

        await mesh.offer(name, id=name, wait=False)
        await started.wait()
        await mesh.cancel(name)
        await reaches(mesh, name, 10)


def bid_for_answers(mesh, cost, model, ending=None):
    @mesh.skill("answer", bid=starling.Bid(cost=cost), retry_for=60)
    async def answer(_, task):
        async with task.reserve("budget", "tokens", 400) as held:
            used = await task.step("model", model, repeatable=True)
            if ending != "unsettled":
                held.settle(used)
            if ending:
                raise starling.Decline("too hard", final=True)
        return mesh.agent


def refusing(times, error=None):
    requests = []

    def model():
        requests.append(None)
        if len(requests) <= times:
            raise error or starling.Retry("the provider refused", after=1, retry_for=60)
        return 20

    return model


async def costs_of(mesh, task):
    limits = (await mesh.task_cost(task)).limits
    return sum(x.settled for x in limits), sum(x.unsettled for x in limits)


@pytest.mark.parametrize("bidders", [1, 2])
@scripted
async def test_refused_requests_cost_nothing(sim, bidders):
    model = refusing(7)
    async with starling.connect("cheap") as cheap, starling.connect("dear") as dear:
        await cheap.set_limit("tokens", 1000)
        for cost, mesh in enumerate([cheap, dear][:bidders]):
            bid_for_answers(mesh, 1 + cost, model)
            await mesh.ready()
        await cheap.offer("answer", id="q")
        assert bool((await cheap.task("q")).fresh_starts) == (bidders == 2)
        await reaches(cheap, "tokens", 20)
        assert await costs_of(cheap, "q") == (20, 0)


@pytest.mark.parametrize(("ending", "spent"), [("settled", 40), ("unsettled", 420)])
@scripted
async def test_an_answered_request_counts_after_a_fresh_start(sim, ending, spent):
    async with starling.connect("cheap") as cheap, starling.connect("dear") as dear:
        await cheap.set_limit("tokens", 1000)
        bid_for_answers(cheap, 1, refusing(0), ending)
        bid_for_answers(dear, 10, refusing(0))
        await asyncio.gather(cheap.ready(), dear.ready())
        assert await cheap.offer("answer", id="q") == "dear"
        await reaches(cheap, "tokens", spent)
        assert sum(await costs_of(cheap, "q")) == spent


@pytest.mark.parametrize("is_hopeless", [False, True])
@scripted
async def test_a_dead_letter_of_refused_requests_costs_nothing(sim, is_hopeless):
    error = starling.Decline("the prompt is too long", final=True) if is_hopeless else None
    async with starling.connect("cheap") as mesh:
        await mesh.set_limit("tokens", 1000)
        bid_for_answers(mesh, 1, refusing(math.inf, error))
        with pytest.raises(starling.Failed):
            await mesh.offer("answer", id="q")
        await reaches(mesh, "tokens", 0)
        assert await costs_of(mesh, "q") == (0, 0)


@pytest.mark.parametrize("suspend_after", [0, math.inf])
@pytest.mark.parametrize(("used", "timeout"), [(0, None), (600, 600)])
@scripted
async def test_waiters_are_served_across_periods(sim, used, timeout, suspend_after):
    async with starling.connect("writer") as mesh:
        await mesh.set_limit("tokens", 1000, per=5)

        @mesh.skill("answer", slots=8, suspend_after=suspend_after)
        async def answer(number, task):
            async with task.reserve("budget", "tokens", 600, timeout=timeout) as held:
                await task.step("model", lambda: asyncio.sleep(1 + number * 0.7))
                held.settle(used)

        await asyncio.gather(*(mesh.offer("answer", n, attempts=1) for n in range(8)))
