"""Three agents want to write to one customer at once, and he hears one voice.

    starling dev                          # in another terminal
    python examples/python/acme.py

Acme complains. Sales has an offer for Acme and marketing a newsletter, each on its own node: sent
now, they would make it worse. The rules of the mesh let support go first while a ticket is open.
"""

import asyncio
from typing import Any

import starling

ACME = "customer/acme"
RULES = {
    "strict": True,
    "owners": {"ticket": "support"},
    "defer": [{"agents": "*", "to": "support", "while": ".ticket"}],
}


def with_rules(rules: dict[str, Any] | None) -> dict[str, Any]:
    """Leaves the other rules of the mesh as they are."""
    rules = rules or {}
    return {**rules, "records": {**rules.get("records", {}), "customer/": RULES}}


async def send(agent: str, mail: str) -> None:
    """Stands for what cannot be taken back."""
    print(f"{agent} to Acme: {mail}")
    await asyncio.sleep(0.1)


async def write(agent: str, node: str, mail: str) -> None:
    """Writes to Acme as soon as it is this agent's turn."""
    async with starling.connect(agent, node=node) as mesh:
        while True:
            try:
                async with mesh.act(ACME, "mail") as act:
                    await send(agent, mail)
                    act.set(**{agent: mail})
                    return
            except starling.Deferred as why:
                print(f"{agent} waits for {why.to}")
            async for record in mesh.watch(ACME):
                if not (record.value or {}).get("ticket"):
                    break


async def main() -> None:
    async with starling.connect("support", node="dev-1") as support:
        await support.update("starling/policy", with_rules)
        await support.update(ACME, lambda _: {"ticket": 456})
        others = [
            asyncio.create_task(write("sales", "dev-2", "ten percent off")),
            asyncio.create_task(write("marketing", "dev-3", "our newsletter")),
        ]
        await asyncio.sleep(2)
        async with support.act(ACME, "answer") as act:
            await send("support", "we are sorry, it is repaired")
            act.set(ticket=None)
        await asyncio.gather(*others)
        print(sorted((await support.get(ACME, latest=True)).value))
        await support.delete(ACME)


asyncio.run(main())
