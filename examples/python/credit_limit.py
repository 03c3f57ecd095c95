"""Three agents on three nodes share one credit limit, and never exceed it together.

    starling dev                             # in another terminal
    python examples/python/credit_limit.py

Each agent would stay below 1000 EUR on its own. Together they want 1785 EUR. An agent reserves the
list price before it ships, and then settles what the order really cost.
"""

import asyncio
import uuid
from decimal import Decimal

import starling

LIMIT = f"credit/acme-{uuid.uuid4().hex[:8]}"
LIST_PRICE = Decimal("100.00")


async def ship(order: str) -> Decimal:
    """Returns the price after the discount."""
    await asyncio.sleep(0.01)
    return LIST_PRICE - Decimal("0.85")


async def sell(agent: str, node: str) -> Decimal:
    """Ships up to six orders, and returns what they cost."""
    total = Decimal(0)
    async with starling.connect(agent, node=node) as mesh:
        for number in range(6):
            order = f"{agent}-{number}"
            try:
                async with mesh.reserve(LIMIT, LIST_PRICE, id=order) as held:
                    price = await ship(order)
                    held.settle(price)
            except starling.LimitReached as full:
                print(f"{agent} stops: only {full.free} EUR is free")
                break
            total += price
    return total


async def main() -> None:
    async with starling.connect("finance", node="dev-1") as mesh:
        await mesh.set_limit(LIMIT, 1000, unit="EUR")
        totals = await asyncio.gather(
            sell("web", "dev-1"), sell("phone", "dev-2"), sell("field", "dev-3")
        )
        limit = await mesh.limit(LIMIT)
        print(f"shipped for {sum(totals)} EUR; {limit.free} of {limit.amount} is free")
        await mesh.remove_limit(LIMIT)


asyncio.run(main())
