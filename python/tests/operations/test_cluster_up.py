"""starling cluster up, status and down. A script stands in for ssh, and all hosts are on loopback.

tests/nightly/test_ssh.py runs the commands through OpenSSH.
"""

from __future__ import annotations

import json
import os
import subprocess
import tempfile
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
from mesh import free_ports

from starling.testing import PrivateMesh

SSH = """#!/bin/sh
echo "$@" >> "$HOME/arguments"
while [ "$1" != -- ]; do shift; done
case $2 in
127.*) printf 'a greeting without a newline'; exec sh -c "$3" ;;
*) echo "ssh: no route to $2" >&2; exit 255 ;;
esac
"""
HOSTS = "--hosts=127.0.0.[1-3]"


class Operator:
    def __init__(self, program: str, home: Path) -> None:
        self.home, self.program = home, program
        (home / "ssh").write_text(SSH)
        (home / "ssh").chmod(0o755)
        self.environment = {"PATH": f"{home}:{os.defpath}", "HOME": str(home)}
        self.environment["XDG_RUNTIME_DIR"] = str(home)
        self.port = free_ports(1)[0]

    def run(self, action: str, *words: str) -> subprocess.CompletedProcess[str]:
        command = [self.program, "cluster", action, "--json", f"--port={self.port}", *words]
        return subprocess.run(
            command, env=self.environment, capture_output=True, text=True, timeout=120
        )

    def report(self, action: str, *words: str, code: int = 0) -> list[dict[str, Any]]:
        done = self.run(action, *words)
        assert done.returncode == code, done.stdout + done.stderr
        items: list[dict[str, Any]] = json.loads(done.stdout)["items"]
        return items


@pytest.fixture
def operator(dev: PrivateMesh) -> Iterator[Operator]:
    with tempfile.TemporaryDirectory() as home:  # short enough for sockets
        yield Operator(dev.program, Path(home))


def test_up_is_idempotent_and_paths_stay_text(operator: Operator) -> None:
    odd = "it's $(touch run) `touch run`; *"
    (operator.home / odd).symlink_to(operator.program)
    where = (HOSTS, f"--dir=data {odd}")
    start = (*where, f"--program=~/{odd}")
    try:
        first = operator.report("up", *start, "--", "--name", odd)
        again = operator.report("up", *start)
        changed = operator.report("up", *start, "--", "--log=debug")
        assert all("options were not applied" in each["detail"] for each in changed)
        assert all("no node was started in" in e["detail"] for e in operator.report("down", HOSTS))
        assert [each["status"]["name"] for each in first] == [odd] * 3
        assert [each["status"]["id"] for each in again] == [each["status"]["id"] for each in first]
        assert {each["detail"] for each in again} == {"it was already running"}
    finally:
        operator.report("down", *where)
    assert {each["state"] for each in operator.report("status", *start, code=1)} == {"stopped"}
    assert not (operator.home / "run").exists()
    secret = operator.home / ".local/state/starling/cluster.secret"
    assert secret.stat().st_mode & 0o077 == 0
    assert secret.read_text().strip() not in (operator.home / "arguments").read_text()


def test_each_failure_names_its_host_and_cause(operator: Operator) -> None:
    missing, away = operator.report("up", "--hosts=127.0.0.1,ann@away", "--program=absent", code=1)
    assert (missing["state"], away["state"], away["name"]) == ("failed", "unreachable", "away")
    assert "there is no program 'absent'" in missing["detail"]
    assert "no route to ann@away" in away["detail"]
    start = ("--hosts=127.0.0.1", f"--program={operator.program}")
    (refused,) = operator.report("up", *start, "--", "--log=loud", code=1)
    assert "--log must be" in refused["detail"]
    (mistyped,) = operator.report("up", *start, "--", "--lgo", code=1)
    assert "has no option --lgo" in mistyped["detail"]


def test_up_says_when_it_founds_a_mesh(operator: Operator) -> None:
    start = ("--hosts=127.0.0.1", f"--program={operator.program}")
    try:
        assert "founded a new mesh" in operator.run("up", *start).stderr
        operator.report("down", start[0])
        assert "founded a new mesh" not in operator.run("up", *start).stderr
    finally:
        operator.report("down", start[0])


def test_host_files_of_mpi_and_slurm_are_read(operator: Operator) -> None:
    text = "# rack 1\r\na slots=4 max_slots=8\r\n\r\nb:2 # MPICH\r\na\r\ngpu[08-10,3],c*2\r\n"
    (file := operator.home / "hosts").write_text(text, encoding="utf-8-sig")
    names = [each["name"] for each in operator.report("status", f"--hostfile={file}", code=1)]
    assert names == ["a", "b", "gpu08", "gpu09", "gpu10", "gpu3", "c"]
    file.write_text(text, encoding="utf-16-le")
    assert "iconv" in operator.run("status", f"--hostfile={file}").stderr


@pytest.mark.parametrize("host", ["-oProxyCommand=x", "a;b", "$(a)", "a:7847", "n[2-1]", "../a"])
def test_a_malformed_host_is_refused_before_ssh_runs(operator: Operator, host: str) -> None:
    done = operator.run("up", f"--hosts=fine,{host}")
    assert done.returncode == 2
    assert f"invalid host '{host}'" in json.loads(done.stderr)["message"]
    assert not (operator.home / "arguments").exists()
