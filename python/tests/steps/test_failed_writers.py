"""A step's retry neither passes a refused write, nor undoes a fallback that has written."""

from __future__ import annotations

from collections.abc import Awaitable, Callable
from typing import Any

import pytest
from test_receipts import Job, scripted, skip, value

import starling
from starling import Mesh, Task
from starling.testing import Simulation

WRITES: dict[str, Callable[[Mesh, int], Awaitable[Any]]] = {
    "add": lambda mesh, n: mesh.add("count", n, id="one"),
    "set": lambda mesh, n: mesh.set("count", n, id="one"),
    "strict": lambda mesh, n: mesh.set("s/count", n, id="one"),
    "publish": lambda mesh, n: mesh.publish("paid", n, id="one"),
    "send": lambda mesh, n: mesh.send("ann", n, id="one"),
    "offer": lambda mesh, n: mesh.offer("child", n, id="one", wait=False),
}


@pytest.mark.parametrize("kind", WRITES)
@scripted
async def test_two_writes_under_one_id_are_refused_in_every_try(sim: Simulation, kind: str) -> None:
    amounts, refused = [5, 5, 7], list[int]()
    refusal = starling.KeyDiffers if kind == "offer" else starling.IdDiffers

    async def book(mesh: Mesh) -> None:
        for amount in amounts:
            try:
                await WRITES[kind](mesh, amount)
            except refusal:
                refused.append(amount)

    async with starling.connect("shop") as mesh:
        job = Job(mesh, book)
        await job.fail(attempts=2)
        await skip(sim, mesh)
        amounts[:] = [6, 6, 5]  # the first write of a try is matched by its id alone
        await job.requeue()
        assert refused == [7, 7, 5]
        assert await value(mesh, "count") in (None, 5)


@pytest.mark.parametrize("how", ["attempt", "requeues", "interlude", "misled", "raised"])
@scripted
async def test_a_failure_is_final_after_a_fallback_that_wrote_and_failed(
    sim: Simulation, how: str
) -> None:
    calls: list[str] = []
    runs = 0

    def card() -> None:
        calls.append("card")
        if len(calls) == 1:
            raise ConnectionError("declined")

    async def invoice() -> None:
        calls.append("invoice")
        await mesh.add("invoiced", 100)
        if runs == 1:
            raise TimeoutError("the mail server is down")

    async def handle(_: None, task: Task[None]) -> None:
        nonlocal runs
        runs += 1
        if runs == 2 and how in ("requeues", "interlude"):
            raise RuntimeError("before any step")
        try:
            await task.step("card", card)
        except ConnectionError as error:
            if runs == 2 and how == "misled":
                raise
            try:
                await task.step("invoice", invoice)
            except TimeoutError:
                if how == "raised":
                    raise error from None
                raise

    async with starling.connect("shop") as mesh:
        mesh.skill("job")(handle)
        await mesh.offer("job", id="job", attempts=1 if how == "requeues" else 3, wait=False)
        for _ in range({"requeues": 2, "misled": 1}.get(how, 0)):
            with pytest.raises(starling.DeadLettered):
                await mesh.result("job")
            await mesh.requeue_dead_letter("job")
        await mesh.result("job")
        assert calls == ["card", "invoice", "card" if how == "raised" else "invoice"]
        assert await value(mesh, "invoiced") == 100


@scripted
async def test_a_step_that_writes_is_no_fallback_for_its_own_steps(sim: Simulation) -> None:
    tries: list[int] = []

    def mail() -> None:
        tries.append(1)
        if len(tries) <= 2:
            raise ConnectionError

    async def handle(_: None, task: Task[None]) -> None:
        async def book() -> None:
            await mesh.add("booked", 9)
            await task.step("mail", mail, attempts=2)

        await task.step("book", book, attempts=2)

    async with starling.connect("shop") as mesh:
        mesh.skill("job")(handle)
        with pytest.raises(starling.DeadLettered):
            await mesh.offer("job", id="job")
        await mesh.requeue_dead_letter("job")
        await mesh.result("job")
        assert (len(tries), await value(mesh, "booked")) == (3, 9)
