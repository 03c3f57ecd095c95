"""starling cluster up, status and down through OpenSSH (openssh-server and openssh-client)."""

import json
import shutil
import time
from pathlib import Path
from typing import Any

import pytest

from hosts import Host, Network, wait_for
from network import require

HOSTS = "a,b,c,d,e"


def serve_ssh(host: Host, key: Path) -> None:
    settings = {
        "ListenAddress": host.address,
        "HostKey": key,
        "AuthorizedKeysFile": f"{key}.pub",
        "StrictModes": "no",
        "PidFile": "none",
        "SetEnv": " ".join(f"{name}={value}" for name, value in host.environment.items()),
    }
    host.write("/etc/ssh/sshd_config", "".join(f"{k} {v}\n" for k, v in settings.items()))
    host.run("mkdir", "/run/sshd")
    sshd = host.start(shutil.which("sshd") or "sshd", "-D", "-e")
    wait_for("sshd", lambda: "Server listening" in sshd.output())


@pytest.fixture
def laptop(network: Network) -> Host:
    """The operator's host, from which root can log in to the hosts a to f."""
    require("sshd", "ssh", "ssh-keygen")
    laptop, *servers = network.add("laptop", *"abcdef")
    key = laptop.home / ".ssh" / "id_ed25519"
    key.parent.mkdir()
    for host in network.hosts:
        host.run("sed", "-i", f"s|^root:.*|root:*:0:0::{host.home}:/bin/sh|", "/etc/passwd")
    laptop.run("ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", key)
    laptop.write("/etc/ssh/ssh_config", "")
    laptop.write(".ssh/known_hosts", f"{HOSTS},f {key.with_suffix('.pub').read_text()}")
    for host in servers:
        serve_ssh(host, key)
    return laptop


def cluster(laptop: Host, *words: str, code: int = 0) -> dict[str, Any]:
    done = laptop.run("starling", "cluster", *words, "--json", check=False)
    assert done.returncode == code, done.stdout + done.stderr
    return {each["name"]: each for each in json.loads(done.stdout)["items"]}


def ids(report: dict[str, Any]) -> dict[str, str]:
    return {name: each["status"]["id"] for name, each in report.items()}


def test_five_hosts_serve_after_one_command(network: Network, laptop: Host) -> None:
    _, a, *_, e, f = network.hosts
    began = time.monotonic()
    first = cluster(laptop, "up", "--hosts", HOSTS)
    print(f"five hosts served {time.monotonic() - began:.1f} s after the command began")
    assert [each["status"]["alive"] for each in first.values()] == [5] * 5
    a.run("starling", "register", "cas", "greeting", "hello", "--if-version", "0")
    assert e.run("starling", "register", "get", "greeting").stdout == "hello\n"

    secret = (laptop.home / ".local/state/starling/cluster.secret").read_text().strip()
    processes = a.run("sh", "-c", "cat /proc/[0-9]*/cmdline /proc/[0-9]*/environ", check=False)
    assert "--peers" in processes.stdout
    assert secret not in processes.stdout
    files = [path for path in a.home.rglob("*") if path.is_file() and not path.is_symlink()]
    assert not [path for path in files if secret.encode() in path.read_bytes()]

    laptop.write("hostfile", "# MPI\na slots=4\nb:2\nb:2\nroot@c\nd\ne\nf\n")
    grown = cluster(laptop, "up", "--hostfile", "hostfile")
    assert ids(grown) == ids(first) | {"f": f.status()["id"]}
    assert grown["a"]["detail"] == "it was already running"

    cluster(laptop, "down", "--hostfile", "hostfile")
    assert cluster(laptop, "status", "--hosts", HOSTS, code=1)["e"]["state"] == "stopped"
    assert ids(cluster(laptop, "up", "--hostfile", "hostfile")) == ids(grown)
    assert f.run("starling", "register", "get", "greeting").stdout == "hello\n"


def test_each_failure_names_its_host_and_cause(network: Network, laptop: Host) -> None:
    *_, d, e, f = network.hosts
    (d.home / "bin" / "starling").unlink()
    d.run("sh", "-c", "! command -v starling || mount --bind /dev/null $(command -v starling)")
    e.run("ip", "link", "set", "eth0", "down")
    blocker = f.start("python3", "-um", "http.server", "7847")
    wait_for("the port", lambda: "Serving" in blocker.output())
    report = cluster(laptop, "up", "--hosts", f"{HOSTS},f,typo", "--timeout", "20s", code=1)
    assert [report[name]["state"] for name in "abc"] == ["serving"] * 3
    assert "there is no program 'starling'" in report["d"]["detail"]
    assert "connect to host e port 22" in report["e"]["detail"]
    assert "7847" in report["f"]["detail"]
    assert "Could not resolve hostname typo" in report["typo"]["detail"]
