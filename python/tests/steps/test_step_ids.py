"""Starling's own calls inside a step have one effect, and their results can be recorded."""

import asyncio
import json
import multiprocessing.pool
import os
import secrets
import threading
from concurrent.futures import ProcessPoolExecutor, ThreadPoolExecutor
from contextlib import ExitStack, nullcontext, suppress
from contextvars import Context
from types import SimpleNamespace

import pytest
from conftest import PATIENCE

import starling
from starling.steps import step_ids
from starling.steps.call_names import digest_of_change
from starling.testing import PrivateMesh


@pytest.fixture(scope="module")
def nodes():
    with PrivateMesh(nodes=2) as mesh:
        with starling.connect_sync(node=mesh.address(1), timeout=PATIENCE) as client:
            client.set("starling/policy", {"records": {"strict/": {"strict": True}}})
        yield mesh


def executions(*failures):
    """The contexts of one step in successive runs."""
    key = f"{secrets.token_hex(16)}/zählen; 100%"
    return [f"{run}.{'ab' * 32}.1.1;{count};{key}" for run, count in enumerate(failures, 1)]


async def effects(mesh):
    for key in "sum", "strict/sum":
        await asyncio.gather(*(mesh.update(key, lambda n: (n or 0) + 1) for _ in range(2)))
    for id in "ab":
        await mesh.add("counter")
        async with mesh.act("strict/account", "pay", id=id) as act:
            act.set(paid=(act.record or {}).get("paid", 0) + 1)
    async with mesh.reserve("budget", 5) as hold:
        pass
    return [
        hold.id,
        await mesh.set("strict/new", 1, if_version=""),
        await mesh.set("large", [str(n) for n in range(30_000)]),
        await mesh.publish("paid", 1),
        round(await mesh.mark("trail", half_life=86400)),
        (await mesh.register_cas("leader", 1, if_version=0)).version,
        (await mesh.send("boss", "paid")).id,
        await mesh.offer("dice"),
        (await mesh.ask("dice")).value,
        (await mesh.ask_all("dice", agents=["boss"])).answers,
        (await mesh.ask_human("Pay?", wait=False)).id,
        (await mesh.decide("Pay?", ["yes", "no"], electors=["boss"])).name,
        (await mesh.run_schedule("yearly")).id,
    ]


async def test_a_step_that_another_agent_repeats_at_another_node_has_each_effect_once(nodes):
    first = asyncio.Future()
    async with nodes.connect("boss", node=2, timeout=PATIENCE) as boss:
        boss.skill("dice")(lambda _: secrets.token_hex(8))
        boss.vote(lambda _: "yes")
        await boss.ready()
        await boss.set_limit("budget", 100)
        await boss.schedule("yearly", "dice", every=300 * 86400)
        async with nodes.connect("ann", node=1, timeout=PATIENCE) as ann:

            async def hang():
                first.set_result(await effects(ann))
                await ann.set("replicated", True, copies=2)
                await asyncio.Future()

            @ann.skill("pay")
            async def pay(_, task):
                return await task.step("all", (lambda: effects(boss)) if first.done() else hang)

            offered = await boss.offer("pay", wait=False)
            await first
            while not await boss.get("replicated"):
                await asyncio.sleep(0.02)

        boss.skill("pay")(pay)
        assert await boss.result(offered.id) == first.result()
        assert [(await boss.get(key)).value for key in ("sum", "strict/sum", "counter")] == [2] * 3
        assert len(await boss.messages()) == 1
        async with boss.act("strict/account", "look") as act:
            assert (act.record, act.unfinished) == ({"paid": 2}, [])


async def test_a_retry_without_receipts_sets_again_but_adds_and_updates_once(nodes):
    async with nodes.connect(timeout=PATIENCE) as mesh:
        for item, context in zip("aab", executions(0, 1, 2), strict=True):
            await mesh.set("door", "closed")
            with step_ids.inside(context):
                await mesh.set("door", "open")
                await mesh.add("visits")
                await mesh.add("chosen", id=item)
                await mesh.update("items", lambda old, item=item: (old or "") + item)
        found = [(await mesh.get(key)).value for key in ("door", "visits", "chosen", "items")]
        assert found == ["open", 1, 2, "ab"]


async def test_a_refused_or_cancelled_reservation_does_not_change_later_ids(nodes):
    async with nodes.connect(timeout=PATIENCE) as mesh:
        contexts = executions(0, 0, 0)
        await mesh.set_limit("tight", 1)
        with step_ids.inside(contexts[1]), pytest.raises(starling.LimitReached):
            await mesh.reserve("tight", 5).__aenter__()
        await mesh.set_limit("tight", 100)
        for context, spent in zip(contexts, (0, 4, 4), strict=True):
            with step_ids.inside(context):
                async with mesh.reserve("tight", 5) as hold:
                    hold.settle(spent)
        assert (await mesh.limit("tight")).spent == 4


async def test_a_question_that_a_failed_try_withdrew_is_asked_again(nodes):
    async with nodes.connect("ann", timeout=PATIENCE) as mesh:
        failed, retry = executions(0, 1)
        with step_ids.inside(failed):
            asking = asyncio.create_task(mesh.ask_human("Again?"))
            while not (asked := [x for x in await mesh.questions() if x.question == "Again?"]):
                await asyncio.sleep(0.02)
            asking.cancel()
            with suppress(asyncio.CancelledError):
                await asking
        assert (await mesh.question(asked[0].id)).state == "withdrawn"
        with step_ids.inside(retry):
            assert (await mesh.ask_human("Again?", wait=False)).state == "open"


@pytest.mark.parametrize("elector", ["eva", "absent"])
async def test_a_repeated_step_gets_the_votes_that_its_tool_has_started(nodes, elector):
    motion = {"question": "Go?", "options": ["yes", "no"], "electors": [elector], "human": True}
    call = {"type": "tool_use", "name": "vote_start", "input": motion | {"wait_seconds": 1}}
    async with nodes.connect("eva", timeout=PATIENCE) as mesh:
        mesh.vote(lambda _: "yes")
        await mesh.ready()

        async def start():
            vote = json.loads((await mesh.call_tool(call, groups=["votes"]))["content"])
            if "error" in vote:  # a slow machine has not opened it yet
                assert vote["changed"] == "unknown", vote
                return None
            return (await mesh.decision(vote["id"])).name

        votes = []
        while len(votes) < 2:
            for context in executions(0, 0):
                with step_ids.inside(context):
                    votes.append(set(await asyncio.gather(start(), start())))
            if any(None in each for each in votes):
                votes.clear()
        assert votes[0] == votes[1]
        assert len(votes[0]) == 2


def add_one(address, key):
    with starling.connect_sync(node=address, timeout=PATIENCE) as mesh:
        mesh.add(key)


def run_in(pool, *arguments):
    if pool is None:
        thread = threading.Thread(target=add_one, args=arguments)
        thread.start()
        thread.join()
    elif isinstance(pool, multiprocessing.pool.Pool):
        pool.starmap(func=add_one, iterable=[arguments])
    else:
        pool.submit(add_one, *arguments).result()


@pytest.mark.filterwarnings("ignore:.*fork:DeprecationWarning")
@pytest.mark.parametrize(
    "make",
    [
        nullcontext,
        lambda: ThreadPoolExecutor(1),
        lambda: multiprocessing.pool.ThreadPool(1),
        lambda: ProcessPoolExecutor(1, multiprocessing.get_context("fork")),
        lambda: multiprocessing.get_context("fork").Pool(1),
    ],
    ids=["threads", "thread executor", "thread pool", "process executor", "process pool"],
)
def test_work_that_a_step_gives_to_a_thread_or_a_pool_belongs_to_that_step(nodes, make):
    address, key, pools = nodes.address(1), secrets.token_hex(8), []

    def book(task):
        def enter():
            if not pools:  # its workers begin inside the step, but also serve others
                pools.append(stack.enter_context(make()))
            run_in(pools[0], address, f"{key}/inside")
            other = threading.Thread(target=Context().run, args=(run_in, pools[0], address, key))
            other.start()
            other.join()
            if task.attempt == 1:
                raise ConnectionError

        task.step("enter", enter)

    with ExitStack() as stack, starling.connect_sync(node=address, timeout=PATIENCE) as mesh:
        mesh.skill(key)(book)
        mesh.offer(key, backoff_min=0.001, backoff_max=0.001)
        assert (mesh.get(f"{key}/inside").value, mesh.get(key).value) == (1, 2)


async def test_commands_inside_a_step_are_counted_together(nodes):
    script = '"$0" add shell 1 && "$0" add shell 1 && "$0" task offer nobody 1'
    printed = set()
    for context in executions(0, 0):
        env = os.environ | {"STARLING_NODE": nodes.address(1), "STARLING_STEP_CONTEXT": context}
        words = "sh", "-c", script, os.environ["STARLING_PROGRAM"]
        shell = await asyncio.create_subprocess_exec(*words, env=env, stdout=-1)
        printed.add((await shell.communicate())[0])
        assert shell.returncode == 0
    async with nodes.connect(node=1, timeout=PATIENCE) as mesh:
        assert ((await mesh.get("shell")).value, len(printed)) == (2, 1)
        with step_ids.inside("pay"), pytest.raises(starling.Invalid, match="step context"):
            await mesh.add("shell")


def test_update_functions_differ_by_code_and_captured_values():
    def adding(order):
        return lambda n: n + order["euros"]

    changes = adding({"euros": 1}), adding({"euros": 1}), adding({"euros": 2}), lambda n: n - 1, abs
    assert len(set(map(digest_of_change, changes))) == 4
    for holding in list, set, lambda x: SimpleNamespace(id=x), lambda x: starling.Record("k", x):
        assert len({digest_of_change(adding(holding(item))) for item in "aab"}) == 2
    assert len({digest_of_change(adding([starling.Record("k", age=x)])) for x in (1, 2)}) == 1


def contents(result):
    if isinstance(result, starling.Note):
        return result.id, result.to
    if isinstance(result, starling.Answers):
        return result.answers, str(result.merge_error), result._value
    return result, getattr(result, "columns", None), getattr(result, "complete", None)


async def test_results_survive_being_recorded(nodes):
    async with nodes.connect("eva", timeout=PATIENCE) as mesh:
        mesh.skill("echo")(lambda data: data)
        mesh.vote(lambda _: "yes")
        await mesh.ready()
        await mesh.set("told", b"\xff")
        decision = await mesh.decide("Go?", ["yes", "no"], electors=["eva"])
        record, rows = await mesh.get("told"), await mesh.sql("select 1 as b, 2 as a")
        results = [decision, record, rows, rows[0], await mesh.why("told")]
        results += [await mesh.send("eva", 1), await mesh.ask("echo", 1), await mesh.get("none")]
        results += [await mesh.ask_all("echo", "a", merge=x) for x in (None, "first", "median")]
        results += [await mesh.upgrade_status(), await mesh.status(), await mesh.overview()]
        results += [await mesh.set_limit("shown", 1.5), await mesh.offer("echo", wait=False)]
        results += [await mesh.ask_human("Go?", wait=False), await mesh.register_get("none")]
        results += [*await mesh.bids("echo"), *await mesh.members(), *await mesh.agents()]

        @mesh.skill("record")
        async def record_all(_, task):
            for number, result in enumerate(results):
                await task.step(f"plain {number}", lambda x=result: x)
                typed = await task.step(str(number), lambda x=result: x, returns=type(result))
                assert contents(typed) == contents(result)
            votes, key = await task.step("evidence", lambda: (decision.ballots, record))
            return (await mesh.ask_human("Go?", votes=votes, keys=[key], wait=False)).evidence

        evidence = await mesh.offer("record", attempts=1)
        assert (evidence["votes"][0]["agent"], evidence["keys"][0]["key"]) == ("eva", "told")


def test_an_update_depends_only_on_the_attributes_that_it_reads():
    class Shop:
        def __init__(self, price, calls):
            self.price, self.calls = price, calls

    def digest(shop):
        return digest_of_change(lambda total: total + shop.price)

    assert digest(Shop(5, 1)) == digest(Shop(5, 2)) != digest(Shop(6, 1))


@pytest.mark.parametrize("kind", [range, ValueError])
def test_an_update_depends_on_a_captured_object_without_attributes(kind):
    def digest(thing):
        return digest_of_change(lambda text: text + str(thing))

    assert digest(kind(1)) == digest(kind(1)) != digest(kind(2))
