"""Draws a program that combines Starling's features. actors.py runs it, and books.py judges it.

A program is a tree of operations, each with its own name. Every program is correct by the manual:
it takes locks in one order, and keeps its effects in steps or gives them ids.
"""

from __future__ import annotations

import random
from dataclasses import dataclass

LOCKS = ("a", "b", "c")
KEYS = ("x", "y")
# Calls that are made in a step, or with an id by a client.
CALLS = ("update", "publish", "send", "act", "lease", "ask", "offer", "vote", "question")
STEPS = ("pay", "flaky", "retried", "fallback", "caught", "save")
WAITS = ("sleep", "event", "decide", "ask_human")
BLOCKS = ("subtask", "lock", "reserve")
CONCURRENT = ("race", "gather", "group", "timed")
STARTS = ("by_offer", "by_event", "by_mail")
# A task that may be cancelled has no effects that count towards a total.
STOPPABLE = ("pay", "lease", "vote", "retried", *WAITS, *BLOCKS, "race", "gather")


@dataclass(frozen=True)
class Op:
    kind: str
    name: str
    amount: int
    seconds: float
    key: str
    bodies: tuple[tuple[Op, ...], ...] = ()
    is_blocking: bool = False  # the handler of a task is a plain function
    may_stop: bool = False  # its task may be cancelled

    def walk(self):
        yield self
        for body in self.bodies:
            for op in body:
                yield from op.walk()

    def lines(self, indent=""):
        plain = " (blocking)" if self.is_blocking else ""
        yield f"{indent}{self.name} {self.amount} {self.seconds}s {self.key}{plain}"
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

    def all(self, *kinds):
        """Every operation, or those of these kinds that must take place."""
        ops = (each for client in self.clients for op in client for each in op.walk())
        return [op for op in ops if not kinds or (op.kind in kinds and not op.may_stop)]

    def __str__(self):
        lines = [f"slots={self.slots} {self.suspend_after=} {self.deploy_after=}"]
        for client in self.clients:
            lines += ["client", *(line for op in client for line in op.lines("    "))]
        return "\n".join(lines)


class Author:
    """Uses only a part of the kinds in each program, so that those meet each other often."""

    def __init__(self, dice: random.Random):
        self.dice, self.count, self.may_stop = dice, 0, False
        kinds = [*CALLS, *STEPS, *WAITS, *BLOCKS, *BLOCKS, *CONCURRENT]
        self.kinds = ["pay", *dice.sample(kinds, dice.randint(3, 10))]

    def program(self):
        dice = self.dice
        return Program(
            tuple(self.client() for _ in range(2)),
            slots=dice.choice([1, 2, 8]),
            suspend_after=dice.choice([0, 0.2, 10]),
            deploy_after=dice.choice([None, None, round(dice.uniform(0.05, 2), 2)]),
        )

    def client(self):
        dice, own = self.dice, [*CALLS, "hold", "blind"]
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
        return Op(kind, name, amount, seconds, key, bodies, is_blocking, self.may_stop)

    def stoppable(self, kind, locks, depth):
        before, self.may_stop = self.may_stop, True
        task = self.task(kind, locks, depth)
        self.may_stop = before
        return task

    def task(self, kind, locks, depth):
        is_blocking = self.dice.random() < 0.25
        body = list(self.body(locks, depth, is_blocking))
        if kind in STARTS and self.dice.random() < 0.15:
            body.insert(self.dice.randint(0, len(body)), self.op("reject"))
        return self.op(kind, tuple(body), is_blocking=is_blocking)

    def body(self, locks, depth, is_blocking):
        """`locks` are those that it may take without a deadlock."""
        unfit = {*CONCURRENT} if is_blocking else set()
        unfit |= set() if depth else {*BLOCKS, "gather", "group", "timed"}
        unfit |= {*self.kinds} - {*STOPPABLE} if self.may_stop else set()
        unfit |= set() if locks else {"lock"}
        kinds = [kind for kind in self.kinds if kind not in unfit]
        chosen = self.dice.choices(kinds, k=self.dice.randint(1, 1 + depth))
        return tuple(self.part(kind, locks, depth - 1, is_blocking) for kind in chosen)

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
