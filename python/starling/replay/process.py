"""Runs the user's code in a child process (child.py), so that no handler can end the check.

The child replays a batch of tasks concurrently. If it dies or stops responding, the tasks that it
has not answered are replayed one at a time, which shows whose handler is to blame.
"""

from __future__ import annotations

import asyncio
import signal
import socket
import subprocess
import sys
from collections.abc import AsyncIterator
from contextlib import suppress

from ..codec.values import from_json, to_json
from ..errors import Failed
from ..records import Document
from .verdicts import Verdict

TICK = 0.1  # seconds; time is counted in ticks, so that a paused machine causes no timeout
LINE_MAX = 1 << 30
SHUTDOWN_WITHIN = 30.0  # seconds for the shutdown hooks

_MAIN = "import sys; sys.path[:] = sys.argv[2:]; from starling.replay.child import main; main()"


class _LostError(Exception):
    def __init__(self, verdict: Verdict) -> None:
        self.verdict = verdict


class Replayer:
    """`options` are those of child.serve()."""

    def __init__(self, options: Document) -> None:
        self._options = options
        self._process: subprocess.Popen[bytes] | None = None

    async def start(self) -> Document:
        """Returns the agent's `name`, `node` and `skills`. Raises Failed if it does not load."""
        ours, theirs = socket.socketpair()
        with theirs:
            # Standard output belongs to the report, and Ctrl-C to this process.
            self._process = subprocess.Popen(
                [sys.executable, "-B", "-c", _MAIN, str(theirs.fileno()), *sys.path],
                stdin=subprocess.DEVNULL,
                stdout=2,
                pass_fds=[theirs.fileno()],
                process_group=0,
            )
        self._reader, self._writer = await asyncio.open_connection(sock=ours, limit=LINE_MAX)
        self._writer.write(to_json(self._options) + b"\n")
        line = b""
        with suppress(ConnectionError):
            line = await self._reader.readline()
        if not line:
            end = await self._kill(SHUTDOWN_WITHIN)
            raise Failed(f"{self._options['target']} {end} while it was loaded", "see its output")
        loaded: Document = from_json(line)
        if "error" in loaded:
            await self._kill()
            raise Failed(loaded["error"], loaded["hint"])
        return loaded

    async def verdicts(self, batch: dict[str, bytes]) -> AsyncIterator[tuple[str, Verdict]]:
        """`batch` has the assignments by the ids of their tasks."""
        left = dict(batch)
        try:
            async for id, verdict in self._replay(batch):
                left.pop(id, None)
                yield id, verdict
        except _LostError as lost:
            for id, line in left.items():
                if len(batch) == 1:
                    yield id, lost.verdict
                else:
                    async for each in self.verdicts({id: line}):
                        yield each

    async def _replay(self, batch: dict[str, bytes]) -> AsyncIterator[tuple[str, Verdict]]:
        if self._process is None:
            await self.start()
        self._writer.write(b"".join(batch.values()))
        count, is_stuck = 0, False
        while count < len(batch):
            if said := await self._next_message():
                count, is_stuck = count + 1, is_stuck or said["is_stuck"]
                yield said["id"], Verdict(**said["verdict"])
        if is_stuck:  # code that has not stopped would slow the next tasks down
            await self.close()

    async def _next_message(self) -> Document:
        """The child sends an empty one at each tick."""
        seconds = self._options["timeout"]
        reading = asyncio.create_task(self._reader.readline())
        try:
            for _ in range(round(seconds / TICK) + 1):
                if (await asyncio.wait([reading], timeout=TICK))[0]:
                    break
            else:
                await self._kill()
                raise _LostError(Verdict("unknown", f"blocks the event loop for {seconds:g} s"))
            with suppress(ConnectionError):
                if (line := reading.result()).endswith(b"\n"):
                    message: Document = from_json(line)
                    return message
        finally:
            reading.cancel()
        raise _LostError(Verdict("fails", f"its process {await self._kill(SHUTDOWN_WITHIN)}"))

    async def close(self) -> None:
        """Lets the shutdown hooks run."""
        if self._process is not None:
            with suppress(OSError):
                self._writer.write_eof()
            await self._kill(SHUTDOWN_WITHIN)

    async def _kill(self, patience: float = 0.0) -> str:
        """Returns how the process has ended."""
        process, self._process = self._process, None
        assert process is not None
        try:
            for _ in range(round(patience / 0.01)):
                if process.poll() is not None:
                    break
                await asyncio.sleep(0.01)
        finally:
            process.kill()
            code = process.wait()
            self._writer.close()
        return f"exits with code {code}" if code >= 0 else f"dies ({signal.strsignal(-code)})"

    async def abort(self) -> None:
        if self._process is not None:
            await self._kill()
