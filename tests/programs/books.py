"""The world outside the mesh while a generated program runs, and the audit after it."""

import asyncio
from collections import Counter, defaultdict
from contextlib import suppress

from actors import LIMIT
from program import KEYS, STARTS

PAYING = ("pay", "flaky", "retried", "fallback", "caught", "race", "offer")
ENDS = ("done", "cancelled")


class Books:
    """Each public method is an entry that an agent can make. An assertion fails the run."""

    def __init__(self, program):
        self.program = program
        self.values, self.payments, self.tasks, self.letters = {}, {}, {}, {}
        self.tries, self.counters, self.writers = Counter(), Counter(), set()
        self.tallies, self.fences, self.interruptions = defaultdict(Counter), set(), Counter()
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

    def may_requeue(self, skill, why):
        """An ask has a deadline, and its asker repeats it."""
        assert skill == "advise" or "will requeue" in why, f"a task is a dead letter: {why}"
        return skill != "advise"

    def finished(self, client):
        self.clients.add(client)
        if len(self.clients) == len(self.program.clients):
            self.has_ended.set()


async def events_of(mesh, kind):
    found = []
    with suppress(TimeoutError):
        async with asyncio.timeout(0.1):
            async for event in mesh.events(kind, since="start"):
                found.append(event)
    return found


async def audit(books, mesh):
    """Returns the accounts that differ from the program, with what is too much and too little."""
    flaws, optional = {}, {op.name for op in books.program.all() if op.may_stop}
    for accounts in effects, requests, leftovers:
        for name, (found, due) in (await accounts(books, mesh)).items():
            extra, missing = Counter(found) - Counter(due), Counter(due) - Counter(found)
            if accounts is not leftovers:
                extra -= Counter(optional)
            if extra or missing:
                flaws[name] = dict(extra), dict(missing)
    return flaws


def names(books, *kinds):
    return [op.name for op in books.program.all(*kinds)]


def totals(books, kind, amount=lambda op: op.amount):
    ops = books.program.all(kind)
    return [(key, sum(amount(op) for op in ops if op.key == key)) for key in KEYS]


async def effects(books, mesh):
    async def value(key, default=0, latest=True):
        return (await mesh.get(key, latest=latest)).value or default

    return {
        "payments": ([*books.payments], names(books, *PAYING)),
        "ledger": ([(key, await value(f"ledger/{key}")) for key in KEYS], totals(books, "update")),
        "updates without an id": (
            [name for name, tally in books.tallies.items()
             if tally["least"] <= await value(f"ledger/{name}") <= tally["most"]],
            names(books, "blind"),
        ),
        "acts": (
            [(key, (await value(f"file/{key}", {})).get("total", 0)) for key in KEYS],
            totals(books, "act"),
        ),
        "budget": (
            [int((await mesh.limit(LIMIT)).spent)],
            [sum(op.amount for op in books.program.all("reserve", "hold"))],
        ),
        "events": ([each.data for each in await events_of(mesh, "sale")], names(books, "publish")),
        "outputs": (
            [each.data for each in await events_of(mesh, "counted")], names(books, "publish")
        ),
        "counts": (
            [(key, await value(f"sales/{key}", latest=False)) for key in KEYS],
            totals(books, "publish", lambda op: 1),
        ),
        "messages": ([each for each in books.letters if "/" not in each], names(books, "send")),
    }


async def requests(books, mesh):
    """A step that fails or is cancelled withdraws its question, and its retry votes again."""
    questions = [
        each for each in await mesh.questions(all=True)
        if each.state != "withdrawn" or not books.interruptions[each.question]
    ]
    decisions = [await mesh.decision(name) for name in await mesh.decisions(all=True)]
    raced = {each.question for each in questions} & {*names(books, "race")}
    asked, voted = names(books, "question", "ask_human"), names(books, "vote", "decide")
    votes = Counter(each.question for each in decisions)
    for name in votes.keys() & names(books, "vote"):
        votes[name] = max(1, votes[name] - books.interruptions[name])
    outcomes = {(each.question, each.outcome) for each in decisions}
    return {
        "questions": ([each.question for each in questions], [*asked, *raced]),
        "answers": (
            [(each.question, each.answer) for each in questions if each.question in asked],
            [(name, books.values[name]) for name in asked],
        ),
        "votes": (votes, voted),
        "outcomes": ([name for name in voted if (name, books.values[name]) in outcomes], voted),
        "tasks": ([*books.tasks], names(books, *STARTS, "subtask", "offer")),
    }


async def leftovers(books, mesh):
    leases = [await mesh.lease_info(name) for name in await mesh.leases()]
    decisions = [await mesh.decision(name) for name in await mesh.decisions()]
    tasks = [each for each in await mesh.tasks() if each.skill != "advise"]
    return {
        "held amounts": ([each.name for each in await mesh.limits() if each.held], []),
        "held locks": ([each.key for each in await mesh.task_locks()], []),
        "held leases": ([each.name for each in leases if each.held], []),
        "open questions": ([each.question for each in await mesh.questions()], []),
        "open votes": ([each.question for each in decisions if not each.closed], []),
        "open tasks": ([(each.key, each.state) for each in tasks if each.state not in ENDS], []),
        "lagging groups": ([each.group for each in await mesh.groups() if each.lag], []),
        "dead events": ([repr(each) for each in await mesh.dead_events()], []),
    }
