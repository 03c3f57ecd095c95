"""Three agents with a language model bid for questions, answer, vote and escalate.

    starling dev                          # in another terminal
    pip install torch transformers
    python examples/python/model_panel.py "What is the capital of France?"

The most confident agent answers, and all three vote on the answer. If they disagree,
the question goes to the human inbox, and the program waits for a person.

The default model runs in this process. It is tiny and often wrong. With --url, the
agents use an OpenAI-compatible server instead, and the key in MODEL_API_KEY if any.
"""

import argparse
import asyncio
import importlib
import json
import os
import re
import secrets
import threading
import urllib.request
from collections.abc import Callable
from contextlib import AsyncExitStack

import starling

Chat = Callable[[str, str], str]  # from a system prompt and a question to a reply

MODEL = "HuggingFaceTB/SmolLM2-135M-Instruct"
TOKENS = 40  # of a reply
# A small model may repeat the question's words instead of replying yes or no.
VERDICTS = {"yes": "yes", "answer is correct": "yes", "no": "no", "incorrect": "no"}
FIELDS = {
    "geographer": {"capital", "city", "country", "mountain", "ocean", "river"},
    "scientist": {"atom", "element", "energy", "light", "planet", "water"},
    "historian": {"century", "empire", "king", "war", "when", "year"},
}


def messages(system: str, question: str) -> list[dict[str, str]]:
    return [
        {"role": "system", "content": system},
        {"role": "user", "content": question},
    ]


def local_model(name: str) -> Chat:
    transformers = importlib.import_module("transformers")  # not needed with --url
    generate, lock = transformers.pipeline("text-generation", name), threading.Lock()

    def chat(system: str, question: str) -> str:
        with lock:
            (output,) = generate(
                messages(system, question), max_new_tokens=TOKENS, do_sample=False
            )
        return str(output["generated_text"][-1]["content"]).strip()

    return chat


def served_model(name: str, url: str) -> Chat:
    headers = {"Content-Type": "application/json"}
    if key := os.environ.get("MODEL_API_KEY"):
        headers["Authorization"] = f"Bearer {key}"

    def chat(system: str, question: str) -> str:
        body = {"model": name, "messages": messages(system, question)}
        request = urllib.request.Request(
            f"{url.rstrip('/')}/chat/completions", json.dumps(body).encode(), headers
        )
        with urllib.request.urlopen(request, timeout=120) as response:
            reply = json.load(response)["choices"][0]["message"]["content"]
        return (reply or "").strip()

    return chat


def panelist(name: str, node: str, chat: Chat) -> starling.Agent:
    """Its handlers are not coroutines, so they run in threads while the model works."""
    agent = starling.Agent(name, node=node)
    role = f"You are a {name}."

    def bid(question: str) -> starling.Bid:
        """Every agent bids for every question, so a bid does not call the model."""
        known = FIELDS[name] & set(re.findall(r"\w+", question.lower()))
        return starling.Bid(confidence=1 - 0.8 / (1 + len(known)))

    @agent.skill("panel-answer", bid=bid, description="Answers a question.")
    def answer(question: str) -> dict[str, str]:
        return {"by": name, "text": chat(f"{role} Answer in one sentence.", question)}

    @agent.vote
    def judge(request: starling.VoteRequest[dict[str, str]]) -> starling.Vote:
        claim = f"{request.data['question']}\nProposed answer: {request.data['answer']}"
        reply = chat(role, f"{claim}\nIs this answer correct? Reply yes or no.")
        verdict = re.search(rf"\b({'|'.join(VERDICTS)})\b", reply.lower())
        if verdict is None:  # the vote is then missing, and a person decides
            raise starling.Reject(f"neither yes nor no: {reply}")
        return starling.Vote(VERDICTS[verdict[1]], reason=reply[:200])

    return agent


async def announce_escalation(mesh: starling.Mesh, vote: str) -> None:
    """Stands in for a chat message to the person on duty."""
    while True:
        await asyncio.sleep(0.2)
        if vote in await mesh.decisions(vote):
            if question := (await mesh.decision(vote)).question_id:
                command = f"starling inbox answer {question} yes --as eva"
                print(f"  the panel disagrees; decide with: {command}", flush=True)
                return


async def ask(mesh: starling.Mesh, question: str, human_within: float) -> None:
    answer = await mesh.offer("panel-answer", question, prefer="confident", within=600)
    print(f"{question}\n  {answer['by']}: {answer['text']}", flush=True)

    vote = f"panel-{secrets.token_hex(6)}"
    announcing = asyncio.create_task(announce_escalation(mesh, vote))
    decision = await mesh.decide(
        f"Is this the answer to {question!r:.1000}? {answer['text']:.1000}",
        ["yes", "no"],
        electors=list(FIELDS),
        rule="unanimous",
        human={"default": "no", "within": human_within},
        data={"question": question, "answer": answer["text"]},
        id=vote,
    )
    announcing.cancel()
    votes = sorted(f"{each.elector} {each.option}" for each in decision.ballots)
    print(f"  votes: {', '.join(votes) or 'none'}")
    verdict = "accepted" if decision.outcome == "yes" else "rejected"
    print(f"  {verdict}, by {decision.by}", flush=True)


async def main(given: argparse.Namespace, chat: Chat) -> None:
    async with AsyncExitStack() as stack:
        for number, name in enumerate(FIELDS, 1):
            agent = panelist(name, f"dev-{number}", chat)
            await stack.enter_async_context(agent.running())
        mesh = await stack.enter_async_context(starling.connect("chair"))
        for question in given.question:
            await ask(mesh, question, given.human_within)


if __name__ == "__main__":
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument("question", nargs="+")
    parser.add_argument("--model", default=MODEL, help="a model's name, or its folder")
    parser.add_argument("--url", help="such as http://127.0.0.1:11434/v1")
    parser.add_argument(
        "--human-within",
        type=float,
        default=3600,
        help="seconds for a person to decide",
    )
    given = parser.parse_args()
    try:
        if given.url:
            chat = served_model(given.model, given.url)
        else:
            chat = local_model(given.model)
    except ModuleNotFoundError as error:
        parser.exit(1, f"{error}; run: pip install torch transformers, or pass --url\n")
    try:
        asyncio.run(main(given, chat))
    except starling.Error as error:
        parser.exit(1, f"error: {error}\n")
