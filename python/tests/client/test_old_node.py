"""A client refuses a node from before release 0.3.0, once and by name."""

from __future__ import annotations

import asyncio
import sys
from pathlib import Path

import pytest
from fake_node import CONNECTING, fake_node

import starling

AGENT = """
import starling
agent = starling.Agent("ann")
agent.skill("upper")(str.upper)
"""


@pytest.fixture(autouse=True)
def unanswered_status(monkeypatch: pytest.MonkeyPatch) -> None:
    """Lets the fake node record the request for its status."""
    monkeypatch.delitem(CONNECTING, "/v1/status")


def old_node():
    return fake_node(lambda *_: {"name": "dev-1", "ready": True, "voters_awaited": []})


@pytest.mark.parametrize(
    "start",
    [
        lambda node: starling.connect("ann", node=node),
        lambda node: asyncio.to_thread(starling.connect_sync, "ann", node=node),
        lambda node: starling.Agent("ann", node=node).serve(),
    ],
    ids=["connect", "connect_sync", "Agent"],
)
async def test_connecting_raises_after_one_request(start, caplog) -> None:
    async with old_node() as (node, address):
        with pytest.raises(starling.NodeTooOld) as caught:
            await start(address)
    for part in "0.2.0", "0.3.0", "upgrade the node":
        assert part in str(caught.value)
    assert (node.asked, caplog.text) == ([("GET", "/v1/status", None)], "")


async def test_a_worker_process_prints_the_error_once_and_exits(tmp_path: Path) -> None:
    (tmp_path / "shop.py").write_text(AGENT)
    async with old_node() as (node, address):
        words = "-m", "starling", "run", "shop:agent", "--node", address
        worker = await asyncio.create_subprocess_exec(
            sys.executable, *words, cwd=tmp_path, stderr=asyncio.subprocess.PIPE
        )
        printed = (await worker.communicate())[1].decode()
    assert (worker.returncode, len(node.asked)) == (1, 1)
    assert (printed.count("0.2.0 or earlier"), "Traceback" in printed) == (1, False)
    assert "E235" in printed
