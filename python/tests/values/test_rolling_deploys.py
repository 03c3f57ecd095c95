"""A worker leaves a value that it cannot decode to a worker with other code."""

import asyncio
import secrets
from dataclasses import dataclass
from typing import Any, Literal

import pytest
from conftest import PATIENCE

import starling
from starling.deploys import rolling
from starling.testing import PrivateMesh


@dataclass
class Old:
    kind: Literal["pdf"]


@dataclass
class New:
    kind: Literal["pdf", "docx"]


async def old_payload(job: Old) -> str:
    return "old"


async def new_payload(job: New) -> str:
    return "new"


async def serve(mesh: starling.Mesh, skill: str, handler: Any, cost: int, **more: Any) -> None:
    mesh.skill(skill, bid=starling.Bid(cost=cost), **more)(handler)
    await mesh.ready()


def outcomes_of(task: starling.TaskInfo) -> list[str]:
    return [each["outcome"] for each in task.document["attempts"]]


@pytest.mark.parametrize("labels", [0, 15])
async def test_a_new_payload_reaches_the_new_worker(dev: PrivateMesh, labels: int) -> None:
    skill, own = f"rolling-{secrets.token_hex(4)}", {f"l{n}": n for n in range(labels)}
    async with dev.connect("w", timeout=PATIENCE) as old, dev.connect("w") as new:
        await serve(old, skill, old_payload, 1, labels=own)
        await serve(new, skill, new_payload, 2)
        assert await old.offer(skill, New("docx"), attempts=1, prefer="cheapest") == "new"
        workers = [x for agent in await old.agents() for x in agent.workers if x.skill == skill]
        assert sorted((each.labels for each in workers), key=len) == [{}, own]
        assert all(each.build for each in workers)


async def test_a_worker_with_all_16_labels_is_served(dev: PrivateMesh) -> None:
    skill, own = f"rolling-{secrets.token_hex(4)}", {f"l{n}": n for n in range(16)}
    async with dev.connect("w", timeout=PATIENCE) as mesh:
        await serve(mesh, skill, old_payload, 1, labels=own)
        assert await mesh.offer(skill, Old("pdf"), require=".l15 == 15") == "old"


@pytest.mark.parametrize("other", ["same code", "other code", "unmatched"])
async def test_a_payload_that_no_worker_can_take_is_dead_lettered(
    dev: PrivateMesh, other: str
) -> None:
    skill = f"rolling-{secrets.token_hex(4)}"
    async with dev.connect("a", timeout=PATIENCE) as first, dev.connect("b") as second:
        await serve(first, skill, old_payload, 1)
        await serve(second, skill, old_payload if other == "same code" else new_payload, 2)
        require = '.agent == "a"' if other == "unmatched" else None
        with pytest.raises(starling.DeadLettered, match="kind"):
            await first.offer(skill, {"kind": "gif"}, id=skill, require=require, prefer="cheapest")
        assert outcomes_of(await first.task(skill)).count("declined") == (other == "other code")
        await first.drop_dead_letter(skill)


@pytest.mark.parametrize("named_in", ["tag", "reason"])
async def test_code_that_has_declined_is_known_by_the_tag_or_by_the_reason_of_0_4(
    dev: PrivateMesh, monkeypatch: pytest.MonkeyPatch, named_in: str
) -> None:
    decline = rolling.Rollout.decline

    async def decline_with_one_field(*arguments: Any) -> Any:
        fields = await decline(*arguments)
        return fields and {"reason": "other words", named_in: fields[named_in]}

    monkeypatch.setattr(rolling.Rollout, "decline", decline_with_one_field)
    skill = f"rolling-{secrets.token_hex(4)}"
    async with dev.connect("a", timeout=PATIENCE) as first, dev.connect("b") as second:
        await serve(first, skill, old_payload, 1)
        await serve(second, skill, new_payload, 2)
        with pytest.raises(starling.DeadLettered, match="kind"):
            await first.offer(skill, {"kind": "gif"}, id=skill, prefer="cheapest")
        assert outcomes_of(await first.task(skill)) == ["declined", "failed"]
        await first.drop_dead_letter(skill)


async def test_a_payload_is_not_left_to_a_handler_that_was_replaced(
    dev: PrivateMesh, monkeypatch: pytest.MonkeyPatch
) -> None:
    skill = f"rolling-{secrets.token_hex(4)}"
    async with dev.connect("a", timeout=PATIENCE) as mesh:
        await serve(mesh, skill, new_payload, 1)
        earlier = [page async for page in mesh._pages("/v1/agents")]

        async def late_listing(*_: Any) -> Any:
            for page in earlier:
                yield page

        # The node lists the first handler until it notices that its stream has ended.
        monkeypatch.setattr(mesh, "_pages", late_listing)
        await serve(mesh, skill, old_payload, 1)
        with pytest.raises(starling.DeadLettered, match="kind"):
            await asyncio.wait_for(mesh.offer(skill, {"kind": "gif"}, id=skill), PATIENCE / 4)
        assert "declined" not in outcomes_of(await mesh.task(skill))
        await mesh.drop_dead_letter(skill)


@pytest.mark.parametrize("call", ["step", "subtask", "event"])
async def test_a_result_that_new_code_recorded_returns_to_new_code(
    dev: PrivateMesh, call: str
) -> None:
    skill, effects = f"rolling-{secrets.token_hex(4)}", list[str]()

    def detect(_: Any = None) -> New:
        effects.append("detect")
        return New("docx")

    def agent_of(name: str, returns: Any, cost: int) -> starling.Agent:
        agent = starling.Agent("converter", timeout=PATIENCE, version=name, revision="1")

        @agent.skill(skill, bid=starling.Bid(cost=cost), suspend_after=0)
        async def convert(task: Any) -> str:
            if call == "step":
                await task.step("detect", detect, returns=returns)
            elif call == "subtask":
                await task.offer(f"{skill}-detect", returns=returns)
            await task.wait_event("go", skill, returns=returns)
            return name

        return agent

    async with agent_of("new", New, 2).running() as mesh:
        mesh.skill(f"{skill}-detect")(detect)
        await mesh.offer(skill, id=skill, attempts=1, prefer="cheapest", wait=False)
        while (await mesh.task(skill)).why != "event":
            await asyncio.sleep(0.02)
        async with agent_of("old", Old, 1).running():
            await mesh.publish(skill, New("docx"))
            assert await mesh.result(skill) == "new"
        attempts = (await mesh.task(skill)).document["attempts"]
        # It is a stop, and thus a suspension, if new code has used the result.
        assert ("declined" in {each["outcome"] for each in attempts}) == (call == "event")
    assert effects == ["detect"] * (call != "event")
