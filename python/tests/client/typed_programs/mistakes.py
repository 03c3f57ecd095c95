"""A user's program. Type checkers must report exactly the lines that end with `# wrong`."""

from dataclasses import dataclass
from datetime import timedelta
from typing import Any, Literal, Optional, TypedDict, assert_type

import starling
from starling import Event, Message, Record, Task


@dataclass
class Order:
    sku: str


@dataclass
class Quote:
    cents: int


async def price(order: Order, task: Task[Order]) -> Quote:
    await task.progress(order.sku + task.data.sku)
    await task.progres("half")  # wrong
    return Quote(task.data.cents)  # wrong


async def durable(task: Task[Order]) -> None:
    assert_type(await task.step("quote", lambda: Quote(1)), Any)
    assert_type(await task.step("quote", lambda: Quote(1), returns=Quote), Quote)
    assert_type(await task.offer("price", task.data, returns=Quote, attempts=2), Quote)
    assert_type(await task.wait_event("paid", "paid", returns=Quote), Event[Quote] | None)
    assert_type((await task.ask_human("ok", "how much?", returns=Quote)).answer, Quote | None)
    await task.step("quote", Quote(1))  # wrong
    await task.offer("price", id="a")  # wrong
    await task.offer("price", after=["a"], when="later")  # wrong


def price_in_thread(order: Order, task: starling.BlockingTask[Order]) -> Quote:
    assert_type(task.step("quote", lambda: Quote(1), returns=Quote), Quote)
    assert_type(task.offer("price"), Any)
    assert_type(task.offer("price", returns=Quote, attempts=2), Quote)
    assert_type(task.wait_event("paid", "paid"), Event[Any] | None)
    assert_type(task.wait_event("paid", "paid", returns=Quote), Event[Quote] | None)
    assert_type(task.ask_human("ok", "how much?", returns=Quote, to="ann").answer, Quote | None)
    task.offer("price", id="a")  # wrong
    task.ask_human("ok", "how much?", too="ann")  # wrong
    return Quote(task.atempt)  # wrong


def two_values(order: Order, count: int) -> None: ...
def one_event(event: Event[Order]) -> None: ...
def any_event(event: Event) -> None: ...
def batch(events: list[Event[Order]]) -> None: ...
def letter(message: Message[Order]) -> None: ...
def bare(order: Order) -> None: ...


async def with_asyncio(mesh: starling.Mesh) -> None:
    await mesh.set("k", Order("a"), reason="r", copies=2, if_version="")
    await mesh.set("k", 1, resaon="r")  # wrong
    await mesh.set("k", 1, copies="two")  # wrong
    await mesh.set(5, 1)  # wrong
    await mesh.patch("k", {}, wehn=".a")  # wrong
    await mesh.get("k", lastest=True)  # wrong
    await mesh.publish("t", 1, subjcet="s")  # wrong
    await mesh.send("bob", 1, replyto="m")  # wrong
    await mesh.offer("price", priority=9, attempts=3, within=5)
    await mesh.offer("price", priorty=9)  # wrong
    mesh.lease("l", trem=5)  # wrong
    mesh.skill("price", slot=2)  # wrong
    mesh.on("t", gruop="g")  # wrong

    mesh.skill(price)
    mesh.skill("price", slots=2, validate=True)(price_in_thread)
    mesh.skill("price")(two_values)  # wrong
    mesh.on("t", group="g", replace=True)(one_event)
    mesh.on("t")(any_event)
    mesh.on("t", group="g", batch=5)(batch)
    mesh.on("t", group="g", batch=5)(one_event)  # wrong
    mesh.on("t")(batch)  # wrong
    mesh.on("t")(bare)  # wrong
    mesh.on_mail(letter)
    mesh.on_mail(attempts=3)(letter)
    mesh.on_mail(one_event)  # wrong
    mesh.skill("bare")(bare)("not an order")  # wrong

    assert_type(await mesh.offer("price"), Any)
    assert_type(await mesh.offer("price", returns=Quote), Quote)
    assert_type(await mesh.offer("price", returns=list[Quote]), list[Quote])
    assert_type(await mesh.offer("price", wait=False), starling.TaskInfo)
    assert_type(await mesh.result("id"), Any)
    assert_type(await mesh.result("id", returns=Quote), Quote)
    assert_type(await mesh.get("k"), Record[Any])
    assert_type(await mesh.get("k", type="counter"), Record[Any])
    assert_type((await mesh.get("k", type=Order)).value, Order | None)
    assert_type((await mesh.register_get("r", type=Order)).value, Order | None)
    assert_type(await mesh.ls(), list[Record[Any]])
    assert_type(await mesh.ls(type=Order), list[Record[Order]])
    assert_type(await anext(mesh.watch(type=Order)), Record[Order | None])
    assert_type(starling.decode({}, Order), Order)
    await mesh.offer("price", returns=Quote | None)
    await mesh.push_contract("order", Order)
    print((await mesh.offer("price", returns=Quote)).euros)  # wrong
    order: Order = await mesh.offer("price", returns=Quote)  # wrong
    print(order)


def blocking(mesh: starling.SyncMesh) -> None:
    mesh.set("k", Order("a"), reason="r", copies=2, if_version="")
    mesh.set("k", 1, resaon="r")  # wrong
    mesh.set("k", 1, copies="two")  # wrong
    mesh.set(5, 1)  # wrong
    mesh.patch("k", {}, wehn=".a")  # wrong
    mesh.get("k", lastest=True)  # wrong
    mesh.publish("t", 1, subjcet="s")  # wrong
    mesh.send("bob", 1, replyto="m")  # wrong
    mesh.offer("price", priority=9, attempts=3, within=5)
    mesh.offer("price", priorty=9)  # wrong
    mesh.lease("l", trem=5)  # wrong
    mesh.skill("price", slot=2)  # wrong
    mesh.on("t", gruop="g")  # wrong

    mesh.skill(price)
    mesh.skill("price", slots=2, validate=True)(price_in_thread)
    mesh.skill("price")(two_values)  # wrong
    mesh.on("t", group="g", replace=True)(one_event)
    mesh.on("t", group="g", batch=5)(batch)
    mesh.on("t", group="g", batch=5)(one_event)  # wrong
    mesh.on("t")(bare)  # wrong
    mesh.on_mail(letter)
    mesh.on_mail(one_event)  # wrong
    with mesh.act("k", "call") as act:
        act.set(seen=act.record)
        print(act.recrod)  # wrong

    assert_type(mesh.offer("price"), Any)
    assert_type(mesh.offer("price", returns=Quote), Quote)
    assert_type(mesh.offer("price", wait=False), starling.TaskInfo)
    assert_type(mesh.result("id"), Any)
    assert_type(mesh.result("id", returns=Quote), Quote)
    assert_type(mesh.get("k"), Record[Any])
    assert_type(mesh.get("k", type=Order).value, Order | None)
    assert_type(mesh.ls(), list[Record[Any]])
    assert_type(mesh.ls(type=Order), list[Record[Order]])
    assert_type(next(mesh.watch(type=Order)), Record[Order | None])
    assert_type(next(mesh.mail()).sender, str)
    print(mesh.offer("price", returns=Quote).euros)  # wrong
    order: Order = mesh.offer("price", returns=Quote)  # wrong
    print(order)


def forwarded(mesh: starling.SyncMesh) -> None:
    untyped = mesh.ask("price")
    assert_type(untyped, starling.Answer[Any])
    assert_type(mesh.ask("price", returns=Quote), starling.Answer[Quote])
    assert_type(mesh.ask_all("price", returns=Quote), starling.Answers[Quote])
    assert_type(mesh.ask_human("how much?", returns=Quote), starling.HumanQuestion[Quote])
    assert_type(mesh.get_feature("f", "s"), starling.FeatureValue[Any])
    assert_type(mesh.get_feature("f", "s", type=Quote).value, Quote)
    assert_type(mesh.lease("l"), starling.SyncLease)
    assert_type(mesh.reserve("l", 1), starling.SyncHold)
    assert_type(mesh.trace(), starling.Trace)
    assert_type(mesh.tasks(skill="price"), list[starling.TaskInfo])
    mesh.tasks(skil="price")  # wrong

    @mesh.feature("f")
    def length(subject: str) -> int:
        return len(subject)

    assert_type(length("s"), int)


async def durations(mesh: starling.Mesh, sync: starling.SyncMesh, task: Task[Order]) -> None:
    minute = timedelta(minutes=1)
    await mesh.offer("price", within=minute, run_limit=minute, timeout=1.5)
    await task.offer("price", run_limit=minute, estimate=1)
    await task.wait_event("paid", "paid", timeout=1)
    await mesh.get("k", timeout=minute)
    sync.set("k", 1, ttl=minute, timeout=1)
    sync.result("id", timeout=1)
    sync.lease("l", timeout=1, term=1)
    sync.on("t", group="g", run_limit=minute)
    assert_type(starling.Bid(seconds=minute).seconds, float | None)
    sync.lease("l", timeout="1s")  # wrong
    sync.set("k", 1, timeout_ms=1)  # wrong


def unions(mesh: starling.SyncMesh) -> None:
    either = mesh.offer("price", returns=Quote | Order)
    print(either.cents if isinstance(either, Quote) else either.sku)
    order: Order | None = mesh.offer("price", returns=Optional[Order])  # noqa: UP045
    one: Literal[1] = starling.decode(1, Literal[1])
    stored = mesh.get("k", type=Quote | Order).value
    print(order, one, stored.sku if isinstance(stored, Order) else stored)
    mesh.push_contract("either", Quote | Order)
    mesh.push_contract("text", {"type": "string"})
    mesh.offer("price", returns=5)  # wrong

    @mesh.on_mail
    def answer(message: starling.SyncMessage[Order]) -> None:
        message.reply(message.data.sku)


def with_an_agent() -> None:
    agent = starling.Agent("pricing", grace=5)
    assert_type(agent, starling.Agent)
    starling.Agent("pricing", grase=5)  # wrong
    agent.skill("price", slots=2)(price)
    agent.skill("price", slot=2)  # wrong
    agent.on("order.*")(bare)  # wrong


class Parcel(TypedDict):
    sku: Literal["tea", "rice"]
    grams: list[float]


async def cheapest(order: Order) -> Quote | None:
    return None


async def from_task(task: Task[Order]) -> list[Quote]:
    return []


def from_blocking_task(task: starling.BlockingTask[Order]) -> Quote:
    return Quote(1)


async def task_first(task: Task, order: Order) -> Quote:
    return Quote(1)


def weigh(parcel: Parcel) -> float:
    return sum(parcel["grams"])


@starling.Agent("store").skill("count", slots=2)
async def stock() -> int:
    return 1


async def handlers_in_offers(mesh: starling.Mesh, order: Order) -> None:
    assert_type(await mesh.offer(price, order, wait=False), starling.TaskInfo)
    assert_type(await mesh.offer(from_task, order, wait=False), starling.TaskInfo)
    assert_type(await mesh.offer(stock, wait=False), starling.TaskInfo)
    await mesh.offer(price, Quote(1), wait=False)  # wrong
    assert_type(await mesh.offer(from_blocking_task, order), Quote)
    await mesh.offer(from_blocking_task, Quote(1))  # wrong
    assert_type(await mesh.offer(price, order), Quote)
    assert_type(await mesh.offer(price_in_thread, order, attempts=2), Quote)
    assert_type(await mesh.offer(cheapest, order), Quote | None)
    assert_type(await mesh.offer(from_task, order), list[Quote])
    assert_type(await mesh.offer(task_first, order), Quote)
    assert_type(await mesh.offer(weigh, {"sku": "tea", "grams": [1, 2]}), float)
    assert_type(await mesh.offer(stock), int)
    await mesh.offer(price, Quote(1))  # wrong
    await mesh.offer(price_in_thread, {"sku": "tea"})  # wrong
    await mesh.offer(from_task, Quote(1))  # wrong
    await mesh.offer(task_first, Quote(1))  # wrong
    await mesh.offer(weigh, {"sku": "tea"})  # wrong
    await mesh.offer(price)  # wrong
    await mesh.offer(stock, order)  # wrong
    await mesh.offer(price, order, priorty=9)  # wrong
    print((await mesh.offer(price, order)).euros)  # wrong
    print((await mesh.offer(cheapest, order)).cents)  # wrong
    order = await mesh.offer(price_in_thread, order)  # wrong


def handlers_in_blocking_offers(mesh: starling.SyncMesh, order: Order) -> None:
    assert_type(mesh.offer(price, order, wait=False), starling.TaskInfo)
    assert_type(mesh.offer(from_task, order, wait=False), starling.TaskInfo)
    assert_type(mesh.offer(stock, wait=False), starling.TaskInfo)
    mesh.offer(price, Quote(1), wait=False)  # wrong
    assert_type(mesh.offer(from_blocking_task, order), Quote)
    mesh.offer(from_blocking_task, Quote(1))  # wrong
    assert_type(mesh.offer(price, order), Quote)
    assert_type(mesh.offer(price_in_thread, order, attempts=2), Quote)
    assert_type(mesh.offer(cheapest, order), Quote | None)
    assert_type(mesh.offer(from_task, order), list[Quote])
    assert_type(mesh.offer(task_first, order), Quote)
    assert_type(mesh.offer(weigh, {"sku": "tea", "grams": [1, 2]}), float)
    assert_type(mesh.offer(stock), int)
    mesh.offer(price, Quote(1))  # wrong
    mesh.offer(price_in_thread, {"sku": "tea"})  # wrong
    mesh.offer(from_task, Quote(1))  # wrong
    mesh.offer(task_first, Quote(1))  # wrong
    mesh.offer(weigh, {"sku": "tea"})  # wrong
    mesh.offer(price)  # wrong
    mesh.offer(stock, order)  # wrong
    mesh.offer(price, order, priorty=9)  # wrong
    print(mesh.offer(price, order).euros)  # wrong
    print(mesh.offer(cheapest, order).cents)  # wrong
    order = mesh.offer(price_in_thread, order)  # wrong


async def handlers_in_subtasks(task: Task, order: Order) -> None:
    assert_type(await task.offer(price, order), Quote)
    assert_type(await task.offer(price_in_thread, order, attempts=2), Quote)
    assert_type(await task.offer(cheapest, order), Quote | None)
    assert_type(await task.offer(from_task, order), list[Quote])
    assert_type(await task.offer(task_first, order), Quote)
    assert_type(await task.offer(weigh, {"sku": "tea", "grams": [1, 2]}), float)
    assert_type(await task.offer(stock), int)
    await task.offer(price, Quote(1))  # wrong
    await task.offer(price_in_thread, {"sku": "tea"})  # wrong
    await task.offer(from_task, Quote(1))  # wrong
    await task.offer(task_first, Quote(1))  # wrong
    await task.offer(weigh, {"sku": "tea"})  # wrong
    await task.offer(price)  # wrong
    await task.offer(stock, order)  # wrong
    await task.offer(price, order, priorty=9)  # wrong
    print((await task.offer(price, order)).euros)  # wrong
    print((await task.offer(cheapest, order)).cents)  # wrong
    order = await task.offer(price_in_thread, order)  # wrong


def handlers_in_blocking_subtasks(task: starling.BlockingTask, order: Order) -> None:
    assert_type(task.offer(from_blocking_task, order), Quote)
    task.offer(from_blocking_task, Quote(1))  # wrong
    assert_type(task.offer(price, order), Quote)
    assert_type(task.offer(price_in_thread, order, attempts=2), Quote)
    assert_type(task.offer(cheapest, order), Quote | None)
    assert_type(task.offer(from_task, order), list[Quote])
    assert_type(task.offer(task_first, order), Quote)
    assert_type(task.offer(weigh, {"sku": "tea", "grams": [1, 2]}), float)
    assert_type(task.offer(stock), int)
    task.offer(price, Quote(1))  # wrong
    task.offer(price_in_thread, {"sku": "tea"})  # wrong
    task.offer(from_task, Quote(1))  # wrong
    task.offer(task_first, Quote(1))  # wrong
    task.offer(weigh, {"sku": "tea"})  # wrong
    task.offer(price)  # wrong
    task.offer(stock, order)  # wrong
    task.offer(price, order, priorty=9)  # wrong
    print(task.offer(price, order).euros)  # wrong
    print(task.offer(cheapest, order).cents)  # wrong
    order = task.offer(price_in_thread, order)  # wrong
