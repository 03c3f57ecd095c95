"""The tasks that make_tasks begins with a release, and what each must have done in the end."""
import contextlib
import json
import os
import sys
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Any

HERE = Path(__file__).resolve().parent
sys.path.insert(0, str(HERE.parent / "support"))

from mesh import Node, end, must, start  # noqa: E402 - the path above


@dataclass(frozen=True)
class StoredTask:
    payload: Any
    result: Any
    before: list[str]  # the effects that the release had
    after: list[str]  # those that remain
    has_key: bool = True


def agent_task(framework: str, order: str) -> StoredTask:
    refund = f"{framework} refunds {order}"
    before = [f"{framework} plans", refund, f"halted {framework}"]
    return StoredTask("My teapot is broken.", refund, before, [f"{framework} replies"])


_OF_ALL = {
    "fallback": StoredTask(
        None, ["invoice", "default", "post", "ship"],
        ["card", "invoice", "look-up", "default", "courier", "courier", "post"], ["ship"]),
    "subtasks": StoredTask(
        None, ["pack tea", "pack tea", "pack jam"], ["pack tea", "pack tea", "pack jam"], []),
    "pydantic-ai": agent_task("pydantic-ai", "o-17"),
}
_SINCE_346B8DF2 = _OF_ALL | {
    "save": StoredTask(None, [1, 2], ["draw", "draw"], []),
    "receipt": StoredTask(9, "booked", ["halted receipt"], []),
    "openai-agents": agent_task("openai-agents", "o-18"),
    "typescript": StoredTask(
        None, ["wraps tea", "invoices", "saves", "ships"],
        [f"typescript {each}" for each in ("wraps tea", "charges", "invoices", "saves")],
        ["typescript ships"]),
}
# By release, and then by the skill, which is also the task's key.
TASKS = {
    # Under the first rules, the second call has the name of the first, and gets its result.
    "9372c7f2": _OF_ALL | {"save": StoredTask(None, [1, 1], ["draw"], [])},
    "346b8df2": _SINCE_346B8DF2,
    "ac2cbd52": _SINCE_346B8DF2 | {
        "rename": StoredTask(None, "pay", ["pay"], []),
        "interrupted": StoredTask("mow", "mow", ["halted interrupted"], ["mow"], has_key=False),
        "queued": StoredTask("rake", "rake", [], ["rake"], has_key=False),
    },
}
WITHOUT_BUILDS = ("9372c7f2", "346b8df2")  # their tasks need no acceptance


def run(node: Node, *words: str) -> Any:
    return json.loads(must(*words, f"--node=unix:{node.socket}", "--json"))


def effects_file(node: Node) -> Path:
    return Path(node.directory).with_name("effects.txt")


def effects(node: Node) -> list[str]:
    return sorted(effects_file(node).read_text().splitlines())


@contextlib.contextmanager
def workers(release: str, node: Node, source: Path, *words: str) -> Iterator[None]:
    """Runs the workers with the packages in `source`, on the node's clock, and kills them."""
    shared = [node.socket, effects_file(node)]
    commands = [[sys.executable, "-B", HERE / "task_worker.py", *shared, release, *words]]
    if "typescript" in TASKS[release]:
        commands.append(["node", HERE / "task_worker.mjs", *shared, source / "typescript"])
    environment = os.environ | {"PYTHONPATH": str(source / "python")}
    with contextlib.ExitStack() as stack:
        for command in commands:
            stack.callback(end, start([*node.prefix, *command], env=environment))
        yield
