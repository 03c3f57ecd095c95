"""The handlers of the stored tasks. A release began them, and this version finishes them.

    task_worker.py SOCKET EFFECTS RELEASE [halt]

Each effect appends a line to the file EFFECTS. With `halt`, the handlers that wait for no event
hang halfway. The stored tasks depend on this code, so change it only as a user's upgrade would.
"""
import asyncio
import sys
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import starling

SOCKET, EFFECTS, RELEASE, *HALTS = sys.argv[1:]
# The upgrade step for an unnamed call that equals one from before a save.
RENAMES_DRAWS = RELEASE == "346b8df2" and not HALTS
HAS_BUILDS = RELEASE not in ("9372c7f2", "346b8df2")  # 0.4.0 and later
ALMOST_A_YEAR = 360 * 86400
Task = starling.Task[Any]
# The tasks always pass to another build, whether or not this file has changed since the release.
VERSION = {"version": "halting"} if HALTS and HAS_BUILDS else {}
agent = starling.Agent("shop", node=f"unix:{SOCKET}", timeout=120, **VERSION)


class DeclinedError(ConnectionError):
    def __init__(self, code: int) -> None:
        super().__init__("declined")
        self.code = code


@dataclass
class Goods:
    item: str
    kg: float
    tags: set[str]


def effect(name: str) -> str:
    with Path(EFFECTS).open("a") as file:
        print(name, file=file)
    return name


async def halt(name: str) -> None:
    if HALTS:
        effect(f"halted {name}")
        await asyncio.Event().wait()


async def gate(task: Task) -> None:
    await task.wait_event("gate", "gate.opened", timeout=ALMOST_A_YEAR)


@agent.skill("fallback", suspend_after=0)
async def fallback(_: None, task: Task) -> list[str]:
    """Falls back after the handler's own exception, one of Starling, and exhausted attempts."""
    def charge(name: str) -> None:
        effect(name)
        raise DeclinedError(402)

    async def look_up() -> None:
        effect("look-up")
        await agent.mesh.task("absent")

    done = []
    try:
        await task.step("card", lambda: charge("card"))
    except DeclinedError as error:
        code = error.code
        done.append(await task.step(f"invoice-{code}", lambda: effect("invoice")))
    try:
        await task.step("look-up", look_up)
    except starling.TaskNotFound:
        done.append(await task.step("default", lambda: effect("default")))
    try:
        await task.step("courier", lambda: charge("courier"), attempts=2, backoff=0.01)
    except starling.StepFailed:
        done.append(await task.step("post", lambda: effect("post")))
    await gate(task)
    return [*done, await task.step("ship", lambda: effect("ship"))]


@agent.skill("draw")
async def draw(_: None) -> int:
    effect("draw")
    return Path(EFFECTS).read_text().splitlines().count("draw")


@agent.skill("save", suspend_after=0, **({"changed": {"draw-*": "reuse"}} if RENAMES_DRAWS else {}))
async def save(_: None, task: Task) -> list[int]:
    """Resumes from a save, and then repeats an unnamed call. The rules of the task number it."""
    drawn = task.saved or []
    while len(drawn) < 2:
        name = f"draw-{len(drawn)}" if RENAMES_DRAWS or HAS_BUILDS else None
        drawn = [*drawn, await task.offer("draw", name=name)]
        if len(drawn) == 2:
            await gate(task)
        await task.save(drawn)
        if len(drawn) == 1:
            raise RuntimeError("the next attempt resumes from the save")
    return drawn


@agent.skill("pack", suspend_after=0, slots=4)
async def pack(order: dict[str, Any], task: Task) -> str:
    packed = await task.step("pack", lambda: effect(f"pack {order['item']}"))
    if order["item"] == "jam":
        await gate(task)
    return packed


@agent.skill("subtasks", suspend_after=0)
async def subtasks(_: None, task: Task) -> list[str]:
    """Has two equal subtasks that are done, and one that is suspended. None has a name."""
    tea = Goods("tea", 2.0, {"dry", "green", "hot \u2615"})
    orders = [tea, tea, {"item": "jam", "note": None}]
    return [await task.offer("pack", each) for each in orders]


async def receipt(euros: int, task: Task) -> str:
    """Only receipts prevent a repetition, because the nodes forget an id after an hour."""
    async def book() -> str:
        await agent.mesh.add("booked", euros)
        await agent.mesh.update("books/total", lambda total: (total or 0) + euros)
        await agent.mesh.send("auditor", euros)
        if HAS_BUILDS:
            await agent.mesh.set("stage", "booking")
        await halt("receipt")
        return "booked"

    return await task.step("book", book)


async def rename(_: None, task: Task) -> str:
    """Only the stored acceptance tells the new revision that `charge` is the recorded `pay`."""
    paid = await task.step("pay" if HALTS else "charge", lambda: effect("pay"))
    await gate(task)
    return paid


async def interrupted(text: str) -> str:
    await halt("interrupted")
    return effect(text)


def serve_pydantic_ai() -> None:
    from pydantic_ai import Agent, ModelResponse, TextPart, ToolCallPart
    from pydantic_ai.models.function import FunctionModel
    from starling.pydantic_ai import Durability

    def refund(order: str) -> str:
        return effect(f"pydantic-ai refunds {order}")

    async def model(messages: list[Any], _: object) -> ModelResponse:
        if len(messages) == 1:
            effect("pydantic-ai plans")
            return ModelResponse([ToolCallPart("refund", {"order": "o-17"}, "call-1")])
        await halt("pydantic-ai")
        effect("pydantic-ai replies")
        return ModelResponse([TextPart(messages[-1].parts[0].content)])

    desk = Agent(FunctionModel(model), name="desk", tools=[refund], capabilities=[Durability()])

    @agent.skill("pydantic-ai")
    async def reply(text: str) -> str:
        return (await desk.run(text)).output


def serve_openai_agents() -> None:
    from agents import Agent, Runner, function_tool, set_tracing_disabled
    from agents.testing import ScriptedModel, assistant_message, function_call
    from starling.openai_agents import durable

    @function_tool
    def refund(order: str) -> str:
        return effect(f"openai-agents refunds {order}")

    class Model(ScriptedModel):
        async def get_response(self, system_instructions: Any, input: Any, *args: Any,
                               **options: Any) -> Any:
            if len(input) == 1:
                effect("openai-agents plans")
                output = function_call("refund", {"order": "o-18"}, call_id="call-1")
            else:
                await halt("openai-agents")
                effect("openai-agents replies")
                output = assistant_message(input[-1]["output"])
            model = ScriptedModel([[output]])
            return await model.get_response(system_instructions, input, *args, **options)

    set_tracing_disabled(True)
    desk = durable(Agent("desk", model=Model([]), tools=[refund]))

    @agent.skill("openai-agents")
    async def reply(text: str) -> str:
        return (await Runner.run(desk, text)).final_output


if __name__ == "__main__":
    serve_pydantic_ai()
    if RELEASE != "9372c7f2":  # it has no receipts, and no durable agent of this framework
        agent.skill("receipt")(receipt)
        serve_openai_agents()
    if HAS_BUILDS:
        agent.skill("rename", suspend_after=0, revision=None if HALTS else "2")(rename)
        agent.skill("interrupted")(interrupted)
        if not HALTS:
            agent.skill("queued")(effect)
    agent.run()
