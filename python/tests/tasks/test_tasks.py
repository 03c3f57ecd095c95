"""Offering tasks, and doing them."""

from __future__ import annotations

import asyncio
import threading
import time

import pytest

import starling
from starling.testing import PrivateMesh


async def test_what_a_handler_returns_is_the_result(dev: PrivateMesh) -> None:
    async with starling.connect("ann") as ann, starling.connect("bob", node="dev-2") as bob:

        @bob.skill("double", slots=4)
        async def double(number: int) -> int:
            return 2 * number

        results = await asyncio.gather(*(ann.offer("double", n) for n in range(20)))
    assert results == [2 * n for n in range(20)]


async def test_a_handler_gets_data_task_or_both(dev: PrivateMesh) -> None:
    async with starling.connect() as mesh:

        @mesh.skill("data")
        async def data(question: object, name: str = "default") -> object:
            return [question, name]

        @mesh.skill("task")
        async def alone(task: starling.Task) -> object:
            assert await task.progress("half")
            return [task.data, task.key, task.attempt]

        @mesh.skill("both")
        async def both(data: object, task: starling.Task) -> object:
            return [data, task.skill]

        mesh.skill("builtin")(str.upper)
        assert await mesh.offer("data", 1) == [1, "default"]
        assert await mesh.offer("task", 1, id="the-task") == [1, "the-task", 1]
        assert await mesh.offer("both", 1) == [1, "both"]
        assert await mesh.offer("builtin", "x") == "X"
        with pytest.raises(TypeError, match="takes too many values"):
            mesh.skill("much")(lambda a, b: None)


async def test_a_plain_function_runs_in_a_thread(dev: PrivateMesh) -> None:
    async with starling.connect() as mesh:

        @mesh.skill("thread")
        def thread(task: starling.BlockingTask) -> object:
            task.progress("in a thread")
            return [threading.current_thread().name, task.data]

        assert await mesh.offer("thread", 5) == ["starling-handler", 5]
    while "starling-handler" in [each.name for each in threading.enumerate()]:
        time.sleep(0.001)


async def test_failures_are_tried_again_and_rejections_are_not(
    dev: PrivateMesh, caplog: pytest.LogCaptureFixture
) -> None:
    attempts: list[str] = []
    async with starling.connect() as mesh:

        @mesh.skill("moody")
        async def moody(how: str) -> str:
            attempts.append(how)
            if how == "reject":
                raise starling.Reject("not for me")
            if attempts.count(how) == 1:
                raise starling.Retry(after=0.01) if how == "retry" else KeyError("oops")
            return how

        assert await mesh.offer("moody", "retry") == "retry"
        assert await mesh.offer("moody", "raise") == "raise"
        with pytest.raises(starling.DeadLettered, match="not for me"):
            await mesh.offer("moody", "reject")
    assert [attempts.count(how) for how in ("retry", "raise", "reject")] == [2, 2, 1]
    assert "KeyError: 'oops'" in caplog.text


async def test_a_result_that_is_no_json_is_told(
    dev: PrivateMesh, caplog: pytest.LogCaptureFixture
) -> None:
    async with starling.connect() as mesh:

        @mesh.skill("unfit")
        async def unfit(long: bool) -> object:
            return "x" * 16_777_217 if long else object()

        for long, why in ((False, "JSON"), (True, "16777217 bytes, at most 16777216")):
            with pytest.raises(starling.DeadLettered, match=why):
                await mesh.offer("unfit", long)


async def test_a_long_result_comes_whole(dev: PrivateMesh) -> None:
    async with starling.connect() as mesh:

        @mesh.skill("report")
        async def report(length: int) -> str:
            return "x" * length

        for length in (70_000, 163_840, 5_000_000):
            assert await mesh.offer("report", length) == "x" * length


async def test_the_same_id_is_the_same_task(dev: PrivateMesh) -> None:
    runs: list[int] = []
    async with starling.connect() as mesh:

        @mesh.skill("once")
        async def once(number: int) -> int:
            runs.append(number)
            return len(runs)

        assert [await mesh.offer("once", 1, id="task-1") for _ in range(3)] == [1, 1, 1]


async def test_a_task_that_nobody_can_do_is_given_up_in_time(dev: PrivateMesh) -> None:
    async with starling.connect() as mesh:
        with pytest.raises(starling.DeadLettered, match="deadline"):
            await mesh.offer("nobody-can", within=0.2)
        task = await mesh.offer("nobody-can", wait=False)
        assert task.id in [each.id for each in await mesh.tasks()]
        assert (await mesh.cancel(task.id, "no need")).state == "cancelled"
        assert (await mesh.task(task.id)).state == "cancelled"


async def test_a_cancelled_task_cancels_its_handler(dev: PrivateMesh) -> None:
    async with starling.connect() as mesh:
        ended: asyncio.Future[str] = asyncio.get_running_loop().create_future()

        @mesh.skill("endless")
        async def endless(task: starling.Task) -> None:
            try:
                await asyncio.Event().wait()
            finally:
                ended.set_result(task.stopped)

        task = await mesh.offer("endless", wait=False)
        while (await mesh.task(task.id)).state != "running":
            await asyncio.sleep(0.01)
        await mesh.cancel(task.id)
        assert await ended == "cancelled"


async def test_a_handler_runs_once_though_its_node_restarts(dev: PrivateMesh) -> None:
    runs: list[int] = []
    async with starling.connect("ann") as ann, starling.connect("bob", node="dev-3") as bob:
        begun, go_on = asyncio.Event(), asyncio.Event()

        @bob.skill("long")
        async def long(number: int) -> int:
            runs.append(number)
            begun.set()
            await go_on.wait()
            return number + 1

        offer = asyncio.create_task(ann.offer("long", 1))
        await begun.wait()
        await asyncio.to_thread(dev.kill, 3, restart_after=0)
        while not (await bob.status()).ready:
            await asyncio.sleep(0.01)
        go_on.set()
        assert await offer == 2
    assert runs == [1]


async def test_an_offer_outlives_a_restart_of_its_node(dev: PrivateMesh) -> None:
    async with starling.connect("ann", node="dev-2") as ann, starling.connect("bob") as bob:
        begun, go_on = asyncio.Event(), asyncio.Event()

        @bob.skill("patient")
        async def patient(number: int) -> int:
            begun.set()
            await go_on.wait()
            return number + 1

        offer = asyncio.create_task(ann.offer("patient", 1))
        await begun.wait()
        await asyncio.to_thread(dev.kill, 2, restart_after=0)
        go_on.set()
        assert await offer == 2


async def test_more_offers_than_connections_wait_for_each_other(dev: PrivateMesh) -> None:
    """Every outer task offers an inner one, and all outer ones run at the same time."""
    async with starling.connect() as mesh:

        @mesh.skill("outer", slots=150)
        async def outer(number: int) -> int:
            return int(await mesh.offer("inner", number)) + 1

        @mesh.skill("inner", slots=10)
        async def inner(number: int) -> int:
            return number + 1

        results = await asyncio.gather(*(mesh.offer("outer", n) for n in range(150)))
    assert results == [n + 2 for n in range(150)]


async def test_a_refused_skill_is_told_where_one_waits(dev: PrivateMesh) -> None:
    async with starling.connect() as mesh:
        mesh.skill("x" * 300)(print)
        with pytest.raises(starling.WorkerRefused):
            await mesh.ready()


async def test_an_offer_that_nobody_can_do_says_why_it_waits(
    dev: PrivateMesh, caplog: pytest.LogCaptureFixture, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("starling.work.HINT_AFTER", 0.05)
    async with starling.connect() as mesh:
        offer = asyncio.create_task(mesh.offer("uper", "x"))
        while "the skill 'uper' waits: no agent has it yet" not in caplog.text:
            await asyncio.sleep(0.01)
        offer.cancel()
        await asyncio.wait([offer])


async def test_no_task_runs_before_the_facts_that_it_is_about(dev: PrivateMesh) -> None:
    """The fact comes from dev-1 over a slow link, the task from dev-2 over a fast one."""
    dev.run("dev", "slow", "dev-1", "dev-3", "100ms").check_returncode()
    try:
        async with (
            starling.connect("ann", node="dev-1") as ann,
            starling.connect("bob", node="dev-2") as bob,
            starling.connect("eve", node="dev-3") as eve,
        ):

            @eve.skill("look")
            async def look(key: str, task: starling.Task) -> object:
                return [(await eve.get(key)).value, task.behind]

            await eve.ready()
            for number in range(5):
                key = f"facts/{number}"
                await ann.set(key, number)
                while not await bob.get(key):
                    await asyncio.sleep(0.001)
                assert await bob.offer("look", key) == [number, False]
    finally:
        dev.run("dev", "heal").check_returncode()


async def test_agents_are_listed_with_their_skills(dev: PrivateMesh) -> None:
    async with starling.connect("reader") as mesh:

        async def listed() -> list[tuple[str, list[str]]]:
            return [(each.agent, each.skills) for each in await mesh.agents()]

        async with starling.connect("painter", node="dev-3") as painter:
            painter.skill("paint")(str.upper)
            await painter.ready()
            while ("painter", ["paint"]) not in await listed():
                await asyncio.sleep(0.01)
            assert "painter" in dev.run("agents").stdout
        while "painter" in [name for name, _ in await listed()]:
            await asyncio.sleep(0.01)


async def test_a_retry_that_is_awarded_before_its_report_is_answered_runs(
    dev: PrivateMesh, monkeypatch: pytest.MonkeyPatch
) -> None:
    post = starling.workers.skills.Skill._post

    async def post_with_slow_response(*arguments):
        counts = await post(*arguments)
        await asyncio.sleep(0.3)
        return counts

    monkeypatch.setattr(starling.workers.skills.Skill, "_post", post_with_slow_response)
    answers = [starling.Retry(after=0.001), RuntimeError("once")]
    async with starling.connect("overtaken") as mesh:

        @mesh.skill("overtaken")
        async def overtaken(data):
            if answers:
                raise answers.pop()
            return data

        await mesh.ready()
        assert await mesh.offer("overtaken", 7, within=5, backoff_min=0.001, backoff_max=0.002) == 7
