"""Three researchers estimate a customer's lifetime value, and one of them fails.

    starling dev                          # in another terminal
    python examples/python/researchers.py

The manager still gets the other two estimates and their weighted mean. The result says that it is
partial and who is missing, so the report cannot pass for a complete one.
"""

import asyncio
from contextlib import AsyncExitStack

import starling


async def from_orders(customer: str) -> dict[str, float]:
    return {"value": 1200, "confidence": 0.75}


async def from_market(customer: str) -> dict[str, float]:
    return {"value": 2000, "confidence": 0.25}


async def from_tickets(customer: str) -> dict[str, float]:
    raise starling.Reject("the ticket system is down")


RESEARCHERS = {"orders": from_orders, "market": from_market, "tickets": from_tickets}


async def main() -> None:
    async with AsyncExitStack() as stack:
        for node, (name, estimate) in enumerate(RESEARCHERS.items(), 1):
            researcher = await stack.enter_async_context(
                starling.connect(name, node=node)
            )
            researcher.skill("lifetime-value")(estimate)
            await researcher.ready()

        manager = await stack.enter_async_context(starling.connect("manager"))
        result = await manager.ask_all(
            "lifetime-value", "acme", n=3, within=30, merge="weighted"
        )

    print(f"lifetime value: {result.value:.0f} EUR")
    if result.partial:
        print(f"partial: {len(result.answers)} of {result.wanted} researchers answered")
    for name, reason in result.missing.items():
        print(f"missing: {name}, {reason}")


asyncio.run(main())
