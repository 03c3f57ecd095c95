"""What people and models learn about tasks: from the overview, the inbox and the tools."""

from __future__ import annotations

import asyncio
import json
import subprocess
from collections.abc import Iterator
from dataclasses import dataclass
from typing import Any

import pytest
from jsonschema import Draft202012Validator
from pydantic import BaseModel, Field, create_model

import starling
from starling.adapters.skill_tools import SkillTools
from starling.testing import PrivateMesh
from starling.tools import definitions, run_tool


class Line(BaseModel):
    item: str = Field(description="What was bought.")
    parts: list[Line] = []


class Order(BaseModel):
    id: int
    lines: list[Line]


@dataclass
class Refund:
    cents: int


@pytest.fixture(scope="module")
def own() -> Iterator[PrivateMesh]:
    with PrivateMesh(2) as mesh:
        yield mesh


async def use(mesh: starling.Mesh, tool: str, given: Any, **choice: Any) -> Any:
    return json.loads((await run_tool(mesh, tool, given, **choice))[0])


async def command(own: PrivateMesh, *words: str) -> subprocess.CompletedProcess[str]:
    words = (own.program, *words, "--timeout", "50s")
    return await asyncio.to_thread(
        subprocess.run, words, env=own.environment, capture_output=True, text=True
    )


async def served_tools(mesh: starling.Mesh, *skills: str) -> list[starling.tools.ToolDefinition]:
    while True:  # a survey leaves out a node that responds late
        found = await asyncio.to_thread(definitions, mesh, skills=skills)
        if not any(each.guessed for each in found):
            return found[: len(skills)]
        await asyncio.sleep(0.05)


async def test_the_tool_of_a_skill_has_the_schema_of_its_handler(own: PrivateMesh) -> None:
    async with own.connect(node=2, timeout=50) as worker, own.connect(timeout=50) as mesh:

        @worker.skill
        def count(order: Order) -> int:
            return len(order.lines)

        @worker.skill
        def weigh(line: Line) -> str:
            return line.item

        @worker.skill
        async def refund(task: starling.Task[Refund]) -> int:
            return task.data.cents

        @worker.skill
        def total(lines: list[Line]) -> int:
            return len(lines)

        @worker.skill
        def anything(data: dict[str, Any]) -> None:
            pass

        skills = ["count", "weigh", "refund", "total", "anything"]
        tools = await served_tools(mesh, *skills)
        assert [each.wraps for each in tools] == [False, False, False, True, True]
        assert tools[0].input_schema["$defs"]["Line"]["properties"]["item"]["description"]
        line = {"item": "pen", "parts": [{"item": "cap"}]}
        calls = [
            ({"id": 1, "lines": [line]}, {"id": 1, "lines": [{}]}, 1),
            (line, {"item": "pen", "parts": [{}]}, "pen"),
            ({"cents": 5}, {"cents": "5"}, 5),
            ({"data": [line, line]}, {"data": [{}]}, 2),
        ]
        for tool, (good, bad, result) in zip(tools, calls, strict=False):
            schema = Draft202012Validator(tool.input_schema)
            assert (schema.is_valid(good), schema.is_valid(bad)) == (True, False)
            task = (await use(mesh, tool.name, good, skills=skills))["task"]
            assert await mesh.result(task) == result
        listed = (await mesh.request("GET", "/v1/agents"))["items"]
        assert not any(each["schema"] for agent in listed for each in agent["workers"])

        await mesh.push_contract("cents", {"type": "object", "required": ["cents", "why"]})
        await mesh.merge_policy({"skills": {"refund": {"contract": "cents/1"}}})
        assert (await served_tools(mesh, "refund"))[0].input_schema["required"] == ["cents", "why"]


async def test_a_call_may_follow_the_schema_from_before_or_after_a_worker(own: PrivateMesh) -> None:
    async with own.connect(timeout=50) as mesh:
        selection = SkillTools(mesh, ["late"], [], None)
        (guessed,) = selection.fetch()
        early = asyncio.create_task(use(mesh, "late", {"cents": 1}, skills=["late"]))
        while not [each for each in await mesh.tasks() if each.skill == "late"]:
            await asyncio.sleep(0.02)

        @mesh.skill
        def late(refund: Refund) -> int:
            return refund.cents

        assert await mesh.result((await early)["task"]) == 1
        (known,) = await served_tools(mesh, "late")
        assert (guessed.wraps, known.wraps) == (True, False)
        wrapped = await use(mesh, "late", {"data": {"cents": 2}}, skills=["late"])
        assert await mesh.result(wrapped["task"]) == 2
        assert await selection.call(guessed, {"cents": 3}) == ("3", False)
        assert await selection.call(known, {"data": {"cents": 4}}) == ("4", False)


async def test_a_worker_with_a_very_long_schema_warns_and_serves(
    own: PrivateMesh, caplog: pytest.LogCaptureFixture
) -> None:
    def wide(data: Any) -> None:
        pass

    fields: Any = {f"field_{number}": (int, 0) for number in range(1000)}
    wide.__annotations__["data"] = create_model("Wide", **fields)
    async with own.connect(timeout=50) as mesh:
        mesh.skill(wide)
        assert await mesh.offer("wide", {}) is None
        assert (await served_tools(mesh, "wide"))[0].wraps
    assert "use a contract" in caplog.text


async def test_task_show_has_the_payload_and_the_traceback(own: PrivateMesh) -> None:
    async with own.connect(timeout=50) as mesh:

        @mesh.skill
        async def divide(numbers: list[int], task: starling.Task) -> float:
            return await task.step("quotient", lambda: numbers[0] / numbers[1])

        assert await mesh.offer("divide", [1, 2], id="half") == 0.5
        with pytest.raises(starling.DeadLettered):
            await mesh.offer("divide", [1, 0], id="zero", attempts=1)
        (tool,) = [each for each in definitions(mesh) if each.name == "task_show"]
        done, dead = [await use(mesh, "task_show", {"task": key}) for key in ("half", "zero")]
    assert (done["data"], "traceback" in done) == ([1, 2], False)
    assert (dead["data"], dead["failed_step"]) == ([1, 0], "quotient")
    assert "ZeroDivisionError" in dead["traceback"]
    assert dead.keys() <= tool.output_schema["properties"].keys()


async def test_a_question_names_its_task_and_has_a_short_id(own: PrivateMesh) -> None:
    async with own.connect(timeout=50) as mesh:

        @mesh.skill
        async def ticket(_: None, task: starling.Task) -> Any:
            await task.ask_human("first", "Refund?", ["yes", "no"])
            await task.ask_human("second", "Really?", ["yes", "no"])

        async def next_question() -> starling.HumanQuestion[Any]:
            while not (found := await mesh.questions("task-")):
                await asyncio.sleep(0.02)
            return found[0]

        task = await mesh.offer("ticket", wait=False)
        question = await next_question()
        assert question.task == task.id
        shown = await use(mesh, "human_show", {"id": question.id}, groups=["human"])
        assert shown["task"] == task.id
        assert not (await mesh.ask_human("Go?", id="task-force", wait=False)).task
        await mesh.withdraw_question("task-force")
        for short in task.id[:4], f"task-{task.id[:4]}":
            assert f"task     {task.id}" in (await command(own, "inbox", "show", short)).stdout
        for short in "task-", "task-for":
            assert (await command(own, "inbox", "show", short)).returncode != 0
        answer = ("inbox", "answer", task.id[:4], "yes", "--as", "eva")
        assert (await command(own, *answer)).returncode == 0
        while (await next_question()).id == question.id:
            await asyncio.sleep(0.02)
        assert "several questions" in (await command(own, *answer)).stderr
        await mesh.cancel(task.id)


async def test_the_overview_command_lists_skills(own: PrivateMesh) -> None:
    async with own.connect(timeout=50) as mesh:
        mesh.skill("listed")(lambda: None)
        await mesh.offer("listed")
        lines = (await command(own, "overview")).stdout.splitlines()
    assert ["listed", "1", "0"] in [line.split()[:3] for line in lines]
