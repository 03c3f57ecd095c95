"""`python -m starling replay` checks dead letters, and the runs of a durable OpenAI agent."""

import json
import time
from pathlib import Path

from conftest import PATIENCE
from test_replay_command import Shop, verdicts_in

from starling.testing import PrivateMesh

CHATS = "same", "rewords", "adds"
SOURCE = """
import os, starling
from agents import Agent, Runner, function_tool, set_tracing_disabled
from agents.testing import ScriptedModel, assistant_message, function_call
from starling.openai_agents import durable

set_tracing_disabled(True)
agent, IS_NEW = starling.Agent("desk", version=os.environ["SHOP"]), os.environ["SHOP"] == "new"

@function_tool
def refund() -> str:
    print("refund", file=open("ledger", "a"))
    return "refunded"

async def talk(text, name="support"):
    turns = [[function_call("refund", {}, call_id="c1")], [assistant_message("done")]]
    bot = durable(Agent(name=name, model=ScriptedModel(turns), tools=[refund]))
    return (await Runner.run(bot, text)).final_output

@agent.skill(suspend_after=0)
async def chat(change, task):
    if IS_NEW and change == "adds":
        await talk("Is it fraud?", "guard")
    assert await talk("Please refund" if IS_NEW and change == "rewords" else "Refund") == "done"
    await task.sleep("rest", 86400)

@agent.skill
async def dies(change, task):
    await task.offer("echo", 2 if IS_NEW and change == "edits" else 1)
    await task.step("note", lambda: None)
    raise starling.Reject("down")

@agent.skill
async def echo(number):
    return number
"""


def test_agents_and_dead_letters_get_their_verdicts(tmp_path: Path) -> None:
    (tmp_path / "desk.py").write_text(SOURCE)
    with PrivateMesh(1) as node, node.connect_sync(timeout=PATIENCE) as mesh:
        shop, until = Shop(node, tmp_path), time.monotonic() + PATIENCE
        for change in "same", "edits":
            mesh.offer("dies", change, id=f"dies:{change}", wait=False)
        chats = [mesh.offer("chat", x, id=f"chat:{x}", wait=False).id for x in CHATS]
        with shop.start("run", "desk", code="old") as worker:
            try:
                while len(mesh.dead_letters()) < 2 or {mesh.task(x).why for x in chats} != {
                    "sleep"
                }:
                    assert time.monotonic() < until
                    time.sleep(0.1)
            finally:
                worker.terminate()
        code, out, _ = shop.replay("desk", "--json")
    verdicts = {key: verdict for key, (verdict, _) in verdicts_in(out).items()}
    assert verdicts == {"chat:rewords": "unknown", "chat:adds": "unknown", "dies:edits": "replaces"}
    skills = {each["skill"]: each for each in json.loads(out)["skills"]}
    assert (code, skills["chat"]["counts"]["same"], skills["dies"]["tasks"][0]["dead"]) == (
        1,
        1,
        True,
    )
    assert (tmp_path / "ledger").read_text().split() == ["refund"] * 3
