"""A run on virtual time: decides which process runs, advances the mesh and injects the faults.

It works whenever all threads of the test wait. It runs each agent whose deadline has come or that
has input, one at a time. When all of them wait too, the mesh advances to the earliest deadline.

Invariant: at most one of the test, the agents and the mesh runs at any moment.
"""

from __future__ import annotations

import asyncio
import os
import select
import time
from collections import deque
from contextlib import suppress
from typing import Any, NoReturn

from . import hashes, sources, waits
from .api import SimulationError, Test
from .baton import MILLISECOND, NEVER, SECOND, Watched, baton
from .guard import Guard
from .link import WHERE, request_in
from .machines import Machines
from .outcome import TEST, Ending, Job
from .plan import AGENT_KINDS, AIM_MS, AIMED_CRASH_MS, DELAY_MS, Fault, seconds
from .processes import Channel
from .served_mesh import SOCKETS, ServedMesh, Tools, address_of, open_sockets
from .stage import Described, Stage, StartedAgent
from .watchdog import MESH, Pulse

POLICY_AT = 3 * SECOND  # the nodes have found each other
START = 4 * SECOND  # fixed, so that the times of one run can aim the faults of another

_NODE_FAULTS = {
    "crash": ("crash", "crashes"),
    "pause": ("pause", "is paused"),
    "partition": ("network", "is partitioned"),
    "delay": ("network", f"is delayed by {DELAY_MS} ms"),
}


class Conductor(Stage):
    def __init__(self, test: Test, job: Job, results: Channel, tools: Tools, pulse: Pulse) -> None:
        open_sockets(tools.folder)
        super().__init__(test, job, results)
        self._pulse = pulse
        self._pid = os.getpid()
        scenario = job.plan.scenario(
            START // MILLISECOND, self.settings.ephemeral, self.settings.graph
        )
        self._mesh = ServedMesh(tools, scenario)
        self._machines = Machines(self._mesh, self.settings.nodes, self._note_machine)
        self._faults = deque(job.plan.faults)
        self._deadline = min(START + round(self.settings.within * SECOND), NEVER - 1)

    def elapsed(self) -> int:
        return baton.now - START

    def address(self, node: int) -> str:
        return address_of(node)

    def machines(self) -> Machines:
        return self._machines

    async def skip(self, seconds: float) -> None:
        lasts = round(seconds * SECOND)
        self._note(TEST, "note", f"skips {seconds:g} s")
        self._deadline = min(self._deadline + lasts, NEVER - 1)
        for agent in self._agents:
            is_running = agent.process is not None and not agent.is_paused
            agent.until = max(0 if is_running else agent.until, baton.now + lasts)
            agent.is_paused = agent.process is not None
        await self._machines.pause_all(seconds)

    def _note_machine(self, node: int, text: str) -> None:
        self._note(f"node {node}", "note", f"node {node} {text}")

    def _begin(self) -> None:
        hashes.restart()
        baton.begin(f"seed {self._job.plan.seed}, test", 0, self._conduct)
        baton.on_nested_wait = self._refuse_wait
        Guard(SOCKETS, self._refuse)
        time.sleep(POLICY_AT / SECOND)
        baton.set_boot_clock(self._mesh.boot_clocks[0])
        asyncio.run(self._apply_policy())
        time.sleep(max(0, START - baton.now) / SECOND)
        waits.on_send = self._on_send

    def _close_mesh(self) -> str:
        return self._mesh.close()

    def _refuse(self, complaint: str) -> NoReturn:
        self.finish(Ending("error", f"the test {complaint}"))

    def _refuse_wait(self) -> NoReturn:
        self._refuse(
            f"has a fake that waits at {sources.caller()}; a fake takes no virtual time, "
            "so remove the wait, and pass its duration as takes="
        )

    def _on_send(self, data: Any) -> None:
        if request := request_in(data):
            self._note_action(TEST, "request", request)

    # ---- turns

    def _conduct(self, until: int, watched: list[Watched]) -> None:
        """Returns when a thread of the test may be able to continue."""
        nudges = baton.nudges
        while True:
            if baton.now > self._deadline:
                self._report_stuck()
            while self._faults and self._due(self._faults[0]) <= baton.now:
                self._inject(self._faults.popleft())
            readable = self._readable(watched)
            for agent in self._agents:
                has_input = agent.process and agent.process.poller.fileno() in readable
                if agent.until <= baton.now or has_input:
                    self._turn(agent)
            is_woken = baton.nudges != nudges or any(each in readable for each, _ in watched)
            if is_woken or until <= baton.now:
                return
            limits = [until, self._deadline + 1, *(agent.until for agent in self._agents)]
            self._advance(min(*limits, self._due(self._faults[0]) if self._faults else NEVER))

    def _readable(self, watched: list[Watched]) -> set[int]:
        poll = select.poll()
        for descriptor, events in watched:
            poll.register(descriptor, events)
        for agent in self._agents:
            if agent.process is not None and not agent.is_paused:
                poll.register(agent.process.poller, select.POLLIN)
        return {descriptor for descriptor, _ in poll.poll(0)}

    def _advance(self, limit: int) -> None:
        self._pulse.show(baton.now, MESH)
        try:
            now, crashed = self._mesh.run(max(limit, baton.now))
        except SimulationError as error:
            self.finish(Ending("error", str(error)))
        baton.set_now(now)
        self._pulse.show(now, self._pid)
        for node in crashed:
            text = f"node {node} crashes instead of sending a response"
            self._note(f"node {node}", "crash", text, lasts_ms=AIMED_CRASH_MS)

    def _turn(self, agent: StartedAgent) -> None:
        """Runs the agent until all its threads wait, it ends, or a fault strikes."""
        process, agent.is_paused = agent.process, False
        if process is None:
            process = self._spawn(agent, baton.now, self._mesh.boot_clocks[agent.node - 1])
        else:
            process.channel.send(baton.now, agent.reply)
        self._pulse.show(baton.now, process.pid)
        while True:
            name, agent.reply = self._receive(agent, process)
            if name == "exit":
                agent.until = min(baton.now + agent.reply, NEVER)
            if name in ("idle", "exit") or self._strikes(agent, name == "request"):
                break
            process.channel.send(baton.now, agent.reply)
        self._pulse.show(baton.now, self._pid)

    def on_idle(self, agent: StartedAgent, until: int) -> None:
        agent.until = until

    def on_request(self, agent: StartedAgent, request: Described) -> None:
        self._note_action(agent.actor, "request", request)

    def on_fake(self, agent: StartedAgent, target: str, data: bytes, call: Described) -> bytes:
        assert agent.process is not None
        self._pulse.show(baton.now, self._pid)
        baton.nudges += 1  # the fake may set an event that the test waits for
        reply = super().on_fake(agent, target, data, call)
        self._pulse.show(baton.now, agent.process.pid)
        return reply

    def _report_stuck(self) -> NoReturn:
        for place in sources.waiting_places():
            self._note(TEST, "waits", "waits", place)
        for agent in self._agents:
            if agent.process is not None:
                agent.process.channel.send(*WHERE)
                (places,) = agent.process.channel.receive() or ([],)
                for place in places or [""]:
                    self._note(agent.actor, "waits", "waits" if place else "is idle", place)
        self.finish(self._out_of_time())

    # ---- faults

    @staticmethod
    def _due(fault: Fault) -> int:
        return START + fault.at_ms * MILLISECOND

    def _inject(self, fault: Fault) -> None:
        if fault.kind in AGENT_KINDS:
            with suppress(IndexError):  # the test has not started that agent yet
                agent = self._agents[fault.subject - 1]
                if fault.nth:
                    agent.aims.append(fault)
                elif agent.process is not None:
                    self._strike(agent, fault, "")
        elif fault.nth:
            self._mesh.aim(fault.subject, fault.nth, baton.now + AIM_MS * MILLISECOND)
        else:  # the mesh has it in its scenario
            for part in fault.parts(self.settings.nodes):
                kind, words = _NODE_FAULTS[part.kind]
                text = f"node {part.subject} {words} for {seconds(part.lasts_ms)}"
                self._note(f"node {part.subject}", kind, text, lasts_ms=part.lasts_ms)

    def _strikes(self, agent: StartedAgent, is_request: bool) -> bool:
        """A fault strikes before a request is sent, and after a fake has had its effect."""
        if not agent.aims:
            return False
        aims = [
            aim._replace(nth=aim.nth - ((aim.aim == "request") == is_request))
            for aim in agent.aims
            if baton.now <= self._due(aim) + AIM_MS * MILLISECOND
        ]
        agent.aims = [aim for aim in aims if aim.nth]
        hit = next((aim for aim in aims if not aim.nth), None)
        if hit is not None:
            when = f" before {self._outcome.events.pop().text}" if is_request else ""
            self._strike(agent, hit, when)
        return hit is not None

    def _strike(self, agent: StartedAgent, fault: Fault, when: str) -> None:
        name = self._names()[agent.actor]
        if fault.kind == "kill":
            self._note(agent.actor, "crash", f"{name} is killed{when}", lasts_ms=fault.lasts_ms)
            self._end_process(agent)
        else:
            text = f"{name} is paused for {seconds(fault.lasts_ms)}{when}"
            self._note(agent.actor, "pause", text, lasts_ms=fault.lasts_ms)
            agent.is_paused = True
        agent.until = baton.now + fault.lasts_ms * MILLISECOND
