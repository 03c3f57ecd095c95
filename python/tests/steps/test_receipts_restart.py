"""A step that outlives a restart of its node still gets the receipts of its earlier tries."""

from __future__ import annotations

import asyncio
from pathlib import Path
from typing import Any

import pytest
from test_receipts import NEW, OLD, Job, module, paying, scripted, skip, value

import starling
from starling import Mesh
from starling.testing import Simulation


@pytest.mark.parametrize("is_edited", [False, True])
@scripted
async def test_a_call_finds_its_receipt_right_after_its_node_has_restarted(
    sim: Simulation, tmp_path: Path, is_edited: bool
) -> None:
    pay, is_down = module(tmp_path, OLD)["pay"], False

    async def pay_during_a_restart(mesh: Mesh) -> Any:
        nonlocal is_down
        if job.is_fixed and not is_down:
            is_down = True
            sim.kill(2)
            asyncio.get_running_loop().call_later(0.5, sim.heal)
        return await paying(mesh, pay)

    async with starling.connect("shop", node=sim.address(2)) as mesh:
        job = Job(mesh, pay_during_a_restart)
        await job.fail()
        await skip(sim, mesh)
        if is_edited:
            pay = module(tmp_path, NEW)["pay"]
            mesh.skill("job", changed={"work": "reuse"})(job.handle)
            await asyncio.sleep(1)
        async with starling.connect("boss") as boss:
            job.is_fixed = True
            await boss.requeue_dead_letter("job")
            await boss.result("job", timeout=120)
            assert await value(boss, "s/paid") == 10
