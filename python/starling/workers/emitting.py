"""Sends the chunks that handlers emit. All runs of a connection share one request at a time.

Invariants:
  I1  A run's chunks reach its node in order, and before its next step, wait or report.
  I2  No chunk of a step arrives after the news that this try of the step has failed.
  I3  Under a new award, a run sends again what a replay would emit. The node drops repetitions.
  I4  The node has a run's notices (include/starling/task_output.hpp) before what they concern.
"""

from __future__ import annotations

import asyncio
from collections import deque
from collections.abc import Callable
from contextvars import Context
from typing import Any, NamedTuple
from weakref import WeakValueDictionary

from ..codec.values import to_json
from ..errors import Error, Unknown, error_of
from ..named_errors import ValueTooLong
from ..records import Document
from ..steps.choices import Choices
from ..steps.delivery import Call
from ..transport.local_node import LAST_PAUSE, LocalNode
from .serving import PASSING

CHUNK_BYTES = 64 * 1024
CHUNKS_PER_REQUEST = 1000
REQUEST_BYTES = 128 * 1024
# Seconds between two requests. The first chunk after a pause leaves at once.
LINGER = 0.004
# The event loop needs fewer iterations than this to read a response and write the next request.
TURNS_TO_SEND = 12

LISTS_STEPS = "starling/lists-steps"
FROM_START = "starling/from-start"
FROM_SAVED = "starling/from-saved"


class _Chunk(NamedTuple):
    fields: Document
    step: Call | None
    size: int


def chunk_size(data: Any) -> int:
    """Raises ValueTooLong if a node would refuse the chunk."""
    stored = data.encode(errors="surrogatepass") if isinstance(data, str) else data
    size = len(stored if isinstance(stored, bytes) else to_json(stored))
    if size > CHUNK_BYTES:
        raise ValueTooLong(f"the chunk has {size} bytes, and the limit is 64 KiB", "split it")
    return size


def follows_rejection(assignment: Document) -> bool:
    """Whether the output may have chunks of steps that this run does not reach."""
    return all(assignment.get(field) for field in ("feedback", "steps", "replay"))


def _notice(part: str) -> _Chunk:
    return _Chunk({"data": None, "part": part, "restarts": True}, None, 64)


class RunOutput:
    """The chunks of one run. `is_open` says whether a try of a step may still be recorded."""

    def __init__(
        self,
        node: LocalNode,
        assignment: Document,
        epoch: str,
        choices: Choices,
        is_open: Callable[[Call], bool],
    ) -> None:
        self._task, self._epoch, self._is_open = assignment["id"], epoch, is_open
        self._choices = choices
        self._may_repeat_saved = assignment.get("saved") is not None
        self._origin = FROM_SAVED  # as the node will know it
        self._has_forgotten = False
        self._outbox = _outboxes.get(id(node)) or _outboxes.setdefault(id(node), _Outbox(node))
        self._sent: list[_Chunk] = []  # I3
        self._sending: list[_Chunk] = []
        self._unsent: deque[_Chunk] = deque()
        self._number = 0
        self._done = 0  # counts the chunks that have left the queue
        self._progress = asyncio.Event()
        self._error: Error | None = None
        if follows_rejection(assignment):
            self._unsent.append(_notice(LISTS_STEPS))

    def _tell_origin(self) -> None:
        """I4. Any thread may read the saved value, so this looks before each chunk and request."""
        is_from_start = self._may_repeat_saved and not self._choices.has_read_saved
        if (origin := FROM_START if is_from_start else FROM_SAVED) != self._origin:
            self._origin = origin
            self._unsent.append(_notice(origin))

    def append(self, fields: Document, step: Call | None, size: int) -> None:
        self._tell_origin()
        self._unsent.append(_Chunk(fields, step, size))
        self._outbox.wake(self)

    async def add(self, fields: Document, step: Call | None, size: int) -> None:
        self.raise_refusal()
        self.append(fields, step, size)
        if len(self._unsent) >= CHUNKS_PER_REQUEST:
            await self.flush()
        else:
            await self._outbox.let_send()

    def raise_refusal(self) -> None:
        """Raises, once, the error with which the node has refused an earlier chunk."""
        error, self._error = self._error, None
        if error is not None:
            raise error

    async def flush(self) -> None:
        """I1 and I2. Chunks that other steps add meanwhile do not delay it."""
        self._tell_origin()
        if self._unsent:
            self._outbox.wake(self)
        epoch, until = "", 0
        while True:
            if epoch != self._epoch:
                epoch, until = self._epoch, self._done + len(self._sending) + len(self._unsent)
            if self._done >= until and all(map(self._counts, self._sending)):
                return
            self._progress.clear()
            await self._progress.wait()

    def forget_saved(self) -> None:
        """A run that resumes from the saved value does not emit the handler's chunks again."""
        self._sent = [each for each in self._sent if each.fields.keys() != {"data"}]
        self._has_forgotten = True

    def renew(self, epoch: str) -> None:
        self._epoch = epoch
        self._unsent.extendleft(reversed(self._sent + self._sending))
        self._sent, self._sending = [], []
        if self._has_forgotten:  # what is sent again no longer begins at the start
            self._unsent = deque(x for x in self._unsent if x.fields.get("part") != FROM_START)
            self._may_repeat_saved = False
        self._outbox.wake(self)

    def _counts(self, chunk: _Chunk) -> bool:
        return chunk.step is None or self._is_open(chunk.step)

    def take(self) -> tuple[Document, int]:
        """The run's part of the next request, and its size."""
        size = 0
        while self._unsent and size < REQUEST_BYTES and len(self._sending) < CHUNKS_PER_REQUEST:
            chunk = self._unsent.popleft()
            if self._counts(chunk):
                self._sending.append(chunk)
                size += chunk.size + 64
            else:
                self._done += 1
        self._number += 1
        run = {"task": self._task, "epoch": self._epoch, "number": self._number}
        return run | {"chunks": [each.fields for each in self._sending]}, size + 256

    def acknowledge(self, error: Error | None) -> None:
        self._error = self._error or error
        self._done += len(self._sending)
        self._sent += self._sending
        self._sending = []
        self._progress.set()
        if self._unsent:
            self._outbox.wake(self)


class _Outbox:
    def __init__(self, node: LocalNode) -> None:
        self._node = node
        self._due: dict[RunOutput, None] = {}
        self._sender: asyncio.Task[None] | None = None
        self._lingers_until = 0.0

    async def let_send(self) -> None:
        """Runs the loop until due chunks have left, because a handler may block it afterwards."""
        now = asyncio.get_running_loop().time()
        if now < self._lingers_until:
            return
        self._lingers_until = now + LINGER
        for _ in range(TURNS_TO_SEND):
            if self._due:
                await asyncio.sleep(0)

    def wake(self, run: RunOutput) -> None:
        self._due[run] = None
        if self._sender is None or self._sender.done():
            # Its requests belong to no step and to no trace.
            self._sender = asyncio.create_task(self._send_all(), context=Context())

    async def _send_all(self) -> None:
        loop = asyncio.get_running_loop()
        while self._due:
            began, size, parts = loop.time(), 0, {}
            while self._due and size < REQUEST_BYTES:
                run = next(iter(self._due))
                del self._due[run]
                parts[run], more = run.take()
                size += more
            await self._send(parts)
            await asyncio.sleep(began + LINGER - loop.time())

    async def _send(self, parts: dict[RunOutput, Document]) -> None:
        try:
            reports = await self._post(list(parts.values()))
        except Error as error:
            for run, part in parts.items():  # only the run that has caused the error gets it
                if len(parts) > 1:
                    await self._send({run: part})
                else:
                    run.acknowledge(error)
        else:
            for run, report in zip(parts, reports, strict=True):
                run.acknowledge(error_of(400, report["error"]) if "error" in report else None)

    async def _post(self, runs: list[Document]) -> Any:
        while not self._node.is_closed:
            try:
                answer = await self._node.call("POST", "/v1/output", {"runs": runs}, safe=True)
            except _REPEATED:
                await asyncio.sleep(LAST_PAUSE)
            else:
                return answer["items"]
        return [{} for _ in runs]


_REPEATED = (*PASSING, Unknown)
_outboxes: WeakValueDictionary[int, _Outbox] = WeakValueDictionary()  # by the id of the connection
