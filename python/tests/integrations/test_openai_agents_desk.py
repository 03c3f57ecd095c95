"""examples/support_desk, started with its one command and used as its page uses it."""

from __future__ import annotations

import asyncio
import json
import os
import runpy
import signal
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable, Iterator
from contextlib import suppress
from pathlib import Path
from typing import Any

import httpx
import pytest
from agents import Usage
from agents.testing import ModelStep, ScriptedModel, assistant_message, function_call
from conftest import PATIENCE
from mesh import free_ports

import starling
from starling.testing import PrivateMesh
from starling.testing.private_mesh import is_redirected
from starling.transport import program

DESK = Path(__file__).parents[3] / "examples" / "support_desk"
ASKING = "I am sorry about that. Let me ask a colleague to approve your refund."


def until(look: Callable[[], Any]) -> Any:
    end = time.monotonic() + PATIENCE
    while True:
        with suppress(httpx.ConnectError):
            if found := look():
                return found
        assert time.monotonic() < end
        time.sleep(0.1)


@pytest.fixture(scope="module")
def web() -> Iterator[httpx.Client]:
    port, model_port = free_ports(2)
    with tempfile.TemporaryDirectory() as home:
        Path(home, "bin").mkdir()
        Path(home, "bin/starling").symlink_to(os.path.abspath(program.find()))
        environment = {name: text for name, text in os.environ.items() if not is_redirected(name)}
        environment |= {"XDG_RUNTIME_DIR": home, "XDG_STATE_HOME": f"{home}/state"}
        environment |= {"PORT": str(port), "MODEL_PORT": str(model_port), "DESK_MODEL": ""}
        environment["PATH"] = f"{home}/bin:{Path(sys.executable).parent}:{os.environ['PATH']}"
        environment["PYTHONDONTWRITEBYTECODE"] = "1"
        with (
            subprocess.Popen([DESK / "run"], env=environment) as run,
            httpx.Client(base_url=f"http://127.0.0.1:{port}", timeout=PATIENCE) as client,
        ):
            try:
                until(lambda: run.poll() is not None or client.get("/"))
                assert "Tea shop support" in client.get("/").text
                for command in "rm refunds", "set refunds 500":  # no midnight renews this one
                    words = [f"{home}/bin/starling", "limit", *command.split()]
                    subprocess.run(words, env=environment | {"STARLING_DEV": "desk"}, check=True)
                yield client
            finally:
                run.send_signal(signal.SIGTERM)


def put(web: httpx.Client, url: str, value: str) -> int:
    """As the page does, it repeats the request after a 503."""
    return until(lambda: (status := web.put(url, json=value).status_code) != 503 and status)


def events_of(web: httpx.Client, url: str, after: str = "") -> list[dict[str, str]]:
    text = web.get(url, headers={"Last-Event-ID": after} if after else {}).text
    blocks = [block for block in text.split("\n\n") if "data: " in block]
    return [dict(line.split(": ", 1) for line in block.splitlines()) for block in blocks]


def reply_of(web: httpx.Client, url: str) -> str:
    *events, end = events_of(web, url)
    assert end == {"event": "end", "data": '""'}
    words: list[str] = []
    for chunk in (json.loads(each["data"]) for each in events):
        words[chunk["index"] :] = [] if chunk["void"] else [chunk["data"]]
    return "".join(words)


def answer(web: httpx.Client, question: str, choice: str) -> None:
    ((id, asked),) = until(lambda: web.get("/staff").json().get("questions")).items()
    assert asked == question
    assert put(web, f"/staff/{id}", choice) == 200


def test_conversation_waits_for_an_approval_and_continues_in_order(web: httpx.Client) -> None:
    for _ in range(2):  # a repeated request adds no message
        assert put(web, "/chats/ann/1", "Refund 40 EUR for order A-17.") == 200
        assert put(web, "/chats/ann/2", "Thanks.") == 200
    assert put(web, "/chats/ben/1", "Hello.") == 200
    assert reply_of(web, "/chats/ben/1").startswith("Thank you for message 1.")
    answer(web, "Refund 40 EUR for order A-17?", "yes")
    assert reply_of(web, "/chats/ann/1").startswith(f"{ASKING}I have refunded 40 EUR")
    assert reply_of(web, "/chats/ann/2").startswith("Thank you for message 2.")
    events = events_of(web, "/chats/ann/1")
    assert events_of(web, "/chats/ann/1", events[4]["id"]) == events[5:]

    assert put(web, "/chats/ann/3", "And 60 EUR for order A-18.") == 200
    answer(web, "Refund 60 EUR for order A-18?", "no")
    assert "declined" in reply_of(web, "/chats/ann/3")
    assert put(web, "/chats/ann/4", "And 461 EUR for order A-19.") == 200
    assert "budget for refunds is used up" in reply_of(web, "/chats/ann/4")
    until(lambda: web.get("/staff").json() == {"questions": {}, "free": 460})


@pytest.mark.parametrize("written", ["12.50", "12,5"])
def test_amount_with_cents_is_refunded_exactly(web: httpx.Client, written: str) -> None:
    free, url = web.get("/staff").json()["free"], f"/chats/ida/{written}"
    assert put(web, url, f"Refund {written} EUR for order B-1.") == 200
    answer(web, "Refund 12.50 EUR for order B-1?", "yes")
    assert "I have refunded 12.50 EUR" in reply_of(web, url)
    until(lambda: web.get("/staff").json()["free"] == free - 12.5)


def test_bad_requests_are_refused_and_not_repeated(web: httpx.Client) -> None:
    assert put(web, "/chats/eva/1", "x" * 2001) == 422
    assert put(web, f"/chats/{'x' * 300}/1", "Hello.") == 400
    assert put(web, "/staff/unknown", "yes") == 400
    assert "not available" in events_of(web, "/chats/eva/1")[0]["data"]
    assert put(web, "/chats/eva/2", "Hello.") == 200
    assert put(web, "/chats/eva/2", "Other text.") == 400
    assert "not available" in events_of(web, "/chats/eva/2", "no cursor")[0]["data"]


def steps(*outputs: Any) -> list[ModelStep]:
    """The desk's budget needs a model that reports its tokens."""
    usage = Usage(requests=1, input_tokens=2, output_tokens=1, total_tokens=3)
    return [ModelStep([each], usage=usage) for each in outputs]


@pytest.fixture
def own_mesh() -> Iterator[None]:
    with PrivateMesh(nodes=1) as mesh, mesh.as_default():
        yield


async def test_requeued_message_does_not_erase_later_ones(
    own_mesh: None, monkeypatch: pytest.MonkeyPatch
) -> None:
    for name in "DESK_MODEL", "OPENAI_API_KEY":
        monkeypatch.setenv(name, "none")
    worker = runpy.run_path(str(DESK / "desk.py"))
    replies = steps(assistant_message("to y"), assistant_message("to x"))
    worker["support"].model = ScriptedModel([starling.Reject("refused"), *replies])
    async with worker["desk"].running() as mesh:
        await mesh.apply_policy(json.loads((DESK / "policy.json").read_text()))
        await mesh.set_limit("tokens", 1000)
        with pytest.raises(starling.DeadLettered):
            await mesh.offer("reply", {"chat": "ann", "text": "x"}, id="x")
        await mesh.offer("reply", {"chat": "ann", "text": "y"})
        await mesh.result((await mesh.requeue_dead_letter("x")).id)
        history = (await mesh.get("desk/chats/ann", latest=True)).value
    assert [each["content"] for each in history if each["role"] == "user"] == ["y", "x"]
    assert len(history) == 4


@pytest.mark.parametrize(("choice", "spent"), [("yes", 12.5), ("no", 0), ("cancel", 0)])
async def test_refund_settles_its_reservation(
    own_mesh: None, monkeypatch: pytest.MonkeyPatch, choice: str, spent: float
) -> None:
    for name in "DESK_MODEL", "OPENAI_API_KEY":
        monkeypatch.setenv(name, "none")
    worker = runpy.run_path(str(DESK / "desk.py"))
    call = function_call("refund", {"order": "A-17", "euros": 12.5}, call_id="1")
    worker["support"].model = ScriptedModel(steps(call, assistant_message("Done.")))
    async with worker["desk"].running() as mesh, asyncio.timeout(PATIENCE):
        await mesh.apply_policy(json.loads((DESK / "policy.json").read_text()))
        await mesh.set_limit("refunds", 500)
        await mesh.set_limit("tokens", 1000)
        task = await mesh.offer("reply", {"chat": "ann", "text": "x"}, wait=False)
        while not (questions := await mesh.questions()):
            await asyncio.sleep(0.1)
        if choice == "cancel":
            await mesh.cancel(task.id)
        else:
            await mesh.answer_question(questions[0].id, choice)
        while any(each.state == "held" for each in (await mesh.limit("refunds")).holders):
            await asyncio.sleep(0.1)
        limit = await mesh.limit("refunds")
    assert (list(limit.holders), limit.spent) == ([], spent)


def test_example_has_at_most_150_lines_of_python() -> None:
    assert sum(len(each.read_text().splitlines()) for each in DESK.glob("*.py")) <= 150
