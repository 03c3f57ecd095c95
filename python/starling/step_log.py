"""The steps of a task, as one run of its handler knows them.

Invariants:
  I1  The handler gets a result only after it is recorded, and in the form that a later run gets.
  I2  A run uses a name once. A name becomes free again if nothing was recorded under it.
"""

from __future__ import annotations

import asyncio
import hashlib
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from contextvars import ContextVar
from typing import Any, Protocol

from .decoding import decoded
from .errors import Error
from .named_errors import StepMalformed, StepRepeated, ValueTooLong
from .records import Document
from .shapes import Shape
from .stored import is_identical
from .values import UNFIT, from_json, snapshot, to_json
from .wire import not_a_string

NAME_BYTES = 256
JSON_MAX = 6 * 16 * 1024 * 1024  # a node may close the connection instead of refusing more
SKILL_IN_NAME = 48  # characters of a skill in the default name of a subtask

# The innermost step whose function is running.
_enclosing: ContextVar[tuple[StepLog, str] | None] = ContextVar("starling_step", default=None)


class Link(Protocol):
    """The way from a run to the mesh. Its coroutines raise CancelledError if the run must stop."""

    async def check(self) -> None:
        """Raises if the run is over."""

    async def enter(self) -> None:
        """The handler works, and has a slot, until leave()."""

    def leave(self) -> None: ...

    async def store(self, action: str, fields: Document) -> None:
        """Records a "step", or does a "save"."""

    async def wait(self, fields: Document) -> Document:
        """Returns the step of a wait that has ended."""

    async def progress(self, note: str) -> bool: ...


class StepLog:
    """It starts from the task's assignment."""

    def __init__(self, assignment: Document, link: Link, agent: str) -> None:
        self.link = link
        self.agent = agent  # that runs the handler
        self.recorded = _steps_in(assignment)
        self.saved: Any = assignment.get("saved")
        self._rejections = len(assignment.get("feedback", ()))
        self._used: set[str] = set()
        self._opened: set[str] = set()  # the names of waits
        self._sent: dict[str, Any] = {}  # the values of steps that the node has not confirmed
        # What the mesh may have as the saved value. It is JSON, as the handler may change `saved`.
        self._saves = [b"null" if self.saved is None else to_json(self.saved)]
        self._saving = asyncio.Lock()  # the last call must win
        self._offers: dict[str, int] = {}

    def continues_as(self, assignment: Document) -> bool:
        """Whether another award of the task has exactly the history that this run has made."""
        steps, saved = _steps_in(assignment), assignment.get("saved")

        def is_own(name: str, step: Document) -> bool:
            if step["kind"] != "step":
                return name in self._opened
            return name in self._sent and is_identical(self._sent[name], step.get("value"))

        return (
            self.recorded.keys() <= steps.keys()
            and all(name in self.recorded or is_own(name, step) for name, step in steps.items())
            and any(is_identical(from_json(each), saved) for each in self._saves)
            and self._rejections == len(assignment.get("feedback", ()))
        )

    async def begin(self, name: str) -> Document | None:
        """Returns the recorded step. Without one, the caller must finish() or abandon() it."""
        await self.link.check()
        step = self._use(name, "step")
        if step is None:
            try:
                await self.link.enter()
            except BaseException:
                self._used.discard(name)
                raise
        return step

    @contextmanager
    def inside(self, name: str) -> Iterator[None]:
        """Encloses the function of a step. A replay skips its offers, so they are counted apart."""
        token = _enclosing.set((self, name))
        try:
            yield
        finally:
            with suppress(ValueError):  # the garbage collector closes coroutines in any context
                _enclosing.reset(token)

    def abandon(self, name: str) -> None:
        self._used.discard(name)
        self.link.leave()

    async def finish(self, name: str, result: Any, shape: Shape | None) -> Any:
        """Records the result, unless it does not fit the shape."""
        try:
            value = as_replayed(f"step {name}: result", result)
            typed = typed_result(name, value, shape)
            self._sent[name] = value
            try:
                await self.link.store("step", {"name": name, "value": value})
            except Error as error:
                if error.changed == "no":
                    del self._sent[name]
                raise
        except BaseException:
            if name not in self._sent:
                self._used.discard(name)
            raise
        finally:
            self.link.leave()
        self.recorded[name] = {"name": name, "kind": "step", "value": self._sent.pop(name)}
        return typed

    async def save(self, state: Any) -> None:
        value = as_replayed("state", state)
        await self.link.check()
        await self.link.enter()
        try:
            async with self._saving:
                self._saves.append(to_json(value))
                await self.link.store("save", {"value": value})
                self.saved, self._saves = value, self._saves[-1:]
        finally:
            self.link.leave()

    async def wait(self, name: str, kind: str, fields: Document) -> Document:
        """Returns the step of the wait, once it has ended."""
        await self.link.check()
        step = self._use(name, kind)
        if step is None:
            self._opened.add(name)
            try:
                step = await self.link.wait({"name": name, "kind": kind, **fields})
            except BaseException:
                self._used.discard(name)
                raise
            self.recorded[name] = step
        return step

    def name_of_call(self, skill: str, payload: Any) -> str:
        """Names a subtask, or a step of a framework. Equal calls are numbered in their order.

        The payload must come from as_replayed(). Stored tasks depend on the form of the name.
        """
        log, step = _enclosing.get() or (None, "")
        call = [skill, payload, step] if log is self else [skill, payload]
        digest = hashlib.sha256(to_json(call)).hexdigest()[:16]
        count = self._offers[digest] = self._offers.get(digest, 0) + 1
        return f"{skill[:SKILL_IN_NAME]}-{digest}-{count}"

    def _use(self, name: str, kind: str) -> Document | None:
        if not isinstance(name, str):
            raise not_a_string("name of a step", name)
        if not 0 < (size := len(name.encode(errors="replace"))) <= NAME_BYTES:
            raise StepMalformed(
                f"invalid step name {name!r:.60}: {size} bytes, expected 1 to {NAME_BYTES}",
                "use a short name, such as turn-3",
                code="E528",
            )
        step = self.recorded.get(name)
        if name in self._used:
            problem = "this run has already used the name"
        elif step is not None and step["kind"] != kind:
            problem = f"an earlier run recorded the kind {step['kind']}, not {kind}, under the name"
        else:
            self._used.add(name)
            return step
        raise StepRepeated(
            f"{problem} {name!r}",
            'give each step and wait its own name, such as f"turn-{n}"',
            code="E529",
        )


def typed_result(name: str, value: Any, shape: Shape | None) -> Any:
    return value if shape is None else decoded(shape, value, "result", f"step {name!r}")


def as_replayed(what: str, value: Any) -> Any:
    """A copy of the value as a node returns it, which also sorts the keys of maps."""
    text = None
    with suppress(*UNFIT):
        text = to_json(value)
    if text is None:
        return snapshot(what, value)  # raises the error again, with the name of the value
    if len(text) > JSON_MAX:
        raise ValueTooLong(
            f"{what} has {len(text)} bytes as JSON, and the limit of a value is 16 MiB",
            "store the data elsewhere and save a reference to it",
            code="E304",
        )
    return _sorted(from_json(text))


def _sorted(value: Any) -> Any:
    if type(value) is dict:
        return {key: _sorted(value[key]) for key in sorted(value, key=_key_bytes)}
    return [_sorted(item) for item in value] if type(value) is list else value


def _key_bytes(key: str) -> bytes:
    return key.encode(errors="surrogateescape")


def _steps_in(assignment: Document) -> dict[str, Document]:
    return {step["name"]: step for step in assignment.get("steps", ())}
