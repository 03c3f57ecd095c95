"""Aims the faults of a seed at that seed's own program, and tells the books about them.

The simulator aims all seeds at the moments of seed 0, which suits a test that always does the same.
Here each seed first runs without faults. The run with faults is equal to it up to the first fault.
"""

from dataclasses import replace

from starling.testing.simulation.outcome import TEST, Job
from starling.testing.simulation.plan import AGENT_KINDS, Plan
from starling.testing.simulation.search import Search

SECOND = 10**9
planner_of_run = Search._planner


class Rehearsal(Job):
    """It only finds the moments of a program, so it needs no audit."""


def planner(search, _seed_0):
    def plan_of(seed):
        calm = Plan(seed, search._settings.nodes)
        rehearsal = search._pool.one(Rehearsal(calm))
        if rehearsal.ending.verdict != "passed":
            return calm  # the search repeats the run, and reports it
        # Polling would attract most faults, so an action that is repeated counts once.
        firsts = {(x.actor, x.text): x for x in reversed(rehearsal.events) if x.actor != TEST}
        return planner_of_run(search, replace(rehearsal, events=[*firsts.values()]))(seed)

    return plan_of


Search._planner = planner


class Faults:
    """The faults of this run. Some guarantees end with one."""

    def __init__(self, sim, homes):
        """`homes` has the node of each agent."""
        self.stage, self.homes = sim._stage, homes
        plan, self.is_rehearsal = self.stage._job.plan, isinstance(self.stage._job, Rehearsal)
        self.all = [part for fault in plan.faults for part in fault.parts(plan.nodes)]

    def now(self):
        return self.stage.elapsed() / SECOND

    def recent(self, within):
        now = self.now() * 1000
        return [each for each in self.all if each.at_ms <= now <= each.end_ms + within * 1000]

    def of_nodes(self, *kinds):
        """How many faults of nodes have begun."""
        begun = (each.kind for each in self.recent(self.now()))
        return sum(kind in kinds if kinds else kind not in AGENT_KINDS for kind in begun)

    def has_paused(self, agent, within):
        return any((x.kind, x.subject) == ("pause-agent", agent) for x in self.recent(within))

    def has_stopped(self, agent, within):
        """Whether the agent or its node did not run at some time."""
        stops = [("crash", self.homes[agent - 1]), ("pause", self.homes[agent - 1])]
        is_down = any((each.kind, each.subject) in stops for each in self.recent(within))
        return is_down or self.has_paused(agent, within)
