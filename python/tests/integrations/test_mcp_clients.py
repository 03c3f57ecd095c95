"""The official MCP clients for Python and TypeScript call every tool.

Both clients validate each result against the tool's output schema. These tests also validate the
arguments, and reject a member of a result that the schema does not list. scripts/python installs
the clients. Without the one for TypeScript its test is skipped, or fails when CI=true.
"""

from __future__ import annotations

import json
import os
import shutil
import subprocess
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

import mcp
import pytest
from anyio.from_thread import start_blocking_portal
from jsonschema import Draft202012Validator
from mesh import await_true

from starling.testing import PrivateMesh

PATIENCE = 50
DOUBLE = {"type": "object", "properties": {"n": {"type": "integer"}}, "required": ["n"]}
POLICY = {
    "records": {"account/": {"strict": True}, "memory/": {"vector": {"dimensions": 2}}},
    "skills": {"double": {"contract": "double/1"}},
}


def closed(schema: Any) -> Any:
    """The schema, changed to reject members that it does not list."""
    if not isinstance(schema, dict):
        return schema
    strict = schema | {"items": closed(schema.get("items", {}))} if "items" in schema else schema
    if "properties" not in schema:
        return strict
    members = {name: closed(each) for name, each in schema["properties"].items()}
    return strict | {"properties": members, "additionalProperties": False}


class Model:
    """Calls tools through a client, and checks each call against the tool's schemas."""

    def __init__(self, tools: list[dict], call: Callable[[str, dict], dict]) -> None:
        self.tools = {tool["name"]: tool for tool in tools}
        self.call = call
        self.succeeded: set[str] = set()
        for tool in tools:
            Draft202012Validator.check_schema(tool["inputSchema"])
            Draft202012Validator.check_schema(tool["outputSchema"])

    def __call__(self, tool: str, /, **arguments: Any) -> Any:
        Draft202012Validator(closed(self.tools[tool]["inputSchema"])).validate(arguments)
        result = self.call(tool, arguments)
        document = json.loads(result["content"][0]["text"])
        assert not result["isError"], document
        assert result["structuredContent"] == document
        Draft202012Validator(closed(self.tools[tool]["outputSchema"])).validate(document)
        self.succeeded.add(tool)
        return document

    def refusal(self, tool: str, /, **arguments: Any) -> Any:
        result = self.call(tool, arguments)
        assert result["isError"], result
        assert "structuredContent" not in result
        return json.loads(result["content"][0]["text"])


@contextmanager
def python_client(command: list[str], mode: str = "auto") -> Iterator[Model]:
    def plain(message: Any) -> dict:
        return message.model_dump(by_alias=True, exclude_unset=True, mode="json")

    server = mcp.StdioServerParameters(command=command[0], args=command[1:], env=dict(os.environ))
    with start_blocking_portal() as portal:
        with portal.wrap_async_context_manager(mcp.Client(server, mode=mode)) as client:
            tools = [plain(tool) for tool in portal.call(client.list_tools).tools]
            yield Model(tools, lambda *call: plain(portal.call(client.call_tool, *call)))


@contextmanager
def typescript_client(command: list[str]) -> Iterator[Model]:
    probe = ["node", "-e", 'require.resolve("@modelcontextprotocol/client")']
    if shutil.which("node") is None or subprocess.run(probe, capture_output=True).returncode:
        give_up = pytest.fail if os.environ.get("CI") == "true" else pytest.skip
        give_up("node or the MCP client for TypeScript is missing; scripts/python installs them")
    program = ["node", Path(__file__).with_name("mcp_client.js"), *command]
    pipe = subprocess.PIPE
    with subprocess.Popen(program, stdin=pipe, stdout=pipe, encoding="utf-8") as client:

        def call(name: str, arguments: dict) -> dict:
            print(json.dumps([name, arguments]), file=client.stdin, flush=True)
            return json.loads(client.stdout.readline())

        yield Model(json.loads(client.stdout.readline()), call)
    assert client.returncode == 0


@pytest.fixture
def server() -> Iterator[list[str]]:
    """The command of an MCP server, in a mesh with a worker, an elector and a feature."""
    with PrivateMesh(1) as dev, dev.connect_sync("helper", timeout=PATIENCE) as mesh:
        mesh.push_contract("double", DOUBLE)
        mesh.set("starling/policy", POLICY)
        mesh.set_limit("credit", 100, unit="EUR")

        @mesh.skill
        def double(data):
            """Doubles the number n."""
            return data["n"] * 2

        mesh.vote(lambda request: {"option": "yes", "confidence": 0.5, "reason": "it is fine"})
        mesh.feature("length", fingerprint="1")(lambda subject: len(subject))
        mesh.ready()
        yield [dev.program, "mcp", "--as", "ann", "--node", dev.address()]


def use_state(model: Model) -> None:
    model("state_set", key="a/1", value={"n": 1}, ttl_seconds=3600, reason="first")
    model("state_patch", key="a/1", changes={"m": None, "k": 2})
    assert model("state_get", key="a/1").keys() >= {"expires_at", "version"}
    model("state_transact", steps=[{"key": "account/new", "action": "set", "value": 7}])
    assert model("state_snapshot", keys=["account/new"])["items"][0]["value"] == 7
    assert model("state_add", key="a/2", amount=3)["value"] == 3
    assert model("state_list", prefix="a/")["items"][0]["value"] == {"n": 1, "k": 2}
    last = model("state_list", prefix="a/", reverse=True, keys_only=True, max=1)
    assert last["items"] == [{"key": "a/2"}]
    rows = model(
        "sql", query="select value->>'$.k' as k from state where key = ?", parameters=["a/1"]
    )
    assert rows == {"columns": ["k"], "rows": [[2]]}
    assert model.refusal("sql", query="delete from state")["error"] == "sql_invalid"
    assert "state" in [table["name"] for table in model("sql_schema")["items"]]
    await_true(lambda: model("why", thing="a/1")["steps"])
    model("state_delete", key="a/1")
    assert len(model("state_history", key="a/1")["items"]) == 3

    for key, vector in {"memory/x": [1, 0], "memory/y": [0, 1], "memory/z": [1, 0.1]}.items():
        model("state_set", key=key, value={"embedding": vector})
    assert model("search", prefix="memory/", vector=[0, 2], k=1)["items"][0]["key"] == "memory/y"
    near = model("search", prefix="memory/", like="memory/x", k=2)["items"]
    assert [hit["key"] for hit in near] == ["memory/x", "memory/z"]
    assert "a/2" in model.refusal("search", prefix="memory/", like="a/2")["message"]

    model("mark_add", key="route/a", half_life_seconds=86400)
    assert 2 < model("mark_add", key="route/b", amount=2.5, half_life_seconds=86400)["strength"] < 3
    assert [mark["key"] for mark in model("mark_list")["items"]] == ["route/b", "route/a"]
    assert model("feature_get", name="length", subject="acme")["value"] == 4
    assert model("feature_list")["items"][0]["name"] == "length"


def use_events_and_mail(model: Model) -> None:
    for number in range(3):  # together they are longer than a field may be
        model("event_publish", type="log", data="x" * 30_000, subject=str(number))
    events = model("event_list", type="log")
    arguments = json.loads(events["truncated"]["items"]["next"].partition("with ")[2])
    assert model("result_read", **arguments)["bytes"] > 90_000
    model("event_publish", type="short", data={"a": 1})
    assert model("event_list", type="short")["items"][0]["data"] == {"a": 1}

    sent = model("mail_send", to="ann", value="hello")["id"]
    assert model("mail_list", wait_seconds=PATIENCE)["items"][0]["id"] == sent
    assert model("mail_show", id=sent)["value"] == "hello"
    model("mail_ack", id=sent)


def use_locks(model: Model) -> None:
    await_true(lambda: "ann" in [agent["agent"] for agent in model("agent_list")["items"]])
    act = model("act_begin", key="account/acme", action="call")
    assert model("act_end", handle=act["handle"], set={"called": True})["ended"]
    claim = model("claim_acquire", patterns=["src/**"], reason="rename")
    assert model("claim_list")["items"][0]["reason"] == "rename"
    model("claim_release", handle=claim["handle"])
    fence = model("lease_acquire", name="deploy")["fence"]
    model("lease_renew", name="deploy", fence=fence)
    assert not model("lease_release", name="deploy", fence=fence)["held"]
    assert model("mesh_status")["alive"] == 1


def use_tasks(model: Model) -> None:
    assert model("task_bids", skill="double", data={"n": 1})["items"][0]["agent"] == "helper"
    assert model("task_offer", skill="double", data={"n": 2}, wait_seconds=PATIENCE)["result"] == 4
    assert (
        model("task_show", task=model("double", n=3)["task"], wait_seconds=PATIENCE)["result"] == 6
    )
    assert model("task_output", task=model("double", n=6)["task"], wait_seconds=PATIENCE)["ended"]
    assert model("ask", skill="double", data={"n": 4}, within_seconds=PATIENCE)["value"] == 8
    merged = model(
        "ask_all", skill="double", data={"n": 5}, merge="median", within_seconds=PATIENCE
    )
    assert (merged["answers"], merged["value"]) == ([{"agent": "helper", "value": 10}], 10)

    for tool, ending in {
        "task_finish": {"result": 1},
        "task_fail": {"reason": "no", "retry": False},
    }.items():
        task = model("task_offer", skill="review", wait_seconds=0)["task"]
        handle = model("task_take", skill="review", wait_seconds=PATIENCE)["handle"]
        assert model(tool, handle=handle, **ending)["accepted"]
        assert model("task_show", task=task, wait_seconds=PATIENCE)["state"] in ("done", "dead")
    task = model("task_offer", skill="nobody", wait_seconds=0)["task"]
    assert model("task_cancel", task=task)["state"] == "cancelled"
    assert task in [each["task"] for each in model("task_list", state="cancelled")["items"]]

    assert model("schedule_set", name="n", skill="report", cron="0 0 29 2 *")["next_at"]
    assert model("schedule_pause", name="n")["paused"]
    assert not model("schedule_pause", name="n", paused=False)["paused"]
    assert model("schedule_list")["items"][0]["skill"] == "report"
    model("schedule_remove", name="n")
    model("skill_pause", skill="report", seconds=3600, reason="outage")
    await_true(lambda: model("skill_pauses")["items"])
    assert model("skill_resume", skill="report")["was_paused"]


def use_votes_and_limits(model: Model) -> None:
    motion = {"question": "refund?", "options": ["yes", "no"]}
    assert (
        model("vote_start", **motion, electors=["helper"], wait_seconds=PATIENCE)["decided"]
        == "yes"
    )
    model("vote_propose", **motion, id="p", electors=["ann", "bob", "cy"], status_quo="no")
    assert model("vote_cast", id="p", option="yes", reason="fair")["votes"][0]["elector"] == "ann"
    assert model.refusal("vote_cast", id="p", option="no")["now"]["votes"][0]["option"] == "yes"
    assert not model("vote_show", id="p")["closed"]
    assert "p" in model("vote_list")["items"]

    question = model("human_ask", **motion, default="no")["id"]
    assert model("human_show", id=question)["state"] == "open"
    assert model("human_withdraw", id=question, reason="solved")["by"] == "ann"
    assert model("human_show", id=question, wait_seconds=PATIENCE)["state"] == "withdrawn"

    held = model("limit_reserve", limit="credit", amount=60)["id"]
    assert model.refusal("limit_reserve", limit="credit", amount=60)["error"] == "limit_reached"
    assert model("limit_settle", id=held, amount=0.1 + 0.2)["counted"] == "0.3"
    assert model("limit_list")["items"][0]["amount"] == "100"


@pytest.mark.parametrize("client", [python_client, typescript_client])
def test_an_official_client_calls_every_tool(server: list[str], client: Any) -> None:
    with client([*server, "--tools", "all", "--skill", "double"]) as model:
        assert model.tools["double"]["description"] == "Doubles the number n."
        assert model.tools["double"]["inputSchema"] == DOUBLE
        for use in (use_state, use_events_and_mail, use_locks, use_tasks, use_votes_and_limits):
            use(model)
    assert model.succeeded == model.tools.keys()


def test_read_only_mode_lists_and_runs_only_tools_that_change_nothing(server: list[str]) -> None:
    with python_client([*server, "--tools", "state,sql", "--read-only"], "legacy") as model:
        reads = {"state_get", "state_list", "state_history", "sql", "sql_schema", "result_read"}
        assert model.tools.keys() == reads
        assert "read-only" in model.refusal("state_set", key="k", value=1)["message"]
        assert model.refusal("task_list")["error"] == "tool_unknown"
        assert model("state_list", prefix="k")["items"] == []
