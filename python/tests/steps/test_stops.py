"""A task belongs to its build, and stops before code that does not repeat its record goes on."""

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
from starling.transport.local_node import log

scripted = simulate(seeds=0, faults=())

GATE = 'await task.wait_event("gate", "go", subject=task.key)'
PAY = f'paid = await task.step("pay", lambda: effect("pay"))\n{GATE}\nreturn paid'
CHARGE = PAY.replace('step("pay"', 'step("charge"')
ADDED = 'await task.step("fraud", lambda: effect("fraud"))\n' + PAY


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
        self, body: str, version: str | None = None, accept: Any = (), **options: Any
    ) -> AsyncIterator[None]:
        """`accept` has the differences of the acceptance, or is None for a deploy without one."""
        async with starling.connect("shop", node=self.node, version=version) as worker:
            worker.skill("order", suspend_after=0, **options)(handler := self.handler(body))
            if accept is not None:
                code = {"agent": "shop", "revision": options.get("revision")}
                build = Build.of(handler, version).digest
                await self.mesh.accept_tasks(skill="order", to=build, **code, **dict(accept))
            await worker.ready()
            yield

    async def begin(self, body: str, why: str = "event", id: str = "o", **options: Any) -> None:
        """The task waits afterwards, and its event has arrived."""
        async with self.deployed(body, accept=None, revision=options.pop("revision", None)):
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
            while not (task := await self.waits_for("diverged")).document["diverged"].get("call"):
                await asyncio.sleep(0.1)
            return task.diverged

    async def finish(self, body: str, **options: Any) -> Any:
        async with self.deployed(body, **options):
            return await self.mesh.result("o")


@asynccontextmanager
async def opened(folder: Path, node: str | None = None) -> AsyncIterator[Shop]:
    async with starling.connect("boss", node=node) as mesh:
        yield Shop(mesh, folder, node)


# ---- a task belongs to its build


@scripted
async def test_another_build_continues_a_task_only_after_an_acceptance(
    sim: Simulation, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    lines: list[str] = []
    monkeypatch.setattr(log, "warning", lambda text, *parts: lines.append(text % parts))
    async with opened(tmp_path) as shop:
        await shop.begin(PAY)
        async with shop.deployed(PAY, "2", accept=None):
            await asyncio.sleep(15)
            await shop.waits_for("diverged")
            (stranded,) = await shop.mesh.stranded_tasks()
            assert (shop.runs, stranded.skill, stranded.tasks) == (1, "order", 1)
            assert any("1 " in each and "starling task accept" in each for each in lines)
            assert await shop.mesh.accept_tasks("o") == 1
            assert await shop.mesh.result("o") == 1
        assert await shop.mesh.stranded_tasks("order") == []


@scripted
async def test_an_equal_revision_needs_only_a_declaration_of_an_added_step(
    sim: Simulation, tmp_path: Path
) -> None:
    async with opened(tmp_path) as shop:
        await shop.begin(PAY, revision="1")
        assert "--add fraud" in await shop.stop(ADDED, accept=None, revision="1")
        assert await shop.finish(ADDED, accept=None, revision="1", changed={"fraud": "add"}) == 1
        assert shop.effects == ["pay", "fraud"]


# ---- the stop, and the ways to continue


@pytest.mark.parametrize(
    ("body", "options", "payments"),
    [
        (PAY, {}, 1),
        (CHARGE, {"accept": {"rename": {"pay": "charge"}}}, 1),
        (CHARGE, {"accept": {"drop": ["pay"], "add": ["charge"]}}, 2),
        (CHARGE, {"changed": {"pay": "reuse", "charge": "reuse"}}, 1),
        (CHARGE, {"changed": {"p*": "repeat", "charge": "add"}}, 2),
    ],
    ids=["rollback", "rename", "drop", "reuse", "repeat"],
)
@scripted
async def test_a_stopped_task_continues_and_has_used_no_attempt(
    sim: Simulation, tmp_path: Path, body: str, options: Any, payments: int
) -> None:
    async with opened(tmp_path) as shop:
        await shop.begin(PAY, attempts=1)
        said = await shop.stop(CHARGE)
        assert all(each in said for each in ("'charge'", "'pay'", "starling task accept"))
        assert await shop.finish(body, **options) == payments == len(shop.effects)
        assert not (await shop.mesh.task("o")).diverged


@scripted
async def test_a_handler_that_returns_before_a_record_stops(
    sim: Simulation, tmp_path: Path
) -> None:
    async with opened(tmp_path) as shop:
        await shop.begin(PAY)
        async with shop.deployed(GATE):
            await asyncio.sleep(5)
            assert "--drop pay" in (await shop.waits_for("diverged")).diverged
        await shop.finish(GATE, accept={"drop": ["pay"]})


@scripted
async def test_a_slow_branch_of_unchanged_code_does_not_stop_the_task(
    sim: Simulation, tmp_path: Path
) -> None:
    body = f"""
async def slow():
    await asyncio.sleep(0 if shop.runs == 1 else 8)
    await task.step("pay", lambda: effect("pay"))
async def quick():
    {GATE}
    await task.step("ship", lambda: effect("ship"))
await asyncio.gather(slow(), quick())
"""
    async with opened(tmp_path) as shop:
        await shop.begin(body)
        await shop.finish(body, accept=None)
        assert (shop.effects, shop.runs) == (["pay", "ship"], 2)


@scripted
async def test_a_step_key_follows_a_rename_or_stops_the_task(
    sim: Simulation, tmp_path: Path
) -> None:
    old = f'effect(task.step_key("pay"))\n{PAY}'
    new = old.replace('"pay")', '"charge")', 1).replace('step("pay"', 'step("charge"')
    async with opened(tmp_path) as shop:
        await shop.begin(old)
        await shop.stop(new, changed={"pay": "reuse", "charge": "reuse"})
        await shop.finish(new, accept={"rename": {"pay": "charge"}})
        assert shop.effects[0] == shop.effects[-1]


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
        assert (await shop.stop(CHARGE, accept=None), shop.runs) == (said, 2)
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
        await shop.stop(new + GATE, accept={"add": ["slow"]})
        await shop.finish(new + GATE, changed={"pay": "reuse", "charge": "reuse"})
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
        await shop.stop(new, changed={"pay": "reuse", "charge": "reuse"})
        await shop.finish(new, changed={"pay": "repeat", "charge": "add"})
        assert shop.effects == ["pay", "bank"]


@scripted
async def test_a_setting_outside_the_code_stops_a_task_of_the_same_build(
    sim: Simulation, tmp_path: Path
) -> None:
    body = f'await task.offer("bank", shop.rate)\n{GATE}'
    async with opened(tmp_path) as shop:
        shop.mesh.skill("bank")(shop.effect)
        await shop.begin(body)
        shop.rate = 2
        await shop.stop(body, accept=None)
        await shop.finish(body, accept={"reuse": ["bank"]})
        assert shop.effects == [1]


@scripted
async def test_a_handler_that_is_replaced_in_its_process_is_another_build(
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
        await shop.waits_for("diverged")
        assert shop.runs == 1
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


# ---- builds


def test_a_build_covers_the_source_its_imports_and_the_version(tmp_path: Path) -> None:
    def build(rate: int = 1, unused: int = 1, **options: Any) -> str:
        shop = Shop(cast(Mesh, None), tmp_path)
        handler = shop.handler("import rates")
        for name, value in ("rates", rate), ("unused", unused):
            Path(handler.__code__.co_filename).with_name(f"{name}.py").write_text(f"N = {value}")
        return Build.of(handler, **options).digest

    assert build() == build(unused=2)
    others = build(rate=2), build(version="2")
    assert len({build(), *others}) == 3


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
            assert "starling task accept" in run("task", "show", "o")
            _, row = run("task", "ls", "--diverged").splitlines()
            assert "diverged" in row
            assert [each.key for each in await shop.mesh.tasks(diverged=True)] == ["o"]
            assert "1 task" in run("doctor")
            assert "diverged" in json.dumps((await shop.mesh.overview()).document["attention"])
            assert "\nstarling_tasks_diverged 1\n" in run("metrics")
            await shop.finish(PAY)
            assert "\nstarling_tasks_diverged 0\n" in run("metrics")
            assert "diverged" not in run("doctor")
