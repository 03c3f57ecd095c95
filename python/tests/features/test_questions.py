"""The human inbox on real nodes: the Python client and the commands."""

from __future__ import annotations

import asyncio
from collections.abc import Iterator
from dataclasses import dataclass
from typing import Any

import pytest

import starling
from starling.testing import PrivateMesh

YES_NO = ["yes", "no"]


@pytest.fixture(scope="module")
def own() -> Iterator[PrivateMesh]:
    """These tests count questions and inject faults, so they do not use the shared mesh."""
    with PrivateMesh() as mesh:
        yield mesh


async def stored(mesh: starling.Mesh, prefix: str) -> starling.HumanQuestion[Any]:
    while not (found := await mesh.questions(prefix)):
        await asyncio.sleep(0.01)
    return found[0]


async def test_one_of_two_answers_wins_and_the_loser_learns_who(own: PrivateMesh) -> None:
    async with (
        own.connect("boss") as boss,
        own.connect("eva", node=2) as eva,
        own.connect("max", node=3) as max_,
    ):
        for number in range(5):
            id = f"race/{number}"
            asking = asyncio.create_task(boss.ask_human("refund?", YES_NO, id=id))
            await stored(boss, id)
            ends = await asyncio.gather(
                eva.answer_question(id, "yes", reason="good customer"),
                max_.answer_question(id, "no"),
                return_exceptions=True,
            )
            (won,) = (end for end in ends if isinstance(end, starling.HumanQuestion))
            (lost,) = (end for end in ends if isinstance(end, starling.QuestionClosed))
            assert (won.by, won.answer) in {("eva", "yes"), ("max", "no")}
            assert (lost.by, lost.answer, lost.changed) == (won.by, won.answer, "no")
            assert await asking == won
        assert await eva.answer_question(id, won.answer, agent=won.by, reason=won.reason) == won
        assert await max_.ask_human("refund?", YES_NO, id=id) == won
        with pytest.raises(starling.IdDiffers):
            await max_.ask_human("another refund?", YES_NO, id=id)


async def test_an_unanswered_question_expires_with_its_default(own: PrivateMesh) -> None:
    async with own.connect("boss") as boss:
        ended = await boss.ask_human("refund?", YES_NO, default="no", within=0.05)
        assert (ended.state, ended.answer, ended.by) == ("expired", "no", "")
        with pytest.raises(starling.QuestionClosed, match="expired"):
            await boss.answer_question(ended.id, "no")
    late = own.run("inbox", "answer", ended.id[:6], "yes", "--as", "eva")
    assert (late.returncode, "expired" in late.stderr) == (5, True)
    asked = own.run("inbox", "ask", "how many?", "--options=1,2", "--default=2", "--within=50ms")
    assert (asked.returncode, asked.stdout, "expired" in asked.stderr) == (0, "2\n", True)
    asked = own.run("inbox", "ask", "how many?", "--within=50ms")
    assert (asked.returncode, asked.stdout) == (6, "")


@dataclass
class Refund:
    cents: int


async def test_evidence_addressee_and_a_typed_free_answer(own: PrivateMesh) -> None:
    async with own.connect("boss") as boss, own.connect("eva", node=2) as eva:
        await boss.set("order/17", {"cents": 900})
        await boss.set("order/18", 1)
        outdated = await boss.get("order/18")
        await boss.set("order/18", 2)
        asking = asyncio.create_task(
            boss.ask_human(
                "how much?", id="free", to="eva", keys=["order/17", outdated], returns=Refund
            )
        )
        current, older = (await stored(eva, "free")).evidence["keys"]
        assert current["value"] == {"cents": 900}
        assert current["version"] == (await eva.get("order/17")).version
        assert (older["version"], older["value"]) == (outdated.version, None)
        assert (current["source"], older["source"]) == ("mesh", "asker")
        card = own.run("inbox", "show", "free").stdout
        assert "key      order/17" in card
        assert "key      [from the asker] order/18" in card
        assert await eva.questions("free", to="max") == []
        with pytest.raises(starling.NotAddressee):
            await eva.answer_question("free", 1, agent="max")
        assert own.run("inbox", "answer", "free", '{"cents":450}', "--as", "eva").returncode == 0
        assert (await asking).answer == Refund(450)


async def test_ballots_are_evidence_and_a_mismatch_names_its_question(own: PrivateMesh) -> None:
    async with own.connect("boss") as boss:
        ballots = [starling.Vote("yes", 0.5, "small", "risk")]
        asked = await boss.ask_human(
            "how much?", id="typed", votes=ballots, default=Refund(0), returns=Refund, wait=False
        )
        assert asked.evidence["votes"] == [
            {"agent": "risk", "option": "yes", "reason": "small", "confidence": 0.5}
        ]
        await boss.answer_question("typed", "lots")
        with pytest.raises(starling.ValueMismatch, match="answer of question typed: "):
            await boss.ask_human("how much?", id="typed", default=Refund(0), returns=Refund)


def test_a_chosen_id_cannot_be_abbreviated(own: PrivateMesh) -> None:
    ask = ("inbox", "ask", "refund?", "--options=yes", "--options=no", "--no-wait")
    assert own.run(*ask, "--id=order-2170").returncode == 0
    for words in (("answer", "order-217", "yes"), ("withdraw", "order-217")):
        assert "there is no question order-217" in own.run("inbox", *words, "--as=eva").stderr
    answered = own.run("inbox", "answer", "order-2170", "no", "--as=eva")
    assert answered.stdout == 'order-2170 "refund?": answered by eva: no\n'


async def test_each_question_is_announced_once(own: PrivateMesh) -> None:
    async with own.connect("boss") as boss, own.connect("bot", node=2) as bot:
        heard: asyncio.Queue[starling.Event[Any]] = asyncio.Queue()
        bot.on("starling.question.asked")(heard.put)
        await bot.ready()
        await asyncio.gather(*(m.ask_human("a?", id="told/a", wait=False) for m in (boss, bot)))
        first = await heard.get()
        assert (first.subject, first.data["question"]) == ("told/a", "a?")
        await boss.ask_human("a?", id="told/a", wait=False)
        await boss.ask_human("b?", id="told/b", wait=False)
        assert (await heard.get()).subject == "told/b"
        for id in ("told/a", "told/b"):
            assert (await boss.withdraw_question(id)).state == "withdrawn"


async def test_cancelling_withdraws_a_question_that_has_no_id(own: PrivateMesh) -> None:
    async with own.connect("boss") as boss:
        asking = asyncio.create_task(boss.ask_human("still there?"))
        id = (await stored(boss, "")).id
        asking.cancel()
        await asyncio.wait([asking])
        assert (await boss.question(id, wait=True)).state == "withdrawn"


async def test_bad_input_is_refused_and_changes_nothing(own: PrivateMesh) -> None:
    bad: list[tuple[type[starling.Error], dict[str, Any]]] = [
        (starling.NoSuchOption, {"options": YES_NO, "default": "maybe"}),
        (starling.QuestionMalformed, {"options": ["yes", "yes"]}),
        (starling.QuestionMalformed, {"options": [""]}),
        (starling.QuestionMalformed, {"within": 0}),
        (starling.ValueMismatch, {"default": "x", "returns": int}),
        (starling.QuestionMalformed, {"details": "x" * 50_000}),
        (starling.QuestionMalformed, {"keys": ["a//b"]}),
        (starling.Invalid, {"votes": [{"agent": "risk", "confidence": 2}]}),
    ]
    async with own.connect("boss") as boss:
        for error, arguments in bad:
            with pytest.raises(error):
                await boss.ask_human("refund?", id="bad", wait=False, **arguments)
        with pytest.raises(starling.Invalid, match="id is empty"):
            await boss.ask_human("refund?", id="", wait=False)
        for wait in (False, True):
            with pytest.raises(starling.QuestionMissing):
                await boss.question("bad", wait=wait)
        await boss.ask_human("refund?", YES_NO, id="bad", wait=False)
        with pytest.raises(starling.NoSuchOption):
            await boss.answer_question("bad", "maybe")
        key = "starling/question/bad"
        for write in (boss.set(key, 1), boss.delete(key), boss.register_cas(key, 1, if_version=1)):
            with pytest.raises(starling.Invalid, match="reserved"):
                await write
        assert not [record for record in await boss.ls("") if "question" in record.key]
        assert (await boss.withdraw_question("bad")).state == "withdrawn"


async def test_an_answer_without_a_quorum_is_a_draft_and_waits_survive(own: PrivateMesh) -> None:
    async with own.connect("boss", node=3) as boss:
        asking = asyncio.create_task(boss.ask_human("refund?", YES_NO, id="cut"))
        await stored(boss, "cut")
        own.cut(3)
        answer = ("inbox", "answer", "cut", "--as", "eva", "--node", "dev-3")
        undecided = own.run(*answer, "yes", "--reason", "good customer")
        assert (undecided.returncode, "draft" in undecided.stderr) == (6, True)
        own.restart(3)
        draft = {"answer": "yes", "agent": "eva", "reason": "good customer"}
        assert (await boss.question("cut")).draft == draft
        own.heal()
        assert own.run(*answer).returncode == 0
        ended = await asking
        assert (ended.answer, ended.by, ended.reason) == ("yes", "eva", "good customer")
