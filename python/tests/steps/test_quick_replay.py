"""The quick replay of a call leaves the same state behind as the stages of StepLog."""

from __future__ import annotations

import asyncio
import random
from contextlib import suppress
from typing import Any

import pytest

import starling
from starling.steps.call_hooks import watching
from starling.steps.step_log import StepLog
from starling.testing import FakeTask, call

ACTIONS = ["step"] * 4 + ["sleep"] * 3
ACTIONS += ["retried", "failed", "nested", "race", "save", "saved", "repeated", "watched"]


async def act(task: Any, action: str, name: str, run: int) -> Any:
    """Each result has the number of the run that has made it."""

    async def nested() -> Any:
        await task.emit(name)
        return await task.step(f"{name}-inner", lambda: run)

    async def hook(*arguments: Any) -> None:
        seen.append(arguments)

    seen: list[Any] = []
    match action:
        case "sleep":
            return await task.sleep(name, 1)
        case "retried":
            return await task.step(name, lambda: run, attempts=2, run_limit=60)
        case "failed":
            with suppress(ZeroDivisionError):
                await task.step(name, lambda: 1 / 0)
        case "nested":
            return await task.step(name, nested)
        case "race":
            return await asyncio.gather(task.step(f"{name}-a", lambda: run), task.sleep(name, 1))
        case "save":
            return await task.save(name)
        case "saved":
            return task.saved
        case "repeated":
            await task.step(name, lambda: run)
            with pytest.raises(starling.StepRepeated):
                return await task.step(name, lambda: run)
            return None
        case "watched":
            with watching(hook):
                return await task.step(name, lambda: run), seen
    return await task.step(name, lambda: {"run": run})


def state_of(log: StepLog) -> str:
    choices, path, delivery = log.choices, log.path, log.link.delivery
    names = log._used, log._opened, choices._called, log.recorded, path.records
    made = [(each["how"], each["name"]) for each in choices.all]
    parts = choices._passed, choices.has_replayed, path.left, path.reached, log.holding._takers
    chunks = [each.data for each in log.link.chunks]
    return repr([*map(sorted, names), made, parts, chunks, delivery._is_after_wait, delivery.open])


async def history_of(seed: int) -> list[Any]:
    """Each run gets further. A deploy before the last one may change the kind of a call."""
    rng, task, history = random.Random(seed), FakeTask(None, id="t"), []
    actions = rng.choices(ACTIONS, k=9)

    async def handler(task: Any) -> None:
        for number, action in enumerate(actions[: 3 * run]):
            history.append((await act(task, action, f"call-{number}", run), state_of(task._log)))
        raise starling.Retry(after=1)

    for run in (1, 2, 3, 4):
        if run == 4 and seed % 4 == 0 and "sleep" in actions:
            actions[actions.index("sleep")] = "step"
        with pytest.raises((starling.Retry, starling.Reject)) as ended:
            await call(handler, task)
        history.append(repr(ended.value))
    return history


async def test_both_ways_leave_the_same_state(monkeypatch: pytest.MonkeyPatch) -> None:
    admitted, admit = [], StepLog._admit
    monkeypatch.setattr(StepLog, "_admit", lambda *given: admitted.append(1) or admit(*given))
    quick = [await history_of(seed) for seed in range(24)]
    count = len(admitted)
    monkeypatch.setattr(StepLog, "is_dry", True)
    assert [await history_of(seed) for seed in range(24)] == quick
    assert count < 0.75 * (len(admitted) - count)
