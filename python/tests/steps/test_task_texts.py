"""The commands that explain a task print what a person can act on."""

import subprocess
from pathlib import Path

import pytest
from conftest import PATIENCE
from test_stops import GATE, opened, scripted

import starling
from starling.testing import PrivateMesh, Simulation


def printed(private: PrivateMesh, *words: str) -> str:
    command = [private.environment["STARLING_PROGRAM"], *words]
    done = subprocess.run(command, env=private.environment, capture_output=True, check=True)
    return (done.stdout + done.stderr).decode()


def test_reasons_keep_their_lines_and_a_skill_without_a_worker_is_named() -> None:
    def fail(_: None) -> None:
        raise RuntimeError("no address\n  try: ask for one")

    with PrivateMesh(1) as private, private.connect_sync(timeout=PATIENCE) as mesh:
        mesh.skill("mail")(fail)
        with pytest.raises(starling.DeadLettered):
            mesh.offer("mail", id="m", attempts=1)
        shown = printed(private, "task", "show", "m")
        assert "no address\n      try: ask for one" in shown
        assert "\\x0a" not in shown
        assert "no task needs" in printed(private, "task", "stranded", "--skill", "mail")
        mesh.offer("old", id="o", wait=False)
        assert "'old' has no worker" in printed(private, "task", "stranded", "--skill", "old")


@scripted
async def test_an_interrupted_lock_names_the_later_steps_that_a_restart_repeats(
    sim: Simulation, tmp_path: Path
) -> None:
    block = 'async with task.lock("customer", "ann"):\n    await task.step("read", list)\n'
    rest = f'await task.step("pay", list)\n{GATE}'
    async with opened(tmp_path) as shop:
        for id in ("o", "other"):
            async with shop.deployed(block + rest):
                await shop.mesh.offer("order", id=id, wait=False)
                await shop.waits_for("event", id)
        await shop.mesh.publish("go", subject="o")
        added = f'{block}    await task.step("audit", list)\n{rest}'
        with pytest.raises(starling.DeadLettered, match=r"customer \(also repeats 'pay'\)"):
            await shop.finish(added, accept={"add": ["audit"]})
