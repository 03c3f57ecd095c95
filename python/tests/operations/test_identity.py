"""A data directory that was copied, restored or given to another cluster."""

import shutil
import signal

import pytest
from mesh import free_ports
from test_cluster import PATIENCE, site, wait_until

__all__ = ["site"]


def addresses(count):
    return [f"127.0.0.1:{port}" for port in free_ports(count)]


def start(site, name, address, peers, secret="secret"):
    words = ["--dir", name, "--bind", address, "--peers", peers, "--secret-file", secret]
    site.start(name, *words, *([] if address == peers else ["--no-vote"]))


def wait_ready(site, name):
    def is_ready():
        assert site.nodes[name].poll() is None, site.log(name)
        return site.ask(name, "status").get("ready")

    wait_until(f"{name} is ready", is_ready)


def exit_code(site, name):
    return site.nodes[name].wait(PATIENCE)


def start_pair(site, a, b):
    start(site, "a", a, a)
    start(site, "b", b, a)
    return site.one_mesh()


def supersede_by_clone(site, a, b, c):
    start_pair(site, a, b)
    site.kill("b")
    shutil.copytree(site.directory / "b", site.directory / "clone")
    start(site, "b", b, a)
    wait_ready(site, "b")
    start(site, "clone", c, a)
    assert exit_code(site, "b") == 1
    wait_ready(site, "clone")


def test_an_original_that_returns_hands_over_its_writes_and_stops(site):
    a, b, c = addresses(3)
    start_pair(site, a, b)
    site.kill("b")
    shutil.copytree(site.directory / "b", site.directory / "clone")
    site.kill("a")
    start(site, "b", b, a)
    wait_until("b takes a write", lambda: site.ask("b", "set", "stranded", "7"))
    site.nodes["b"].send_signal(signal.SIGSTOP)
    try:
        start(site, "a", a, a)
        start(site, "clone", c, a)
        wait_until("a has the clone", lambda: site.ask("clone", "set", "k", "1", "--copies", "2"))
    finally:
        site.nodes["b"].send_signal(signal.SIGCONT)
    assert exit_code(site, "b") == 1
    assert "node_superseded" in site.log("b")
    wait_until("the clone has the write", lambda: site.ask("clone", "get", "stranded"))


def test_a_superseded_node_does_not_start_while_its_clone_runs(site):
    a, b, c = addresses(3)
    supersede_by_clone(site, a, b, c)
    for _ in range(3):  # Docker and Kubernetes restart a process whatever its exit code is.
        start(site, "b", b, a)
        assert exit_code(site, "b") == 8
        assert "error E226" in site.log("b")
        assert c in site.log("b")
    assert site.ask("clone", "set", "k", "1", "--copies", "2")

    site.kill("clone")
    start(site, "successor", c, a)  # Another node at that address is no rival.
    wait_ready(site, "successor")
    start(site, "b", b, a)
    wait_ready(site, "b")
    assert not (site.directory / "b/superseded").exists()


def test_a_clone_that_cannot_be_reached_is_passed_over_only_once(site):
    a, b, c = addresses(3)
    supersede_by_clone(site, a, b, c)
    for starting, address, running in [("b", b, "clone"), ("clone", c, "b")]:
        site.nodes[running].send_signal(signal.SIGSTOP)
        start(site, starting, address, a)
        site.wait_for_log(starting, "node.started")
        site.nodes[running].send_signal(signal.SIGCONT)
        assert exit_code(site, running) == 1
        wait_ready(site, starting)
    site.nodes["clone"].send_signal(signal.SIGSTOP)
    start(site, "b", b, a)
    assert exit_code(site, "b") == 8
    assert "superseded this node twice" in site.log("b")


def test_a_node_that_its_own_past_supersedes_says_so_and_rejoins_at_its_next_start(site):
    a, b, c = addresses(3)
    supersede_by_clone(site, a, b, c)
    site.kill("clone")
    start(site, "b", b, a)  # Its boot number is now ahead of the clock.
    wait_ready(site, "b")
    site.kill("b")
    start(site, "clone", b, a)  # This is an older disk in the same machine.
    assert exit_code(site, "clone") == 1
    assert "clock" in site.log("clone")
    assert "start the node again" in site.log("clone")
    start(site, "clone", b, a)
    wait_ready(site, "clone")


def findings(site, name):
    found = site.ask(name, "doctor").get("items", [])
    return {each["name"]: each["message"] for each in found if each["check"] == "node"}


def wait_for_findings(site, name, *names):
    wait_until(f"{name} finds {names}", lambda: set(findings(site, name)) == set(names))


def test_a_node_with_an_unknown_secret_stops_only_when_its_peers_prove_another_mesh(site):
    a, b, c = addresses(3)
    start_pair(site, a, b)
    site.run("cluster", "secret", "--out", "other")
    site.kill("b")
    start(site, "b", b, f"{a},{c}", "other")
    site.wait_for_log("b", "warn node.secret_unknown")
    wait_for_findings(site, "b", "secret_unknown")

    start(site, "staging", c, c, "other")
    assert exit_code(site, "b") == 8
    start(site, "b", b, c, "other")
    assert exit_code(site, "b") == 8
    assert "mesh_foreign" in site.log("b")
    assert len(site.ask("staging", "members")["items"]) == 1
    start(site, "b", b, a)
    wait_for_findings(site, "b", "ok")


@pytest.mark.parametrize("their_secret", ["secret", "other"])
def test_a_node_with_its_own_secret_warns_of_the_peers_of_another_mesh(site, their_secret):
    a, b, c = addresses(3)
    start_pair(site, a, b)
    site.run("cluster", "secret", "--out", "other")
    start(site, "staging", c, c, their_secret)
    wait_ready(site, "staging")
    site.kill("b")
    by_name = c.replace("127.0.0.1", "localhost")
    start(site, "b", b, f"{a},{by_name}")
    wait_for_findings(site, "b", "peers_foreign")
    assert by_name in findings(site, "b")["peers_foreign"]
    site.kill("staging")
    wait_for_findings(site, "b", "ok")
    assert site.log("b").count("warn node.peers_foreign") == 1


def test_a_node_that_missed_a_rotation_starts_with_either_secret(site):
    a, b = addresses(2)
    start_pair(site, a, b)
    site.kill("b")
    assert site.ask("a", "cluster", "rotate-secret", "--secret-file", "secret", "--out", "new")
    start(site, "b", b, a, "new")
    wait_for_findings(site, "b", "ok")
    assert site.ask("b", "set", "k", "1", "--copies", "2")
    for secret in ("secret", "new"):
        site.kill("a")
        start(site, "a", a, a, secret)
        wait_for_findings(site, "a", "ok")
        assert "secret_unknown" not in site.log("a")
        assert "peers_foreign" not in site.log("a") + site.log("b")
