"""`starling run` when the award of a retry arrives before the response to its failure report."""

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
                assert await mesh.offer("overtaken-run", within=10, backoff_max_ms=1) == 7
            finally:
                worker.kill()
    assert awarded_again.is_set()
