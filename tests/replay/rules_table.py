"""Reads rules.json, the cases that every kind of worker must pass (design/choices.md).

`lacks` names the features that each kind of worker does not have. A case has:

  handler     a list of operations
  calls       the keys of the step functions that run, without the task's id, and the subtasks
  result      what the last run has seen, or null for a dead letter. `a:2` is the result of the
              second call of a's function, which the outcomes inside it follow. `a!` is a failure
              that the handler has caught.
  needs       the features that the case uses
  attempts    of the task
  rejections  how many results the check rejects
  requeues    after each dead letter, the step to restart from, or "" for a plain requeue

An operation is one of these:

  step: NAME     Its function performs `do`, and then fails in its first `fails` calls. It may have
                 its own `attempts`. With `cancel`, the first call hangs instead, and so many passes
                 of the handler cancel it. The handler performs `catch` if the step fails or was
                 cancelled; without it, the failure escapes. `per` appends the turn or the draft
                 to the name.
  subtask: NAME  It has `fails` and `catch` too. An empty name is automatic.
  sleep: NAME    It suspends the task. A fake task and a script crash after it instead.
  lock: NAME     A block around `do`.
  loop: TURNS    It performs `do` and saves in each turn, and resumes from the saved value.
  exit: HOW      It ends the run in the passes that `at` lists: [1] by default, and [] for all.
                 HOW is fail, dead, decline, crash, or reraise for the failure that was caught. At
                 the start of `catch`, that failure is the cause of the exit.

Each task has a ledger, a file to which its worker appends the calls, and its own counts as lines
that begin with "#".
"""

from __future__ import annotations

import itertools
import json
from collections.abc import Iterator
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

Operation = dict[str, Any]

TABLE = json.loads(Path(__file__).with_name("rules.json").read_text())
ATTEMPTS = 6  # more than a case uses, unless it names its own
KINDS = ("step", "subtask", "sleep", "lock", "loop", "exit")
MEMBERS = {*KINDS, "do", "catch", "fails", "attempts", "cancel", "per", "at"}


@dataclass
class Case:
    number: int
    case: str
    handler: list[Operation]
    calls: str
    result: str | None
    needs: list[str] = field(default_factory=list)
    attempts: int = ATTEMPTS
    rejections: int = 0
    requeues: list[str] = field(default_factory=list)

    def lacking(self, worker: str) -> list[str]:
        return [feature for feature in self.needs if feature in TABLE["lacks"][worker]]

    def operations(self, ledger: Path) -> list[Operation]:
        return prepared(self.handler, str(ledger), itertools.count())

    def payload(self, ledger: Path) -> dict[str, Any]:
        handler = json.dumps(self.operations(ledger))  # a payload has only 15 levels
        return {"number": self.number, "handler": handler, "ledger": str(ledger),
                "rejections": self.rejections}


def cases() -> list[Case]:
    listed = (each for rule in TABLE["rules"] for each in rule["cases"])
    return [Case(number, **each) for number, each in enumerate(listed)]


def prepared(operations: list[Operation], ledger: str, ids: Iterator[int]) -> list[Operation]:
    """Gives each operation the same members, such as `op`, `name` and a unique `id`."""
    found = []
    for given in operations:
        [kind] = [each for each in KINDS if each in given]
        assert given.keys() <= MEMBERS, given
        each = {"op": kind, "id": f"op{next(ids)}", "fails": 0, "attempts": 0, "cancel": 0}
        each |= {"name": "", "per": "", "at": [1], **given}
        each[{"loop": "turns", "exit": "how"}.get(kind, "name")] = each.pop(kind)
        each["do"] = prepared(given.get("do", []), ledger, ids)
        each["catch"] = prepared(given["catch"], ledger, ids) if "catch" in given else None
        if kind == "subtask":
            each["payload"] = {"ledger": ledger, "fails": each["fails"]}
        found.append(each)
    return found


def lines_of(ledger: Path | str) -> list[str]:
    return Path(ledger).read_text().splitlines()


def count(ledger: Path | str, line: str) -> int:
    """Appends a line, and returns how often it stands in the ledger."""
    with open(ledger, "a") as file:
        file.write(line + "\n")
    return lines_of(ledger).count(line)
