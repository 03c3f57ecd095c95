"""Agents find the fastest of three routes by marks alone, and adapt when it slows down.

No agent knows the travel times or talks to another. Each prefers routes with strong marks, and
marks its route after a trip: the faster the trip, the stronger the mark.

    starling dev            # in another terminal
    python ant_routes.py
"""

from __future__ import annotations

import asyncio
import random
from collections import Counter, deque
from contextlib import AsyncExitStack

import starling

SECONDS = {
    "bridge": 0.01,
    "tunnel": 0.03,
    "ferry": 0.06,
}  # the world, which the agents explore
ROUTES = list(SECONDS)
HALF_LIFE = 0.25  # a shorter one forgets sooner, and is noisier
EXPLORE = 0.1  # the share of trips on a random route

trips: deque[str] = deque(maxlen=50)


async def travel(route: str) -> float:
    seconds = SECONDS[route]
    await asyncio.sleep(seconds)
    trips.append(route)
    return seconds


async def ant(mesh: starling.Mesh) -> None:
    while True:
        marks = await mesh.marks("route/")
        if marks and random.random() > EXPLORE:
            [mark] = random.choices(marks, [each.strength for each in marks])
            route = mark.key.removeprefix("route/")
        else:
            route = random.choice(ROUTES)
        seconds = await travel(route)
        await mesh.mark(f"route/{route}", 1 / seconds, half_life=HALF_LIFE)


async def observe() -> None:
    """Reports where most agents go, until that is the fastest route."""
    trips.clear()
    favourite = None
    while favourite != min(SECONDS, key=SECONDS.__getitem__):
        await asyncio.sleep(0.05)
        for route, count in Counter(trips).items():
            if count >= 40 and route != favourite:
                favourite = route
                print(f"most agents take the {route}")


async def main() -> None:
    async with AsyncExitStack() as stack:
        meshes = [
            await stack.enter_async_context(
                starling.connect(f"ant-{n}", node=f"dev-{n % 3 + 1}")
            )
            for n in range(6)
        ]
        async with asyncio.TaskGroup() as group:
            ants = [group.create_task(ant(mesh)) for mesh in meshes]
            await observe()
            print("the bridge slows down")
            SECONDS["bridge"] = 0.09
            await observe()
            for each in ants:
                each.cancel()


if __name__ == "__main__":
    asyncio.run(main())
