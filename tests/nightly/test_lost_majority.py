"""Forced recovery of meshes on loopback. These tests wait for the failure detector."""

import os
import shutil
import sys
import tempfile
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

sys.path.append(str(Path(__file__).resolve().parents[2] / "python/tests"))
sys.path.append(str(Path(__file__).resolve().parents[2] / "tests/support"))
from mesh import await_true
from recovery_nodes import make_mesh, run


@pytest.fixture
def start(program, monkeypatch):
    monkeypatch.setenv("STARLING_PROGRAM", str(program))
    nodes = []

    def start_mesh(count):
        nodes.extend(make_mesh(Path(place), count))
        for node in nodes:
            node.start()
        for node in nodes:
            node.wait_for(ready=True, voters_available=count)
        return nodes

    with tempfile.TemporaryDirectory(prefix="starling-") as place:
        yield start_mesh
        for node in nodes:
            node.kill()


def write(node, value):
    return node.must("register", "cas", "seats", value, "--if-version", "any")["version"]


def test_three_voters_that_were_copied_back_name_the_command(start):
    nodes = start(3)
    write(nodes[0], 1)
    for node in nodes:
        node.must("backup", f"{node.directory}.db")
    lost = write(nodes[0], 2)
    for node in nodes:
        node.kill()
    for node in nodes:
        shutil.copy(f"{node.directory}.db", node.directory / "journal.db")
        (node.directory / "journal.db-wal").unlink(missing_ok=True)
        node.start()
    for node in nodes:
        node.wait_for(needs_recovery=True)
        assert "starling mesh recover" in run("status", "--node", node.address).stdout
        assert "starling mesh recover" in node.refusal("register", "get", "seats")
    assert nodes[1].must("mesh", "recover", "--force")["recovered"]
    for node in nodes:
        node.wait_for(ready=True, voters_available=3)
        seats = node.must("register", "get", "seats")
        assert seats["value"] == 1
        assert seats["version"] > lost


def test_two_operators_recover_once_and_the_old_voters_rejoin(start):
    nodes = start(5)
    lost, survivors = nodes[:3], nodes[3:]
    before = write(nodes[0], 1)
    for node in lost:
        node.kill()
    assert run("mesh", "recover", "--node", survivors[0].address).returncode == 2

    def recover(node):
        return run("mesh", "recover", "--force", "--json", "--node", node.address)

    with ThreadPoolExecutor() as pool:
        winner, loser = sorted(pool.map(recover, survivors), key=lambda done: done.returncode)
    assert winner.returncode == 0, winner.stderr
    said = loser.stdout + loser.stderr
    assert "recovery_running" in said or "quorum_alive" in said
    survivors[0].wait_for(voters=1, voters_available=1)
    assert survivors[0].must("register", "get", "seats")["value"] == 1
    assert write(survivors[0], 2) > before
    for node in lost:
        node.start()
    for node in nodes:
        node.wait_for(ready=True, voters_available=5)
        assert node.must("register", "get", "seats")["value"] == 2


def test_the_journal_shrinks_after_deletions(start):
    (node,) = start(1)
    journal = node.directory / "journal.db"
    with node.connect() as mesh:
        mesh.set("kept", "here")
        for i in range(1000):
            mesh.register_cas(f"big/{i}", os.urandom(48_000), if_version=0)
        largest = journal.stat().st_size
        for i in range(1000):
            mesh.register_delete(f"big/{i}", if_version=None)
        node.must("backup", f"{node.directory}.db")
        assert Path(f"{node.directory}.db").stat().st_size < largest / 10
        await_true(lambda: journal.stat().st_size < largest / 2)
        mesh.set("later", "too")
    node.kill()
    node.start()
    node.wait_for(ready=True)
    with node.connect() as mesh:
        assert (mesh.get("kept").value, mesh.get("later").value) == ("here", "too")
