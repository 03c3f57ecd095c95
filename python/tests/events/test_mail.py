"""Messages: they find their agent, are confirmed once, and their sender learns it."""

import asyncio
import json
import subprocess
import sys
from collections.abc import Callable
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest
from fake_node import fake_node

import starling
from starling.testing import PrivateMesh


async def until(condition: Callable[[], bool], what: object) -> None:
    for _ in range(1500):
        if condition():
            return
        await asyncio.sleep(0.01)
    raise AssertionError(f"not within 15 s: {what}")


async def test_a_note_says_what_became_of_it(dev: PrivateMesh) -> None:
    async with starling.connect("mia", node=1) as mia:
        note = await mia.send("bob", {"pr": 42}, reason="it blocks the release")
        assert note.state == "kept"
        async with starling.connect("bob", node=2) as bob:
            async for message in bob.mail():
                assert (message.sender, message.data, message.attempt) == ("mia", {"pr": 42}, 1)
                await until(lambda: note.state == "delivered", note)
                await message.reply("approved")
                break
        await until(lambda: note.state == "answered", note)
        async for answer in mia.mail():
            assert (answer.text, answer.sender, answer.reply_to) == ("approved", "bob", note.id)
            break


async def test_what_was_not_confirmed_comes_again(dev: PrivateMesh) -> None:
    async with starling.connect("cid", node=1) as cid:
        for text in ("first", "second"):
            await cid.send("dan", text)
    async with starling.connect("dan", node=2) as dan:
        async for message in dan.mail():
            if message.text == "second":
                break  # without done()
    async with starling.connect("dan", node=3) as dan:
        async for message in dan.mail():
            assert message.text == "second"
            assert message.attempt > 1
            await message.done()
            break


async def test_the_same_id_is_one_message_and_other_content_is_refused(dev: PrivateMesh) -> None:
    async with starling.connect("eve", node=1) as eve, starling.connect("fay", node=2) as fay:
        notes = [await eve.send("gil", "look", id="m-1") for _ in range(2)]
        assert notes[0].id == notes[1].id == "m-1"
        with pytest.raises(starling.IdDiffers):
            await eve.send("gil", "do not look", id="m-1")
        await fay.send("gil", "another sender's", id="m-1")
        # A send waits for two of the three nodes, and eve's node can be the third.
        async with asyncio.timeout(15):
            while len(mail := (await eve.request("GET", "/v1/mail?agent=gil"))["items"]) < 2:
                await asyncio.sleep(0.01)
        assert sorted(each["text"] for each in mail) == ["another sender's", "look"]


async def test_mail_needs_a_name(dev: PrivateMesh) -> None:
    async with starling.connect() as nobody:
        with pytest.raises(starling.Invalid):
            await nobody.send("ann", "who am I?")


def test_the_blocking_twin(dev: PrivateMesh) -> None:
    with starling.connect_sync("hal") as hal:
        note = hal.send("hal", "remember the milk")
        for message in hal.mail():
            assert (message.id, message.text) == (note.id, "remember the milk")
            cause = starling.current_trace()
            assert cause
            assert cause.traceparent == message.document["traceparent"]
            message.done()
            break
        assert starling.current_trace() is None


async def test_messages_are_listed_looked_up_and_acknowledged_by_id(dev: PrivateMesh) -> None:
    async with starling.connect("ivy", node=1) as ivy, starling.connect("j/o%e", node=2) as joe:
        assert await joe.messages() == []
        waiting = asyncio.create_task(joe.messages(unread=True, wait=30))
        note = await ivy.send("j/o%e", "look")
        assert [each["id"] for each in await waiting] == [note.id]
        assert (await joe.acknowledge(note.id, reply="fine"))["state"] == "answered"
        assert await joe.messages(unread=True) == []
        await until(lambda: note.state == "answered", note)
        assert (await ivy.message(note.id))["state"] == "answered"
        with pytest.raises(starling.Conflict):
            await joe.acknowledge(note.id, reply="once more")
        with pytest.raises(starling.MessageMissing):
            await ivy.message("nothing")


async def test_a_note_becomes_undeliverable_when_its_time_is_over(dev: PrivateMesh) -> None:
    async with starling.connect("kim") as kim:
        note = await kim.send("nobody", "hello", keep=0.05)
        await until(lambda: note.state == "undeliverable", note)


async def test_a_message_is_acknowledged_after_its_stream_has_ended(dev: PrivateMesh) -> None:
    async with starling.connect("lea") as lea:
        note = await lea.send("lea", "later")
        mail = lea.mail()
        message = await anext(mail)
        await mail.aclose()
        await message.done()
        assert (await lea.message(note.id))["state"] == "read"


async def test_a_program_handles_a_message_once_if_its_node_restarts(
    dev: PrivateMesh, tmp_path: Path
) -> None:
    runs, go = tmp_path / "runs", tmp_path / "go"
    script = f"cat >> {runs}; until [ -e {go} ]; do sleep 0.05; done"
    words = [dev.program, "run", "--on-mail", "--as", "oli", "--node", "dev-3", "--"]
    with subprocess.Popen([*words, "sh", "-c", script], env=dev.environment) as program:
        try:
            async with starling.connect("pam", node=1) as pam:
                await pam.send("oli", "first")
                await until(runs.exists, "the first run")
                deliveries = pam.events("starling/receipt/oli", since="start")
                await anext(deliveries)
                await asyncio.to_thread(dev.kill, 3, restart_after=0)
                await asyncio.wait_for(anext(deliveries), 60)  # the node has delivered it again
                await deliveries.aclose()
                go.touch()
                note = await pam.send("oli", "second")
                await until(lambda: note.state in ("read", "answered"), note)
        finally:
            go.touch()
            program.terminate()
    texts = [json.loads(line)["text"] for line in runs.read_text().splitlines()]
    assert texts == ["first", "second"]


async def test_a_model_sends_lists_and_answers_messages(dev: PrivateMesh) -> None:
    async def use(mesh: starling.Mesh, tool: str, **arguments: object) -> dict[str, Any]:
        body = {"arguments": arguments, "agent": mesh.agent}
        return dict(json.loads((await mesh.request("POST", "/v1/tools/" + tool, body))["text"]))

    async with starling.connect("max") as max_, starling.connect("ned") as ned:
        id = (await use(max_, "mail_send", to="ned", value={"pr": 42}))["id"]
        listed = (await use(ned, "mail_list", wait_seconds=10))["items"]
        assert [(each["id"], each["value"]) for each in listed] == [(id, {"pr": 42})]
        await use(ned, "mail_ack", id=id, reply="approved")
        assert (await use(ned, "mail_list"))["items"] == []
        assert (await use(max_, "mail_show", id=id))["state"] == "answered"
        assert (await use(max_, "mail_list"))["items"][0]["reply_to"] == id


async def test_a_sender_opens_one_stream_for_all_recipients() -> None:
    def answer(method: str, path: str, fields: object) -> object:
        return [("caught_up", {"place": "0"})] if path.startswith("/v1/mail/receipts") else {}

    async with fake_node(answer) as (node, where), starling.connect("ann", node=where) as ann:
        await asyncio.gather(*(ann.send(f"agent-{number}", "hello") for number in range(20)))
    streams = [path for _, path, _ in node.asked if path.startswith("/v1/mail/receipts")]
    assert streams == ["/v1/mail/receipts?sender=ann"]


async def test_a_reply_that_the_node_cannot_commit_raises() -> None:
    message = {"work": "1.1", "id": "m-1", "sender": "ann", "data": "look", "text": "look"}

    def answer(method: str, path: str, fields: object) -> object:
        if path.startswith("/v1/inbox?"):
            return [("mail", {**message, "reply_to": "", "attempt": 1})]
        return {"counts": False}

    async with fake_node(answer) as (_, where), starling.connect("bob", node=where) as bob:
        mail = bob.mail()
        with pytest.raises(starling.MessageMissing):
            await (await anext(mail)).reply("approved")
        await mail.aclose()


async def test_a_sender_sees_why_a_failing_handler_gave_up(dev: PrivateMesh) -> None:
    attempts = []
    async with starling.connect("quin", node=1) as quin, starling.connect("rae", node=2) as rae:
        with pytest.raises(starling.Invalid, match="attempts=-1"):
            rae.on_mail(attempts=-1)

        @rae.on_mail(attempts=3, backoff=0)
        async def parse(message: starling.Message) -> int:
            attempts.append(message.text)
            return int(message.text)

        bad, good = await quin.send("rae", "seven"), await quin.send("rae", "7")
        await until(lambda: (bad.state, good.state) == ("undeliverable", "answered"), good)
        assert bad.failure.startswith("ValueError: invalid literal")
        assert (await quin.message(bad.id))["failure"] == bad.failure
    assert attempts == ["seven"] * 3 + ["7"]


CRASHING_READER = """
import asyncio, os, starling

async def main():
    async with starling.connect("fragile", node=2) as mesh:
        mesh.on_mail(lambda m: os._exit(7) if m.text == "poison" else "fine", attempts=2)
        await asyncio.Event().wait()

asyncio.run(main())
"""


async def test_a_message_that_crashes_its_reader_uses_attempts(dev: PrivateMesh) -> None:
    def start_reader() -> Any:
        package = str(Path(starling.__file__).parents[1])
        return asyncio.create_subprocess_exec(sys.executable, "-c", CRASHING_READER, cwd=package)

    async with starling.connect("sam", node=1) as sam:
        poison, after = await sam.send("fragile", "poison"), await sam.send("fragile", "next")
        for _ in range(2):
            assert await (await start_reader()).wait() == 7
        reader = await start_reader()
        try:
            await until(lambda: (poison.state, after.state) == ("undeliverable", "answered"), after)
        finally:
            reader.kill()
            await reader.wait()
        assert "died" in poison.failure


async def test_closing_a_reader_uses_no_attempt(dev: PrivateMesh) -> None:
    async with starling.connect("tom", node=1) as tom:
        note = await tom.send("restless", "slow")
        for _ in range(3):
            has_begun = asyncio.Event()

            async def hang(_: starling.Message, has_begun: asyncio.Event = has_begun) -> None:
                has_begun.set()
                await asyncio.Event().wait()

            async with starling.connect("restless", node=2) as reader:
                reader.on_mail(hang, attempts=1)
                await until(has_begun.is_set, note)
        assert note.state != "undeliverable"


async def test_a_handler_may_call_reply(dev: PrivateMesh) -> None:
    async def awaits(message: starling.Message) -> None:
        await message.reply("one")

    def calls(message: Any) -> None:
        message.reply("one")
        raise ValueError("the reply counts all the same")

    async with starling.connect("asks-handlers") as sender:
        for handler in (awaits, calls):
            async with starling.connect(handler.__name__) as recipient:
                recipient.on_mail(handler)
                note = await sender.send(handler.__name__, "hello")
                async for reply in sender.mail():
                    assert (reply.data, reply.reply_to) == ("one", note.id)
                    await reply.done()
                    break


async def test_a_slow_send_does_not_shorten_the_life_of_its_note(
    dev: PrivateMesh, monkeypatch: pytest.MonkeyPatch
) -> None:
    now = [0.0]
    monkeypatch.setattr("starling.mail.time", SimpleNamespace(time=lambda: now[0]))
    async with starling.connect("slow-sender") as mesh:
        sending = asyncio.create_task(mesh.send("slow-reader", "hello", keep=100))
        await asyncio.sleep(0)
        now[0] = 90
        note = await sending
        now[0] = 150
        assert note.state == "kept"
        now[0] = 191
        assert note.state == "undeliverable"
