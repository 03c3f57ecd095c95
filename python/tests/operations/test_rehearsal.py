"""A restore beside the running mesh: the rehearsal, and the refusal of an ordinary restore."""

from __future__ import annotations

import json
import select
import socket
import tempfile
from collections.abc import Iterator
from contextlib import ExitStack
from pathlib import Path

import pytest
from mesh import await_true, free_ports
from recovery_nodes import Node, make_mesh, must, refusal, run


@pytest.fixture
def place(monkeypatch: pytest.MonkeyPatch) -> Iterator[Path]:
    with tempfile.TemporaryDirectory(prefix="starling-") as name:
        monkeypatch.setenv("XDG_RUNTIME_DIR", name)
        yield Path(name)


@pytest.fixture
def nodes(place: Path) -> Iterator[list[Node]]:
    """The test adds its nodes, and they are killed at its end."""
    started: list[Node] = []
    yield started
    for node in started:
        node.kill()


def start(nodes: list[Node], *more: Node) -> Node:
    nodes += more
    for node in more:
        node.start()
    for node in more:
        node.wait_for(ready=True)
    return more[0]


def rehearse(place: Path, nodes: list[Node], *options: object) -> Node:
    assert must("restore", place / "backup.db", "--dir", place / "copy", "--rehearse")["rehearse"]
    return start(nodes, Node(place / "copy", *options))


def counter(node: Node, name: str) -> int:
    lines = run("metrics", "--node", node.address).stdout.splitlines()
    return int(next(each for each in lines if each.startswith(f"starling_{name}")).split()[-1])


def fill(node: Node) -> None:
    with node.connect() as mesh:
        mesh.set("greeting", "hello")
        mesh.register_cas("conf", "v1", if_version=0)
        mesh.publish("tick", 1)
        mesh.offer("double", 21, id="waiting", wait=False)
    node.must("task", "offer", "double", "4")


def test_a_rehearsal_works_and_never_contacts_the_original_mesh(
    place: Path, nodes: list[Node]
) -> None:
    original = make_mesh(place, 3)
    first = start(nodes, *original)
    fill(first)
    (place / "policy.json").write_text('{"records": {"plan/": {"strict": true}}}')
    first.must("apply", place / "policy.json")
    policy = first.must("policy", "show")
    token = first.must("token", "create", "--agent", "pricing", "--allow", "read")["token"]
    first.must("backup", place / "backup.db")
    before = first.must("status")
    # A node that has not read its members yet denies them too.
    denied = [counter(node, "keys_denied") for node in original]

    api = f"127.0.0.1:{free_ports(1)[0]}"
    copy = rehearse(place, nodes, "--api", api)
    status = copy.must("status")
    assert status["id"] != before["id"]
    assert status["mesh"] != before["mesh"]
    assert status["mesh_name"] == f"rehearsal of mesh {before['mesh'][:8]}"
    assert [each["id"] for each in copy.must("members")["items"]] == [status["id"]]
    assert copy.must("policy", "show") == policy
    with copy.connect() as mesh:
        assert mesh.get("greeting").value == "hello"
        assert mesh.register_get("conf").value == "v1"
        mesh.set("greeting", "rehearsed")
        mesh.publish("tick", 2)
        mesh.skill("double")(lambda number: 2 * number)
        assert mesh.result("waiting") == 42
        await_true(lambda: {t["state"] for t in copy.must("task", "ls")["items"]} == {"done"})
        assert len(copy.must("task", "ls")["items"]) == 2
    pin = copy.must("endpoints")["items"][0]["pin"]
    assert "another mesh" in refusal("status", "--url", f"starling://{token}@{api}?pin={pin}")

    assert counter(copy, "frames_sent") == counter(copy, "frames_received") == 0
    assert [counter(node, "keys_denied") for node in original] == denied
    assert first.must("status")["boot"] == before["boot"]
    assert first.must("get", "greeting")["items"][0]["value"] == "hello"

    # Plain sockets at the original addresses see even a connection that sends nothing.
    for node in nodes:
        node.kill()
    with ExitStack() as stack:
        traps = []
        for member in json.loads((place / "mesh.json").read_text())["members"]:
            address = "127.0.0.1", int(member["addresses"][0].split(":")[1])
            stream = stack.enter_context(socket.create_server(address))
            datagrams = stack.enter_context(socket.socket(type=socket.SOCK_DGRAM))
            datagrams.bind(address)
            traps += [stream, datagrams]
        must("restore", place / "backup.db", "--dir", place / "second", "--rehearse")
        start(nodes, copy, Node(place / "second"))
        for node in copy, nodes[-1]:
            node.must("set", "greeting", "again")
            run("doctor", "--node", node.address)
        assert select.select(traps, [], [], 1)[0] == []


def test_a_rehearsal_refuses_the_options_that_look_for_other_nodes(
    place: Path, nodes: list[Node]
) -> None:
    first = start(nodes, *make_mesh(place, 1))
    first.must("backup", place / "backup.db")
    restore = "restore", place / "backup.db", "--rehearse"
    assert "file_exists" in refusal(*restore, "--dir", first.directory)
    assert "needs --dir" in refusal(*restore)
    assert "bad_option" in refusal(*restore, "--dir", place / "copy", "--force")
    must(*restore, "--dir", place / "copy")
    address = first.must("status")["bound"]
    node = "node", "--dir", place / "copy"
    for options in (
        ("--join", address),
        ("--via", address),
        ("--peers", address, "--secret-file", place / "missing"),
        ("--lan", "--secret-file", place / "missing"),
    ):
        assert f"{options[0]} could make it contact that mesh" in refusal(*node, *options)
    assert "not_a_member" in refusal(*node, "--mesh", place / "mesh.json")


def test_a_restore_refuses_while_the_node_of_the_backup_runs(
    place: Path, nodes: list[Node], monkeypatch: pytest.MonkeyPatch
) -> None:
    first = start(nodes, *make_mesh(place, 1))
    first.must("backup", place / "backup.db")
    monkeypatch.setenv("XDG_RUNTIME_DIR", str(place / "elsewhere"))  # as on another machine
    restore = "restore", place / "backup.db", "--dir"
    for more in (), ("--recover",):
        said = refusal(*restore, place / "copy", *more)
        assert "node_duplicate" in said
        assert "--rehearse" in said
    assert not list((place / "copy").iterdir())
    must(*restore, place / "forced", "--force")

    first.kill()
    must(*restore, place / "copy")
    start(nodes, first)
    assert "node_duplicate" in refusal("node", "--dir", place / "copy", "--bind", "127.0.0.1:0")


def test_a_restore_finds_a_local_node_that_has_changed_its_port(
    place: Path, nodes: list[Node]
) -> None:
    old, new = (f"127.0.0.1:{port}" for port in free_ports(2))
    first = start(nodes, Node(place / "ann", "--bind", old))
    first.must("backup", place / "backup.db")
    first.kill()
    start(nodes, Node(place / "ann", "--bind", new))
    assert "node_duplicate" in refusal("restore", place / "backup.db", "--dir", place / "copy")
