"""Each run of a task gets the same typed values, with the same order and the same defaults."""

import asyncio
import copy
import pickle
import threading
from dataclasses import dataclass, field
from datetime import datetime
from typing import Any, NamedTuple, TypedDict
from uuid import UUID, uuid4

import pydantic
import pytest

import starling
from starling.steps.attempts import Attempt
from starling.testing import FakeTask, call

WORDS = [f"word-{number:02}" for number in range(30)]


@dataclass(frozen=True)
class Line:
    price: int = 1
    id: UUID = field(default_factory=uuid4)


@dataclass
class Order:
    lines: list[Line]
    tags: set[str] = field(default_factory=set)
    code: str | None = None

    def __post_init__(self):
        self.code = self.code or uuid4().hex


class Invoice(pydantic.BaseModel, extra="forbid"):
    orders: dict[int, Order] = {}
    tags: frozenset[str] = frozenset()
    made: datetime = pydantic.Field(default_factory=datetime.now, alias="madeAt")
    secret: pydantic.SecretStr = pydantic.Field(default_factory=lambda: pydantic.SecretStr("key"))


@pydantic.dataclasses.dataclass
class Stamp:
    code: str = field(init=False, default_factory=lambda: uuid4().hex)


class Pair(NamedTuple):
    tags: set[str]
    line: Line


class Named(TypedDict):
    pair: Pair


async def runs_of(handler, task, count=3):
    return [await call(handler, task) for _ in range(count)]


@pytest.mark.parametrize(
    ("kind", "value", "tags_of"),
    [
        (set[str], WORDS, lambda tags: tags),
        (list[frozenset[str]], [WORDS], lambda items: items[0]),
        (set[frozenset[str]], [WORDS], lambda outer: outer.pop()),
        (Order, {"lines": [], "tags": WORDS}, lambda order: order.tags),
        (Invoice, {"tags": WORDS}, lambda invoice: invoice.tags),
        (pydantic.RootModel[set[str]], WORDS, lambda model: model.root),
        (Named, {"pair": [WORDS, {}]}, lambda named: named["pair"].tags),
    ],
)
async def test_a_set_in_a_result_is_in_order(kind, value, tags_of):
    async def handler(task):
        return list(tags_of(await task.step("read", lambda: value, returns=kind)))

    assert await runs_of(handler, FakeTask(None)) == [WORDS] * 3


async def test_sets_that_are_derived_from_a_result_are_in_order():
    async def handler(task):
        tags = await task.step("read", lambda: WORDS[::-1], returns=set[str])
        assert (tags, isinstance(tags, set)) == (set(WORDS), True)
        assert str(tags) == "{" + str(WORDS)[1:-1] + "}"
        derived = [tags - {"x"}, set(WORDS) & tags, tags.union(WORDS), copy.deepcopy(tags)]
        for each in [*derived, tags.copy(), pickle.loads(pickle.dumps(tags))]:
            assert list(each) == WORDS
        assert [tags.pop() for _ in WORDS] == WORDS
        with pytest.raises(KeyError):
            tags.pop()

    await call(handler, FakeTask(None))


@pytest.mark.parametrize(
    ("kind", "value"),
    [
        (Line, {}),
        (Stamp, {}),
        (Order | None, {"lines": [{}, {"price": 2}]}),
        (Invoice, {"orders": {"7": {"lines": [{}]}}}),
        (Named, {"pair": [[], {}]}),
        (set[Line], [{"price": 2}, {}]),
    ],
)
async def test_a_default_is_computed_once_for_all_runs(kind, value):
    async def handler(task):
        seen.append(await task.step("read", lambda: value, returns=kind))

    seen, task = [], FakeTask(None)
    await runs_of(handler, task)
    assert seen == [seen[0]] * 3
    assert task.steps == {"read": value}


async def test_a_default_that_a_deploy_adds_is_kept_until_a_deploy_removes_it():
    class Bare(pydantic.BaseModel, extra="forbid"):
        pass

    async def handler(task):
        seen.append(await task.step("read", dict, returns=kinds.pop(0)))

    seen, kinds = [], [Bare, Line, Line, Bare]
    await runs_of(handler, FakeTask(None), 4)
    assert seen == [Bare(), seen[1], seen[1], Bare()]


async def test_a_payload_without_computed_defaults_adds_no_step():
    async def handler(order: Order, task):
        return list(order.tags)

    task = FakeTask({"lines": [], "tags": WORDS, "code": "c"})
    assert (await call(handler, task), task.steps) == (WORDS, {})


@pytest.mark.parametrize("is_blocking", [False, True])
async def test_defaults_survive_suspensions_failures_and_a_requeue(dev, is_blocking):
    many, seen, name = {"lines": [{}] * 500}, [], f"defaults-{is_blocking}"

    def calls(task):
        yield task.step("step", lambda: many, returns=Order)
        yield task.offer(f"{name}-echo", {}, returns=Line)
        yield task.wait_event("event", name, returns=Line)
        yield task.ask_human("human", "Pay?", default={}, within=1, returns=Line)

    def finish(order, step, subtask, event, human):
        seen.append((order, step, subtask, event.data, human.answer))
        if len(seen) < 3:
            raise ValueError("not yet")

    async def coroutine(order: Order, task):
        finish(order, *[await each for each in calls(task)])

    def blocking(order: Order, task):
        finish(order, *calls(task))

    async with starling.connect("ann") as mesh:
        mesh.skill(name, suspend_after=0)(blocking if is_blocking else coroutine)
        mesh.skill(f"{name}-echo")(lambda data: data)
        await mesh.publish(name, {})
        with pytest.raises(starling.DeadLettered) as dead:
            await mesh.offer(
                name, {"lines": [{}]}, attempts=2, backoff_min=0.001, backoff_max=0.001
            )
        await mesh.requeue_dead_letter(dead.value.id)
        await mesh.result(dead.value.id)
    assert seen == [seen[0]] * 3


@pytest.mark.parametrize("kind", ["step", "event", "subtask", "answer"])
async def test_a_default_survives_a_worker_that_ends_as_soon_as_it_has_seen_it(
    dev: object, kind: str
) -> None:
    name, seen, has_seen = f"seen-{kind}", list[Line](), asyncio.Event()

    async def handler(task: starling.Task[None]) -> None:
        if kind == "step":
            seen.append(await task.step("read", dict, returns=Line))
        elif kind == "event":
            seen.append((await task.wait_event("read", name, returns=Line)).data)
        elif kind == "subtask":
            seen.append(await task.offer(f"{name}-echo", {}, returns=Line))
        else:
            asked = await task.ask_human("read", "Pay?", default={}, within=1, returns=Line)
            seen.append(asked.answer)
        if not has_seen.is_set():
            has_seen.set()
            await asyncio.Future()

    async with starling.connect("ann") as mesh:
        mesh.skill(f"{name}-echo")(lambda data: data)
        await mesh.publish(name, {})
        async with starling.connect("bob") as first:
            first.skill(name)(handler)
            await mesh.offer(name, id=name, wait=False, backoff_min=0.001, backoff_max=0.001)
            await has_seen.wait()
        mesh.skill(name)(handler)
        await mesh.result(name)
    assert seen == [seen[0]] * 2


@pytest.mark.parametrize("goes_on", [False, True])
async def test_a_timeout_while_defaults_are_stored_acts_after_the_call_has_returned(
    dev: object, monkeypatch: pytest.MonkeyPatch, goes_on: bool
) -> None:
    store, limits, seen = Attempt.store, list[asyncio.Timeout](), list[object]()

    async def store_late(self: Attempt, action: str, fields: Any) -> Any:
        if self.choices.defaults and limits:
            limits.pop().reschedule(0)
        return await store(self, action, fields)

    async def handler(task: starling.Task[None]) -> None:
        try:
            async with asyncio.timeout(None) as limit:
                limits.append(limit)
                seen.append(type(await task.step("read", dict, returns=Line)))
                assert limit.expired()
                if goes_on:
                    await asyncio.Future()
        except TimeoutError:
            seen.append("timeout")
        await task.step("next", lambda: asyncio.sleep(0))

    monkeypatch.setattr(Attempt, "store", store_late)
    async with starling.connect("ann") as mesh:
        mesh.skill(f"late-{goes_on}")(handler)
        await mesh.offer(f"late-{goes_on}", attempts=1)
    assert seen == ([Line, "timeout"] if goes_on else [Line])


class Session(pydantic.BaseModel, extra="forbid"):
    id: UUID = pydantic.Field(default_factory=uuid4)
    key: pydantic.SecretStr = pydantic.Field(default_factory=lambda: pydantic.SecretStr("hunter2"))
    _token: str = pydantic.PrivateAttr(default_factory=lambda: "hunter2")
    _lock: Any = pydantic.PrivateAttr(default_factory=threading.Lock)
    _opened: datetime = pydantic.PrivateAttr(default_factory=datetime.now)
    _label: str = ""

    def model_post_init(self, _context: object) -> None:
        self._label = f"session {self.id}"


class Visit(pydantic.BaseModel):
    id: UUID = pydantic.Field(default_factory=uuid4)
    _nonce: UUID = pydantic.PrivateAttr(default_factory=uuid4)


@dataclass
class Ticket:
    session: Session
    visit: Visit = field(default_factory=Visit)


async def test_private_times_and_uuids_are_recorded_but_credentials_are_not() -> None:
    async def handler(payload: Ticket, task: starling.Task[Any]) -> str:
        result = await task.step("read", lambda: {"session": {}}, returns=Ticket)
        stored.append(repr((task._log.choices.all, task._log.recorded)))
        return repr([(x, x.session._opened, x.visit._nonce) for x in (payload, result)])

    stored = list[str]()
    assert len(set(await runs_of(handler, FakeTask({"session": {}})))) == 1
    assert "hunter2" not in "".join(stored)


class RandomSecret(pydantic.BaseModel):
    key: pydantic.SecretStr = pydantic.Field(
        default_factory=lambda: pydantic.SecretStr(uuid4().hex)
    )


class RandomPrivate(pydantic.BaseModel):
    _token: str = pydantic.PrivateAttr(default_factory=lambda: uuid4().hex)


@dataclass
class Vault:
    inner: RandomSecret = field(default_factory=RandomSecret)


@pytest.mark.parametrize(
    ("kind", "name"), [(RandomSecret, "key"), (RandomPrivate, "_token"), (Vault, "inner")]
)
async def test_a_random_default_that_may_be_a_secret_causes_one_warning(
    kind: type, name: str, caplog: pytest.LogCaptureFixture
) -> None:
    async def handler(task: starling.Task[None]) -> None:
        for step in "first", "second":
            assert isinstance(await task.step(step, dict, returns=kind), kind)

    await call(handler, FakeTask(None))
    assert caplog.text.count(f"the default of {kind.__name__}.{name} differs") == 1


@dataclass
class Report:
    title: str
    rows: starling.Rows


@pytest.mark.parametrize(
    ("kind", "wrap", "unwrap"),
    [
        (dict[str, starling.Rows], lambda rows: {"a": rows}, lambda found: found["a"]),
        (tuple[int, starling.Rows], lambda rows: (1, rows), lambda found: found[1]),
        (tuple[starling.Rows, ...], lambda rows: (rows,), lambda found: found[0]),
        (Report | None, lambda rows: Report("t", rows), lambda found: found.rows),
    ],
)
async def test_rows_keep_their_methods_wherever_returns_names_them(kind, wrap, unwrap):
    rows = starling.Rows({"rows": [[1]], "columns": ["a"], "as_of_ms": None, "partial": False})

    async def handler(task):
        return dict(unwrap(await task.step("query", lambda: wrap(rows), returns=kind))[0])

    assert await runs_of(handler, FakeTask(None)) == [{"a": 1}] * 3
