"""`starling run` when the next award of a task arrives while it still handles its last report."""

from __future__ import annotations

import asyncio
import subprocess
from contextlib import closing, suppress
from pathlib import Path

import starling
from starling.testing import PrivateMesh


async def test_starling_run_executes_a_retry_that_overtakes_its_report(
    dev: PrivateMesh, tmp_path: Path
) -> None:
    awarded_again = asyncio.Event()

    async def relay(client: asyncio.StreamReader, to_client: asyncio.StreamWriter) -> None:
        """Holds back the response to a failure report until the next award has passed."""
        node, to_node = await asyncio.open_unix_connection(dev.address().removeprefix("unix:"))
        requests = bytearray()

        async def send_requests() -> None:
            with closing(to_node), suppress(ConnectionError):
                while data := await client.read(65536):
                    requests.extend(data)
                    to_node.write(data)

        sending = asyncio.create_task(send_requests())
        with closing(to_client), suppress(ConnectionError):
            while data := await node.read(65536):
                if b"/fail " in requests:
                    await awarded_again.wait()
                    await asyncio.sleep(0.1)  # so that the worker reads the award first
                to_client.write(data)
                if b'"attempt":2' in data:
                    awarded_again.set()
        await sending

    socket = tmp_path / "relay"
    script = "test -e failed && echo 7 || { touch failed; exit 75; }"
    command = [dev.program, "run", "--skill", "overtaken-run", "--node", f"unix:{socket}"]
    async with await asyncio.start_unix_server(relay, socket), starling.connect() as mesh:
        with subprocess.Popen([*command, "--", "sh", "-c", script], cwd=tmp_path) as worker:
            try:
                assert await mesh.offer("overtaken-run", within=10, backoff_max=0.001) == 7
            finally:
                worker.kill()
    assert awarded_again.is_set()


async def test_starling_run_submits_a_saved_result_to_an_award_that_overtakes_its_refusal(
    tmp_path: Path,
) -> None:
    awarded, refused, awarded_again = asyncio.Event(), asyncio.Event(), asyncio.Event()

    async def forward(source: asyncio.StreamReader, target: asyncio.StreamWriter) -> None:
        with closing(target), suppress(ConnectionError):
            while data := await source.read(65536):
                target.write(data)
                if b"event: task" in data:
                    (awarded_again if refused.is_set() else awarded).set()

    async def relay(client: asyncio.StreamReader, to_client: asyncio.StreamWriter) -> None:
        """Delivers the second award while the worker looks up the task of its refused result."""
        with closing(to_client), suppress(OSError):
            request = await client.read(65536)
            if b"/v1/serve" in request and awarded.is_set():
                await refused.wait()
            if request.startswith(b"GET /v1/tasks/"):
                refused.set()
                await awarded_again.wait()
                await asyncio.sleep(0.1)  # so that the worker reads the award first
            node, to_node = await asyncio.open_unix_connection(own.address().removeprefix("unix:"))
            to_node.write(request)
            await asyncio.gather(forward(client, to_node), forward(node, to_client))

    socket = tmp_path / "relay"
    script = "echo run >> runs; until test -e go; do sleep 0.05; done; echo 7"
    words = ["run", "--skill", "saved", "--node", f"unix:{socket}", "--", "sh", "-c", script]
    with PrivateMesh(1) as own:
        async with await asyncio.start_unix_server(relay, socket), own.connect() as mesh:
            with subprocess.Popen([own.program, *words], cwd=tmp_path, env=own.environment) as run:
                try:
                    task = await mesh.offer("saved", wait=False)
                    await awarded.wait()
                    await asyncio.to_thread(own.restart, 1)
                    (tmp_path / "go").touch()
                    assert await mesh.result(task.id, timeout=30) == 7
                finally:
                    run.kill()
    assert awarded_again.is_set()
    assert (tmp_path / "runs").read_text() == "run\n"
