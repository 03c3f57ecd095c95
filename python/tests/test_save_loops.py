"""A run that resumes from a save gives each unnamed call its own result, and repeats none."""

import asyncio
import itertools
from contextlib import suppress

import pytest

from starling.testing import FakeTask, call


class Order:
    """Its save is not that of a task."""

    def save(self):
        pass


class Pager:
    def __init__(self, task):
        self.task = task

    async def checkpoint(self, got):
        await self.task.save(got)


async def in_one_function(_, task):
    got = task.saved or []
    while len(got) < 3:
        got.append(await task.offer("next"))
        CRASHES.point()
        await task.save(got)
        CRASHES.point()
    return got


def blocking(_, task):
    got = task.saved or []
    while len(got) < 3:
        got.append(task.offer("next"))
        CRASHES.point()
        task.save(got)
        CRASHES.point()
    return got


async def turn(task, got):
    got.append(await task.offer("next"))
    CRASHES.point()
    await task.save(got)
    CRASHES.point()


async def with_a_function_for_each_turn(_, task):
    got = task.saved or []
    while len(got) < 3:
        await turn(task, got)
    return got


async def in_branches(_, task):
    got = task.saved or []
    while len(got) < 3:
        got += await asyncio.gather(task.offer("next"))
        CRASHES.point()
        await task.save(got)
        CRASHES.point()
    return got


async def with_calls_before_and_after(_, task):
    got = task.saved or []
    first = await task.offer("next")
    while len(got) < 1:
        await turn(task, got)
    CRASHES.point()
    return [first, *got, await task.offer("next")]


async def after_a_loop_without_saves(_, task):
    got, before = task.saved or [], []
    for order in (Order(), Order()):
        before.append(await task.offer("next"))
        order.save()
    await rest(task, got)
    return before + got


async def rest(task, got):
    while not got:
        await turn(task, got)


async def with_a_method_that_saves(_, task):
    got, before, pager = task.saved or [], [], Pager(task)
    for _ in range(1):
        before.append(await task.offer("next"))
    while len(got) < 2:
        got.append(await task.offer("next"))
        CRASHES.point()
        await pager.checkpoint(got)
        CRASHES.point()
    return before + got


async def without_reading_the_save(_, task):
    got = []
    while len(got) < 3:
        await turn(task, got)
    return got


class CrashError(Exception):
    pass


class Crashes:
    passed, due = 0, ()

    def point(self):
        self.passed += 1
        if self.passed in self.due:
            raise CrashError


CRASHES = Crashes()


@pytest.mark.parametrize(
    "handler",
    [
        in_one_function,
        blocking,
        with_a_function_for_each_turn,
        in_branches,
        with_calls_before_and_after,
        after_a_loop_without_saves,
        with_a_method_that_saves,
        without_reading_the_save,
    ],
)
async def test_equal_calls_keep_their_own_results_through_any_two_crashes(handler):
    for due in itertools.combinations_with_replacement(range(1, 7), 2):
        CRASHES.passed, CRASHES.due = 0, due
        numbers = itertools.count(1)

        async def subtask(_, numbers=numbers):
            return next(numbers)

        task, result = FakeTask(None, skills={"next": subtask}), None
        while result is None:
            with suppress(CrashError):
                result = await call(handler, task)
        assert (result, next(numbers)) == ([1, 2, 3], 4), due
