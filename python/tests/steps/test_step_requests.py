"""The requests of a worker with steps, against a node that the test controls."""

from __future__ import annotations

import asyncio
import gc
import json
import math
import time
import weakref
from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager
from typing import Any

import pytest
from fake_node import HANG, FakeNode, fake_node

import starling
from starling import Task
from starling.steps import attempts
from starling.transport.timeouts import time_limit
from starling.workers.skills import Skill

ACCEPTED = {"counts": True, "steps": []}
REPLAY: dict[str, Any] = {"path": []}


def step(name: str, value: Any, kind: str = "step", details: Any = None) -> dict[str, Any]:
    return {"name": name, "kind": kind, "value": value, "details": details}


class Worker:
    """A client with one skill, and the requests that it has made for its tasks."""

    def __init__(self, node: FakeNode, skill: Skill) -> None:
        self._node, self._skill = node, skill

    def award(self, epoch: str, **assignment: Any) -> None:
        self._skill._take({"id": "t", "epoch": epoch, "replay": REPLAY, **assignment})

    @property
    def actions(self) -> list[str]:
        paths = [path for _, path, fields in self._node.asked if fields and path != "/v1/serve"]
        return [path.rpartition("/")[2] for path in paths]

    def sent(self, action: str) -> list[Any]:
        return [fields for _, path, fields in self._node.asked if path.endswith(action)]

    async def sends(self, action: str, times: int = 1) -> Any:
        while len(self.sent(action)) < times:
            await asyncio.sleep(0.005)
        return self.sent(action)[times - 1]

    async def suspension(self) -> Any:
        return {name: x for name, x in (await self.sends("suspend")).items() if name != "choices"}


@asynccontextmanager
async def working(
    handler: Callable[..., Any],
    answer: Callable[[str, Any], Any] = lambda action, fields: None,
    *assignments: Any,
    **options: Any,
) -> AsyncIterator[Worker]:
    """Without an answer, the node accepts a report, and no wait ends."""

    def respond(_method: str, path: str, fields: Any) -> Any:
        if path.startswith("/v1/serve"):
            return [("task", each) for each in assignments]
        if path == "/v1/output":
            return {"items": [{"counts": True} for _ in fields["runs"]]}
        action = path.rpartition("/")[2]
        return answer(action, fields) or (HANG if action == "await" else ACCEPTED)

    async with fake_node(respond) as (node, address), starling.connect(node=address) as mesh:
        mesh.skill("s", **options)(handler)
        await mesh.ready()
        (skill,) = mesh._handlers
        yield Worker(node, skill)


async def test_three_steps_take_four_requests(monkeypatch) -> None:
    monkeypatch.setattr(attempts, "CURRENT_FOR", 600)

    async def handler(task: Task) -> object:
        return [await task.step(name, lambda: 1) for name in "abcd"]

    async with working(handler) as worker:
        worker.award(
            "1", steps=[step("b", 2)], replay=REPLAY | {"sent_ms": int(1000 * time.time())}
        )
        assert (await worker.sends("finish"))["result"] == [1, 2, 1, 1]
        assert worker.actions == ["step", "step", "step", "finish"]


@pytest.mark.parametrize("counts", [True, False])
async def test_a_step_needs_begin_unless_the_run_was_just_confirmed(counts, monkeypatch) -> None:
    monkeypatch.setattr(attempts, "CURRENT_FOR", 600)
    monkeypatch.setattr(attempts, "AWARD_WITHIN", 0)
    effects = []

    async def handler(task: Task) -> None:
        await task.step("a", lambda: effects.append("a"))
        with pytest.raises(ZeroDivisionError):
            await task.step("b", lambda: 1 / 0)
        await task.step("c", int)

    async with working(handler, lambda action, fields: {"counts": counts}) as worker:
        worker.award("1")
        await worker.sends("finish" if counts else "fail")
        rest = ["step", "begin", "step", "finish"] if counts else ["fail"]
        assert (worker.actions, bool(effects)) == (["begin", *rest], counts)


async def test_a_run_that_gets_no_slot_back_is_handed_over() -> None:
    borrowed = asyncio.Event()

    async def handler(task: Task) -> None:
        if task.id == "other":
            borrowed.set()
            await asyncio.Event().wait()
        nap = asyncio.create_task(task.sleep("nap", 600))
        await borrowed.wait()
        task._log.link.suspend_after = 0
        await task.step("next", nap.cancel)

    async with working(handler, suspend_after=600) as worker:
        worker.award("1")
        await worker.sends("await")
        worker.award("2", id="other")
        assert await worker.sends("suspend") == {"epoch": "1", "choices": []}


async def test_a_sleep_that_suspends_at_once_takes_one_request() -> None:
    async def handler(task: Task) -> None:
        await task.sleep("nap", 60)

    async with working(handler, suspend_after=0) as worker:
        worker.award("1")
        wait = {"name": "nap", "kind": "sleep", "duration_ms": 60_000}
        assert await worker.suspension() == {"epoch": "1", "wait": wait}
        assert worker.actions == ["suspend"]


@pytest.mark.parametrize("after", [600, math.inf])
async def test_a_handler_that_only_waits_is_suspended_for_its_run_limit(after: float) -> None:
    async with working(lambda task: task.sleep("nap", 600), suspend_after=after) as worker:
        worker.award("1", run_limit_ms=200)
        assert await worker.suspension() == {"epoch": "1", "names": ["nap"]}


async def test_thousands_of_subtasks_share_few_requests_and_are_not_suspended() -> None:
    has_ended = False

    def answer(action: str, fields: Any) -> Any:
        if action != "await" or not has_ended:
            return None
        done = {"id": "s", "state": "done"}
        return {"counts": True, "steps": [step(n, 1, "subtask", done) for n in fields["names"]]}

    async def handler(task: Task) -> int:
        others = asyncio.gather(*(task.offer("part", n % 7) for n in range(2500)))
        await go_on.wait()
        await task.step("meanwhile", lambda: worker.sends("await", 4))
        return sum(await others)

    go_on = asyncio.Event()
    async with working(handler, answer, suspend_after=0) as worker:
        worker.award("1")
        await worker.sends("await", 3)
        assert sorted(len(each["names"]) for each in worker.sent("await")) == [500, 1000, 1000]
        assert len(worker._skill._node._connections) <= attempts.CALLS_MAX + 3
        has_ended = True
        go_on.set()
        assert (await worker.sends("finish"))["result"] == 2500
        assert [each["idle"] for each in worker.sent("await")[:4]] == [True, True, True, False]


async def test_a_waiting_handler_takes_its_slot_back_before_it_goes_on() -> None:
    happened: list[str] = []
    started = asyncio.Event()

    async def handler(task: Task) -> None:
        if task.id == "t":
            nap = asyncio.create_task(task.sleep("nap", 60))
            await started.wait()
            nap.cancel()
            await asyncio.wait([nap])
        else:
            started.set()
            await asyncio.sleep(0.1)
        happened.append(task.id)

    async with working(handler) as worker:
        worker.award("1")
        await worker.sends("await")
        worker.award("1", id="other")
        await worker.sends("finish", 2)
    assert happened == ["other", "t"]


async def test_too_many_waiting_handlers_are_suspended_early(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(attempts, "LENT_MAX", 1)
    async with working(lambda task: task.sleep("nap", 600), suspend_after=600) as worker:
        worker.award("1")
        await worker.sends("await")
        worker.award("2", id="other")
        assert await worker.suspension() == {"epoch": "2", "names": ["nap"]}


@pytest.mark.parametrize("is_async", [True, False])
async def test_a_handler_does_not_go_on_after_a_step_that_does_not_count(
    is_async: bool, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(attempts, "AWARD_WITHIN", 0.05)
    happened = []

    async def coroutine(task: Task) -> None:
        happened.append(await task.step("a", lambda: 1))

    def function(task: starling.BlockingTask) -> None:
        happened.append(task.step("a", lambda: 1))

    handler = coroutine if is_async else function
    async with working(handler, lambda action, fields: {"counts": False}) as worker:
        worker.award("1")
        assert (await worker.sends("fail"))["reason"] == "stopped: lost"
    assert happened == []


OWN = [step("old", 0), step("done", 1)]


@pytest.mark.parametrize(
    ("history", "goes_on"),
    [
        ({"steps": OWN, "saved": [1]}, True),
        ({"steps": [*OWN, step("pending", 2), step("nap", None, "sleep")], "saved": [1]}, True),
        ({"steps": [*OWN, step("pending", 2.0)], "saved": [1]}, False),
        ({"steps": [*OWN, step("foreign", 3)], "saved": [1]}, False),
        ({"steps": OWN[:1], "saved": [1]}, False),
        ({"steps": OWN, "saved": [2]}, False),
        ({"steps": OWN, "saved": [1], "feedback": ["no"]}, False),
    ],
)
async def test_a_run_goes_on_under_a_new_award_only_with_its_own_history(
    history: dict[str, Any], goes_on: bool, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(attempts, "AWARD_WITHIN", 600)
    runs = []

    def answer(action: str, fields: Any) -> Any:
        if action == "step" and (fields["name"], fields["epoch"]) == ("pending", "1"):
            return {"counts": False}
        if action == "begin" and fields["epoch"] == "2" and fields.get("waits"):
            return {"counts": True, "steps": [step("nap", None, "sleep")]}
        return None

    async def handler(task: Task) -> None:
        runs.append(task)
        await task.step("done", lambda: 1)
        await task.save([1])
        task.saved.append("changed in place")
        await asyncio.gather(task.step("pending", lambda: 2), task.sleep("nap", 600))

    async with working(handler, answer, suspend_after=math.inf) as worker:
        worker.award("1", steps=OWN[:1])
        await worker.sends("step", 2)
        await worker.sends("await")
        worker.award("2", **history)
        assert (await worker.sends("finish"))["epoch"] == "2"
        assert [each for each in worker.sent("begin") if each.get("waits")][-1]["epoch"] == "2"
    assert (len(runs), runs[0].stopped == "lost") == ((1, False) if goes_on else (2, True))


async def test_a_step_after_the_end_of_its_handler_is_refused() -> None:
    tasks: list[Task] = []

    async def handler(task: Task) -> None:
        tasks.append(task)

    async with working(handler) as worker:
        worker.award("1")
        await worker.sends("finish")
        with pytest.raises(starling.TaskEnded):
            await tasks[0].step("late", lambda: 1)


async def test_an_assignment_may_have_more_than_64_mib() -> None:
    steps = [step(name, "x" * (13 << 20)) for name in "abcde"]
    assignment = {"id": "t", "epoch": "1", "steps": steps, "replay": REPLAY}
    assert len(json.dumps(assignment)) > 64 << 20

    async def handler(task: Task) -> int:
        return sum([len(await task.step(name, str)) for name in "abcde"])

    async with working(handler, lambda action, fields: None, assignment) as worker:
        assert (await worker.sends("finish"))["result"] == 65 << 20


@pytest.mark.parametrize("is_cancelled_again", [False, True])
async def test_a_time_limit_in_cleanup_differs_from_a_cancellation(is_cancelled_again) -> None:
    async def clean_up() -> None:
        job.cancel()
        try:
            await asyncio.Event().wait()
        finally:
            async with time_limit(0):
                if is_cancelled_again:
                    job.cancel()
                await asyncio.Event().wait()

    job = asyncio.create_task(clean_up())
    with pytest.raises(asyncio.CancelledError if is_cancelled_again else TimeoutError):
        await job


async def test_a_finished_run_is_freed_without_the_garbage_collector() -> None:
    async def handler(task: Task[Any]) -> None:
        jobs.update([asyncio.current_task(), task._log, task._log.link])
        await task.step("one", lambda: 1)

    jobs: weakref.WeakSet[Any] = weakref.WeakSet()
    gc.disable()
    try:
        async with working(handler) as worker:
            worker.award("e1")
            await worker.sends("finish")
        assert not jobs
    finally:
        gc.enable()
