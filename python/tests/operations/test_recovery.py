"""Backups, restores and forced recovery on real nodes."""

from __future__ import annotations

import shutil
import tempfile
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
from mesh import await_true
from recovery_nodes import Node, make_mesh, must, refusal, run

import starling


@pytest.fixture
def place() -> Iterator[Path]:
    with tempfile.TemporaryDirectory(prefix="starling-") as name:
        yield Path(name)


@pytest.fixture
def nodes(place: Path) -> Iterator[list[Node]]:
    """The test adds its nodes, and they are killed at its end."""
    started: list[Node] = []
    yield started
    for node in started:
        node.kill()


def start_alone(nodes: list[Node], directory: Path) -> Node:
    node = Node(directory, "--bind", "127.0.0.1:0")
    nodes.append(node)
    node.start()
    node.wait_for(ready=True)
    return node


def entry(node: Node, key: str) -> Any:
    return node.must("get", key)["items"][0]


def next_fence(node: Node) -> int:
    with node.connect() as mesh, mesh.lease("nightly") as lease:
        return lease.fence


def test_each_restore_of_a_single_node_raises_fences(place: Path, nodes: list[Node]) -> None:
    backup = place / "monday.db"
    node = start_alone(nodes, place / "first")
    node.must("register", "cas", "seats", 1, "--if-version", 0)
    assert node.must("backup", backup)["complete"]
    version = node.must("register", "cas", "seats", 2, "--if-version", "any")["version"]
    fence = next_fence(node)
    assert "journal_locked" in refusal("restore", backup, "--dir", node.directory)
    assert "quorum_alive" in node.refusal("mesh", "recover", "--force")
    node.kill()

    shutil.copy(backup, node.directory / "journal.db")
    (node.directory / "journal.db-wal").unlink(missing_ok=True)
    must("restore", backup, "--dir", place / "second")
    for directory in (place / "first", place / "second"):
        node = start_alone(nodes, directory)
        seats = node.must("register", "get", "seats")
        assert seats["value"] == 1
        assert seats["version"] > version
        assert next_fence(node) > fence
        version, fence = seats["version"], next_fence(node)
        node.kill()

    # A journal from a disk snapshot has no mark, and part of it is in the write-ahead log.
    must("restore", node.directory / "journal.db", "--dir", node.directory)
    assert start_alone(nodes, node.directory).must("register", "get", "seats")["version"] > fence


def test_restores_keep_replaced_journals_and_write_times(place: Path, nodes: list[Node]) -> None:
    backup, policy = place / "monday.db", place / "policy.json"
    node = start_alone(nodes, place / "node")
    policy.write_text('{"records": {"plan/": {"strict": true}}}')
    node.must("apply", policy, "--root-key", node.directory / "root.key")
    node.must("set", "plan/route", "north")
    first = entry(node, "plan/route")
    assert "standard output" in node.refusal("backup", "-")
    node.must("backup", backup)
    node.must("set", "later", 1)
    node.kill()

    for kept in ("journal.db.replaced", "journal.db.replaced.2"):
        notes = run("restore", backup, "--dir", node.directory).stderr
        assert f"kept as {node.directory / kept}\n" in notes
        assert "secret rotations" in notes
    must("restore", node.directory / "journal.db.replaced", "--dir", node.directory)
    node.start()
    node.wait_for(ready=True)
    assert entry(node, "later")["value"] == 1

    # The time of the agreement precedes that of the first replica by a few milliseconds.
    await_true(lambda: entry(node, "plan/route")["version"] != first["version"])
    assert entry(node, "plan/route")["written_at"] <= first["written_at"]
    changes = node.must("history", "plan/route")["items"]
    assert max(change["written_at"] for change in changes) == first["written_at"]


def test_an_export_of_a_backup_equals_that_of_its_node(place: Path, nodes: list[Node]) -> None:
    backup, policy = place / "monday.db", place / "policy.json"
    node = start_alone(nodes, place / "node")
    policy.write_text('{"records": {"plan/": {"strict": true}}}')
    node.must("apply", policy, "--root-key", node.directory / "root.key")
    values = {"plan/route": "north", "bytes": b"\xff", "large": ["pay 100"] * 50_000, "z": 1.0}
    with node.connect() as mesh:
        for key, value in values.items():
            mesh.set(key, value)
    node.must("backup", backup)
    lines = run("export", "--node", node.address).stdout.splitlines()
    assert len(lines) == len(values)
    node.kill()

    stored = backup.read_bytes()
    assert run("export", "--backup", backup).stdout.splitlines() == lines
    assert run("export", "plan/", "--backup", backup).stdout.splitlines() == [lines[2]]
    assert backup.read_bytes() == stored
    assert "--node" in refusal("export", "--backup", backup, "--node", node.address)
    assert "file_missing" in refusal("export", "--backup", place / "absent.db")
    backup.write_bytes(stored.replace(b"pay 100", b"pay 900"))
    assert "journal_damaged" in refusal("export", "--backup", backup)


def test_a_subscriber_learns_of_the_gap(place: Path, nodes: list[Node]) -> None:
    node = start_alone(nodes, place / "node")
    node.must("backup", place / "monday.db")
    with node.connect() as mesh:
        mesh.publish("tick", "lost")
        events = mesh.events("tick", since="start")
        assert next(events).data == "lost"
        node.kill()
        must("restore", place / "monday.db", "--dir", node.directory)
        node.start()
        with pytest.raises(starling.CursorInvalid):
            next(events)


def test_a_refused_restore_changes_nothing(place: Path, nodes: list[Node]) -> None:
    backup, other = place / "monday.db", place / "other"
    start_alone(nodes, place / "node").must("backup", backup)
    must("id", "new", "--dir", other, "--address", "127.0.0.1:1")
    before = sorted(other.iterdir()), must("id", "show", "--dir", other)
    (place / "text.db").write_text("not a backup\n" * 500)
    (place / "short.db").write_bytes(backup.read_bytes()[:-4096])
    (place / "changed.db").write_bytes(backup.read_bytes().replace(b"node.key", b"node.kez"))
    for name, error in [
        ("changed.db", "does not match its checksum"),
        ("absent.db", "file_missing"),
        ("text.db", "journal_damaged"),
        ("short.db", "journal_damaged"),
        ("monday.db", "journal_foreign"),
    ]:
        assert error in refusal("restore", place / name, "--dir", other)
    assert (sorted(other.iterdir()), must("id", "show", "--dir", other)) == before


def test_a_backup_of_a_spare_rebuilds_the_mesh(place: Path, nodes: list[Node]) -> None:
    nodes += make_mesh(place, 2)
    for node in nodes:
        node.start()
    for node in nodes:
        node.wait_for(ready=True, voters_available=1)
    spare, voter = sorted(nodes, key=lambda node: node.must("status")["voter"])
    runs: list[int] = []

    def pay(amount: int) -> int:
        runs.append(amount)
        return amount

    with voter.connect() as mesh:
        mesh.skill("pay")(pay)
        assert mesh.offer("pay", 7, id="invoice-1") == 7
        mesh.register_cas("seats", 1, if_version=0)
        mesh.set_limit("credit", 10)
    assert spare.must("backup", place / "spare.db")["complete"]
    voter.must("backup", place / "voter.db")
    fence, lost = next_fence(voter), voter.must("status")["id"]

    # The only voter cannot know what it has forgotten, so both nodes name the command.
    voter.kill()
    must("restore", place / "voter.db", "--dir", voter.directory)
    voter.start()
    for node in nodes:
        node.wait_for(needs_recovery=True, ready=False)
    assert "starling mesh recover" in spare.refusal("register", "get", "seats", "--timeout", "1s")
    for node in nodes:
        node.kill()

    must("restore", place / "spare.db", "--dir", place / "new", "--recover")
    node = start_alone(nodes, place / "new")
    assert next_fence(node) > fence
    node.must("member", "remove", lost, "--root-key", place / "mesh.root")
    with node.connect() as mesh:
        mesh.skill("pay")(pay)
        assert mesh.register_get("seats").value == 1
        assert mesh.offer("pay", 7, id="invoice-1") == 7
        assert mesh.offer("pay", 8, id="invoice-2") == 8
        with mesh.reserve("credit", 10):
            pass
        mesh.on("raw", group="double", out="doubled")(lambda event: event.data * 2)
        mesh.ready()
        mesh.publish("raw", 21)
        assert next(mesh.events("doubled", since="start")).data == 42
    assert runs == [7, 8]


def test_a_backup_of_any_node_has_large_results_and_steps(place: Path, nodes: list[Node]) -> None:
    nodes += make_mesh(place, 2)
    for node in nodes:
        node.start()
    for node in nodes:
        node.wait_for(ready=True, voters_available=1)
    spare, voter = sorted(nodes, key=lambda node: node.must("status")["voter"])
    payload, step, result = "p" * 100_000, "s" * 200_000, "r" * 400_000

    def fail_after_step(_: str, task: Any) -> None:
        task.step("draft", lambda: step)
        raise RuntimeError("no printer")

    def finish(text: str, task: Any) -> bool:
        return bool((text, task.step("draft", lambda: "repeated")) == (payload, step))

    with voter.connect() as mesh:
        mesh.skill("render")(lambda _: result)
        mesh.skill("print")(fail_after_step)
        assert mesh.offer("render", 1, id="page") == result
        with pytest.raises(starling.Error, match="no printer"):
            mesh.offer("print", payload, id="book", attempts=1)
    for node in nodes:
        assert node.must("backup", f"{node.directory}.db")["complete"]
    for node in nodes:
        node.kill()

    for old in (spare, voter):
        directory = old.directory.with_suffix(".new")
        must("restore", f"{old.directory}.db", "--dir", directory, "--recover")
        node = start_alone(nodes, directory)
        with node.connect() as mesh:
            assert mesh.offer("render", 1, id="page") == result
            mesh.skill("print")(finish)
            node.must("dead", "requeue", "book")
            assert node.must("task", "result", "book")["result"] is True
        node.kill()


@pytest.mark.parametrize("way_out", ["peer", "recovery"])
def test_a_restored_member_refuses_writes_while_it_is_alone(place, nodes, way_out):
    nodes += make_mesh(place, 3)
    restored, *peers = nodes
    for node in nodes:
        node.start()
    restored.wait_for(ready=True)
    restored.must("set", "before", 1)
    restored.must("register", "cas", "seats", 4, "--if-version", 0)
    restored.must("backup", place / "monday.db")
    for node in nodes:
        node.kill()
    must("restore", place / "monday.db", "--dir", restored.directory)

    for _ in range(2):
        restored.kill()
        restored.start()
        restored.wait_for(name="n1")
        assert "not_ready" in restored.refusal("set", "after", 2)
        assert entry(restored, "before")["value"] == 1

    if way_out == "peer":
        for node in peers:
            node.start()
    else:
        restored.must("mesh", "recover", "--force")
    await_true(lambda: run("set", "after", 2, "--node", restored.address).returncode == 0)
    assert restored.must("register", "get", "seats")["value"] == 4

    for node in nodes:
        node.kill()
    restored.start()
    restored.wait_for(name="n1")
    restored.must("set", "after", 3)


def test_a_restored_member_accepts_writes_once_its_last_peer_is_removed(place, nodes):
    nodes += make_mesh(place, 2)
    for node in nodes:
        node.start()
    for node in nodes:
        node.wait_for(ready=True)
    peer, restored = sorted(nodes, key=lambda node: node.must("status")["voter"])
    lost = peer.must("status")["id"]
    restored.must("backup", place / "monday.db")
    for node in nodes:
        node.kill()
    must("restore", place / "monday.db", "--dir", restored.directory)
    restored.start()
    restored.wait_for(ready=False)
    assert "not_ready" in restored.refusal("set", "after", 2)

    restored.must("member", "remove", lost, "--root-key", place / "mesh.root")
    restored.must("set", "after", 2)
