"""A step's calls take effect once, however late it is tried again and whatever was edited."""

from __future__ import annotations

import asyncio
import functools
from collections.abc import Awaitable, Callable
from contextlib import suppress
from pathlib import Path
from typing import Any

import pytest

import starling
from starling import Mesh, Task
from starling.testing import Simulation, simulate

HOURS = 7200
POLICY = {"records": {"s/": {"strict": True}}}

Body = Callable[[Mesh], Awaitable[Any]]

scripted = simulate(seeds=0, faults=(), policy=POLICY)


class Job:
    """A task whose one step runs `body`, and then fails until the task is requeued."""

    def __init__(self, mesh: Mesh, body: Body, **options: Any) -> None:
        self.mesh, self.body, self.options = mesh, body, options
        self.is_fixed = False
        self.results: list[Any] = []
        mesh.skill("job")(self.handle)

    async def handle(self, _: None, task: Task[None]) -> Any:
        return await task.step("work", self.work, **self.options)

    async def work(self) -> None:
        self.results.append(await self.body(self.mesh))
        if not self.is_fixed:
            raise ConnectionError("the mail server is down")

    async def fail(self, attempts: int = 1) -> None:
        with pytest.raises(starling.DeadLettered):
            await self.mesh.offer("job", id="job", attempts=attempts)

    async def requeue(self, **options: Any) -> Any:
        self.is_fixed = True
        await self.mesh.requeue_dead_letter("job", **options)
        return await self.mesh.result("job")

    async def stops(self) -> None:
        self.is_fixed = True
        await self.mesh.requeue_dead_letter("job")
        await stopped(self.mesh)

    async def deploy(self, remedy: Any) -> Any:
        self.mesh.skill("job", changed={"work": remedy})(self.handle)
        return await self.mesh.result("job")


async def stopped(mesh: Mesh) -> None:
    await asyncio.sleep(15)
    task = await mesh.task("job")
    assert (task.state, task.why) == ("waiting", "diverged")
    assert "step 'work' has" in task.diverged
    assert "of an earlier try" in task.diverged


async def accept(mesh: Mesh, **declarations: list[str]) -> None:
    await mesh.request("POST", f"/v1/tasks/{(await mesh.task('job')).id}/accept", declarations)


async def skip(sim: Simulation, mesh: Mesh, seconds: float = HOURS) -> None:
    await sim.skip(seconds)
    await asyncio.sleep(10)
    await mesh.set("other", 1, id=f"other-{seconds}")  # a node drops old ids when it gets one
    await asyncio.sleep(1)


async def value(mesh: Mesh, key: str) -> Any:
    await asyncio.sleep(1)
    return (await mesh.get(key, latest=key.startswith("s/"))).value


async def listen(mesh: Mesh, types: list[str]) -> None:
    async for event in mesh.events():
        types.append(event.type)


def module(folder: Path, source: str) -> dict[str, Any]:
    """Loads the next version of the file shop.py."""
    path = folder / "shop.py"
    path.write_text(source)
    scope: dict[str, Any] = {"__name__": "shop"}
    exec(compile(source, str(path), "exec"), scope)
    return scope


def paying(mesh: Mesh, change: Callable[..., Any], **options: Any) -> Awaitable[Any]:
    return mesh.transact(["s/paid", "s/unchanged"], change, **options)


OLD = "def pay(paid, other):\n    return (paid or 0) + 10, other\n"
NEW = "def pay(paid, other):\n    assert other is None\n    return (paid or 0) + 10, other\n"


async def all_calls(mesh: Mesh) -> list[Any]:
    async with mesh.act("s/account", "pay", id="pay") as act:
        act.set(paid=(act.record or {}).get("paid", 0) + 1)
    await mesh.commit([("set", "s/flag", 1)], events=[("committed", 1)])
    return [
        await mesh.add("count"),
        await mesh.add("count"),
        await mesh.add("count", id="chosen"),
        await mesh.write([("add", "count", 1), ("set", "last", 1)]),
        (await mesh.update("sum", lambda n: (n or 0) + 1)).value,
        (await mesh.update("s/sum", lambda n: (n or 0) + 1)).value,
        await mesh.transact(["s/a", "s/flag"], lambda a, flag: ((a or 0) + 1, flag)),
        await mesh.mark("trail", half_life=86400 * 30),
        await mesh.publish("paid", 1),
        (await mesh.send("shop", 1)).id,
        (await mesh.run_schedule("nightly")).id,
        await mesh.offer("child", 1),
        (await mesh.offer("child", 2, wait=False)).id,
        (await mesh.ask_human("ok?", within=86400 * 9, wait=False)).id,
    ]


@pytest.mark.parametrize("seconds", [HOURS, 3 * 86400])
@scripted
async def test_each_call_takes_effect_once_after_its_id_has_expired(
    sim: Simulation, seconds: int
) -> None:
    async with starling.connect("shop") as mesh:
        runs: list[int] = []
        mesh.skill("child")(lambda n: runs.append(n) or n)  # type: ignore[func-returns-value]
        await mesh.schedule("nightly", "child", 3, every=86400 * 30)
        job = Job(mesh, all_calls)
        await job.fail()
        await asyncio.sleep(1)
        await skip(sim, mesh, seconds)
        events: list[str] = []
        listener = asyncio.create_task(listen(mesh, events))
        await asyncio.sleep(1)
        await job.requeue()
        assert job.results[0] == job.results[1]
        assert job.results[1][6] == [1, 1]
        keys = "count", "sum", "s/sum", "s/a", "s/account"
        assert [await value(mesh, key) for key in keys] == [4, 1, 1, 1, {"paid": 1}]
        listener.cancel()
        assert not {"paid", "committed"} & {*events}
        assert len(await mesh.messages()) == 1
        assert sorted(runs) == [1, 2, 3]


@scripted
async def test_a_returned_amount_counts_once(sim: Simulation) -> None:
    async with starling.connect("shop") as mesh:
        await mesh.set_limit("budget", 100)
        async with mesh.reserve("budget", 50) as hold:
            pass
        job = Job(mesh, lambda mesh: mesh.return_amount(hold.id, 10))
        await job.fail()
        await skip(sim, mesh)
        await job.requeue()
        assert (await mesh.limit("budget")).spent == 40


@pytest.mark.parametrize("done", [True, False])
@scripted
async def test_an_edited_call_stops_until_a_deploy_says_whether_it_is_done(
    sim: Simulation, tmp_path: Path, done: bool
) -> None:
    async with starling.connect("shop") as mesh:
        pay = module(tmp_path, OLD)["pay"]

        async def pay_twice(mesh: Mesh) -> list[Any]:
            return [await paying(mesh, pay), await paying(mesh, pay)]

        job = Job(mesh, pay_twice, attempts=2, backoff=0.1)
        await job.fail()
        pay = module(tmp_path, NEW)["pay"]
        await job.stops()
        assert await value(mesh, "s/paid") == 20
        await skip(sim, mesh)
        await job.deploy("reuse" if done else "repeat")
        assert job.results[-1] == ([[10, None], [20, None]] if done else [[30, None], [40, None]])
        assert await value(mesh, "s/paid") == (20 if done else 40)


@pytest.mark.parametrize("how", ["rollback", "from_step", "id"])
@scripted
async def test_an_edit_needs_no_answer_after_a_rollback_a_restart_or_with_an_id(
    sim: Simulation, tmp_path: Path, how: str
) -> None:
    async with starling.connect("shop") as mesh:
        pay = old = module(tmp_path, OLD)["pay"]
        job = Job(mesh, lambda mesh: paying(mesh, pay, id="o-17" if how == "id" else None))
        await job.fail()
        await skip(sim, mesh)
        pay = module(tmp_path, NEW)["pay"]
        if how == "rollback":
            await job.stops()
            pay = old
            await accept(mesh)
            await mesh.result("job")
        else:
            await job.requeue(from_step="work" if how == "from_step" else None)
        assert await value(mesh, "s/paid") == (20 if how == "from_step" else 10)


@pytest.mark.parametrize(
    "call",
    [
        "await mesh.add('count', N)",
        "await mesh.publish('paid', N)",
        "await mesh.send('ann', N)",
        "await mesh.offer('child', N, wait=False)",
        "async with mesh.act('s/a', f'pay {N}') as act: act.set(paid=N)",
    ],
)
@scripted
async def test_other_arguments_after_an_edit_stop_the_task(
    sim: Simulation, tmp_path: Path, call: str
) -> None:
    source = f"async def work():\n    {call}\n    assert N > 1\n"
    async with starling.connect("shop") as mesh:
        scope = module(tmp_path, f"N = 1\n{source}")
        scope["mesh"] = mesh
        job = Job(mesh, all_calls)
        vars(job)["work"] = scope["work"]
        await job.fail()
        scope = module(tmp_path, f"N = 22\n{source}")
        scope["mesh"], vars(job)["work"] = mesh, scope["work"]
        await job.stops()
        assert await value(mesh, "s/a") in (None, {"paid": 1})
        await job.deploy("reuse")
        assert await value(mesh, "s/a") in (None, {"paid": 1})
        assert await value(mesh, "count") in (None, 1)


@pytest.mark.parametrize("how", ["inside", "nested", "fallback", "sleep", "return"])
@scripted
async def test_a_handler_cannot_go_past_a_changed_call(
    sim: Simulation, tmp_path: Path, how: str
) -> None:
    async with starling.connect("shop") as mesh:
        pay, is_edited, fallbacks = module(tmp_path, OLD)["pay"], False, list[int]()

        @mesh.skill("job", suspend_after=0)
        async def handle(_: None, task: Task[None]) -> str:
            async def work() -> None:
                with suppress(*[starling.CallChanged] * (how == "inside")):
                    await paying(mesh, pay)
                assert is_edited

            async def outer() -> None:
                with suppress(starling.CallChanged):
                    await task.step("work", work)

            try:
                await (task.step("outer", outer) if how == "nested" else task.step("work", work))
            except starling.CallChanged:
                if how == "sleep":
                    await task.sleep("pause", 1)
                if how != "return":
                    await task.step("fallback", lambda: fallbacks.append(1))
                return "fallback"
            return "paid"

        with pytest.raises(starling.DeadLettered):
            await mesh.offer("job", id="job", attempts=5)
        pay, is_edited = module(tmp_path, NEW)["pay"], True
        await mesh.requeue_dead_letter("job")
        await stopped(mesh)
        mesh.skill("job", suspend_after=0, changed={"work": "repeat"})(handle)
        assert (await mesh.result("job"), fallbacks) == ("paid", [])
        assert await value(mesh, "s/paid") == 20


@pytest.mark.parametrize("id", [None, "o-17"])
@scripted
async def test_a_receipt_gives_each_key_its_value_after_an_edit_of_the_keys(
    sim: Simulation, tmp_path: Path, id: str | None
) -> None:
    async with starling.connect("shop") as mesh:
        keys, pay = ["s/a", "s/b"], module(tmp_path, "pay = lambda a, b: (1, 2)\n")["pay"]
        job = Job(mesh, lambda mesh: mesh.transact(keys, pay, id=id))
        await job.fail()
        await mesh.transact(["s/a", "s/c"], lambda a, c: (7, 3))
        keys = ["s/c", "s/b", "s/a"]
        pay = module(tmp_path, "pay = lambda c, b, a: (c, 2, 1)\n")["pay"]
        if id is None:
            await job.stops()
        await (job.requeue() if id else job.deploy("reuse"))
        assert job.results == [[1, 2], [3, 2, 1]]


@pytest.mark.parametrize("order", [1, -1])
@scripted
async def test_an_event_that_moves_into_or_out_of_a_transaction_stops_the_task(
    sim: Simulation, tmp_path: Path, order: int
) -> None:
    calls = [
        "mesh.publish('paid', 1)",
        "mesh.transact(['s/a'], lambda a: [1], events=[('paid', 1)])",
    ]
    async with starling.connect("shop") as mesh:
        job = Job(mesh, all_calls)
        ends: list[Callable[[], Awaitable[None]]] = [job.fail, job.stops]
        for call, end in zip(calls[::order], ends, strict=True):
            scope = module(tmp_path, f"async def work():\n    await {call}\n    assert False\n")
            scope["mesh"], vars(job)["work"] = mesh, scope["work"]
            await end()


@scripted
async def test_a_loop_with_ids_that_skips_finished_items_books_the_others(sim: Simulation) -> None:
    booked: set[int] = set()

    def plus(item: int, total: int | None) -> int:
        return (total or 0) + item

    async def book(mesh: Mesh) -> None:
        for item in sorted(set(range(12)) - booked)[:7]:
            await mesh.update("s/sum", functools.partial(plus, item), id=str(item))
            booked.add(item)

    async with starling.connect("shop") as mesh:
        job = Job(mesh, book)
        await job.fail()
        await skip(sim, mesh)
        await job.requeue()
        assert await value(mesh, "s/sum") == sum(range(12))


@pytest.mark.parametrize("is_kept", [True, False])
@scripted
async def test_a_function_that_changes_what_it_captures_runs_once(
    sim: Simulation, is_kept: bool
) -> None:
    kept: list[int] = []

    async def draw_three(mesh: Mesh) -> list[Any]:
        drawn = kept if is_kept else []

        def draw(last: int | None) -> list[int]:
            drawn.append((last or 0) + 1)
            return drawn[-1:]

        return [await mesh.transact(["s/last"], draw) for _ in range(3)]

    async with starling.connect("shop") as mesh:
        job = Job(mesh, draw_three)
        await job.fail(attempts=3)
        await job.requeue()
        assert job.results == [[[1], [2], [3]]] * 4
        assert await value(mesh, "s/last") == 3


@scripted
async def test_a_repeated_transaction_outside_a_step_returns_the_first_values(
    sim: Simulation,
) -> None:
    def draw(last: int | None, _: None, rate: int) -> tuple[int, Any, int]:
        return (last or 0) + 1, {"number": (last or 0) + 1}, rate

    async with starling.connect("a") as one, starling.connect("b", node=sim.address(2)) as two:
        firsts = []
        for n in range(4):
            await one.set("s/rate", n)
            firsts.append(await one.transact(["s/last", f"s/{n}", "s/rate"], draw, id=str(n)))
        assert firsts == [[n + 1, {"number": n + 1}, n] for n in range(4)]
        await asyncio.sleep(1)
        for n, mesh in enumerate([one, two, two, one]):
            assert await mesh.transact(["s/last", f"s/{n}", "s/rate"], draw, id=str(n)) == firsts[n]


@pytest.mark.parametrize("end", ["node", "worker", "run_limit", "suspension", "save"])
@scripted
async def test_receipts_outlive_their_run(sim: Simulation, end: str) -> None:
    added = asyncio.Event()

    def serve(mesh: Mesh, is_first: bool) -> None:
        @mesh.skill("job", suspend_after=0)
        async def handle(_: None, task: Task[None]) -> None:
            async def work() -> None:
                if is_first and end == "run_limit":
                    await asyncio.sleep(4)
                await mesh.add("count")
                added.set()
                if is_first:
                    await asyncio.sleep(0 if end in ("suspension", "save") else 100)
                    raise ConnectionError

            try:
                await task.step("work", work)
            except ConnectionError:
                await (task.save(1) if end == "save" else task.sleep("pause", 1))
                raise

    async with starling.connect("shop") as mesh:
        async with starling.connect("first", node=sim.address(2)) as first:
            serve(first, True)
            await first.ready()
            await mesh.offer("job", id="job", attempts=1, run_limit=5, wait=False)
            await added.wait()
            await asyncio.sleep({"node": 2.5, "worker": 0}.get(end, 3))
            if end == "node":
                sim.kill(2)
            elif end == "worker":
                await first._node.close()
        await asyncio.sleep(10)
        await skip(sim, mesh)
        serve(mesh, False)
        if (await mesh.task("job")).state == "dead":
            await mesh.requeue_dead_letter("job")
        await mesh.result("job")
        assert await value(mesh, "count") == 1


@pytest.mark.parametrize("wait", [True, False])
@scripted
async def test_an_offer_without_a_quorum_is_not_repeated_at_another_node(
    sim: Simulation, wait: bool
) -> None:
    runs: list[int] = []

    def offer(mesh: Mesh) -> Awaitable[Any]:
        return mesh.offer("dispense", 5, quorum=False, wait=wait)

    async with starling.connect("robot") as mesh:
        mesh.skill("dispense")(runs.append)
        async with starling.connect("first", node=sim.address(2)) as first:
            await Job(first, offer).fail()
        job = Job(mesh, offer)
        if wait:
            await job.requeue()
        else:
            with pytest.raises(starling.DeadLettered, match="OfferedElsewhere"):
                await job.requeue()
        assert runs == [5]


@scripted
async def test_a_short_step_that_succeeds_waits_for_no_receipt(sim: Simulation) -> None:
    async with starling.connect("shop") as mesh:
        clock = asyncio.get_running_loop().time  # virtual

        @mesh.skill("job")
        async def handle(_: None, task: Task[None]) -> float:
            await task.step("first", lambda: None)
            began = clock()
            for name in "abc":
                await task.step(name, lambda: mesh.add("count"))
            return clock() - began

        for node in 2, 3:
            sim.slow(1, node, 0.05)
        assert await mesh.offer("job") < 4 * 0.1  # one round trip for each step
