"""A cheap and a dear model answer questions as a team. See docs/guides/team.md."""

import difflib
import os
import re

import agents
import starling
from openai import AsyncOpenAI
from starling.openai_agents import durable

BUDGET = "tokens"
ANSWER = "Answer in one sentence. If you are certain, end with the word CERTAIN."
JUDGE = "Is the proposed answer correct? Reply yes or no, and give a reason."

agents.set_tracing_disabled(True)  # it would send the questions to OpenAI


def model_of(name: str, instructions: str) -> agents.Agent:
    """The model that CHEAP_MODEL and CHEAP_URL name, or DEAR_MODEL and DEAR_URL."""
    model, url = os.environ[f"{name.upper()}_MODEL"], os.getenv(f"{name.upper()}_URL")
    client = AsyncOpenAI(base_url=url, max_retries=0)  # the mesh retries
    return agents.Agent(
        name,
        instructions=instructions,
        model=agents.OpenAIChatCompletionsModel(model, client),
        model_settings=agents.ModelSettings(max_tokens=500),
    )


def member(name: str, *, cost: int, may_pass: bool) -> starling.Agent:
    """An agent that bids for questions, and votes on doubtful answers."""
    agent = starling.Agent(name)
    writer = durable(model_of(name, ANSWER), budget=BUDGET)
    judge = model_of(name, JUDGE)

    async def recall(question: str) -> list[str]:
        findings = [record.value for record in await agent.mesh.ls("findings/")]
        return difflib.get_close_matches(question, findings, n=3, cutoff=0.4)

    @agent.skill(bid=starling.Bid(cost=cost), slots=16)
    async def answer(question: str, task: starling.Task) -> dict:
        known = await task.step("recall", lambda: recall(question), repeatable=True)
        result = await agents.Runner.run(writer, "\n\n".join([*known, question]))
        text = re.sub(r"\s*\bCERTAIN\W*$", "", result.final_output)
        is_certain = text != result.final_output
        if may_pass and not is_certain:
            raise starling.Decline("the model is not certain")  # the next bidder starts afresh
        return {"text": text, "by": name, "certain": is_certain}

    @agent.vote
    async def review(request: starling.VoteRequest) -> starling.Vote:
        async with agent.mesh.reserve(BUDGET, 2000) as held:
            held.settle(0)  # a refused request costs nothing
            result = await agents.Runner.run(judge, request.question)
            held.settle(result.context_wrapper.usage.total_tokens)
        reply = result.final_output.strip()
        return starling.Vote("yes" if reply.lower().startswith("yes") else "no", reason=reply)

    return agent


cheap = member("cheap", cost=1, may_pass=True)
dear = member("dear", cost=20, may_pass=False)
lead = starling.Agent("lead")


@lead.skill(slots=16)
async def research(question: str, task: starling.Task) -> dict:
    """Gets an answer, has it reviewed if it is doubtful, and shares it with the team."""
    answer = await task.offer("answer", question)
    if not answer["certain"]:
        vote = await task.decide(
            "review",
            f"{question}\nProposed answer: {answer['text']}",
            ["yes", "no"],
            electors=["cheap", "dear"],
            rule="unanimous",
            human={"default": "no", "within": 3600},  # if they disagree
        )
        if vote.outcome != "yes":
            return answer | {"rejected_by": vote.by}
        answer |= {"approved_by": vote.by}
    finding = f"{question}\n{answer['text']}"
    await task.step("share", lambda: lead.mesh.set(f"findings/{task.id}", finding))
    return answer
