"""Hands a task over at a point from which another run resumes: a save, or a graph's checkpoint."""

from __future__ import annotations

import asyncio

from .delivery import STEPS_LOOK
from .step_log import StepLog, current_step


def may_hand_over(steps: StepLog) -> bool:
    """A step runs to its end, because the next run would repeat it."""
    return steps.link.hands_over() and current_step() is None


async def hand_over(steps: StepLog) -> None:
    """Raises CancelledError once the run is suspended, which waits for its running steps.

    It returns if the worker does not drain, or if the run cannot be suspended.
    """
    delivery = steps.link.delivery
    delivery.handovers += 1
    try:
        while may_hand_over(steps):
            delivery.poke()
            await asyncio.sleep(STEPS_LOOK)
            await steps.link.check()
    finally:
        delivery.handovers -= 1
