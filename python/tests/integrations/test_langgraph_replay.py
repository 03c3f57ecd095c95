"""`python -m starling replay` checks that a served graph can resume, and runs no node."""

import asyncio
from pathlib import Path

import pytest
from conftest import PATIENCE
from steps.test_replay_command import shop_in, verdicts_in

from starling.workers.launcher import load_agent

AGENT = """
import starling
from langgraph.graph import START, StateGraph
from langgraph.types import interrupt
from starling.langgraph import serve

agent = starling.Agent("shop", timeout=60)

def ask(state):
    assert __name__ == "old_graph"
    return interrupt("Ship?")

@agent.on_startup
async def register():
    for skill, node in NODES.items():
        graph = StateGraph(dict).add_node(node, ask).add_edge(START, node)
        serve(agent.mesh, skill, graph.compile(), suspend_after=0)
"""


def test_a_pending_node_that_is_gone_is_found(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    (tmp_path / "old_graph.py").write_text(f"NODES = dict(graph='ask', renamed='ask'){AGENT}")
    (tmp_path / "new_graph.py").write_text(f"NODES = dict(graph='ask', renamed='check'){AGENT}")
    monkeypatch.syspath_prepend(tmp_path)

    async def leave_waiting(node: str) -> None:
        async with load_agent("old_graph").running(node=node) as mesh, asyncio.timeout(PATIENCE):
            for skill in ("graph", "renamed"):
                await mesh.offer(skill, {}, id=skill, wait=False)
                while (await mesh.task(skill)).why != "human":
                    await asyncio.sleep(0.02)

    for shop in shop_in(tmp_path):
        asyncio.run(leave_waiting(shop.mesh.address(1)))
        code, out, _ = shop.replay("new_graph", "--hooks", "--json")
        assert (code, [*verdicts_in(out)]) == (1, ["renamed"])
        verdict, detail = verdicts_in(out)["renamed"]
        assert (verdict, "pending node 'ask'" in detail) == ("fails", True)
