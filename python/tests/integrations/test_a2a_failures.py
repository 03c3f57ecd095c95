"""What callers of the A2A gateway see in a partition, after an exception and with a weak token."""

from __future__ import annotations

import asyncio
import json
import re
import subprocess
import sys
import uuid
from collections.abc import Iterator
from contextlib import ExitStack
from pathlib import Path
from typing import Any

import httpx
import pytest
from conftest import PATIENCE
from token_mesh import TokenMesh

import starling
from starling.a2a.server import Gateway
from starling.testing import PrivateMesh

GUIDE = Path(__file__).parents[3] / "docs/guides/a2a.md"
HEADERS = {"A2A-Version": "1.0"}
INTERNAL_ERROR, TASK_NOT_FOUND = -32603, -32001
SECRET = "password=hunter2"


def request(method: str, params: Any) -> dict[str, Any]:
    return {"jsonrpc": "2.0", "id": 1, "method": method, "params": params}


def message(text: str, **fields: str) -> dict[str, Any]:
    parts = [{"text": text}]
    return {
        "message": {"messageId": uuid.uuid4().hex, "role": "ROLE_USER", "parts": parts} | fields
    }


async def call(mesh: starling.Mesh, method: str, params: Any) -> Any:
    """Returns the result or the error of a gateway in this process; of a stream, the last one."""
    transport = httpx.ASGITransport(Gateway(mesh, {"refund": False}, {}, None))
    async with httpx.AsyncClient(transport=transport, base_url="http://127.0.0.1") as http:
        response = await http.post("/refund", json=request(method, params), headers=HEADERS)
    document = json.loads(response.text.rpartition("data: ")[2])
    return document.get("error") or document["result"].get("task", document["result"])


async def refund(_: Any, task: starling.Task) -> Any:
    return (await task.ask_human("ok", "Refund?", to=starling.CALLER)).answer


def is_retryable(error: Any) -> bool:
    return error.get("code") == INTERNAL_ERROR and error["message"].startswith("unavailable:")


@pytest.fixture
def nodes() -> Iterator[PrivateMesh]:
    with PrivateMesh() as nodes:
        yield nodes


async def test_partitioned_gateway_returns_retryable_errors(nodes: PrivateMesh) -> None:
    async with nodes.connect() as near, nodes.connect(node=3, timeout=2) as far:
        near.skill("refund", slots=4)(refund)
        first = message("o-1")
        id = (await call(near, "SendMessage", first))["id"]
        nodes.cut(3)
        early = await asyncio.gather(
            call(far, "GetTask", {"id": id}), call(far, "ListTasks", {"contextId": "none"})
        )
        assert all(map(is_retryable, early))  # usually before the node has noticed the partition
        unseen = (await call(near, "SendMessage", message("o-2")))["id"]
        answer = message("yes", taskId=id)
        requests = [
            ("GetTask", {"id": id}),
            ("GetTask", {"id": unseen}),
            ("CancelTask", {"id": unseen}),
            ("SubscribeToTask", {"id": id}),
            ("ListTasks", {"status": "TASK_STATE_INPUT_REQUIRED"}),
            ("ListTasks", {"status": "TASK_STATE_COMPLETED"}),
            ("SendMessage", answer),
            ("SendStreamingMessage", answer),
            ("SendMessage", first),
            ("SendStreamingMessage", first),
        ]
        while (await far.status()).document["voters_available"] > 1:
            await asyncio.sleep(0.1)
        found = await asyncio.gather(*(call(far, *each) for each in requests))
        assert [each for each in found if not is_retryable(each)] == []
        nodes.heal()
        while is_retryable(task := await call(far, "SendMessage", answer)):
            await asyncio.sleep(0.1)
        assert "artifacts" in task, task
        assert task["artifacts"][0]["parts"] == [{"text": "yes"}]
        assert (await call(far, "GetTask", {"id": "0" * 32}))["code"] == TASK_NOT_FOUND


async def test_answer_is_retryable_while_a_task_with_an_open_question_runs(
    nodes: PrivateMesh,
) -> None:
    go_on = asyncio.Event()

    async def busy(payload: Any, task: starling.Task) -> Any:
        return (await asyncio.gather(refund(payload, task), task.step("busy", go_on.wait)))[0]

    async with nodes.connect() as mesh:
        mesh.skill("refund")(busy)
        first = message("o-1") | {"configuration": {"returnImmediately": True}}
        id = (await call(mesh, "SendMessage", first))["id"]
        while not await mesh.questions(f"task-{id}"):
            await asyncio.sleep(0.05)
        answer = message("yes", taskId=id)
        early = await call(mesh, "SendMessage", answer)
        go_on.set()
        assert is_retryable(early), early
        while is_retryable(task := await call(mesh, "SendMessage", answer)):
            await asyncio.sleep(0.1)
        assert task["artifacts"][0]["parts"] == [{"text": "yes"}]


@pytest.mark.parametrize("fault", ["node", "link"])
async def test_gateway_with_a_quorum_keeps_serving(nodes: PrivateMesh, fault: str) -> None:
    async with nodes.connect() as mesh:
        mesh.skill("refund")(refund)
        id = (await call(mesh, "SendMessage", message("o-1")))["id"]
        nodes.kill(3) if fault == "node" else nodes.cut(1, 3)
        listing = {"status": "TASK_STATE_INPUT_REQUIRED"}
        while is_retryable(listed := await call(mesh, "ListTasks", listing)):
            await asyncio.sleep(0.1)
        assert [each["id"] for each in listed["tasks"]] == [id]
        answer = message("yes", taskId=id)
        while is_retryable(task := await call(mesh, "SendMessage", answer)):
            await asyncio.sleep(0.1)
        assert task["status"]["state"] == "TASK_STATE_COMPLETED"


async def test_task_of_an_unreachable_coordinator_is_not_submitted(nodes: PrivateMesh) -> None:
    async with nodes.connect() as near, nodes.connect(node=3) as far:
        near.skill("refund", suspend_after=PATIENCE)(refund)
        id = (await call(near, "SendMessage", message("o-1")))["id"]
        nodes.cut(1, 3)
        task = await call(far, "GetTask", {"id": id})
        assert is_retryable(task) or task["status"]["state"] == "TASK_STATE_INPUT_REQUIRED"


@pytest.mark.parametrize(
    "error",
    [
        RuntimeError(SECRET),
        starling.Reject(f"exit code 1: {SECRET}"),  # as `starling run` reports standard error
        starling.Reject(f"the question {SECRET!r} is expired"),  # as a served graph does
    ],
    ids=["exception", "program", "interrupt"],
)
async def test_unintended_reason_is_kept_for_the_operator(
    dev: PrivateMesh, error: Exception
) -> None:
    async with dev.connect() as mesh:

        @mesh.skill("refund")
        async def fail(_: Any) -> None:
            raise error

        task = await call(mesh, "SendMessage", message("o-1"))
        assert task["status"]["state"] == "TASK_STATE_FAILED"
        assert SECRET not in str([task, await call(mesh, "ListTasks", {})])
        assert SECRET in (await mesh.task(task["id"])).why


@pytest.mark.parametrize("error", [OSError(SECRET), starling.NodeUnreachable(SECRET)])
async def test_error_of_the_gateway_is_only_logged(
    dev: PrivateMesh,
    monkeypatch: pytest.MonkeyPatch,
    caplog: pytest.LogCaptureFixture,
    error: Exception,
) -> None:
    async def fail(*_: Any) -> None:
        raise error

    monkeypatch.setattr(starling.Mesh, "task", fail)
    async with dev.connect() as mesh:
        found = await call(mesh, "GetTask", {"id": "0" * 32})
    assert found["code"] == INTERNAL_ERROR
    assert SECRET not in str(found)
    assert SECRET in caplog.text


def test_remote_gateway_needs_the_scopes_of_the_guide(tmp_path: Path) -> None:
    (documented,) = re.findall(r"token create .*--allow (\S+)", GUIDE.read_text())
    with ExitStack() as stack:
        nodes = TokenMesh(tmp_path, stack)
        worker = starling.connect_sync("worker", node="unix:" + nodes.started[0]["socket"])
        stack.enter_context(worker).skill("refund")(refund)
        http = stack.enter_context(httpx.Client(timeout=PATIENCE, trust_env=False, headers=HEADERS))

        def start(scopes: str) -> str:
            url = nodes.run(0, "token", "create", "--agent", "front", "--allow", scopes)["url"]
            words = ["-m", "starling", "a2a", "--skill=refund", "--http=127.0.0.1:0"]
            gateway = subprocess.Popen(
                [sys.executable, *words], env={"STARLING_URL": url}, stdout=subprocess.PIPE
            )
            stack.enter_context(gateway)
            stack.callback(gateway.terminate)
            return gateway.stdout.readline().decode().strip()

        def post(url: str, method: str, params: Any) -> Any:
            return http.post(url, json=request(method, params)).json()

        full, weak = start(documented), start("read,work")
        first, second = (post(full, "SendMessage", message(x))["result"]["task"] for x in "ab")
        answer = message("yes", taskId=first["id"])
        error = post(weak, "SendMessage", answer)["error"]
        assert (error["code"], "starling/" in error["message"]) == (INTERNAL_ERROR, False)
        assert "artifacts" in post(full, "SendMessage", answer)["result"]["task"]
        assert "result" in post(full, "CancelTask", {"id": second["id"]})
        assert post(full, "ListTasks", {})["result"]["totalSize"] == 2
        assert http.get(f"{full}/.well-known/agent-card.json").status_code == 200
