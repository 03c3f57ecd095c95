"""Receipts on real nodes: the blocking client, the command line, and the header of HTTP clients."""

from __future__ import annotations

import json
import os
import subprocess
from collections.abc import Iterator
from typing import Any

import pytest
from conftest import PATIENCE

import starling
from starling import BlockingTask, step_ids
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


@pytest.mark.parametrize(("answer", "options"), [("yes", []), ("no", ["--dependents"])])
def test_the_command_line_says_whether_a_changed_call_is_done(
    nodes: PrivateMesh, answer: str, options: list[str]
) -> None:
    with starling.connect_sync("shop", node=nodes.address(1), timeout=PATIENCE) as mesh:
        build = 1

        @mesh.skill(answer)
        def count(_: None, task: BlockingTask[None]) -> None:
            def add() -> None:
                with step_ids.marked({"build": str(build)}):
                    mesh.add(answer, build)
                assert build > 1

            task.step("add", add)

        with pytest.raises(starling.DeadLettered):
            mesh.offer(answer, id=answer, attempts=1)
        build = 10
        assert run(nodes, "dead", "requeue", answer).returncode == 0
        with pytest.raises(starling.DeadLettered):
            mesh.result(answer)
        assert "--call-done yes|no" in run(nodes, "dead", "show", answer).stdout
        assert "yes or no" in run(nodes, "dead", "requeue", answer, "--call-done", "1").stderr
        done = run(nodes, "dead", "requeue", answer, "--call-done", answer, *options)
        assert done.returncode == 0, done.stderr
        mesh.result(answer)
        assert mesh.get(answer).value == (1 if answer == "yes" else 11)


def test_the_command_line_warns_when_an_offer_discards_steps(nodes: PrivateMesh) -> None:
    with starling.connect_sync("shop", node=nodes.address(1), timeout=PATIENCE) as mesh:

        @mesh.skill("refuse")
        def refuse(_: None, task: BlockingTask[None]) -> None:
            task.step("quote", lambda: 1)
            raise starling.Reject("no")

        offer = "task", "offer", "refuse", "null", "--id", "refused"
        assert "discarded" not in run(nodes, *offer, "--wait").stderr
        assert "discarded its recorded steps" in run(nodes, *offer, "--wait").stderr
        assert json.loads(run(nodes, *offer, "--json").stdout)["discarded_steps"] == 1
