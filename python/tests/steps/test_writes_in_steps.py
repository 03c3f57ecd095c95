"""The writes of a step that fails once, beyond the programs of tests/replay."""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable
from contextlib import suppress
from typing import Any

import pytest
from test_receipts import accept, scripted, stopped, value

import starling
from starling import Mesh, Task
from starling.testing import Simulation

Try = Callable[[bool], Awaitable[Any]]


async def start(mesh: Mesh, work: Try, effects: list[str] | None = None) -> None:
    """Offers a task whose step calls work(is_first), and fails after the first call."""

    @mesh.skill("job")
    async def handle(_: None, task: Task[None]) -> Any:
        async def once() -> Any:
            result = await work(task.attempt == 1)
            if task.attempt == 1:
                raise ConnectionError
            return result

        result = await task.step("work", once)
        await task.step("next", lambda: ([] if effects is None else effects).append("next"))
        return result

    await mesh.offer("job", id="job", wait=False)


async def run(mesh: Mesh, work: Try) -> Any:
    await start(mesh, work)
    return await mesh.result("job", timeout=60)


@pytest.mark.parametrize("call", ["add", "update", "act"])
@scripted
async def test_a_new_write_waits_for_the_branch_that_repeats_an_earlier_one(
    sim: Simulation, call: str
) -> None:
    async with starling.connect("shop") as mesh:
        key = "sum" if call == "add" else "s/sum"

        async def update(amount: int) -> None:
            await mesh.update(key, lambda old: {"n": (old or {"n": 0})["n"] + amount})

        async def write(amount: int, after: float) -> None:
            await asyncio.sleep(after)
            if call == "act" and amount == 10:
                async with mesh.act(key, "book") as act:
                    act.set(n=act.record["n"] + amount)
            else:
                await (mesh.add(key, amount) if call == "add" else update(amount))

        async def work(is_first: bool) -> None:
            await (write(1, 0) if is_first else asyncio.gather(write(10, 0), write(1, 8)))

        await run(mesh, work)
        assert await value(mesh, key) in (11, {"n": 11})


@pytest.mark.parametrize("key", ["sum", "s/sum"])
@scripted
async def test_a_refused_write_is_refused_again_before_an_update(sim: Simulation, key: str) -> None:
    async with starling.connect("shop") as mesh:
        await mesh.set(key, 5)

        async def work(_: bool) -> None:
            with pytest.raises(starling.Conflict):
                await mesh.set(key, 0, if_version="")
            with pytest.raises(starling.ConditionFalse):
                await mesh.patch(key, {"n": 0}, when=". > 100")
            await mesh.update(key, lambda n: n + 1)

        await run(mesh, work)
        assert await value(mesh, key) == 6


@pytest.mark.parametrize("releases", [False, True])
@scripted
async def test_a_register_is_taken_again_only_if_the_step_has_released_it(
    sim: Simulation, releases: bool
) -> None:
    async with starling.connect("shop") as mesh:
        taken: list[tuple[int, Any]] = []

        async def work(_: bool) -> None:
            lock = await mesh.register_cas("lock", "me", if_version=0)
            taken.append((lock.version, lock.value))
            assert (await mesh.register_get("lock")).value == "me"
            if releases:
                await mesh.register_delete("lock", if_version=lock.version)

        await run(mesh, work)
        assert (len(taken), len(set(taken))) == (2, 2 if releases else 1)


@pytest.mark.parametrize("seconds", [1, 60])
@scripted
async def test_a_conditional_write_with_a_ttl_stands_until_it_expires(
    sim: Simulation, seconds: int
) -> None:
    async with starling.connect("shop") as mesh:
        versions: set[str] = set()

        async def work(is_first: bool) -> None:
            versions.add(await mesh.set("hold", "me", if_version="", ttl=30))
            assert await mesh.get("hold")
            await asyncio.sleep(seconds * is_first)

        await start(mesh, work)
        await mesh.result("job")
        assert len(versions) == (1 if seconds < 30 else 2)


@scripted
async def test_writes_with_an_id_get_their_first_answers_whatever_they_carry(
    sim: Simulation,
) -> None:
    async with starling.connect("shop") as mesh:
        answers: list[Any] = []

        @mesh.skill("child")
        async def child(number: int) -> int:
            await asyncio.sleep(5)
            return number

        async def work(is_first: bool) -> Any:
            n = 1 if is_first else 2
            async with mesh.act("s/account", f"pay {n}", id="x") as act:
                act.set(paid=n)
            answers.append(
                [
                    await mesh.add("count", n, id="x"),
                    await mesh.set("last", n, id="x"),
                    await mesh.publish("paid", n, subject=str(n), id="x"),
                    (await mesh.send("ann", n, id="x")).id,
                ]
            )
            if is_first:
                return await mesh.offer("child", n, id="x", wait=False)
            return await mesh.offer("child", n, id="x")

        assert await run(mesh, work) == 1
        assert answers[0] == answers[1]
        found = [await value(mesh, key) for key in ("s/account", "count", "last")]
        assert found == [{"paid": 1}, 1, 1]


@pytest.mark.parametrize("remedy", ["reuse", "drop"])
@scripted
async def test_a_step_that_omits_a_write_keeps_its_result_and_stops_until_it_is_named(
    sim: Simulation, remedy: str
) -> None:
    async with starling.connect("shop") as mesh:
        effects: list[str] = []

        async def work(is_first: bool) -> str:
            effects.append("work")
            await mesh.add("seats", -1)
            if is_first:
                await mesh.add("seats", 1)
            return "sold"

        await start(mesh, work, effects)
        await stopped(mesh)
        await accept(mesh)
        await stopped(mesh)
        assert effects == ["work", "work"]
        await accept(mesh, **{remedy: ["work"]})
        assert (await mesh.result("job"), effects) == ("sold", ["work", "work", "next"])


@scripted
async def test_a_held_write_of_a_try_that_has_failed_stops_nothing(sim: Simulation) -> None:
    async with starling.connect("shop") as mesh:
        tries: list[int] = []

        async def work() -> None:
            tries.append(len(tries))
            if len(tries) == 2:
                with suppress(TimeoutError):
                    await asyncio.wait_for(mesh.add("sum", 10), 1)
            else:
                await mesh.add("sum", 1)
            assert len(tries) == 3

        @mesh.skill("job")
        async def handle(_: None, task: Task[None]) -> None:
            await task.step("work", work, attempts=3, backoff=6)

        await mesh.offer("job")
        assert await value(mesh, "sum") == 1
