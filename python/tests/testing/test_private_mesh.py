"""PrivateMesh and its pytest fixture: faults, isolation and cleanup."""

from __future__ import annotations

import os
import subprocess
import sys
from pathlib import Path

import pytest
from client.test_run_command import is_alive, until

import starling
from starling.testing import PrivateMesh

ENVIRONMENT = {"PYTHONPATH": str(Path(starling.__file__).parents[1])}
EXAMPLES = Path(__file__).parents[3] / "examples" / "python"
USERS_TESTS = """
import os, subprocess, pytest, starling

@pytest.mark.starling_mesh(nodes=1)
@pytest.mark.parametrize("turn", [1, 2])
def test_it_is_empty_and_private(starling_mesh, turn):
    with starling.connect_sync() as mesh:
        assert (len(mesh.members()), mesh.get("isolation").value) == (1, None)
        mesh.set("isolation", "overwritten")
    assert b"overwritten" in subprocess.check_output([starling_mesh.program, "get", "isolation"])

def test_the_environment_is_restored():
    assert os.environ["STARLING_NODES"] == "7"
"""


def run_pytest(path: Path, **variables: str) -> str:
    options = ["-q", "--strict-markers", "-p", "no:cacheprovider", "-p", "starling.testing.plugin"]
    return subprocess.run(
        [sys.executable, "-B", "-m", "pytest", *options, path],
        env={**os.environ, **ENVIRONMENT, **variables},
        capture_output=True,
        text=True,
    ).stdout


def test_the_fixture_ignores_the_mesh_that_the_environment_selects(
    dev: PrivateMesh, tmp_path: Path
) -> None:
    (tmp_path / "test_user.py").write_text(USERS_TESTS)
    dev.run("set", "isolation", "mine").check_returncode()
    before = dev.nodes()
    output = run_pytest(
        tmp_path,
        STARLING_NODE=dev.address(1),
        STARLING_DEV="shop",
        STARLING_NODES="7",
        STARLING_DIR=str(tmp_path / "data"),
        STARLING_OUTPUT="name",
    )
    assert "3 passed" in output, output
    assert "mine" in dev.run("get", "isolation").stdout
    assert dev.nodes() == before
    assert not (tmp_path / "data").exists()


def test_the_tests_of_the_example_pass() -> None:
    output = run_pytest(EXAMPLES / "test_pricing.py")
    assert "3 passed" in output, output


def test_faults_take_effect_and_heal_ends_them() -> None:
    with PrivateMesh() as mesh:
        one, three = mesh.connect_sync(), mesh.connect_sync(node=3, timeout=30)
        mesh.cut(3)
        mesh.restart(3)  # it must stay partitioned
        three.set("from-three", 1)
        one.set("from-one", 1, copies=2)
        assert (one.get("from-three").value, three.get("from-one").value) == (None, None)
        mesh.kill(2)
        assert [node["running"] for node in mesh.nodes()] == [True, False, True]
        with pytest.raises(starling.NodeNotFound, match="dev-2"):
            mesh.cut(2)
        mesh.heal()
        assert [member.state for member in three.members()] == ["alive"] * 3
        until(lambda: one.get("from-three").value and three.get("from-one").value, mesh.nodes)
        pids = [node["pid"] for node in mesh.nodes()]
    assert not any(map(is_alive, pids))
    assert not mesh.directory.exists()
    assert mesh.close() == 0


def test_a_slow_link_delays_replication() -> None:
    with PrivateMesh(2) as mesh:
        mesh.slow(1, 2, 60)
        mesh.connect_sync().set("late", 1)
        with pytest.raises(starling.Error):
            mesh.connect_sync(timeout=0.5).set("later", 1, copies=2)
        assert mesh.connect_sync(node=2).get("late").value is None


def test_wrong_arguments_are_refused(dev: PrivateMesh, monkeypatch: pytest.MonkeyPatch) -> None:
    for mistake in (lambda: dev.kill(0), lambda: dev.cut(1, 4), lambda: dev.connect(node=-1)):
        with pytest.raises(starling.NodeNotFound, match="from 1 to 3"):
            mistake()
    for mistake in (lambda: PrivateMesh(0), lambda: dev.cut(1, 1), lambda: dev.slow(1, 2, -1)):
        with pytest.raises(starling.Invalid):
            mistake()
    for program, message in (("/missing", "not an executable"), ("false", "did not start")):
        monkeypatch.setenv("STARLING_PROGRAM", program)
        with pytest.raises(starling.Error, match=message):
            PrivateMesh()


def test_start_raises_the_error_of_a_startup_hook(dev: PrivateMesh) -> None:
    agent = starling.Agent("broken-start")
    agent.on_startup(lambda: 1 / 0)
    with pytest.raises(ZeroDivisionError):
        dev.start(agent)


def test_a_killed_test_process_leaves_nothing_and_needed_no_pytest() -> None:
    script = """
import os, sys
sys.modules["pytest"] = None
from starling.testing import PrivateMesh
mesh = PrivateMesh(1)
print(mesh.directory, mesh.nodes()[0]["pid"], flush=True)
os.kill(os.getpid(), 9)
"""
    environment = {**os.environ, **ENVIRONMENT}
    done = subprocess.run([sys.executable, "-c", script], env=environment, stdout=subprocess.PIPE)
    directory, pid = done.stdout.split()
    until(lambda: not is_alive(int(pid)) and not os.path.exists(directory), lambda: done)


def test_a_named_dev_mesh_is_found_only_by_its_name(monkeypatch: pytest.MonkeyPatch) -> None:
    with PrivateMesh(1) as mesh, mesh.as_default():
        command = [mesh.program, "dev", "--name", "shop", "-n", "2"]
        with subprocess.Popen(command, stdout=subprocess.PIPE) as shop:
            try:
                assert shop.stdout.readline().startswith(b'mesh "shop" up')
                for node, selected, name, size in (
                    (None, "", "dev-1", 1),
                    ("2@shop", "", "dev-2", 2),
                    (None, "shop", "dev-1", 2),
                    ("@dev", "shop", "dev-1", 1),
                ):
                    monkeypatch.setenv("STARLING_DEV", selected)
                    with starling.connect_sync(node=node) as client:
                        assert (client.status().name, len(client.members())) == (name, size)
                with pytest.raises(starling.DevNotRunning, match="running dev mesh: dev, shop"):
                    starling.connect_sync(node="@shpo")
                with pytest.raises(starling.Invalid, match="not a valid name"):
                    starling.connect_sync(node="1@..")
            finally:
                shop.terminate()
