"""An offer that names a handler gets the skill's name and the result's type from it."""

from __future__ import annotations

import asyncio
import functools
import gc
import weakref
from dataclasses import dataclass

import pytest

import starling
from starling.testing import FakeTask, call_sync, simulate

agent = starling.Agent("shop")


@dataclass
class Quote:
    cents: int


def logged(function):
    @functools.wraps(function)
    async def wrapper(*arguments):
        return await function(*arguments)

    return wrapper


@logged
@agent.skill("quote.price")
async def price(grams: int) -> Quote:
    return Quote(grams)


@agent.skill
def span(grams: int) -> tuple[Quote, Quote]:
    return Quote(0), Quote(grams)


@agent.skill
async def untyped(grams):
    return Quote(grams)


@agent.skill(suspend_after=0)
async def total(grams: int, task) -> int:
    first = await task.offer(price, grams)
    await task.sleep("rest", 1)
    return first.cents + (await task.offer(span, grams))[1].cents


@agent.skill(suspend_after=0)
def total_in_thread(grams: int, task) -> int:
    first = task.offer(price, grams)
    task.sleep("rest", 1)
    return first.cents + task.offer(untyped, grams, returns=Quote).cents


async def undeclared(grams: int) -> Quote:
    return Quote(grams)


@simulate(seeds=0, faults=())
async def test_a_client_that_only_imports_a_handler_gets_its_typed_result(sim):
    sim.start(f"{__name__}:agent", node=2)
    async with starling.connect() as mesh:
        assert await mesh.offer(price, 3, id="p") == Quote(3)
        assert await mesh.offer("quote.price", 3, id="p") == {"cents": 3}
        assert await mesh.offer(span, 3) == (Quote(0), Quote(3))
        assert await mesh.offer(untyped, 3) == {"cents": 3}
        assert await mesh.offer(price, 3, returns=dict) == {"cents": 3}
        assert (await mesh.offer(price, 3, wait=False)).skill == "quote.price"
        assert await mesh.offer(total, 3) == await mesh.offer(total_in_thread, 3) == 6

    def blocking():
        with starling.connect_sync() as mesh:
            return mesh.offer(price, 4)

    assert await asyncio.to_thread(blocking) == Quote(4)


@simulate(seeds=0, faults=())
async def test_methods_of_two_instances_name_their_own_skills(sim):
    def declare(mesh):
        @dataclass
        class Rate:
            percent: int

        @dataclass
        class Country:  # not hashable
            percent: int

            async def tax(self) -> Rate:
                return Rate(self.percent)

        countries = Country(19), Country(21)
        for country in countries:
            mesh.skill(f"tax.{country.percent}")(country.tax)
        return countries

    async with starling.connect() as mesh:
        assert [(await mesh.offer(each.tax)).percent for each in declare(mesh)] == [19, 21]


@simulate(seeds=0, faults=())
async def test_an_unusable_function_is_refused_by_name_before_a_task_exists(sim):
    async def twice(): ...
    async def lock() -> asyncio.Lock: ...
    async def misspelt() -> Qoute: ...  # noqa: F821

    async with starling.connect() as mesh:
        for name, handler in {"a": twice, "b": twice, "c": lock, "d": misspelt}.items():
            mesh.skill(name)(handler)
        for handler, message in [
            (undeclared, "cannot offer undeclared: it is not the handler of a skill"),
            (twice, r"cannot offer twice: it is the handler of the skills \['a', 'b'\]"),
            (lock, "return annotation of lock: cannot decode"),
            (misspelt, "return annotation of misspelt: name 'Qoute'"),
        ]:
            for offer in mesh.offer, FakeTask(None).offer:
                with pytest.raises(starling.Invalid, match=message):
                    await offer(handler)
        assert await mesh.tasks() == []
        assert await mesh.offer(misspelt, returns=object) is None


def test_a_subtask_replays_when_its_offer_changes_from_the_name_to_the_handler():
    async def by_name(task):
        return await task.offer("quote.price", 3)

    async def by_handler(task):
        return await task.offer(price, 3)

    task = FakeTask(None, skills={"quote.price": lambda grams: Quote(next(prices))})
    prices = iter([7, 8])
    assert call_sync(by_name, task) == {"cents": 7}
    assert call_sync(by_handler, task) == Quote(7)


def test_a_fake_task_finds_an_undeclared_handler_among_its_skills():
    def parent(task):
        return task.offer(undeclared, 3).cents

    assert call_sync(parent, FakeTask(None, skills={"price": undeclared})) == 3


def test_a_declaration_does_not_keep_a_handler_alive():
    def declare():
        def handler() -> int: ...

        return weakref.ref(starling.Agent("brief").skill(handler))

    reference = declare()
    gc.collect()
    assert reference() is None
