"""A declaration covers only what a person has seen, in `replay` and in a worker."""

import asyncio
import json
import shlex
import textwrap
import time
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
from conftest import PATIENCE
from test_replay_command import Shop, shop_in
from test_stops import ADDED, CHARGE, GATE, PAY, opened, scripted

from starling.testing import Simulation

CLERK = """
import starling
agent = starling.Agent("clerk")

@agent.skill(suspend_after=0, changed=%r)
async def order(_, task):
%s
"""
BOTH = ADDED.replace('step("pay"', 'step("charge"')


def calls(words: str) -> str:
    """A word is a step, or `gate`."""
    steps = {x: f'await task.step("{x}", lambda: "{x}")' for x in words.split()} | {"gate": GATE}
    return "\n".join(steps[x] for x in words.split())


class Clerk:
    def __init__(self, shop: Shop) -> None:
        self.shop = shop

    def write(self, body: str, changed: Any = None) -> None:
        source = CLERK % (changed or {}, textwrap.indent(body, "    "))
        (self.shop.folder / "clerk.py").write_text(source)
        for cached in self.shop.folder.glob("__pycache__/clerk*"):
            cached.unlink()

    def begin(self, body: str, why: str = "event") -> None:
        self.write(body)
        with self.shop.start("run", "clerk") as worker, self.shop.mesh.connect_sync() as mesh:
            try:
                mesh.offer("order", id="o", wait=False)
                deadline = time.monotonic() + PATIENCE
                while mesh.task("o").why != why:
                    assert time.monotonic() < deadline
                    time.sleep(0.05)
            finally:
                worker.terminate()

    def check(self, body: str, changed: Any = None) -> tuple[str, str, list[str]]:
        """Returns the verdict, its detail and the printed commands."""
        self.write(body, changed)
        (skill,) = json.loads(self.shop.replay("clerk", "--json")[1])["skills"]
        task, *_ = [*skill["tasks"], {"verdict": "same", "detail": ""}]
        return task["verdict"], task["detail"], skill["commands"]

    def accept(self, commands: list[str], ending: str) -> None:
        (command,) = (each for each in commands if each.endswith(ending))
        self.shop.mesh.run(*shlex.split(command)[1:]).check_returncode()


@pytest.fixture
def clerk(tmp_path: Path) -> Iterator[Clerk]:
    yield from map(Clerk, shop_in(tmp_path))


def test_replay_accepts_a_pairing_only_if_both_calls_are_marked(clerk: Clerk) -> None:
    clerk.begin(calls("pay gate"))
    marked = {"pay": "reuse"}
    assert clerk.check(calls("charge gate"), marked)[0] == "replaces"
    assert clerk.check(calls("charge gate"), marked | {"charge": "reuse"})[0] == "same"
    assert clerk.check(calls("audit pay gate"), marked)[:2] == ("adds", "'audit'")
    assert clerk.check(calls("audit charge gate"), marked | {"charge": "reuse"})[0] == "adds"
    assert clerk.check(calls("audit gate charge"), marked)[0] == "replaces"
    verdict, _, commands = clerk.check(calls("audit charge gate"), marked)
    assert verdict == "replaces"
    for ending in "--add charge --rename pay=audit", "--add audit --rename pay=charge":
        assert any(each.endswith(ending) for each in commands)


def test_replay_trusts_a_drop_only_for_its_build(clerk: Clerk) -> None:
    clerk.begin(calls("pay gate"))
    clerk.accept(clerk.check(calls("gate ship"))[2], "--drop pay")
    assert clerk.check(calls("gate ship"))[0] == "same"
    assert clerk.check(calls("gate"))[0] == "same"
    assert clerk.check(calls("charge gate"))[0] == "replaces"
    assert clerk.check(calls("gate charge"))[0] == "replaces"
    assert clerk.check(calls("charge gate"), {"pay": "repeat"})[0] == "replaces"


@pytest.mark.parametrize("option", ["--drop", "--reuse"])
def test_replay_follows_the_acceptance_of_a_changed_question(clerk: Clerk, option: str) -> None:
    body = 'await task.ask_human("review", "Refund?", ["yes", "no"])'
    clerk.begin(body, "human")
    clerk.accept(clerk.check(new := body.replace("Refund", "Pay back"))[2], f"{option} review")
    assert clerk.check(new)[0] == "same"
    assert clerk.check(body.replace("Refund", "Double it"))[0] == "stops"


# ---- workers


@scripted
async def test_a_drop_does_not_excuse_a_later_result(sim: Simulation, tmp_path: Path) -> None:
    body = f"""
async def pay():
    await shop.mesh.publish("paying", shop.runs)
    if shop.runs == 1:
        raise ConnectionError
    effect("pay")
await task.step("pay", pay)
{GATE}"""
    async with opened(tmp_path) as shop:
        async with shop.deployed(body):
            await shop.mesh.offer("order", id="o", wait=False)
            await shop.waits_for("diverged")
            await shop.mesh.accept_tasks("o", drop=["pay"])
            await shop.waits_for("event")
        await shop.mesh.publish("go", subject="o")
        assert "--rename pay=charge" in await shop.stop(CHARGE)
        assert shop.effects == ["pay"]


@pytest.mark.parametrize("is_older", [False, True])
@scripted
async def test_a_drop_does_not_outlive_a_rollback(
    sim: Simulation, tmp_path: Path, is_older: bool
) -> None:
    async with opened(tmp_path) as shop:
        async with shop.deployed(PAY, accept=None):
            await shop.mesh.offer("order", id="o" if is_older else "other", wait=False)
            await shop.waits_for("event", "o" if is_older else "other")
        async with shop.deployed(GATE, accept={"drop": ["pay"]}):
            await asyncio.sleep(1)
        await shop.begin(PAY, id="other" if is_older else "o")
        await shop.mesh.publish("go", subject="o")
        assert "--rename pay=charge" in await shop.stop(CHARGE)
        assert shop.effects == ["pay", "pay"]


@pytest.mark.parametrize(
    "wrong", [{"add": ["charge"], "rename": {"pay": "fraud"}}, {"add": ["charge"], "drop": ["pay"]}]
)
@scripted
async def test_a_later_rename_corrects_an_acceptance(
    sim: Simulation, tmp_path: Path, wrong: Any
) -> None:
    async with opened(tmp_path) as shop:
        await shop.begin(PAY)
        code: Any = {"skill": "order", "to": "unused", "agent": "shop"}
        await shop.mesh.accept_tasks(**code, **wrong)
        assert await shop.finish(BOTH, accept={"add": ["fraud"], "rename": {"pay": "charge"}}) == 1
        assert shop.effects == ["pay", "fraud"]


@scripted
async def test_a_worker_pairs_a_record_only_with_a_marked_call(
    sim: Simulation, tmp_path: Path
) -> None:
    async with opened(tmp_path) as shop:
        await shop.begin(PAY)
        await shop.stop(BOTH, changed={"pay": "reuse"})
        changed = {"pay": "reuse", "charge": "reuse", "fraud": "add"}
        assert await shop.finish(BOTH, changed=changed) == 1
        assert shop.effects == ["pay", "fraud"]


@scripted
async def test_two_calls_with_one_record_stop_the_task(sim: Simulation, tmp_path: Path) -> None:
    changed = {"pay": "reuse", "fraud": "reuse"}
    async with opened(tmp_path) as shop:
        await shop.begin(PAY, attempts=1)
        assert "--rename pay=pay --add fraud" in await shop.stop(ADDED, changed=changed)
        remedy = {"rename": {"pay": "pay"}, "add": ["fraud"]}
        assert await shop.finish(ADDED, changed=changed, accept=remedy) == 1
        assert shop.effects == ["pay", "fraud"]
