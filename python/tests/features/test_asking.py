"""ask() and ask_all() against real nodes, and the metrics of decisions."""

from __future__ import annotations

import asyncio
import json
import math
import re
import subprocess
from collections.abc import AsyncIterator, Callable
from contextlib import AsyncExitStack, asynccontextmanager
from dataclasses import dataclass
from typing import Any

import pytest

import starling
from starling.testing import PrivateMesh

LONG = 30.0  # a budget that no test should use up


@asynccontextmanager
async def experts(skill: str, **handlers: Callable[..., Any]) -> AsyncIterator[starling.Mesh]:
    """One agent for each handler, on the three nodes in turn. Yields the agent that asks."""
    async with AsyncExitStack() as stack:
        for number, (name, handler) in enumerate(handlers.items()):
            mesh = await stack.enter_async_context(starling.connect(name, node=number % 3 + 1))
            mesh.skill(skill, slots=4)(handler)
            await mesh.ready()
        asker = await stack.enter_async_context(starling.connect("asker"))
        while len(await asker.bids(skill)) < len(handlers):
            await asyncio.sleep(0.01)
        yield asker


def says(name: str) -> Callable[..., Any]:
    async def answer(data: dict[str, Any]) -> Any:
        return data[name]

    return answer


async def fails(data: Any) -> None:
    raise starling.Reject("no data")


class Sleeper:
    """A handler that runs until it is cancelled."""

    def __init__(self) -> None:
        self.began, self.cancelled = asyncio.Event(), asyncio.Event()

    async def handle(self, data: Any) -> None:
        self.began.set()
        try:
            await asyncio.sleep(600)
        finally:
            self.cancelled.set()


async def test_each_rule_merges_the_answers_or_says_why_it_cannot(dev: PrivateMesh) -> None:
    def rated(*pairs: tuple[Any, Any]) -> list[dict[str, Any]]:
        return [{"value": value, "confidence": confidence} for value, confidence in pairs]

    async with experts("merged", a=says("a"), b=says("b"), c=says("c")) as mesh:

        async def merged(answers: list[Any], **options: Any) -> starling.Answers[Any]:
            return await mesh.ask_all("merged", dict(zip("abc", answers, strict=True)), **options)

        for answers, options, value in [
            ([1, 1.0, 2], {"merge": "majority"}, 1),
            ([9, 1, 2.5], {"merge": "median"}, 2.5),
            (rated((1, 0), (7, 0), (3, 0)), {"merge": "median", "field": "value"}, 3),
            (rated(("x", 0.1), ("y", 0.9), ("z", 0.2)), {"merge": "best"}, rated(("y", 0.9))[0]),
            ([{"x": 1}, {"y": 2}, {"x": 1}], {"merge": "union"}, {"x": 1, "y": 2}),
            (rated((10, 0.5), (20, 0.25), (40, 0.25)), {"merge": "weighted"}, 20),
            (["x", "y", "y"], {"merge": "weighted", "weights": {"a": 3}}, "x"),
            ([1, 2, 3], {"merge": lambda answers: sum(answers.values())}, 6),
        ]:
            result = await merged(answers, **options)
            assert (result.value, result.partial, result.source) == (value, False, "live"), options
        for answers, merge, cause in [
            ([1, 2, 3], "majority", "no majority"),
            ([1, "two", 3], "median", "'b' is not a finite number"),
            ([1, 2, 3], lambda answers: answers["z"], "KeyError"),
        ]:
            result = await merged(answers, merge=merge)
            assert len(result.answers) == 3
            with pytest.raises(starling.NotMergeable, match=cause):
                _ = result.value
        result = await merged([1, 2, 3], merge="majority", fallback=None)
        assert (result.value, result.source) == (None, "fallback")


async def test_another_agent_stands_in_for_one_that_fails(dev: PrivateMesh) -> None:
    async with experts("spare", bad=fails, worse=fails, good=says("x")) as mesh:
        for _ in range(3):
            answer = await mesh.ask("spare", {"x": 1}, within=LONG)
            assert (answer.value, answer.source, answer.agent, answer.age) == (1, "live", "good", 0)
        result = await mesh.ask_all("spare", {"x": 1}, n=2, within=3600)
        assert (result.answers, result.partial, result.wanted) == ({"good": 1}, True, 2)
        assert result.missing == dict.fromkeys(("bad", "worse"), "the handler failed: no data")
        with pytest.raises(starling.NoAnswer, match="bad: the handler failed"):
            await mesh.ask("spare", require='.agent != "good"', within=3600)
        assert "spare" not in [task.skill for task in await mesh.dead_letters()]


async def test_another_agent_stands_in_for_one_that_disconnects(dev: PrivateMesh) -> None:
    sleeper = Sleeper()
    async with experts("leaving", spare=says("x")) as mesh:
        async with starling.connect("leaver", node=2) as leaver:
            leaver.skill("leaving", bid=starling.Bid(cost=1))(sleeper.handle)
            while len(await mesh.bids("leaving")) < 2:
                await asyncio.sleep(0.01)
            asked = asyncio.create_task(mesh.ask_all("leaving", {"x": 1}, n=1, within=LONG))
            await sleeper.began.wait()
        result = await asked
        assert (result.answers, result.partial) == ({"spare": 1}, False)
        assert "stopped" in result.missing["leaver"]


async def test_named_agents_that_are_slow_or_absent_are_missing(dev: PrivateMesh) -> None:
    sleeper = Sleeper()
    async with experts("named", **{'sl"ow': sleeper.handle}) as mesh:
        result = await mesh.ask_all("named", agents=['sl"ow', "absent"], within=0.5)
        assert (result.answers, result.partial) == ({}, True)
        assert sorted(result.missing) == ["absent", 'sl"ow']
        assert all(result.missing.values())
        while any(
            task.skill == "named" and task.state != "cancelled" for task in await mesh.tasks()
        ):
            await asyncio.sleep(0.01)


async def test_tasks_that_are_no_longer_needed_are_cancelled(dev: PrivateMesh) -> None:
    loser, abandoned = Sleeper(), Sleeper()

    async def winner(data: Any) -> str:
        await loser.began.wait()
        return "won"

    async with experts("race", loser=loser.handle, winner=winner) as mesh:
        result = await mesh.ask_all("race", merge="first", within=3600)
        assert (result.value, result.partial, result.missing) == ("won", False, {})
        await loser.cancelled.wait()
        mesh.skill("abandoned")(abandoned.handle)
        asked = asyncio.create_task(mesh.ask("abandoned", within=3600))
        await abandoned.began.wait()
        asked.cancel()
        await abandoned.cancelled.wait()


@dataclass
class Price:
    cents: int


def test_a_failed_ask_uses_the_cache_and_then_the_fallback(dev: PrivateMesh) -> None:
    prices = [Price(84)]

    def price(sku: int) -> Price:
        if not prices:
            raise starling.Reject("sold out")
        return prices.pop()

    with starling.connect_sync("shop") as mesh:
        mesh.skill("cached")(price)
        assert mesh.ask("cached", 42, returns=Price).value == Price(84)
        cached = mesh.ask("cached", 42, max_age=3600, fallback=None, returns=Price)
        assert (cached.value, cached.source, cached.agent) == (Price(84), "cached", "shop")
        assert cached.age is not None
        assert cached.reason == "shop: the handler failed: sold out"
        for sku, max_age in ((43, 3600), (42, 0), (42, None)):
            other = mesh.ask("cached", sku, max_age=max_age, fallback=None)
            assert (other.value, other.source, other.age) == (None, "fallback", None)


async def test_a_repeated_id_runs_no_handler_again(dev: PrivateMesh) -> None:
    runs: list[int] = []

    async def count(data: int) -> int:
        runs.append(data)
        return len(runs)

    async with experts("once", a=count, b=count, c=count) as mesh:
        first = await mesh.ask_all("once", 1, n=2, id="once")
        assert (await mesh.ask_all("once", 1, n=2, id="once")).answers == first.answers
        one = await mesh.ask("once", 1, id="one")
        await asyncio.sleep(0.01)
        again = await mesh.ask("once", 1, id="one")
        assert (again.value, again.agent, one.age) == (one.value, one.agent, 0)
        assert again.age
        with pytest.raises(starling.KeyDiffers, match="'one'"):
            await mesh.ask("once", 2, id="one")
        assert runs == [1, 1, 1]


async def test_an_id_that_ran_out_of_time_can_be_asked_again(dev: PrivateMesh) -> None:
    may_answer, answered = asyncio.Event(), []

    async def slow(data: int) -> int:
        await may_answer.wait()
        answered.append(data)
        return data

    async with experts("retried", a=slow) as mesh:
        options: Any = {"agents": ["a"], "id": "retried"}
        assert (await mesh.ask_all("retried", 1, within=0.2, **options)).partial
        while "cancelled" not in [
            task.state for task in await mesh.tasks() if task.skill == "retried"
        ]:
            await asyncio.sleep(0.01)
        may_answer.set()
        assert (await mesh.ask_all("retried", 1, within=LONG, **options)).answers == {"a": 1}
        count = len(answered)
        assert (await mesh.ask_all("retried", 1, within=LONG, **options)).answers == {"a": 1}
        assert len(answered) == count


async def test_an_ask_that_all_workers_decline_ends_with_their_reason(dev: PrivateMesh) -> None:
    def decline(data: Any) -> starling.Bid:
        raise starling.Decline("not mine")

    async with starling.connect("picky") as mesh, asyncio.timeout(LONG):
        mesh.skill("declined", bid=decline)(fails)
        await mesh.ready()
        result = await mesh.ask_all("declined", agents=["picky"], within=3600)
        assert result.missing == {"picky": "it declined: not mine"}
        for _ in range(2):
            with pytest.raises(starling.NoAnswer, match="picky: it declined: not mine"):
                await mesh.ask("declined", within=3600, id="declined")


async def test_a_second_connection_to_the_node_passes_the_budget_on(dev: PrivateMesh) -> None:
    async with starling.connect("outer") as mesh, starling.connect("second") as second:

        @mesh.skill("inner-budget")
        async def inner(data: Any, task: starling.Task) -> int:
            return int(task.document["deadline_ms"])

        @mesh.skill("async-outer")
        async def in_loop(data: Any) -> Any:
            return (await second.ask("inner-budget", within=3600)).value

        @mesh.skill("sync-outer")
        def in_thread(data: Any) -> Any:
            with starling.connect_sync("third") as third:
                return third.ask("inner-budget", within=3600).value

        for skill in ("async-outer", "sync-outer"):
            assert (await mesh.ask(skill, within=LONG)).value < 1000 * LONG


async def test_a_handler_passes_on_less_time_than_it_has(dev: PrivateMesh) -> None:
    script = 'echo "[$("$0" ask budget 1 --within 1h),$("$0" task offer budget 1 --wait)]"'
    command = [dev.program, "run", "--skill", "by-shell", "--", "sh", "-c", script, dev.program]
    async with starling.connect("chain") as mesh:

        @mesh.skill("budget")
        async def budget(data: Any, task: starling.Task) -> int:
            return int(task.document["deadline_ms"])

        @mesh.skill("by-python")
        async def by_python(data: Any) -> list[int]:
            detached = await mesh.offer("budget", wait=False)
            assert await mesh.result(detached.id) == 0
            return [(await mesh.ask("budget", within=3600)).value, await mesh.offer("budget")]

        with subprocess.Popen(command, stdout=subprocess.DEVNULL) as worker:
            try:
                for skill in ("by-python", "by-shell"):
                    budgets = (await mesh.ask(skill, within=LONG)).value
                    assert [0 < each <= 1000 * (LONG - 1) for each in budgets] == [True, True]
            finally:
                worker.kill()


async def test_invalid_options_are_refused_and_create_no_task(dev: PrivateMesh) -> None:
    async with starling.connect("careless") as mesh:
        options: Any
        for options in (
            {"within": 0},
            {"n": 0},
            {"n": 257},
            {"n": 2, "agents": ["a"]},
            {"agents": []},
            {"agents": ["a", "a"]},
            {"agents": "ann"},
            {"merge": "average"},
            {"fallback": 1},
            {"merge": "median", "weights": {"a": 1}},
            {"merge": "weighted", "weights": {"a": -1}},
            {"merge": "weighted", "weights": {"a": math.nan}},
            {"merge": "weighted", "weights": {"bbo": 2}, "agents": ["ann", "bob"], "within": 0.1},
            {"require": "gpu"},
            {"require": ".gpu ==", "agents": ["a", "b"]},
        ):
            with pytest.raises(starling.Invalid):
                await mesh.ask_all("invalid", **options)
        assert "invalid" not in [task.skill for task in await mesh.tasks()]


async def test_the_command_exits_with_4_when_an_answer_is_missing(dev: PrivateMesh) -> None:
    async def ask(*words: str) -> tuple[int, str, str]:
        done = await asyncio.to_thread(dev.run, "ask", "shell", '{"a":1,"b":2}', *words)
        return done.returncode, done.stdout, done.stderr

    async with experts("shell", a=says("a"), b=says("b"), c=fails):
        assert (await ask("--agents", "a,b"))[:2] == (0, "a  1\nb  2\n")
        code, out, err = await ask("--answers", "3", "--merge", "median")
        assert (code, out) == (4, "1.5\n")
        assert "c: the handler failed" in err
        code, out, _ = await ask("--answers", "all", "--json")
        assert (code, json.loads(out)["answers"]) == (4, {"a": 1, "b": 2})
        code, _, err = await ask("--agents", "a,b", "--merge", "majority")
        assert code == 6
        assert "no majority" in err
        assert (await ask("--require", '.agent == "c"'))[0] == 4
        code, out, err = await ask("--require", '.agent == "c"', "--fallback", "99")
        assert (code, out) == (0, "99\n")
        assert "fallback" in err
        assert (await ask("--answers", "2", "--max-age", "1m"))[0] == 2
        code, out, _ = await ask("--agents", "absent", "--within", "1h", "--timeout", "300ms")
        assert (code, out) == (4, "")


async def test_an_ask_survives_a_restart_of_its_node_or_falls_back(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr("starling.asking.FALLBACK_AFTER", 3600)  # only a slow node gets this time
    sleeper = Sleeper()

    async def slow_at_first(data: Any) -> int:
        if not sleeper.began.is_set():
            await sleeper.handle(data)
        return 7

    with PrivateMesh(nodes=1) as own:
        async with own.connect("patient") as mesh:
            mesh.skill("restarted", slots=2)(slow_at_first)
            asked = asyncio.create_task(mesh.ask("restarted", within=LONG))
            await sleeper.began.wait()
            await asyncio.to_thread(own.kill, 1)
            down = await mesh.ask("restarted", within=0.1, fallback=0)
            assert "within the budget" in down.reason
            assert (down.value, down.source) == (0, "fallback")
            await asyncio.to_thread(own.restart, 1)
            assert (await asked).value == 7


def samples(text: str, name: str) -> dict[str, int]:
    return {at: int(n) for at, n in re.findall(rf"^starling_{name}{{(.*)}} (\d+)$", text, re.M)}


async def test_decisions_and_rollbacks_are_counted() -> None:
    sleeper, name = Sleeper(), 'a/"b".\\'
    with PrivateMesh(nodes=1) as own:  # a node names only its first 64 agents
        async with own.connect(name) as mesh:
            await mesh.apply_policy({"records": {"timed/": {"strict": True}}})
            await mesh.set("timed/a", 1)
            await mesh.set("shared", 1)
            async with mesh.act("timed/a", "look"):
                pass
            mesh.skill("timed")(says("x"))
            await mesh.ask("timed", {"x": 1})
            kinds = ("strict_write", "act", "ask", "award")
            assert samples(await mesh.metrics(), "agent_decision_seconds_count") == {
                f'kind="{kind}",agent="a/\\"b\\".\\\\"': 1 for kind in kinds
            }
            for number in range(70):
                await mesh.set("timed/a", number, agent=f"agent-{number}")
            counts = samples(await mesh.metrics(), "agent_decision_seconds_count")
            assert counts['kind="strict_write",agent="(other)"'] == 7

            command = [own.program, "act", "timed/a", "hang", "--node", own.address(), "--"]
            async with own.connect("quitter") as quitter:
                quitter.skill("dropped")(sleeper.handle)
                handling = Sleeper()
                quitter.on("dropped", group="dropped")(handling.handle)
                await quitter.ready()
                await mesh.offer("dropped", wait=False)
                await mesh.publish("dropped")
                await asyncio.gather(sleeper.began.wait(), handling.began.wait())
            await asyncio.to_thread(subprocess.run, [*command, "sh", "-c", "kill -9 $PPID"])
            while set(samples(await mesh.metrics(), "rollbacks_total").values()) != {1}:
                await asyncio.sleep(0.02)
