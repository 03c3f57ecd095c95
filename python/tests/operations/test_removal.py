"""Real nodes are removed or leave for ever, and their mesh rotates its secret."""

from __future__ import annotations

import json
import signal
import stat
import subprocess
import tempfile
from collections.abc import Iterator
from pathlib import Path

import pytest
from mesh import free_ports
from test_cluster import PATIENCE, Site, wait_until

NOT_PERMITTED = 8


class Cluster(Site):
    """The nodes a, b and c vote."""

    def __init__(self, directory: Path) -> None:
        super().__init__(directory)
        self.addresses = dict(
            zip("abcde", (f"127.0.0.1:{port}" for port in free_ports(5)), strict=True)
        )

    def join(self, node: str, *words: str, secret: str = "secret", name: str = "") -> None:
        peers = ",".join(self.addresses[founder] for founder in "abc")
        place = ("--dir", node, "--name", name or node, "--bind", self.addresses[node])
        self.start(node, "--peers", peers, *place, *words, STARLING_SECRET_FILE=secret)

    def at(self, node: str, *words: str) -> subprocess.CompletedProcess[str]:
        return self.run(*words, "--node", f"unix:{self.directory}/{node}.sock")

    def exit_code(self, node: str) -> int:
        code = self.nodes[node].wait(PATIENCE)
        del self.nodes[node]
        return code

    def wait_for(self, node: str, **fields: int) -> None:
        wait_until(
            f"{node} has {fields}", lambda: fields.items() <= self.ask(node, "status").items()
        )


@pytest.fixture
def cluster() -> Iterator[Cluster]:
    with tempfile.TemporaryDirectory(prefix="removal") as directory:
        made = Cluster(Path(directory))
        try:
            for node in "abc":
                made.join(node)
            made.join("d", "--no-vote")
            made.one_mesh()
            yield made
        finally:
            for node in list(made.nodes):
                made.kill(node)


def remove_a_voter_while_a_member_is_offline(cluster: Cluster) -> None:
    assert cluster.run("cluster", "secret", "--out", "foreign").returncode == 0
    refused = cluster.at("a", "member", "remove", "c", "--secret-file", "foreign")
    assert refused.returncode == NOT_PERMITTED
    unknown = cluster.at("a", "member", "remove", "z", "--secret-file", "secret")
    assert "no member called z" in unknown.stderr

    cluster.kill("d")
    removed = cluster.at("a", "member", "remove", "c", "--secret-file", "secret")
    assert "is removed" in removed.stdout
    assert "cluster rotate-secret" in removed.stderr
    assert "take a new backup" in removed.stderr
    assert cluster.exit_code("c") == NOT_PERMITTED
    assert "was removed from its mesh" in cluster.log("c")
    cluster.join("c")
    assert cluster.exit_code("c") == NOT_PERMITTED
    assert "was removed from its mesh" in cluster.log("c")
    cluster.wait_for("b", voters=1, removed=1, removed_voters=0)


def rotate_the_secret(cluster: Cluster) -> None:
    rotate = ("cluster", "rotate-secret", "--secret-file", "secret", "--out", "new")
    for _ in range(2):
        assert cluster.ask("a", *rotate)["rotations"] == 1
    assert stat.S_IMODE((cluster.directory / "new").stat().st_mode) == 0o600
    (cluster.directory / "policy.json").write_text(json.dumps({"may_apply": ["nobody"]}))
    for words in (
        ("member", "remove", "b"),
        ("apply", "policy.json"),
        ("token", "create", "--agent", "thief", "--allow", "admin"),
    ):
        assert cluster.at("a", *words, "--secret-file", "secret").returncode == NOT_PERMITTED
    assert cluster.at("a", "apply", "policy.json", "--secret-file", "new").returncode == 0


def test_nodes_are_removed_and_leave_and_the_secret_is_rotated(cluster: Cluster) -> None:
    remove_a_voter_while_a_member_is_offline(cluster)
    rotate_the_secret(cluster)

    # The offline member has the old secret, and the newcomer takes the name of the removed node.
    cluster.join("d", "--no-vote")
    cluster.join("e", "--no-vote", secret="new", name="c")
    cluster.one_mesh()
    for node in "de":
        cluster.wait_for(node, removed=1, rotations=1)

    assert cluster.at("d", "set", "farewell", "1").returncode == 0
    assert cluster.at("d", "leave", "--forever").returncode == 0
    assert cluster.exit_code("d") == 0
    wait_until("a has the last write", lambda: cluster.ask("a", "get", "farewell"))

    create = ("token", "create", "--agent", "ops", "--secret-file", "new", "--allow")
    (cluster.directory / "reader").write_text(cluster.ask("a", *create, "read")["token"])
    (cluster.directory / "admin").write_text(cluster.ask("a", *create, "admin")["token"])
    remove = ("member", "remove", "c", "--admin-token")
    assert "no admin token" in cluster.at("a", *remove, "reader").stderr
    assert cluster.at("a", *remove, "admin").returncode == 0
    assert cluster.exit_code("e") == NOT_PERMITTED
    cluster.wait_for("b", removed=3, alive=2)


def test_an_unconfirmed_departure_lasts_until_a_recovery(cluster: Cluster) -> None:
    assert cluster.at("d", "set", "before", "1").returncode == 0
    for voter in "abc":
        cluster.nodes[voter].send_signal(signal.SIGSTOP)
    assert "confirmed the departure" in cluster.at("d", "leave", "--forever").stderr
    for voter in "abc":
        cluster.kill(voter)
    assert cluster.at("d", "leave").returncode == 0
    assert cluster.exit_code("d") == 0

    cluster.join("d")
    wait_until("d serves reads", lambda: cluster.ask("d", "get", "before"))
    assert "leaving its mesh" in cluster.at("d", "set", "after", "1").stderr
    cluster.kill("d")

    restored = cluster.run("restore", "d/journal.db", "--dir", "d", "--recover")
    assert restored.returncode == 0, restored.stderr
    cluster.join("d")
    wait_until("d accepts writes", lambda: cluster.ask("d", "set", "after", "1"))
    assert cluster.ask("d", "get", "before")
