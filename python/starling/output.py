"""Reading what the handler of a task emits."""

from __future__ import annotations

from collections.abc import AsyncGenerator
from contextlib import aclosing
from dataclasses import dataclass, field
from typing import Any

from .errors import error_of
from .transport.session import Session
from .transport.wire import path_of, query_of


@dataclass(slots=True)
class OutputQuestion:
    """A question on which a task waits, directly or through a vote."""

    id: str  # for `answer_question` and `question`
    text: str
    options: list[str]
    to: str  # the only person who may answer; "" if any person may
    open: bool  # False: the task no longer waits for it


@dataclass(slots=True)
class Chunk:
    """A chunk of a task's output, or a marker that takes back the chunks from `index` on.

    Only `output(..., subtasks=True)` sets the fields from `task` on. An item with a `question` or a
    `failure` is no chunk, and its `data` is "".
    """

    data: Any  # what the handler emitted; "" in a marker
    index: int  # the number of valid chunks before it
    void: bool  # it is a marker
    step: str  # that emitted it; "" outside steps
    cursor: str  # pass it as `after` to resume, at any node
    task: str = ""  # the id of the task whose chunks `index` counts; "": the marker voids all items
    skill: str = ""  # of that task
    agent: str = ""  # of its last run; "" if that is unknown
    question: OutputQuestion | None = None  # the task waits for a person, or no longer does
    failure: str = ""  # of a subtask: "dead_lettered", "task_cancelled" or "output_gone"


@dataclass(slots=True)
class OutputCollector:
    """Keeps what is valid of an output, with or without subtasks."""

    chunks: list[Chunk] = field(default_factory=list)  # in the order of their arrival
    questions: dict[str, OutputQuestion] = field(default_factory=dict)  # the open ones, by id

    def add(self, chunk: Chunk) -> None:
        """Applies the next item that `output` has yielded."""
        if chunk.question and chunk.question.open:
            self.questions[chunk.question.id] = chunk.question
        elif chunk.question:
            self.questions.pop(chunk.question.id, None)
        elif chunk.void:
            self.chunks = [each for each in self.chunks if not _voids(chunk, each)]
            if not chunk.task:
                self.questions.clear()
        elif not chunk.failure:
            self.chunks.append(chunk)

    def text(self, task: str | None = None) -> str:
        """Joins the chunks that are strings, of all tasks or of the one with this `chunk.task`."""
        chosen = (each.data for each in self.chunks if task in (None, each.task))
        return "".join(data for data in chosen if isinstance(data, str))


def _voids(marker: Chunk, chunk: Chunk) -> bool:
    return marker.task in ("", chunk.task) and chunk.index >= marker.index


def _chunk_of(item: dict[str, Any]) -> Chunk:
    chunk = Chunk(item["data"], item["index"], item["void"], item["step"], item["cursor"])
    if "task" in item:
        chunk.task, chunk.skill, chunk.agent = item["task"], item["skill"], item["agent"]
        chunk.failure = item.get("failure", "")
    if asked := item.get("question"):
        chunk.question = OutputQuestion(
            asked["id"], asked["text"], asked["options"], asked["to"], asked["open"]
        )
    return chunk


class Outputs(Session):
    """The output of tasks."""

    async def output(
        self, id: str, *, after: str | None = None, subtasks: bool = False
    ) -> AsyncGenerator[Chunk, None]:
        """Yields the chunks of a task in order, until the task is done.

        If a step or an attempt runs again and emits something else, a chunk with `void` follows.
        Keep only the first `chunk.index` chunks then. The loop continues when the node restarts.

        Args:
            id: The id of the task, or the `id` that it was offered with.
            after: The `cursor` of the last chunk that the reader has. The default is the start.
            subtasks: Also yield the chunks of its subtasks at any depth, and the questions for
                which the tasks wait. `chunk.index` then counts the chunks of `chunk.task`.

        Raises:
            NotFound: The mesh has no such task.
            DeadLettered: The task failed permanently. Its chunks are yielded first.
            TaskCancelled: The task was cancelled.
            OutputGone: The task is done, but no voter has its output any more.
            TreeTooLarge: The task has too many subtasks for one stream.
        """

        def target() -> str:
            return path_of("watch", "output", id) + query_of({"after": after, "subtasks": subtasks})

        async with aclosing(self._node.events(target)) as events:
            async for name, item in events:
                if name == "chunk":
                    after = item["cursor"]
                    yield _chunk_of(item)
                elif name == "end":
                    return
                elif name == "error":
                    raise error_of(400, item)
