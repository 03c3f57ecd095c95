"""Groups of tools, skills as tools, and the descriptions of skills."""

from __future__ import annotations

import functools
import json
import subprocess
from collections.abc import Iterator
from typing import Any

import pytest
from jsonschema import Draft202012Validator

import starling
from starling.testing import PrivateMesh
from starling.tools import definitions, run_tool

DEFAULT_TOOLS = """state_get state_list state_set state_patch state_add state_delete state_history
act_begin act_end claim_acquire claim_release claim_list task_offer task_bids task_show task_list
task_cancel task_take task_finish task_fail mail_send mail_list mail_show mail_ack mesh_status
agent_list lease_acquire lease_renew lease_release event_publish event_list why result_read"""


@pytest.fixture(scope="module")
def own() -> Iterator[PrivateMesh]:
    """A mesh of its own, because these tests change the policy."""
    with PrivateMesh(1) as mesh:
        yield mesh


def names(tools: list[dict[str, Any]]) -> list[str]:
    return [tool["name"] for tool in tools]


async def use(mesh: starling.Mesh, tool: str, given: Any, **choice: Any) -> Any:
    block = {"type": "tool_use", "id": "1", "name": tool, "input": given}
    return json.loads((await mesh.call_tool(block, **choice))["content"])


def test_the_default_tools_are_the_same_in_mcp_and_python(own: PrivateMesh) -> None:
    request = json.dumps({"jsonrpc": "2.0", "id": 1, "method": "tools/list"})
    command = [own.program, "mcp", "--node", own.address()]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as mcp:
        print(request, file=mcp.stdin, flush=True)
        listed = json.loads(mcp.stdout.readline())["result"]["tools"]
    with own.connect_sync() as mesh:
        assert names(mesh.tools()) == names(listed) == DEFAULT_TOOLS.split()
        assert [each["input_schema"] for each in mesh.tools()] == [
            each["inputSchema"] for each in listed
        ]
        assert mesh.tools(groups=["default"]) == mesh.tools()


async def test_only_the_chosen_tools_can_be_called(own: PrivateMesh) -> None:
    async with own.connect() as mesh:
        chosen = mesh.tools(groups=["marks", "state_get"])
        assert names(chosen) == ["state_get", "mark_add", "mark_list", "result_read"]
        assert names(mesh.tools(groups=[])) == ["result_read"]
        assert "not enabled" in (await use(mesh, "mark_list", {}))["message"]
        assert (await use(mesh, "mark_list", {}, groups=["marks"]))["items"] == []
        refusal = await use(mesh, "state_set", {"key": "k", "value": 1}, read_only=True)
        assert "state_set" not in refusal["next"]
        assert not await mesh.get("k")


@pytest.mark.parametrize(
    ("options", "cause"),
    [
        (["--tools", "sate"], "no group or tool sate"),
        (["--tools", ","], "--tools is empty"),
        (["--skill", "a", "--read-only"], "cannot be read-only"),
        (["--skill", "a.b", "--skill", "a/b"], "would both be the tool a_b"),
    ],
)
def test_a_wrong_choice_is_refused_at_the_start(
    own: PrivateMesh, options: list[str], cause: str
) -> None:
    for command in (["mcp"], ["mcp", "config", "claude"]):
        done = subprocess.run(
            [own.program, *command, *options], input="", capture_output=True, text=True
        )
        assert done.returncode == 2
        assert cause in done.stderr


def test_the_configuration_repeats_the_choice(own: PrivateMesh) -> None:
    for choice in (["--tools", "sql,why", "--read-only"], ["--skill", "a", "--skill", "b"]):
        printed = subprocess.check_output([own.program, "mcp", "config", "claude", *choice])
        assert json.loads(printed)["mcpServers"]["starling"]["args"] == ["mcp", *choice]


async def test_a_contract_that_is_no_object_becomes_the_argument_data(own: PrivateMesh) -> None:
    word = {"type": "string", "minLength": 1}
    words = {"type": "array", "items": {"$ref": "#/$defs/word"}, "$defs": {"word": word}}
    skills = ["search", "größe.of"]
    async with own.connect(timeout=50) as mesh:
        await mesh.push_contract("words", words)
        await mesh.merge_policy({"skills": {"search": {"contract": "words/1"}}})
        search, other, *rest = definitions(mesh, skills=skills)  # no worker is connected yet
        assert (search.name, other.name) == ("skill_search", "gr____e_of")
        assert [tool.name for tool in rest] == ["task_show", "result_read"]
        assert search.payload({"data": ["a"]}) == ["a"]
        assert Draft202012Validator(search.input_schema).is_valid({"data": ["a"]})
        assert not Draft202012Validator(search.input_schema).is_valid({"data": [""]})

        mesh.skill("search")(lambda data: len(data))
        task = (await use(mesh, search.name, {"data": ["a", "b"]}, skills=skills))["task"]
        assert await mesh.result(task) == 2
        for given, error in (({"data": [1]}, "broken_contract"), ({"q": "a"}, "query_malformed")):
            assert (await use(mesh, search.name, given, skills=skills))["error"] == error


async def test_a_skill_takes_arguments_as_clients_send_them(own: PrivateMesh) -> None:
    children = {"type": "array", "items": {"$ref": "#/$defs/Tree"}}
    tree = {"type": "object", "properties": {"size": {"type": "integer"}, "children": children}}
    async with own.connect(timeout=50) as mesh:
        await mesh.push_contract("tree", {"$ref": "#/$defs/Tree", "$defs": {"Tree": tree}})
        await mesh.merge_policy({"skills": {"grow": {"contract": "tree/1"}}})

        @mesh.skill("grow")
        async def grow(data: object, task: starling.Task) -> object:
            return await task.step("copy", lambda: data)

        given = {"size": None, "children": '[{"size": 1}]'}
        task = (await use(mesh, "grow", given, skills=["grow"]))["task"]
        assert await mesh.result(task) == {"children": [{"size": 1}]}


async def test_optional_and_referenced_arguments_are_decoded_too(own: PrivateMesh) -> None:
    line = {"$ref": "#/$defs/Line"}
    properties = {
        "line": line,
        "gift": {"anyOf": [line, {"type": "null"}]},
        "tags": {"type": ["array", "null"]},
        "note": {"anyOf": [line, {"type": "string"}]},
        "more": {"oneOf": [{"type": "array"}, {"type": "null"}]},
    }
    order = {"type": "object", "properties": properties, "$defs": {"Line": {"type": "object"}}}
    async with own.connect(timeout=50) as mesh:
        await mesh.push_contract("order", order)
        await mesh.merge_policy({"skills": {"order": {"contract": "order/1"}}})
        mesh.skill("order")(lambda data: data)
        given = {"line": "{}", "gift": '{"n": 1}', "tags": '["a"]', "note": "{}", "more": None}
        task = (await use(mesh, "order", given, skills=["order"]))["task"]
        assert await mesh.result(task) == given | {"line": {}, "gift": {"n": 1}, "tags": ["a"]}


async def test_a_skill_that_fails_gives_an_error(own: PrivateMesh) -> None:
    async with own.connect(timeout=50) as mesh:

        @mesh.skill("boom")
        def boom(data: object) -> None:
            raise starling.Reject("it cannot work")

        await mesh.ready()
        while True:  # a slow machine may return a handle first
            text, is_error = await run_tool(mesh, "boom", {}, skills=["boom"])
            if '"dead"' in text:
                break
        assert is_error
        assert "it cannot work" in text


async def test_calls_return_a_handle_when_their_wait_ends(own: PrivateMesh) -> None:
    async with own.connect("ann") as mesh:
        (offer, _) = mesh.tools(groups=["task_offer"])
        wait = offer["input_schema"]["properties"]["wait_seconds"]
        assert (wait["default"], wait["minimum"], wait["maximum"]) == (4, 0, 50)
        assert (await use(mesh, "task_offer", {"skill": "nobody"}))["state"] == "waiting"

        motion = {"question": "go?", "options": ["yes", "no"], "id": "slow", "wait_seconds": 1}
        motion |= {"electors": ["absent"], "human": True}
        while "error" in (vote := await use(mesh, "vote_start", motion, groups=["votes"])):
            assert vote["changed"] == "unknown"  # a slow machine has not opened it yet
        assert (vote["id"], vote["closed"]) == ("slow", False)
        question = await use(mesh, "human_ask", {"question": "go?"}, groups=["human"])
        given = {"id": question["id"], "wait_seconds": 1}
        assert (await use(mesh, "human_show", given, groups=["human"]))["state"] == "open"


async def test_a_docstring_describes_a_skill_at_every_node(dev: PrivateMesh) -> None:
    def documented(data, extra=0):
        """Finds sources.

        It needs a claim.
        """

    def wordy(data):
        pass

    wordy.__doc__ = "a" + "ä" * 1000
    expected = {
        "about/plain": "Finds sources.\n\nIt needs a claim.",
        "about/partial": "Finds sources.\n\nIt needs a claim.",
        "about/given": "Given.",
        "about/none": "",
        "about/long": "a" + "ä" * 511,
    }
    async with starling.connect("described", node=1) as worker, starling.connect(node=3) as mesh:
        worker.skill("about/plain")(documented)
        worker.skill("about/partial")(functools.partial(documented, extra=1))
        worker.skill("about/given", description="Given.")(documented)
        worker.skill("about/none", description="")(documented)
        worker.skill("about/long")(wordy)
        await worker.ready()
        workers = []
        while len(workers) < len(expected):  # an earlier test may have restarted a node
            agents = await mesh.agents()
            workers = [
                each for agent in agents if agent.agent == "described" for each in agent.workers
            ]
        assert {each.skill: each.description for each in workers} == expected
