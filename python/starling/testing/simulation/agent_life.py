"""One life of an agent: its process from the fork until it ends or is killed."""

from __future__ import annotations

import asyncio
import gc
import importlib
import inspect
import os
import random
import select
import sys
import threading
from collections.abc import Callable
from dataclasses import dataclass
from types import FunctionType
from typing import Any

from ...agent import Agent, is_loading
from ...blocking_task import BlockingTask
from ...task import Task
from ...workers.runs import Run
from . import hashes, sources, waits
from .baton import Watched, baton
from .fake_models import replace_model
from .guard import Guard
from .link import Link, request_in
from .outcome import call_texts, stable_repr
from .processes import Channel
from .stubs import Replacement, Stub, redirect


@dataclass(frozen=True)
class Birth:
    target: str
    address: str  # of its node
    label: str  # selects its random stream
    replacements: tuple[Replacement, ...]
    now: int | None  # None on a real mesh
    boot_clock: int  # that of its node, at time 0
    learns_imports: bool
    environment: dict[str, str]  # of the test, when it started the agent


class AgentLife:
    def __init__(self, birth: Birth, channel: Channel, poller: select.epoll) -> None:
        """The test's process watches `poller`, to learn when this one has input."""
        self._birth = birth
        self._link = Link(channel, birth.now is not None)
        self._poller = poller
        self._package = birth.target.partition(":")[0].partition(".")[0]
        self._known_modules = set(sys.modules) if birth.learns_imports else set()

    def live(self) -> None:
        birth = self._birth
        if birth.environment != os.environ:
            os.environ.clear()
            os.environ.update(birth.environment)
        os.environ["STARLING_NODE"] = birth.address
        if birth.now is not None:
            hashes.restart()
            baton.begin(birth.label, birth.now, self._idle)
            baton.set_boot_clock(birth.boot_clock)
            waits.on_send = self._on_send
            Guard(os.path.dirname(birth.address.removeprefix("unix:")), self._link.refuse)
        self._tell_about_handlers()
        main = self._load()
        gc.collect()  # later collections then do not depend on what the imports found in caches
        try:
            self._run(main)
        except BaseException as error:
            if failed := _assertion_in(error):
                self._report_imports()
                first_line, place = str(failed).partition("\n")[0], sources.raised_at(failed)
                self._link.ask("assertion", first_line, place, sources.own_traceback(error))
            if not isinstance(error, SystemExit) or error.code not in (None, 0):
                print(sources.own_traceback(error), end="", file=sys.stderr)
                self._report_imports()
                how = f"raises {stable_repr(error)}"
                self._link.ask("exit", how, sources.raised_at(error), True)
        self._report_imports()
        self._link.ask("exit", "", "")

    def _load(self) -> Any:
        sources.forget_own_modules(self._package)
        draws = random.Random(f"fakes of {self._birth.label}")
        loading = is_loading.set(True)
        for replacement in self._birth.replacements:
            self._replace(replacement.target, Stub(replacement, self._link, draws))
        main = self._find(self._birth.target)
        is_loading.reset(loading)
        if not isinstance(main, Agent) and not _takes_nothing(main):
            self._link.refuse(
                f"cannot start {self._birth.target}, which is {stable_repr(main):.80}; "
                "name an Agent, or a function without parameters"
            )
        if isinstance(main, Agent) and main.name:
            self._link.tell("name", main.name)
        return main

    def _find(self, target: str) -> Any:
        module, _, name = target.partition(":")
        try:
            return getattr(importlib.import_module(module), name)
        except BaseException as error:
            place = sources.raised_at(error)
            self._link.refuse(
                f"cannot load {target}: {type(error).__name__}: {error}",
                sources.own_traceback(error) if place else "",
            )

    def _replace(self, target: str, stub: Stub) -> None:
        real = self._find(target)
        if stub.is_fake and replace_model(real, stub):
            return
        if (
            not callable(real)
            or inspect.isgeneratorfunction(real)
            or inspect.isasyncgenfunction(real)
        ):
            self._link.refuse(
                f"cannot replace {target}, which is {stable_repr(real):.80}; "
                "name a function that returns its result"
            )
        home, _, name = target.partition(":")
        own = sources.own_modules(self._package)
        if isinstance(real, FunctionType) and real.__module__ in (home, *own):
            redirect(real, stub)
            return
        replacement = stub.replacing(real)
        setattr(sys.modules[home], name, replacement)
        for module in own.values():  # `from home import name`
            names = vars(module)
            names.update({key: replacement for key, value in names.items() if value is real})

    def _run(self, main: Any) -> None:
        if isinstance(main, Agent):
            main.run(node=self._birth.address)
        elif inspect.iscoroutine(result := main()):
            asyncio.run(result)
        # As at the end of an interpreter: thread pools stop, and other threads may finish.
        for stop in reversed(vars(threading)["_threading_atexits"]):
            stop()
        for thread in threading.enumerate():
            if not thread.daemon and thread is not threading.current_thread():
                thread.join()

    def _idle(self, until: int, watched: list[Watched]) -> None:
        self._report_imports()
        events: dict[int, int] = {}
        for descriptor, wanted in watched:
            events[descriptor] = events.get(descriptor, 0) | wanted
        for descriptor, wanted in events.items():
            self._poller.register(descriptor, wanted)
        self._link.ask("idle", until)
        for descriptor in events:
            self._poller.unregister(descriptor)

    def _report_imports(self) -> None:
        if self._birth.learns_imports and not self._known_modules.issuperset(sys.modules):
            self._link.tell(
                "imports", sources.installed_modules(self._known_modules, self._package)
            )
            self._known_modules.update(sys.modules)

    def _on_send(self, data: Any) -> None:
        if request := request_in(data):
            self._link.ask("request", request)

    def _tell_about_handlers(self) -> None:
        real = Run.call

        async def call(
            run: Run, handler: Callable[..., Any], is_async: bool, arguments: Any
        ) -> Any:
            shown = [each for each in arguments if not isinstance(each, Task | BlockingTask)]
            name = getattr(handler, "__name__", type(handler).__name__)
            self._link.tell("handler", f"starts {call_texts(name, shown, {})[0]}", "")
            try:
                return await real(run, handler, is_async, arguments)
            except Exception as error:
                text = f"{name} raises {stable_repr(error)}"
                self._link.tell("handler", text, sources.raised_at(error))
                raise

        patched: Any = Run
        patched.call = call


def _assertion_in(error: BaseException) -> BaseException | None:
    if isinstance(error, BaseExceptionGroup):
        return next(filter(None, map(_assertion_in, error.exceptions)), None)
    is_of_pytest = type(error).__name__ == "Failed" and not isinstance(error, Exception)
    return error if is_of_pytest or isinstance(error, AssertionError) else None


def _takes_nothing(function: Any) -> bool:
    try:
        inspect.signature(function).bind()
    except (TypeError, ValueError):
        return False
    return True
