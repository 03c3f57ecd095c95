"""`why` leads from each key and event of a transaction to the others."""

from __future__ import annotations

from contextlib import nullcontext

import pytest

import starling
from starling.testing import Simulation, simulate


@pytest.mark.parametrize("is_traced", [False, True])
@simulate(seeds=0, policy={"records": {"account/": {"strict": True}}})
async def test_why_links_the_parts_of_a_transaction(sim: Simulation, is_traced: bool) -> None:
    async with starling.connect("bank") as bank:
        await bank.commit([("set", "account/a", 100), ("set", "account/old", 5)])
        with bank.trace("close the old account") if is_traced else nullcontext():
            await bank.commit(
                [("set", "account/a", 105), ("delete", "account/old"), ("set", "account/b", 0)],
                events=[("account.closed", "old")],
            )
    await sim.settle()
    parts = {"set account/a", "deleted account/old", "set account/b", "published account.closed"}
    async with starling.connect("auditor", node=sim.address(2)) as auditor:
        event = await anext(aiter(auditor.events("account.closed", since="start")))
        for thing in "account/a", "account/old", "account/b", event.id:
            story = list(await auditor.why(thing))
            (commit,) = (step for step in story if step.what == "committed a transaction")
            assert commit.main
            assert commit.detail == "account/a, account/old, account/b, event account.closed"
            assert {step.what for step in story if commit.id in step.causes} == parts
            assert len({step.trace for step in story}) == 1
