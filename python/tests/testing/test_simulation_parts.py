"""The parts of a simulation that need no process: plans, options, recordings and arguments."""

from __future__ import annotations

import enum
import itertools
import json
import os
import subprocess
from pathlib import Path

import pytest

import starling
from starling.testing import SimulationError, simulate
from starling.testing.simulation import plan, recording
from starling.testing.simulation.api import ALL_FAULTS, MESH_FAULTS
from starling.testing.simulation.options import Options

MOMENTS = [
    [
        plan.Moment(at, 1 + at % 2, 1 + at % 5, action)
        for at in range(0, 30_000, 333)
        for action in ("request", "call")
    ]
]
PLANS = [plan.draw(seed, 5, ALL_FAULTS, MOMENTS) for seed in range(300)]


class Colour(enum.StrEnum):
    RED = "red"


def test_a_plan_is_equal_to_the_one_read_from_its_text() -> None:
    assert {fault.kind for each in PLANS for fault in each.faults} == set(ALL_FAULTS)
    assert all(plan.parse(f"# comment\n{each}", "a.plan") == each for each in PLANS)


def test_faults_of_the_whole_mesh_strike_each_node_and_spare_none() -> None:
    plans = [plan.draw(seed, 5, ("crash", *MESH_FAULTS), MOMENTS) for seed in range(100)]
    assert all(plan.parse(str(each), "a.plan") == each for each in plans)
    assert {fault.subject for each in plans for fault in each.faults} == {0, 1, 2, 3, 4, 5}
    outage = plan.parse("[run] seed=1 nodes=3\n[at 1s] crash all nodes for 2s", "a.plan")
    assert outage.scenario(0).splitlines()[2:] == [
        f"[at 1000ms] crash node {node} for 2000ms" for node in (1, 2, 3)
    ]


def test_drawn_faults_spare_node_1_and_never_affect_two_nodes_at_once() -> None:
    for each in PLANS:
        assert 1 <= len(each.faults) <= 4
        of_nodes = [fault for fault in each.faults if fault.kind not in plan.AGENT_KINDS]
        assert all(fault.subject > 1 for fault in of_nodes)
        for first, second in itertools.combinations(of_nodes, 2):
            assert first.subject == second.subject or first.end_ms < second.at_ms


@pytest.mark.parametrize(
    "line",
    [
        "[at 1s] kill node 2 for 1s",
        "[at 1s] crash node 4 for 1s",
        "[at 1s] crash node 2",
        "[at 1s] crash node for 1s",
        "[at 1s] crash all nodes 2 for 1s",
        "[at 1s] crash node 2 at response 1 for 9s",
        "[at 1s] partition node 2 at response 1",
        "[at 1s] kill agent 1 for 0s",
    ],
)
def test_an_invalid_fault_is_refused_with_its_line(line: str) -> None:
    with pytest.raises(SimulationError, match=r"a\.plan:2: "):
        plan.parse(f"[run] seed=1 nodes=3\n{line}\n", "a.plan")


def test_an_option_without_effect_is_refused() -> None:
    assert Options(seeds=5, jobs=2, hang=9).complaint() == ""
    assert Options(seed=0, seeds=5).complaint() == "--sim-seeds has no effect with --sim-seed"
    assert Options(real=True, plan="a").complaint() == "--sim-plan has no effect with --sim-real"
    assert Options(jobs=0).complaint() == "invalid --sim-jobs 0: use 1 or more"


@pytest.mark.parametrize(
    "arguments", [{"faults": ["flood"]}, {"nodes": 2}, {"seeds": -1}, {"within": float("nan")}]
)
def test_an_invalid_argument_of_simulate_is_refused(arguments: dict) -> None:
    with pytest.raises(starling.Invalid):
        simulate(**arguments)


@pytest.mark.parametrize("value", [{"a": [1, None]}, (1, 2), {1: 2}, Colour.RED, b"x"])
def test_a_recorded_result_keeps_its_type(value: object) -> None:
    entry = json.loads(json.dumps(recording.entry_of("m:f", "", 1.0, value, False)))
    assert repr(recording.value_of(entry)) == repr((value, False))


def test_recording_again_replaces_equal_calls_and_keeps_the_others(tmp_path: Path) -> None:
    path = str(tmp_path / "new" / "calls.jsonl")
    for calls in [("a", 1), ("b", 2)], [("a", 3), ("a", 4)]:
        file = recording.Recording(path, may_be_missing=True)
        for key, result in calls:
            file.add(recording.entry_of("m:f", key, 0.5, result, False))
    file = recording.Recording(path, may_be_missing=False)
    assert [file.next("m:f", key)["result"] for key in "aaab"] == [3, 4, 4, 2]
    assert file.next("m:f", "c") is None


def serve(folder: Path, orders: str, scenario: str = "", preloads: bool = True):
    program = os.environ["STARLING_PROGRAM"]
    subprocess.run([program, "sim", "library", "sim.so"], cwd=folder, check=True)
    (folder / "a.plan").write_text(f"[run] nodes=3\n[disk] journal=0\n{scenario}")
    return subprocess.run(
        [program, "sim", "serve", "a.plan", "."],
        cwd=folder,
        env={"LD_PRELOAD": "./sim.so"} if preloads else {},
        input=orders,
        capture_output=True,
        text=True,
    )


def test_sim_serve_stops_at_each_limit_and_repeats_its_hash(tmp_path: Path) -> None:
    first, second = (serve(tmp_path, "run 1000\nrun 2000000000\n") for _ in range(2))
    assert first.stdout.split()[4:8] == ["0", "1000", "2000000000", "trace"], first.stderr
    assert first.stdout == second.stdout
    assert not list(tmp_path.glob("node-*"))


def test_sim_serve_refuses_what_it_cannot_do(tmp_path: Path) -> None:
    assert "invalid input line" in serve(tmp_path, "crash 4 1 1\n").stderr
    assert "cannot carry out recover" in serve(tmp_path, "", "[at 1s] recover node 1").stderr
    assert "is not preloaded" in serve(tmp_path, "", preloads=False).stderr
