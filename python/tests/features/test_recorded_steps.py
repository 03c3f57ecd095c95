"""Each service records its steps, and a story links them across nodes."""

from __future__ import annotations

import asyncio
import json
from typing import Any

import starling
from starling.testing import PrivateMesh


async def story(mesh: starling.Mesh, thing: str, *kinds: str) -> dict[str, Any]:
    """Waits until the story has these kinds of steps, and returns the last step of each kind."""
    while True:
        steps = {step.kind: step for step in await mesh.why(thing)}
        if steps.keys() >= {*kinds}:
            return steps
        await asyncio.sleep(0.05)


async def test_an_award_names_its_bids_and_a_failed_attempt_its_reason(dev: PrivateMesh) -> None:
    async with starling.connect("ann", node=1) as ann, starling.connect("bob", node=2) as bob:
        failures = [ValueError("out of paper")]

        @bob.skill("steps-print", bid=starling.Bid(cost=2))
        async def work(job: int) -> None:
            if failures:
                raise failures.pop()
            await bob.set("steps/printed", job)

        await bob.ready()
        await ann.offer("steps-print", 7)
        steps = await story(ann, "steps/printed", "offer", "bid", "award", "failure", "result")
        assert (steps["bid"].agent, steps["bid"].detail) == ("bob", "cost 2: won")
        assert (steps["award"].agent, steps["award"].detail) == ("bob", "cost 2")
        assert steps["bid"].node == steps["award"].node == "dev-2"
        assert "out of paper" in steps["failure"].reason
        assert steps["write"].causes == [steps["attempt"].id]
        entry = (await bob.request("GET", "/v1/state/steps/printed"))["items"][0]
        assert (entry["cause"], entry["trace"]) == (steps["attempt"].id, steps["offer"].trace)


async def test_a_cancelled_attempt_fails_once(dev: PrivateMesh) -> None:
    async with starling.connect("ann", node=1) as ann:

        @ann.skill("steps-wait", slots=1)
        async def wait(is_endless: bool) -> None:
            if is_endless:
                await asyncio.Event().wait()

        await ann.ready()
        body = {"skill": "steps-wait", "payload": True}
        task = (await ann.request("POST", "/v1/tasks", body))["id"]
        await story(ann, task, "attempt")
        dev.run("task", "cancel", task).check_returncode()
        await ann.offer("steps-wait", False)  # gets the slot once the first handler has reported
        await story(ann, task, "cancel", "failure")
        assert [step.kind for step in await ann.why(task)].count("failure") == 1


async def test_a_settlement_at_another_node_leads_to_its_reservation(dev: PrivateMesh) -> None:
    async with starling.connect("ann", node=1) as ann:
        await ann.set_limit("steps/credit", 100)
        async with ann.trace("order 17"):
            await ann.request(
                "POST", "/v1/limits/steps%2Fcredit/reserve", {"amount": 60, "id": "steps-17"}
            )
        dev.run("limit", "settle", "steps-17", "40", "--node", "dev-2").check_returncode()
        steps = await story(ann, "steps-17", "trace", "reserve", "settle")
        assert steps["reserve"].causes == [steps["trace"].id]
        assert steps["settle"].causes == [steps["reserve"].id]
        assert steps["settle"].detail == "40 of 60 used"
        assert steps["settle"].trace == steps["trace"].trace
        await story(ann, steps["trace"].trace, "settle")


async def test_a_decision_has_its_ballots_and_an_answer_its_question(dev: PrivateMesh) -> None:
    async with starling.connect("ann", node=1) as ann, starling.connect("eva", node=2) as eva:

        @eva.vote
        async def vote(request: starling.VoteRequest[Any]) -> dict[str, Any]:
            return {"option": "yes", "confidence": 0.5, "reason": "a small amount"}

        await eva.ready()
        async with ann.trace("a refund"):
            await ann.decide("refund?", ["yes", "no"], electors=["eva"], id="steps-vote")
            asking = asyncio.create_task(ann.ask_human("sure?", ["yes"], id="steps-question"))
        steps = await story(eva, "steps-vote", "trace", "vote", "handle", "ballot", "decision")
        ballot = steps["ballot"]
        assert (ballot.agent, ballot.detail) == ("eva", "yes, confidence 0.5")
        assert ballot.node == "dev-2"
        assert ballot.id in steps["decision"].causes

        await story(eva, "steps-question", "question")
        await eva.answer_question("steps-question", "yes", reason="good customer")
        await asking
        steps = await story(ann, "steps-question", "trace", "question", "answer")
        assert steps["answer"].causes == [steps["question"].id]
        assert (await story(ann, steps["trace"].trace, "answer"))["answer"].agent == "eva"


async def test_registers_claims_messages_and_endings_have_steps(dev: PrivateMesh) -> None:
    def run(words: str) -> Any:
        done = dev.run(*words.split(), "--json")
        done.check_returncode()
        return json.loads(done.stdout or "null")

    async with starling.connect("ann", node=1) as ann:
        run("register cas steps-leader 7 --if-version 0")
        assert (await story(ann, "steps-leader", "write"))["write"].detail == "7"

        claim = ["claim", "steps-file", "--in", "steps", "--as", "bob", "--", "true"]
        dev.run(*claim).check_returncode()
        steps = await story(ann, "steps-file", "act", "act_end")
        assert (steps["act"].agent, steps["act_end"].causes) == ("bob", [steps["act"].id])

        message = run("send steps-reader hello --as ann")["id"]
        run(f"mail read {message} --as steps-reader")
        steps = await story(ann, message, "send", "receive")
        assert steps["receive"].causes == [steps["send"].id]

        task = run("task offer steps-unserved 1")["id"]
        run(f"task cancel {task}")
        steps = await story(ann, task, "offer", "cancel")
        assert steps["cancel"].what == "cancelled steps-unserved"
        assert steps["cancel"].trace == steps["offer"].trace

        await ann.ask_human("late?", ["no"], default="no", within=0.1, id="steps-late")
        assert (await story(ann, "steps-late", "question", "answer"))["answer"].detail == '"no"'


async def test_an_act_and_a_conflict_are_part_of_a_keys_story() -> None:
    with PrivateMesh() as own:
        async with own.connect("ann", node=1) as ann, own.connect("bob", node=2) as bob:
            await ann.apply_policy({"records": {"order/": {"strict": True}}})
            await ann.set("order/1", {"paid": False})
            async with ann.trace("the customer paid"), ann.act("order/1", "charge") as act:
                act.set(paid=True)
            steps = await story(bob, "order/1", "trace", "act", "read", "write")
            assert (steps["read"].detail, steps["read"].behind) == ('{"paid": false}', False)
            assert steps["write"].causes == [steps["read"].id]

            own.run("del", "order/1", "--as", "eva", "--node", "dev-3").check_returncode()
            assert (await story(ann, "order/1", "erase"))["erase"].agent == "eva"

            own.cut(2)
            await ann.set("plan", 1)
            await bob.set("plan", 2)
            own.heal()
            await story(ann, "plan", "conflict")
            own.run(
                "conflict", "resolve", "plan", "--value", "3", "--node", "dev-1"
            ).check_returncode()
            steps = await story(ann, "plan", "resolve")
            writers = {step.agent for step in await ann.why("plan") if step.kind == "write"}
            assert steps["resolve"].causes == [steps["conflict"].id]
            assert writers >= {"ann", "bob"}
