"""A research agent that may be killed at any time, and then goes on where it stopped.

    starling dev                                        # each in a terminal of its own
    python examples/python/research_agent.py sources
    python examples/python/research_agent.py lead
    python examples/python/research_agent.py ask "Should we open a shop in Lyon?"
    starling inbox ls                                   # then: inbox answer ID publish

The lead splits the question over three sub-agents, writes a report and waits for an
approval. Kill it with `kill -9` and start it again: it repeats no finished model call,
no search and no question. One source is down, so the report is flagged as partial.

No real model runs here. Replace `call_model` and `search`, and keep the rest.
"""

import asyncio
import sys
from dataclasses import dataclass

import starling

FINDINGS = {"market": "Rents are falling.", "news": "Two competitors have closed."}


@dataclass
class Search:
    source: str
    query: str


@dataclass
class Report:
    text: str
    missing: list[str]  # the sources that failed
    approved_by: str

    @property
    def partial(self) -> bool:
        return bool(self.missing)


async def call_model(purpose: str, prompt: str) -> str:
    """Stand-in: call your provider here."""
    print(f"model: {purpose}", flush=True)
    await asyncio.sleep(0.1)
    return "market news patents" if purpose == "planning" else prompt


sources = starling.Agent("sources")
lead = starling.Agent("lead")


@sources.skill("research-source", slots=8)
async def search(request: Search) -> str:
    """Stand-in: query a search engine or a database here."""
    print(f"searching {request.source}", flush=True)
    if request.source not in FINDINGS:
        raise starling.Reject(f"{request.source} is down")
    return FINDINGS[request.source]


@lead.skill("research")
async def research(question: str, task: starling.Task) -> Report:
    plan: str = await task.step("plan", lambda: call_model("planning", question))

    async def consult(source: str) -> str | None:
        try:
            request = Search(source, question)
            return await task.offer("research-source", request, returns=str, within=60)
        except starling.DeadLettered:
            return None

    found = dict(zip(plan.split(), await asyncio.gather(*map(consult, plan.split()))))
    missing = [source for source, text in found.items() if text is None]
    notes = " ".join(text for text in found.values() if text)
    text: str = await task.step("write", lambda: call_model("writing", notes))

    # After ten seconds the task is suspended, and needs no worker until it is answered.
    approval = await task.ask_human(
        "approval",
        f"Publish the report on {question!r}?",
        ["publish", "discard"],
        default="discard",
        details={"report": text, "missing": missing},
    )
    if approval.answer != "publish":
        raise starling.Reject("the report was not approved")
    return Report(text, missing, approval.by)


def ask(question: str) -> None:
    with starling.connect_sync("client") as mesh:
        report = mesh.offer("research", question, returns=Report)
    print(report.text)
    if report.partial:
        print(f"partial: no answer from {', '.join(report.missing)}")
    print(f"approved by {report.approved_by}")


if __name__ == "__main__":
    match sys.argv[1:]:
        case ["sources"]:
            sources.run()
        case ["lead"]:
            lead.run()
        case ["ask", question]:
            ask(question)
        case _:
            sys.exit(__doc__)
