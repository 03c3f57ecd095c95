"""Turns the handlers of rules.json into Python, as coroutines and as blocking functions.

They are written as source, so that each release is a build, and failures pass through `except`.
"""

from __future__ import annotations

import asyncio
import json
import threading
from collections.abc import Callable, Coroutine, Iterator
from pathlib import Path
from typing import Any

import starling
from rules_table import Case, Operation, count, lines_of
from starling.testing import FakeTask

LOOK = 0.02  # seconds


class DeclinedError(Exception):
    """The planned failure of a step."""


CAUGHT = (DeclinedError, starling.StepFailed, starling.DeadLettered)
EXITS = {"fail": "RuntimeError()", "dead": "starling.Reject('dead')",
         "decline": "starling.Decline('decline')", "retry": "starling.Retry(after=1)"}

HEADER = """
import json
import logging
import sys

import starling
from rules_python import CAUGHT, Ledger

given = json.loads(sys.argv[1]) if __name__ == "__main__" else {"agent": "fake", "suffix": ""}
agent = starling.Agent(given["agent"], timeout=60)
options = {"slots": 128, "suspend_after": 0}
options |= {name: given[name] for name in ("revision", "changed", "repeatable") if name in given}
"""
FOOTER = """
@agent.skill("asyncio" + given["suffix"], **options)
async def with_asyncio(data, task):
    return await globals()[f"asyncio_{data['number']}"](data, task)

@agent.skill("blocking" + given["suffix"], **options)
def with_threads(data, task):
    return globals()[f"blocking_{data['number']}"](data, task)

if __name__ == "__main__":
    logging.disable(logging.CRITICAL)  # handlers fail on purpose
    agent.run()
"""


class Ledger:
    """What the generated handlers do beside their calls."""

    def __init__(self, task: Any) -> None:
        self.task, self.path = task, task.data["ledger"]

    def begin(self, name: str) -> int:
        count(self.path, self.task.step_key(name).partition("/")[2])
        return count(self.path, f"#{name}")

    def end(self, name: str, number: int, fails: int, seen: str) -> str:
        if number <= fails:
            raise DeclinedError(name)
        return f"{name}:{number} {seen}"

    def is_due(self, id: str, passes: list[int]) -> bool:
        return count(self.path, f"#{id}") in passes or not passes

    def value_of(self, op: Operation, stored: Any) -> Any:
        if op["plus"]:
            return {"v": stored["v"] + op["plus"]}
        passes = lines_of(self.path).count(f"#{op['id']}")
        return json.loads(op["value"].replace("$pass", str(passes)))

    def note(self, line: object) -> None:
        count(self.path, "refused" if line is None else str(line))
        if line is None:
            raise DeclinedError("refused")

    def crash(self) -> None:
        count(self.path, "#crash")
        threading.Event().wait()

    async def crash_async(self) -> None:
        if isinstance(self.task, FakeTask):
            raise asyncio.CancelledError
        await self.hang("#crash")

    async def hang(self, line: str) -> None:
        count(self.path, line)
        await asyncio.Event().wait()

    def suspend_fake(self, id: str) -> None:
        """The sleeps of a fake task end at once."""
        if isinstance(self.task, FakeTask) and self.is_due(id, [1]):
            raise asyncio.CancelledError

    async def cancel(self, id: str, passes: int, call: Coroutine[Any, Any, str]) -> str:
        if count(self.path, f"#{id}") > passes:
            return await call
        job = asyncio.create_task(call)
        await asyncio.sleep(10 * LOOK)  # a step that must not start again has time to do so
        while "#hangs" not in lines_of(self.path):
            await asyncio.sleep(LOOK)
        job.cancel()
        await asyncio.wait([job])
        raise DeclinedError("cancelled")


def child(data: dict[str, Any]) -> str:
    if (number := count(data["ledger"], "child")) <= data["fails"]:
        raise starling.Reject("dead")
    return f"child:{number} "


class Source:
    def __init__(self, is_async: bool) -> None:
        self.is_async = is_async
        self.asyn, self.awaits = ("async ", "await ") if is_async else ("", "")

    def function(self, name: str, handler: list[Operation]) -> Iterator[str]:
        yield f"{self.asyn}def {name}(data, task):"
        yield "    ledger, seen = Ledger(task), ''"
        if any(each["op"] == "loop" for each in handler):
            yield "    saved = task.saved"
        yield from self.block(handler)
        yield "    return seen"

    def block(self, operations: list[Operation], caught: str = "") -> Iterator[str]:
        for number, each in enumerate(operations):
            make: Callable[..., Iterator[str]] = getattr(self, each["op"])
            lines = make(each, caught, number == 0) if each["op"] == "exit" else make(each)
            yield from ("    " + line for line in lines)

    def call(self, op: Operation, text: str) -> Iterator[str]:
        if op["catch"] is None:
            yield f"seen += {self.awaits}{text}"
            return
        caught = f"caught_{op['id']}"
        yield from ["try:", f"    seen += {self.awaits}{text}", f"except CAUGHT as {caught}:"]
        yield f"    seen += {name_of(op)} + '! '"
        yield from self.block(op["catch"], caught)

    def step(self, op: Operation) -> Iterator[str]:
        name, id = name_of(op), op["id"]
        yield from [f"{self.asyn}def {id}():", f"    number, seen = ledger.begin({name}), ''"]
        yield from self.block(op["do"])
        if op["cancel"]:
            yield from ["    if number == 1:", "        await ledger.hang('#hangs')"]
        yield f"    return ledger.end({name}, number, {op['fails']}, seen)"
        options = f", attempts={op['attempts']}, backoff=0.001" if op["attempts"] else ""
        options += ", repeatable=True" * op["repeatable"]
        text = f"task.step({name}, {id}{options})"
        yield from self.call(op, f"ledger.cancel({id!r}, {op['cancel']}, {text})"
                             if op["cancel"] else text)

    def subtask(self, op: Operation) -> Iterator[str]:
        payload = f"{{'ledger': ledger.path, 'fails': {op['fails']}}}"
        yield from self.call(op, f"task.offer('child', {payload}, name={name_of(op)} or None)")

    def sleep(self, op: Operation) -> Iterator[str]:
        yield f"{self.awaits}task.sleep({name_of(op)}, 0.001)"
        yield f"ledger.suspend_fake({op['id']!r})"

    def event(self, op: Operation) -> Iterator[str]:
        yield f"{self.awaits}task.wait_event({name_of(op)}, 'go', subject=task.key)"

    def day(self, op: Operation) -> Iterator[str]:
        yield f"{self.awaits}task.sleep({name_of(op)}, 86400)"

    def write(self, op: Operation) -> Iterator[str]:
        mesh = f"{self.awaits}agent.{'mesh' if self.is_async else 'sync_mesh'}"
        key, verb = repr(op["key"]), op["verb"]
        id = f", id={op['given_id']!r}" * bool(op["given_id"])
        options = id + {"": "", "absent": ", if_version=''", "read": ", if_version=old.version"}[
            op["if"]] + "".join(f", {x}={op[x]!r}" for x in ("ttl", "when") if op[x])
        value = f"ledger.value_of({op}, old.value)"
        lines = {
            "note": [f"ledger.note({key})"],
            "read": ["ledger.note(old.value['v'] if old else None)"],
            "delete": [f"{mesh}.delete({key})"],
            "update": [f"{mesh}.update({key}, lambda x: {{'v': x['v'] + {op['plus']}}})"],
            "act": [f"{self.asyn}with {mesh.split()[-1]}.act({key}, 'test'{id}) as act:",
                    f"    act.set(**ledger.value_of({op}, act.record))"],
        }.get(verb, [f"{mesh}.{verb}({key}, {value}{options})"])
        guard = f" and not {mesh}.get({op['unless']!r})" * bool(op["unless"])
        yield f"if ledger.is_due({op['id']!r}, {op['at']}){guard}:"
        yield from [f"    old = {mesh}.get({key})", "    try:", *(" " * 8 + x for x in lines)]
        yield from ["    except starling.Conflict:", "        ledger.note(None)"]

    def lock(self, op: Operation) -> Iterator[str]:
        yield f"{self.asyn}with task.lock({name_of(op)}, task.id):"
        yield from self.block(op["do"])

    def reserve(self, op: Operation) -> Iterator[str]:
        yield f"{self.asyn}with task.reserve({name_of(op)}, 'rules', 1):"
        yield from self.block(op["do"])

    def loop(self, op: Operation) -> Iterator[str]:
        yield from ["first, seen = saved or (0, seen)", f"for turn in range(first, {op['turns']}):"]
        yield from self.block(op["do"])
        yield f"    {self.awaits}task.save([turn + 1, seen])"

    def exit(self, op: Operation, caught: str, is_first: bool) -> Iterator[str]:
        yield f"if ledger.is_due({op['id']!r}, {op['at']}):"
        if op["how"] == "crash":
            yield "    await ledger.crash_async()" if self.is_async else "    ledger.crash()"
        elif op["how"] == "reraise":
            yield f"    raise {caught}"
        else:
            yield f"    raise {EXITS[op['how']]}" + f" from {caught}" * bool(caught and is_first)


def name_of(op: Operation) -> str:
    suffix = {"": "", "turn": " + str(turn)", "draft": " + str(len(task.feedback))"}[op["per"]]
    return repr(op["name"]) + suffix


def write_module(path: Path, cases: list[Case], release: int) -> None:
    lines = [f"# Release {release}", HEADER]
    for worker in ("asyncio", "blocking"):
        for case in (each for each in cases if not each.lacking(worker)):
            handler = case.operations(path.with_name(f"{worker}-{case.number}"), release)
            lines += Source(worker == "asyncio").function(f"{worker}_{case.number}", handler)
    path.write_text("\n".join([*lines, FOOTER]))
