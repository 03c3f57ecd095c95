"""Draws a program that combines Starling's features. actors.py runs it, and books.py judges it.

A program is a tree of operations, each with its own name and contexts. Every program is correct by
the manual: it takes locks in one order, and keeps its effects in steps or gives them ids.
"""

from __future__ import annotations

import random
from dataclasses import dataclass, replace

LOCKS = ("a", "b", "c")
KEYS = ("x", "y")
# Calls that are made in a step, or with an id by a client.
ONCE = ("update", "transact", "publish", "send")
CALLS = (*ONCE, "act", "patch", "lease", "ask", "offer", "loose", "ordered", "vote", "question")
STEPS = ("pay", "flaky", "retried", "fallback", "caught", "save", "emit")
WAITS = ("sleep", "event", "decide", "ask_human")
BLOCKS = ("subtask", "lock", "reserve")
CONCURRENT = ("race", "gather", "group", "timed")
STARTS = ("by_offer", "by_event", "by_mail")
# A task that may be cancelled has no effects that count towards a total.
STOPPABLE = ("pay", "lease", "vote", "retried", *WAITS, *BLOCKS, "race", "gather")

# Each context, with the operations that can draw it.
CONTEXTS = {
    "retry": CALLS,  # the step fails after its call, and retries by itself
    "attempt": CALLS,  # the step fails after its call, which fails the task's attempt
    "requeue": CALLS,  # the step dead-letters its task after its call
    "edit": ("update", "transact"),  # the same, and the requeued task has other code
    "named": ONCE,  # the call's id is the step's key
    "captures": ("update", "transact"),  # the function changes a variable that it captures
    "pool": (*CALLS, "emit"),  # another thread or asyncio task does the step's work
    "slow": (*CALLS, "emit", "lock", "pay"),  # the step goes on for seconds
    "disk": ("patch", "ordered", "publish"),  # the kind of key, which is otherwise in memory
    "volatile": ("ordered", "publish"),
    "header": (*STARTS, "subtask"),  # the handler emits outside steps
    "resumes": (*STARTS, "subtask"),  # it saves after each operation, and skips the saved ones
    "check": (*STARTS, "subtask"),  # a reviewer rejects its first draft
}
REQUEUES = ("requeue", "edit")


@dataclass(frozen=True)
class Op:
    kind: str
    name: str
    amount: int
    seconds: float
    key: str
    bodies: tuple[tuple[Op, ...], ...] = ()  # those of a task are its drafts
    is_blocking: bool = False  # the handler of a task is a plain function
    may_stop: bool = False  # its task may be cancelled
    contexts: tuple[str, ...] = ()

    def has(self, *contexts):
        return any(each in self.contexts for each in contexts)

    @property
    def storage(self):
        return next(filter(self.has, ("disk", "volatile")), "memory")

    @property
    def block(self):
        """Both drafts of a task give a block the same name, so the second one reopens it."""
        return self.name.rstrip("'")

    def redone(self):
        bodies = tuple(tuple(op.redone() for op in body) for body in self.bodies)
        return replace(self, name=f"{self.name}'", bodies=bodies)

    def walk(self):
        yield self
        for body in self.bodies:
            for op in body:
                yield from op.walk()

    def own(self):
        """The operations that the handler of this task performs itself."""
        for body in self.bodies:
            for op in body:
                yield op
                yield from () if op.kind in ("subtask", "timed") else op.own()

    def lines(self, indent=""):
        notes = " ".join(("blocking",) * self.is_blocking + self.contexts)
        yield f"{indent}{self.name} {self.amount} {self.seconds}s {self.key} {notes}".rstrip()
        for body in self.bodies:
            yield from [f"{indent}  -"] if len(self.bodies) > 1 else []
            for op in body:
                yield from op.lines(indent + "    ")


@dataclass(frozen=True)
class Program:
    clients: tuple[tuple[Op, ...], ...]  # each runs its operations in order
    slots: int
    suspend_after: float
    deploy_after: float | None  # the first worker then drains and restarts
    is_urgent: bool  # workers keep giving themselves tasks without a quorum
    requeue_after: float  # from the start

    def all(self, *kinds):
        """Every operation, or those of these kinds that must take place."""
        ops = (each for client in self.clients for op in client for each in op.walk())
        return [op for op in ops if not kinds or (op.kind in kinds and not op.may_stop)]

    def __str__(self):
        lines = [" ".join(f"{x}={value}" for x, value in vars(self).items() if x != "clients")]
        for client in self.clients:
            lines += ["client", *(line for op in client for line in op.lines("    "))]
        return "\n".join(lines)


class Author:
    """Uses only a part of the kinds and contexts in each program, so that those meet often.

    Every program uses the kinds and contexts in `focus`.
    """

    def __init__(self, dice: random.Random, focus=()):
        self.dice, self.focus, self.count = dice, focus, 0
        self.may_stop, self.may_requeue = False, False
        kinds = [*ONCE, *CALLS, *STEPS, "emit", *WAITS, *BLOCKS, *BLOCKS, "lock", *CONCURRENT]
        self.kinds = ["pay", *dice.sample(kinds, dice.randint(3, 9))]
        self.kinds += [kind for kind in kinds if kind in focus] * 2
        self.contexts = [each for each in CONTEXTS if dice.random() < 0.4 or each in focus]

    def program(self, late_share):
        """A late requeue is slow to simulate, so only this share of the programs has one."""
        dice = self.dice
        is_late = dice.random() < late_share or "late" in self.focus
        is_urgent = dice.random() < 0.2 or "urgent" in self.focus
        return Program(
            tuple(self.client() for _ in range(2)),
            slots=1 if is_urgent else dice.choice([1, 2, 8]),
            suspend_after=dice.choice([0, 0.2, 10]),
            deploy_after=dice.choice([None, None, round(dice.uniform(0.05, 2), 2)]),
            is_urgent=is_urgent,
            requeue_after=3700 if is_late else 0,  # nodes remember an id for an hour
        )

    def client(self):
        dice = self.dice
        own = [*CALLS, "hold", "blind", "stepless", *(x for x in self.kinds * 3 if x in CALLS)]
        ops = [self.task(dice.choice(STARTS), LOCKS, 2) for _ in range(dice.randint(1, 2))]
        ops += [self.op(dice.choice(own)) for _ in range(dice.randint(0, 2))]
        ops += [self.stoppable("cancel", LOCKS, 2)] if dice.random() < 0.3 else []
        dice.shuffle(ops)
        return tuple(ops)

    def op(self, kind, *bodies, key="", is_blocking=False):
        self.count += 1
        amount, seconds = self.dice.randint(1, 99), self.dice.choice([0.01, 0.1, 0.3, 1])
        key = key or self.dice.choice(KEYS)
        name = f"{kind}-{self.count}"
        unfit = () if self.may_requeue else REQUEUES
        fitting = [each for each in self.contexts if kind in CONTEXTS[each] and each not in unfit]
        contexts = tuple(each for each in fitting if self.dice.random() < 0.6)
        return Op(kind, name, amount, seconds, key, bodies, is_blocking, self.may_stop, contexts)

    def stoppable(self, kind, locks, depth):
        before, self.may_stop = self.may_stop, True
        task = self.task(kind, locks, depth)
        self.may_stop = before
        return task

    def task(self, kind, locks, depth):
        is_blocking = self.dice.random() < 0.25
        body = list(self.body(locks, depth, is_blocking, may_requeue=kind in STARTS))
        if kind in STARTS and self.dice.random() < 0.15:
            body.insert(self.dice.randint(0, len(body)), self.op("reject"))
        task = self.op(kind, tuple(body), is_blocking=is_blocking)
        unfit = {"resumes"} if any(op.kind == "save" for op in task.own()) else set()
        unfit |= {"check"} if any(op.has("check") for op in task.walk() if op != task) else set()
        task = replace(task, contexts=tuple(x for x in task.contexts if x not in unfit))
        if task.has("check"):
            return replace(task, bodies=task.bodies + task.redone().bodies)
        return task

    def body(self, locks, depth, is_blocking, may_requeue=False):
        """`locks` are those that it may take without a deadlock.

        A dead letter loses its locks and fails its parent, so only an outermost body has requeues.
        """
        unfit = {*CONCURRENT} if is_blocking else set()
        unfit |= set() if depth else {*BLOCKS, "gather", "group", "timed"}
        unfit |= {*self.kinds} - {*STOPPABLE} if self.may_stop else set()
        unfit |= set() if locks else {"lock"}
        kinds = [kind for kind in self.kinds if kind not in unfit]
        chosen = self.dice.choices(kinds, k=self.dice.randint(1, 1 + depth))
        before, self.may_requeue = self.may_requeue, may_requeue
        body = tuple(self.part(kind, locks, depth - 1, is_blocking) for kind in chosen)
        self.may_requeue = before
        return body

    def part(self, kind, locks, depth, is_blocking):
        if kind == "subtask":
            return self.task(kind, locks, depth)
        if kind == "timed":
            return self.stoppable(kind, locks, depth)
        if kind == "lock":
            key = self.dice.choice([locks[0], *locks])
            later = tuple(each for each in locks if each > key)
            return self.op(kind, self.body(later, depth, is_blocking), key=key)
        if kind == "reserve":
            return self.op(kind, self.body(locks, depth, is_blocking))
        if kind in ("gather", "group"):  # locks are not reentrant, so each branch has its own
            return self.op(kind, *(self.body(locks[n::2], depth, False) for n in (0, 1)))
        return self.op(kind)
