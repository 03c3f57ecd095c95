"""`python -m starling replay` gives each unfinished task a verdict, and changes nothing."""

import asyncio
import json
import shlex
import shutil
import socket
import subprocess
import sys
import time
from collections.abc import AsyncIterator, Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import pytest
from conftest import PATIENCE

from starling import Invalid, TaskInfo
from starling.replay.tasks import FileTasks, Listed, save
from starling.testing import PrivateMesh

ORDERS = {
    "same": ("same", ""),
    "prints": ("same", ""),
    "reads": ("same", ""),
    "adds": ("adds", "'fraud'"),
    "adds a lock": ("adds", "'stock', 'fee', 'count'"),
    "adds a vote": ("adds", "'poll', 'again'"),
    "decodes": ("unknown", "after an invented result of 'text'"),
    "drops": ("drops", "'pay'"),
    "edits": ("keeps", "'pay'"),
    "rewords": ("stops", "'review'"),
    "declines": ("stops", "too old"),
    "replaces": ("replaces", "'pay' with 'fraud'"),
    "renames": ("replaces", "'pay' with 'charge'"),
    "raises": ("fails", "ZeroDivisionError"),
    "retypes": ("stops", "does not fit"),
    "exits": ("fails", "SystemExit"),
    "dies": ("fails", "exits with code 7"),
    "sets": ("unknown", "writes to the mesh"),
    "writes": ("unknown", "writes the file ledger"),
    "thread": ("unknown", "writes the file ledger"),
    "swallows": ("unknown", "writes the file ledger"),
    "connects": ("unknown", "connects to listener"),
    "spawns": ("unknown", "starts touch"),
}
EXPECTED = {
    **{f"order:{change}": end for change, end in ORDERS.items()},
    "blocking:same": ("same", ""),
    "blocking:adds": ("adds", "'fraud'"),
    "blocking:repeats": ("replaces", "'ship' with 'ship'"),
    "branches:same": ("same", ""),
    "remedied:same": ("same", ""),
    "moves:work": ("keeps", "'first'"),
    "moves:wait": ("replaces", "'gate' with 'shipped'"),
    "moves:subject": ("keeps", "'gate'"),
    "pages:same": ("same", ""),
}
LAST_WAITS = {"order": "human", "blocking": "subtask", "moves": "event"}  # the others sleep


def has_come_to_rest(task: TaskInfo) -> bool:
    waits = {each["kind"] for each in task.document["waits"]}
    is_last = task.skill != "branches" or "event" in waits
    return task.state == "waiting" and LAST_WAITS.get(task.skill, "sleep") in waits and is_last


@dataclass
class Shop:
    mesh: PrivateMesh
    folder: Path

    def start(self, *words: str, code: str = "new", **more: Any) -> subprocess.Popen[str]:
        variables = {**self.mesh.environment, "SHOP": code}
        command = [sys.executable, "-m", "starling", *words]
        return subprocess.Popen(command, cwd=self.folder, env=variables, text=True, **more)

    def replay(self, *words: str, code: str = "new") -> tuple[int, str, str]:
        pipes = {"stdout": subprocess.PIPE, "stderr": subprocess.PIPE}
        with self.start("replay", *words, code=code, **pipes) as process:
            try:
                out, err = process.communicate(timeout=2 * PATIENCE)
            finally:
                process.kill()
        return process.returncode, out, err

    def leave_waiting(self, keys: list[str], target: str = "dry_shop") -> None:
        """A key is SKILL:PAYLOAD."""

        async def offer() -> None:
            async with self.mesh.connect(timeout=PATIENCE) as mesh, asyncio.timeout(PATIENCE):
                await mesh.set_limit("fees", 100)
                for key in keys:
                    await mesh.offer(*key.split(":"), id=key, wait=False)
                for key in keys:
                    while not has_come_to_rest(await mesh.task(key)):
                        await asyncio.sleep(0.02)

        with self.start("run", target, code="old") as worker:
            try:
                asyncio.run(offer())
            finally:
                worker.terminate()

    def books(self, keys: list[str]) -> Any:
        """Everything that a check could change."""
        with self.mesh.connect_sync(timeout=PATIENCE) as mesh:
            tasks = [mesh.request("GET", f"/v1/tasks/{mesh.task(x).id}/replay") for x in keys]
            for each in tasks:
                each["replay"].pop("sent_ms", None)
            state = mesh.request("GET", "/v1/state")["items"]
            attempts = [len(mesh.task(key).document["attempts"]) for key in keys]
            files = {x.name: x.is_file() and x.read_bytes() for x in self.folder.iterdir()}
            files.pop("__pycache__", None)
            return tasks, state, attempts, mesh.limit("fees").free, files


def shop_in(folder: Path) -> Iterator[Shop]:
    shutil.copy(Path(__file__).with_name("dry_shop.py"), folder)
    with PrivateMesh(1) as mesh:
        yield Shop(mesh, folder)


@pytest.fixture(scope="module")
def shop(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Shop]:
    for shop in shop_in(tmp_path_factory.mktemp("shop")):
        shop.leave_waiting(list(EXPECTED))
        yield shop


@pytest.fixture
def empty_shop(tmp_path: Path) -> Iterator[Shop]:
    yield from shop_in(tmp_path)


def verdicts_in(out: str) -> dict[str, tuple[str, str]]:
    tasks = (task for skill in json.loads(out)["skills"] for task in skill["tasks"])
    return {task["key"]: (task["verdict"], task["detail"]) for task in tasks}


def mismatches(out: str, expected: dict[str, tuple[str, str]]) -> dict[str, tuple[str, str]]:
    found = {key: verdicts_in(out).get(key, ("same", "")) for key in expected}
    assert json.loads(out)["checked"] == len(expected)
    return {k: v for k, v in found.items() if v[0] != expected[k][0] or expected[k][1] not in v[1]}


def test_each_change_gets_its_verdict_and_nothing_changes(shop: Shop) -> None:
    with socket.socket(socket.AF_UNIX) as listener:
        listener.bind(str(shop.folder / "listener"))
        listener.listen()
        listener.setblocking(False)
        before = shop.books(list(EXPECTED))
        code, out, err = shop.replay("dry_shop:agent", "--json")
        with pytest.raises(BlockingIOError):
            listener.accept()
    assert mismatches(out, EXPECTED) == {}
    assert (code, json.loads(out)["safe"]) == (1, False)
    assert f"checked {len(EXPECTED)} of {len(EXPECTED)} tasks" in err
    assert shop.books(list(EXPECTED)) == before
    unneeded = {each["skill"]: each["unneeded_changed"] for each in json.loads(out)["skills"]}
    assert unneeded["remedied"] == ["old"]


def test_the_old_code_is_safe_and_hooks_run_only_on_request(shop: Shop) -> None:
    ledger = (shop.folder / "ledger").read_text()
    code, out, _ = shop.replay("dry_shop", "--hooks", code="old")
    assert (code, out.split("\n")[:2]) == (0, ["blocking: 3 unfinished tasks", "  3  same"])
    assert f"{len(ORDERS)}  same" in out
    assert (shop.folder / "ledger").read_text() == ledger + "startup\nshutdown\n"


def test_a_saved_file_is_checked_without_a_node(shop: Shop, tmp_path: Path) -> None:
    file = tmp_path / "tasks"
    assert shop.replay("--save", str(file), "--skill", "blocking")[:2] == (
        0,
        f"saved 3 unfinished tasks to {file}\n",
    )
    assert file.stat().st_mode & 0o077 == 0
    code, out, _ = shop.replay("dry_shop", "--from", str(file), "--skill", "blocking")
    assert code == 1
    assert all(x in out for x in ("1  adds", "(blocking:repeats)", "--drop ship", "--reuse ship"))


@pytest.mark.parametrize("damage", ["cut", "altered", "appended", "empty"])
def test_a_damaged_file_is_refused(tmp_path: Path, damage: str) -> None:
    file, task = tmp_path / "tasks", Listed("1", "o-1", "order", "0", ())

    async def assignments() -> AsyncIterator[tuple[Listed, bytes]]:
        yield task, json.dumps(task._asdict()).encode() + b"\n"

    asyncio.run(save(file, assignments()))
    text = file.read_text()
    file.write_bytes(text.replace("\n", "\r\n").encode())
    assert asyncio.run(FileTasks(file).listed([])) == [task]
    cut, altered = "".join(text.splitlines(keepends=True)[:-1]), text.replace("o-1", "o-2")
    file.write_text({"cut": cut, "altered": altered, "appended": 2 * text, "empty": ""}[damage])
    with pytest.raises(Invalid, match="is not a complete file"):
        asyncio.run(FileTasks(file).listed([]))


@pytest.mark.parametrize(
    ("words", "text"),
    [
        (["missing"], "there is no module missing"),
        (["dry_shop", "--skill", "ordr"], "its skills are blocking, branches, moves, order"),
        (["dry_shop", "--node", "unix:./no-node"], "no-node"),
        ([], "the code to check is missing"),
    ],
)
def test_a_check_that_cannot_be_made_exits_with_2(shop: Shop, words: list[str], text: str) -> None:
    code, out, err = shop.replay(*words, "--json")
    assert (code, json.loads(out)["safe"]) == (2, False)
    assert text in err


def test_a_renamed_skill_is_found(shop: Shop, tmp_path: Path) -> None:
    source = (shop.folder / "dry_shop.py").read_text()
    (tmp_path / "renamed.py").write_text(source.replace("def branches", "def forks"))
    code, out, _ = shop.replay(str(tmp_path / "renamed.py"), "--json", code="old")
    verdict, detail = verdicts_in(out)["branches:same"]
    assert (code, verdict, "does not have this skill" in detail) == (1, "unknown", True)


def test_a_task_that_has_not_begun_is_only_decoded(empty_shop: Shop) -> None:
    with empty_shop.mesh.connect_sync(timeout=PATIENCE) as mesh:
        mesh.offer("plain", {"number": "7"}, id="fits", wait=False)
        mesh.offer("plain", {"number": "8"}, quorum=False, wait=False)
        mesh.offer("plain", {"count": 7}, id="unfit", wait=False)
        mesh.offer("of-another-agent", wait=False)
    code, out, _ = empty_shop.replay("dry_shop", "--json")
    assert (code, json.loads(out)["checked"], [*verdicts_in(out)]) == (1, 3, ["unfit"])
    assert verdicts_in(out)["unfit"][0] == "fails"


def test_a_handler_that_hangs_costs_only_its_own_task(empty_shop: Shop) -> None:
    hanging = ["order:hangs", "blocking:hangs", "order:blocks"]
    empty_shop.leave_waiting(hanging)
    code, out, _ = empty_shop.replay("dry_shop", "--json", "--timeout", "0.5")
    assert (code, mismatches(out, dict.fromkeys(hanging, ("unknown", " 0.5 s")))) == (1, {})


HALF_DONE = """
import starling
agent = starling.Agent("clerk")

@agent.skill("book", changed=%r)
async def book(_, task):
    async def count():
        await agent.mesh.add("booked", %d)
        raise starling.Retry(after=3600)
    await task.step(%r, count)
"""


def test_an_edited_or_renamed_step_that_is_half_done_is_found(empty_shop: Shop) -> None:
    def check(
        changed: dict[str, str], amount: int, step: str = "count"
    ) -> tuple[int, dict[str, Any]]:
        (empty_shop.folder / "clerk.py").write_text(HALF_DONE % (changed, amount, step))
        code, out, _ = empty_shop.replay("clerk", "--json")
        return code, json.loads(out)["skills"][0]

    check({}, 1)
    with empty_shop.start("run", "clerk") as worker, empty_shop.mesh.connect_sync() as mesh:
        try:
            mesh.offer("book", id="b", wait=False)
            deadline = time.monotonic() + PATIENCE
            while not (mesh.get("booked") and mesh.task("b").state == "waiting"):
                assert time.monotonic() < deadline
                time.sleep(0.02)
        finally:
            worker.terminate()
    code, skill = check({"other": "reuse"}, 1)
    assert (code, skill["unneeded_changed"]) == (0, ["other"])
    code, skill = check({}, 22)
    assert (code, skill["tasks"][0]["verdict"]) == (1, "keeps")
    code, skill = check({"count": "reuse"}, 333)
    assert (code, skill["unneeded_changed"]) == (0, [])
    code, skill = check({}, 1, "tally")
    assert (code, skill["tasks"][0]["verdict"]) == (1, "replaces")


ORDER = """
from dataclasses import dataclass
import starling
agent = starling.Agent("clerk")

@dataclass
class Order:
    %s: str = ""

@agent.skill(suspend_after=0)
async def order(order: Order, task):
    for name in %r:
        await task.step(name, lambda: print("step", file=open("ledger", "a")))
    await task.wait_event("gate", "go")
"""


@pytest.mark.parametrize(
    ("field", "steps", "verdict", "runs"),
    [
        ("customer", ["fraud", "pay"], "adds", 2),
        ("customer", ["charge"], "replaces", 1),
        ("customer", [], "drops", 1),
        ("email", ["pay"], "drops", 1),
    ],
)
def test_only_additions_are_accepted_and_the_printed_command_continues_the_rest(
    empty_shop: Shop, field: str, steps: list[str], verdict: str, runs: int
) -> None:
    shop, source = empty_shop, empty_shop.folder / "clerk.py"
    source.write_text(ORDER % ("customer", ["pay"]))
    with shop.mesh.connect_sync(timeout=PATIENCE) as mesh:
        mesh.offer("order", {"customer": "ann"}, id="o", wait=False)
        with shop.start("run", "clerk") as worker:
            deadline = time.monotonic() + PATIENCE
            while mesh.task("o").why != "event" and time.monotonic() < deadline:
                time.sleep(0.02)
            worker.terminate()
        source.write_text(ORDER % (field, steps))
        code, out, _ = shop.replay("clerk", "--accept", "--json")
        assert verdicts_in(out)["o"][0] == verdict
        accepted = (0, {"order": 1}) if verdict == "adds" else (1, None)
        assert (code, json.loads(out)["accepted"]) == accepted
        if code:
            words = shlex.split(json.loads(out)["skills"][0]["commands"][0])[1:]
            program = shop.mesh.environment["STARLING_PROGRAM"]
            subprocess.run([program, *words], env=shop.mesh.environment, check=True)
        mesh.publish("go")
        with shop.start("run", "clerk") as worker:
            try:
                mesh.result("o", timeout=PATIENCE)
            finally:
                worker.terminate()
    assert (shop.folder / "ledger").read_text().split() == ["step"] * runs


LOCKED = """
import starling
agent = starling.Agent("clerk")

@agent.skill(suspend_after=0)
async def order(place, task):
    async with task.lock("customer", place):
        if %(new)s and place == "first":
            await task.step("audit", list)
        await task.step("read", list)
        if %(new)s and place in ("last", "open"):
            await task.step("audit", list)
        if place == "open":
            await task.wait_event("inner", "go")
    if %(new)s and place == "after":
        await task.step("audit", list)
    await task.wait_event("gate", "go")
"""


def test_a_call_that_is_added_to_an_ended_lock_block_is_refused(empty_shop: Shop) -> None:
    shop, source = empty_shop, empty_shop.folder / "clerk.py"
    stops, adds = ("stops", "'audit' inside the lock 'customer'"), ("adds", "'audit'")
    places = {"first": stops, "last": stops, "open": adds, "after": adds}
    expected = {f"order:{place}": verdict for place, verdict in places.items()}
    source.write_text(LOCKED % {"new": False})
    with shop.mesh.connect_sync(timeout=PATIENCE) as mesh, shop.start("run", "clerk") as worker:
        deadline = time.monotonic() + PATIENCE
        try:
            for key in expected:
                mesh.offer(*key.split(":"), id=key, wait=False)
                while mesh.task(key).why != "event" and time.monotonic() < deadline:
                    time.sleep(0.02)
        finally:
            worker.terminate()
    source.write_text(LOCKED % {"new": True})
    code, out, _ = shop.replay("clerk", "--accept", "--json")
    assert (mismatches(out, expected), code, json.loads(out)["accepted"]) == ({}, 1, None)
