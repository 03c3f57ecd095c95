"""Responses, counts and the doctor say what is true of tasks and limits."""

import asyncio
from collections.abc import Callable
from typing import Any

import pytest

import starling
from starling.testing import Simulation, simulate

SOON_STUCK = {"skills": {"job": {"stuck_after": "20s"}}}


def scripted(**options: Any) -> Callable[[Callable[..., Any]], Callable[..., None]]:
    return simulate(seeds=0, faults=(), **options)


async def findings(mesh: starling.Mesh, check: str) -> list[dict[str, Any]]:
    diagnosis = await mesh._node.call("GET", "/v1/doctor")
    return [each for each in diagnosis["items"] if each["check"] == check]


async def stuck_keys(mesh: starling.Mesh) -> set[str]:
    """Also checks that every other report agrees with the listing."""
    keys = {task.key for task in await mesh.tasks(stuck=True)}
    for task in await mesh.tasks():
        assert task.stuck == (await mesh.task(task.id)).stuck == (task.key in keys)
    assert (await mesh.task_counts(stuck=True)).total == len(keys)
    warnings = [each["message"] for each in await findings(mesh, "tasks")]
    items = [each.title for each in (await mesh.overview()).attention if each.name == "tasks_stuck"]
    counts = [int(text.split()[0]) for text in warnings + items]
    assert counts == ([len(keys)] * 2 if keys else [])
    return keys


@pytest.mark.parametrize("quorum", [True, False])
@scripted()
async def test_every_call_that_returns_a_task_has_its_skill_and_key(
    sim: Simulation, quorum: bool
) -> None:
    def refuse(_: int) -> None:
        raise starling.Reject("no")

    async with starling.connect("a") as mesh, starling.connect("b", node=sim.address(2)) as other:
        offered = await mesh.offer("resize", 1, id="job", quorum=quorum, wait=False)
        tasks = [offered, await mesh.task("job"), await other.task(offered.id)]
        tasks += [*await other.tasks(), *await other.tasks(text="job")]
        tasks += [await other.cancel(offered.id), await mesh.cancel("job")]
        assert [(task.skill, task.key) for task in tasks] == [("resize", "job")] * 7

        mesh.skill("refuse")(refuse)
        with pytest.raises(starling.DeadLettered):
            await mesh.offer("refuse", 1, id="bad", quorum=quorum)
        tasks = [*await other.dead_letters(), await mesh.dead_letter("bad")]
        tasks += [await mesh.cancel("bad"), await mesh.requeue_dead_letter("bad")]
        await asyncio.sleep(2)
        tasks.append(await mesh.drop_dead_letter("bad"))
        assert [(task.skill, task.key) for task in tasks] == [("refuse", "bad")] * 5

        fields = {"skill": "refuse", "key": "awaited", "quorum": quorum, "wait": True}
        ended = await mesh._node.call("POST", "/v1/tasks", fields)
        assert (ended["skill"], ended["key"], ended["state"]) == ("refuse", "awaited", "dead")


@scripted()
async def test_a_lookup_names_the_offline_members_that_may_have_the_task(sim: Simulation) -> None:
    async with starling.connect("robot", node=sim.address(3)) as robot:
        id = (await robot.offer("dock", 4, id="bay-4", quorum=False, wait=False)).id
        name = (await robot.status()).name
    async with starling.connect("office") as mesh:
        sim.kill(3)
        await asyncio.sleep(10)
        lookups: list[Callable[[str], Any]] = [mesh.cancel, mesh.task, mesh.result]
        lookups += [mesh.dead_letter, mesh.requeue_dead_letter, mesh.drop_dead_letter]
        for look_up in lookups:
            for word in id, "bay-4":
                with pytest.raises(starling.NotFound, match=f"offline and may have it: {name}"):
                    await look_up(word)
        with pytest.raises(starling.NotFound, match=name):
            await anext(aiter(mesh.output(id)))

        sim.heal()
        await asyncio.sleep(15)
        assert (await mesh.cancel(id)).state == "cancelled"
        with pytest.raises(starling.NotFound, match="no task has the id or key typo"):
            await mesh.cancel("typo")


@scripted(policy={"storage": {"finished_tasks": 1000}})
async def test_counts_that_omit_old_tasks_are_not_exact(sim: Simulation) -> None:
    async with starling.connect("boss") as mesh:
        for skill in "old", "new":
            mesh.skill(skill, slots=20)(abs)
        await asyncio.gather(*(mesh.offer("old", n, id=f"old-{n}") for n in range(60)))
        assert (await mesh.task_counts()).exact
        await asyncio.sleep(5)
        await asyncio.gather(*(mesh.offer("new", n, id=f"new-{n}") for n in range(60)))
        await asyncio.sleep(5)
        for counts in await mesh.task_counts(), await mesh.task_counts(skill="old"):
            assert 0 < counts.done < 120
            assert not counts.exact
        counts = await mesh.task_counts(skill="new")
        assert (counts.done, counts.exact) == (60, True)


@pytest.mark.parametrize("suspend_after", [0, 3600])
@scripted(policy=SOON_STUCK)
async def test_a_cycle_of_locks_is_stuck_until_one_task_is_cancelled(
    sim: Simulation, suspend_after: int
) -> None:
    async def job(keys: list[str], task: starling.Task) -> None:
        if not keys:
            await task.sleep("nap", 500)
            return
        async with task.lock("first", keys[0]):
            await task.sleep("meet", 2)
            async with task.lock("second", keys[1]):
                pass

    async with starling.connect("boss") as mesh:
        mesh.skill("job", slots=3, suspend_after=suspend_after)(job)
        for keys in "ab", "ba", "":
            await mesh.offer("job", list(keys), id=keys or "sleeper", wait=False)
        await asyncio.sleep(12)
        assert await stuck_keys(mesh) == set()
        for _ in range(2):
            await asyncio.sleep(45)
            assert await stuck_keys(mesh) == {"ab", "ba"}
        await mesh.cancel("ab")
        await mesh.result("ba")
        await asyncio.sleep(3)
        assert await stuck_keys(mesh) == set()


@scripted(policy=SOON_STUCK)
async def test_a_cycle_of_results_is_stuck(sim: Simulation) -> None:
    async with starling.connect("boss") as mesh:

        @mesh.skill("job", slots=2)
        async def job(other: str) -> None:
            await asyncio.sleep(1)
            await mesh.result(other)

        for own, other in ("a", "b"), ("b", "a"):
            await mesh.offer("job", other, id=own, wait=False)
        await asyncio.sleep(30)
        assert await stuck_keys(mesh) == {"a", "b"}


@scripted(nodes=4, ephemeral=2)
async def test_the_doctor_names_the_share_of_a_removed_node_and_how_to_free_it(
    sim: Simulation,
) -> None:
    async def job(_: None, task: starling.Task) -> None:
        async with task.reserve("budget", "tokens", 300) as held:
            await task.wait_event("go", "go")
            held.settle(10)

    async with starling.connect("boss") as mesh:
        await mesh.set_limit("tokens", 1000)
        await mesh.set_limit("unused", 1000)
        async with starling.connect("spot", node=sim.address(4)) as spot:
            spot.skill("job", suspend_after=0)(job)
            await mesh.offer("job", None, id="job", wait=False)
            await asyncio.sleep(3)
        assert await findings(mesh, "limits") == []
        sim.kill(4)
        while len(await mesh.members()) > 3:
            await asyncio.sleep(1)
        mesh.skill("job")(job)
        await mesh.publish("go")
        await mesh.result("job")

        (finding,) = await findings(mesh, "limits")
        share = 1000 - (await mesh.limit("tokens")).free
        assert (finding["name"], finding["severity"]) == ("share_stranded", "warning")
        assert f"'tokens' counts a share of {share} for the removed node" in finding["message"]
        assert "tasks have since settled 10 " in finding["message"]
        name, node = finding["advice"].removeprefix("run starling limit reconcile ").split()[:2]
        assert (await mesh.reconcile_limit(name, node, 10)).free == 990
        await asyncio.sleep(15)
        assert await findings(mesh, "limits") == []
        assert (await mesh.limit("tokens")).free == 990


@scripted()
async def test_the_doctor_names_a_share_after_a_restore_but_not_after_a_restart(
    sim: Simulation,
) -> None:
    async with starling.connect("boss") as mesh:
        await mesh.set_limit("tokens", 1000)
        async with mesh.reserve("tokens", 100) as held:
            held.settle(10)
    await sim.backup()
    sim.kill(1)
    await asyncio.sleep(1)
    sim.heal()
    await asyncio.sleep(5)
    async with starling.connect("boss") as mesh:
        assert await findings(mesh, "limits") == []
    await sim.restore()
    async with starling.connect("boss") as mesh:
        (finding,) = await findings(mesh, "limits")
        assert "for an earlier disk of the node" in finding["message"]
        assert (await mesh.reconcile_limit("tokens", finding["node"], 10)).free == 990
        await asyncio.sleep(1)
        assert await findings(mesh, "limits") == []
