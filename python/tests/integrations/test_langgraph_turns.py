"""Turns of a thread that start from a missing checkpoint, or that another client disturbs."""

from __future__ import annotations

import time
from collections.abc import Callable, Iterator
from typing import Any

import pytest
from conftest import PATIENCE
from langgraph.graph import START, StateGraph
from test_langgraph_saver import Notes, echo, fresh_prefix, stored_bytes, thread

import starling
from starling.langgraph import Saver
from starling.testing import PrivateMesh

DURABILITIES = ["sync", "async", "exit"]


@pytest.fixture
def mesh(dev: PrivateMesh) -> Iterator[starling.SyncMesh]:
    with dev.connect_sync(timeout=PATIENCE) as client:
        yield client


def disturbed(saver: Saver, meanwhile: Callable[[], object]) -> Any:
    def slow(_: Notes) -> Notes:
        meanwhile()
        return {"notes": ["late"]}

    return StateGraph(Notes).add_node(slow).add_edge(START, "slow").compile(checkpointer=saver)


def test_pruned_checkpoint_is_refused_before_any_node_runs(mesh: Any) -> None:
    graph, config, calls = echo(Saver(mesh, keep=2)), thread(), []
    graph.invoke({"notes": ["a"]}, config)
    old = graph.get_state(config).config
    notes = graph.invoke({"notes": ["b"]}, config)
    other = disturbed(Saver(mesh), lambda: calls.append(1))
    for use in (
        lambda: other.invoke({"notes": ["travel"]}, old),
        lambda: other.invoke(None, old),
        lambda: other.update_state(old, {"notes": ["edit"]}),
        lambda: other.get_state(old),
    ):
        with pytest.raises(starling.NotFound, match="has no checkpoint"):
            use()
    assert (calls, graph.get_state(config).values) == ([], notes)


@pytest.mark.parametrize("durability", DURABILITIES)
def test_run_from_a_checkpoint_that_never_existed_is_refused(mesh: Any, durability: str) -> None:
    graph, config = echo(Saver(mesh)), thread()
    notes = graph.invoke({"notes": ["a"]}, config)
    unknown = {"configurable": config["configurable"] | {"checkpoint_id": "mistyped"}}
    with pytest.raises(starling.NotFound, match="has no checkpoint 'mistyped'"):
        graph.invoke({"notes": ["travel"]}, unknown, durability=durability)
    assert graph.get_state(config).values == notes


@pytest.mark.parametrize("durability", DURABILITIES)
@pytest.mark.parametrize("is_new", [False, True])
@pytest.mark.parametrize("is_shared", [False, True])
def test_read_during_an_overtaken_turn_does_not_hide_the_conflict(
    mesh: Any, durability: str, is_new: bool, is_shared: bool
) -> None:
    saver, rival, config = Saver(mesh), echo(Saver(mesh)), thread()
    watcher = disturbed(Saver(mesh), lambda: None)
    if not is_new:
        echo(saver).invoke({"notes": ["0"]}, config)

    def overtake_and_read() -> None:
        give_up = time.monotonic() + PATIENCE
        while durability == "async" and watcher.get_state(config).next != ("slow",):
            assert time.monotonic() < give_up
            time.sleep(0.01)  # LangGraph is still writing the turn's checkpoint
        other = echo(saver if is_shared else Saver(mesh))
        other.update_state(config, {"notes": ["rival"]}, as_node="echo")
        saver.get_tuple(config)

    graph = disturbed(saver, overtake_and_read)
    with pytest.raises(starling.Conflict, match="another run has advanced the thread"):
        graph.invoke({"notes": ["1"]}, config, durability=durability)
    assert rival.get_state(config).values["notes"][-1] == "rival"


@pytest.mark.parametrize("durability", DURABILITIES)
@pytest.mark.parametrize("is_own", [False, True])
def test_thread_that_is_deleted_during_a_turn_stays_deleted(
    mesh: Any, durability: str, is_own: bool
) -> None:
    prefix, config = fresh_prefix(), thread("t")
    saver = Saver(mesh, prefix=prefix)
    echo(saver).invoke({"notes": ["secret"]}, config)
    deleter = saver if is_own else Saver(mesh, prefix=prefix)
    graph = disturbed(saver, lambda: deleter.delete_thread("t"))
    with pytest.raises(starling.Conflict, match="was deleted"):
        graph.invoke({"notes": ["1"]}, config, durability=durability)
    assert stored_bytes(mesh, prefix) == 0
    assert echo(saver).invoke({"notes": ["new"]}, config) == {"notes": ["new", "ok"]}


def test_own_checkpoint_can_be_forked_and_copied_after_a_turn_elsewhere(mesh: Any) -> None:
    graph, config = echo(Saver(mesh)), thread()
    graph.invoke({"notes": ["a"]}, config)
    first = graph.get_state(config).config
    for fork in (
        lambda: graph.update_state(first, None, as_node="__copy__"),
        lambda: graph.invoke(None, first),
        lambda: graph.update_state(first, {"notes": []}),
    ):
        echo(Saver(mesh)).invoke({"notes": ["b"]}, config)
        fork()
        assert graph.get_state(config).values == {"notes": ["a", "ok"]}


def test_checkpoint_is_accepted_after_a_failed_commit_has_emptied_the_cache(
    mesh: Any, monkeypatch: pytest.MonkeyPatch
) -> None:
    async def fail(*_: Any, **__: Any) -> None:
        raise starling.NoQuorum("no quorum", "try again")

    saver, config = Saver(mesh), thread()
    echo(saver).invoke({"notes": ["a"]}, config)
    read = saver.get_tuple(config)
    arguments = read.config, read.checkpoint | {"id": "next"}, read.metadata, {}
    with monkeypatch.context() as patch, pytest.raises(starling.NoQuorum):
        patch.setattr(starling.Mesh, "register_cas", fail)
        saver.put(*arguments)
    saver.put(*arguments)
    assert Saver(mesh).get_tuple(config).checkpoint["id"] == "next"
