"""A replayed error never makes its step run again after the fallback."""

import asyncio
from contextlib import suppress

import pytest

import starling
from starling.testing import FakeTask, call


class CardError(Exception):
    """A copy lacks `is_final`, because a function cannot be stored."""

    def __init__(self):
        super().__init__("declined")
        self.is_final = lambda: True


class Shop:
    def __init__(self):
        self.effects = []

    def charge(self):
        self.effects.append("charged" if self.effects else "declined")
        if self.effects == ["declined"]:
            raise CardError

    async def invoice(self, task):
        await task.step("invoice", lambda: self.effects.append("invoice"))

    async def reads_the_detail(self, task):
        try:
            await task.step("card", self.charge)
        except CardError as error:
            if error.is_final():
                await self.invoice(task)

    async def raises_it(self, task):
        try:
            await task.step("card", self.charge)
        except CardError as error:
            if not hasattr(error, "is_final"):
                raise
            await self.invoice(task)

    async def tries_again(self, task):
        for _ in range(2):
            try:
                return await task.step("card", self.charge)
            except CardError as error:
                if hasattr(error, "is_final"):
                    break
        return await self.invoice(task)


@pytest.mark.parametrize("is_nested", [False, True])
@pytest.mark.parametrize("how", ["reads_the_detail", "raises_it", "tries_again"])
async def test_a_handler_that_takes_the_copy_differently_does_not_repeat_the_step(how, is_nested):
    shop, runs = Shop(), []

    async def pay(task):
        await getattr(shop, how)(task)
        if len(runs) == 1:
            raise asyncio.CancelledError  # as in a crash

    async def checkout(_, task):
        runs.append(None)
        await (task.step("outer", lambda: pay(task)) if is_nested else pay(task))

    task = FakeTask(None)
    with suppress(asyncio.CancelledError):
        await call(checkout, task)
    for _ in range(2):  # also after a requeue
        expected = starling.Reject, "'card' did not lead to the recorded 'invoice'"
        kind, text = (AttributeError, "is_final") if how == "reads_the_detail" else expected
        with pytest.raises(kind, match=text):
            await call(checkout, task)
    assert shop.effects == ["declined", "invoice"]


async def test_a_replayed_error_without_a_fallback_may_escape():
    shop, runs = Shop(), []

    async def checkout(_, task):
        runs.append(None)
        try:
            await task.step("card", shop.charge)
        except CardError:
            await task.sleep("pause", 1)
            if len(runs) == 1:
                raise asyncio.CancelledError from None
            raise

    task = FakeTask(None)
    for expected in (asyncio.CancelledError, CardError):
        with pytest.raises(expected):
            await call(checkout, task)
    await call(checkout, task)
    assert shop.effects == ["declined", "charged"]
