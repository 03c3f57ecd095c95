"""The world outside the mesh while a generated program runs. audit.py checks it afterwards."""

import asyncio
import re
from collections import Counter, defaultdict
from dataclasses import replace

LOOKS_FOR_PEERS = 12  # seconds, before a node that starts alone runs a task


def is_output(task, chunks):
    """Whether these are the chunks of the accepted draft. Branches emit in any order."""
    due = ["header"] * task.has("header")
    for op in task.bodies[-1]:
        parts = replace(task, bodies=((op,),)).own()
        due += [each.name for each in parts if each.kind == "emit"]
        due += [f"row {op.name}"] * task.has("resumes")
    if task.has("check") and task.has("resumes"):  # what precedes a save stays
        first = {x for op in replace(task, bodies=task.bodies[:1]).own() for x in rows_of(op)}
        chunks = [chunk for chunk in chunks if chunk not in first]
    has_branches = any(op.kind in ("gather", "group") for op in task.own())
    return sorted(chunks) == sorted(due) if has_branches else chunks == due


def rows_of(op):
    return op.name, f"row {op.name}"


class Books:
    """Each public method is an entry that an agent can make. An assertion fails the run."""

    def __init__(self, program, faults):
        self.program, self.faults = program, faults
        self.ops = {op.name: op for op in program.all()}
        self.values, self.payments, self.tasks, self.letters = {}, {}, {}, {}
        self.tries, self.counters, self.writers = Counter(), Counter(), set()
        self.tallies, self.fences, self.interruptions = defaultdict(Counter), set(), Counter()
        self.users, self.holders, self.chores = defaultdict(list), {}, defaultdict(set)
        self.saves, self.requeued = Counter(), set()
        self.clients, self.has_ended = set(), asyncio.Event()

    def enter(self, entry, *values):
        return getattr(self, entry)(*values)

    def load(self):
        return self.program

    def fail(self, message):
        raise AssertionError(message)

    def is_first(self, name):
        self.tries[name] += 1
        return self.tries[name] == 1

    def is_over(self, name):
        return name in self.values

    def interrupted(self, name):
        self.interruptions[name] += 1

    def saw(self, name, value):
        first = self.values.setdefault(name, value)
        assert first == value, f"{name} gave {first} and then {value}"

    def runs(self, name, task):
        assert self.tasks.setdefault(name, task) == task, f"{name} is two tasks"

    def pay(self, name, key, amount, failures):
        self.tries[name] += 1
        if self.tries[name] <= failures:
            raise ConnectionError("the bank is down")
        assert self.payments.setdefault(name, (key, amount)) == (key, amount), f"{name} paid twice"
        return self.tries.total()

    def lingers(self, name, tick):
        """Only marks a moment."""

    def saved(self, name, draft, count):
        self.saves[name, draft] = max(self.saves[name, draft], count)
        return self.saves[name, draft]

    def chore(self, name, task):
        """A node that fails may not pass on that it has taken an offer without a quorum."""
        self.chores[name].add(task)
        assert len(self.chores[name]) <= 1 + self.faults.of_nodes(), f"{name} is two tasks"

    def uses(self, key, worker, run, fence, tick):
        """A pause can follow any check, so only the fence protects against a paused worker."""
        assert self.holders.setdefault((key, fence), run) == run, f"two runs had {fence=}"
        if self.faults.has_paused(worker, within=1):
            return
        users = self.users[key]
        last, last_fence = users[-1] if users else (run, fence)
        is_back = run != last and any(run == user for user, _ in users)
        assert not is_back, f"{run[0]} used its lock after {last[0]} had entered"
        assert fence >= last_fence, f"the fence of {run[0]} is not the highest"
        users.append((run, fence))

    def overtook(self, key):
        """A crash loses the volatile keys that no other node has."""
        is_lost = key.startswith("volatile/") and self.faults.of_nodes("crash")
        assert is_lost, f"a task overtook the write of {key}"

    def is_early(self):
        return self.faults.now() < 60 and not self.has_ended.is_set()

    def starved(self, worker, seconds, why):
        """Over slow links, each round of bids takes a second, and no number of them is promised."""
        has_stopped = self.faults.has_stopped(worker, within=seconds + LOOKS_FOR_PEERS)
        is_slow = any(fault.kind == "delay" for fault in self.faults.recent(seconds))
        assert has_stopped or is_slow, f"an urgent task did not run at worker {worker}: {why}"

    def read_output(self, name, chunks):
        assert is_output(self.ops[name], chunks), f"the output of {name} is {chunks}"

    def read(self, key):
        return self.counters[key]

    def write(self, key, writer, count):
        if writer not in self.writers:  # its name is the idempotency key
            assert count == self.counters[key] + 1, f"{writer} did not hold its lock alone"
            self.counters[key] = count
        self.writers.add(writer)

    def fenced(self, key, fence):
        assert (key, fence) not in self.fences, f"the lease {key} had the fence {fence} twice"
        self.fences.add((key, fence))

    def received(self, name, message):
        assert self.letters.setdefault(name, message) == message, f"{name} was sent twice"

    def tally(self, name, least, most):
        self.tallies[name].update(least=least, most=most)

    def until_requeue(self):
        is_waiting = self.tries["dead letters"]
        return max(0, self.program.requeue_after - self.faults.now()) if is_waiting else 0

    def requeue_in(self, skill, why):
        """Returns None for a task that stays dead. The offerer judges those."""
        if skill in ("advise", "stepless") or (skill == "job" and "deadline" in why):
            return None
        assert "will requeue" in why, f"a task is a dead letter: {why}"
        self.tries["dead letters"] += 1
        return self.until_requeue()

    def stops(self, why):
        edits = (self.ops[name] for name in self.requeued if self.ops[name].has("edit"))
        assert any(f"step '{op.name}'" in why and not op.has("named") for op in edits), why

    def requeues(self, why):
        self.requeued.update(re.findall("<(.*)>", why))

    def is_requeued(self, name):
        return name in self.requeued

    def are_ids_remembered(self):
        return self.faults.now() < 3600

    def finished(self, client):
        self.clients.add(client)
        if len(self.clients) == len(self.program.clients):
            self.has_ended.set()
