"""LangGraph's checkpointer after a recovery, and its store with a token that can only read."""

from __future__ import annotations

import tempfile
from contextlib import ExitStack
from pathlib import Path
from typing import Any

import pytest
from langgraph.graph import START, MessagesState, StateGraph
from recovery_nodes import make_mesh, must
from token_mesh import TokenMesh

import starling
from starling.langgraph import Saver, Store
from starling.langgraph import store as store_module


def test_thread_grows_after_a_recovery_before_the_lost_members_are_removed() -> None:
    builder = StateGraph(MessagesState).add_node("model", lambda _: {}).add_edge(START, "model")
    thread: Any = {"configurable": {"thread_id": "long"}}
    with tempfile.TemporaryDirectory(prefix="starling-") as name, ExitStack() as stack:
        backup, nodes = Path(name, "backup.db"), make_mesh(Path(name), 3)
        for node in nodes:
            node.start()
            stack.callback(node.kill)
        survivor = nodes[0]
        survivor.wait_for(ready=True, voters_available=3)
        graph = builder.compile(checkpointer=Saver(stack.enter_context(survivor.connect())))
        graph.invoke({"messages": ["a" * 20_000]}, thread)
        survivor.must("backup", backup)
        for node in nodes:
            node.kill()
        must("restore", backup, "--dir", survivor.directory, "--recover")
        survivor.start()
        survivor.wait_for(ready=True, voters=1)
        for size in (20_000, 1_000_000):
            graph.invoke({"messages": ["b" * size]}, thread)
        with survivor.connect() as mesh:
            state = builder.compile(checkpointer=Saver(mesh)).get_state(thread)
        assert [len(x.content) for x in state.values["messages"]] == [20_000, 20_000, 1_000_000]


def test_token_that_cannot_write_reads_items_without_renewing_them(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, caplog: pytest.LogCaptureFixture
) -> None:
    monkeypatch.setattr(store_module, "RENEW_AFTER", 0)
    index: Any = {"dims": 2, "embed": lambda texts: [[1, 0] for _ in texts]}
    with ExitStack() as stack:
        nodes = TokenMesh(tmp_path, stack)
        url = nodes.run(0, "token", "create", "--agent", "reader", "--allow", "read")["url"]
        with starling.connect_sync(node="unix:" + nodes.started[0]["socket"]) as writer:
            Store(writer, index=index).put(("u",), "k", {"text": "a"}, ttl=60)
        store = Store(stack.enter_context(starling.connect_sync(url=url)), index=index)
        found = [store.get(("u",), "k"), *store.search(("u",)), *store.search(("u",), query="a")]
        assert [item.value for item in found] == [{"text": "a"}] * 3
        assert caplog.text.count("time to live") == 1
