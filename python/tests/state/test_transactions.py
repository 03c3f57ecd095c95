"""Transactions and snapshots on three real nodes."""

import asyncio
import json
import random
from contextlib import AsyncExitStack, aclosing

import pytest
from conftest import PATIENCE

import starling
from starling.testing import PrivateMesh

STRICT = {"strict": True}
RECORDS = {"t/": STRICT, "own/": STRICT | {"owners": "bob"}, "typed/": STRICT | {"contract": "n/1"}}


@pytest.fixture(scope="module")
def nodes():
    with PrivateMesh() as nodes:
        with nodes.connect_sync() as mesh:
            mesh.push_contract("n", {"type": "string"})
            mesh.apply_policy({"records": RECORDS})
        yield nodes


def move(source, target):
    return (source or 0) - 1, (target or 0) + 1


async def values(mesh, keys):
    return [each.value for each in await mesh.get_many(keys, latest=True)]


async def events(mesh, type):
    page = await mesh.request("GET", f"/v1/events/list?type={type}&from=start")
    return [each["data"] for each in page["items"]]


async def test_no_snapshot_or_watch_shows_half_a_transfer(nodes):
    keys = [f"t/bank/{n}" for n in range(4)]
    expected = dict.fromkeys(keys, 0)

    async def agent(mesh, rng):
        for number in range(15):
            source, target = rng.sample(keys, 2)
            await mesh.transact([source, target], move, timeout=10)
            expected[source], expected[target] = move(expected[source], expected[target])
            seen = await mesh.get_many(keys, latest=number % 3 == 0, timeout=10)
            assert sum(each.value or 0 for each in seen) == 0

    async with AsyncExitStack() as stack:
        meshes = [await stack.enter_async_context(nodes.connect(node=n)) for n in (1, 2, 3)]
        await meshes[0].set("t/bank/mark", 0)
        watch = await stack.enter_async_context(aclosing(meshes[0].watch("t/bank/")))
        await anext(watch)
        await asyncio.gather(*(agent(x, random.Random(n)) for n, x in enumerate(meshes * 2)))
        assert await values(meshes[0], keys) == list(expected.values())
        view = {}
        for _ in range(2 * 6 * 15):
            record = await anext(watch)
            view[record.key] = record.value
            assert record.partial == (sum(view.values()) != 0)


async def test_an_id_commits_once_at_any_node(nodes):
    keys = ["t/once/a", "t/once/b"]
    async with nodes.connect("ann") as one, nodes.connect("ann", node=2) as other:
        options = {"id": "once", "reason": "rent", "events": lambda _, b: [("once", b)]}
        await asyncio.gather(*(x.transact(keys, move, **options) for x in (one, other) * 2))
        await other.transact(keys, lambda *_: pytest.fail("it ran again"), **options)
        assert (await values(one, keys), await events(one, "once")) == ([-1, 1], [1])
        assert [(x.agent, x.reason) for x in await one.history(keys[1])] == [("ann", "rent")]
    assert "rent" in nodes.run("why", keys[0]).stdout


@pytest.mark.parametrize(
    ("others", "value", "error"),
    [
        (["shared"], 1, starling.KeyNotStrict),
        (["t/refused"], 1, starling.KeyRepeated),
        (["own/a"], 1, starling.NotOwner),
        (["typed/a"], 1, starling.BrokenContract),
        ([f"t/{n}" for n in range(32)], 1, starling.TooLarge),
        (["t/1", "t/2"], "x" * 45_000, starling.TooLarge),
    ],
    ids=["shared", "repeated", "owner", "contract", "keys", "bytes"],
)
async def test_a_refusal_changes_nothing(nodes, others, value, error):
    keys = ["t/refused", *others]
    async with nodes.connect() as mesh:
        with pytest.raises(error):
            await mesh.transact(keys, lambda *_: [value] * len(keys), events=[("refused", 1)])
        assert (await values(mesh, keys[:1]), await events(mesh, "refused")) == ([None], [])


async def test_the_largest_transaction_reaches_other_nodes(nodes):
    keys, new = [f"t/{n:0254}" for n in range(32)], ["x" * 4080] * 32
    async with nodes.connect() as mesh, nodes.connect(node=3) as other:
        await mesh.transact(
            keys, lambda *_: new, events=[("big", "y" * 1400)] * 32, reason="r" * 256
        )
        assert await values(other, keys) == new
        assert len(await events(other, "big")) == 32


async def test_values_are_deleted_kept_and_expire(nodes):
    keys = ["t/gone", "t/kept", "t/brief"]
    async with nodes.connect() as mesh:
        await mesh.commit([("set", key, 1) for key in keys], if_versions=dict.fromkeys(keys))
        kept = await mesh.get("t/kept")
        await mesh.transact(keys, lambda *_: (None, 1, 2), ttl=0.2)
        await asyncio.sleep(0.3)
        assert await values(mesh, keys) == [None, 1, None]
        assert (await mesh.get("t/kept")).version == kept.version
        with pytest.raises(starling.Conflict, match="t/kept"):
            await mesh.commit([("set", "t/gone", 1)], if_versions={"t/kept": None})
        await mesh.transact(["t/gone", "t/brief"], move)
        assert await values(mesh, keys) == [-1, 1, 1]


async def test_a_step_that_runs_again_transfers_once(nodes):
    keys = ["t/step/a", "t/step/b"]
    async with nodes.connect(timeout=PATIENCE) as mesh:

        @mesh.skill("pay")
        async def pay(_, task):
            async def transfer_twice():
                await mesh.transact(keys, move)
                await mesh.transact(keys, move)
                assert task.attempt > 1

            await task.step("pay", transfer_twice)

        await mesh.offer("pay")
        assert await values(mesh, keys) == [-2, 2]


async def test_commit_in_a_retried_step_neither_repeats_nor_skips(nodes):
    async with nodes.connect(timeout=PATIENCE) as mesh:

        @mesh.skill("hold")
        async def hold(_, task):
            async def count_and_hold():
                seen = await mesh.get("t/count")
                steps, versions = (
                    [("set", seen.key, (seen.value or 0) + 1)],
                    {seen.key: seen.version},
                )
                with pytest.raises(starling.Invalid, match="needs an id"):
                    await mesh.commit(steps, if_versions=versions)
                await mesh.commit(steps, if_versions=versions, id=task.step_key("hold"))
                await mesh.commit([("set", "t/held", True)])
                if task.attempt == 1:
                    await mesh.commit([("delete", "t/held")])
                    raise ConnectionError

            await task.step("hold", count_and_hold)

        await mesh.offer("hold", attempts=2)
        assert await values(mesh, ["t/count", "t/held"]) == [1, True]


def test_the_blocking_client_and_the_command_line(nodes):
    with nodes.connect_sync() as mesh:
        mesh.transact(["t/a", "t/b"], move)
        steps = json.dumps(
            [{"key": "t/a", "value": 5, "if": ". < 0"}, {"key": "t/b", "action": "del"}]
        )
        assert [nodes.run("transact", steps).returncode for _ in range(2)] == [0, 5]
        assert [each.value for each in mesh.get_many(["t/a", "t/b"])] == [5, None]
