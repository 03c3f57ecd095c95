"""Real nodes start one mesh from a secret and a list of peers."""

from __future__ import annotations

import json
import os
import shutil
import stat
import subprocess
import tempfile
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import pytest
from mesh import await_true, free_ports

from starling.transport import program

PATIENCE = 60.0


def wait_until(what: str, is_so: Callable[[], object]) -> None:
    await_true(is_so, what)


class Site:
    """A private directory with a secret, and the node processes that a test starts there."""

    def __init__(self, directory: Path) -> None:
        self.directory = directory
        self.program = os.path.abspath(program.find() or "starling")
        self.environment = {
            "PATH": os.environ["PATH"],
            "XDG_RUNTIME_DIR": str(directory / "run"),
            "XDG_STATE_HOME": str(directory / "state"),
        }
        self.nodes: dict[str, subprocess.Popen[bytes]] = {}
        assert self.run("cluster", "secret", "--out", "secret").returncode == 0

    def run(self, *words: str) -> subprocess.CompletedProcess[str]:
        return subprocess.run(
            [self.program, *words],
            cwd=self.directory,
            env=self.environment,
            capture_output=True,
            text=True,
            timeout=PATIENCE,
            check=False,
        )

    def start(self, name: str, *words: str, **variables: str) -> None:
        with open(self.directory / f"{name}.log", "w") as log:
            self.nodes[name] = subprocess.Popen(
                [self.program, "node", "--http", f"unix:{self.directory}/{name}.sock", *words],
                cwd=self.directory,
                env=self.environment | {"STARLING_SECRET_FILE": "secret"} | variables,
                stdout=log,
                stderr=log,
            )

    def kill(self, name: str) -> None:
        node = self.nodes.pop(name)
        node.kill()
        node.wait()

    def ask(self, name: str, *words: str) -> dict[str, Any]:
        done = self.run(*words, "--json", "--node", f"unix:{self.directory}/{name}.sock")
        document: dict[str, Any] = json.loads(done.stdout) if done.returncode == 0 else {}
        return document

    def log(self, name: str) -> str:
        return (self.directory / f"{name}.log").read_text()

    def wait_for_log(self, name: str, text: str) -> None:
        wait_until(f"{name} logs {text}", lambda: text in self.log(name))

    def alive(self, name: str) -> list[dict[str, Any]]:
        members = self.ask(name, "members").get("items", [])
        return [member for member in members if member["state"] == "alive"]

    def one_mesh(self) -> str:
        """Waits until all running nodes are ready and see each other, and returns the mesh id."""

        def is_ready(name: str) -> bool:
            assert self.nodes[name].poll() is None, self.log(name)
            ready = self.ask(name, "status").get("ready", False)
            return ready and len(self.alive(name)) == len(self.nodes)

        wait_until("every node is ready", lambda: all(map(is_ready, self.nodes)))
        meshes: set[str] = {self.ask(name, "status")["mesh"] for name in self.nodes}
        assert len(meshes) == 1
        return meshes.pop()


@pytest.fixture
def site() -> Iterator[Site]:
    with tempfile.TemporaryDirectory(prefix="cluster") as directory:
        made = Site(Path(directory))
        try:
            yield made
        finally:
            for name in list(made.nodes):
                made.kill(name)


def test_founders_make_one_mesh_that_others_and_an_emptied_founder_join(site: Site) -> None:
    a, b, c = (f"127.0.0.1:{port}" for port in free_ports(3))
    peers = f"{a},{b},{c}"
    site.start("a", "--dir", "a", "--peers", peers)
    site.wait_for_log("a", f"waiting for {b} (no answer), {c} (no answer)")
    (site.directory / "b.conf").write_text(f"dir = b\npeers = {peers}\nbind = {b}\n")
    site.start("b", "--config", "b.conf")
    site.start("c", "--dir", "c", "--advertise", c, STARLING_PEERS=peers)
    site.start("d", "--dir", "d", "--peers", f"dns:{c}", "--bind", "127.0.0.1:0")
    mesh = site.one_mesh()
    assert site.ask("d", "status")["voters"] == 3
    (site.directory / "policy.json").write_text('{"records": {"plan/": {"strict": true}}}')
    wait_until("a policy", lambda: site.ask("d", "apply", "policy.json", "--secret-file", "secret"))
    wait_until("a write", lambda: site.ask("d", "set", "plan/route", "north"))

    site.kill("a")
    shutil.rmtree(site.directory / "a")
    site.start("a", "--dir", "a", "--peers", peers)
    wait_until("the new disk has the key", lambda: site.ask("a", "get", "plan/route"))
    assert site.ask("a", "status")["mesh"] == mesh

    for name in "abcd":
        site.kill(name)
    site.start("b", "--dir", "b", "--peers", peers)
    wait_until("a restart without peers", lambda: site.ask("b", "status").get("mesh") == mesh)
    assert site.ask("b", "status")["bound"] == b
    secret = (site.directory / "secret").read_text().strip()
    assert all(secret not in site.log(name) for name in "abcd")


def test_a_restored_member_keeps_its_name_and_admits_nodes_without_the_secret(site: Site) -> None:
    a = f"127.0.0.1:{free_ports(1)[0]}"
    site.start("a", "--dir", "a", "--name", "ann", "--peers", a)
    mesh = site.one_mesh()
    assert site.ask("a", "backup", "a.db")
    site.kill("a")
    assert site.run("restore", "a.db", "--dir", "new").returncode == 0
    site.start("a", "--dir", "new", STARLING_SECRET_FILE="")
    site.start("b", "--dir", "b", "--name", "bob", "--peers", f"dns:{a}", "--bind", "127.0.0.1:0")
    assert site.one_mesh() == mesh
    assert {member["name"] for member in site.alive("b")} == {"ann", "bob"}


def test_a_node_joins_although_the_member_that_admitted_it_dies(site: Site) -> None:
    a, b, c = (f"127.0.0.1:{port}" for port in free_ports(3))
    peers = ("--peers", f"{a},{b},{c}")
    for name, address in zip("abc", (a, b, c), strict=True):
        site.start(name, "--dir", name, "--name", name, "--bind", address, *peers)
    # The node announces its name only after the founding.
    assert site.run("status", "--wait", "--timeout", "50s", "--node", "c").returncode == 0
    site.one_mesh()
    site.kill("b")
    site.kill("c")
    site.start("d", "--dir", "d", "--bind", "127.0.0.1:0", *peers)
    wait_until("d knows the members", lambda: len(site.ask("d", "members").get("items", [])) == 4)
    site.kill("a")
    site.start("b", "--dir", "b", "--bind", b, *peers)
    site.start("c", "--dir", "c", "--bind", c, *peers)
    wait_until("d reaches a quorum", lambda: site.ask("d", "lease", "acquire", "door"))


def test_a_waiting_node_names_a_wrong_secret_and_a_different_list(site: Site) -> None:
    a, b, c = (f"127.0.0.1:{port}" for port in free_ports(3))
    site.run("cluster", "secret", "--out", "other")
    site.start("b", "--dir", "b", "--bind", b, "--peers", f"{a},{b},{c}", "--secret-file", "other")
    site.start("c", "--dir", "c", "--bind", c, "--peers", f"{a},{c}")
    site.start("a", "--dir", "a", "--bind", a, "--peers", f"{a},{b},{c}")
    site.wait_for_log(
        "a",
        f"waiting for {b} (it has a different cluster secret), "
        f"{c} (it has a different list of peers, which begins with {a},{c})",
    )
    site.nodes["a"].terminate()
    assert site.nodes["a"].wait(PATIENCE) == 0
    assert not (site.directory / "a" / "mesh.json").exists()


def test_the_tasks_of_a_slurm_step_share_a_host_and_a_home_directory(site: Site) -> None:
    first = free_ports(2)[0]
    step = {"SLURM_STEP_NODELIST": "127.0.0.[1]", "SLURM_STEP_TASKS_PER_NODE": "2(x1)"}
    step |= {"SLURM_JOB_ID": "7", "SLURM_NODEID": "0"}
    for task in "01":
        site.start(task, "--peers", f"slurm:{first}", SLURM_LOCALID=task, **step)
    site.one_mesh()
    assert sorted(member["name"] for member in site.alive("0")) == ["127.0.0.1-0", "127.0.0.1-1"]
    assert site.ask("1", "status")["bound"] == f"127.0.0.1:{first + 1}"
    assert sorted(os.listdir(site.directory / "state/starling/slurm-7")) == ["task-0", "task-1"]

    site.run("cluster", "secret", "--out", "other")
    joiner = ("--dir", "x", "--bind", "127.0.0.1:0", "--peers", f"dns:127.0.0.1:{first}")
    site.start("x", *joiner, "--secret-file", "other")
    site.wait_for_log("x", "it has a different cluster secret")


def test_a_redirected_secret_is_private_and_never_overwritten(site: Site) -> None:
    path = site.directory / "redirected"
    with open(path, "w") as file:
        path.chmod(0o644)
        subprocess.run([site.program, "cluster", "secret"], stdout=file, check=True)
    before = (site.directory / "secret").read_text()
    assert path.read_text() != before
    assert "file_exists" in site.run("cluster", "secret", "--out", "secret", "--json").stderr
    assert (site.directory / "secret").read_text() == before
    for name in ("redirected", "secret"):
        assert stat.S_IMODE((site.directory / name).stat().st_mode) == 0o600


def test_a_root_key_can_be_read_from_a_pipe(site: Site) -> None:
    site.start("a", "--dir", "a", STARLING_SECRET_FILE="")
    site.one_mesh()
    (site.directory / "policy.json").write_text('{"may_apply": ["nobody"]}')
    apply = ["apply", "policy.json", "--root-key", "/dev/stdin", "--node", "unix:a.sock"]
    key = (site.directory / "a" / "root.key").read_bytes()
    subprocess.run([site.program, *apply], cwd=site.directory, input=key, check=True)
    site.kill("a")
    refused = site.run("node", "--dir", "a", "--secret-file", "secret")
    assert "which was not started with a secret" in refused.stderr


@pytest.mark.parametrize(
    ("words", "message"),
    [
        ("--peers 127.0.0.1:1", "--peers needs --secret-file"),
        ("--secret-file secret", "--secret-file needs --peers"),
        ("--secret-file secret --mesh mesh.json", "--secret-file has no effect with --mesh"),
        ("--secret-file secret --peers slurm", "SLURM_STEP_NODELIST is not set"),
        ("--secret-file secret --peers 127.0.0.1:1,127.0.0.1:1", "127.0.0.1:1 appears twice"),
        ("--secret-file short --peers 127.0.0.1:1", "short is not a valid cluster secret"),
        ("--secret-file SECRET --peers 127.0.0.1:1", "the secret itself was given"),
    ],
)
def test_invalid_options_are_refused_by_name(site: Site, words: str, message: str) -> None:
    secret = (site.directory / "secret").read_text().strip()
    (site.directory / "short").touch(0o600)
    (site.directory / "short").write_text(secret[:-4])
    done = site.run("node", "--dir", "x", *words.replace("SECRET", secret).split())
    assert (done.returncode, message in done.stderr) == (2, True), done.stderr
    assert secret[:-4] not in done.stderr
    assert not (site.directory / "x").exists()
