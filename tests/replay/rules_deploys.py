"""Makes the deploys of changes.toml with every kind of worker, while a task waits. A case has:

  releases  the handler of each. A word is a step, `NAME?` waits for an event, `NAME~` sleeps for a
            day, and `A|B` is a step that fails, with its fallback. `NAME+` is a repeatable step,
            `NAME$` reserves for the rest of the handler, and `HOW!` ends every run in that way.
  afresh    the second release is a rival, which starts afresh "at once" or "when accepted"
  accepts   for each deploy, the options of `task accept` that continue the task, or "stops"
  sleeps    the task does not run between the deploys
  agents    the agent name of each release
  revision, changed, repeatable    as the workers declare them
  calls     as in rules.json, when the last release has finished the task

After a deploy, the task must do nothing without an acceptance or an equal revision. If the case
names options, it must then stop, and again do nothing until they are given.
"""

from __future__ import annotations

import asyncio
from dataclasses import dataclass, field
from typing import Any

import starling
from rules_table import Case, Operation, calls_in, read_toml
from rules_workers import Workers, starling_says
from starling.testing import PrivateMesh

PATIENCE = 120.0  # seconds for one release
LOOK = 0.2
FIRST_NUMBER = 10_000  # behind those of the other cases


@dataclass
class DeployCase(Case):
    accepts: list[str] = field(default_factory=list)
    sleeps: bool = False
    afresh: str = ""
    agents: list[str] = field(default_factory=list)
    declared: dict[str, Any] = field(default_factory=dict)

    @property
    def suffix(self) -> str:
        """Cases share a skill unless their workers differ."""
        if self.afresh and not self.declared:
            return "-rivals"
        return f"-{self.number}" if self.declared.keys() - {"revision"} or self.agents else (
            "-" + self.declared.get("revision", "plain"))

    def worker(self, release: int) -> dict[str, Any]:
        declared = {name: x for name, x in self.declared.items() if release or name != "changed"}
        agents = ["cheap", "dear"] if self.afresh else self.agents
        return {"agent": agents[release] if agents else "shop", "suffix": self.suffix, **declared}


def operation_of(word: str) -> Operation:
    name, _, fallback = word.partition("|")
    if fallback:
        return {"step": name, "fails": 9, "catch": [{"step": fallback}]}
    kind = {"?": "event", "~": "day", "$": "reserve", "!": "exit"}.get(word[-1], "step")
    return {kind: word.rstrip("?~$!+"), "repeatable": word[-1] == "+", "at": []}


def handler_of(words: list[str]) -> list[Operation]:
    if not words:
        return []
    first, rest = operation_of(words[0]), handler_of(words[1:])
    return [first | {"do": rest}] if "reserve" in first else [first, *rest]


def deploy_cases() -> list[DeployCase]:
    found = []
    for number, (name, given) in enumerate(read_toml("changes.toml").items(), FIRST_NUMBER):
        first, *later = (handler_of(each.split()) for each in given.pop("releases"))
        options = given.keys() & {"revision", "changed", "repeatable"}
        declared = {key: given.pop(key) for key in options}
        given.setdefault("accepts", [""] * len(later))
        found.append(DeployCase(number, name, first, result=None, later=later, declared=declared,
                                **given))
    return found


PROBE = Case(FIRST_NUMBER - 1, "it shows that a worker is ready", [], "", "")


class Deploy:
    def __init__(self, case: DeployCase, kind: str, mesh: PrivateMesh, client: starling.Mesh):
        self.case, self.mesh, self.client = case, mesh, client
        self.skill, self.id = kind + case.suffix, f"{kind}-{case.number}"
        self.ledger = mesh.directory / self.id
        self.ledger.touch()
        self.stage, self.flaw, self.runs = "", "", 0
        self.is_asleep = any("day" in each for each in case.handler)
        self.waits: list[Any] = []

    @property
    def calls(self) -> str:
        return calls_in(self.ledger)

    async def play(self, release: int) -> None:
        try:
            async with asyncio.timeout(PATIENCE):
                await (self.deploy(release) if release else self.begin())
                if release == len(self.case.later):
                    await self.finish()
        except (AssertionError, TimeoutError, starling.Error) as error:
            shown = await starling_says(self.mesh, "task", "show", self.id)
            self.flaw = (f"{self.skill}: {self.case.case}, release {release}, {self.stage}: "
                         f"{error!r} after {self.calls!r}\n{shown}")

    async def begin(self) -> None:
        await self.client.offer(self.skill, self.case.payload(self.ledger), id=self.id, wait=False)
        if self.case.afresh and "crash" in str(self.case.handler):
            while "#crash" not in self.ledger.read_text():
                await asyncio.sleep(LOOK)
            return
        self.waits = (await self.settled()).document["waits"]

    async def deploy(self, release: int) -> None:
        case, before, options = self.case, self.calls, self.case.accepts[release - 1]
        await self.client.offer(self.skill, PROBE.payload(self.ledger))
        if case.afresh:
            return await self.start_afresh(before)
        if case.sleeps:
            return await self.accept(options)
        if release == len(case.later) and not self.is_asleep:
            await self.client.publish("go", subject=self.id)  # a stop may come behind the wait
        else:
            await starling_says(self.mesh, "task", "wake", self.id)
        is_rival = case.worker(release)["agent"] != case.worker(0)["agent"]
        if is_rival or "revision" not in case.declared:
            self.stage = "without an acceptance"
            while (await self.client.task(self.id)).why != "diverged":
                await asyncio.sleep(LOOK)
            await self.expect_stop(before)
            if is_rival:
                await starling_says(self.mesh, "task", "accept", self.id)
                return await self.expect_stop(before)
            await self.accept("")
        task = await self.settled()
        if options:
            await self.expect_stop(before)
            if options == "stops":
                return None
            await self.accept(options)
            task = await self.settled()
        assert task.why != "diverged"
        return None

    async def start_afresh(self, calls: str) -> None:
        if self.case.afresh == "when accepted":
            while (await self.client.task(self.id)).why != "diverged":
                await asyncio.sleep(LOOK)
            await self.expect_stop(calls)
            await self.accept("--afresh")
        await self.client.result(self.id)
        assert (await self.client.task(self.id)).fresh_starts == 1

    async def accept(self, options: str) -> None:
        self.stage = f"after task accept {options}"
        done = await asyncio.to_thread(self.mesh.run, "task", "accept", self.id, *options.split())
        assert done.returncode == 0, done.stderr

    async def expect_stop(self, calls: str) -> None:
        shown = await starling_says(self.mesh, "task", "show", self.id)
        assert "(diverged)" in shown
        assert "starling task accept" in shown
        assert self.calls == calls

    async def settled(self) -> starling.TaskInfo:
        """Waits until another run has ended."""
        while True:
            task = await self.client.task(self.id)
            runs = task.document["executions"]
            if runs > self.runs and task.state in ("waiting", "done", "dead"):
                self.runs = runs
                return task
            await asyncio.sleep(LOOK)

    async def finish(self) -> None:
        self.stage = "at the end"
        if self.is_asleep:
            assert (await self.client.task(self.id)).document["waits"] == self.waits
        else:
            await self.client.publish("go", subject=self.id)
            await self.client.result(self.id)
        assert self.calls == self.case.calls


async def deploy_all(mesh: PrivateMesh, cases: list[DeployCase], workers: list[str],
                     cpp: str) -> list[str]:
    """Returns the flaws."""
    async def play(kinds: list[str], process: str) -> list[str]:
        deploys = [Deploy(case, kind, mesh, client) for case in cases for kind in kinds]
        for release in range(1 + max((len(each.case.later) for each in deploys), default=-1)):
            due = [x for x in deploys if release <= len(x.case.later) and not x.flaw]
            options = {each.case.suffix: each.case.worker(release) for each in due}
            with Workers(mesh, process, [*cases, PROBE], cpp, release).running(*options.values()):
                await asyncio.gather(*(each.play(release) for each in due))
        return [each.flaw for each in deploys if each.flaw]

    async with mesh.connect("table", timeout=PATIENCE) as client:
        await client.set_limit("rules", 1000)
        found = await asyncio.gather(*(
            play([kind for kind in kinds if kind in workers], kinds[0]) for kinds in Workers.KINDS))
    return [flaw for flaws in found for flaw in flaws]
