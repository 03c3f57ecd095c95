#!/usr/bin/env python3
"""The cost and the fresh starts of a task in `task show`, on a real mesh of one."""

import os
import re
import sys

sys.path.insert(0, os.path.dirname(__file__))
from place import Place
from steps_test import offer, reaches, serving, text

ASK = "$S task step ask -- $S task usage {} --input-tokens {} --output-tokens 5"


def subtasks_count_and_a_replay_reports_nothing(place: Place) -> None:
    outer = f"""
        $S task usage large 2> refused
        {ASK.format("large", 100)}
        $S task offer inner null --name part --wait
        $S task sleep nap 10ms"""
    with (serving(place, "outer", outer, "--as", "ann", "--suspend-after", "0s") as folder,
          serving(place, "inner", ASK.format("small", 20), "--as", "bob")):
        reaches(place, offer(place, "outer", "job"), "done")
    assert "outside a step" in text(folder / "refused")
    shown = place.run("task", "show", "job").stdout
    assert re.search(r"cost with 1 subtask: \S+ from offer to result, 120 input and 10 ", shown)
    assert re.search(r"\nann +\d+ +\S+ +large +1 +100 +0 +5\nbob +1 +\S+ +small +1 +20 ", shown)
    assert place.json("task", "show", "job")["cost"]["tasks"] == 2


def a_fresh_start_names_both_agents(place: Place) -> None:
    cheap = ASK.format("small", 7) + "; echo 2s; exit 75"
    with serving(place, "answer", cheap, "--as", "cheap", "--repeatable") as folder:
        offer(place, "answer", "question")
        reaches(place, "question", "waiting", "backoff")
    folder.rename(folder.with_name("cheap"))
    with serving(place, "answer", ASK.format("large", 300), "--as", "dear"):
        reaches(place, "question", "done")
    shown = place.run("task", "show", "question").stdout
    assert "\n  dear started afresh, because cheap " in shown, shown
    assert re.search(r"\ncheap .* small +1 +7 +0 +5\ndear .* large +1 +300 ", shown), shown


if __name__ == "__main__":
    with Place() as one:
        subtasks_count_and_a_replay_reports_nothing(one)
        a_fresh_start_names_both_agents(one)
