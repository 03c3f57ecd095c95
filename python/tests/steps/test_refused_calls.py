"""A run refuses what a later run could not tell apart, and every run ends."""

import asyncio
import itertools
from contextlib import suppress

import pytest

import starling
from starling.testing import FakeTask, call


def counting_task():
    numbers = itertools.count(1)
    return FakeTask(None, skills={"next": lambda _: next(numbers)})


@pytest.mark.parametrize("crashes", [False, True])
async def test_an_unnamed_call_that_equals_one_before_the_save_is_refused(crashes):
    effects = []

    async def collect(_, task):
        got = task.saved or []
        while len(got) < 2:
            try:
                got.append(await task.offer("next"))
            except Exception:
                await task.step("fallback", lambda: effects.append("fallback"))
            await task.save(got)
            if crashes and not effects:
                effects.append("crash")
                raise ConnectionError

    task = counting_task()
    with pytest.raises(starling.Reject, match=r"'next' equals one from before .* name="):
        for _ in range(1 + crashes):
            with suppress(ConnectionError):
                await call(collect, task)
    assert "fallback" not in effects


async def test_equal_calls_are_numbered_if_no_run_can_skip_them():
    async def collect(_, task):
        got = [await task.offer("next")]
        await task.save(got)
        got.append(await task.offer("next"))
        return got, task.saved

    task = counting_task()
    assert [(await call(collect, task))[0] for _ in range(2)] == [[1, 2], [1, 2]]


@pytest.mark.parametrize("names_cause", [False, True])
async def test_a_failure_with_a_fallback_is_tried_again_only_if_it_is_raised_again(names_cause):
    effects = []

    def card():
        effects.append("card")
        raise ConnectionError

    async def checkout(_, task):
        try:
            await task.step("card", card)
        except ConnectionError as error:
            await task.step("invoice", lambda: effects.append("invoice"))
            raise LookupError from (error if names_cause else None)

    task = FakeTask(None)
    for _ in range(2):
        with pytest.raises(LookupError):
            await call(checkout, task)
    assert effects == ["card", "invoice"] + ["card"] * names_cause


async def in_block(task):
    async with asyncio.timeout(3600):
        await task.wait_event("paid", "never")


async def in_group(task):
    async with asyncio.timeout(3600), asyncio.TaskGroup() as group:
        group.create_task(task.wait_event("paid", "never"))


async def around_gather(task):
    await asyncio.wait_for(asyncio.gather(task.wait_event("paid", "never")), 3600)


async def after_it_began(task):
    paid = asyncio.create_task(task.wait_event("paid", "never"))
    await task.step("mail", lambda: None)
    await asyncio.wait([paid], timeout=3600)


@pytest.mark.parametrize("limited", [in_block, in_group, around_gather, after_it_began])
async def test_a_limit_of_asyncio_that_outlasts_a_suspension_is_refused(dev, limited):
    async def handler(_, task):
        await limited(task)

    async with starling.connect("shop") as mesh:
        mesh.skill(f"limited-{limited.__name__}", suspend_after=0.1)(handler)
        with pytest.raises(starling.DeadLettered, match=r"wait 'paid'.*pass timeout="):
            await mesh.offer(f"limited-{limited.__name__}")


async def test_short_limits_and_those_of_other_branches_are_allowed(dev):
    async def beside():
        async with asyncio.timeout(3600):
            await asyncio.sleep(0.2)

    async def handler(_, task):
        with suppress(TimeoutError):
            async with asyncio.timeout(0.1):
                await task.wait_event("paid", "never")
        await asyncio.gather(beside(), task.sleep("nap", 0.1))
        return "done"

    async with starling.connect("shop") as mesh:
        mesh.skill("short-limits")(handler)
        assert await mesh.offer("short-limits") == "done"


async def test_a_run_whose_report_cannot_be_sent_fails_plainly_and_frees_its_slot(dev):
    async def handler(query, task):
        if query == "name":
            await task.step("search " * 99, lambda: None)
        if query == "choice":
            task._log.note("failed", "search", value=1j)
            raise ConnectionError
        return "found"

    async with starling.connect("shop") as mesh:
        mesh.skill("unreportable")(handler)
        for query, reason in ("name", "invalid step name"), ("choice", "cannot be reported"):
            with pytest.raises(starling.DeadLettered, match=reason):
                await mesh.offer("unreportable", query, attempts=1)
        assert await mesh.offer("unreportable", "tea") == "found"
