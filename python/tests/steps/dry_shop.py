"""The old and the new code of the tests of `python -m starling replay`.

The payload of a task names the change that the new code makes for it. A step writes to the file
`ledger`, so a test can see that none has run.
"""

import asyncio
import contextlib
import json
import os
import socket
import subprocess
import sys
import threading
import time
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import starling

IS_NEW = os.environ.get("SHOP") == "new"
agent = starling.Agent("shop", timeout=60, version=os.environ.get("SHOP", "old"))


@dataclass
class Receipt:
    number: str


def book(what: str) -> int:
    with Path("ledger").open("a") as file:
        return file.write(what + "\n")


def connect() -> None:
    with socket.socket(socket.AF_UNIX) as connection:
        connection.connect("listener")


def write_in_a_thread() -> None:
    thread = threading.Thread(target=book, args=["thread"])
    thread.start()
    thread.join()


def swallow_a_write() -> None:
    with contextlib.suppress(BaseException):
        book("swallowed")


# Code outside steps, which only the new code has.
OUTSIDE: dict[str, Any] = {
    "prints": lambda: print("a line"),
    "reads": lambda: agent.mesh.get_many(["stock"]),
    "raises": lambda: 1 / 0,
    "exits": lambda: sys.exit(3),
    "dies": lambda: os._exit(7),
    "hangs": lambda: asyncio.sleep(3600),
    "blocks": lambda: time.sleep(3600),
    "sets": lambda: agent.mesh.set("stock", 1),
    "writes": lambda: book("outside"),
    "thread": write_in_a_thread,
    "swallows": swallow_a_write,
    "connects": connect,
    "spawns": lambda: subprocess.run(["touch", "spawned"], check=True),
}


@agent.skill(slots=32, suspend_after=0)
async def order(change: str, task: Any) -> None:
    new = change if IS_NEW else ""
    if new in OUTSIDE and asyncio.iscoroutine(value := OUTSIDE[new]()):
        await value
    if new == "declines":
        raise starling.Decline("too old")
    if new in ("adds", "replaces") and await task.step("fraud", lambda: book("fraud")):
        return
    if new == "adds a lock":
        async with task.lock("stock", "stock", timeout=5), task.reserve("fee", "fees", 1):
            await task.step("count", lambda: book("count"))
    if new == "adds a vote":
        vote = await task.decide("poll", "Go on?", ["yes", "no"], electors=["a"])
        answer = await task.ask_human("again", f"Really {vote.outcome}?")
        if answer.state == "answered" and (await task.offer("audit"))["score"] > 2:
            await task.wait_event("go", "go")
    if new == "decodes":
        json.loads(await task.step("text", lambda: "{}"))
    if new == "renames":
        await task.step("charge", lambda: book("pay"))
    elif new == "edits":
        await task.step("pay", lambda: book("pay in cents"))
    elif new not in ("drops", "replaces"):
        await task.step("pay", lambda: book("pay"), returns=Receipt if new == "retypes" else None)
    await task.ask_human("review", "Ship 1200?" if new == "rewords" else "Ship 120?")


@agent.skill(slots=8, suspend_after=0)
def blocking(change: str, task: Any) -> None:
    if IS_NEW and change == "hangs":
        time.sleep(3600)
    with task.lock("customer", change), task.reserve("budget", "fees", 1):
        if IS_NEW and change == "adds":
            task.step("fraud", lambda: book("fraud"))
        task.step("pay", lambda: book("pay"))
        task.offer("ship", {"express": True} if IS_NEW and change == "repeats" else {})


@agent.skill(slots=8, suspend_after=0.2)  # after its timeout
async def branches(_: Any, task: Any) -> None:
    async def fall_back() -> None:
        try:
            await task.step("card", lambda: 1 / 0, attempts=2, backoff=0)
        except starling.StepFailed:
            await task.step("invoice", lambda: book("invoice"))

    async with agent.mesh.reserve("fees", 1):
        await task.step("held", lambda: book("held"))
    with contextlib.suppress(TimeoutError):
        async with asyncio.timeout(3600 if IS_NEW else 0.05):
            await task.sleep("given up", 7200)
    await task.emit("a chunk")
    await task.progress("a note")
    await asyncio.gather(fall_back(), task.step("stock", lambda: book("stock")))
    await asyncio.gather(task.wait_event("paid", "order.paid"), task.sleep("later", 3600))


@agent.skill(slots=8, suspend_after=0, changed={"send": "reuse", "old": "repeat"} if IS_NEW else {})
async def remedied(_: Any, task: Any) -> None:
    await task.offer("send", {"express": IS_NEW})
    await task.sleep("later", 3600)


@agent.skill(slots=8, suspend_after=0)
async def moves(change: str, task: Any) -> None:
    new = change if IS_NEW else ""
    pay, audit = (lambda: book("pay")), (lambda: book("audit"))
    await task.step("first", audit if new == "work" else pay)
    subject = "other" if new == "subject" else None
    await task.wait_event("shipped" if new == "wait" else "gate", "order.shipped", subject=subject)
    await task.step("second", pay)


@agent.skill(slots=8, suspend_after=0)
async def pages(_: Any, task: Any) -> None:
    for page in range(task.saved or 0, 3):
        await task.step(f"page-{page}", lambda: book("page"))
        await task.save(page + 1)
    await task.sleep("later", 3600)


@agent.skill
def send(_: Any) -> None:
    book("send")


if IS_NEW:

    @agent.skill
    def plain(receipt: Receipt) -> None:
        """Only the new code serves it, so its tasks have not begun."""
        os._exit(9)


@agent.on_startup
def start() -> None:
    book("startup")


@agent.on_shutdown
def end() -> None:
    book("shutdown")
