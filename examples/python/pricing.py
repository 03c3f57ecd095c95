"""An importable agent that quotes prices and counts sales. test_pricing.py tests it.

python -m starling run examples/python/pricing.py --reload
starling set price/tea 250
starling task offer quote '{"sku": "tea", "quantity": 12}' --wait
"""

from dataclasses import dataclass

import starling

BULK = 10  # items from which the discount applies

agent = starling.Agent("pricing")


@dataclass
class Order:
    sku: str
    quantity: int


def total(cents: int, quantity: int) -> int:
    return cents * quantity * (90 if quantity >= BULK else 100) // 100


@agent.skill(slots=4, description="Returns the price of an order in cents.")
async def quote(order: Order) -> int:
    if order.quantity < 1:
        raise starling.Reject(f"cannot sell {order.quantity} items")
    price = await agent.mesh.get(f"price/{order.sku}")
    if price.value is None:
        raise starling.Retry(after=0.2)  # the price may not have reached this node yet
    return total(price.value, order.quantity)


@agent.on("order.paid", group="sales", out="sale.counted")
async def count(event: starling.Event[Order]) -> int:
    event.set(f"last-sale/{event.data.sku}", event.data.quantity)
    return event.data.quantity


@agent.on_startup
async def announce() -> None:
    await agent.mesh.set("pricing/bulk", BULK, reason="the agent started")


if __name__ == "__main__":
    agent.run()
