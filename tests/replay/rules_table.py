"""Reads rules.json and writes.toml, which every kind of worker must pass (design/choices.md).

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
                 to the name. The step may be `repeatable`.
  subtask: NAME  It has `fails` and `catch` too. An empty name is automatic.
  sleep: NAME    It suspends the task. A fake task and a script crash after it instead.
  event: NAME    It waits for the event `go` whose subject is the task's key.
  day: NAME      It sleeps for a day.
  lock: NAME     A block around `do`.
  reserve: NAME  A block around `do`, which holds 1 of the limit `rules`.
  loop: TURNS    It performs `do` and saves in each turn, and resumes from the saved value.
  exit: HOW      It ends the run in the passes that `at` lists: [1] by default, and [] for all.
                 HOW is fail, dead, decline, retry, crash, or reraise for the failure that was
                 caught. At the start of `catch`, that failure is the cause of the exit.
  write: VERB    See below.

A case of writes.toml is a handler with one step, `s`. It has:

  before, between  writes outside the step, in the first and in the second run
  step             the writes of the step, for each of so many `items`
  stops            the task must stop once, and this option of `task accept` continues it
  calls            as above; "s s" by default, and not compared after a stop
  ends             each key's last value, or the number of events of that type

A write is `VERB KEY VALUE OPTION=...`. The verbs are set, patch, delete, add, update, act and
publish. `note TEXT` and `read KEY` append to the calls, and `fail` ends the try. A refusal, or a
read of an absent key, appends "refused" and fails. A value is an object, such as `me,paid:1` for
{"v": "me", "paid": 1}. In it, $pass counts how often the write was reached. Keys in books/ are
strict. The options are:

  at=1,2    only in these passes           unless=KEY  only if that key is absent
  item=N    only for this $item            plus=N      the value is the stored one plus N
  id, ttl   as in the API                  when=VALUE  a condition on the stored value
  if=absent, if=read                       a condition on the version

Each task has a ledger, a file to which its worker appends the calls, and its own counts as lines
that begin with "#".
"""

from __future__ import annotations

import itertools
import json
import re
import tomllib
from collections.abc import Iterator
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

Operation = dict[str, Any]

TABLE = json.loads(Path(__file__).with_name("rules.json").read_text())
ATTEMPTS = 6  # more than a case uses, unless it names its own
KINDS = ("step", "subtask", "sleep", "lock", "loop", "exit", "event", "day", "write", "reserve")
MEMBERS = {*KINDS, "do", "catch", "fails", "attempts", "cancel", "per", "at", "repeatable"}
WRITE = {"key": "", "value": "null", "unless": "", "plus": 0, "given_id": "", "ttl": 0, "when": "",
         "if": ""}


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
    stops: str = ""
    ends: dict[str, str] = field(default_factory=dict)
    later: list[list[Operation]] = field(default_factory=list)  # the handlers of later releases

    def lacking(self, worker: str) -> list[str]:
        return [feature for feature in self.needs if feature in TABLE["lacks"][worker]]

    def operations(self, ledger: Path, release: int = 0) -> list[Operation]:
        handler = [self.handler, *self.later][min(release, len(self.later))]
        return prepared(handler, ledger, itertools.count())

    def payload(self, ledger: Path) -> dict[str, Any]:
        # They are text, because a payload has only 15 levels.
        handlers = [json.dumps(self.operations(ledger, n)) for n in range(1 + len(self.later))]
        return {"number": self.number, "handlers": handlers, "ledger": str(ledger),
                "rejections": self.rejections}


def read_toml(name: str) -> dict[str, Any]:
    return tomllib.loads(Path(__file__).with_name(name).read_text())


def cases() -> list[Case]:
    listed = [each for rule in TABLE["rules"] for each in rule["cases"]]
    listed += [write_case(name, given, how) for name, given in read_toml("writes.toml").items()
               for how in ("fail", "crash")]
    return [Case(number, **each) for number, each in enumerate(listed)]


def write_case(name: str, given: dict[str, Any], how: str) -> dict[str, Any]:
    def parsed(text: str, at: str = "", item: int = 1) -> Iterator[Operation]:
        for line in filter(None, text.replace("$item", str(item)).split(";")):
            options = dict(re.findall(r"(\w+)=(\S+)", line))
            words = [word for word in line.split() if "=" not in word]
            passes = options.pop("at", at or "1" * (words == ["fail"]))
            op = {"exit": how} if words == ["fail"] else {"write": (words, options)}
            if int(options.pop("item", item)) == item:
                yield op | {"at": json.loads(f"[{passes}]")}

    step = given["step"] + "; fail" * (not re.search(r"\bfail\b", given["step"]))
    body = [op for n in range(given.get("items", 1)) for op in parsed(step, item=n + 1)]
    calls = given.get("calls", "s s")
    return {
        "case": f"{name} ({how})", "calls": calls, "result": f"s:{calls.split().count('s')}",
        "handler": [*parsed(given.get("before", ""), "1"), *parsed(given.get("between", ""), "2"),
                    {"step": "s", "do": body}],
        "needs": ["writes", *["act"] * ("act " in step)], "stops": given.get("stops", ""),
        "attempts": ATTEMPTS - 1,  # so that a script counts them too
        "ends": dict(each.split("=") for each in given["ends"].split())}


def write_of(words: list[str], options: dict[str, str], ledger: Path) -> Operation:
    verb, key, *values = words
    write = WRITE | {"verb": verb, "key": key if verb == "note" else f"{key}/{ledger.name}"}
    for text in values:
        fields = (each.rpartition(":") for each in text.split(","))
        value = {name or "v": int(x) if x.lstrip("-").isdigit() else x for name, _, x in fields}
        write["value"] = json.dumps(value["v"] if verb == "add" else value)
    for option, text in options.items():
        write |= {"unless": {"unless": f"{text}/{ledger.name}"}, "if": {"if": text},
                  "id": {"given_id": f"{ledger.name}-{text}"},
                  "when": {"when": f'.v == "{text}"'}}.get(option) or {option: int(text)}
    return write


def text_of(value: Any) -> str:
    """Writes a stored value as writes.toml does."""
    if not isinstance(value, dict):
        return "" if value is None else str(value)
    return ",".join(f"{name}:{x}".removeprefix("v:") for name, x in sorted(value.items()))


def prepared(operations: list[Operation], ledger: Path, ids: Iterator[int]) -> list[Operation]:
    """Gives each operation the same members, such as `op`, `name` and a unique `id`."""
    found = []
    for given in operations:
        [kind] = [each for each in KINDS if each in given]
        assert given.keys() <= MEMBERS, given
        each = {"op": kind, "id": f"op{next(ids)}", "fails": 0, "attempts": 0, "cancel": 0}
        each |= {"name": "", "per": "", "at": [1], "repeatable": False, **given}
        if kind == "write":
            each |= write_of(*each.pop(kind), ledger)
        else:
            each[{"loop": "turns", "exit": "how"}.get(kind, "name")] = each.pop(kind)
        each["do"] = prepared(given.get("do", []), ledger, ids)
        each["catch"] = prepared(given["catch"], ledger, ids) if "catch" in given else None
        if kind == "subtask":
            each["payload"] = {"ledger": str(ledger), "fails": each["fails"]}
        found.append(each)
    return found


def lines_of(ledger: Path | str) -> list[str]:
    return Path(ledger).read_text().splitlines()


def calls_in(ledger: Path) -> str:
    """A step's key ends with the mesh."""
    return " ".join(line.partition("@")[0] for line in lines_of(ledger) if line[0] != "#")


def count(ledger: Path | str, line: str) -> int:
    """Appends a line, and returns how often it stands in the ledger."""
    with open(ledger, "a") as file:
        file.write(line + "\n")
    return lines_of(ledger).count(line)
