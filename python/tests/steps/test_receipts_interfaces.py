"""Receipts on real nodes: the blocking client and the command line."""

from __future__ import annotations

import json
import os
import subprocess
import time
from collections.abc import Iterator
from typing import Any

import pytest
from conftest import PATIENCE

import starling
from starling import BlockingTask
from starling.testing import PrivateMesh


@pytest.fixture(scope="module")
def nodes() -> Iterator[PrivateMesh]:
    with PrivateMesh(nodes=1) as mesh:
        with starling.connect_sync(node=mesh.address(1), timeout=PATIENCE) as client:
            client.apply_policy({"records": {"s/": {"strict": True}}})
        yield mesh


def run(nodes: PrivateMesh, *words: str) -> subprocess.CompletedProcess[str]:
    command = [os.environ["STARLING_PROGRAM"], *words, "--node", nodes.address(1)]
    return subprocess.run(command, capture_output=True, text=True, timeout=PATIENCE)


def test_a_blocking_transaction_returns_its_values_in_each_try(nodes: PrivateMesh) -> None:
    with starling.connect_sync("shop", node=nodes.address(1), timeout=PATIENCE) as mesh:
        numbers: list[Any] = []

        @mesh.skill("bill")
        def bill(_: None, task: BlockingTask[None]) -> None:
            drawn: dict[str, int] = {}

            def draw(last: int | None) -> list[int]:
                drawn["number"] = (last or 0) + 1
                return [drawn["number"]]

            def invoice() -> None:
                numbers.append(mesh.transact(["s/last"], draw))
                assert len(numbers) == 3

            task.step("invoice", invoice, attempts=3, backoff=0)

        mesh.offer("bill", within=PATIENCE)
        assert numbers == [[1]] * 3


@pytest.mark.parametrize("remedy", ["reuse", "drop"])
def test_a_changed_call_stops_a_blocking_handler(nodes: PrivateMesh, remedy: str) -> None:
    with starling.connect_sync("shop", node=nodes.address(1), timeout=PATIENCE) as mesh:
        build, caught = 1, list[Exception]()

        @mesh.skill(remedy)
        def count(_: None, task: BlockingTask[None]) -> None:
            def add() -> None:
                mesh.add(remedy, build)
                assert build > 1

            try:
                task.step("add", add)
            except starling.Error as error:
                caught.append(error)

        with pytest.raises(starling.DeadLettered):
            mesh.offer(remedy, id=remedy, attempts=1)
        build = 10
        mesh.requeue_dead_letter(remedy)
        until = time.monotonic() + PATIENCE
        while not mesh.task(remedy).diverged:
            assert time.monotonic() < until
            time.sleep(0.05)
        assert f"--{remedy} add" in run(nodes, "task", "show", remedy).stdout
        run(nodes, "task", "accept", remedy, f"--{remedy}", "add").check_returncode()
        mesh.result(remedy)
        assert mesh.get(remedy).value == (1 if remedy == "reuse" else 11)
        assert all(isinstance(error, starling.CallChanged) for error in caught)


def test_a_second_act_with_an_id_writes_nothing(nodes: PrivateMesh) -> None:
    for id, paid in ("a", 1), ("a", 2), ("b", 3), ("a", 4):
        command = "act", "s/once", "pay", "--id", id, "--set", f"paid={paid}", "--", "true"
        environment = os.environ | {"STARLING_NODE": nodes.address(1)}
        subprocess.run([os.environ["STARLING_PROGRAM"], *command], env=environment, check=True)
    with starling.connect_sync("shop", node=nodes.address(1), timeout=PATIENCE) as mesh:
        with mesh.act("s/once", "pay", id="b") as act:
            act.set(paid=5)
        assert mesh.get("s/once", latest=True).value == {"paid": 3}


def test_a_repeated_command_discards_steps_only_on_request(nodes: PrivateMesh) -> None:
    with starling.connect_sync("shop", node=nodes.address(1), timeout=PATIENCE) as mesh:

        @mesh.skill("refuse")
        def refuse(_: None, task: BlockingTask[None]) -> None:
            task.step("quote", lambda: 1)
            raise starling.Reject("no")

        offer = "task", "offer", "refuse", "null", "--id", "refused"
        for _ in range(2):
            assert run(nodes, *offer, "--wait").returncode != 0
        assert json.loads(run(nodes, *offer, "--json").stdout)["state"] == "dead"
        restarted = run(nodes, *offer, "--if-dead", "restart", "--json")
        assert json.loads(restarted.stdout)["discarded_steps"] == 1
