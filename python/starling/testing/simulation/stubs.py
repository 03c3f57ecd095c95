"""What an agent calls instead of a function that the test has faked or recorded."""

from __future__ import annotations

import asyncio
import functools
import inspect
import pickle
import random
import time
from collections.abc import Callable, Generator
from types import FunctionType
from typing import Any, Literal, NamedTuple, TypeAlias

from . import recording, sources
from .link import Link, digest_of
from .outcome import call_texts

# Yields the seconds to sleep, so that plain functions and coroutines share it.
Steps: TypeAlias = Generator[float, None, tuple[Any, bool]]


class Replacement(NamedTuple):
    target: str
    mode: Literal["fake", "replay", "record"]
    takes: float = 0.0


class Stub:
    def __init__(self, replacement: Replacement, link: Link, draws: random.Random) -> None:
        self._target, self._mode, self._takes = replacement
        self.is_fake = self._mode == "fake"
        self._link = link
        self._draws = draws

    def replacing(self, real: Callable[..., Any]) -> Callable[..., Any]:
        is_async = inspect.iscoroutinefunction(real)
        if self._mode == "record":
            return functools.wraps(real)(self._recorder(real, is_async))
        steps_of = self._fake if self._mode == "fake" else self._replay

        async def awaited(*arguments: Any, **keywords: Any) -> Any:
            steps = steps_of(arguments, keywords)
            try:
                while True:
                    await asyncio.sleep(next(steps))
            except StopIteration as end:
                outcome = end.value
            return _returned(*outcome)

        def blocking(*arguments: Any, **keywords: Any) -> Any:
            steps = steps_of(arguments, keywords)
            try:
                while True:
                    time.sleep(next(steps))
            except StopIteration as end:
                outcome = end.value
            return _returned(*outcome)

        return functools.wraps(real)(awaited if is_async else blocking)

    def _described(self, arguments: Any, keywords: Any) -> tuple[str, str, bytes]:
        text, whole = call_texts(self._target.partition(":")[2], arguments, keywords)
        return text, sources.caller(), digest_of(whole)

    def _fake(self, arguments: Any, keywords: Any) -> Steps:
        described = self._described(arguments, keywords)
        data = self._converted("pickle the arguments", pickle.dumps, (arguments, keywords))
        yield self._takes * self._draws.uniform(0.25, 0.75)
        reply = self._link.ask("fake", self._target, data, described)
        yield self._takes * self._draws.uniform(0.25, 0.75)
        value, has_raised = self._converted("unpickle the result", pickle.loads, reply)
        return value, has_raised

    def _replay(self, arguments: Any, keywords: Any) -> Steps:
        key = recording.key_of(arguments, keywords)
        entry = self._link.ask("replay", self._target, key, self._described(arguments, keywords))
        yield entry["seconds"]
        value, has_raised = self._converted("unpickle the result", recording.value_of, entry)
        return value, has_raised

    def _recorder(self, real: Callable[..., Any], is_async: bool) -> Callable[..., Any]:
        def keep(key: str, began: float, value: Any, has_raised: bool) -> Any:
            call = self._target, key, time.monotonic() - began, value, has_raised
            self._link.ask(
                "record", self._converted("pickle the result", recording.entry_of, *call)
            )
            return _returned(value, has_raised)

        async def awaited(*arguments: Any, **keywords: Any) -> Any:
            key, began = recording.key_of(arguments, keywords), time.monotonic()
            try:
                outcome = await real(*arguments, **keywords), False
            except Exception as error:
                outcome = error, True
            return keep(key, began, *outcome)

        def blocking(*arguments: Any, **keywords: Any) -> Any:
            key, began = recording.key_of(arguments, keywords), time.monotonic()
            try:
                outcome = real(*arguments, **keywords), False
            except Exception as error:
                outcome = error, True
            return keep(key, began, *outcome)

        return awaited if is_async else blocking

    def _converted(self, what: str, convert: Callable[..., Any], *values: Any) -> Any:
        try:
            return convert(*values)
        except Exception as error:
            self._link.refuse(
                f"cannot {what} of {self._target} at {sources.caller()}: {error}; "
                "replace a function that takes and returns plain data"
            )


def redirect(function: FunctionType, stub: Stub) -> None:
    """Changes the function in place, because a table of tools may already refer to it."""
    code = function.__code__
    real = FunctionType(
        code, function.__globals__, None, function.__defaults__, function.__closure__
    )
    real.__kwdefaults__ = function.__kwdefaults__
    # The new code must be of the same kind, and have as many free variables.
    cells = "".join(f"cell{n}, " for n in range(len(code.co_freevars)))
    define, wait = ("async def", "await") if inspect.iscoroutinefunction(real) else ("def", "")
    source = (
        f"def enclose({cells}):\n"
        f"    {define} forward(*arguments, _starling_stub, **keywords):\n"
        f"        [{cells}]\n"
        f"        return {wait} _starling_stub(*arguments, **keywords)\n"
        "    return forward"
    )
    names: dict[str, Any] = {}
    exec(compile(source, __file__, "exec"), names)
    vars(function)["__signature__"] = inspect.signature(function)
    function.__code__ = names["enclose"](*code.co_freevars).__code__
    function.__defaults__, function.__kwdefaults__ = None, {"_starling_stub": stub.replacing(real)}


def _returned(value: Any, has_raised: bool) -> Any:
    if has_raised:
        raise value
    return value
