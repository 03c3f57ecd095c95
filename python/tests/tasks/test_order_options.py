"""Order keys and retry_for reach the node from the blocking client, the tools and the commands."""

from __future__ import annotations

import json
import shlex
import subprocess
from collections.abc import Callable

import pytest

import starling
from starling.testing import PrivateMesh

Offer = Callable[[PrivateMesh, starling.SyncMesh, str, str], object]


def by_client(dev: PrivateMesh, mesh: starling.SyncMesh, skill: str, key: str) -> None:
    mesh.offer(skill, key, id=key, order_key=skill, retry_for=600, wait=False)


def by_tool(dev: PrivateMesh, mesh: starling.SyncMesh, skill: str, key: str) -> None:
    given = {"skill": skill, "data": key, "key": key, "wait_seconds": 0}
    given |= {"order_key": skill, "retry_seconds": 600}
    block = {"type": "tool_use", "id": "1", "name": "task_offer", "input": given}
    assert "error" not in json.loads(mesh.call_tool(block)["content"])


def by_command(dev: PrivateMesh, mesh: starling.SyncMesh, skill: str, key: str) -> None:
    options = ("--id", key, "--order-key", skill, "--retry-for", "10m", "--timeout", "50s")
    done = dev.run("task", "offer", skill, key, *options)
    assert done.returncode == 0, done.stderr


@pytest.mark.parametrize("offer", [by_client, by_tool, by_command])
def test_a_task_keeps_its_turn_through_more_than_five_failures(
    dev: PrivateMesh, offer: Offer
) -> None:
    skill, runs = f"ordered-{offer.__name__}", list[str]()
    first, second = f"{skill}-1", f"{skill}-2"
    with dev.connect_sync(timeout=50) as mesh:
        offer(dev, mesh, skill, first)
        offer(dev, mesh, skill, second)

        @mesh.skill(skill, slots=2, backoff_min=0.001, backoff_max=0.001)
        def work(key: str) -> None:
            runs.append(key)
            if len(runs) <= 5:
                raise RuntimeError("down")

        mesh.result(second)
    assert runs == [first] * 6 + [second]


def test_a_program_cannot_await_a_later_task_of_its_order_key(dev: PrivateMesh) -> None:
    awaits = f"{shlex.quote(str(dev.program))} task result turn-2 --json 2>&1"
    script = f'read n; [ "$n" = 2 ] && echo 2 && exit; {awaits}; true'
    with dev.connect_sync(timeout=50) as mesh:
        for number in 1, 2:
            mesh.offer("turn", number, id=f"turn-{number}", order_key="turns", wait=False)
        command = [dev.program, "run", "--skill", "turn", "--", "sh", "-c", script]
        with subprocess.Popen(command, env=dev.environment) as worker:
            try:
                assert "deadlock" in json.dumps(mesh.result("turn-1", timeout=50))
                assert mesh.result("turn-2", timeout=50) == 2
            finally:
                worker.terminate()
