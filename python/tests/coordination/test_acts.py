"""Acts, rules and claims: one agent at a time, and what the others are told."""

from __future__ import annotations

import asyncio
import json
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager, suppress
from typing import Any

import pytest

import starling
from starling.testing import PrivateMesh

CUSTOMERS = {
    "strict": True,
    "owners": {"ticket": "support"},
    "defer": [{"agents": "*", "to": "support", "while": ".ticket"}],
}


def with_customers(rules: Any) -> Any:
    """Other tests have rules of their own."""
    rules = rules or {}
    return {**rules, "records": {**rules.get("records", {}), "customer/": CUSTOMERS}}


@asynccontextmanager
async def two_agents() -> AsyncIterator[tuple[starling.Mesh, starling.Mesh]]:
    async with starling.connect("sales") as sales, starling.connect("support", node=2) as support:
        before = await sales.get("starling/policy")
        await sales.update("starling/policy", with_customers)
        yield sales, support
        while True:  # until this node has heard of all that the other one wrote
            for record in await sales.ls("customer/"):
                with suppress(starling.KeyMissing):
                    await sales.delete(record.key)
            with suppress(starling.PrefixInUse):
                await sales.apply_policy(before.value or {}, force=True)
                return


async def test_an_act_writes_what_it_set_and_only_then(dev: PrivateMesh) -> None:
    async with two_agents() as (sales, _):
        async with sales.act("customer/a", "upsell") as act:
            assert act.record is None
            assert act.unfinished == []
            assert act.fence > 0
            act.set(mail="sent")
            assert not (await sales.get("customer/a")).value
        assert (await sales.get("customer/a")).value == {"mail": "sent"}
        with pytest.raises(ValueError, match="no line"):
            async with sales.act("customer/a", "call") as act:
                act.set(called=True)
                raise ValueError("no line")
        record = await sales.get("customer/a")
        assert record.value == {"mail": "sent"}
        assert [each["what"] for each in record.document["acts"]] == ["call"]


async def test_the_rules_say_whose_turn_it_is_and_who_the_owner_is(dev: PrivateMesh) -> None:
    async with two_agents() as (sales, support):
        with pytest.raises(starling.NotOwner) as foreign:
            await sales.update("customer/b", lambda _: {"ticket": 1})
        assert foreign.value.owner == "support"
        assert foreign.value.rule == "ticket"
        await support.update("customer/b", lambda _: {"ticket": 1})
        with pytest.raises(starling.Deferred) as deferred:
            async with sales.act("customer/b", "upsell"):
                pytest.fail("it began")
        assert deferred.value.to == "support"
        assert deferred.value.until == ".ticket"
        async with support.act("customer/b", "answer") as act:
            act.set(ticket=None)
        assert (await support.get("customer/b")).value == {}


async def test_a_claim_is_refused_with_its_holder(dev: PrivateMesh) -> None:
    async with two_agents() as (sales, support):
        async with sales.claim(["py/src/**", "py/port"], reason="schema change"):
            with pytest.raises(starling.Claimed) as taken:
                async with support.claim("py/src/db/a.sql"):
                    pytest.fail("it was claimed twice")
            assert (taken.value.holder, taken.value.pattern) == ("sales", "py/src/**")
            async with support.claim("py/other"):
                pass
        async with support.claim("py/src"):
            pass
        with pytest.raises(starling.PatternMalformed):
            async with support.claim("/etc/*"):
                pytest.fail("it was claimed")


def test_a_blocking_act_and_claim(dev: PrivateMesh) -> None:
    with starling.connect_sync("sales") as mesh:
        before = mesh.get("starling/policy").value or {}
        mesh.update("starling/policy", with_customers)
        with mesh.act("customer/c", "call") as act:
            act.set(called=True)
        assert mesh.get("customer/c").value == {"called": True}
        with mesh.claim("py/c"):
            pass
        mesh.delete("customer/c")
        mesh.apply_policy(before, force=True)


async def test_an_act_does_not_overwrite_another_agents_change(dev: PrivateMesh) -> None:
    async with two_agents() as (sales, support):
        await sales.set("customer/d", {"credit": 100})
        with pytest.raises(starling.Conflict, match="field 'credit'") as conflict:
            async with sales.act("customer/d", "spend") as act:
                await support.patch("customer/d", {"credit": 500})
                act.set(credit=act.record["credit"] - 10, spent=True)
        assert conflict.value.changed == "no"
        async with sales.act("customer/d", "spend again") as act:
            assert act.record == {"credit": 500}
            assert [each["what"] for each in act.unfinished] == ["spend"]
            await support.patch("customer/d", {"note": "kept"})
            await sales.patch("customer/d", {"credit": 0})
            act.set(credit=490)
        assert (await sales.get("customer/d")).value == {"credit": 490, "note": "kept"}


async def test_set_checks_owner_and_encoding_when_it_is_called(dev: PrivateMesh) -> None:
    deep: Any = 1
    for _ in range(14):
        deep = [deep]
    async with two_agents() as (sales, _):
        async with sales.act("customer/e", "upsell") as act:
            with pytest.raises(starling.NotOwner) as foreign:
                act.set(ticket=1, mail="not kept")
            assert (foreign.value.owner, foreign.value.rule) == ("support", "ticket")
            for value, error in (
                ({1, 2}, TypeError),
                (2**64 + 1, starling.NumberInexact),
                ("x" * 70_000, starling.ValueTooLong),
                ([deep], starling.ValueTooDeep),
            ):
                with pytest.raises(error):
                    act.set(unfit=value)
            items = [1]
            act.set(ticket=None, items=items, deep=deep)  # the ticket stays absent
            items.append(2)
        assert (await sales.get("customer/e")).value == {"items": [1], "deep": deep}
        with pytest.raises(starling.ActOver):
            act.set(late=True)


async def test_an_act_object_writes_each_time_it_is_used(dev: PrivateMesh) -> None:
    async with two_agents() as (sales, _):
        act = sales.act("customer/f", "call")
        for calls in (1, 2):
            async with act:
                act.set(calls=calls)
            assert (await sales.get("customer/f")).value == {"calls": calls}


def test_a_blocking_act_ends_with_a_conflict(dev: PrivateMesh) -> None:
    key = "starling/acts/blocking"
    with starling.connect_sync("sales") as sales, starling.connect_sync("billing") as billing:
        with pytest.raises(starling.Conflict), sales.act(key, "spend") as act:
            billing.patch(key, {"credit": 500})
            act.set(credit=90)
        assert sales.get(key).value == {"credit": 500}


def test_the_act_command_ends_with_a_conflict(dev: PrivateMesh) -> None:
    key = "starling/acts/command"
    write = (dev.program, "update", key, '{"credit": 500}')
    ended = dev.run("act", key, "spend", "--set", "credit=90", "--", *write)
    assert ended.returncode == 5
    assert "field 'credit'" in ended.stderr
    assert json.loads(dev.run("get", key).stdout) == {"credit": 500}


async def test_the_act_command_checks_owners_before_it_runs_the_program(dev: PrivateMesh) -> None:
    async with two_agents():
        words = ("act", "customer/g", "call", "--as", "sales", "--set", "ticket=1")
        refused = dev.run(*words, "--", "echo", "it ran")
        assert (refused.returncode, refused.stdout) == (5, "")
        assert "ticket belongs to support" in refused.stderr


async def test_the_act_tools_end_with_a_conflict(dev: PrivateMesh) -> None:
    key = "customer/tools"  # tools cannot change keys under starling/
    async with (
        two_agents(),
        starling.connect("model") as model,
        starling.connect("billing") as billing,
    ):
        while "model" not in [each.agent for each in await model.agents()]:
            await asyncio.sleep(0.01)

        async def use(name: str, **arguments: Any) -> Any:
            block = {"type": "tool_use", "id": "1", "name": name, "input": arguments}
            return json.loads((await model.call_tool(block))["content"])

        begun = await use("act_begin", key=key, action="spend")
        await billing.patch(key, {"credit": 500})
        ended = await use("act_end", handle=begun["handle"], set={"credit": 90})
        assert ended["error"] == "conflict"
        assert "field 'credit'" in ended["message"]
        assert (await billing.get(key)).value == {"credit": 500}
        async with billing.act(key, "clear the unfinished act"):
            pass


async def test_a_prefix_removal_that_fails_half_way_says_that_it_changed_keys(
    dev: PrivateMesh,
) -> None:
    async with two_agents() as (sales, support):
        await support.set("customer/i", {"ticket": 1})
        await sales.set("customer/h", {})
        await sales.get("customer/i", latest=True)
        failed = dev.run("del", "--prefix", "customer/", "--yes", "--as", "sales", "--json")
        await support.delete("customer/i")
        error = json.loads(failed.stdout or failed.stderr)
        assert (error["name"], error["changed"]) == ("not_owner", "yes")


async def test_set_replaces_a_nested_map(dev: PrivateMesh) -> None:
    key = "starling/acts/nested"
    async with starling.connect("sales") as mesh:
        await mesh.set(key, {"cards": {"visa": 1, "amex": 2}, "name": "a", "old": 1})
        async with mesh.act(key, "remove a card") as act:
            act.set(cards={"visa": 1, "spare": None}, old=None)
        assert (await mesh.get(key)).value == {"cards": {"visa": 1, "spare": None}, "name": "a"}
        assert dev.run("act", key, "clear", "--set", "cards={}", "--", "true").returncode == 0
        assert (await mesh.get(key, latest=True)).value == {"cards": {}, "name": "a"}


async def test_an_act_sets_no_field_of_a_list(dev: PrivateMesh) -> None:
    key = "starling/acts/list"
    async with starling.connect("sales") as mesh:
        await mesh.set(key, [1, 2])
        async with mesh.act(key, "set a field") as act:
            with pytest.raises(starling.TypeMismatch):
                act.set(f=1)
        refused = dev.run("act", key, "set", "--set", "f=1", "--", "echo", "it ran")
        assert (refused.returncode, refused.stdout) == (2, "")
        assert "not a map" in refused.stderr
        assert (await mesh.get(key, latest=True)).value == [1, 2]
