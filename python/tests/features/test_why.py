"""Causes through each interface: Python, HTTP, the command line, MCP and OpenTelemetry."""

from __future__ import annotations

import asyncio
import json
import os
import pty
import subprocess
import termios
import threading
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from http.server import BaseHTTPRequestHandler, HTTPServer
from typing import Any

import pytest
from conftest import PATIENCE
from mesh import await_true
from opentelemetry.sdk.trace import TracerProvider

import starling
from starling.testing import PrivateMesh
from starling.tracing import fresh_id

SPAN = "b7ad6b7169203331"


def new_traceparent() -> str:
    return f"00-{fresh_id()}-{SPAN}-01"


def command(dev: PrivateMesh, *words: str, cause: str = "", given: str = "") -> Any:
    return subprocess.run(
        [dev.program, *words],
        env={**dev.environment, "TRACEPARENT": cause},
        input=given,
        capture_output=True,
        text=True,
        timeout=PATIENCE,
        check=False,
    )


def output(dev: PrivateMesh, *words: str, cause: str = "", given: str = "") -> str:
    done = command(dev, *words, cause=cause, given=given)
    assert done.returncode == 0, done.stderr
    return str(done.stdout)


async def chain(mesh: starling.Mesh, thing: str, first: str) -> list[starling.Step]:
    """The steps that led to the thing, once the node knows that they begin with this reason."""
    while True:
        steps = [step for step in await mesh.why(thing) if step.main]
        if steps and steps[0].reason == first:
            return steps
        await asyncio.sleep(0.02)


async def test_causes_pass_through_tasks_events_messages_and_threads(dev: PrivateMesh) -> None:
    async with (
        dev.connect("why-boss") as boss,
        dev.connect("why-worker", node=2) as worker,
        dev.connect("why-clerk", node=3) as clerk,
    ):

        @worker.skill("why-work")
        async def work(data: int) -> None:
            with worker.trace("needs filing"), worker.trace("urgently"):
                await worker.publish("why.worked", data)

        @worker.on("why.worked", group="why-group")
        async def tell(event: starling.Event) -> None:
            await worker.send("why-clerk", event.data)

        @clerk.on_mail
        def file(message: Any) -> None:
            with dev.connect_sync("why-clerk", node=3) as blocking:
                blocking.set(f"why/filed/{message.data}", True)

        async def order(number: int) -> None:
            async with boss.trace(f"order {number}"):
                await boss.offer("why-work", number)

        await worker.ready()
        await asyncio.gather(order(1), order(2))
        for number in (1, 2):
            steps = await chain(boss, f"why/filed/{number}", f"order {number}")
            kinds = [step.kind for step in steps if step.kind not in ("bid", "award")]
            assert " ".join(kinds) == (
                "trace offer attempt trace trace publish handle send receive write"
            )
            assert (steps[0].agent, steps[-1].agent) == ("why-boss", "why-clerk")
            assert len({step.trace for step in steps}) == 1
            assert not steps[1].detail  # the client's random key is not shown
        assert await boss.why("why/never-written") == []


def test_blocking_client_records_a_trace_and_explains_it(dev: PrivateMesh) -> None:
    with dev.connect_sync("ann") as mesh:
        with mesh.trace("blocking") as outer:
            mesh.set("why/blocking", 1)
            with starling.Trace("unrelated") as inner:
                assert inner.id != outer.id
        await_true(lambda: mesh.why("why/blocking").complete)
        story = mesh.why("why/blocking")
    assert [(step.kind, step.trace) for step in story] == [("trace", outer.id), ("write", outer.id)]
    assert story[1].causes == [outer.traceparent.split("-")[2]]


async def test_opentelemetry_spans_are_joined_in_both_directions(dev: PrivateMesh) -> None:
    tracer = TracerProvider(shutdown_on_exit=False).get_tracer("test")
    async with dev.connect("ann") as mesh:

        @mesh.skill("why-span")
        async def work(data: None) -> list[str]:
            with tracer.start_as_current_span("model call") as inner:
                await mesh.set("why/span", 1)
            return [f"{inner.parent.trace_id:032x}", f"{inner.parent.span_id:016x}"]

        with tracer.start_as_current_span("request") as outer:
            parent = await mesh.offer("why-span")
        steps = {step.kind: step for step in await mesh.why("why/span")}
    assert steps["offer"].trace == f"{outer.context.trace_id:032x}"
    assert steps["offer"].causes == [f"{outer.context.span_id:016x}"]
    assert parent == [steps["offer"].trace, steps["attempt"].id]
    assert steps["write"].causes == [steps["attempt"].id]


def test_valid_headers_are_followed_and_invalid_ones_ignored(dev: PrivateMesh) -> None:
    trace = fresh_id()
    valid = [f"00-{trace}-{SPAN}-00", f"cc-{trace}-{SPAN}-01-a-later-field"]
    invalid = [
        *(f"ff-{trace}-{SPAN}-01", f"00-{trace}-{SPAN}-01-more", f"00-{trace}-{SPAN.upper()}-01"),
        *(f"00-{trace}-{'0' * 16}-01", f"00-{'0' * 32}-{SPAN}-01", "nonsense"),
    ]
    curl = ["curl", "-fsS", "--unix-socket", dev.nodes()[0]["socket"], "-XPUT", '-d{"value":1}']
    with dev.connect_sync() as mesh:
        for number, header in enumerate(valid + invalid):
            key = f"why/header/{number}"
            words = [*curl, f"-Htraceparent: {header}", f"http://node/v1/state/{key}"]
            subprocess.run(words, check=True, capture_output=True)
            (step,) = [step for step in mesh.why(key) if step.subject == key]
            assert (step.trace == trace, step.causes) == (
                (True, [SPAN]) if header in valid else (False, [])
            ), header


@pytest.mark.parametrize("mode", ["skill", "on", "on-mail"])
async def test_programs_of_run_continue_the_story(dev: PrivateMesh, mode: str) -> None:
    name = f"why-run-{mode}"
    options = {"skill": [name], "on": [name, "--group", name], "on-mail": []}[mode]
    program = ["sh", "-c", f'"$0" set {name} 1 --as {name} > /dev/null', dev.program]
    words = [dev.program, "run", f"--{mode}", *options, "--as", name, "--", *program]
    with subprocess.Popen(words, env=dev.environment, stdout=subprocess.DEVNULL) as runner:
        try:
            async with dev.connect("ann") as mesh:
                while mode == "on" and name not in output(dev, "group", "ls"):
                    await asyncio.sleep(0.02)
                with mesh.trace(name):
                    await {"skill": mesh.offer, "on": mesh.publish, "on-mail": mesh.send}[mode](
                        name, 1
                    )
                steps = await chain(mesh, name, name)
        finally:
            runner.terminate()
    delivery = {"skill": "attempt", "on": "handle", "on-mail": "receive"}[mode]
    assert [step.kind for step in steps[-2:]] == [delivery, "write"]


def test_commands_and_programs_under_a_lease_continue_a_trace(dev: PrivateMesh) -> None:
    cause = output(dev, "trace", "nightly job", "--as", "cron").strip()
    program = [dev.program, "set", "why/leased", "1", "--as", "job"]
    output(dev, "lease", "run", "why-lease", "--", *program, cause=cause)
    steps = json.loads(output(dev, "why", "why/leased", "--json"))["items"]
    assert [step["main"] for step in steps] == [True] * 3
    assert (steps[0]["reason"], steps[2]["agent"]) == ("nightly job", "job")
    story = output(dev, "why", "why/leased").splitlines()
    assert story[0] == "why/leased: 3 steps by 2 agents"
    assert cause.split("-")[1] in story[1]
    assert [line[0] for line in story[4:7]] == ["*", "*", ">"]
    assert story[4].count("nightly job") == 1
    assert "No steps are known" in output(dev, "why", "why/never-written")
    assert "are intact" in output(dev, "audit", "verify")


def test_a_story_fits_a_terminal_and_cannot_steer_it(dev: PrivateMesh) -> None:
    reason = "\x1b[2J" + "é" * 70 + " and some more words" * 4
    output(dev, "set", "why/wide", "1", "--reason", reason)
    reader, screen = pty.openpty()
    termios.tcsetwinsize(screen, (24, 80))
    subprocess.run([dev.program, "why", "why/wide"], env=dev.environment, stdout=screen, check=True)
    os.close(screen)
    shown = b""
    with open(reader, "rb", buffering=0) as file, suppress(OSError):  # EIO is its end
        while part := file.read(4096):
            shown += part
    piped = output(dev, "why", "why/wide")
    assert max(map(len, shown.decode().splitlines())) <= 80 < max(map(len, piped.splitlines()))
    # On a busy machine, either story may end with a note about a node that did not respond.
    wrapped, whole = (text.partition("No response")[0] for text in (shown.decode(), piped))
    assert "".join(wrapped.split()) == "".join(whole.split())
    assert "\x1b" not in piped


def test_a_task_is_found_by_its_key_and_by_the_digits_that_listings_show(dev: PrivateMesh) -> None:
    output(dev, "task", "offer", "why-unserved", "1", "--id", "why-keyed")
    id = json.loads(output(dev, "task", "cancel", "why-keyed", "--json"))["id"]
    for thing in id, id[:8], "why-keyed":
        await_true(lambda thing=thing: '"kind": "offer"' in output(dev, "why", thing, "--json"))
    assert "No steps are known" in output(dev, "why", "0123456789ab")


def test_mcp_follows_meta_and_tells_the_story(dev: PrivateMesh) -> None:
    def call(name: str, arguments: Any, meta: Any) -> Any:
        params = {"name": name, "arguments": arguments, "_meta": meta}
        line = json.dumps({"jsonrpc": "2.0", "id": 1, "method": "tools/call", "params": params})
        result = json.loads(output(dev, "mcp", "--as", "model", given=line + "\n"))["result"]
        assert not result["isError"], result
        return json.loads(result["content"][0]["text"])

    cause = output(dev, "trace", "the user asked").strip()
    call("state_set", {"key": "why/mcp", "value": 1, "reason": "asked"}, {"traceparent": cause})
    steps = call("why", {"thing": "why/mcp"}, {})["steps"]
    shown = [(step["what"], step.get("reason")) for step in steps]
    assert shown == [("the user asked", None), ("set why/mcp", "asked")]


async def test_tool_calls_belong_to_the_task_that_the_model_holds(dev: PrivateMesh) -> None:
    async def use(name: str, **arguments: Any) -> Any:
        block = {"type": "tool_use", "id": "1", "name": name, "input": arguments}
        return json.loads((await model.call_tool(block))["content"])

    async with dev.connect("ann") as ann, dev.connect("model") as model:
        with ann.trace("for a model"):
            await ann.offer("why-model", wait=False)
        taken = await use("task_take", skill="why-model", wait_seconds=50)
        await use("state_set", key="why/model", value=1)
        await use("task_finish", handle=taken["handle"], result=1)
        steps = await chain(ann, "why/model", "for a model")
    assert [step.kind for step in steps[-2:]] == ["attempt", "write"]


def test_map_counts_effects_and_escapes_names_in_diagrams(dev: PrivateMesh) -> None:
    odd = 'a"]-->b'
    cause = output(dev, "trace", "go", "--as", odd).strip()
    output(dev, "set", "why/mapped", "1", "--as", "why-mapped", cause=cause)
    with dev.connect_sync() as mesh:
        edges = [each for each in mesh.cause_map()["items"] if each["from"] == odd]
    assert [(each["to"], each["count"]) for each in edges] == [("why-mapped", 1)]
    assert odd in output(dev, "map")
    assert '["a#34;]--#62;b"]' in output(dev, "map", "--graph", "mermaid")
    assert '[label="a\\"]-->b"]' in output(dev, "map", "--graph", "dot")
    assert command(dev, "map", "--graph", "png").returncode == 2


@contextmanager
def collector(status: int, body: bytes, received: list[Any]) -> Iterator[str]:
    """Yields the URL of a server that answers one request."""

    class Handler(BaseHTTPRequestHandler):
        def do_POST(self) -> None:
            given = self.rfile.read(int(self.headers["Content-Length"]))
            received.append((self.path, json.loads(given)))
            self.send_response(status)
            self.end_headers()
            self.wfile.write(body)

    with HTTPServer(("127.0.0.1", 0), Handler) as server:
        server.timeout = PATIENCE
        thread = threading.Thread(target=server.handle_request)
        thread.start()
        yield f"http://127.0.0.1:{server.server_port}"
        thread.join()


def test_otlp_is_printed_and_sent_and_a_refusal_is_an_error(dev: PrivateMesh) -> None:
    outer = new_traceparent()
    cause = output(dev, "trace", "export", "--as", "ann", cause=outer).strip()
    output(dev, "set", "why/otlp", "1", "--as", "bob", cause=cause)
    why = ("why", "why/otlp", "--otlp")
    document = json.loads(output(dev, *why))
    first, second = (each["scopeSpans"][0]["spans"][0] for each in document["resourceSpans"])
    assert (first["name"], first["parentSpanId"]) == ("export", SPAN)
    assert (second["traceId"], second["parentSpanId"]) == (outer[3:35], first["spanId"])
    assert int(first["endTimeUnixNano"]) >= int(second["startTimeUnixNano"])

    received: list[Any] = []
    with collector(200, b"{}", received) as url:
        assert "accepted 2 spans" in output(dev, *why, "--collector", url)
    assert received == [("/v1/traces", document)]
    partly = b'{"partialSuccess": {"rejectedSpans": "1", "errorMessage": "too old"}}'
    for status, body in (400, b"too old"), (200, partly):
        with collector(status, body, []) as url:
            refused = command(dev, *why, "--collector", url)
        assert (refused.returncode, "too old" in refused.stderr) == (1, True)
    assert command(dev, *why, "--collector", "nonsense").returncode == 2
