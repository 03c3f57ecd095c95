"""Deploys that meet other addressees, keys and types, and hints that do no harm."""

from __future__ import annotations

import asyncio
from pathlib import Path
from typing import Any

import pytest
from test_stops import GATE, PAY, events_of, opened, scripted

import starling
from starling.testing import Simulation
from starling.transport.local_node import log


@scripted
async def test_another_addressee_stops_the_task(sim: Simulation, tmp_path: Path) -> None:
    ask = 'await task.ask_human("ok", "Refund?", ["yes", "no"])'
    async with opened(tmp_path) as shop:
        await shop.begin(ask, "human")
        await shop.mesh.answer_question((await shop.mesh.questions())[0].id, "yes")
        assert "now has the addressee 'cfo'" in await shop.stop(ask[:-1] + ', to="cfo")')


@scripted
async def test_shifted_names_get_no_entry_as_a_hint(sim: Simulation, tmp_path: Path) -> None:
    loop = 'for n, x in enumerate("ab"):\n    await task.step(f"s-{n}", lambda: effect(x))\n' + GATE
    async with opened(tmp_path) as shop:
        await shop.begin(loop)
        reason = await shop.stop(loop.replace('"ab"', '"zab"'))
        assert "keeps the recorded names" in reason
        assert "changed=" not in reason


@scripted
async def test_another_lock_key_stops_the_task(sim: Simulation, tmp_path: Path) -> None:
    block = f'async with task.lock("l", "a"):\n    {GATE}\n    await task.step("s", lambda: 1)'
    async with opened(tmp_path) as shop:
        await shop.begin(block)
        assert "holds 'a'; roll back" in await shop.stop(block.replace('"a"', '"b"'))
        await shop.finish(block)


@scripted
async def test_no_fallback_follows_a_result_that_the_new_type_refuses(
    sim: Simulation, tmp_path: Path
) -> None:
    body = f"""
try:
    await task.step("pay", lambda: effect("pay"), returns=int)
except Exception:
    await task.step("invoice", lambda: effect("invoice"))
{GATE}"""
    async with opened(tmp_path) as shop:
        await shop.begin(body)
        assert "does not fit its new type" in await shop.stop(body.replace("=int", "=list"))
        await shop.finish(body)
        assert shop.effects == ["pay"]


@scripted
async def test_a_shortened_sleep_and_a_repeat_without_effect_are_reported(
    sim: Simulation, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    lines: list[str] = []
    monkeypatch.setattr(log, "warning", lambda text, *parts: lines.append(text % parts))
    body = 'await task.step("pay", lambda: effect(1))\nawait task.sleep("cool", 86400)'
    async with opened(tmp_path) as shop:
        await shop.begin(body, "sleep")
        new = body.replace("86400", "1").replace("(1)", "(2)")
        async with shop.deployed(new, changed={"pay": "repeat"}):
            await shop.mesh.request("POST", f"/v1/tasks/{(await shop.mesh.task('o')).id}/wake", {})
            (event,) = await events_of(shop.mesh)
        assert (event["changed"], shop.effects) == (["cool", "pay"], [1])
        assert "'cool' now lasts 1 s, but it began with 86400 s" in lines[0]
        assert "does not run the finished 'pay' again" in lines[-1]


@scripted
async def test_a_repeated_reservation_counts_once(sim: Simulation, tmp_path: Path) -> None:
    body = f'async with task.reserve("r", "fees", 60) as hold:\n    {GATE}\n    hold.settle(10)'
    async with opened(tmp_path) as shop:
        await shop.mesh.set_limit("fees", 100)
        await shop.begin(body)
        await shop.finish(body.replace("60", "70"), changed={"r": "repeat"})
        await asyncio.sleep(5)
        assert (await shop.mesh.limit("fees")).free == 90


# ---- which record a call reuses


def quotes(items: list[str], more: str = "") -> str:
    offer = f'await task.offer("quote", {{"item": x, "shop": 1{more}}})'
    return f"found = {{x: {offer} for x in {items}}}\n{GATE}\nreturn found"


@pytest.mark.parametrize(
    ("old", "new"),
    [("tea car", "car tea"), ("tea car", "tax tea car"), ("tea", "tax tea")],
)
@scripted
async def test_a_subtask_reuses_only_the_result_of_its_own_payload(
    sim: Simulation, tmp_path: Path, old: str, new: str
) -> None:
    async def quote(ask: Any) -> Any:
        shop.effect(ask["item"])
        return ask["item"]

    async with opened(tmp_path) as shop, starling.connect("quotes") as other:
        other.skill(quote)
        await shop.begin(body := quotes(old.split()))
        edited, changed = quotes(new.split(), ', "v": 2'), {"quote": "reuse"}
        if "tax" in new:
            assert "name= for each added subtask" in await shop.stop(edited, changed=changed)
            found = await shop.finish(body)
        else:
            found = await shop.finish(edited, changed=changed)
        assert found == {each: each for each in old.split()}
        assert shop.effects == old.split()


@pytest.mark.parametrize("call", ['effect("pay")', "effect(0)", 'effect(str("pay"))'])
@scripted
async def test_a_step_that_is_added_before_a_renamed_one_does_not_take_its_result(
    sim: Simulation, tmp_path: Path, call: str
) -> None:
    renamed = PAY.replace('"pay", lambda: effect("pay")', f'"charge", lambda: {call}')
    body = 'await task.step("fraud", lambda: effect("fraud"))\n' + renamed
    async with opened(tmp_path) as shop:
        await shop.begin(PAY)
        reason = await shop.stop(body, changed={"pay": "reuse"})
        assert reason.startswith("'fraud' or 'charge' may replace the recorded 'pay'")
        assert await shop.finish(body, changed={"pay": "reuse", "charge": "reuse"}) == 1
        assert shop.effects == ["pay", "fraud"]
