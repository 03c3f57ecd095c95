"""Compares the mesh and the books with the program, after its end."""

import asyncio
from collections import Counter
from contextlib import suppress

from actors import output_of
from books import is_output
from program import KEYS, STARTS
from world import LIMIT

PAYING = ("pay", "flaky", "retried", "fallback", "caught", "race", "offer")
ENDS = ("done", "cancelled")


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
    for accounts in effects, records, requests, leftovers:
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

    tasks = books.program.all(*STARTS, "subtask")
    return {
        "payments": ([*books.payments], names(books, *PAYING)),
        "ledger": ([(key, await value(f"ledger/{key}")) for key in KEYS], totals(books, "update")),
        "updates without an id": (
            [name for name, tally in books.tallies.items()
             if tally["least"] <= await value(f"ledger/{name}") <= tally["most"]],
            names(books, "blind"),
        ),
        "outputs of tasks": (
            [op.name for op in tasks if is_output(op, await output_of(mesh, books.tasks[op.name]))],
            [op.name for op in tasks],
        ),
        "tasks without a quorum": ([*books.chores], names(books, "loose")),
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


async def records(books, mesh):
    files = {key: (await mesh.get(f"file/{key}", latest=True)).value or {} for key in KEYS}
    moved = sum(op.amount for op in books.program.all("transact"))
    documents = [(await mesh.get(f"{kind}/document")).value for kind in ("memory", "disk")]
    sales = books.program.all("publish")
    stored = sales if any(op.storage != "memory" for op in sales) else []
    return {
        "acts and transactions": (
            [(key, files[key].get("total", 0)) for key in KEYS],
            [(key, sum + (moved if key == "y" else -moved)) for key, sum in totals(books, "act")],
        ),
        "transactions": (
            {name: files["x"].get(name, 0) for name in names(books, "transact")},
            names(books, "transact"),
        ),
        "patches": (
            [field for document in documents for field in document],
            ["body", "body", *names(books, "patch")],
        ),
        "sets of a group": (
            [op.name for op in stored if await mesh.get(f"{op.storage}/{op.name}")],
            [op.name for op in stored if op.storage != "volatile"],
        ),
        "refused sets of a group": (
            [(each.event.data, "volatile" in each.reason) for each in await mesh.dead_events()],
            [(op.name, True) for op in stored if op.storage == "volatile"],
        ),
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
    for name in votes.keys() & {op.name for op in books.program.all() if op.kind == "vote"}:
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
    tasks = [
        each for each in await mesh.tasks()
        if each.state != "dead" or books.requeue_in(each.skill, each.why) is not None
    ]
    return {
        "held amounts": ([each.name for each in await mesh.limits() if each.held], []),
        "held locks": ([each.key for each in await mesh.task_locks()], []),
        "held leases": ([each.name for each in leases if each.held], []),
        "open questions": ([each.question for each in await mesh.questions()], []),
        "open votes": ([each.question for each in decisions if not each.closed], []),
        "open tasks": ([(each.key, each.state) for each in tasks if each.state not in ENDS], []),
        "lagging groups": ([each.group for each in await mesh.groups() if each.lag], []),
    }
