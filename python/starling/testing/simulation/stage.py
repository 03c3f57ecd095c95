"""The test's process in one run: the test, its fakes, its agents and the record of what happens.

The conductor adds virtual time and faults, and RealStage a real mesh. A run ends in finish(), from
whichever thread notices the end: it reports the outcome and exits the process, so no `finally` of
the test runs after a failed fake.
"""

from __future__ import annotations

import _thread
import asyncio
import hashlib
import inspect
import os
import pickle
import select
import sys
from abc import ABC, abstractmethod
from collections.abc import Callable, Coroutine
from dataclasses import dataclass, field
from typing import Any, NoReturn, TypeAlias

from ...mesh import connect
from . import sources
from .agent_life import Birth
from .api import Simulation, SimulationError, Test
from .baton import NEVER, SECOND
from .machines import Machines
from .outcome import TEST, Ending, Event, Job, Outcome
from .plan import Fault
from .processes import Channel, exit_now
from .recording import RECORD_HINT, Entry, Recording, portable
from .spawner import Spawner
from .stubs import Replacement

RESTART_AFTER = SECOND

Described: TypeAlias = tuple[str, str, bytes]  # an action's text, the user's line and a digest


@dataclass
class Process:
    pid: int
    channel: Channel
    poller: select.epoll


@dataclass
class StartedAgent:
    number: int
    target: str
    node: int
    replacements: tuple[Replacement, ...]
    fakes: dict[str, Callable[..., Any]]
    recordings: dict[str, Recording]
    environment: dict[str, str]
    name: str
    process: Process | None = None
    lives: int = 0
    until: int = 0  # when it runs again, or starts
    is_paused: bool = False
    reply: Any = None  # to its latest message
    aims: list[Fault] = field(default_factory=list)  # `nth` counts down

    @property
    def actor(self) -> str:
        return f"agent {self.number}"


class Stage(ABC):
    def __init__(self, test: Test, job: Job, results: Channel) -> None:
        self.settings = test.settings
        self._test = test
        self._job = job
        self._results = results
        self._spawner = Spawner(results)
        self._agents: list[StartedAgent] = []
        self._replacements: dict[str, Replacement] = {}
        self._fakes: dict[str, Callable[..., Any]] = {}
        self._recordings: dict[str, Recording] = {}  # by target
        self._outcome = Outcome(Ending("passed"))
        self._known_modules = set(sys.modules) if job.learns_imports else set()
        # On a real mesh each agent has a thread. Fakes, the spawner and the end take turns.
        self._turns = _thread.RLock()

    @abstractmethod
    def elapsed(self) -> int:
        """Nanoseconds since the test began."""

    @abstractmethod
    def address(self, node: int) -> str: ...

    @abstractmethod
    def machines(self) -> Machines: ...

    @abstractmethod
    async def skip(self, seconds: float) -> None: ...

    @abstractmethod
    def _begin(self) -> None:
        """Returns when the mesh is ready and has its policy."""

    @abstractmethod
    def _close_mesh(self) -> str:
        """Returns the hash of the mesh's trace."""

    def play(self) -> NoReturn:
        os.environ["STARLING_NODE"] = self.address(1)
        try:
            self._begin()
            result = self._test.body(Simulation(self))
            if inspect.iscoroutine(result):
                asyncio.run(self._watched(result))
        except BaseException as error:
            self._fail(error, TEST, "")
        self.finish(Ending("passed"))

    async def _watched(self, body: Coroutine[Any, Any, Any]) -> None:
        try:
            await body
        except BaseException as error:
            self._fail(error, TEST, "")

    async def _apply_policy(self) -> None:
        if self.settings.policy is not None:
            async with connect("test") as mesh:
                await mesh.apply_policy(dict(self.settings.policy))

    # ---- the calls of Simulation

    def start(self, target: str, node: int) -> StartedAgent:
        agent = StartedAgent(
            len(self._agents) + 1,
            target,
            node,
            tuple(self._replacements.values()),
            dict(self._fakes),
            dict(self._recordings),
            dict(os.environ),
            name=target.partition(":")[2],
        )
        self._agents.append(agent)
        return agent

    def fake(self, target: str, function: Callable[..., Any], takes: float) -> None:
        self._replacements[target] = Replacement(target, "fake", takes)
        self._fakes[target] = function

    def recorded(self, target: str, path: str) -> None:
        records = self._job.records
        self._replacements[target] = Replacement(target, "record" if records else "replay")
        shared = [each for each in self._recordings.values() if str(each.path) == path]
        self._recordings[target] = shared[0] if shared else Recording(path, records)

    async def settle(self, seconds: float) -> None:
        if self._outcome.settled_at is None:
            self._outcome.settled_at = self.elapsed()
        healed_ms = max((fault.end_ms for fault in self._job.plan.faults), default=0)
        await asyncio.sleep(max(0, healed_ms / 1000 - self.elapsed() / SECOND) + seconds)

    # ---- agents and their messages

    def _spawn(self, agent: StartedAgent, now: int | None, boot_clock: int = 0) -> Process:
        agent.lives += 1
        if agent.lives > 1:
            self._note(agent.actor, "note", "restarts")
        birth = Birth(
            agent.target,
            self.address(agent.node),
            f"seed {self._job.plan.seed}, {agent.actor}, life {agent.lives}",
            agent.replacements,
            now,
            boot_clock,
            self._job.learns_imports,
            agent.environment,
        )
        agent.process = Process(*self._spawner.spawn(birth))
        return agent.process

    def _end_process(self, agent: StartedAgent) -> None:
        if agent.process is not None:
            self._spawner.kill(agent.process.pid)
            agent.process.channel.close()
            agent.process.poller.close()
        agent.process, agent.is_paused, agent.reply = None, False, None

    def _receive(self, agent: StartedAgent, process: Process) -> tuple[str, Any]:
        """Handles messages up to one that needs a reply, and returns its name and the reply."""
        while True:
            name, *arguments = process.channel.receive() or ("exit", "ends abruptly", "")
            try:
                reply = getattr(self, f"on_{name}")(agent, *arguments)
            except SimulationError as error:
                self.finish(Ending("error", str(error)))
            if name not in ("name", "imports", "handler"):
                return name, reply

    def on_name(self, agent: StartedAgent, name: str) -> None:
        agent.name = name

    def on_imports(self, agent: StartedAgent, modules: list[str]) -> None:
        self._outcome.imports += modules

    def on_handler(self, agent: StartedAgent, text: str, place: str) -> None:
        self._note(agent.actor, "start", text, place)

    def on_assertion(self, agent: StartedAgent, message: str, place: str, details: str) -> None:
        self._note(agent.actor, "failure", "fails an assertion", place)
        message = message or f"an assertion failed at {place}"
        self.finish(Ending("failed", message, f"AssertionError at {place}", details))

    def on_exit(self, agent: StartedAgent, how: str, place: str, raised: bool = False) -> int:
        """Returns after how long the agent restarts."""
        self._note(agent.actor, "note", how or "returns", place)
        if raised:
            self._outcome.crashes.append(self._outcome.events[-1])
        self._end_process(agent)
        return RESTART_AFTER if how else NEVER

    def on_refusal(self, agent: StartedAgent, complaint: str, details: str) -> None:
        self.finish(Ending("error", f"{self._names()[agent.actor]} {complaint}", details=details))

    def on_fake(self, agent: StartedAgent, target: str, data: bytes, call: Described) -> bytes:
        arguments, keywords = self._converted(target, pickle.loads, data)
        self._note_action(agent.actor, "call", call)
        try:
            outcome = agent.fakes[target](*arguments, **keywords), False
        except BaseException as error:
            if isinstance(error, AssertionError) or not isinstance(error, Exception):
                self._outcome.events.pop()
                self._fail(error, agent.actor, call[0])
            self._note(agent.actor, "note", f"gets {type(error).__name__} from the fake")
            outcome = portable(error), True
        return bytes(self._converted(target, pickle.dumps, outcome))

    def _converted(self, target: str, convert: Callable[[Any], Any], value: Any) -> Any:
        try:
            return convert(value)
        except Exception as error:
            raise SimulationError(
                f"the fake of {target} cannot exchange a value with the agent: {error}; "
                "use values that pickle can copy"
            ) from None

    def on_replay(self, agent: StartedAgent, target: str, key: str, call: Described) -> Entry:
        recording = agent.recordings[target]
        entry = recording.next(target, key)
        if entry is None:
            self._note(agent.actor, "failure", f"{call[0]} is not recorded", call[1])
            message = f"{call[0]} at {call[1]} is not in {recording.path.name}; {RECORD_HINT}"
            self.finish(Ending("failed", message, f"unrecorded {target}", f"Arguments: {key}"))
        self._note_action(agent.actor, "call", call)
        return entry

    def on_record(self, agent: StartedAgent, entry: Entry) -> None:
        agent.recordings[entry["function"]].add(entry)

    # ---- the record and the end

    def _note(self, actor: str, kind: str, text: str, place: str = "", lasts_ms: int = 0) -> None:
        self._outcome.events.append(Event(self.elapsed(), actor, kind, text, place, lasts_ms))

    def _note_action(self, actor: str, kind: str, action: Described) -> None:
        text, place, digest = action
        self._outcome.events.append(Event(self.elapsed(), actor, kind, text, place, 0, digest))

    def _names(self) -> dict[str, str]:
        names: dict[str, str] = {}
        for agent in self._agents:
            name = f"{agent.name}@{agent.node}"
            names[agent.actor] = f"{name}#{agent.number}" if name in names.values() else name
        return names

    def _fail(self, error: BaseException, actor: str, call: str) -> NoReturn:
        if isinstance(error, SimulationError):
            self.finish(Ending("error", str(error)))
        if type(error).__name__ == "Skipped":  # of pytest
            self.finish(Ending("skipped", str(error)))
        details = sources.own_traceback(error)
        while isinstance(error, BaseExceptionGroup):
            error = error.exceptions[0]
        kind, place = type(error).__name__, sources.raised_at(error)
        message = str(error).partition("\n")[0]
        if not message or not isinstance(error, AssertionError):
            message = f"{kind}: {message}".removesuffix(": ")
        self._note(actor, "failure", f"{call} fails the test" if call else "fails", place)
        self.finish(Ending("failed", message, f"{kind} at {place}", details))

    def _out_of_time(self) -> Ending:
        return Ending("failed", f"the test did not end within {self.settings.within:g} s", "stuck")

    def finish(self, ending: Ending) -> NoReturn:
        self._turns.acquire()  # until the process exits
        outcome = self._outcome
        outcome.ending, outcome.ended_at, outcome.names = ending, self.elapsed(), self._names()
        outcome.nodes = {agent.actor: agent.node for agent in self._agents}
        digest = hashlib.sha256(self._close_mesh().encode())
        for event in outcome.events:
            digest.update(repr(event._replace(place="")).encode())  # places depend on the folder
        outcome.hash = digest.hexdigest()[:16]
        if self._job.learns_imports:
            outcome.imports += sources.installed_modules(self._known_modules)
        if ending.verdict == "passed" and not self._job.keeps_events:
            outcome.events = []
        self._spawner.close()
        self._results.send(outcome)
        exit_now(0)
