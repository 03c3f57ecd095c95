"""The official A2A client against two gateways, which are connected to different nodes."""

from __future__ import annotations

import asyncio
import subprocess
import sys
import uuid
from collections.abc import AsyncIterator, Iterator
from contextlib import ExitStack, asynccontextmanager
from pathlib import Path
from typing import Any

import httpx
import pytest
from a2a import types
from a2a.client import Client, ClientConfig, create_client
from a2a.helpers import get_data_parts, get_message_text, new_data_part
from a2a.types import Part, TaskState
from a2a.utils import errors
from conftest import PATIENCE

import starling
from starling.__main__ import main
from starling.a2a import context_id, conversation_id
from starling.a2a.parts import modes_of, part_of, value_of
from starling.a2a.server import Gateway
from starling.testing import PrivateMesh

TOKENS = {"ann": "a" * 16, "bob": "b" * 16}
SKILLS = ["echo", "book", "slow", "typed", "refund", "thread", "speak"]
SCHEMA = {"type": "object", "required": ["n"], "properties": {"n": {"type": "integer"}}}

worker = starling.Agent("worker")


@worker.skill("echo", description="Returns its input.")
async def echo(data: Any, task: starling.Task) -> Any:
    await worker.mesh.set(f"runs/{task.id}/{uuid.uuid4().hex}", context_id(task))
    if data == "fail":
        raise starling.Reject("out of paper")
    return data


@worker.skill("book", slots=4, suspend_after=0.2)
async def book(to: str, task: starling.Task) -> str:
    seat = await task.ask_human("seat", "Which seat?", ["aisle", "window"], to=to or None)
    name = await task.ask_human("name", "Which name?")
    return f"{seat.answer} for {name.answer}"


@worker.skill("slow", slots=4)
async def slow(_: Any, task: starling.Task) -> str:
    await task.progress("halfway")
    while not await worker.mesh.get(f"go/{task.id}"):
        await asyncio.sleep(0.05)
    return "finished"


@worker.skill("speak")
async def speak(_: Any, task: starling.Task) -> None:
    await task.emit(f"try {task.attempt}")
    while not await worker.mesh.get(f"heard/try {task.attempt}"):
        await asyncio.sleep(0.05)
    assert task.attempt > 1
    await task.emit(".")


@worker.skill("refund")
async def refund(data: Any, task: starling.Task) -> Any:
    to = None if data == "unaddressed" else starling.CALLER
    await task.ask_human("ok", "Refund?", ["yes", "no"], details={"amount": 90}, to=to)
    return (await task.ask_human("why", "Why?", details="x", to=to)).answer


@worker.skill("thread")
async def thread(_: Any, task: starling.Task) -> str:
    return conversation_id(task)


@worker.skill("typed", description="Doubles a number.")
async def typed(data: dict[str, int]) -> int:
    return 2 * data["n"]


@pytest.fixture(scope="module")
def mesh() -> Iterator[PrivateMesh]:
    with PrivateMesh() as mesh:
        with mesh.connect_sync(node=3) as admin:
            admin.push_contract("number", SCHEMA)
            admin.apply_policy({"skills": {"typed": {"contract": "number/1"}}})
        # In this process, its pool of connections would look like sockets that a test has leaked.
        command = [sys.executable, "-m", "integrations.test_a2a", mesh.address(3)]
        with subprocess.Popen(command, cwd=Path(__file__).parents[1]) as process:
            try:
                with mesh.connect_sync(timeout=PATIENCE) as client:
                    client.offer("echo", within=PATIENCE)
                yield mesh
            finally:
                process.kill()


async def contexts_of_runs(mesh: PrivateMesh, id: str) -> list[str]:
    async with mesh.connect(node=3) as control:
        return [each.value for each in await control.ls(f"runs/{id}/")]


@pytest.fixture(scope="module")
def urls(mesh: PrivateMesh, tmp_path_factory: pytest.TempPathFactory) -> Iterator[list[str]]:
    tokens = tmp_path_factory.mktemp("a2a") / "tokens"
    tokens.write_text("# callers\n" + "".join(f"{name} {each}\n" for name, each in TOKENS.items()))
    command = [sys.executable, "-m", "starling", "a2a", "--http=127.0.0.1:0"]
    command += [f"--token-file={tokens}", *(f"--skill={each}" for each in SKILLS)]
    command += ["--ask-caller=book"]
    with ExitStack() as stack:
        gateways = []
        for node in (1, 2):
            words = [*command, f"--node={mesh.address(node)}"]
            gateways.append(subprocess.Popen(words, stdout=subprocess.PIPE, text=True))
            stack.enter_context(gateways[-1])
            stack.callback(gateways[-1].terminate)
        yield [each.stdout.readline().strip().removesuffix("/echo") for each in gateways]


def http_client(caller: str = "ann") -> httpx.AsyncClient:
    headers = {"Authorization": f"Bearer {TOKENS[caller]}"}
    return httpx.AsyncClient(headers=headers, timeout=PATIENCE, trust_env=False)


@asynccontextmanager
async def clients(
    urls: list[str], skill: str, caller: str = "ann", **options: Any
) -> AsyncIterator[list[Client]]:
    async with http_client(caller) as http:
        config = ClientConfig(httpx_client=http, **{"streaming": False, **options})
        yield [await create_client(f"{url}/{skill}", config) for url in urls]


def request(content: str | Part, id: str = "", **fields: Any) -> types.SendMessageRequest:
    part = Part(text=content) if isinstance(content, str) else content
    message = types.Message(message_id=id or uuid.uuid4().hex, role="ROLE_USER", parts=[part])
    message.MergeFrom(types.Message(**fields))
    return types.SendMessageRequest(message=message)


async def send(client: Client, content: str | Part, id: str = "", **fields: Any) -> types.Task:
    (response,) = [each async for each in client.send_message(request(content, id, **fields))]
    return response.task


async def test_task_sent_to_one_gateway_is_read_at_the_other(
    mesh: PrivateMesh, urls: list[str]
) -> None:
    async with clients(urls, "echo") as (one, other):
        task = await send(one, "héllo", context_id="chat:7/ü")
        assert task.status.state == TaskState.TASK_STATE_COMPLETED
        assert (task.context_id, task.artifacts[0].parts[0].text) == ("chat:7/ü", "héllo")
        assert await contexts_of_runs(mesh, task.id) == ["chat:7/ü"]
        read = await other.get_task(types.GetTaskRequest(id=task.id))
        assert (read.context_id, read.artifacts) == (task.context_id, task.artifacts)


@pytest.mark.parametrize(("text", "state"), [("once", "COMPLETED"), ("fail", "FAILED")])
async def test_repeated_message_runs_once(
    mesh: PrivateMesh, urls: list[str], text: str, state: str
) -> None:
    async with clients(urls, "echo") as both:
        first, second = [await send(each, text, id=f"repeated-{text}") for each in both]
    assert (first.id, first.context_id) == (second.id, second.context_id)
    assert TaskState.Name(second.status.state) == f"TASK_STATE_{state}"
    assert ("out of paper" in get_message_text(second.status.message)) == (text == "fail")
    assert await contexts_of_runs(mesh, first.id) == [first.context_id]


@pytest.mark.parametrize(
    ("skill", "first"),
    [("echo", "a" * 600), ("echo", "fail"), ("book", ""), ("echo", {"z": [1, 2.5], "a": b"\xff"})],
    ids=["large", "failed", "waiting", "object"],
)
async def test_message_id_with_other_content_is_refused(
    urls: list[str], skill: str, first: Any
) -> None:
    id = uuid.uuid4().hex
    async with clients(urls, skill) as both:
        task = await send(both[0], part_of(first), id)
        for client in both:
            with pytest.raises(errors.InvalidParamsError, match="other content"):
                await send(client, "b", id)
            again = await send(client, part_of(first), id)
            assert (again.id, again.status.state) == (task.id, task.status.state)


async def test_repeated_message_does_not_start_a_cancelled_task(urls: list[str]) -> None:
    async with clients(urls, "book") as both:
        task = await send(both[0], "", "cancelled")
        await both[0].cancel_task(types.CancelTaskRequest(id=task.id))
        for client in both:
            again = await send(client, "", "cancelled")
            assert again.status.state == TaskState.TASK_STATE_CANCELED


async def test_input_request_has_the_details_of_the_question(urls: list[str]) -> None:
    async with clients(urls, "refund") as (one, _):
        task = await send(one, "")
        shown = {"options": ["yes", "no"], "details": {"amount": 90}}
        assert get_data_parts(task.status.message.parts) == [shown]
        task = await send(one, "yes", task_id=task.id)
        assert get_data_parts(task.status.message.parts) == [{"details": "x"}]


async def test_conversation_belongs_to_one_caller_and_context(urls: list[str]) -> None:
    async with clients(urls, "thread") as ann, clients(urls[:1], "thread", "bob") as bob:
        turns = [(ann[0], "c"), (ann[1], "c"), (ann[0], "d"), (bob[0], "c")]
        tasks = [await send(client, "", context_id=context) for client, context in turns]
    first, *others = [each.artifacts[0].parts[0].text for each in tasks]
    assert [each == first for each in others] == [True, False, False]
    assert conversation_id(starling.TaskInfo("1f", "thread", "done", key="order-17")) == "1f"


@pytest.mark.parametrize(
    ("schema", "expected"),
    [
        (True, "plain json octet-stream"),
        ({"type": ["string", "null"]}, "plain json"),
        ({"enum": [1, 2]}, "json"),
        ({"const": "a"}, "plain json"),
        ({"anyOf": [{"type": "object"}, {"type": "string"}]}, "plain json"),
        ({"allOf": [{}, {"oneOf": [{"type": "array"}, False]}]}, "json"),
        ({"$ref": "#/$defs/a", "$defs": {"a": {"type": "object"}}}, "json"),
        ({"$ref": "#anchor"}, "plain json octet-stream"),
    ],
)
def test_modes_follow_the_types_of_a_schema(schema: Any, expected: str) -> None:
    assert [each.partition("/")[2] for each in modes_of(schema)] == expected.split()


async def test_stream_has_progress_then_the_artifact(mesh: PrivateMesh, urls: list[str]) -> None:
    async with clients(urls, "slow", streaming=True) as (one, _), mesh.connect() as control:
        events = []
        async for event in one.send_message(request("go")):
            events.append(event)
            status = event.task.status if event.HasField("task") else event.status_update.status
            if get_message_text(status.message) == "halfway":
                assert status.state == TaskState.TASK_STATE_WORKING
                await control.set(f"go/{events[0].task.id}", True)
    assert events[-2].artifact_update.artifact.parts[0].text == "finished"
    assert events[-1].status_update.status.state == TaskState.TASK_STATE_COMPLETED


async def test_stream_appends_and_replaces_the_output(mesh: PrivateMesh, urls: list[str]) -> None:
    async with clients(urls, "speak", streaming=True) as (one, _), mesh.connect() as control:
        text, ends = "", []
        async for event in one.send_message(request("go")):
            if (update := event.artifact_update).artifact.artifact_id == "output":
                text = (text if update.append else "") + update.artifact.parts[0].text
                await control.set(f"heard/{text}", True)
                ends.append(update.last_chunk)
    assert text == "try 2."
    assert ends[-1]
    assert not any(ends[:-1])


async def test_input_requests_are_answered_at_either_gateway(urls: list[str]) -> None:
    async with clients(urls, "book") as (one, other):
        task = await send(one, "")
        assert task.status.state == TaskState.TASK_STATE_INPUT_REQUIRED
        assert get_message_text(task.status.message) == "Which seat?"
        assert get_data_parts(task.status.message.parts) == [{"options": ["aisle", "window"]}]
        with pytest.raises(errors.InvalidParamsError, match="roof"):
            await send(other, "roof", task_id=task.id)
        for client in (other, one):  # the repetition must not answer the second question
            asked = await send(client, "window", id="seat", task_id=task.id)
            assert get_message_text(asked.status.message) == "Which name?"
        with pytest.raises(errors.InvalidParamsError, match="other content"):
            await send(one, "aisle", id="seat", task_id=task.id)
        done = await send(one, "Ann", task_id=task.id)
        assert done.artifacts[0].parts[0].text == "window for Ann"
        with pytest.raises(errors.UnsupportedOperationError, match="has ended"):
            await send(other, "more", task_id=task.id)


# The person of the first case has the gateway's own name.
@pytest.mark.parametrize(("skill", "text"), [("book", "a2a"), ("refund", "unaddressed")])
async def test_caller_cannot_answer_a_question_that_is_not_addressed_to_it(
    mesh: PrivateMesh, urls: list[str], skill: str, text: str
) -> None:
    async with clients(urls, skill, polling=True) as (one, _), mesh.connect() as control:
        task = await send(one, text)
        while not await control.questions(f"task-{task.id}"):
            await asyncio.sleep(0.05)
        read = await one.get_task(types.GetTaskRequest(id=task.id))
        assert read.status.state == TaskState.TASK_STATE_WORKING
        with pytest.raises(errors.UnsupportedOperationError, match="does not wait for input"):
            await send(one, "aisle", task_id=task.id)


async def test_a_late_answer_does_not_meet_the_next_question(
    mesh: PrivateMesh, urls: list[str]
) -> None:
    async with clients(urls, "book") as (one, _), mesh.connect() as control:
        task = await send(one, "")
        await control.answer_question(task.status.message.metadata["question"], "aisle")
        while get_message_text(task.status.message) != "Which name?":
            task = await one.get_task(types.GetTaskRequest(id=task.id))
        with pytest.raises(errors.InvalidParamsError, match="earlier question"):
            await send(one, "window", task_id=task.id)
        done = await send(one, "Ann", task_id=task.id, metadata=task.status.message.metadata)
        assert done.artifacts[0].parts[0].text == "aisle for Ann"


async def test_cancel_at_one_gateway_ends_the_stream_at_the_other(urls: list[str]) -> None:
    async with (
        clients(urls, "slow", polling=True) as (one, _),
        clients(urls, "slow", streaming=True) as (_, other),
    ):
        task = await send(one, "go")
        events = []
        async for event in other.subscribe(types.SubscribeToTaskRequest(id=task.id)):
            if not events:
                cancelled = await one.cancel_task(types.CancelTaskRequest(id=task.id))
            events.append(event)
    assert cancelled.context_id == task.context_id
    assert cancelled.status.state == TaskState.TASK_STATE_CANCELED
    assert events[-1].status_update.status.state == TaskState.TASK_STATE_CANCELED


async def test_tasks_of_others_are_not_found(mesh: PrivateMesh, urls: list[str]) -> None:
    async with (
        clients(urls[:1], "echo") as (ann,),
        clients(urls[:1], "echo", "bob") as (bob,),
        clients(urls[:1], "slow") as (another_skill,),
        mesh.connect() as control,
    ):
        own, native = await send(ann, "mine", id="1"), await control.offer("echo", wait=False)
        assert (await send(bob, "his", id="1")).id != own.id
        for client, id in [(bob, own.id), (another_skill, own.id), (ann, native.id), (ann, "x")]:
            with pytest.raises(errors.TaskNotFoundError):
                await client.get_task(types.GetTaskRequest(id=id))
            with pytest.raises(errors.TaskNotFoundError):
                await client.cancel_task(types.CancelTaskRequest(id=id))
        listed = await bob.list_tasks(types.ListTasksRequest())
        assert len(listed.tasks) == 1
        with pytest.raises(errors.TaskNotCancelableError):
            await ann.cancel_task(types.CancelTaskRequest(id=own.id))


async def test_listing_is_filtered_and_paged(urls: list[str]) -> None:
    async with clients(urls, "echo") as (one, other):
        for text in ("p", "q", "fail", "r"):
            await send(one, text, context_id="paged")
        query = types.ListTasksRequest(
            context_id="paged", status="TASK_STATE_COMPLETED", page_size=2, include_artifacts=True
        )
        first = await one.list_tasks(query)
        query.page_token = first.next_page_token
        second = await other.list_tasks(query)
    texts = [each.artifacts[0].parts[0].text for each in (*first.tasks, *second.tasks)]
    assert (sorted(texts), first.total_size, second.next_page_token) == (["p", "q", "r"], 3, "")


async def test_listing_follows_the_time_of_the_status(urls: list[str]) -> None:
    async with clients(urls, "book") as (one, other):

        async def listed(**query: Any) -> list[str]:
            found = await other.list_tasks(types.ListTasksRequest(context_id="timed", **query))
            return [each.id for each in found.tasks]

        first, second, third = [(await send(one, "", context_id="timed")).id for _ in range(3)]
        page = await one.list_tasks(types.ListTasksRequest(context_id="timed", page_size=1))
        asked = await send(one, "aisle", task_id=second)
        assert await listed(page_token=page.next_page_token) == [first]
        ended = await one.cancel_task(types.CancelTaskRequest(id=first))
        assert ended.status.timestamp.ToDatetime() >= asked.status.timestamp.ToDatetime()
        assert await listed() == [first, second, third]
        assert await listed(status_timestamp_after=asked.status.timestamp) == [first, second]


@pytest.mark.parametrize("streaming", [False, True])
async def test_task_continues_the_trace_of_its_caller(
    mesh: PrivateMesh, urls: list[str], streaming: bool
) -> None:
    trace = uuid.uuid4().hex
    async with http_client() as http, mesh.connect() as control:
        http.headers["traceparent"] = f"00-{trace}-{'1' * 16}-01"
        config = ClientConfig(httpx_client=http, streaming=streaming)
        client = await create_client(f"{urls[0]}/echo", config)
        events = [each async for each in client.send_message(request("traced"))]
        assert (await control.task(events[0].task.id)).document["trace"] == trace


async def test_unsupported_versions_get_the_error_of_the_specification(urls: list[str]) -> None:
    async with http_client() as http:
        for version, method, code in [
            ("", "tasks/get", -32009),
            ("0.3", "message/stream", -32009),
            ("1.1", "GetTask", -32009),
            ("1.0.2", "GetTask", -32001),
        ]:
            body = {"jsonrpc": "2.0", "id": 7, "method": method, "params": {"id": "x"}}
            said = await http.post(f"{urls[0]}/echo", json=body, headers={"A2A-Version": version})
            assert (said.json()["id"], said.json()["error"]["code"]) == (7, code)


async def test_card_and_errors_follow_the_contract(urls: list[str]) -> None:
    async with http_client() as http, clients(urls, "typed") as (one, _):
        card = (await http.get(f"{urls[0]}/typed/.well-known/agent-card.json")).json()
        assert card["description"] == "Doubles a number."
        assert card["capabilities"]["extensions"][0]["params"] == {"input": SCHEMA}
        assert card["defaultInputModes"] == ["application/json"]
        assert len(card["defaultOutputModes"]) == 3
        task = await send(one, new_data_part({"n": 21}))
        assert get_data_parts(task.artifacts[0].parts) == [42]
        for content, context, error, cause in [
            (new_data_part({"n": "x"}), "", errors.InvalidParamsError, "number/1"),
            (new_data_part({"n": 2**53 + 1}), "", errors.InvalidParamsError, "rounded"),
            (Part(text="{", media_type="application/json"), "", errors.InvalidParamsError, "JSON"),
            (Part(url="report.pdf"), "", errors.ContentTypeNotSupportedError, "URL"),
            ("text", "c" * 129, errors.InvalidParamsError, "129 bytes"),
        ]:
            with pytest.raises(error, match=cause):
                await send(one, content, context_id=context)


@pytest.mark.parametrize(
    "value", ["", None, True, [1, 2.5, {}], {"id": 2**53 + 1}, b"\xff", [b"\xff"], 1e300, [1e400]]
)
def test_values_survive_the_conversion_to_parts(value: Any) -> None:
    assert repr(value_of([part_of(value)])) == repr(value)


async def test_requests_without_a_token_or_for_other_skills_are_refused(urls: list[str]) -> None:
    async with http_client() as http:
        for token in ("Bearer wrong", "Basic " + TOKENS["ann"], ""):
            response = await http.post(f"{urls[0]}/echo", headers={"Authorization": token})
            assert response.status_code == 401
        assert (await http.post(f"{urls[0]}/secret")).status_code == 404


async def test_changed_token_file_takes_effect(mesh: PrivateMesh, tmp_path: Path) -> None:
    file = tmp_path / "tokens"
    file.touch()
    async with mesh.connect() as connection:
        in_process = httpx.ASGITransport(Gateway(connection, {"echo": False}, {}, None, file))
        async with httpx.AsyncClient(transport=in_process, base_url="http://127.0.0.1") as http:
            http.headers["Authorization"] = f"Bearer {TOKENS['ann']}"
            for text, status in [(TOKENS["ann"], 200), ("", 503), (TOKENS["bob"], 401)]:
                file.write_text(text)
                assert (await http.get("/echo/.well-known/agent-card.json")).status_code == status


async def test_gateway_without_tokens_refuses_web_pages(mesh: PrivateMesh) -> None:
    async with mesh.connect() as connection:
        in_process = httpx.ASGITransport(Gateway(connection, {"echo": False}, {}, None))
        async with httpx.AsyncClient(transport=in_process, base_url="http://127.0.0.1") as http:
            for headers, status in [
                ({}, 200),
                ({"Host": "a.test"}, 403),
                ({"Origin": "null"}, 403),
            ]:
                response = await http.get("/echo/.well-known/agent-card.json", headers=headers)
                assert response.status_code == status


def test_unsafe_or_invalid_options_are_refused(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    (tmp_path / "short").write_text("ann secret\n")
    for option, cause in [
        ("--http=0.0.0.0:0", "--token-file"),
        ("--http=8080", "HOST:PORT"),
        (f"--token-file={tmp_path / 'short'}", "line 1"),
        (f"--token-file={tmp_path / 'missing'}", "cannot read"),
    ]:
        assert main(["a2a", "--skill=echo", f"--node={tmp_path / 'no.sock'}", option]) == 1
        assert cause in capsys.readouterr().err


def test_missing_sdk_is_reported_in_one_line() -> None:
    program = "import runpy, sys; sys.modules['a2a'] = None; "
    program += "runpy.run_module('starling', run_name='__main__')"
    command = [sys.executable, "-c", program, "a2a", "--skill=echo"]
    done = subprocess.run(command, capture_output=True, text=True, timeout=PATIENCE)
    (line,) = done.stderr.splitlines()
    assert (done.returncode, "pip install 'starling-mesh[a2a]'" in line) == (1, True)


if __name__ == "__main__":
    worker.run(node=sys.argv[1])
