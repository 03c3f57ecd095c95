"""Three agents vote on refunds. They settle the clear case, and a human settles the close one.

    starling dev                          # in another terminal
    python examples/python/refund_vote.py

The program waits for the human. Answer in a third terminal, with the command that it prints. If
you stop it and start it again with the same --day, it finds the same votes and asks no elector.
"""

import argparse
import asyncio
from contextlib import AsyncExitStack
from dataclasses import dataclass

import starling


@dataclass
class Order:
    name: str
    euros: int
    is_damaged: bool


ORDERS = [Order("o-16", 20, is_damaged=True), Order("o-17", 900, is_damaged=False)]

risk = starling.Agent("risk", node="dev-1")
support = starling.Agent("support", node="dev-2")
finance = starling.Agent("finance", node="dev-3")


@risk.vote
def judge_risk(request: starling.VoteRequest[Order]) -> starling.Vote:
    return starling.Vote(
        "yes", 0.9 if request.data.is_damaged else 0.6, "no sign of fraud"
    )


@support.vote
def judge_complaint(request: starling.VoteRequest[Order]) -> starling.Vote:
    if request.data.is_damaged:
        return starling.Vote("yes", 0.9, "damaged in transit")
    return starling.Vote("yes", 0.4, "the customer is unhappy")


@finance.vote
def judge_cost(request: starling.VoteRequest[Order]) -> starling.Vote:
    if request.data.euros < 100:
        return starling.Vote("yes", 0.8, "a small amount")
    return starling.Vote("no", 0.9, f"{request.data.euros} EUR for intact goods")


async def announce_question(mesh: starling.Mesh, vote: str) -> None:
    """Stands in for a chat message to the person on duty."""
    while True:
        await asyncio.sleep(0.2)
        if vote not in await mesh.decisions(vote):
            continue
        decision = await mesh.decision(vote)
        if decision.question_id:
            print(f"{decision.question} needs a human: {decision.why}")
            print(
                f"  starling inbox answer {decision.question_id} yes --as eva",
                flush=True,
            )
            return


async def refund(mesh: starling.Mesh, order: Order, day: str) -> None:
    vote = f"refund-{order.name}-{day}"
    announcing = asyncio.create_task(announce_question(mesh, vote))
    decision = await mesh.decide(
        f"refund {order.name}?",
        ["yes", "no"],
        electors=["risk", "support", "finance"],
        weight="confidence",
        margin=0.2,
        within=30,
        human={"default": "no", "within": 3600},
        data=order,
        id=vote,
    )
    announcing.cancel()
    print(f"{decision.question} {decision.outcome}, by {decision.by}")
    for each in decision.ballots:
        print(f"  {each.elector}: {each.option} ({each.confidence}), {each.reason}")


async def main(day: str) -> None:
    async with AsyncExitStack() as stack:
        for elector in (risk, support, finance):
            await stack.enter_async_context(elector.running())
        mesh = await stack.enter_async_context(starling.connect("refunds"))
        for order in ORDERS:
            await refund(mesh, order, day)


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--day", default="1", help="another day has new votes")
    asyncio.run(main(parser.parse_args().day))
