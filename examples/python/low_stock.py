"""Three agents answer one signal, each on its own node, and never contradict each other.

    starling dev                          # in another terminal
    python examples/python/low_stock.py

Stock falls below ten. Pricing would raise the price, purchasing would order more; both at once
would be wrong: a customer pays more for what arrives tomorrow. They write into one record with one
history, so the second one sees what the first one decided.
"""

import asyncio
from collections.abc import Callable
from typing import Any

import starling

GOODS = [f"sku-{number}" for number in range(20)]

Plan = dict[str, Any]


def price(plan: Plan | None) -> Plan:
    """Raises the price unless more is on its way. May run several times for one change."""
    plan = plan or {}
    return {**plan, "price": "keep" if plan.get("reorder") else "raise"}


def reorder(plan: Plan | None) -> Plan:
    """Orders more unless the price went up."""
    plan = plan or {}
    return {**plan, "reorder": plan.get("price") != "raise"}


async def answer(agent: str, node: str, change: Callable[[Plan | None], Plan]) -> None:
    """Changes the plan of everything that runs low."""
    async with starling.connect(agent, node=node) as mesh:
        async for stock in mesh.watch("stock/"):
            if stock and stock.value["left"] < 10:
                await mesh.update(
                    stock.key.replace("stock/", "plan/"), change, reason="low stock"
                )


async def main() -> None:
    async with starling.connect("inventory", node="dev-1") as mesh:
        await mesh.update(
            "starling/policy",  # from now on a majority agrees on each change of a plan
            lambda rules: {
                **(rules or {}),
                "records": {
                    **(rules or {}).get("records", {}),
                    "plan/": {"strict": True},
                },
            },
        )
        agents = [
            asyncio.create_task(answer("pricing", "dev-2", price)),
            asyncio.create_task(answer("purchasing", "dev-3", reorder)),
        ]
        for name in GOODS:
            await mesh.set(f"stock/{name}", {"left": 3}, reason="picked")
        plans = {}
        async for plan in mesh.watch("plan/"):
            if plan and len(plan.value) == 2:
                plans[plan.key] = plan.value
            if len(plans) == len(GOODS):
                break
        for agent in agents:
            agent.cancel()
        wrong = [
            plan
            for plan in plans.values()
            if (plan["price"] == "keep") != plan["reorder"]
        ]
        print(f"{len(plans)} plans, {len(wrong)} contradict themselves")


asyncio.run(main())
