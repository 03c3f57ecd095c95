"""LangGraph's checkpointer, with the real framework."""

from __future__ import annotations

import asyncio
import json
import operator
import secrets
from collections.abc import Iterator
from pathlib import Path
from typing import Annotated, Any, TypedDict

import pytest
from conftest import NIGHTLY, PATIENCE
from langgraph.channels.delta import DeltaChannel
from langgraph.checkpoint.base import empty_checkpoint
from langgraph.checkpoint.conformance import checkpointer_test, validate
from langgraph.graph import START, MessagesState, StateGraph

import starling
from starling.langgraph import Saver, thread_log
from starling.testing import PrivateMesh


class Notes(TypedDict):
    notes: Annotated[list[str], operator.add]


def echo(saver: Any, state: type = Notes) -> Any:
    builder = StateGraph(state).add_node("echo", lambda _: {"notes": ["ok"]}, input_schema=state)
    return builder.add_edge(START, "echo").compile(checkpointer=saver)


def thread(id: str = "") -> Any:
    return {"configurable": {"thread_id": id or secrets.token_hex(8)}}


def fresh_prefix() -> str:
    return f"graphs-{secrets.token_hex(4)}/"


def stored_bytes(mesh: starling.SyncMesh, prefix: str) -> int:
    values = [record.value for record in mesh.ls(prefix)]
    values += [mesh.register_get(name).value for name in mesh.registers(prefix)]
    return sum(200 + len(value.get("data") or value.get("tail") or b"") for value in values)


@pytest.fixture
def mesh(dev: PrivateMesh) -> Iterator[starling.SyncMesh]:
    with dev.connect_sync(timeout=PATIENCE) as client:
        yield client


@pytest.mark.parametrize("tail", [thread_log.TAIL_MAX, *[0] * NIGHTLY])
async def test_conformance_suite_passes_whole(
    dev: PrivateMesh, monkeypatch: pytest.MonkeyPatch, tail: int
) -> None:
    monkeypatch.setattr(thread_log, "TAIL_MAX", tail)
    async with dev.connect(timeout=PATIENCE) as mesh:

        @checkpointer_test(name="starling")
        async def saver() -> Any:
            yield Saver(mesh, prefix=fresh_prefix())

        results = (await validate(saver)).results
    assert [failure for result in results.values() for failure in result.failures] == []
    assert [name for name, result in results.items() if not result.passed] == []
    assert sum(result.tests_passed for result in results.values()) >= 81


def test_threads_that_change_node_at_every_turn_lose_nothing() -> None:
    threads, turns = (100, 6) if NIGHTLY else (8, 3)

    async def chat(graphs: list[Any], number: int) -> None:
        expected: list[str] = []
        for turn in range(turns):
            # Every other thread has turns that are too large for its register.
            note = f"{number}/{turn}" + "." * (number % 2 * thread_log.TAIL_MAX)
            expected += [note, "ok"]
            graph = graphs[(number + turn) % 3]
            assert await graph.ainvoke({"notes": [note]}, thread(f"t{number}")) == {
                "notes": expected
            }

    async def run(graphs: list[Any]) -> None:
        await asyncio.gather(*(chat(graphs, number) for number in range(threads)))

    with PrivateMesh() as private:
        for pair in (1, 2), (1, 3), (2, 3):
            private.slow(*pair, 0.05)
        clients = [private.connect_sync(node=node, timeout=PATIENCE) for node in (1, 2, 3)]
        asyncio.run(run([echo(Saver(client)) for client in clients]))


@pytest.mark.nightly
def test_thread_survives_the_loss_of_its_node_and_needs_a_quorum() -> None:
    with PrivateMesh() as private:
        for other in 2, 3:
            private.slow(1, other, 0.05)
        first, config = private.connect_sync(timeout=PATIENCE), thread()
        notes = echo(Saver(first)).invoke({"notes": ["x" * 20_000, "y" * 200_000]}, config)
        private.kill(1)
        for node in 2, 3:
            graph = echo(Saver(private.connect_sync(node=node, timeout=PATIENCE)))
            assert graph.get_state(config).values == notes
        private.kill(2)
        with pytest.raises(starling.NoQuorum):
            Saver(private.connect_sync(node=3, timeout=2)).get_tuple(config)


@pytest.mark.parametrize("keep", [20, None])
def test_chat_takes_space_in_proportion_to_its_length(mesh: Any, keep: int | None) -> None:
    turns, prefix, config = 100 if NIGHTLY else 25, fresh_prefix(), thread()
    builder = StateGraph(MessagesState).add_edge(START, "model")
    builder.add_node("model", lambda _: {"messages": [("ai", secrets.token_hex(500))]})
    graph = builder.compile(checkpointer=Saver(mesh, keep=keep, prefix=prefix))
    for _ in range(turns):
        last = graph.invoke({"messages": [("user", secrets.token_hex(500))]}, config)
    size = stored_bytes(mesh, prefix)
    print(f"{turns} turns of 2 kB with keep={keep}: {size} bytes")
    assert 2000 * turns < size < 20_000 * turns
    other = builder.compile(checkpointer=Saver(mesh, prefix=prefix))
    assert other.get_state(config).values == last
    assert len(last["messages"]) == 2 * turns
    assert len(list(other.get_state_history(config))) == (keep or 3 * turns)


async def test_small_checkpoints_stay_within_a_budget_of_requests_and_bytes(
    dev: PrivateMesh, monkeypatch: pytest.MonkeyPatch
) -> None:
    count, size = 100, 2000  # enough for one rewrite of the log
    sent: list[int] = []
    async with dev.connect(timeout=PATIENCE) as mesh:
        call = mesh._node.call

        async def counted(method: str, path: str, fields: Any = None, **options: Any) -> Any:
            sent.append(len(json.dumps(fields)))
            return await call(method, path, fields, **options)

        monkeypatch.setattr(mesh._node, "call", counted)
        saver, config = Saver(mesh, prefix=fresh_prefix()), thread()
        for step in range(count):
            checkpoint = empty_checkpoint()
            checkpoint["channel_values"] = {"text": secrets.token_hex(size // 2)}
            checkpoint["channel_versions"] = {"text": step}
            config = await saver.aput(config, checkpoint, {"step": step}, {"text": step})
    print(f"a checkpoint takes {len(sent) / count} requests and {sum(sent) // count} bytes")
    assert count <= len(sent) < 1.6 * count
    assert size * count < sum(sent) < 4.6 * size * count


def test_overwritten_values_are_reclaimed_and_deletion_leaves_nothing(mesh: Any) -> None:
    class Draft(TypedDict):
        text: str

    prefix, config = fresh_prefix(), thread("a//thread/" + "é" * 300)
    saver = Saver(mesh, keep=1, prefix=prefix)
    builder = StateGraph(Draft).add_node("read", lambda _: {}).add_edge(START, "read")
    graph = builder.compile(checkpointer=saver)
    for _ in range(20):
        text = secrets.token_hex(35_000)
        graph.invoke({"text": text}, config)
    assert stored_bytes(mesh, prefix) < 10 * len(text)
    (only,) = Saver(mesh, prefix=prefix).list(None)
    assert only.checkpoint["channel_values"]["text"] == text
    assert only.config["configurable"]["thread_id"] == config["configurable"]["thread_id"]
    saver.delete_thread(config["configurable"]["thread_id"])
    assert stored_bytes(mesh, prefix) == 0
    assert graph.invoke({"text": text}, config) == {"text": text}


def test_reader_waits_for_a_segment_and_never_skips_it(dev: PrivateMesh, mesh: Any) -> None:
    prefix, config = fresh_prefix(), thread()
    notes = echo(Saver(mesh, prefix=prefix)).invoke({"notes": ["x" * 20_000]}, config)
    segment = mesh.ls(prefix)[0]
    mesh.delete(segment.key)
    with dev.connect_sync(timeout=1) as impatient, pytest.raises(starling.ValueUnavailable):
        Saver(impatient, prefix=prefix).get_tuple(config)

    async def read_while_it_arrives() -> Any:
        reading = asyncio.create_task(echo(Saver(mesh, prefix=prefix)).aget_state(config))
        await asyncio.sleep(0.05)
        mesh.set(segment.key, segment.value)
        return (await reading).values

    assert asyncio.run(read_while_it_arrives()) == notes


def test_thread_of_the_released_package_opens_whole_and_continues(mesh: Any) -> None:
    """The Saver of defe4e27 stored five turns of echo() with keep=4, in a segment and a tail."""
    stored = json.loads(Path(__file__).with_name("langgraph_thread_defe4e27.json").read_text())
    for key, value in stored["keys"].items():
        mesh.set(key, value)
    for name, value in stored["registers"].items():
        mesh.register_cas(name, value, if_version=0)
    saver, config = Saver(mesh, prefix="released/"), thread("t")
    notes = [note for letter in "abcde" for note in (200 * letter, "ok")]
    assert [
        (
            each.metadata["step"],
            each.checkpoint["channel_values"]["notes"],
            len(each.pending_writes),
        )
        for each in saver.list(config)
    ] == [(13, notes, 0), (12, notes[:-1], 1), (11, notes[:-2], 2), (10, notes[:-2], 0)]
    assert echo(saver).invoke({"notes": ["f"]}, config) == {"notes": [*notes, "f", "ok"]}


def test_run_that_another_client_overtook_is_refused(mesh: Any) -> None:
    config, rival = thread(), echo(Saver(mesh))

    def slow(_: Notes) -> Notes:
        asyncio.run(rival.ainvoke({"notes": ["second"]}, config))
        return {"notes": ["late"]}

    builder = StateGraph(Notes).add_node(slow).add_edge(START, "slow")
    with pytest.raises(starling.Conflict, match="another run has advanced the thread"):
        builder.compile(checkpointer=Saver(mesh)).invoke(
            {"notes": ["1"]}, config, durability="sync"
        )
    assert rival.get_state(config).values == {"notes": ["1", "second", "ok"]}


def test_overtaken_checkpoint_is_refused_after_its_writes_were_stored(mesh: Any) -> None:
    saver, config = Saver(mesh), thread()
    echo(saver).invoke({"notes": ["1"]}, config)
    read = saver.get_tuple(config)
    echo(Saver(mesh)).invoke({"notes": ["2"]}, config)
    saver.put_writes(read.config, [("notes", ["late"])], "task")
    with pytest.raises(starling.Conflict):
        saver.put(read.config, read.checkpoint | {"id": "late"}, read.metadata, {})


def test_fork_of_an_earlier_checkpoint_becomes_the_newest(mesh: Any) -> None:
    graph, config = echo(Saver(mesh)), thread()
    graph.invoke({"notes": ["a"]}, config)
    first = graph.get_state(config).config
    graph.invoke({"notes": ["b"]}, config)
    echo(Saver(mesh)).invoke({"notes": ["c"]}, first)
    assert graph.get_state(config).values == {"notes": ["a", "ok", "c", "ok"]}


def test_newest_checkpoint_does_not_depend_on_the_clocks_of_writers(mesh: Any) -> None:
    saver, config = Saver(mesh), thread()
    echo(saver).invoke({"notes": ["a"]}, config)
    newest = saver.get_tuple(config)
    saver.put(newest.config, newest.checkpoint | {"id": "0"}, newest.metadata, {})
    assert Saver(mesh).get_tuple(config).checkpoint["id"] == "0"


def concatenate(notes: list[str], batches: list[list[str]]) -> list[str]:
    return notes + [note for batch in batches for note in batch]


class DeltaNotes(TypedDict):
    notes: Annotated[list[str], DeltaChannel(concatenate, snapshot_frequency=5)]


def test_pruning_keeps_the_ancestors_that_a_delta_channel_needs(mesh: Any) -> None:
    saver, config, expected = Saver(mesh, keep=1), thread(), []
    for turn in range(8):
        expected += [str(turn), "ok"]
        assert echo(saver, DeltaNotes).invoke({"notes": [str(turn)]}, config)["notes"] == expected
    assert len(list(saver.list(config))) < 10


def test_checkpoints_of_subgraphs_are_pruned_with_their_caller(mesh: Any) -> None:
    saver, config = Saver(mesh, keep=3), thread()
    builder = StateGraph(Notes).add_node("inner", echo(None)).add_edge(START, "inner")
    for _ in range(4):
        builder.compile(checkpointer=saver).invoke({"notes": []}, config)
    assert len({each.config["configurable"]["checkpoint_ns"] for each in saver.list(config)}) == 2


async def test_blocking_call_works_in_a_thread_and_is_refused_in_the_loop(dev: PrivateMesh) -> None:
    async with dev.connect(timeout=PATIENCE) as mesh:
        graph, config = echo(Saver(mesh)), thread()
        assert await asyncio.to_thread(graph.invoke, {"notes": []}, config) == {"notes": ["ok"]}
        with pytest.raises(starling.Invalid, match="would wait for the event loop"):
            graph.get_state(config)


def test_invalid_arguments_are_refused_by_name(mesh: Any) -> None:
    with pytest.raises(starling.Invalid, match="keep=0"):
        Saver(mesh, keep=0)
    with pytest.raises(starling.Invalid, match="prefix='graphs'"):
        Saver(mesh, prefix="graphs")
    with pytest.raises(starling.Invalid, match="strategy='all'"):
        Saver(mesh).prune(["t"], strategy="all")
    with pytest.raises(TypeError, match="list of ids"):
        Saver(mesh).prune("t")
