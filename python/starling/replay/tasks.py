"""The unfinished tasks that `python -m starling replay` checks, from a mesh or from a file.

The file has one JSON document in each line: a header, the assignments, and their checksum. A task
that is missing or altered could otherwise make a deploy look safe.
"""

from __future__ import annotations

import asyncio
import hashlib
import os
import tempfile
from collections import deque
from collections.abc import AsyncGenerator, AsyncIterator, Iterable, Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import NamedTuple

from ..codec.values import from_json, to_json
from ..errors import Error, Failed, Invalid, NoQuorum, NotFound, Overloaded, Unknown
from ..mesh import Mesh
from ..named_errors import TaskNotFound
from ..records import Document
from ..transport.backoff import Backoff
from ..transport.wire import path_of, query_of

HEADER = {"starling_replay": 1}
UNFINISHED = "waiting,open,awarded,running,dead"  # a requeue resumes a dead letter
REQUESTS_MAX = 32
SAMPLE = 8  # tasks of a skill whose workers are looked up
TRIES = 6  # of one read


class Listed(NamedTuple):
    id: str
    key: str
    skill: str
    epoch: str  # it tells a durable agent whether the task was requeued
    workers: tuple[str, ...]  # the agents that have run some tasks of its skill
    is_dead: bool = False
    owner_agent: str = ""

    @classmethod
    def of(cls, task: Document, workers: Iterable[str]) -> Listed:
        names = task["id"], task["key"], task["skill"], task["epoch"]
        is_dead = task.get("is_dead") or task.get("state") == "dead"
        owner = task.get("owner_agent") or (task.get("owner") or {}).get("agent", "")
        listed = cls(*names, tuple(workers), is_dead, owner)
        if not all(isinstance(each, str) for each in (*names, *listed.workers)):
            raise ValueError("not a task")
        return listed


class MeshTasks:
    def __init__(self, mesh: Mesh) -> None:
        self._mesh = mesh

    async def listed(self, skills: list[str]) -> list[Listed]:
        """Without skills, it lists the tasks of all. Raises if the listing may lack a task."""
        found: dict[str, Listed] = {}
        begun: dict[str, list[str]] = {}  # by skill
        for skill in skills or [""]:
            query = {"state": UNFINISHED, "skill": skill, "max": 256, "after": ""}
            while True:
                page = await self._read("/v1/tasks" + query_of(query))
                for each in (x for x in page["items"] if x["key"] or x["state"] != "dead"):
                    found[each["id"]] = Listed.of(each, ())
                    if each["executions"] or each["step_count"]:
                        begun.setdefault(each["skill"], []).append(each["id"])
                if not page.get("more"):
                    break
                query["after"] = page["last"]
        workers = {skill: await self._workers_of(ids[:SAMPLE]) for skill, ids in begun.items()}
        return [each._replace(workers=workers.get(each.skill, ())) for each in found.values()]

    async def _workers_of(self, ids: list[str]) -> tuple[str, ...]:
        """A listing omits the attempts."""
        workers: set[str] = set()
        for id in ids:
            with suppress(NotFound):
                task = await self._mesh._node.call("GET", path_of("tasks", id))
                workers.update(each["worker"] for each in task["attempts"])
        return tuple(sorted(workers))

    async def assignments(self, tasks: list[Listed]) -> AsyncGenerator[tuple[Listed, bytes], None]:
        """It leaves out the tasks that have ended since the listing."""
        waiting, reading = deque(tasks), deque[tuple[Listed, asyncio.Task[bytes]]]()
        try:
            while waiting or reading:
                while waiting and len(reading) < REQUESTS_MAX:
                    task = waiting.popleft()
                    reading.append((task, asyncio.create_task(self._assignment_of(task))))
                task, job = reading.popleft()
                if line := await job:
                    yield task, line
        finally:
            for _, job in reading:
                job.cancel()
            await asyncio.gather(*(job for _, job in reading), return_exceptions=True)

    async def _assignment_of(self, task: Listed) -> bytes:
        try:
            assignment = await self._read(path_of("tasks", task.id, "replay"))
        except TaskNotFound:
            return b""
        return to_json(assignment | task._asdict()) + b"\n"

    async def _read(self, path: str) -> Document:
        backoff = Backoff(0.1, 2.0)
        for left in reversed(range(TRIES)):
            try:
                document: Document = await self._mesh._node.call("GET", path)
                if not document.get("partial"):
                    return document
                error: Error = Failed(
                    "the list of tasks may be incomplete, because a node did not respond",
                    "check starling members, and repeat the command",
                )
            except (NoQuorum, Overloaded, Unknown) as passing:
                error = passing
            if left:
                await asyncio.sleep(backoff.take())
        raise error


class FileTasks:
    def __init__(self, path: Path) -> None:
        self._path = path

    async def listed(self, skills: list[str]) -> list[Listed]:
        return [task for task, _ in self._lines() if not skills or task.skill in skills]

    async def assignments(self, tasks: list[Listed]) -> AsyncGenerator[tuple[Listed, bytes], None]:
        wanted = set(tasks)
        for task, line in self._lines():
            if task in wanted:
                yield task, line

    def _lines(self) -> Iterator[tuple[Listed, bytes]]:
        digest, problem = hashlib.sha256(), "it does not begin with the header"
        malformed = suppress(ValueError, LookupError, TypeError, RecursionError)
        with _using(self._path), self._path.open("rb") as file, malformed:
            if from_json(file.readline(100)) == HEADER:
                problem = "it has no tasks and no checksum"
                for number, line in enumerate(file, 2):
                    problem = f"it was cut off or changed, at or before line {number}"
                    if (document := from_json(line)) == {"sha256": digest.hexdigest()}:
                        if not file.read().strip():
                            return
                        problem = f"it goes on after its checksum in line {number}"
                        break
                    digest.update(line := line.strip() + b"\n")
                    yield Listed.of(document, document["workers"]), line
        raise Invalid(
            f"{self._path} is not a complete file of tasks: {problem}",
            "write it with python -m starling replay --save FILE, and do not edit it",
        )


async def save(path: Path, assignments: AsyncIterator[tuple[Listed, bytes]]) -> int:
    """Returns the number of tasks. Only the user can read the file, because it has their data."""
    with _using(path):
        if path.exists() and not path.is_file():
            raise Invalid(f"{path} is not a regular file", "pass the name of a file to --save")
        descriptor, name = tempfile.mkstemp(dir=path.parent, prefix=f".{path.name}.")
        try:
            with os.fdopen(descriptor, "wb") as file:
                count, digest = 0, hashlib.sha256()
                file.write(to_json(HEADER) + b"\n")
                async for _, line in assignments:
                    file.write(line)
                    digest.update(line)
                    count += 1
                file.write(to_json({"sha256": digest.hexdigest()}) + b"\n")
            os.replace(name, path)
        finally:
            Path(name).unlink(missing_ok=True)
    return count


@contextmanager
def _using(path: Path) -> Iterator[None]:
    try:
        yield
    except OSError as error:
        if isinstance(error, Error):
            raise
        raise Invalid(f"{path}: {error.strerror}", "check the path and its permissions") from None
