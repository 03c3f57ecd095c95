"""New code stops a task before it repeats a call or misapplies an answer, and says how to go on."""

from __future__ import annotations

import asyncio
import importlib.util
import json
import os
import subprocess
import sys
import tempfile
import textwrap
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from pathlib import Path
from typing import Any, cast

import pytest
from conftest import PATIENCE

import starling
from starling import Mesh, TaskInfo
from starling.deploys.builds import Build
from starling.testing import PrivateMesh, Simulation, simulate

scripted = simulate(seeds=0, faults=())

GATE = 'await task.wait_event("gate", "go", subject=task.key)'
PAY = f'paid = await task.step("pay", lambda: effect("pay"))\n{GATE}\nreturn paid'
CHARGE = PAY.replace('step("pay"', 'step("charge"')
REASON = "'charge' would repeat the recorded 'pay'"
NEXT = 'roll back, or deploy changed={"pay": "reuse"}'


class Shop:
    """Deploys the bodies of a handler, each from a file of its own, and counts their effects."""

    def __init__(self, mesh: Mesh, folder: Path, node: str | None = None) -> None:
        self.mesh, self.folder, self.node = mesh, folder, node
        self.effects: list[Any] = []
        self.runs, self.rate = 0, 1

    def effect(self, what: Any) -> int:
        self.effects.append(what)
        return len(self.effects)

    def handler(self, body: str) -> Any:
        source = "async def order(_, task):\n" + textwrap.indent(f"shop.runs += 1\n{body}", "    ")
        path = Path(tempfile.mkdtemp(dir=self.folder), "orders.py")
        path.write_text(source)
        spec = importlib.util.spec_from_file_location(f"orders_{path.parent.name}", path)
        assert spec is not None
        assert spec.loader is not None
        module = sys.modules[spec.name] = importlib.util.module_from_spec(spec)
        vars(module).update(effect=self.effect, shop=self, asyncio=asyncio)
        spec.loader.exec_module(module)
        return module.order

    @asynccontextmanager
    async def deployed(
        self, body: str, version: str | None = None, **options: Any
    ) -> AsyncIterator[None]:
        async with starling.connect("shop", node=self.node, version=version) as worker:
            worker.skill("order", suspend_after=0, **options)(self.handler(body))
            await worker.ready()
            yield

    async def begin(self, body: str, why: str = "event", id: str = "o", **options: Any) -> None:
        """The task waits afterwards, and its event has arrived."""
        async with self.deployed(body):
            await self.mesh.offer("order", id=id, wait=False, **options)
            await self.waits_for(why, id)
        await self.mesh.publish("go", subject=id)

    async def waits_for(self, why: str, id: str = "o") -> TaskInfo:
        while ((task := await self.mesh.task(id)).state, task.why) != ("waiting", why):
            assert task.state not in ("done", "dead"), task
            await asyncio.sleep(0.1)
        return task

    async def stop(self, body: str, **options: Any) -> str:
        async with self.deployed(body, **options):
            return (await self.waits_for("diverged")).diverged

    async def finish(self, body: str, **options: Any) -> Any:
        async with self.deployed(body, **options):
            return await self.mesh.result("o")


@asynccontextmanager
async def opened(folder: Path, node: str | None = None) -> AsyncIterator[Shop]:
    async with starling.connect("boss", node=node) as mesh:
        yield Shop(mesh, folder, node)


async def events_of(mesh: Mesh) -> list[Any]:
    found = []

    async def follow() -> None:
        async for event in mesh.events("starling/diverged/order", since="start"):
            found.append(event.data)

    await asyncio.wait([job := asyncio.create_task(follow())], timeout=3)
    job.cancel()
    return found


# ---- the stop, and the ways to continue


@pytest.mark.parametrize(
    ("body", "changed", "payments"),
    [
        (PAY, None, 1),
        (CHARGE, {"pay": "reuse"}, 1),
        (CHARGE, {"charge": "reuse"}, 1),
        (CHARGE, {"p*": "repeat"}, 2),
    ],
    ids=["rollback", "reuse", "new-name", "repeat"],
)
@scripted
async def test_a_stopped_task_continues(
    sim: Simulation, tmp_path: Path, body: str, changed: Any, payments: int
) -> None:
    async with opened(tmp_path) as shop:
        await shop.begin(PAY, attempts=1)
        assert (await shop.stop(CHARGE)).startswith(f"{REASON}; {NEXT}")
        assert await shop.finish(body, changed=changed) == payments == len(shop.effects)
        assert not (await shop.mesh.task("o")).diverged


@scripted
async def test_each_build_stops_a_task_once_and_uses_no_attempt(
    sim: Simulation, tmp_path: Path
) -> None:
    async with opened(tmp_path) as shop:
        await shop.begin(PAY, attempts=1)
        for version in "abcab":
            async with shop.deployed(CHARGE, version):
                await asyncio.sleep(12)
                task = await shop.waits_for("diverged")
        assert shop.runs == 4
        assert {each["outcome"] for each in task.document["attempts"]} == {"suspended"}
        events = await events_of(shop.mesh)
        assert len({each.pop("build") for each in events}) == len(events) == 3
        about = {"task": task.id, "key": "o", "skill": "order", "worker": "shop", "stopped": True}
        calls = {"call": "charge", "recorded": ["pay"], "unused": [], "changed": []}
        assert events[0] == about | calls | {"reason": REASON}
        assert await shop.finish(PAY) == 1


@scripted
async def test_a_stopped_task_keeps_its_lock_and_its_subtask(
    sim: Simulation, tmp_path: Path
) -> None:
    def locked(body: str) -> str:
        child = 'child = asyncio.create_task(task.offer("pack", name="pack"))\n'
        inside = textwrap.indent(child + body.replace("return paid", "return await child"), "    ")
        return f'async with task.lock("hold", "account"):\n{inside}'

    async with opened(tmp_path) as shop:

        @shop.mesh.skill
        async def rival(_: None, task: starling.Task[None]) -> None:
            async with task.lock("hold", "account"):
                shop.effect("rival")

        async with shop.deployed(locked(PAY)):
            await shop.mesh.offer("order", id="o", wait=False)
            await asyncio.sleep(5)
        await shop.mesh.publish("go", subject="o")
        await shop.stop(locked(CHARGE))
        await shop.mesh.offer("rival", id="rival", wait=False)
        await asyncio.sleep(45)
        assert shop.effects == ["pay"]
        shop.mesh.skill("pack")(lambda _: shop.effect("pack"))
        assert await shop.finish(locked(PAY)) == 2
        await shop.mesh.result("rival")
        assert shop.effects == ["pay", "pack", "rival"]


@pytest.mark.parametrize("nodes", [(2,), (1, 2, 3)], ids=["its-node", "all"])
@scripted
async def test_a_stop_outlives_a_restart(
    sim: Simulation, tmp_path: Path, nodes: tuple[int, ...]
) -> None:
    async with opened(tmp_path, sim.address(2)) as shop:
        await shop.begin(PAY)
        said = await shop.stop(CHARGE)
        for node in nodes:
            sim.kill(node)
        await asyncio.sleep(15)
        sim.heal()
        await asyncio.sleep(15)
        assert (await shop.stop(CHARGE), shop.runs) == (said, 2)
        assert await shop.finish(PAY) == 1


@pytest.mark.parametrize("end", ["cancelled", "dead"])
@scripted
async def test_a_stopped_task_can_be_cancelled_and_has_its_deadline(
    sim: Simulation, tmp_path: Path, end: str
) -> None:
    async with opened(tmp_path) as shop:
        await shop.begin(PAY, within=10)
        await shop.stop(CHARGE)
        await (shop.mesh.cancel("o") if end == "cancelled" else asyncio.sleep(15))
        task = await shop.mesh.task("o")
        assert (task.state, task.diverged) == (end, "")
        assert await shop.mesh.tasks(diverged=True) == []


@simulate(seeds=0, faults=(), policy={"skills": {"order": {"max_running": 1}}})
async def test_a_stopped_task_leaves_the_permit_of_its_skill_to_others(
    sim: Simulation, tmp_path: Path
) -> None:
    async with opened(tmp_path) as shop:
        await shop.begin(PAY)
        async with shop.deployed(CHARGE):
            await asyncio.sleep(10)
            await shop.mesh.offer("order", id="later", wait=False)
            await shop.mesh.publish("go", subject="later")
            assert await shop.mesh.result("later", timeout=30) == 2
            await shop.waits_for("diverged")
        assert await shop.finish(PAY) == 1


@scripted
async def test_running_steps_end_before_the_stop_and_the_handler_catches_nothing(
    sim: Simulation, tmp_path: Path
) -> None:
    new = """
async def slow():
    await asyncio.sleep(5)
    effect("slow")
async def late():
    await asyncio.sleep(1)
    await task.step("charge", lambda: effect("pay"))
try:
    await asyncio.gather(task.step("slow", slow), late())
except Exception:
    effect("caught")
"""
    async with opened(tmp_path) as shop:
        await shop.begin(PAY)
        await shop.stop(new)
        await shop.finish(new, changed={"pay": "reuse"})
        assert shop.effects == ["pay", "slow"]


@scripted
async def test_a_reused_step_still_wins_its_race(sim: Simulation, tmp_path: Path) -> None:
    old = f"""
first = asyncio.create_task(task.step(f"pay-{{1}}", lambda: effect("pay")))
second = asyncio.create_task(task.sleep("nap", 1))
done, _ = await asyncio.wait([first, second], return_when="FIRST_COMPLETED")
await asyncio.gather(first, second)
{GATE}
return first in done
"""
    async with opened(tmp_path) as shop:
        await shop.begin(old)
        assert await shop.finish(old.replace("{1}", "{2}"), changed={"pay-*": "reuse"}) is True
        assert shop.effects == ["pay"]


@scripted
async def test_a_result_of_another_kind_is_not_reused(sim: Simulation, tmp_path: Path) -> None:
    new = f'await task.offer("bank", name="charge")\n{GATE}'
    async with opened(tmp_path) as shop:
        shop.mesh.skill("bank")(lambda _: shop.effect("bank"))
        await shop.begin(PAY)
        said = await shop.stop(new, changed={"pay": "reuse"})
        assert 'changed={"pay": "repeat"}; the recorded result does not fit' in said
        await shop.finish(new, changed={"pay": "repeat"})
        assert shop.effects == ["pay", "bank"]


@pytest.mark.parametrize("version", [None, "2"])
@scripted
async def test_a_setting_outside_the_code_stops_a_task_only_with_a_version(
    sim: Simulation, tmp_path: Path, version: str | None
) -> None:
    body = f'await task.offer("bank", shop.rate)\n{GATE}'
    async with opened(tmp_path) as shop:
        shop.mesh.skill("bank")(shop.effect)
        async with shop.deployed(body):
            await shop.mesh.offer("order", id="o", wait=False)
            await shop.waits_for("event")
        shop.rate = 2
        await shop.mesh.publish("go", subject="o")
        if version:
            assert "with another payload" in await shop.stop(body, version=version)
        else:
            await shop.finish(body)
        assert shop.effects == ([1] if version else [1, 2])
        assert [each["stopped"] for each in await events_of(shop.mesh)] == [bool(version)]


@scripted
async def test_a_handler_that_is_replaced_in_its_process_stops_and_continues(
    sim: Simulation, tmp_path: Path
) -> None:
    async with opened(tmp_path) as shop:
        serve = shop.mesh.skill("order", suspend_after=0)
        serve(shop.handler(PAY))
        await shop.mesh.offer("order", id="o", wait=False)
        await shop.waits_for("event")
        serve(shop.handler(CHARGE))
        await shop.mesh.publish("go", subject="o")
        await asyncio.sleep(5)
        assert REASON in (await shop.waits_for("diverged")).diverged
        serve(shop.handler(PAY))
        assert await shop.mesh.result("o", timeout=30) == 1


@scripted
async def test_a_call_whose_failure_was_struck_is_not_new(sim: Simulation, tmp_path: Path) -> None:
    body = """
try:
    await task.step(f"try-{1}", lambda: 1 / (effect("try") - 1))
except ZeroDivisionError:
    await task.step(f"try-{2}", lambda: 1 / (effect("try") - 1))
    raise
"""
    async with opened(tmp_path) as shop:
        async with shop.deployed(body):
            with pytest.raises(starling.DeadLettered):
                await shop.mesh.offer("order", id="o", attempts=1)
        await shop.mesh.requeue_dead_letter("o")
        await shop.finish(body, version="2", attempts=2)


@scripted
async def test_a_dropped_step_is_reported_once(sim: Simulation, tmp_path: Path) -> None:
    async with opened(tmp_path) as shop:
        await shop.begin(PAY)
        await shop.finish(f'{GATE}\nawait task.sleep("a", 5)\nawait task.sleep("b", 5)')
        (event,) = await events_of(shop.mesh)
        assert (event["stopped"], event["unused"]) == (False, ["pay"])


# ---- an answer belongs to the question that was asked

ASK = """
asked = await task.ask_human("review", "Refund 120 EUR?", ["yes", "no"])
return [asked.question, asked.answer]
"""


@pytest.mark.parametrize(
    ("edit", "remedy"),
    [
        (("120", "1200"), "rollback"),
        (("120", "1200"), "repeat"),
        (('"no"', '"no", "half"'), "reuse"),
    ],
)
@scripted
async def test_an_edited_question_stops_the_task(
    sim: Simulation, tmp_path: Path, edit: tuple[str, str], remedy: str
) -> None:
    new = ASK.replace(*edit)

    async def answer(text: str) -> str:
        while not (questions := await shop.mesh.questions()):
            await asyncio.sleep(0.1)
        await shop.mesh.answer_question(questions[0].id, text)
        return questions[0].question

    async with opened(tmp_path) as shop:
        await shop.begin(ASK, "human")
        expected = [await answer("yes"), "yes"]
        assert "the question 'review' now has the" in (said := await shop.stop(new))
        assert 'changed={"review": "repeat"} to ask again' in said
        changed = None if remedy == "rollback" else {"review": remedy}
        async with shop.deployed(new if changed else ASK, changed=changed):
            if remedy == "repeat":
                expected = [await answer("no"), "no"]
                assert expected[0] in new
            assert await shop.mesh.result("o") == expected


@scripted
async def test_a_question_with_a_clock_only_warns_under_the_same_build(
    sim: Simulation, tmp_path: Path
) -> None:
    body = ASK.replace('"Refund 120 EUR?"', 'f"Run {shop.runs}?"')
    async with opened(tmp_path) as shop:
        await shop.begin(body, "human")
        await shop.mesh.answer_question((await shop.mesh.questions())[0].id, "yes")
        assert await shop.finish(body) == ["Run 1?", "yes"]
        assert [each["changed"] for each in await events_of(shop.mesh)] == [["review"]]


@pytest.mark.parametrize(
    ("old", "said"),
    [
        (
            f'async with task.reserve("r", "budget", 120):\n    {GATE}',
            "the reservation 'r' now has the amount",
        ),
        (
            f'await task.decide("v", "Pay 120?", ["yes", "no"], electors=["risk"])\n{GATE}',
            "the vote 'v' now has the text 'Pay 1200?'",
        ),
    ],
    ids=["reservation", "vote"],
)
@scripted
async def test_an_edited_amount_or_vote_stops_the_task(
    sim: Simulation, tmp_path: Path, old: str, said: str
) -> None:
    async with opened(tmp_path) as shop, starling.connect("risk") as risk:
        risk.vote(lambda _: "yes")
        await risk.ready()
        await shop.mesh.set_limit("budget", 5000)
        await shop.begin(old)
        assert said in await shop.stop(old.replace("120", "1200"))
        await shop.finish(old)


# ---- builds


def test_a_build_covers_the_source_its_imports_the_version_and_changed(tmp_path: Path) -> None:
    def build(rate: int = 1, unused: int = 1, **options: Any) -> str:
        shop = Shop(cast(Mesh, None), tmp_path)
        handler = shop.handler("import rates")
        for name, value in ("rates", rate), ("unused", unused):
            Path(handler.__code__.co_filename).with_name(f"{name}.py").write_text(f"N = {value}")
        return Build.of(handler, **options).digest

    assert build() == build(unused=2)
    others = build(rate=2), build(version="2"), build(changed={"pay": "reuse"})
    assert len({build(), *others}) == 4


@pytest.mark.parametrize("changed", ["pay", ["pay"], {"pay": "skip"}, {"": "reuse"}, {1: "reuse"}])
def test_an_invalid_changed_is_refused(changed: Any) -> None:
    with pytest.raises(starling.Invalid, match="changed="):
        starling.Agent("shop").skill(changed=changed)


# ---- what an operator sees


async def test_operators_see_the_reason_and_the_next_step(tmp_path: Path) -> None:
    def run(*words: str) -> str:
        command = [os.environ["STARLING_PROGRAM"], *words, "--node", nodes.address(1)]
        return subprocess.run(command, capture_output=True, text=True, timeout=PATIENCE).stdout

    with PrivateMesh(nodes=1) as nodes:
        async with opened(tmp_path, nodes.address(1)) as shop:
            await shop.begin(PAY)
            await shop.mesh.offer("other", id="other", wait=False)
            await shop.stop(CHARGE)
            assert f"stopped: {REASON}\n  next: {NEXT}" in run("task", "show", "o")
            _, row = run("task", "ls", "--diverged").splitlines()
            assert "diverged" in row
            assert [each.key for each in await shop.mesh.tasks(diverged=True)] == ["o"]
            assert "new code has stopped 1 task" in (findings := run("doctor"))
            assert "starling task ls --diverged" in findings
            assert "starling task ls --diverged" in json.dumps(
                (await shop.mesh.overview()).document["attention"]
            )
            assert "\nstarling_tasks_diverged 1\n" in run("metrics")
            await shop.finish(PAY)
            assert "\nstarling_tasks_diverged 0\n" in run("metrics")
            assert "diverged" not in run("doctor")
