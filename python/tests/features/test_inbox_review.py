"""`starling inbox` on a terminal: a person reviews the open questions one by one."""

from __future__ import annotations

import json
import os
import pty
import select
import subprocess
import termios
import time
from collections.abc import Iterator

import pytest
from conftest import PATIENCE

from starling.testing import PrivateMesh

YES_NO = ["yes", "no"]


@pytest.fixture
def own() -> Iterator[PrivateMesh]:
    """A review shows every question that its node lists as open, so each test needs a new mesh."""
    with PrivateMesh() as mesh:
        yield mesh


class Review:
    """`starling inbox` on a pseudo-terminal."""

    def __init__(self, mesh: PrivateMesh, undo: str) -> None:
        self._terminal, self.device = pty.openpty()
        self.screen = ""
        self._seen = 0
        self.process = subprocess.Popen(
            [mesh.program, "inbox", "--as", "eva", "--undo", undo],
            env=mesh.environment,
            stdin=self.device,
            stdout=self.device,
            stderr=self.device,
        )

    def __enter__(self) -> Review:
        return self

    def __exit__(self, *_: object) -> None:
        self.process.kill()
        self.process.wait()
        os.close(self._terminal)
        os.close(self.device)

    def press(self, keys: str, expected: str) -> None:
        os.write(self._terminal, keys.encode())
        deadline = time.monotonic() + PATIENCE
        while (place := self.screen.find(expected, self._seen)) < 0:
            assert time.monotonic() < deadline, f"no {expected!r} in:\n{self.screen}"
            if select.select([self._terminal], [], [], 1)[0]:
                self.screen += os.read(self._terminal, 65536).decode(errors="replace")
        self._seen = place + len(expected)


def test_forty_questions_are_reviewed_with_one_key_each(own: PrivateMesh) -> None:
    vote = {"agent": "risk", "option": "no", "reason": "new\x1b[2J account", "confidence": 0.9}
    with own.connect_sync("boss") as boss:
        for number in range(40):
            text = f"refund {number}?\x1b]0;title\x07"
            boss.ask_human(text, YES_NO, id=f"forty/{number:02}", votes=[vote], wait=False)
        page = boss.request("GET", "/v1/questions?max=30")
        assert (len(page["items"]), page["more"], page["open"]) == (30, True, 40)
        assert len(json.loads(own.run("inbox", "--json").stdout)["items"]) == 40
        with Review(own, undo="1h") as review:
            review.press("", "risk: no, confidence 0.9 (new\\x1b[2J account)")
            review.press("1", "refund 1?")
            review.press("u", "refund 0?\\x1b]0;title\\x07\r\n")
            review.press("\x1b[1;2Ar", "reason: ")  # an arrow key chooses no option
            review.press("too latex\x7f\n", "reason   too late")
            review.press("n", "refund 1?")
            review.press("s", "refund 2?")
            boss.answer_question("forty/02", "no", agent="max")
            review.press("", "answered by max: no")
            review.press("1", "Question 4 of 40")  # the key only acknowledges the news
            for number in range(4, 40):
                review.press("y", f"refund {number}?")
            review.press("y", "No more questions")
            boss.answer_question("forty/39", "no", agent="max")
            boss.ask_human("how much?", id="forty/new", wait=False)
            review.press("", "how much?")
            review.press("a", "answer: ")
            review.press("12\n", "No more questions")
            review.press("q", "NOT ACCEPTED yes")
            review.press("", "38 answered, 1 skipped.")
            assert review.process.wait(PATIENCE) == 0
            assert termios.tcgetattr(review.device)[3] & termios.ECHO
        assert "\x1b" not in review.screen.replace("\r\x1b[K", "")
        ends = [(each.by, each.answer, each.reason) for each in boss.questions("forty/", all=True)]
        assert ends[:3] == [("eva", "no", "too late"), ("", None, ""), ("max", "no", "")]
        assert ends[3:] == [("eva", "yes", "")] * 36 + [("max", "no", ""), ("eva", 12, "")]

        with Review(own, undo="10ms") as review:
            review.press("", "refund 1?")
            review.press("2", "sent no")
            review.press("u", "nothing to undo")
        assert boss.question("forty/01").answer == "no"


def test_the_rest_of_a_typed_answer_does_not_reach_the_next_question(own: PrivateMesh) -> None:
    teams = [f"team{number}" for number in range(1, 13)]
    with own.connect_sync("boss") as boss:
        for number, options in enumerate((teams, YES_NO, YES_NO)):
            boss.ask_human(f"word {number}?", options, id=f"word/{number}", wait=False)
        with Review(own, undo="1h") as review:
            review.press("", "word 0?")
            review.press("1", "answer: 1")
            review.press("2\n", "word 1?")
            review.press("y", "word 2?")
            for key in ("", "e", "s"):
                review.press(key, "q quit > ")
            review.press("q", "2 answered, 0 skipped.")
        assert [each.answer for each in boss.questions("word/", all=True)] == [
            "team12",
            "yes",
            None,
        ]
        boss.withdraw_question("word/2")


def test_a_held_answer_meets_the_deadline_and_survives_a_restart(own: PrivateMesh) -> None:
    with own.connect_sync("boss", node=2) as boss:
        boss.ask_human("urgent?", YES_NO, default="yes", within=600, id="held/0", wait=False)
        with Review(own, undo="1h") as review:
            review.press("", "urgent?")
            review.press("n", "sent early")
            review.press("q", "1 answered")
        boss.ask_human("later?", YES_NO, id="held/1", wait=False)
        with Review(own, undo="10ms") as review:
            review.press("", "later?")
            own.kill(1)
            try:
                review.press("n", 'no for "later?" yet; retrying')
            finally:
                own.restart(1)
            review.press("", "sent no")
        assert [boss.question(f"held/{number}", wait=True).answer for number in (0, 1)] == [
            "no"
        ] * 2
