"""Routes each question to the cheapest language model that is confident enough.

    starling dev                          # in another terminal
    python examples/python/model_router.py

Each model is a worker that bids its price and its confidence for the question. The
client states how sure the answer must be, and the mesh does the routing. To add a
model, start another worker; no other program changes.

No real model runs here. `call_model` and `estimate_confidence` are stand-ins, and the
prices and answers are made up. Replace these two functions and keep the rest.
"""

import asyncio
from dataclasses import dataclass

import starling


@dataclass
class Model:
    name: str
    cents_per_word: float
    answers: dict[str, str]  # only for the stand-in


@dataclass
class Reply:
    text: str
    model: str
    cents: float


CAPITAL = "What is the capital of France?"
PROOF = "Prove that there are infinitely many primes."
TRICK = "What is the capital of Nauru?"

SMALL = Model("small", 0.01, {CAPITAL: "Paris"})
LARGE = Model(
    "large",
    0.2,
    {
        CAPITAL: "Paris",
        PROOF: "Multiply them all and add one.",
        TRICK: "It has no official capital.",
    },
)


async def call_model(model: Model, question: str) -> str | None:
    """Stand-in: call your provider here. Returns None if the model does not know."""
    await asyncio.sleep(0.01)
    return model.answers.get(question)


def estimate_confidence(model: Model, question: str) -> float:
    """Stand-in: use a small classifier, or the model's record on similar questions.

    It runs for every question, also when the bid loses, so it must be cheap.
    """
    if model is LARGE:
        return 0.99
    return 0.4 if question.startswith(("Prove", "Why")) else 0.9


async def serve(mesh: starling.Mesh, model: Model) -> None:
    def bid(question: str) -> starling.Bid:
        return starling.Bid(
            cost=model.cents_per_word * len(question.split()),
            confidence=estimate_confidence(model, question),
        )

    @mesh.skill("answer", slots=8, bid=bid, description="Answers a question.")
    async def answer(question: str, task: starling.Task) -> Reply:
        text = await call_model(model, question)
        if text is None:  # the bid was too optimistic: the next bidder gets the task
            raise starling.Decline("the model does not know")
        assert task.bid and task.bid.cost is not None
        return Reply(text, model.name, task.bid.cost)

    await mesh.ready()


async def ask(client: starling.Mesh, question: str, confidence: float) -> None:
    reply = await client.offer(
        "answer",
        question,
        require=f".bid.confidence >= {confidence}",
        prefer="cheapest",
        within=30,
        returns=Reply,
    )
    print(f"{question} (confidence {confidence})")
    print(f"  {reply.model}, {reply.cents:.2f} cents: {reply.text}")


async def main() -> None:
    async with (
        starling.connect("small", node="dev-1") as small,
        starling.connect("large", node="dev-2") as large,
        starling.connect("client", node="dev-1") as client,
    ):
        await serve(small, SMALL)
        await serve(large, LARGE)
        await ask(client, CAPITAL, 0.8)  # the small model is good enough
        await ask(client, CAPITAL, 0.95)  # the same question, but it has to be right
        await ask(client, PROOF, 0.8)  # the small model's bid is not confident enough
        await ask(client, TRICK, 0.8)  # the small model wins, and then declines

        print("The bids for the proof:")
        for bid in await client.bids("answer", PROOF, require=".bid.confidence >= 0.8"):
            print(f"  {bid}")


asyncio.run(main())
