"""Recorded questions, keys, amounts and types must fit, and "reuse" takes only the right record."""

from __future__ import annotations

import asyncio
from pathlib import Path

import pytest
from test_stops import ADDED, GATE, PAY, opened, scripted

import starling
from starling.testing import Simulation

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
        assert "--drop review" in said
        changed = None if remedy == "rollback" else {"review": remedy}
        async with shop.deployed(new if changed else ASK, changed=changed):
            if remedy == "repeat":
                expected = [await answer("no"), "no"]
                assert expected[0] in new
            assert await shop.mesh.result("o") == expected


@scripted
async def test_a_question_with_a_clock_stops_under_the_same_build(
    sim: Simulation, tmp_path: Path
) -> None:
    body = ASK.replace('"Refund 120 EUR?"', 'f"Run {shop.runs}?"')
    async with opened(tmp_path) as shop:
        await shop.begin(body, "human")
        await shop.mesh.answer_question((await shop.mesh.questions())[0].id, "yes")
        await shop.stop(body, accept=None)
        assert await shop.finish(body, accept={"reuse": ["review"]}) == ["Run 1?", "yes"]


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


@scripted
async def test_another_addressee_stops_the_task(sim: Simulation, tmp_path: Path) -> None:
    ask = 'await task.ask_human("ok", "Refund?", ["yes", "no"])'
    async with opened(tmp_path) as shop:
        await shop.begin(ask, "human")
        await shop.mesh.answer_question((await shop.mesh.questions())[0].id, "yes")
        assert "now has the addressee 'cfo'" in await shop.stop(ask[:-1] + ', to="cfo")')


@scripted
async def test_another_lock_key_stops_the_task(sim: Simulation, tmp_path: Path) -> None:
    block = f'async with task.lock("l", "a"):\n    {GATE}\n    await task.step("s", lambda: 1)'
    async with opened(tmp_path) as shop:
        await shop.begin(block)
        assert "now has the key 'b'" in await shop.stop(block.replace('"a"', '"b"'))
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
        assert "does not fit" in await shop.stop(body.replace("=int", "=list"))
        await shop.finish(body)
        assert shop.effects == ["pay"]


@scripted
async def test_a_dropped_result_of_another_type_is_computed_again(
    sim: Simulation, tmp_path: Path
) -> None:
    body = f'paid = await task.step("pay", lambda: [effect("pay")], returns=list[int])\n{GATE}'
    async with opened(tmp_path) as shop:
        await shop.begin(PAY)
        assert await shop.finish(body + "\nreturn paid", accept={"drop": ["pay"]}) == [2]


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


@scripted
async def test_unnamed_subtasks_reuse_their_records_in_order(
    sim: Simulation, tmp_path: Path
) -> None:
    body = f'found = [await task.offer("quote", [x, 1]) for x in "ab"]\n{GATE}\nreturn found'
    async with opened(tmp_path) as shop, starling.connect("quotes") as other:
        other.skill("quote")(lambda ask: shop.effect(ask) and ask[0])
        await shop.begin(body)
        assert await shop.finish(body.replace("1]", "2]"), changed={"quote": "reuse"}) == ["a", "b"]
        assert len(shop.effects) == 2


@scripted
async def test_a_step_that_is_added_before_a_renamed_one_does_not_take_its_result(
    sim: Simulation, tmp_path: Path
) -> None:
    body = ADDED.replace('step("pay"', 'step("charge"')
    changed = {"pay": "reuse", "charge": "reuse"}
    async with opened(tmp_path) as shop:
        await shop.begin(PAY)
        await shop.stop(body, changed=changed)
        assert await shop.finish(body, changed=changed | {"fraud": "add"}) == 1
        assert shop.effects == ["pay", "fraud"]
