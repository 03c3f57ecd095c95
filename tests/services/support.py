"""What the scenarios share: agents on several nodes, agents as processes that can be killed,
nodes that stop.

A check is an async function that gets a Trial and says what it saw when that is wrong:

    @check("A2", "forty changes from four nodes at once are all there")
    async def forty_changes(t: Trial) -> None:
        async with t.agents("ann", "bob") as (ann, bob): ...
        same("changes", value, 40)
"""

from __future__ import annotations

import asyncio
import inspect
import json
import os
import signal
import sys
import textwrap
import time
from collections.abc import AsyncIterator, Awaitable, Callable
from contextlib import AsyncExitStack, asynccontextmanager, suppress
from dataclasses import dataclass
from typing import Any

PATIENCE = 60.0  # how long a check waits for what must come; no check measures how fast it came
CHECK_LIMIT = 120.0


class Wrong(Exception):
    """Something else was seen than a user expects."""


def check(name: str, text: str) -> Callable:
    def mark(function: Callable) -> Callable:
        function.check = (name, text)
        return function

    return mark


def same(what: str, seen: Any, wanted: Any) -> None:
    if seen != wanted:
        raise Wrong(f"{what}: {short(seen)}, not {short(wanted)}")


def true(what: str, seen: Any) -> None:
    if not seen:
        raise Wrong(what)


def short(thing: Any) -> str:
    text = thing if isinstance(thing, str) else repr(thing)
    return text if len(text) <= 300 else text[:300] + ".."


async def until(
    what: str, ask: Callable[[], Any], within: float = PATIENCE, shows: Any = None
) -> Any:
    """Asks until the answer is true, and returns it; an error counts as an answer that is not.
    When it stays false the last answer is told, or `shows`."""
    end, seen = time.monotonic() + within, None
    while True:
        try:
            seen = ask()
            if inspect.isawaitable(seen):
                seen = await seen
            if seen:
                return seen
        except (Wrong, AttributeError, TypeError, NameError):
            raise
        except Exception as error:
            seen = f"{type(error).__name__}: {error}"
        if time.monotonic() > end:
            raise Wrong(
                f"{what}: not so after {within:.0f} s, last seen "
                f"{short(seen if shows is None else shows)}"
            )
        await asyncio.sleep(0.05)


async def quiet(things: list, for_seconds: float = 0.7) -> int:
    """How many there are once none was added for a while: shows what came too often."""
    count, since = len(things), time.monotonic()
    while time.monotonic() - since < for_seconds:
        await asyncio.sleep(0.05)
        if len(things) != count:
            count, since = len(things), time.monotonic()
    return count


async def refused(error: type[Exception], call: Awaitable, what: str) -> Any:
    """The error that the call must end with."""
    try:
        seen = await call
    except error as refusal:
        return refusal
    raise Wrong(f"{what}: was not refused with {error.__name__} but gave {short(seen)}")


def who(thing: Any) -> str:
    """The author of a record, a change or a step."""
    return str(getattr(thing, "agent", None) or getattr(thing, "by", None))


@dataclass
class Done:
    """A command of the program that ended."""

    words: str
    code: int
    out: str
    err: str

    def json(self) -> Any:
        try:
            return json.loads(self.out)
        except ValueError:
            raise Wrong(f"{self.words}: no JSON but {short(self.out + self.err)}") from None

    def items(self) -> list[dict]:
        document = self.json()
        if not isinstance(document, dict) or not isinstance(document.get("items"), list):
            raise Wrong(f'{self.words}: no list under "items" in {short(self.out)}')
        return document["items"]

    def exits(self, code: int) -> Done:
        if self.code != code:
            raise Wrong(
                f"{self.words}: exit code {self.code}, not {code}: {short(self.err or self.out)}"
            )
        return self


class Agent:
    """An agent in a process of its own. What it say()s comes here, a line each."""

    def __init__(self, process: asyncio.subprocess.Process) -> None:
        self.process = process
        self.lines: list[str] = []
        self._errors: list[str] = []
        self._readers = [
            asyncio.create_task(self._read(process.stdout, self.lines)),
            asyncio.create_task(self._read(process.stderr, self._errors)),
        ]

    async def _read(self, stream: asyncio.StreamReader, lines: list[str]) -> None:
        while line := await stream.readline():
            lines.append(line.decode(errors="replace").rstrip("\n"))

    async def said(self, start: str, times: int = 1) -> str:
        """Waits for that many lines that begin so; the last of them."""

        def found() -> str | None:
            lines = [line for line in self.lines if line.startswith(start)]
            if len(lines) >= times:
                return lines[times - 1] or " "
            if self.process.returncode is not None and self._readers[0].done():
                raise Wrong(
                    f"an agent ended without {start!r}: {short(' '.join(self._errors[-3:]))}"
                )
            return None

        return await until(f"an agent says {start!r} {times} times", found)

    async def kill(self) -> None:
        """kill -9"""
        if self.process.returncode is None:
            with suppress(ProcessLookupError):
                os.kill(self.process.pid, signal.SIGKILL)
        await self.process.wait()
        await asyncio.wait(
            self._readers, timeout=1
        )  # a program that it had started may hold its output open


# An unbuffered print() writes each word separately, so a kill could cut its line short.
AGENT = """\
import asyncio, os, starling
def say(*words): os.write(1, (" ".join(map(str, words)) + "\\n").encode())
async def main():
    async with starling.connect({name!r}, node={node!r}) as mesh:
{body}
asyncio.run(main())
"""


class Trial:
    """The hands of one check. Whatever it began ends with it."""

    def __init__(self) -> None:
        self.program = os.environ["STARLING"]
        self._agents: list[Agent] = []
        self._stopped: set[int] = set()

    async def close(self) -> None:
        for pid in self._stopped:
            with suppress(ProcessLookupError):
                os.kill(pid, signal.SIGCONT)
        for agent in self._agents:
            await agent.kill()

    def connect(self, agent: str, node: int = 1) -> Any:
        import starling

        return starling.connect(agent, node=f"dev-{node}")

    @asynccontextmanager
    async def agents(self, *names: str) -> AsyncIterator[list[Any]]:
        """The first at dev-1, the second at dev-2 and so on."""
        async with AsyncExitStack() as stack:
            yield [
                await stack.enter_async_context(self.connect(name, 1 + i % 5))
                for i, name in enumerate(names)
            ]

    async def process(self, agent: str, node: int, body: str) -> Agent:
        """Runs the body with `mesh` in a process; its killing is the agent's, not the node's."""
        text = AGENT.format(
            name=agent, node=f"dev-{node}", body=textwrap.indent(textwrap.dedent(body), " " * 8)
        )
        return await self.start_python("-c", text)

    async def start(self, *words: str) -> Agent:
        """A command of the program that goes on, such as `starling run`."""
        return await self._start(self.program, *words)

    async def start_python(self, *words: str) -> Agent:
        return await self._start(sys.executable, *words)

    async def _start(self, *words: str) -> Agent:
        process = await asyncio.create_subprocess_exec(
            *words,
            stdin=asyncio.subprocess.DEVNULL,
            stdout=asyncio.subprocess.PIPE,
            stderr=asyncio.subprocess.PIPE,
        )
        self._agents.append(Agent(process))
        return self._agents[-1]

    async def starling(self, *words: str, stdin: str = "") -> Done:
        """A command of the program that ends."""
        process = await asyncio.create_subprocess_exec(
            self.program,
            *words,
            stdin=asyncio.subprocess.PIPE,
            stdout=asyncio.subprocess.PIPE,
            stderr=asyncio.subprocess.PIPE,
        )
        try:
            out, err = await asyncio.wait_for(process.communicate(stdin.encode()), PATIENCE)
        except TimeoutError:
            process.kill()
            await process.wait()
            raise Wrong(f"starling {' '.join(words)}: no end after {PATIENCE:.0f} s") from None
        return Done(
            f"starling {' '.join(words)}", process.returncode or 0, out.decode(), err.decode()
        )

    @asynccontextmanager
    async def only(self, *nodes: int) -> AsyncIterator[None]:
        """All other nodes do nothing and answer nothing meanwhile: SIGSTOP, then SIGCONT."""
        items = (await self.starling("dev", "nodes", "--json")).exits(0).items()
        others = [
            item["pid"] for item in items if item["name"] not in [f"dev-{node}" for node in nodes]
        ]
        try:
            for pid in others:
                self._stopped.add(pid)
                os.kill(pid, signal.SIGSTOP)
            yield
        finally:
            for pid in others:
                os.kill(pid, signal.SIGCONT)
                self._stopped.discard(pid)

    @asynccontextmanager
    async def slow(self, one: int, other: int, delay: str) -> AsyncIterator[None]:
        """What these two nodes tell each other takes that much longer meanwhile."""
        link = ("dev", "slow", f"dev-{one}", f"dev-{other}")
        (await self.starling(*link, delay)).exits(0)
        try:
            yield
        finally:
            await self.starling(*link, "0ms")

    async def restart(self, node: int) -> None:
        """kill -9 of a node, which then starts again."""
        (await self.starling("dev", "restart", f"dev-{node}")).exits(0)


async def run_checks(module: Any, names: list[str]) -> None:
    """Runs these checks of a scenario, one after another, and prints a line for each."""
    for function in [
        f for f in vars(module).values() if hasattr(f, "check") and f.check[0] in names
    ]:
        name, text = function.check
        trial = Trial()
        try:
            async with asyncio.timeout(CHECK_LIMIT) as limit:
                await function(trial)
            line = f"ok {name} {text}"
        except Wrong as wrong:
            line = f"not ok {name} {text}: {wrong}"
        except Exception as error:
            line = (
                f"not ok {name} {text}: {type(error).__name__}: "
                f"{short(str(error))}{place(error, module)}"
            )
            if limit.expired():  # some of Starling's errors are a TimeoutError too
                line = f"not ok {name} {text}: no end after {CHECK_LIMIT:.0f} s"
        await trial.close()
        print(" ".join(line.split()), flush=True)


def place(error: Exception, module: Any) -> str:
    """The line of the scenario at which it happened."""
    lines, at = [], error.__traceback__
    while at:
        if at.tb_frame.f_code.co_filename == module.__file__:
            lines.append(at.tb_lineno)
        at = at.tb_next
    return f" ({os.path.basename(module.__file__)}:{lines[-1]})" if lines else ""
