"""The faults of one run: how a seed draws them, and their text.

    [run] seed=7 nodes=3
    [at 0.104s] kill agent 1 at call 2 for 3.2s
    [at 2.5s] partition node 2 for 14s
    [at 20s] crash all nodes for 3s

Times count from the start of the test. An aimed fault strikes before an agent's nth request, after
its nth call of a fake, or instead of a node's nth response.

Invariants:
  I1  Drawn faults spare node 1, and never affect two nodes at once, unless the test allows
      a fault of the whole mesh.
  I2  A plan that is read from its own text is equal to it.
"""

from __future__ import annotations

import random
import re
from collections.abc import Sequence
from dataclasses import dataclass
from typing import NamedTuple

from .api import MESH_FAULTS, SimulationError

AGENT_KINDS = ("kill", "pause-agent")
NETWORK_KINDS = ("partition", "delay")
FAULTS_MAX = 4
AIM_MS = 2000  # an aimed fault that has not struck within this time is dropped
AIMED_CRASH_MS = 500  # World::kill decides it
RECOVERY_MS = 5000  # between the faults of two nodes
LATEST_MS = 23 * 3600 * 1000  # the mesh's scenario ends after 24 hours
DELAY_MS = 400

_WORDS = {
    "kill": "kill agent",
    "pause-agent": "pause agent",
    **{kind: f"{kind} node" for kind in ("crash", "pause", *NETWORK_KINDS)},
    **{kind: f"{kind.replace('-', ' ')} nodes" for kind in MESH_FAULTS},
}
_KINDS = {words: kind for kind, words in _WORDS.items()}
_TIME = r"(\d{1,5}(?:\.\d{1,3})?)s"
_RUN = re.compile(r"\[run\] seed=(\d{1,18}) nodes=(\d{1,3})")
_FAULT = re.compile(
    rf"\[at {_TIME}\] (\w+ (?:all )?\w+)(?: ([1-9]\d{{0,8}}))?"
    rf"(?: at (request|call|response) ([1-9]\d{{0,8}}))?(?: for {_TIME})?"
)


class Fault(NamedTuple):
    at_ms: int
    kind: str
    subject: int  # the number of an agent or a node, from 1; 0 for the whole mesh
    lasts_ms: int
    aim: str = ""  # request, call or response; empty: it strikes at `at_ms`
    nth: int = 0  # which of those after `at_ms`

    @property
    def end_ms(self) -> int:
        return self.at_ms + (AIM_MS if self.nth else 0) + self.lasts_ms

    def parts(self, nodes: int) -> list[Fault]:
        """A fault of the whole mesh is that fault of each node."""
        if self.kind not in MESH_FAULTS:
            return [self]
        kind = self.kind.removesuffix("-all")
        return [self._replace(kind=kind, subject=node) for node in range(1, nodes + 1)]

    def __str__(self) -> str:
        text = f"[at {seconds(self.at_ms)}] {_WORDS[self.kind]}"
        text += f" {self.subject}" if self.subject else ""
        text += f" at {self.aim} {self.nth}" if self.aim else ""
        return text if self.aim == "response" else f"{text} for {seconds(self.lasts_ms)}"


class Moment(NamedTuple):
    """When an agent acted in the run without faults."""

    at_ms: int
    agent: int  # 0: the test
    node: int
    action: str  # request or call


@dataclass(frozen=True)
class Plan:
    seed: int
    nodes: int
    faults: tuple[Fault, ...] = ()

    def without(self, index: int) -> Plan:
        return Plan(self.seed, self.nodes, self.faults[:index] + self.faults[index + 1 :])

    def __str__(self) -> str:
        lines = [f"[run] seed={self.seed} nodes={self.nodes}", *map(str, self.faults)]
        return "\n".join(lines) + "\n"

    def scenario(self, start_ms: int, ephemeral: float = 0, graph: str = "") -> str:
        """The part that the mesh carries out by itself, as a scenario file."""
        text = f"[run] seed={self.seed} nodes={self.nodes} duration=24h healed_at=24h\n"
        text += "[disk] journal=0\n"
        if ephemeral:
            text += f"[process] ephemeral={round(ephemeral * 1000)}ms\n"
        if graph:  # the mesh has met by then, and has a second to find its paths
            begins = "" if " from=" in graph else f" from={start_ms - 1000}ms"
            text += f"[graph] shape={graph}{begins}\n"
        for fault in (part for whole in self.faults for part in whole.parts(self.nodes)):
            if fault.kind in AGENT_KINDS or fault.nth:
                continue
            others = ",".join(str(n) for n in range(1, self.nodes + 1) if n != fault.subject)
            sides = f"{{{fault.subject}}} | {{{others}}}"
            targets = {"partition": sides, "delay": f"{sides} {DELAY_MS}ms"}
            target = targets.get(fault.kind, f"node {fault.subject}")
            text += f"[at {start_ms + fault.at_ms}ms] {fault.kind} {target} "
            text += f"for {fault.lasts_ms}ms\n"
        return text


def seconds(ms: int) -> str:
    return f"{ms / 1000:.3f}".rstrip("0").rstrip(".") + "s"


def draw(seed: int, nodes: int, kinds: Sequence[str], phases: Sequence[Sequence[Moment]]) -> Plan:
    """Aims faults at the moments of a phase, because faults at random times rarely hit anything.

    Of two phases, the first gets most of the faults. Calls of fakes get half of them, because they
    are few and have effects outside the mesh.
    """
    if not kinds or not phases:
        return Plan(seed, nodes)
    draws = random.Random(seed)
    chosen = draws.sample(kinds, draws.randint(1, len(kinds)))
    spares = not set(kinds) & set(MESH_FAULTS)
    faults: list[Fault] = []
    for _ in range(draws.randint(1, FAULTS_MAX)):
        phase = phases[0] if draws.random() < 0.8 else phases[-1]
        action = draws.choice(["request", "call"])
        moment = draws.choice([each for each in phase if each.action == action] or phase)
        fault = _draw_fault(draws, draws.choice(chosen), moment, nodes, spares)
        if not spares or not any(_collide(fault, other) for other in faults):
            faults.append(fault)
    return Plan(seed, nodes, tuple(sorted(faults)))


def _draw_fault(draws: random.Random, kind: str, moment: Moment, nodes: int, spares: bool) -> Fault:
    earliest = max(0, moment.at_ms - AIM_MS // 2)
    at_ms = draws.choice([max(0, moment.at_ms - 2), draws.randint(earliest, moment.at_ms)])
    lasts_ms = round(draws.choice([500, 3000, 15000]) * draws.uniform(0.7, 1.4))
    if kind in AGENT_KINDS:
        if draws.random() < 0.2:
            return Fault(at_ms, kind, moment.agent, lasts_ms)
        if moment.action == "call":  # each seed gives calls other durations, so it aims early
            return Fault(earliest, kind, moment.agent, lasts_ms, "call", draws.choice([1, 1, 2, 3]))
        return Fault(at_ms, kind, moment.agent, lasts_ms, "request", draws.randint(1, 4))
    if kind in MESH_FAULTS:
        return Fault(at_ms, kind, 0, lasts_ms)
    if spares:
        node = moment.node if moment.node > 1 else draws.randint(2, nodes)
    else:
        node = draws.choice([moment.node, draws.randint(1, nodes)])
    if kind == "crash" and draws.random() < 0.5:
        return Fault(at_ms, kind, node, AIMED_CRASH_MS, "response", draws.randint(1, 4))
    return Fault(at_ms, kind, node, lasts_ms)


def _collide(one: Fault, other: Fault) -> bool:
    if one.kind in AGENT_KINDS or other.kind in AGENT_KINDS:
        return False
    is_same_node = one.subject == other.subject
    if is_same_node and (one.kind in NETWORK_KINDS or other.kind in NETWORK_KINDS):
        return False
    gap = 0 if is_same_node else RECOVERY_MS
    return one.at_ms <= other.end_ms + gap and other.at_ms <= one.end_ms + gap


def parse(text: str, name: str) -> Plan:
    """Raises SimulationError, which names the line."""
    lines = [
        (number, " ".join(words))
        for number, line in enumerate(text.splitlines(), 1)
        if (words := line.partition("#")[0].split())
    ]
    run = _RUN.fullmatch(lines[0][1]) if lines else None
    if run is None:
        raise SimulationError(f"{name} does not begin with a line such as [run] seed=7 nodes=3")
    faults = []
    for number, line in lines[1:]:
        fault = _parse_fault(line, int(run[2]))
        if fault is None:
            raise SimulationError(
                f"{name}:{number}: {line!r} is not a valid fault; "
                "write one such as [at 1.5s] kill agent 1 for 3s"
            )
        faults.append(fault)
    return Plan(int(run[1]), int(run[2]), tuple(sorted(faults)))


def _parse_fault(line: str, nodes: int) -> Fault | None:
    found = _FAULT.fullmatch(line)
    if found is None or found[2] not in _KINDS:
        return None
    kind, aim = _KINDS[found[2]], found[4] or ""
    lasts_ms = round(float(found[6]) * 1000) if found[6] else AIMED_CRASH_MS
    at_ms = round(float(found[1]) * 1000)
    fault = Fault(at_ms, kind, int(found[3] or 0), lasts_ms, aim, int(found[5] or 0))
    aims = ("request", "call") if kind in AGENT_KINDS else ("response",) if kind == "crash" else ()
    is_valid = (
        aim in ("", *aims)
        and (found[6] is None) == (aim == "response")
        and (fault.subject == 0) == (kind in MESH_FAULTS)
        and (kind in AGENT_KINDS or fault.subject <= nodes)
        and lasts_ms > 0
        and fault.at_ms <= LATEST_MS
    )
    return fault if is_valid else None
