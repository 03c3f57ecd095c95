"""A watch that has missed changes never leaves its reader with half of a transaction."""

from __future__ import annotations

import json
import os
import signal
import subprocess
import time
from typing import Any

import pytest

from starling.client.watched_keys import WatchedKeys
from starling.testing import PrivateMesh

Event = tuple[str, dict[str, Any]]
OPENED: Event = "opened", {}
LAGGED: Event = "state", {"phase": "lagged"}
CAUGHT_UP: Event = "state", {"phase": "caught_up"}


def entry(phase: str, key: str, value: int, **more: bool) -> Event:
    fields = {"key": key, "type": "strict", "value": value, "version": str(value)}
    return "state", {"phase": phase, "entry": fields, **more}


def shown_after_listing(*events: Event) -> list[tuple[str, Any, bool]]:
    keys = WatchedKeys()
    for event in OPENED, entry("current", "a", 1), entry("current", "b", 1), CAUGHT_UP:
        assert not any(each.partial for each in keys.take(*event))
    return [(x.key, x.value, x.partial) for event in events for x in keys.take(*event)]


@pytest.mark.parametrize("gap", [OPENED, LAGGED])
def test_what_a_listing_changes_is_one_transaction(gap: Event) -> None:
    listing = entry("current", "a", 2), entry("change", "a", 3), entry("current", "c", 1)
    assert shown_after_listing(gap, *listing, CAUGHT_UP, entry("change", "c", 2)) == [
        ("a", 2, True),
        ("a", 3, True),
        ("c", 1, True),
        ("b", None, False),
        ("c", 2, False),
    ]


def test_a_transaction_that_a_restart_interrupts_has_an_end_although_nothing_else_differs() -> None:
    half = entry("change", "a", 2, partial=True)
    listing = entry("current", "a", 2), entry("current", "b", 1)
    assert shown_after_listing(half, OPENED, *listing, CAUGHT_UP) == [("a", 2, False)]


def test_a_listing_that_is_interrupted_continues_its_transaction() -> None:
    first, second = entry("current", "a", 2), entry("current", "b", 2)
    shown = shown_after_listing(OPENED, first, OPENED, first, second, CAUGHT_UP)
    assert shown == [("a", 2, True), ("b", 2, False)]


def test_a_set_that_shrank_and_was_then_deleted_in_a_gap_is_removed() -> None:
    def change(phase: str, elements: list[str], removed: bool = False) -> Event:
        fields = {"key": "tags", "type": "set", "value": elements, "version": "1"}
        return "state", {"phase": phase, "entry": fields, "removed": removed}

    def removals(*events: Event) -> list[list[str]]:
        keys = WatchedKeys()
        events = (OPENED, change("current", ["a", "b"]), CAUGHT_UP, *events, OPENED, CAUGHT_UP)
        return [x.removed_elements for event in events for x in keys.take(*event) if not x]

    first, second = change("change", ["a"], True), change("change", ["b"], True)
    assert removals(first) == [["a"], []]
    assert removals(first, second) == [["a"], ["b"]]
    assert removals(change("change", [], True)) == [[]]


def test_the_blocking_client_and_the_command_resume_with_one_transaction() -> None:
    with PrivateMesh(1) as nodes, nodes.connect_sync() as mesh:
        mesh.apply_policy({"records": {"account/": {"strict": True}}})
        keys = ["account/a", "account/b"]
        mesh.transact(keys, lambda *_: (50, 50))
        program = os.environ.get("STARLING_PROGRAM", "starling")
        words = [program, "watch", "account/", "--json", "--node", nodes.address()]
        records = mesh.watch("account/")
        with subprocess.Popen(words, stdout=subprocess.PIPE, text=True) as command:
            try:
                assert command.stdout is not None
                lines = map(json.loads, command.stdout)
                assert [next(lines)["phase"] for _ in range(3)][-1] == "caught_up"
                assert [next(records).value for _ in keys] == [50, 50]
                command.send_signal(signal.SIGSTOP)
                nodes.restart(1)
                while nodes.run("get", keys[0], "--latest").returncode:
                    time.sleep(0.05)
                mesh.transact(keys, lambda *_: (20, 80))
                command.send_signal(signal.SIGCONT)
                printed = [next(lines) for _ in keys]
                yielded = [next(records) for _ in keys]
            finally:
                command.kill()
    expected = [(20, True), (80, False)]
    assert [(x["entry"]["value"], x.get("partial", False)) for x in printed] == expected
    assert [(x.value, x.partial) for x in yielded] == expected
