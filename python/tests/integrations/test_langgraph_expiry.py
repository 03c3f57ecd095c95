"""LangGraph threads with a time to live. The tests move the clock of the Savers."""

from __future__ import annotations

import gc
import time
import weakref
from contextlib import ExitStack

import pytest
from conftest import PATIENCE
from mesh import await_true
from test_langgraph_saver import echo, fresh_prefix, thread
from token_mesh import TokenMesh

import starling
from starling.langgraph import Saver, expiry, thread_log

LONG = "x" * (2 * thread_log.TAIL_MAX)  # too large for the register
NO_SWEEPS = {"default_ttl": 60, "sweep_interval_minutes": 1000}
SWEEPS = {"default_ttl": 60, "sweep_interval_minutes": 0.001}


@pytest.fixture
def mesh(dev):
    with dev.connect_sync(timeout=PATIENCE) as client:
        yield client


@pytest.fixture
def at_minute(monkeypatch):
    began = time.time()

    def move(minute):
        monkeypatch.setattr(expiry, "now", lambda: began + 60 * minute)

    move(0)
    return move


def notes(graph, config):
    return graph.get_state(config).values.get("notes")


def stored(mesh, prefix):
    names = [name for name in mesh.registers(prefix) if mesh.register_get(name)]
    return names + [record.key for record in mesh.ls(prefix, values=False)]


def reminders(mesh, prefix):
    return [record.key for record in mesh.ls(prefix + "expiry/")]


def test_expired_thread_starts_again_and_leaves_no_old_segment(mesh, at_minute):
    prefix, config = fresh_prefix(), thread()
    saver = Saver(mesh, ttl=NO_SWEEPS, prefix=prefix)
    graph = echo(saver)
    graph.invoke({"notes": [LONG]}, config)
    at_minute(61)
    assert notes(graph, config) is None
    assert list(saver.list(None)) == []
    assert graph.invoke({"notes": ["new"]}, config) == {"notes": ["new", "ok"]}
    assert mesh.ls(prefix + "threads/") == []


def test_sweep_deletes_everything_of_threads_that_another_saver_wrote(mesh, at_minute, monkeypatch):
    monkeypatch.setattr(expiry, "REMINDERS_PER_PAGE", 2)
    prefix = fresh_prefix()
    for note in ("a", "b", "c", LONG, LONG):
        echo(Saver(mesh, ttl=NO_SWEEPS, prefix=prefix)).invoke({"notes": [note]}, thread())
    assert len(mesh.registers(prefix)) == 5
    at_minute(61)
    sweeper = Saver(mesh, ttl=NO_SWEEPS, prefix=prefix)
    sweeper.get_tuple(thread())
    await_true(lambda: not stored(mesh, prefix), "the first sweep to delete all five threads")


def test_write_postpones_the_expiry_past_the_first_reminder(mesh, at_minute):
    prefix, config = fresh_prefix(), thread()
    graph = echo(Saver(mesh, ttl=SWEEPS | {"refresh_on_read": False}, prefix=prefix))
    graph.invoke({"notes": [LONG]}, config)
    (first,) = reminders(mesh, prefix)
    at_minute(50)
    graph.invoke({"notes": ["b"]}, config)
    at_minute(100)
    await_true(lambda: first not in reminders(mesh, prefix), "the reminder to move")
    assert notes(graph, config) == [LONG, "ok", "b", "ok"]
    at_minute(111)
    await_true(lambda: not stored(mesh, prefix), "the thread to be deleted")


@pytest.mark.parametrize(("refreshes", "left"), [(True, ["a", "ok"]), (False, None)])
def test_read_restarts_the_time_to_live_unless_that_is_turned_off(mesh, at_minute, refreshes, left):
    ttl, config = NO_SWEEPS | {"refresh_on_read": refreshes}, thread()
    graph = echo(Saver(mesh, ttl=ttl, prefix=fresh_prefix()))
    graph.invoke({"notes": ["a"]}, config)
    at_minute(50)
    assert notes(graph, config) == ["a", "ok"]
    at_minute(100)
    assert notes(graph, config) == left


def test_write_of_a_saver_without_ttl_cancels_the_expiry(mesh, at_minute):
    prefix, config = fresh_prefix(), thread()
    graph = echo(Saver(mesh, ttl=SWEEPS, prefix=prefix))
    graph.invoke({"notes": ["a"]}, config)
    echo(Saver(mesh, prefix=prefix)).invoke({"notes": ["b"]}, config)
    at_minute(61)
    await_true(lambda: not reminders(mesh, prefix), "the reminder to be dropped")
    assert notes(graph, config) == ["a", "ok", "b", "ok"]
    graph.invoke({"notes": ["c"]}, config)
    at_minute(122)
    await_true(lambda: not stored(mesh, prefix), "the thread to expire again")


def test_shorter_ttl_brings_the_deletion_forward(mesh, at_minute):
    prefix, config = fresh_prefix(), thread()
    echo(Saver(mesh, ttl=NO_SWEEPS, prefix=prefix)).invoke({"notes": [LONG]}, config)
    graph = echo(Saver(mesh, ttl=SWEEPS | {"default_ttl": 5}, prefix=prefix))
    graph.invoke({"notes": ["b"]}, config)
    at_minute(6)
    await_true(lambda: not stored(mesh, prefix + "threads/"), "the thread to be deleted")


def test_deleted_thread_leaves_no_reminder(mesh):
    prefix = fresh_prefix()
    saver = Saver(mesh, ttl=NO_SWEEPS, prefix=prefix)
    echo(saver).invoke({"notes": [LONG]}, thread("t"))
    saver.delete_thread("t")
    assert stored(mesh, prefix) == []


def test_dropped_saver_stops_its_sweeps(mesh):
    saver = Saver(mesh, ttl=SWEEPS, prefix=fresh_prefix())
    saver.get_tuple(thread())
    sweeps = weakref.ref(saver._expiry)
    del saver
    await_true(lambda: gc.collect() >= 0 and sweeps() is None, "the sweeps to end")


def test_token_that_cannot_write_reads_a_thread_without_renewing_it(tmp_path, at_minute, caplog):
    with ExitStack() as stack:
        nodes = TokenMesh(tmp_path, stack)
        url = nodes.run(0, "token", "create", "--agent", "reader", "--allow", "read")["url"]
        with starling.connect_sync(node="unix:" + nodes.started[0]["socket"]) as writer:
            echo(Saver(writer, ttl=NO_SWEEPS)).invoke({"notes": ["a"]}, thread("t"))
        graph = echo(Saver(stack.enter_context(starling.connect_sync(url=url)), ttl=NO_SWEEPS))
        at_minute(50)
        assert [notes(graph, thread("t")) for _ in range(2)] == [["a", "ok"]] * 2
        assert caplog.text.count("time to live") == 1
        at_minute(61)
        assert notes(graph, thread("t")) is None


@pytest.mark.parametrize(
    "ttl",
    [
        60,
        {"default_ttl": 0},
        {"default_ttl": "1h"},
        {"sweep_interval_minutes": -1},
        {"refresh_on_read": "false"},
        {"x": 1},
    ],
)
def test_invalid_ttl_is_refused(mesh, ttl):
    with pytest.raises(starling.Invalid):
        Saver(mesh, ttl=ttl)
