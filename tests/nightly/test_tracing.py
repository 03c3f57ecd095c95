"""One request through agents in Python, shell and C++ on five nodes, and its spans in a collector.

The tests build the C++ agent in the program's build directory, unless STARLING_TRACING_AGENT names
it. They build the OpenTelemetry Collector once, from the Go modules that collector/ pins.
"""

import os
import re
import socket
import subprocess
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path
from typing import Any

import pytest
import starling
from starling.testing import PrivateMesh

from hosts import wait_for
from network import Unsupported, require

COLLECTOR = Path.home() / ".cache/starling/otelcol-0.165.0"
CONFIGURATION = """
receivers: {otlp: {protocols: {http: {endpoint: "127.0.0.1:PORT"}}}}
exporters: {debug: {verbosity: detailed}}
service:
  telemetry: {metrics: {level: none}}
  pipelines: {traces: {receivers: [otlp], exporters: [debug]}}
"""
REASON = "customer o-17 complained"


@contextmanager
def running(*words: Any, **options: Any) -> Iterator[None]:
    with subprocess.Popen(words, **options) as process:
        try:
            yield
        finally:
            process.kill()


def cpp_agent(program: Path) -> Path:
    if given := os.environ.get("STARLING_TRACING_AGENT"):
        return Path(given)
    if not (program.parent / "CMakeCache.txt").exists():
        raise Unsupported(f"{program.parent} is not a build directory")
    subprocess.run(["cmake", "--build", program.parent, "--target", "tracing_agent"], check=True)
    return program.parent / "tests/tracing_agent"


def collector_program() -> Path:
    if not COLLECTOR.exists():
        require("go")
        build = ["go", "build", "-gcflags=all=-N -l", "-ldflags=-s -w", "-o", str(COLLECTOR), "."]
        environment = {**os.environ, "CGO_ENABLED": "0"}
        subprocess.run(build, cwd=Path(__file__).parent / "collector", env=environment, check=True)
    return COLLECTOR


@pytest.fixture(scope="module")
def mesh(program: Path) -> Iterator[PrivateMesh]:
    """A mesh through which the request has passed. The fifth node takes no part in it."""
    agent = cpp_agent(program)
    with ExitStack() as stack:
        stack.enter_context(pytest.MonkeyPatch.context()).setenv("STARLING_PROGRAM", str(program))
        mesh = stack.enter_context(PrivateMesh(5))
        support = stack.enter_context(mesh.connect_sync("support", node=1))
        pricing = stack.enter_context(mesh.connect_sync("pricing", node=2))

        @pricing.skill("discount")
        def discount(order: str) -> Any:
            return pricing.offer("approve", order)

        script = '"$0" task offer book 24 --as approver --wait'
        shell = (program, "run", "--skill", "approve", "--as", "approver", "--", "sh", "-c", script)
        for node, words in (3, (*shell, program)), (4, (agent,)):
            environment = {**mesh.environment, "STARLING_NODE": mesh.address(node)}
            stack.enter_context(running(*words, env=environment))
        with support.trace(REASON):
            support.offer("discount", "o-17", within=60)
        yield mesh


def story_at(mesh: PrivateMesh, node: int) -> starling.Story:
    with mesh.connect_sync("reader", node=node) as reader:
        return wait_for("the story", lambda: (s := reader.why("invoice/o-17")).complete and s)


def test_one_request_through_three_languages_is_one_story_at_every_node(mesh: PrivateMesh) -> None:
    for node in range(1, 6):
        story = story_at(mesh, node)
        chain = [step for step in story if step.main and step.kind not in ("bid", "award")]
        assert [(step.agent, step.kind, step.node) for step in chain] == [
            ("support", "trace", "dev-1"),
            ("support", "offer", "dev-1"),
            ("pricing", "attempt", "dev-2"),
            ("pricing", "offer", "dev-2"),
            ("approver", "attempt", "dev-3"),
            ("approver", "offer", "dev-3"),
            ("billing", "attempt", "dev-4"),
            ("billing", "write", "dev-4"),
        ]
        assert (chain[0].reason, chain[-1].reason) == (REASON, "retention offer")
        assert len({step.trace for step in story}) == 1
    print(mesh.run("why", "invoice/o-17").stdout)


def test_the_opentelemetry_collector_accepts_every_span(mesh: PrivateMesh, tmp_path: Path) -> None:
    with socket.create_server(("127.0.0.1", 0)) as free:
        port = free.getsockname()[1]
    configuration, log = tmp_path / "collector.yaml", tmp_path / "collector.log"
    configuration.write_text(CONFIGURATION.replace("PORT", str(port)))
    story = story_at(mesh, 5)
    with (
        log.open("w") as file,
        running(collector_program(), "--config", configuration, stderr=file),
    ):
        wait_for("the collector", lambda: re.search("Everything is ready|Error:", log.read_text()))
        assert "Error:" not in log.read_text()
        sent = mesh.run("why", "invoice/o-17", "--otlp", "--collector", f"http://localhost:{port}")
        assert sent.returncode == 0, sent.stderr
        wait_for("the spans", lambda: all(step.id in log.read_text() for step in story))
    pattern = r"Trace ID +: (\w+)\n +Parent ID +: (\w*)\n +ID +: (\w+)"
    spans = {id: (trace, parent) for trace, parent, id in re.findall(pattern, log.read_text())}
    for step in story:
        assert spans[step.id] == (step.trace, "".join(step.causes[:1]))
    services = set(re.findall(r"-> service\.name: Str\((\w+)\)", log.read_text()))
    assert services >= {"support", "pricing", "approver", "billing"}
