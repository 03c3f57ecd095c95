"""The checkers accept a correct history, and each rule rejects a corrupted one."""

import os
import unittest
from collections.abc import Callable
from dataclasses import replace
from pathlib import Path
from typing import Any

import checks
import faults
from history import (
    ACTED_KEY,
    NODES,
    STEP_NAMES,
    Delivery,
    Edit,
    Execution,
    History,
    Hold,
    Item,
    Offer,
    Output,
    Replica,
    Step,
    StrictCall,
    Transfer,
)

PROGRAM = Path(os.environ.get("STARLING_PROGRAM", "build/release/starling"))


def correct_history() -> History:
    latest = {"reg/0": "b", ACTED_KEY: {"number": 2}}
    values = latest | {"count/s": 2, "sum": 12, "bag": ["kept"], "bank/0": -3, "bank/1": 3}
    outputs = [Output("e0", "s", 0, 0, 1), Output("e1", "s", 0, 1, 2)]
    return History(
        strict=[
            StrictCall(0, "reg/0", "write", 1, "a", 0, 1, "applied", 2),
            StrictCall(1, "reg/0", "cas", 3, "b", 1, 2, "applied", 4),
            StrictCall(2, "reg/0", "write", 3, "c"),
            StrictCall(3, "reg/0", "read", 5, "b", 0, 2, "applied", 6),
        ],
        events=[Item("e0", "s", 0, 0, True), Item("e1", "s", 0, 1, True), Item("e2", "s", 0, 2)],
        messages=[Item("m0", "box", 0, 0, True), Item("m1", "box", 0, 1, True)],
        deliveries=[
            Delivery("m0", "box", "ann", 0, 0, 1),
            Delivery("m0", "box", "ann", 0, 0, 2, True),
            Delivery("m1", "box", "ann", 1, 0, 4, True),
        ],
        holds=[
            Hold("lease", 0, ["lease"], 1, 1, 2),
            Hold("lease", 1, ["lease"], 2, 3, 4),
            Hold("act", 0, ["act"], 1, 1, 2, 0, True),
            Hold("act", 1, ["act"], 2, 3, 4, 1, True),
            Hold("claim", 0, ["src/**"], 1, 1, 4),
            Hold("claim", 1, ["doc/a"], 1, 2, 3),
        ],
        offers=[Offer("t", 0, "id", "done", "r1"), Offer("t", 1, "id", "done", "r1")],
        executions=[Execution("t", "r0"), Execution("t", "r1", True)],
        durable_offers=[Offer("d", 0, "id", "done", dict.fromkeys(STEP_NAMES, "v"))],
        steps=[*(Step("d", name, "v") for name in STEP_NAMES), Step("d", "a", "v", replayed=True)],
        edits=[
            Edit("add", "sum", 5, "applied"),
            Edit("add", "sum", 7),
            Edit("add", "sum", 100, "not_applied"),
            Edit("insert", "bag", "kept", "applied"),
            Edit("insert", "bag", "gone", "applied"),
            Edit("remove", "bag", "gone", "applied"),
        ],
        transfers=[Transfer("bank/0", "bank/1", 3, True)],
        totals=[0],
        replicas=[Replica(dict(values), dict(latest), list(outputs)) for _ in NODES],
    )


def change(items: list[Any], index: int, **fields: Any) -> None:
    items[index] = replace(items[index], **fields)


CORRUPTIONS: list[tuple[str, Callable[[History], object]]] = [
    ("incident", lambda h: h.incidents.append("n2 exited with code -6")),
    ("unavailable", lambda h: h.replicas.clear()),
    ("idle", lambda h: h.holds.clear()),
    ("strict.linearizable", lambda h: change(h.strict, 3, value="a", version=1)),
    ("strict.linearizable", lambda h: change(h.strict, 1, outcome="not_applied")),
    ("strict.linearizable", lambda h: change(h.strict, 1, expected=7)),
    ("strict.replica", lambda h: h.replicas[2].values.update({"reg/0": "a"})),
    ("bank.total", lambda h: h.totals.append(3)),
    ("bank.balance", lambda h: h.replicas[2].values.update({"bank/0": -6, "bank/1": 6})),
    ("events.lost", lambda h: change(h.events, 2, acknowledged=True)),
    ("events.phantom", lambda h: h.events.pop(0)),
    ("events.twice", lambda h: h.replicas[2].outputs.append(Output("e1", "s", 0, 1, 3))),
    ("events.differ", lambda h: h.replicas[2].outputs.append(Output("e2", "s", 0, 2, 3))),
    ("events.chain", lambda h: change(h.replicas[2].outputs, 1, count=1)),
    ("events.count", lambda h: h.replicas[2].values.update({"count/s": 3})),
    ("events.order", lambda h: change(h.replicas[2].outputs, 0, count=3)),
    ("mail.phantom", lambda h: change(h.deliveries, 0, mailbox="other")),
    ("mail.again", lambda h: change(h.deliveries, 0, acknowledged=True)),
    ("mail.order", lambda h: h.deliveries.reverse()),
    ("mail.lost", lambda h: h.deliveries.pop()),
    ("mail.unacknowledged", lambda h: h.deliveries.pop(1)),
    ("lease.overlap", lambda h: change(h.holds, 0, ended=3.5)),
    ("lease.fence", lambda h: change(h.holds, 1, fence=1)),
    ("act.overlap", lambda h: change(h.holds, 2, ended=3.5)),
    ("act.fence", lambda h: change(h.holds, 3, fence=1)),
    ("act.lost_update", lambda h: change(h.holds, 3, read=0)),
    ("act.count", lambda h: h.replicas[2].latest.update({ACTED_KEY: {"number": 1}})),
    ("claim.overlap", lambda h: change(h.holds, 5, patterns=["src/a"])),
    ("tasks.unfinished", lambda h: change(h.offers, 0, state="waiting")),
    ("tasks.phantom", lambda h: change(h.offers, 0, result="never")),
    ("tasks.two_tasks", lambda h: change(h.offers, 0, id="other")),
    ("tasks.two_results", lambda h: change(h.executions, 0, accepted=True)),
    ("idle", lambda h: h.steps.pop()),
    ("steps.two_values", lambda h: change(h.steps, -1, value="other")),
    ("steps.unfinished", lambda h: change(h.durable_offers, 0, state="waiting")),
    ("steps.result", lambda h: h.durable_offers[0].result.update(b="other")),
    ("steps.result", lambda h: h.steps.pop(1)),
    ("shared.lost", lambda h: h.replicas[2].values.update(bag=[])),
    ("shared.phantom", lambda h: h.replicas[2].values.update(bag=["gone", "kept"])),
    ("shared.sum", lambda h: h.replicas[2].values.update(sum=112)),
    ("shared.differ", lambda h: h.replicas[2].values.update(sum=5)),
]


class Checkers(unittest.TestCase):
    def test_a_correct_history_passes(self) -> None:
        self.assertEqual(checks.violations(correct_history(), PROGRAM), [])

    def test_each_corruption_violates_its_rule(self) -> None:
        for rule, corrupt in CORRUPTIONS:
            with self.subTest(rule):
                corrupt(history := correct_history())
                found = checks.violations(history, PROGRAM)
                self.assertIn(rule, [each.partition(":")[0] for each in found])

    def test_a_version_that_goes_back_at_a_recovery_is_found(self) -> None:
        calls = [
            StrictCall(0, "k", "write", began, "v", version=7, outcome="applied", ended=began + 1)
            for began in (1, 5)
        ]
        self.assertEqual(len(list(checks.check_versions(History(strict=calls), 3))), 1)
        calls[1].version = 8
        self.assertEqual(list(checks.check_versions(History(strict=calls), 3)), [])

    def test_a_pause_is_measured_between_successful_writes_of_healthy_nodes(self) -> None:
        calls = [
            StrictCall(0, "k", "write", 1, outcome="applied", ended=2),
            StrictCall(1, "k", "write", 3, outcome="applied", ended=9),
            StrictCall(2, "k", "cas", 4, outcome="not_applied", ended=7),
            StrictCall(0, "k", "write", 7, outcome="applied", ended=8),
        ]
        self.assertEqual(checks.strict_pauses(History(strict=calls), 0, 10, struck=1), (6, 3))

    def test_a_long_schedule_has_every_kind_of_fault_and_each_has_an_effect(self) -> None:
        schedule = faults.schedule(1, 200, 12, list(faults.KINDS))
        self.assertEqual({each.kind for each in schedule}, set(faults.KINDS))
        for each in schedule:
            is_process_fault = each.kind in ("kill", "killall", "stop")
            self.assertTrue(each.struck if is_process_fault else faults.packet_rules(each), each)

    def test_a_graph_cuts_each_missing_link_at_both_ends(self) -> None:
        self.assertEqual(
            faults.graph_rules("line", 1), ["ip saddr 10.77.0.4 drop", "ip saddr 10.77.0.5 drop"]
        )
        for name, links in faults.GRAPHS.items():
            rules = sum(len(faults.graph_rules(name, node)) for node in NODES)
            self.assertEqual(rules, 2 * (10 - len(links)), name)


if __name__ == "__main__":
    unittest.main()
