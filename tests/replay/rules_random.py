"""Random cases in the form of rules.json, whose expected outcome is that of a FakeTask.

They have no crash, because it may lose a failure that no request has carried yet.
"""

from __future__ import annotations

import itertools
import json
import random

from rules_table import Case, Operation

ATTEMPTS = 32  # the most that a task can have


class Author:
    def __init__(self, seed: int) -> None:
        self.dice, self.names = random.Random(seed), (f"n{n}" for n in itertools.count())

    def block(self, depth: int, is_in_step: bool, least: int) -> list[Operation]:
        count = self.dice.randint(least, 3 if depth else 1)
        return [self.operation(depth, is_in_step) for _ in range(count)]

    def operation(self, depth: int, is_in_step: bool) -> Operation:
        dice = self.dice
        if not is_in_step and dice.random() < 0.3:
            return dice.choice([{"sleep": next(self.names)}, {"exit": "fail"}])
        step: Operation = {"step": next(self.names), "fails": dice.choice([0, 0, 1, 1, 2])}
        if dice.random() < 0.3:
            step["attempts"] = dice.randint(2, 3)
        if depth and dice.random() < 0.5:
            step["do"] = self.block(depth - 1, True, 1)
        if dice.random() < 0.6:
            step["catch"] = self.block(max(depth - 1, 0), is_in_step, 0)
            step["catch"] += [{"exit": "reraise"}] * (dice.random() < 0.15)
        return step


def random_case(seed: int) -> Case:
    handler = Author(seed).block(2, False, 2)
    return Case(seed, f"seed {seed}: {json.dumps(handler)}", handler, "", None, attempts=ATTEMPTS)
