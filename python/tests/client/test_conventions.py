"""The rules of docs/reference/conventions.md."""

from __future__ import annotations

import asyncio
import importlib
import inspect
import re
import sys
from collections.abc import Iterator
from contextlib import suppress
from datetime import UTC, datetime, timedelta
from typing import Any

import pytest
from conftest import FRAMEWORKS, MISSING
from fake_node import fake_node

import starling
from starling import work
from starling.events import moment
from starling.testing import FakeBidRequest, FakeTask, PrivateMesh
from starling.transport.backoff import Backoff

pytestmark = pytest.mark.filterwarnings("error::DeprecationWarning")

# The arguments that are floats but no durations.
NUMBERS = {"amount", "margin", "min_confidence"}
# The calls whose `within` ends the work.
DEADLINES = {"offer", "schedule", "ask", "ask_all", "ask_human", "decide", "propose"}
DEADLINES |= {"tools", "toolset", "simulate", "FakeBidRequest"}
# The classes that only the package constructs.
RETURNED = {"Act", "Lease", "Note"}
# The methods whose signatures a framework defines.
HOOKS = {"durable_sleep"}
DURATION_NAME = re.compile(r"(\w+_)?(within|timeout)|run_limit|backoff\w*|seconds|term|max_age")

WRITE = "timeout waited"
# Each call, its other arguments, and its keywords for durations.
DURATIONS = [
    ("get", ["k"], {}, "timeout"),
    *((name, ["k", 1], {}, WRITE) for name in ("set", "add", "insert", "remove")),
    ("patch", ["k", {}], {}, WRITE),
    ("update", ["new", str], {"id": "i"}, f"{WRITE} ttl"),
    ("update", ["new", str], {}, f"{WRITE} ttl"),
    ("delete", ["k"], {}, WRITE),
    ("write", [[("set", "k", 1)]], {}, WRITE),
    ("push_contract", ["c", {}], {}, "timeout"),
    ("register_cas", ["r", 1], {"if_version": 0}, "timeout"),
    ("propose", ["d", "?", ["a"]], {"status_quo": "a"}, "timeout within"),
    ("publish", ["t"], {}, "timeout"),
    ("send", ["bob", 1], {"id": "i"}, "timeout keep"),
    ("offer", ["s"], {"wait": False}, "run_limit backoff_min backoff_max estimate"),
    ("offer", ["s"], {"wait": False}, "timeout within bid_within"),
    ("schedule", ["n", "s"], {}, "run_limit"),
    ("result", ["i"], {}, "timeout"),
    ("get_feature", ["f", "s"], {}, "timeout"),
    ("finish_upgrade", [], {}, "timeout"),
    ("act", ["k", "w"], {}, "timeout"),
    ("lease", ["l"], {}, "timeout quorum_timeout term"),
    ("on", ["t"], {"group": "g"}, "run_limit"),
    ("feature", ["f"], {}, "run_limit"),
    ("set", ["k", 1], {}, "ttl"),
    ("ask", ["s"], {}, "within"),
    ("ask", ["s"], {}, "max_age"),
    ("ask_all", ["s"], {"n": 2}, "within"),
    ("ask_human", ["?"], {"id": "i"}, "within"),
    ("decide", ["?", ["a"]], {"electors": ["e"], "id": "i"}, "within"),
    ("decision", ["d"], {}, "wait"),
    ("bids", ["s"], {}, "bid_within"),
    ("cause_map", [], {}, "since"),
    ("mark", ["k"], {}, "half_life"),
    ("overview", [], {}, "window"),
    ("pause", ["s"], {}, "seconds"),
    ("reserve", ["l", 1], {"id": "i"}, "term"),
    ("set_limit", ["l", 1], {}, "per"),
    ("schedule", ["n", "s"], {}, "every"),
    ("sql", ["select 1"], {}, "timeout"),
    ("on", ["t"], {"group": "g"}, "backoff"),
    ("on_mail", [], {}, "backoff"),
]


def public_calls() -> Iterator[tuple[str, Any]]:
    for suffix in ("", ".testing", *(f".{each}" for each in FRAMEWORKS if each not in MISSING)):
        module = importlib.import_module(f"starling{suffix}")
        for name, thing in vars(module).items():
            if name[0] == "_" or not getattr(thing, "__module__", "").startswith(module.__name__):
                continue
            if inspect.isfunction(thing):
                yield name, thing
            elif inspect.isclass(thing):
                for each, method in inspect.getmembers(thing, inspect.isfunction):
                    is_written = method.__code__.co_filename.startswith(starling.__path__[0])
                    if is_written and each == "__init__" and name not in RETURNED:
                        yield name, method
                    elif is_written and each[0] != "_" and each not in HOOKS:
                        yield each, method


def annotations_of(function: Any) -> Iterator[tuple[str, str]]:
    for name, parameter in inspect.signature(function).parameters.items():
        if unpacked := re.fullmatch(r"Unpack\[(\w+)\]", str(parameter.annotation)):
            options = vars(sys.modules[function.__module__])[unpacked[1]].__annotations__
            for each, kind in options.items():
                yield each, getattr(kind, "__forward_arg__", "")
        else:
            yield name, str(parameter.annotation)


def violations(call: str, function: Any) -> Iterator[str]:
    for name, annotation in annotations_of(function):
        kinds = set(annotation.split(" | "))
        is_duration = "Duration" in kinds or {"float", "timedelta"} <= kinds
        is_float = "float" in kinds and "datetime" not in kinds and name not in NUMBERS
        rules = {
            "must not end in _ms": name.endswith("_ms"),
            "must be a Duration": (is_float or DURATION_NAME.fullmatch(name)) and not is_duration,
            "must be timeout, unless it ends the work": name == "within" and call not in DEADLINES,
            "must be run_limit or within": name in ("limit", "deadline") and is_duration,
        }
        yield from (f"{call}: {name} {rule}" for rule, is_broken in rules.items() if is_broken)


def test_public_signatures_follow_the_conventions() -> None:
    calls = list(public_calls())
    assert {"connect", "offer", "step", "Agent", "simulate"} <= {name for name, _ in calls}
    assert [each for call in calls for each in violations(*call)] == []


def test_new_call_that_breaks_the_conventions_is_found() -> None:
    def new(wait_ms: int, pause: float, within: starling.Duration, limit: float | timedelta): ...

    found = {each.split()[1] for each in violations("new", new)}
    assert found == {"wait_ms", "pause", "within", "limit"}


async def request_of(name: str, *args: Any, **options: Any) -> str:
    """The first request of a call, without its random ids."""

    def answer(method: str, path: str, fields: Any) -> Any:
        if (method, path) == ("GET", "/v1/state/new"):
            return 404, {"name": "key_missing"}
        if "receipts" in path:
            return [("caught_up", {"place": "0"})]
        if not first.done():
            first.set_result(f"{method} {path} {sorted((fields or {}).items())}")
        return 400, {"name": "query_malformed"}

    async def call() -> None:
        made = getattr(mesh, name)(*args, **options)
        if callable(made):
            made(lambda _: None)
            made = mesh.ready()
        await (made if inspect.iscoroutine(made) else made.__aenter__())

    first: asyncio.Future[str] = asyncio.Future()
    async with fake_node(answer) as (_, node), starling.connect("ann", node=node) as mesh:
        calling = asyncio.create_task(call())
        await asyncio.wait([first, calling], return_when=asyncio.FIRST_COMPLETED)
        calling.cancel()
        with suppress(asyncio.CancelledError, starling.QueryMalformed):
            await calling
    return re.sub("[0-9a-f]{16,}", "", first.result())


@pytest.fixture
def frozen_leases(monkeypatch: pytest.MonkeyPatch) -> None:
    """A lease subtracts the time that has passed from its wait."""
    monkeypatch.setattr("starling.leases._now", lambda: 1.0)


@pytest.mark.usefixtures("frozen_leases")
@pytest.mark.parametrize(("name", "args", "more", "keywords"), DURATIONS)
async def test_durations_reach_the_node_in_milliseconds(name, args, more, keywords) -> None:
    for keyword in keywords.split():
        for value in 7, timedelta(seconds=7):
            assert "7000" in await request_of(name, *args, **more, **{keyword: value}), keyword


def test_timedelta_in_since_means_that_long_ago() -> None:
    hour = timedelta(hours=1)
    before = datetime.now(UTC)
    assert before <= datetime.fromisoformat(moment(hour)) + hour <= datetime.now(UTC)


def test_timedelta_is_stored_as_seconds() -> None:
    minute = timedelta(minutes=1)
    agent = starling.Agent("ann", timeout=minute, grace=minute)
    agent.skill("s", suspend_after=minute)
    assert agent.grace == starling.Retry(after=minute).after == 60
    assert starling.Bid(seconds=minute) == starling.Bid(seconds=60)
    assert FakeTask(1, run_limit=minute).run_limit == FakeBidRequest(1, within=minute).within == 60


async def test_timeout_of_publish_also_limits_the_wait_for_groups() -> None:
    request = await request_of("publish", "t", seen_by="g", timeout=2)
    assert "('timeout_ms', 2000)" in request
    assert "('within_ms', 2000)" in request


async def test_short_duration_does_not_become_the_default_of_the_node() -> None:
    request = await request_of("offer", "s", timeout=0, run_limit=1e-5)
    assert "('timeout_ms', 1)" in request
    assert "('run_limit_ms', 1)" in request


async def test_timeout_of_a_call_may_exceed_that_of_the_client(dev: PrivateMesh) -> None:
    async with starling.connect("ann") as mesh:
        exchange, waited = mesh._node._exchange, []
        mesh._node._exchange = lambda *args: waited.append(args[1]) or exchange(*args)
        await mesh.set("conventions/k", 1, timeout=30)
        await mesh.get("conventions/k", timeout=40)
        await mesh.set("conventions/k", 1, timeout=4)
        assert waited == [30, 40, 0]


@pytest.mark.parametrize("connections", [0, 64])
async def test_timeout_of_an_offer_leaves_the_task(dev, monkeypatch, connections: int) -> None:
    monkeypatch.setattr(work, "WAITING_MAX", connections)
    async with starling.connect("ann") as mesh:
        task = await mesh.offer("conventions-none", id=f"waits-{connections}", wait=False)
        with pytest.raises(starling.TimedOut):
            await mesh.offer("conventions-none", id=task.key, timeout=0.2)
        assert (await mesh.cancel(task.id)).state == "cancelled"


def test_steps_that_were_given_seconds_replay_with_timedeltas(dev: PrivateMesh) -> None:
    skill, short, runs = "conventions-replay", timedelta(milliseconds=50), []

    def parent(task: starling.BlockingTask) -> None:
        if task.attempt == 1:
            task.sleep("nap", 0.05)
            event = task.wait_event("paid", skill, timeout=0.05)
            child = task.offer(f"{skill}-child", run_limit=60)
        else:
            task.sleep("nap", short)
            event = task.wait_event("paid", skill, timeout=short)
            child = task.offer(f"{skill}-child", run_limit=timedelta(minutes=1))
        runs.append((event, child))
        if task.attempt == 1:
            mesh.publish(skill)  # a wait that is not replayed would get it
            raise RuntimeError("once more")

    with starling.connect_sync("ann") as mesh:
        mesh.skill(skill)(parent)
        mesh.skill(f"{skill}-child")(lambda task: [task.id, task.run_limit])
        mesh.offer(skill, attempts=2, backoff_min=short, within=timedelta(minutes=1))
    assert runs == [(None, [runs[0][1][0], 60])] * 2


def test_only_the_asynchronous_client_has_coroutine_functions() -> None:
    assert inspect.iscoroutinefunction(starling.Mesh.set)  # mock.create_autospec relies on it
    assert not inspect.iscoroutinefunction(starling.SyncMesh.set)


def test_backoff_doubles_up_to_its_limit_and_can_be_reset() -> None:
    backoff = Backoff(1, 5)
    assert [backoff.take() for _ in range(5)] == [1, 2, 4, 5, 5]
    backoff.reset()
    assert backoff.take() == 1
