"""The node as a service: its reports to systemd, `doctor`, and the files in packaging/."""

from __future__ import annotations

import json
import os
import re
import signal
import socket
import subprocess
import tempfile
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path
from typing import Any

import pytest
from conftest import PATIENCE

import starling
from starling.transport import places

PACKAGING = Path(__file__).parents[3] / "packaging"
CHECKS = ["node", "reachability", "quorum", "clocks", "disk", "storage", "versions", "certificate"]


def run(*words: str | Path) -> subprocess.CompletedProcess[str]:
    command = [os.environ["STARLING_PROGRAM"], *words]
    return subprocess.run(command, capture_output=True, text=True, timeout=PATIENCE)


class Service:
    """A node whose NOTIFY_SOCKET is a socket of the test."""

    def __init__(self, process: subprocess.Popen[bytes], inbox: socket.socket, node: str) -> None:
        self.process, self.inbox, self.node = process, inbox, node

    def until(self, start: str) -> list[str]:
        """Returns the next messages, up to the first that begins with `start`."""
        messages = [self.inbox.recv(4096).decode()]
        while not messages[-1].startswith(start):
            messages.append(self.inbox.recv(4096).decode())
        return messages

    def doctor(self, *options: str) -> tuple[int, dict[str, Any]]:
        done = run("doctor", "--node", self.node, "--json", *options)
        return done.returncode, json.loads(done.stdout)


@contextmanager
def service(*options: str | Path, abstract: bool = False, **variables: str) -> Iterator[Service]:
    with ExitStack() as stack:
        folder = stack.enter_context(tempfile.TemporaryDirectory())
        inbox = stack.enter_context(socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM))
        inbox.settimeout(PATIENCE)
        address = f"{'@' if abstract else ''}{folder}/notify"
        inbox.bind(address.replace("@", "\0"))
        node = f"unix:{folder}/node.sock"
        words = ["node", "--dir", f"{folder}/node", "--http", node, "--log", "off", *options]
        process = subprocess.Popen(
            [os.environ["STARLING_PROGRAM"], *words],
            env={"XDG_RUNTIME_DIR": folder, "NOTIFY_SOCKET": address, **variables},
            stdout=subprocess.DEVNULL,
        )
        stack.callback(process.wait)
        stack.callback(process.kill)
        yield Service(process, inbox, node)


@pytest.fixture(scope="module")
def node() -> Iterator[Service]:
    with service("--api", "127.0.0.1:0") as started:
        started.until("READY=1")
        yield started


def test_a_node_reports_readiness_progress_and_its_stop() -> None:
    with service(abstract=True, WATCHDOG_USEC="400000") as node:
        status = node.until("READY=1")[-2]
        assert status == "STATUS=ready; members alive: 1; voters available: 1 of 1"
        assert run("status", "--node", node.node, "--wait").returncode == 0
        assert "READY=1" not in node.until("WATCHDOG=1") + node.until("WATCHDOG=1")
        node.process.send_signal(signal.SIGTERM)
        node.until("STOPPING=1")
        assert node.process.wait(PATIENCE) == 0


def test_a_node_ignores_the_watchdog_of_another_process() -> None:
    with service(WATCHDOG_USEC="400000", WATCHDOG_PID=str(os.getpid())) as node:
        messages = node.until("READY=1")
        node.process.send_signal(signal.SIGTERM)
        assert "WATCHDOG=1" not in messages + node.until("STOPPING=1")


def test_a_founder_reports_whom_it_waits_for_and_is_not_ready(tmp_path: Path) -> None:
    assert run("cluster", "secret", "--out", tmp_path / "secret").returncode == 0
    with socket.socket() as absent, socket.socket(type=socket.SOCK_DGRAM) as silent:
        absent.bind(("127.0.0.1", 0))
        silent.bind(absent.getsockname())
        founder = f"127.0.0.1:{absent.getsockname()[1]}"
        options = ["--peers", founder, "--bind", "127.0.0.1:0"]
        with service("--secret-file", tmp_path / "secret", *options) as node:
            *before, status = node.until("STATUS=waiting")
            assert founder in status
            assert "READY=1" not in before


def test_doctor_reports_every_check_as_json_and_as_text(node: Service) -> None:
    code, diagnosis = node.doctor()
    assert code == 0, diagnosis
    assert list(dict.fromkeys(each["check"] for each in diagnosis["items"])) == CHECKS
    text = run("doctor", "--node", node.node).stdout
    assert re.search(r"^ok +quorum +1 of 1 voters are available.*\n +-> a mesh needs", text, re.M)
    assert run("doctor", "--node", node.node + ".absent").returncode == 3


@pytest.mark.parametrize(
    ("options", "size"), [((), "1 MiB"), (("--history-size", "256M"), "64 MiB")]
)
def test_the_policy_sizes_the_event_log_unless_the_node_has_a_history_size(
    options: tuple[str, ...], size: str, tmp_path: Path
) -> None:
    (tmp_path / "policy.json").write_text('{"storage": {"events": "1M"}}')
    with service(*options) as node:
        node.until("READY=1")
        assert run("apply", "-f", tmp_path / "policy.json", "--node", node.node).returncode == 0
        assert f"events: 0 B of {size}\n" in run("doctor", "--node", node.node).stdout


def test_a_stream_that_resumes_after_deleted_events_is_told_first() -> None:
    with service("--history-size", "1M") as node:
        node.until("READY=1")
        with starling.connect_sync("shop", node=node.node, timeout=PATIENCE) as mesh:
            for _ in range(40):
                mesh.publish("log", "x" * 30_000)
        with socket.socket(socket.AF_UNIX) as line:
            line.settimeout(PATIENCE)
            line.connect(node.node.removeprefix("unix:"))
            line.sendall(b"GET /v1/events/stream?type=log&after=1 HTTP/1.1\r\nHost: n\r\n\r\n")
            names = (each for each in line.makefile("rb") if each.startswith(b"event:"))
            assert [next(names).split()[1] for _ in range(2)] == [b"gap", b"event"]


def test_alerts_and_dashboard_use_only_metrics_that_exist(node: Service) -> None:
    with starling.connect_sync("metrics", node=node.node, timeout=PATIENCE) as mesh:
        mesh.on("sample", group="sample")(lambda event: None)
        mesh.ready()
        mesh.publish("sample", seen_by=["sample"], timeout=PATIENCE)
        exported = run("metrics", "--node", node.node).stdout
    version = json.loads(run("version", "--json").stdout)
    labels = f'version="{version["version"]}",protocol="{version["wire_version"]}"'
    assert f"\nstarling_build_info{{{labels}}} 1\n" in exported
    assert "\nstarling_ready 1\n" in exported
    for file in "prometheus/alerts.yml", "grafana/dashboard.json":
        used = re.findall(r'starling_\w+(?:\{event="[^"]*"\})?', (PACKAGING / file).read_text())
        assert len(used) > 10
        for metric in used:
            assert re.search(rf"^{re.escape(metric)}[ {{]", exported, re.M), f"{file}: {metric}"


def test_the_service_files_use_only_options_that_exist() -> None:
    commands = {each["name"]: each for each in json.loads(run("help", "--json").stdout)["items"]}
    known = {each["name"] for each in commands["node"]["options"]}
    for file, pattern in {
        "systemd/starling.service": r" --([a-z-]+) ",
        "systemd/node.conf": r"^#([a-z-]+) = ",
        "container/Dockerfile": r'"--([a-z-]+)", ',
        "container/compose.yaml": r"- --([a-z-]+)=",
        "kubernetes/starling.yaml": r"- --([a-z-]+)=",
    }.items():
        used = set(re.findall(pattern, (PACKAGING / file).read_text(), re.M))
        assert used, file
        assert used <= known, file


def test_the_node_of_the_service_is_the_last_resort(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    for variable in "STARLING_NODE", "STARLING_DEV", "XDG_RUNTIME_DIR":
        monkeypatch.delenv(variable, raising=False)
    monkeypatch.setattr(places, "_runtime_dirs", lambda dev: [])
    monkeypatch.setattr(places, "SERVICE_DIR", tmp_path / "service")
    with pytest.raises(starling.NoNode):
        places.node_place()
    places.SERVICE_DIR.mkdir()
    assert places.node_place().path == f"{tmp_path}/service/node.sock"
    monkeypatch.setenv("XDG_RUNTIME_DIR", str(tmp_path))
    with pytest.raises(starling.NoNode):
        places.node_place()
